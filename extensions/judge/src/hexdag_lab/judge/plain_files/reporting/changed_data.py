"""Says that the data has changed, so that a score which the user remembers is not taken for one of today."""

from __future__ import annotations

from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.file_check import FileCheck
from hexdag_lab.core.evidence.file_history import RecordedScore
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.version import FileVersion


def describe_new_rows(check: FileCheck, version: FileVersion, history: FileHistory) -> str:
    """Return a sentence if unchanged code, of the base or of the file, has had another score on other test rows."""
    comparison = check.comparison
    if comparison is not None and comparison.version is not None and comparison.evidence.verdict != "unchecked":
        recorded = history.version(comparison.version).score
        earlier = _score_on_other_rows(recorded, check, comparison.evidence.holdout_before)
        if earlier and not comparison.remarks_on_rows:
            return f"The data has changed since {comparison.base} scored {earlier}. Both versions ran on today's rows."
    if check.score is not None and len(version.scores) > 1:
        earlier = _score_on_other_rows(version.scores[-2], check, check.score.value)
        return earlier and f"The data has changed since this code scored {earlier}."
    return ""


def _score_on_other_rows(recorded: RecordedScore, check: FileCheck, today: float | None) -> str:
    if recorded.value is None or today is None or not recorded.test_rows or check.test_rows in ("", recorded.test_rows):
        return ""
    earlier = rounded_as_printed(recorded.value)
    # If the same code still scores the same, it is the edit that has lost or added rows.
    return "" if earlier == rounded_as_printed(today) else earlier
