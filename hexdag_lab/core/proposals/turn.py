"""Turns, in which an agent is asked for a change, and answers with a proposal or in words."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal, NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.votes.ballot import Ballot

from .goal_check import DoneWhen, GoalCheck
from .proposal import Request

MAX_REVISIONS = 3  #: of one proposal
MAX_MESSAGE = 20_000  #: characters of a goal or a message, which every later prompt repeats
MAX_REPAIRS = 3  #: by one planner, since a person last told it something

Occasion = Literal["plan", "repair", "revision", "message", "unmet"]
TurnState = Literal["open", "proposed", "answered", "failed", "dropped", "over limit"]


class AgentTurn(NamedTuple):
    """What an agent's `reply` is asked, and later what it has answered.

    - If two planners propose, the first plan or repair that is applied supersedes its rival.
    - A revision that is under way is dropped when the proposal is applied, or a person rejects it.
    - If a person has asked for changes and the revision has none, it is put to the vote again.
    - If the lab restarts during a turn, the agent is asked again. If the money runs out, raise the budget, and tell it
      to go on.
    - In a live run with a goal, the nodes of the lab's catalog run only as part of a plan. Define them before that run
      starts. If you edit one that the plan uses, its cell offers to reload it.

    Attributes:
        id: The position in the journal at which it began.
        agent: Who is asked.
        occasion: "plan" at the start, "repair" after a node has failed, "revision" after a request for changes
            or when a proposal no longer fits the run, "message" from a person, or "unmet" after `done_when` has
            said no.
        at: When it began, in unix seconds.
        node: The node that has failed.
        proposal: The id of the agent's own proposal that a change would replace.
        requests: The requests for changes to that proposal.
        by: The person who has sent the message.
        text: The message, the error of the node, why the proposal no longer fits, or the reason of `done_when`.
        state: "open", "proposed", "answered" (in words), "failed", "dropped" (no longer needed) or "over limit".
        answer: The agent's words.
        proposed: The id of the proposal with which it has answered.
        why: Why there is no answer.
        ended_at: When it ended, in unix seconds.
        briefs_tasks: Whether an `LLMAgent` is told `text` in the tasks that this turn's change starts.
    """

    id: int
    agent: str
    occasion: Occasion
    at: float = 0.0
    node: str = ""
    proposal: str = ""
    requests: tuple[Request, ...] = ()
    by: str = ""
    text: str = ""
    state: TurnState = "open"
    answer: str = ""
    proposed: str = ""
    why: str = ""
    ended_at: float = 0.0
    briefs_tasks: bool = False

    @property
    def is_open(self) -> bool:
        """Whether the agent has yet to answer."""
        return self.state == "open"


class AgentFailure(NamedTuple):
    """The latest error of an agent. It stands until the agent succeeds at the same task, or is added again."""

    task: Literal["vote", "propose"]
    why: str


class Discussion(NamedTuple):
    """A run's goal, its turns in order, and the agents that have failed.

    woken_at  the latest version at which the run rested when a turn began
    reasons   proposal -> the ballots in which people have given a reason, also those that no longer count
    """

    goal: str = ""
    turns: tuple[AgentTurn, ...] = ()
    failures: FrozenDict[AgentFailure] = FrozenDict()
    woken_at: int = 0
    reasons: FrozenDict[tuple[Ballot, ...]] = FrozenDict()
    done_when: DoneWhen | None = None
    checks: tuple[tuple[int, GoalCheck], ...] = ()  # its answers, each after its position in the journal
    rested_at: int = 0  # the position at which a run with `done_when` last came to rest
    rested_before: int = 0  # the same for the time before that

    @property
    def goal_check(self) -> GoalCheck | None:
        return self.checks[-1][1] if self.checks else None

    @property
    def open(self) -> list[AgentTurn]:
        return [turn for turn in self.turns if turn.is_open]

    @property
    def current(self) -> list[AgentTurn]:
        """The oldest open turn of each agent. It answers one at a time, so that each answer builds on the last."""
        oldest: dict[str, AgentTurn] = {}
        for turn in self.open:
            oldest.setdefault(turn.agent, turn)
        return list(oldest.values())

    def open_turn(self, id_: int, agent: str) -> AgentTurn | None:
        return next((turn for turn in self.open if (turn.id, turn.agent) == (id_, agent)), None)

    def revisions_of(self, proposal: object) -> list[AgentTurn]:
        """The turns that requests for changes to a proposal have begun."""
        return [turn for turn in self.turns if turn.occasion == "revision" and turn.proposal == proposal]

    def was_asked_to_revise(self, proposal: object) -> bool:
        return any(turn.state != "over limit" for turn in self.revisions_of(proposal))

    def is_revising(self, proposals: Iterable[str]) -> bool:
        """Whether an agent is asked for a change that would replace one of these proposals."""
        return not {turn.proposal for turn in self.open}.isdisjoint(proposals)
