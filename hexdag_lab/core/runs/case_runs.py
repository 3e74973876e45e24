"""The dry runs of a past case in the test of a proposal. A *side* is the current version or the proposed one."""

from __future__ import annotations

from fractions import Fraction
from typing import Literal

from hexdag_lab.core.base.codec import named_fields, record
from hexdag_lab.core.base.frozen import FrozenDict

from .action_diff import ActionCall

CaseSide = Literal["current", "proposed"]
#: Why a case is in a test: its rating, or chance. A "shown" one is unrated, but not drawn by chance:
#: the proposer has seen it, or it has a vote that the proposal may take away.
CaseRole = Literal["bad", "good", "drawn", "shown"]

named_fields(ActionCall)


@record
class VoteNeed:
    """Whether a call of an action in a dry run would need a vote.

    Attributes:
        digest: Identifies the tool and its arguments.
        amounts: Those arguments that look like amounts.
        had_vote: Whether the equal call of the real case needed one. None if there was no such call, or if the queue's
            rules have changed since.
        was_overruled: Whether its voters have rejected or corrected that call.
        error: The type of what `approve=` has raised.
    """

    tool: str
    digest: str
    needs_vote: bool = False
    amounts: FrozenDict[float] = FrozenDict()
    had_vote: bool | None = None
    was_overruled: bool = False
    error: str = ""


@record
class CaseRun:
    """One dry run of a case on one side.

    Attributes:
        outcome: "failed" if the version's own code has raised. "not_checked" if the run says nothing about the
            version, as after an outage, a refused request or the end of the money.
        why: The error, why it is not checked, how it misses its rating, or what a test has raised.
        meets_rating: None if the case has no rating that expects something.
        tests: The result of each test; None for one that has raised.
        judges: The tests that have called a model.
        results: A digest of each stage's result.
        price: What the case would cost on this side, with the answers that were replayed; None if that is unknown.
        paid: What this run has cost the test.
        has_read_today: Whether it has made a lookup that the recording lacks.
        result_facts: A digest of all results that stays the same if their prose is reworded; empty if unknown.
        is_estimate: Whether `price` and `paid` are upper bounds.
        failures: The reasons of the tests that it fails, if they give one.
        votes: One for each call of an action, also if that was rejected.
        without_verdict: The tests that a release up to 0.11 has passed, although their answers had no verdict.
        messages: How many it has received.
    """

    outcome: Literal["done", "failed", "not_checked"] = "done"
    why: str = ""
    meets_rating: bool | None = None
    tests: FrozenDict[bool | None] = FrozenDict()
    judges: tuple[str, ...] = ()
    actions: tuple[ActionCall, ...] = ()
    results: FrozenDict[str] = FrozenDict()
    price: Fraction | None = Fraction(0)
    paid: Fraction = Fraction(0)
    has_read_today: bool = False
    result_facts: str = ""
    is_estimate: bool = False
    failures: FrozenDict[str] = FrozenDict()
    votes: tuple[VoteNeed, ...] = ()
    without_verdict: tuple[str, ...] = ()
    messages: int = 0


@record
class ComparedCase:
    """A case of a test, with the runs that have ended on each side. `why_not` is set if it cannot run (any more)."""

    key: str
    role: CaseRole = "drawn"
    current: tuple[CaseRun, ...] = ()
    proposed: tuple[CaseRun, ...] = ()
    why_not: str = ""

    @property
    def is_rated(self) -> bool:
        return self.role in ("bad", "good")
