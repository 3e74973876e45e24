"""`ToolCredit`: what some agents have earned by their votes on the calls of one tool.

Credit is the log-likelihood ratio of "their yes is wrong in a fifth of `risk` of the cases" against "in `risk` of
them" (Wald, "Sequential tests of statistical hypotheses", 1945). It is bounded on both sides, so the test never ends.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from fractions import Fraction
from math import ceil

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe_line

from .trust import scaled_log

SCALE = 10**9  #: credit is a whole number, so that it is the same on every platform
MARGIN = Fraction(5)  #: good reviewers are wrong this many times less often than `risk`
LOSS = scaled_log(MARGIN, SCALE)
ENOUGH = scaled_log(Fraction(20), SCALE)  #: odds of 20 to 1
MIN_CREDIT = -ENOUGH
MAX_CREDIT = ENOUGH + LOSS // 2  #: so one overruled yes always brings the people back
MAX_OVERRULED_CALLS = 20

#: A *review* is a person's decision on a yes of the agents. A series of them is a text, such as "++-+".
CONFIRMED = "+"
OVERRULED = "-"


@record
class ToolCredit:
    """How some agents stand with one tool under `EarnedTrust`, over all runs. As text, it says so in a line.

    Attributes:
        tool: The tool's name.
        reviewers: The agents' names.
        risk: That of the policy.
        credit: The evidence for them, as log-odds in billionths.
        confirmed: How often a person has confirmed their yes.
        overruled: How often a person has overruled it.
        saved: How many calls their yes has decided without a person.
        overruled_calls: The ids of the proposals of the last 20 overruled calls.
        overruled_at: When they were last overruled, in unix seconds.
        at: When it last changed, in unix seconds.
    """

    tool: str
    reviewers: tuple[str, ...]
    risk: Fraction
    credit: int = 0
    confirmed: int = 0
    overruled: int = 0
    saved: int = 0
    overruled_calls: tuple[str, ...] = ()
    overruled_at: float = 0.0
    at: float = 0.0

    @property
    def is_trusted(self) -> bool:
        """Whether their yes decides new calls, apart from spot checks."""
        return self.credit >= ENOUGH

    @property
    def missing(self) -> int:
        """How many more approvals people have to confirm in a row until it does."""
        return max(0, ceil((ENOUGH - self.credit) / _gain(self.risk)))

    @property
    def agreement(self) -> float | None:
        """The share of their reviewed approvals that people have confirmed; None before the first."""
        reviewed = self.confirmed + self.overruled
        return self.confirmed / reviewed if reviewed else None

    def __str__(self) -> str:
        progress = f"{self.confirmed:,} of {self.confirmed + self.missing:,} approvals confirmed"
        if self.is_trusted:
            progress = f"trusted, {self.confirmed:,} approvals confirmed"
        if self.overruled:
            progress += f", {self.overruled:,} overruled"
        return safe_line(f"{', '.join(self.reviewers)}: {progress}")


def _gain(risk: Fraction) -> int:
    return scaled_log((1 - risk / MARGIN) / (1 - risk), SCALE)


def with_reviews(before: ToolCredit, reviews: str) -> ToolCredit:
    """Return the credit after a series of reviews."""
    if not reviews:
        return before
    moves = {CONFIRMED: _gain(before.risk), OVERRULED: -LOSS}
    credit = before.credit
    for review in reviews:
        credit = min(MAX_CREDIT, max(MIN_CREDIT, credit + moves[review]))
    confirmed = before.confirmed + reviews.count(CONFIRMED)
    overruled = before.overruled + reviews.count(OVERRULED)
    return replace(before, credit=credit, confirmed=confirmed, overruled=overruled)


def latest_credits(entries: Iterable[tuple[str, ToolCredit]]) -> FrozenDict[ToolCredit]:
    """Merge the credits of runs by key. Of runs side by side, the one that saw the last mistake counts."""
    return FrozenDict(sorted(entries, key=lambda entry: (entry[1].overruled_at, entry[1].at)))
