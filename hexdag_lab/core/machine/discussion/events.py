"""The events about turns."""

from __future__ import annotations

from ...base.codec import record
from ...proposals.turn import Occasion, TurnState
from ...votes.signed import Proof
from ..event import Event


@record
class TurnBegan(Event):
    """An agent is asked for a plan, a repair or a revision, or a person has told it something.

    Attributes:
        failed: The node to repair.
        replaces: The agent's proposal that a change would replace.
        by: The person who has signed `text`.
    """

    agent: str
    occasion: Occasion
    failed: str = ""
    replaces: str = ""
    by: str = ""
    text: str = ""
    via: str = ""
    proof: Proof | None = None


@record
class TurnEnded(Event):
    """An agent has answered with a proposal or in words, or it has not, and `why` says so."""

    agent: str
    turn: int
    state: TurnState
    answer: str = ""
    proposed: str = ""
    why: str = ""
