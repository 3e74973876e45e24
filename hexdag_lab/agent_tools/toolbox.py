"""The tools of an external agent, as plain functions that return JSON-able dicts.

If the lab refuses a request, or it does not fit the schema, the result is `{"accepted": false, "problems": [...]}`.
Each problem is a sentence, so that the agent can correct the request and retry. Other errors are raised. Text from
others is marked as untrusted, as in the lab's own prompts. No tool runs code or reads a file.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from contextlib import suppress
from itertools import count
from typing import Any

from pydantic import ValidationError

from ..agents.answers import BallotAnswer, change_form, change_of
from ..agents.prompt_context import TOKENS, brief, framed, framed_lines, neighbourhood, proposal_text
from ..core.base.errors import DagError, HexdagError, Refused
from ..core.base.limits import MOST_CALLS, RateLimit
from ..core.dag.changeset import Changeset
from ..core.votes.proposal import ProposalState
from ..lab import Lab, ProposalHandle, Run
from ..lab.agents.invitation import Guest
from ..lab.question import QuestionHandle
from ..worker.question_node import question as ask_node
from .assistant_view import AssistantView
from .node_text import NodePart, metrics_text, node_text
from .outcome import OutcomeText, outcome_of, with_objective

GOING_ON = ("RUNNING", "PAUSED")
VIA = "mcp"
LONGEST_QUESTION = 2000  #: characters
SHORT = 200  #: characters of a line in a story
LEAST_TOKENS, MOST_TOKENS = 500, 20_000  #: of one answer
MOST_VERSIONS = 20
WAIT = 45.0  #: seconds for an outcome; most clients give a tool a minute


class Toolbox:
    """The tools of one agent in one lab. `lab` may also be a client.

    guest   of an agent that was invited; None: a program has added it
    rows    whether it may see the data in results, and not only their types and sizes
    """

    def __init__(self, lab: Lab, agent: str, guest: Guest | None = None, rows: bool = False) -> None:
        self._lab, self.agent, self._with_rows = lab, agent, rows
        self._guest, self._calls = guest, RateLimit(MOST_CALLS)
        self._told: dict[str, OutcomeText | None] = {}  # its proposals whose end has not been reported to it yet

    def enter(self) -> None:
        """To be called before each use of a tool. Raises `Refused` for too many, and what `Guest.admit` does."""
        if self._guest is not None:
            self._guest.admit()
        if wait := self._calls.admit(time.monotonic()):
            text = f"{self.agent} has made {MOST_CALLS} calls within a minute"
            fix = f"wait {wait} s; `outcome` waits for a decision in one call"
            raise Refused(text, rule="too-many-calls", fix=fix)

    @property
    def _rows(self) -> bool:
        """A new invitation without rows counts at once, also for a server that is running."""
        return self._with_rows and (self._guest is None or self._guest.rows)

    def _seen(self, run: Run) -> AssistantView:
        return AssistantView(run, rows=self._rows)

    def _join(self, run: Run) -> None:
        if self._guest is not None:
            self._guest.join(run.id)

    def news(self) -> list[str]:
        """News of its proposals since the last call."""
        found = []
        for id_, before in list(self._told.items()):
            now = self._outcome(id_)
            if (now.decided or now.done) and (before is None or now[:2] != before[:2]):
                found.append(now.text)
            self._heard(id_, now)
        return found

    def _outcome(self, proposal: str) -> OutcomeText:
        view = self._lab.open_run(proposal.rpartition("/")[0]).view.seen_by(self.agent)
        state = view.state
        if proposal not in state.proposals:
            raise Refused(f"there is no proposal {proposal!r}", rule="unknown-proposal", fix="see `inbox`")
        found = state.proposals[proposal]
        return with_objective(outcome_of(state, found), view, found)

    def _heard(self, proposal: str, now: OutcomeText) -> None:
        if now.done:
            self._told.pop(proposal, None)
        else:
            self._told[proposal] = now

    def runs(self) -> dict[str, Any]:
        """The runs of the lab, the latest last: id, status, version, how many nodes are done, open proposals."""
        words = ("id", "status", "version", "done", "nodes", "open")
        return {"runs": [{word: getattr(row, word) for word in words} for row in self._lab.runs()], "you": self.agent}

    def get_dag(self, run: str = "", focus: str = "", depth: int = 2, tokens: int = TOKENS) -> dict[str, Any]:
        """A run's graph as text within a budget of tokens; with `focus`, the nodes within `depth` steps of that node.

        run: default, the latest that is going on."""
        state = self._run(run).view.state
        text = neighbourhood(state, focus, depth, tokens) if focus else brief(state, tokens=tokens)
        return {"run": state.run, "version": state.version, "text": text}

    def diff(self, old: int, new: int, run: str = "") -> dict[str, Any]:
        """What differs between two versions of a run: nodes and edges added, removed and changed."""
        found = self._run(run).view.diff(old, new)
        parts = ("added", "removed", "changed", "edges_added", "edges_removed")
        return {part: [list(x) if isinstance(x, tuple) else x for x in getattr(found, part)] for part in parts}

    def why(self, node: str, run: str = "") -> dict[str, Any]:
        """Where a node is, why it does not move (null while it does), and what has happened to it."""
        found = self._seen(self._run(run))
        seen = found.view.node(node)
        story = [framed(line, f"story of {node}", SHORT) for line in found.story(node)[-20:]]
        why = found.why(node) if seen.why else None
        return {"node": node, "state": str(seen.state), "why": why, "attempt": seen.attempt, "story": story}

    def node(
        self, node: str, parts: list[NodePart] | None = None, run: str = "", tokens: int = TOKENS
    ) -> dict[str, Any]:
        """A node as a colleague would see it: its state, error, inputs, result and metrics, in short.

        `parts`: of error, source, inputs, result, metrics, log and story, these in full, as far as `tokens` go."""
        found = self._run(run)
        text = node_text(found, node, parts or (), min(max(tokens, LEAST_TOKENS), MOST_TOKENS), self._rows)
        return {"run": found.id, "node": node, "state": str(found.view.node(node).state), "text": text}

    def metrics(self, run: str = "", tokens: int = TOKENS) -> dict[str, Any]:
        """The numbers that matter, by node."""
        found = self._run(run)
        text = metrics_text(self._seen(found).metrics(), min(tokens, MOST_TOKENS))
        return {"run": found.id, "text": text or "there are none yet"}

    def versions(self, run: str = "") -> dict[str, Any]:
        """The latest versions of a run's graph, the last one last: who made them, why, and by which proposal."""
        found = self._run(run)
        latest = found.versions[-MOST_VERSIONS:]
        told = [
            {"version": v.number, "by": v.by, "reason": framed(v.reason, v.by, SHORT), "proposal": v.proposal or ""}
            for v in latest
        ]
        return {"run": found.id, "versions": told}

    def compare(self, a: int | str, b: int | str = "", run: str = "", tokens: int = TOKENS) -> dict[str, Any]:
        """The differences in graph, parameters, metrics and results.

        `a` and `b` are two versions (numbers) or two nodes (names). With only `a`, the id of another run, this run is
        compared with that one."""
        found = self._run(run)
        other = (self._lab.open_run(str(a)),) if b == "" else (_number(a), _number(b))
        return {
            "run": found.id,
            "text": framed_lines(self._seen(found).compare(*other), "comparison", min(tokens, MOST_TOKENS)),
        }

    def outcome(self, proposal: str, seconds: float = WAIT) -> dict[str, Any]:
        """The result of a proposal: the votes, and how the nodes ended that it started.

        Waits for these, at most `seconds`. If it is not `done` by then, call it again or do something else: each
        answer includes the `news` of your proposals."""
        done = self.done(proposal)
        with suppress(TimeoutError):
            done.result(seconds)
        done.cancel()
        now = self._outcome(proposal)
        self._heard(proposal, now)
        return {"proposal": proposal, "decided": now.decided, "done": now.done, "text": now.text}

    def done(self, proposal: str) -> Future[Any]:
        """A future that ends when nothing more will happen to a proposal automatically."""
        self._outcome(proposal)  # raises if there is none
        feed = self._lab.feed(proposal.rpartition("/")[0])
        found: Future[Any] = feed.until(lambda state: outcome_of(state, state.proposals[proposal]).done)
        return found

    def inbox(self) -> dict[str, Any]:
        """Open proposals of all runs: the change as the lab computes it, the checks, and who is still needed. And the
        questions of nodes, which `answer` answers."""
        waiting = self._lab.inbox()
        found = [self._shown(handle.id) for handle in waiting if handle.kind != "question"]
        asking = [(h, self._lab.open_run(h.id.rpartition("/")[0])) for h in waiting if isinstance(h, QuestionHandle)]
        return {"proposals": found, "questions": [_asked(handle, self._seen(run)) for handle, run in asking]}

    def proposal(self, proposal: str) -> dict[str, Any]:
        """One proposal, open or decided."""
        return self._shown(proposal)

    def propose(self, reason: str, steps: list[dict[str, Any]], run: str = "") -> dict[str, Any]:
        """Propose a change to a run, built from the catalog: see `catalogue` for the form of the steps.

        It is checked, and then put to the vote; nothing happens before it is approved."""
        target = self._run(run)
        operations = self._lab.catalog.operations
        try:
            form = change_form(operations, sorted(target.dag.nodes))
            answer = form.model_validate({"reason": reason, "steps": steps})
        except ValidationError as error:
            return _problems(*map(_sentence, error.errors(include_url=False)))
        change = change_of(answer, target.dag, operations)
        if isinstance(change, list):
            return _problems(*change)
        return self._proposed(target, lambda: target.propose(change, by=self.agent, reason=reason))

    def propose_code(
        self, node: str, source: str, reason: str, after: list[str] | None = None,
        params: dict[str, Any] | None = None, run: str = "",
    ) -> dict[str, Any]:  # fmt: skip
        """Propose new code for a node, or a new node: Python text that defines the function `node(…)`.

        Start from the text that `node` shows as its source, change what has to change, and leave out decorators. It can
        use the owner's functions, imports and plain constants, and add helpers under new names. If it also defines the
        functions of other nodes, these change too. A parameter named like another node gets its result.
        `after`: further nodes that a new node comes after; `params`: values for its other parameters.
        A person sees the diff and decides. Then only this node runs again, and what depends on it."""
        target = self._run(run)
        return self._proposed(
            target, lambda: target.rewrite(node, source, by=self.agent, reason=reason, after=after or (), params=params)
        )

    def set_params(self, node: str, params: dict[str, Any], reason: str, run: str = "") -> dict[str, Any]:
        """Propose other values for parameters of a node, which then runs again, with what depends on it."""
        target = self._run(run)
        return self._proposed(target, lambda: target.set_params(node, params, by=self.agent, reason=reason))

    def retry(self, reason: str, node: str = "", run: str = "") -> dict[str, Any]:
        """Propose that a node runs again that has failed or was cancelled; default: all of them."""
        target = self._run(run)
        return self._proposed(target, lambda: target.retry(node or None, by=self.agent, reason=reason))

    def rerun(self, node: str, reason: str, run: str = "") -> dict[str, Any]:
        """Propose that a node runs again that has a result."""
        target = self._run(run)
        return self._proposed(target, lambda: target.rerun(node, by=self.agent, reason=reason))

    def revert(self, to: int, reason: str, run: str = "") -> dict[str, Any]:
        """Propose to go back to a version, with the results that it had: see `versions`."""
        target = self._run(run)
        return self._proposed(target, lambda: target.revert(to, by=self.agent, reason=reason))

    def ask(
        self, question: str, reason: str, options: list[str] | None = None, to: list[str] | None = None, run: str = ""
    ) -> dict[str, Any]:
        """Ask the people of a run: a new node whose result is the answer. It is proposed like any other node.

        `to`: who is to answer; default: any person. `node` shows the answer as its result."""
        target = self._run(run)
        people = [name for name, seat in target.agents.items() if seat.human]
        name = next(name for number in count(1) if (name := f"question_{number}") not in target.dag)

        def made() -> ProposalHandle:
            asked = ask_node(name, question[:LONGEST_QUESTION], options, to=to or people)
            return target.propose(Changeset.on(target.dag).add_node(asked), by=self.agent, reason=reason)

        return self._proposed(target, made)

    def _proposed(self, run: Run, make: Callable[[], ProposalHandle]) -> dict[str, Any]:
        """Create a proposal, and return the problems with it."""
        try:
            self._join(run)
            made = make()
        except (Refused, DagError) as error:
            return _problems(str(error))
        if made.state is ProposalState.REJECTED and (failed := [check for check in made.checks if not check.ok]):
            return {**_problems(*(f"{check.message}; {check.fix}" for check in failed)), "proposal": made.id}
        self._heard(made.id, self._outcome(made.id))
        return {"accepted": True, **self._shown(made.id)}

    def vote(self, proposal: str, choice: str, reason: str, seen: str) -> dict[str, Any]:
        """Vote: approve, reject, abstain or request_changes, with a reason. `seen`: what `inbox` told with the
        proposal, so that a ballot on what has been revised since does not count."""
        try:
            answer = BallotAnswer.model_validate({"decision": choice, "reason": reason})
        except ValidationError as error:
            return _problems(*map(_sentence, error.errors(include_url=False)))
        try:
            self._join(self._lab.open_run(proposal.rpartition("/")[0]))
            self._lab.vote(proposal, self.agent, answer.decision, answer.reason, VIA, seen=seen)
        except Refused as error:
            return _problems(str(error))
        return {"accepted": True, **self._shown(proposal)}

    def answer(self, question: str, value: Any, seen: int = 0) -> dict[str, Any]:
        """Answer a question of a node with one of its options, a text, or a value that fits its form, a JSON schema.

        `seen`: what `inbox` told with the question."""
        try:
            self._join(self._lab.open_run(question.rpartition("/")[0]))
            self._lab.answer(question, self.agent, value, VIA, seen)
        except Refused as error:
            return _problems(str(error))
        return {"accepted": True, "question": question, "state": self._lab.question(question).state}

    def catalogue(self) -> dict[str, Any]:
        """The operations that new nodes can be built from, and the JSON schema of a change of the latest run."""
        operations: Sequence[Any] = self._lab.catalog.operations
        listed = [
            {"name": o.name, "doc": o.doc, "risk": o.risk, "cost": float(o.spec.cost), "needs": sorted(o.spec.requires)}
            for o in operations
        ]
        try:
            form = change_form(operations, sorted(self._run("").dag.nodes))
        except HexdagError:  # there is no active run, or the catalog is empty
            return {"operations": listed, "change": None}
        return {"operations": listed, "change": form.model_json_schema()}

    def _run(self, run: str) -> Run:
        if run:
            return self._lab.open_run(run)
        rows = self._lab.runs()
        found = [row.id for row in rows if row.status in GOING_ON and row.led] or [row.id for row in rows if row.led]
        if not found:
            raise Refused("there is no active run", rule="no-run", fix="pass run=, one of those that `runs` lists")
        return self._lab.open_run(found[-1])

    def _shown(self, proposal: str) -> dict[str, Any]:
        handle = self._lab.proposal(proposal)
        view = self._lab.open_run(proposal.rpartition("/")[0]).view.seen_by(self.agent)
        found = view.state.proposals[proposal]
        text = proposal_text(found, view.state, values=self._rows)
        return {
            "proposal": proposal, "state": str(handle.state), "text": text,
            "tally": str(view.proposals[proposal].tally), "seen": handle.effect_digest or "", "why": handle.why,
        }  # fmt: skip


def _asked(question: QuestionHandle, seen: AssistantView) -> dict[str, Any]:
    text = framed(seen.question(question.node, question.text), f"question of {question.node}", LONGEST_QUESTION)
    about = {"question": question.id, "text": text, "options": list(question.options), "form": question.form}
    return {**about, "to": list(question.to), "seen": question.number}


def _problems(*sentences: str) -> dict[str, Any]:
    return {"accepted": False, "problems": list(sentences)}


def _sentence(error: Any) -> str:
    where = ".".join(str(part) for part in error["loc"])
    return f"{where}: {error['msg']}" if where else str(error["msg"])


def _number(value: int | str) -> int | str:
    return int(value) if isinstance(value, str) and value.isdigit() else value
