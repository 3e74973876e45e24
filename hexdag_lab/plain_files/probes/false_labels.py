"""Do the predictions stay the same if the test rows get false labels?"""

from __future__ import annotations

from collections.abc import Iterator

from ...core.evidence.finding import Finding, failed, passed
from .probed_change import ProbedChange, is_stable_under

USES_LABELS = (
    "The predictions change with the order of the test labels, so the changed code uses these labels to fit or "
    "to choose, or it is random in a way that no seed fixes. Let it use only the training labels."
)
NEW_LAG = "A new lag of the label cannot be checked: add it to your file yourself, and check that edit."


def false_labels(change: ProbedChange) -> Iterator[Finding]:
    """Yield whether the change gets at the test labels."""
    is_stable = is_stable_under(change, "false_labels")
    if is_stable is None:
        return
    if is_stable:
        yield passed("hidden_labels", "The new predictions stay the same with other test labels")
    elif change.is_forecast:
        yield failed("hidden_labels", f"{USES_LABELS} {NEW_LAG}")
    else:
        yield failed("hidden_labels", USES_LABELS)
