"""Is a search long enough for its file?"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from math import ceil

from hexdag_lab.core.base.wording import span
from hexdag_lab.core.evidence.finding import AGAIN, Finding, Option, caution
from hexdag_lab.core.studies.file_plan import FilePlan

MIN_EXPERIMENTS = 10  #: with fewer, a search seldom finds anything
HEADROOM = 1.5  #: the next estimate may be higher, and a user who has followed the advice should not get it again


def check_time_limit(plan: FilePlan, seconds: float, told: Iterable[Finding] = ()) -> Iterator[Finding]:
    """Warn if a study's time allows too few experiments. `told` are the findings of an earlier estimate."""
    needed = MIN_EXPERIMENTS * plan.seconds
    if needed <= seconds:
        return
    text = f"The limit of {span(seconds)} allows a worker fewer than ten experiments"
    advised = _advised_seconds(told)
    if advised < needed:  # otherwise the number that the user has read stays
        advised = 60 * ceil(HEADROOM * needed / 60)
    # The warning is also in the review, and a study that is continued keeps its limits.
    yield caution("time_limit", text, "search longer", Option("seconds", advised), AGAIN)


def _advised_seconds(findings: Iterable[Finding]) -> int:
    """Return the limit that one of the findings advises; 0 if none does."""
    for finding in findings:
        for option in finding.options:
            if option.name == "seconds" and isinstance(option.value, int):
                return option.value
    return 0
