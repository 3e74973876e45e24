"""The events about turns, and about the check of a goal."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.machine.event import Event
from hexdag_lab.core.proposals.goal_check import GoalCheck
from hexdag_lab.core.proposals.turn import Occasion, TurnState
from hexdag_lab.core.votes.signed import Proof


@record
class TurnBegan(Event):
    """An agent is asked for a plan, a repair or a revision, or a person has told it something.

    Attributes:
        failed: The node to repair.
        replaces: The agent's proposal that a change would replace.
        by: The person who has signed `text`.
        briefs_tasks: Whether the tasks that its change starts are told `text`. Those of earlier releases were not.
    """

    agent: str
    occasion: Occasion
    failed: str = ""
    replaces: str = ""
    by: str = ""
    text: str = ""
    via: str = ""
    proof: Proof | None = None
    briefs_tasks: bool = False


@record
class TurnEnded(Event):
    """An agent has answered with a proposal or in words, or it has not, and `why` says so."""

    agent: str
    turn: int
    state: TurnState
    answer: str = ""
    proposed: str = ""
    why: str = ""


@record
class GoalChecked(Event):
    """`done_when` has said whether the results meet the goal."""

    check: GoalCheck


@record
class GoalCheckReopened(Event):
    """`done_when` has failed, and is called once more for a member who waits for the run."""

    by: str
