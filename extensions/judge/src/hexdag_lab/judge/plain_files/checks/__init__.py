"""The checks of the user's file. They reason from its first run, in that process. A new one is a file, and a line here.

A check gets a `CheckedRun`, and yields that it has passed, what it found, or why it cannot run. Only one that makes
remarks, or is about code that the file lacks, may yield nothing. Each id has a section in `docs/checks.md`.

Begin with `enough_rows.py` as an example, and with `facts/checked_run.py` for what a check can see.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.result import FixHint
from hexdag_lab.judge.plain_files.facts.variant import Suspicion

from . import (
    beats_guessing,
    chosen_on_test,
    enough_rows,
    filtered_by_label,
    fitted_before_split,
    held_out,
    label_in_features,
    label_leak,
    metric_arguments,
    overlap,
    refitted_on_test,
    related_rows,
    repeatable,
    study_notes,
    used_as_trained,
)

CHECKS: dict[str, Callable[[CheckedRun], Iterable[Finding | FixHint | Suspicion]]] = {
    "held_out": held_out.check,
    "overlap": overlap.check,
    "label_in_features": label_in_features.check,
    "label_leak": label_leak.check,
    "refitted_on_test": refitted_on_test.check,
    "fitted_before_split": fitted_before_split.check,
    "chosen_on_test": chosen_on_test.check,
    "metric_arguments": metric_arguments.check,
    "filtered_by_label": filtered_by_label.check,
    "related_rows": related_rows.check,
    "beats_guessing": beats_guessing.check,
    "enough_rows": enough_rows.check,
    "repeatable": repeatable.check,
    "used_as_trained": used_as_trained.check,
    "metric": study_notes.check_metric,
    "failing_code": study_notes.check_failing_code,
    "skipped_code": study_notes.check_skipped_code,
}
