"""`ChangeOutcome`: how the real cases of a queue have gone after a change, and the rule for its verdict.

The first cases of the new version are compared with the last ones before it, by Fisher's exact test at five sizes.
Each period counts only the first case of each group.
A case whose end is not known counts as right for "worse" and as wrong for "held". So neither verdict depends on which
cases end first: failures are quick, and a call that will be rejected waits for days.

The figures go on counting after the verdict, up to the 100th case, until the next change of the code or the tests.
Changes that release 0.8 has applied have no verdict, and keep the trust that they gave. Those of 0.9 keep its way of
counting.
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
MIN_CASES = 30  #: on each side; with fewer, the test would miss most faults, so that "held" would say nothing
MIN_EARLIER = 20  #: ended cases of the version before; after fewer, a fault may as well be that version's
RISK = Fraction(15, 1000)  #: of each look; they overlap and the test is conservative, so all have less than 5 %
NEARLY_ALL = Fraction(4, 5)
MIN_WITNESSES = 3  #: independent failures, for a change that fails nearly all cases of a few groups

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

    A case went wrong if it failed, failed a test, or was overruled by a person. Only the first case of each group
    counts, and none that was cancelled, moved, or ended by a provider's error before it went wrong.

    Attributes:
        proposal: The id of the change.
        version: The version that it has made.
        verdict: "watching", until it becomes "worse", "held" or "unclear" for good.
        before: The last 200 cases before the change.
        after: The first 100 cases of its version. It goes on counting after the verdict, until the next change.
        wrong_cases: The keys of the cases that `after.wrong` counts.
        forecast: What its test had found; None if it was not tested.
        also_suspect: For "worse", the version before, if that is "worse" too or had ended fewer than 20 cases; else 0.
        teaches_trust: Whether its voters gain or lose trust by the verdict.
        at: The time of the verdict, in unix seconds; 0 before.

    Notes:
        A retry does not undo that a case went wrong. These do not count:

        - Ratings and judges.
        - A case that was cancelled, moved to another version, or ended by a provider's error such as a 503, before it
          went wrong. It is in neither figure.
        - A tool's error that the agent has handled. Many frameworks hand it to the model, so the case ends as done. It
          counts in `tool_errors`.
        - Rejected and corrected calls, if `approve=` or the `tool_policy` has changed during the two periods, since
          votes then differ anyway.
        - All but the first case of each group in a period. So with few groups nothing holds, and only large faults
          show. If four in five of all cases go wrong, that is "worse" with any number of groups, unless they are all in
          one or two new ones.
        - A test that has not checked the earlier cases about as fully as the later ones. A new test counts once it has
          caught up.

        If the version before is "worse" too, or fewer than 20 of its cases had ended when the change came, the verdict
        names both changes, no trust moves, and the revert takes back both.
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
    is_left_out: bool = False  #: it has left its version without showing whether that handles it rightly


@lru_cache(maxsize=4096)
def is_worse(before: Period, after: Period) -> bool:
    """Fisher's one-sided exact test. It uses whole numbers, so every platform comes to the same verdict."""
    total = before.cases + after.cases
    wrong = before.wrong + after.wrong
    counts = range(after.wrong, min(wrong, after.cases) + 1)
    as_extreme = sum(comb(wrong, count) * comb(total - wrong, after.cases - count) for count in counts)
    return as_extreme <= RISK * comb(total, after.cases)


def counted_cases(cases: Sequence[CaseEnd]) -> list[CaseEnd]:
    """Return the first case of each group, since one bad invoice can fail fifty messages."""
    firsts = []
    groups = set[str]()
    for case in cases:
        if not case.is_left_out and case.group not in groups:
            firsts.append(case)
            if case.group:
                groups.add(case.group)
    return firsts


def period_of(cases: Sequence[CaseEnd]) -> Period:
    ends = [case.is_wrong for case in cases if case.is_wrong is not None]
    return Period(len(ends), sum(ends))


def rule_on_change(before: Sequence[CaseEnd], after: Sequence[CaseEnd], *, is_replaced: bool = False) -> OutcomeVerdict:
    """Return the verdict on the cases around a change, in the order of their start.

    `is_replaced` says that a later version has come, so no further case begins on this one."""
    to_come = MAX_AFTER - len(after)
    if shows_worse(before, after):
        return "worse"
    if is_replaced and to_come:
        return "unclear"
    best_before = _with_open_as(before, is_wrong=False)
    worst_after = _with_open_as(after, is_wrong=True) + [CaseEnd("", "", True)] * to_come
    if shows_worse(best_before, worst_after):
        return "watching"
    if _count_of_smaller(before, after) >= MIN_CASES:
        return "held"
    return "watching" if _count_of_smaller(best_before, worst_after) >= MIN_CASES else "unclear"


def _with_open_as(cases: Sequence[CaseEnd], *, is_wrong: bool) -> list[CaseEnd]:
    return [case._replace(is_wrong=is_wrong) if case.is_wrong is None else case for case in cases]


def _count_of_smaller(before: Sequence[CaseEnd], after: Sequence[CaseEnd]) -> int:
    return min(period_of(counted_cases(cases)).cases for cases in (before, after))


def shows_worse(before: Sequence[CaseEnd], after: Sequence[CaseEnd]) -> bool:
    """Whether a change is worse, even if all cases go right that are open or have not begun."""
    known = period_of(counted_cases(before))
    firsts = counted_cases(after)
    most = len(firsts) + MAX_AFTER - len(after)
    looks = (Period(min(size, most), period_of(firsts[:size]).wrong) for size in LOOKS)
    return any(is_worse(known, look) for look in looks) or _fails_nearly_all(before, after)


def _fails_nearly_all(before: Sequence[CaseEnd], after: Sequence[CaseEnd]) -> bool:
    """Compare all cases, and not only the first of each group. Three suppliers could never show a fault otherwise."""
    before = [case for case in before if not case.is_left_out]
    after = [case for case in after if not case.is_left_out]
    group_count = len(counted_cases(before))
    if group_count == len(before) and len(counted_cases(after)) == len(after):
        return False
    known = period_of(before)
    sound_groups = {case.group for case in before if case.is_wrong is False}
    for size in LOOKS:
        begun = after[:size]
        wrong = period_of(begun).wrong
        if wrong < 2 or wrong < NEARLY_ALL * len(begun):  # one failure is no pattern
            continue
        # A new group may be one bad invoice, so it is one witness, however many of its messages fail.
        witnesses = counted_cases([case._replace(group="") if case.group in sound_groups else case for case in begun])
        look = Period(len(witnesses), period_of(witnesses).wrong)
        if look.wrong >= min(MIN_WITNESSES, group_count) and is_worse(known, look):
            return True
    return False
