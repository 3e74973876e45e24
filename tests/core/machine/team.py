"""A diary of a run in which several agents propose, and one person decides. Not a test."""

from __future__ import annotations

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.identity.function_code import Code, Param
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.core.votes.policies.people import OwnerDecides
from tests.core.machine.diary import Diary

AGENTS = ("east", "north", "west")


def operation(kind: str, name: str, revision: int = 1, **options) -> NodeSpec:
    """A node of a function `kind(source=None, a=0, b=0, **more)`."""
    params = (*(Param(param, False) for param in ("source", "a", "b")), Param("more", False, "many"))
    code = Code(kind, "test", f"{kind}/{revision}".encode().ljust(32, b"-"), params)
    return NodeSpec(name, code=code, **options)


def generated(change: Changeset, **intent) -> Changeset:
    """A change as a model makes it: the lab has named its new nodes."""
    return change.with_intent(generated=FrozenDict({name: name for name in change.added}), **intent)


def with_params(change: Changeset, name: str, **params) -> Changeset:
    spec = change.target.nodes[name]
    return change.replace_node(name, spec.but(params={**spec.params, **params}), running="restart", finished="rerun")


class Team(Diary):
    """dana owns the run, and marie is a person too. The agents have `reply`; `mute` has none, and `judge` votes."""

    def __init__(self, dag, policy=None, *, slots: int = 4, lookahead: int = 0, more=(), **options) -> None:
        super().__init__(dag, policy or OwnerDecides())
        people = [Seat(name, human=True) for name in ("dana", "marie")]
        agents = [Seat(name, Role.EXECUTOR, replies="here") for name in AGENTS]
        others = [Seat("mute", Role.EXECUTOR), Seat("judge", votes="here"), *more]
        self.start(slots, lookahead, seats=(*people, *agents, *others), owner="dana", by="dana", **options)

    def __getitem__(self, id_: str):
        return self.state.proposals[id_]

    def approve(self, *ids: str) -> None:
        for id_ in ids:
            assert self.vote(id_, "dana") is True

    def turns(self) -> list[tuple[str, str, str]]:
        return [(turn.agent, turn.occasion, turn.proposal) for turn in self.state.discussion.open]

    def revise(self, id_: str, change: Changeset, by: str) -> None:
        """An agent answers its open turn with a proposal."""
        (turn,) = [turn for turn in self.state.discussion.current if turn.agent == by]
        self.propose(id_, change, by, in_reply_to=turn.proposal, turn=turn.id)

    def gives_up(self, agent: str) -> None:
        (turn,) = [turn for turn in self.state.discussion.current if turn.agent == agent]
        self.send(ms.Replied(self.now, agent, turn.id, "nothing to do", ""))

    def tell(self, agent: str) -> None:
        self.send(ms.TellAgent(self.now, "dana", agent, "once more, please"))

    def count(self, kind: str) -> int:
        return sum(event.kind == kind for event in self.events)
