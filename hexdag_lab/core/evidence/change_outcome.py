"""`ChangeOutcome`: how the real cases of a queue have gone after a change, and the rule for its verdict.

The first cases of the new version are compared with the last ones before it, by Fisher's exact test at five sizes.
A case whose end is not known counts as right for "worse" and as wrong for "held". So neither verdict depends on which
cases end first: failures are quick, and a call that will be rejected waits for days.
"""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from functools import lru_cache
from math import comb
from typing import Literal, NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.wording import counted

LOOKS = (5, 10, 20, 50, 100)  #: the numbers of first cases that are compared
MAX_AFTER = LOOKS[-1]
MAX_BEFORE = 200
MIN_BEFORE = 30  #: with fewer, the test would miss most faults, so that "held" would say nothing
MIN_EARLIER = 20  #: cases of the version before; after fewer, a fault may as well be that version's
RISK = Fraction(15, 1000)  #: of each look; they overlap and the test is conservative, so all have less than 5 %

OutcomeVerdict = Literal["watching", "held", "worse", "unclear"]


@record
class Period:
    """The cases on one side of a change whose ends are known, and how many of them went wrong."""

    cases: int = 0
    wrong: int = 0

    @property
    def share(self) -> str:
        """As in "14 of 20 cases"."""
        return f"{self.wrong} of {counted(self.cases, 'case')}"


@record
class Forecast:
    """How many past cases the test of a change has checked, and how many of them it broke."""

    cases: int
    broken: int


@record
class ChangeOutcome:
    """How a queue's cases have gone since a change. It compares two periods, whose traffic may differ.

    A case went wrong if it failed, failed a test, or was overruled by a person.

    Attributes:
        proposal: The id of the change.
        version: The version that it has made.
        verdict: "watching", until it becomes "worse", "held" or "unclear" for good.
        before: The last 200 cases before the change.
        after: The first 100 cases of its version. It goes on counting after the verdict, until the next change.
        wrong_cases: The keys of the cases that `after.wrong` counts.
        forecast: What its test had found; None if it was not tested.
        also_suspect: For "worse", the version before, if that is "worse" too or had fewer than 20 cases; else 0.
        teaches_trust: Whether its voters gain or lose trust by the verdict.
        at: The time of the verdict, in unix seconds; 0 before.
    """

    proposal: str
    version: int
    verdict: OutcomeVerdict = "watching"
    before: Period = Period()
    after: Period = Period()
    wrong_cases: tuple[str, ...] = ()
    forecast: Forecast | None = None
    also_suspect: int = 0
    teaches_trust: bool = False
    at: float = 0.0

    @property
    def comparison(self) -> str:
        """As in "14 of 20 cases went wrong, against 3 of 200 before"."""
        return f"{self.after.share} went wrong, against {self.before.wrong} of {self.before.cases} before"

    def __str__(self) -> str:
        return f"{self.verdict}: {self.comparison}"


class CaseEnd(NamedTuple):
    """A case as the rule sees it. `is_wrong` is None while it may still go either way."""

    key: str
    group: str
    is_wrong: bool | None


@lru_cache(maxsize=4096)
def is_worse(before: Period, after: Period) -> bool:
    """Fisher's one-sided exact test. It uses whole numbers, so every platform comes to the same verdict."""
    total = before.cases + after.cases
    wrong = before.wrong + after.wrong
    counts = range(after.wrong, min(wrong, after.cases) + 1)
    as_extreme = sum(comb(wrong, count) * comb(total - wrong, after.cases - count) for count in counts)
    return as_extreme <= RISK * comb(total, after.cases)


def wrong_keys(cases: Sequence[CaseEnd], *, if_open_go_wrong: bool = False) -> list[str]:
    """Return the cases that count as wrong: one of each group, since one bad invoice can fail fifty messages."""
    keys = []
    groups = set[str]()
    for case in cases:
        is_wrong = if_open_go_wrong if case.is_wrong is None else case.is_wrong
        if is_wrong and case.group not in groups:
            keys.append(case.key)
            if case.group:
                groups.add(case.group)
    return keys


def period_of(cases: Sequence[CaseEnd]) -> Period:
    return Period(sum(case.is_wrong is not None for case in cases), len(wrong_keys(cases)))


def rule_on_change(before: Sequence[CaseEnd], after: Sequence[CaseEnd], *, is_replaced: bool = False) -> OutcomeVerdict:
    """Return the verdict on the cases around a change, in the order of their start.

    `is_replaced` says that a later version has come, so no further case begins on this one."""
    known = period_of(before)
    if any(is_worse(known, Period(size, len(wrong_keys(after[:size])))) for size in LOOKS):
        return "worse"
    if is_replaced and len(after) < MAX_AFTER:
        return "unclear"
    best_before = Period(len(before), known.wrong)
    if any(is_worse(best_before, _at_worst(after[:size], size)) for size in LOOKS):
        return "watching"
    return "held" if len(before) >= MIN_BEFORE else "unclear"


def _at_worst(begun: Sequence[CaseEnd], size: int) -> Period:
    """Return a look at `size` cases if all go wrong that are open, or have not begun."""
    return Period(size, len(wrong_keys(begun, if_open_go_wrong=True)) + size - len(begun))
