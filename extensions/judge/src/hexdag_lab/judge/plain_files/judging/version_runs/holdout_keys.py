"""What the history knows the test rows of a run by, so that it can count their uses."""

from __future__ import annotations

from hashlib import sha256

import numpy as np

from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.judge.plain_files.rows.tables import digest_predictions, hash_values
from hexdag_lab.scores.row_hashes import mixed

from .scored_run import ScoredRun


def first_use(scored: ScoredRun, *, may_rows_move: bool) -> HoldoutUses:
    """Return the use of its test rows that a run makes, as if there were no other."""
    # Each draw above an unseeded split moves its rows, and that must not make every check a first look.
    test_rows = scored.table if may_rows_move and scored.table else _identify_test_rows(scored)
    if len(scored.test.fits):
        return HoldoutUses(test_rows, digest_predictions(scored.test.fits[0]))
    # A cross-validation keeps no predictions. Classes that differ often score alike, but amounts never do.
    has_amounts = len(np.unique(scored.test.labels)) > len(scored.test.labels) / 2
    return HoldoutUses(test_rows, digest_predictions(np.array([scored.metric.value])) if has_amounts else "")


def _identify_test_rows(scored: ScoredRun) -> str:
    """Return what the runs with the same test rows and labels have in common; "" if it scores nothing."""
    test = scored.test
    if not len(test.labels):
        return ""
    places = test.positions if len(test.positions) else np.arange(len(test.labels))
    columns = test.labels.reshape(len(places), -1).T
    # float32 and float64 give the same.
    hashes = sum(hash_values(column.astype(np.float32) if column.dtype.kind == "f" else column) for column in columns)
    return sha256(np.sort(mixed(hashes ^ mixed(places))).tobytes()).hexdigest()[:32]
