"""Ballots: one agent's answer to one proposal."""

from __future__ import annotations

import re
from dataclasses import field, replace
from enum import StrEnum
from fractions import Fraction
from math import inf
from typing import TYPE_CHECKING, Literal

from hexdag_lab.core.base.codec import enum, record
from hexdag_lab.core.base.safe_text import safe_line

from .signed import Proof


@enum
class Choice(StrEnum):
    """The vote on a ballot. `request_changes` sends its reason back to the proposer.

    It counts as a no, except that it leaves the proposal of a study open. "it was done" is for a call of a tool that
    differs from an earlier one: it gets that one's result, and does not run."""

    APPROVE = "approve"
    REJECT = "reject"
    ABSTAIN = "abstain"
    REQUEST_CHANGES = "request_changes"
    WAS_DONE = "it was done"
    ABSENT = "absent"  # set by the lab: the agent failed or was too slow; not a vote
    SEALED = "sealed"  # shown instead of the choice to voters who have not voted yet; never cast


ChoiceLike = Literal["approve", "reject", "abstain", "request_changes", "it was done"] | Choice | bool
"""What a voter may give as a choice."""
BY_EDIT = "edit"  #: `via` of the no that a person casts on a proposal by editing it
BY_DEFAULT = "default"  #: value of `Ballot.via` if it was cast at the deadline, for a seat with `otherwise`
CHOICES = (Choice.APPROVE, Choice.REJECT, Choice.ABSTAIN, Choice.REQUEST_CHANGES)
OBJECTIONS = (Choice.REJECT, Choice.REQUEST_CHANGES)


@record
class Ballot:
    """One voter's answer to a proposal. The lab fills in `voter`, `at` and `via`.

    Args:
        choice: "approve", "reject", "abstain" or "request_changes".
        reason: The voter's reason.
        voter: The voter's name.
        at: When it was cast, in unix seconds.
        via: How the voter was identified: "notebook", "token", "key", "rule" or "default".
        nodes: The nodes that a request for changes is about.
        proof: The signed text, if the voter's seat has a key.
        most_lost: For an approval, the maximum seconds of work that the change may discard.
        most_cost: For an approval, the change's maximum cost. Both limits default to what the voter was shown, with
            some margin.
        in_bulk: Whether it was cast on many proposals at once. Such a yes earns agents no trust.
        arguments: Those that a person has corrected in the call of a tool, as JSON text.
        for_all: Whether "it was done" also holds for the other reworded calls of that tool.
        is_missed_review: Whether the lab has cast it on an answer, for an agent that has failed or was too slow.
        needed_money: If the budget had too little for that agent's review, what the review may cost.
        checks: The ids of the trials in which an agent with `verifies=True` has run code for this vote.
        missed_pictures: Whether its model could not see the pictures of the answer.

    Example:
        >>> hx.Agent("critic", vote=lambda context: hx.Ballot("approve", "cheap"))
    """

    choice: Choice
    reason: str = ""
    voter: str = ""
    at: float = 0.0
    via: str = ""
    nodes: tuple[str, ...] = ()
    proof: Proof | None = None
    most_lost: float | None = None
    most_cost: float | None = None
    in_bulk: bool = field(default=False, repr=False)
    arguments: str = field(default="", repr=False)
    for_all: bool = field(default=False, repr=False)
    # Up to release 0.11, answers passed in spite of such ballots. Their journals lack this mark, and so stay right.
    is_missed_review: bool = field(default=False, repr=False, kw_only=True)
    needed_money: Fraction | None = field(default=None, repr=False, kw_only=True)
    checks: tuple[str, ...] = field(default=(), repr=False, kw_only=True)
    missed_pictures: bool = field(default=False, repr=False, kw_only=True)

    if TYPE_CHECKING:  # arguments may have wider types than the fields

        def __init__(
            self,
            choice: ChoiceLike,
            reason: str = ...,
            voter: str = ...,
            at: float = ...,
            via: str = ...,
            nodes: tuple[str, ...] = ...,
            proof: Proof | None = ...,
            most_lost: float | None = ...,
            most_cost: float | None = ...,
            in_bulk: bool = ...,
            arguments: str = ...,
            for_all: bool = ...,
            *,
            is_missed_review: bool = ...,
            needed_money: Fraction | None = ...,
            checks: tuple[str, ...] = ...,
            missed_pictures: bool = ...,
        ) -> None: ...

    @property
    def present(self) -> bool:
        """Whether the voter has voted: not absent, and not cast by default at the deadline."""
        return self.choice != Choice.ABSENT and self.via != BY_DEFAULT

    @property
    def overrules(self) -> bool:
        """Whether it is against the proposal as that was made: an objection, or a correction."""
        return self.choice in OBJECTIONS or bool(self.arguments)

    def without_text(self) -> Ballot:
        """Return it for those who may not read the arguments of a call."""
        return replace(self, reason="", arguments="", proof=None)

    @property
    def sealed(self) -> Ballot:
        """The ballot without its choice and reason."""
        return Ballot(self.choice if self.choice is Choice.ABSENT else Choice.SEALED, "", self.voter, self.at)


def choice_of(value: object) -> Choice:
    """The choice for a bool or a word; ValueError for anything else."""
    if isinstance(value, bool):
        return Choice.APPROVE if value else Choice.REJECT
    if isinstance(word := plain_word(value), str) and word in CHOICES:
        return Choice(word)
    if isinstance(word, str) and word == plain_word(Choice.WAS_DONE):
        return Choice.WAS_DONE
    raise ValueError(f"a vote must be one of {', '.join(CHOICES)}, not {value!r}")


def ceiling(value: object, what: str, choice: Choice) -> float | None:
    """A limit of a yes as a number; None for none. Raises ValueError for anything else."""
    if value is None:
        return None
    if isinstance(value, bool) or not isinstance(value, int | float | Fraction) or not 0 <= value < inf:
        raise ValueError(f"{what} must be a number, 0 or more, not {value!r}")
    if choice is not Choice.APPROVE:
        raise ValueError(f"{what} only applies to an approval, but this vote is {choice}")
    return float(value)


def which_counts(who: str, choice: Choice, old: Ballot) -> str:
    """The message to a voter who votes again. While a vote is open, the last ballot counts."""
    if old.choice == choice:
        return f"{safe_line(who)} has already voted {choice}; it counts once"
    return f"{safe_line(who)}: {choice} replaces the earlier {old.choice}"


def plain_word(value: object) -> object:
    """Normalise a choice: "Approve.\\n" becomes "approve", "Request changes" becomes "request_changes".

    Language models and people add capitals, quotes, a full stop or a line end. Other types are returned unchanged."""
    return re.sub(r"[\s_-]+", "_", value.strip(_AROUND).lower()) if isinstance(value, str) else value


_AROUND = " \t\r\n\ufeff\u00a0\"'`*."
