"""A user's identity and actions, shared by the dashboard and notebook cells."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

from ...core.base.errors import HexdagError
from ...core.votes.agent import Role
from ...core.votes.ballot import choice_of
from ...lab import Lab

DRAIN_TIMEOUT = 0.5  #: seconds to wait for a refusal; after that the drain continues in the background
ACTIVE = ("RUNNING", "PAUSED")
NOT_SIGNED_IN = (
    "You cannot {} because you are not signed in. Open the address that `hexdag-lab serve` printed, or log in."
)


class Identity(NamedTuple):
    """The agent that votes from a session, and how it signed in: "token", "login" or "notebook"."""

    agent: str
    via: str


class UserSession:
    """A user at a lab. Each action returns a message for the user, or "" if all went well."""

    def __init__(self, lab: Lab, identity: Identity | None) -> None:
        self.lab, self.identity = lab, identity

    @property
    def viewer(self) -> str:
        """The agent whose view the pages show; empty if not signed in."""
        return self.identity.agent if self.identity is not None else ""

    @property
    def who(self) -> str:
        """The identity as a label: "Signed in as marie (login)"."""
        found = self.identity
        return f"Signed in as {found.agent} ({found.via})" if found else "Not signed in (read-only)"

    def role(self) -> Role | None:
        """The user's role for what belongs to no run, such as workers and drafts; None if she is no member.

        Roles are journaled by run, so the newest seat counts, among the active runs and the latest one."""
        if self.identity is None:
            return None
        agent, rows = self.identity.agent, self.lab.runs()
        for row in reversed(rows):
            if row is rows[-1] or row.status in ACTIVE:
                seat = self.lab.open_run(row.id).feed.state.seats.get(agent)
                if seat is not None:
                    return Role(seat.role)
        if (added := self.lab.agents.get(agent)) is not None:
            return Role(added.role)
        return Role.ORCHESTRATOR if any(row.by == agent for row in rows) else None

    def _refusal(self, what: str, role: Role | None) -> str:
        if self.identity is None:
            return NOT_SIGNED_IN.format(what)
        standing = "not a member of this lab" if role is None else f"an {role}"
        return f"{self.identity.agent} is {standing}, so may not {what}; ask an orchestrator"

    def vote(self, proposal: str, choice: str, reason: str, seen: str, most_lost: float | None = None) -> str:
        """Cast a ballot on the proposal in the state that the user has seen. `most_lost`: the seconds of work that may
        be thrown away at most."""
        found = self.identity
        if found is None:
            return NOT_SIGNED_IN.format("vote")
        try:
            said = choice_of(choice)
            notice = self.lab.vote(proposal, found.agent, said, reason, found.via, seen=seen, most_lost=most_lost)
        except HexdagError as error:
            return str(error)
        return str(notice or "")

    def answer(self, question: str, value: Any, seen: int) -> str:
        """Answer a question, as the user has seen it."""
        found = self.identity
        if found is None:
            return NOT_SIGNED_IN.format("answer")
        try:
            notice = self.lab.answer(question, found.agent, value, found.via, seen)
        except HexdagError as error:
            return str(error)
        return str(notice or "")

    def propose(self, run: Any, changeset: Callable[[], Any], reason: str) -> str:
        """Propose the change that `changeset()` returns; its `HexdagError` becomes the message."""
        found = self.identity
        if found is None:
            return NOT_SIGNED_IN.format("propose a change")
        return self._done(lambda: run.propose(changeset(), by=found.agent, reason=reason))

    def steer(self, run: Any, verb: str) -> str:
        """Pause, resume or cancel a run."""
        found = self.identity
        if found is None:
            return NOT_SIGNED_IN.format(f"{verb} a run")
        return self._done(lambda: getattr(run, verb)(by=found.agent))

    def act(self, what: str, do: Callable[[str], Any]) -> str:
        """Do something in the user's name, which `do` gets."""
        found = self.identity
        return NOT_SIGNED_IN.format(what) if found is None else self._done(lambda: do(found.agent))

    def choose(self, draft: Any, choice: Any) -> str:
        """Settle a conflict of a draft. That is for members who may propose, and for the draft's own authors."""
        role = self.role()
        if role is Role.OBSERVER or (role is None and all(copy.by != self.viewer for copy in draft.copies())):
            return self._refusal("settle a conflict", role)
        return self.act("settle a conflict", lambda by: draft.choose(choice, by))

    def drain(self, worker: str) -> str:
        """Let a worker finish its running nodes and then stop. Only an orchestrator may."""
        if (role := self.role()) is not Role.ORCHESTRATOR:
            return self._refusal("drain a worker", role)
        try:
            return self._done(lambda: self.lab.drain(worker, DRAIN_TIMEOUT))
        except TimeoutError:
            return f"{worker} gets no new nodes, and stops when its running nodes have finished."

    @staticmethod
    def _done(act: Callable[[], Any]) -> str:
        try:
            act()
        except HexdagError as error:
            return str(error)
        return ""
