"""Decides after the first fold whether the others are worth their time. The holdout plays no part in that."""

from __future__ import annotations

import signal
from collections.abc import Iterator, Sequence
from contextlib import contextmanager

import numpy as np
import pandas as pd

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.early_stop import FirstFoldRule, StoppedAtFirstFold
from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.running.replay.inputs import FitsInput, ProgramInput
from hexdag_lab.scores.comparison import compared
from hexdag_lab.scores.score import Score, ordered_score, rough_score
from hexdag_lab.serialization import plain

CONFIDENCE = 0.95  #: so one in 40 candidates that are as good as their rival is stopped
MIN_DISTINCT_PREDICTIONS = 20  #: with fewer, two fits of random code could agree by chance
TIME_MARGIN = 1.2  #: the first fold also pays for imports
MIN_FOLD_SECONDS = 3.0  #: which a first fold always gets, for the same reason


def reference_predictions(rule: FirstFoldRule, folds: FitsInput) -> Sequence[Array]:
    """Return the predictions on all folds with which a rule compares."""
    if rule.predictions is None:
        return folds.predictions
    of_folds: Sequence[Array] = plain.loads(rule.predictions.inline or b"")
    return of_folds


def is_reproduced(earlier: Array, again: Array) -> bool:
    """Return whether one fold proves that code gives the same predictions each time."""
    if again.dtype.kind != "f" or not np.array_equal(earlier, again):
        return False
    return len(np.unique(again)) >= MIN_DISTINCT_PREDICTIONS


@contextmanager
def limit_first_fold(folds: FitsInput, rule: FirstFoldRule | None) -> Iterator[None]:
    """End this process with SIGALRM once the first fold of a race shows that all folds cannot finish in time.

    An exception would not interrupt compiled code, and the user's code might catch it."""
    if rule is None or rule.seconds is None or len(folds.fits) == 1:
        yield
        return
    allowed = TIME_MARGIN * rule.seconds * _share_of_first(folds)
    signal.setitimer(signal.ITIMER_REAL, max(MIN_FOLD_SECONDS, allowed))
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)


def _share_of_first(folds: FitsInput) -> float:
    """Return the first fold's share of the work. In the order of time, folds train on different numbers of rows."""
    sizes = [len(fit.deal.train) for fit in folds.fits]
    return sizes[0] / sum(sizes)


def stop_if_hopeless(
    given: ProgramInput, folds: FitsInput, rule: FirstFoldRule, predictions: Array, seconds: float
) -> None:
    """Raise `StoppedAtFirstFold` if the first fold's predictions clearly lose, or have taken too long."""
    rival = reference_predictions(rule, folds)[0]
    difference, has_lost = _compare(given, folds, rival, predictions)
    needed = seconds / _share_of_first(folds)
    if has_lost:
        raise StoppedAtFirstFold("lost", difference, needed)
    if rule.seconds is not None and needed > TIME_MARGIN * rule.seconds:
        raise StoppedAtFirstFold("time", difference, needed)


def _compare(given: ProgramInput, folds: FitsInput, rival: Array, predictions: Array) -> tuple[float | None, bool]:
    """Return the change of the score from a rival's on the first fold, and whether that is clearly a loss."""
    if folds.unhidden is None:  # an earlier release has opened the study
        return None, False
    labels = folds.unhidden.labels
    groups = _groups_of(given, folds.unhidden.deal.scored)
    try:
        before = _score(given, labels, rival, groups)
        after = _score(given, labels, predictions, groups)
        difference = float(after - before)
        if before.why or after.why:  # this fold has no interval
            return difference, False
        low, high = compared([before], [after], CONFIDENCE).interval or (0.0, 0.0)
    except SchemaError:  # the score on all folds says what is wrong
        return None, False
    has_lost = low > 0 if given.scorer.best == "min" else high < 0
    return difference, has_lost


def _groups_of(given: ProgramInput, rows: Array) -> Array | None:
    """Return the group, or the block of time, of some training rows, numbered from 0."""
    table = given.table
    if table.groups is None:
        return None
    groups = table.groups[pd.Index(table.train).get_indexer(pd.Index(rows))]
    return np.asarray(pd.factorize(groups, sort=table.is_ordered)[0])


def _score(given: ProgramInput, labels: Array, predictions: Array, groups: Array | None) -> Score:
    metric = given.scorer.load()
    best = given.scorer.best
    if given.table.is_ordered and groups is not None:
        return ordered_score(metric, labels, predictions, groups, best)
    return rough_score(metric, labels, predictions, groups, best)
