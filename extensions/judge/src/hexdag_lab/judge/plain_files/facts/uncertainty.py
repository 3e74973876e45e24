"""How much a score owes to the choice of its rows: its interval, and the smallest gain that these rows could show."""

from __future__ import annotations

from contextlib import suppress
from math import sqrt
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.sandbox import MIN_DIFFERENCES
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers
from hexdag_lab.judge.plain_files.running.first_run.same_score import are_close
from hexdag_lab.scores.comparison import margin_of_score, noise_of
from hexdag_lab.scores.limits import limits_of_metric
from hexdag_lab.scores.score import Score, ordered_score, score

from .checked_run import SeenEvaluation
from .scoring import Scoring

CONFIDENCE = 0.95
NORMAL_QUANTILE = 1.96
MAX_ROWS = 50_000  #: of more, a sample tells the spread
PARTS = 50  #: of the jackknife; each is one more call of the metric
MIN_FOLDS = 3
#: Two models err mostly on the same rows. At a correlation of 0.75, their difference has this share of one's margin.
PAIRED_SHARE = 0.7


class Uncertainty(NamedTuple):
    """The 95 % interval of a score, and about the smallest gain that its rows could show.

    `sampled_rows` is the size of the sample from which they were estimated; 0 if all rows were used."""

    low: float
    high: float
    visible_gain: float
    sampled_rows: int = 0


def fold_values(evaluation: SeenEvaluation) -> Array | None:
    """Return the score of each fold if a score is the mean of a cross-validation, also a hand-written one; or None."""
    seen = evaluation.score
    if seen.fold_values is not None:
        return np.array(list(map(seen.call.units.convert, seen.fold_values)))
    if evaluation.candidate is not None and len(evaluation.candidate.calls) > 1:
        return np.array([fold.call.score for fold in evaluation.candidate.calls])
    return None


def count_rows(evaluation: SeenEvaluation) -> int:
    """Return the number of rows that a score is of, with those of all folds."""
    if (validation := evaluation.score.validation) is not None:
        return len(np.unique(np.concatenate([test for _, test in validation.pairs])))
    if evaluation.candidate is None:
        return len(evaluation.labels)
    return min(_count_scorings(evaluation), len(evaluation.candidate.splitter.labels))


def _count_scorings(evaluation: SeenEvaluation) -> int:
    """Count the scored rows of a cross-validation. A row counts once for each fold that scores it."""
    if (validation := evaluation.score.validation) is not None:
        return sum(len(test) for _, test in validation.pairs)
    assert evaluation.candidate is not None
    return sum(len(fold.call.arguments[0]) for fold in evaluation.candidate.calls)


def estimate_uncertainty(evaluation: SeenEvaluation, scoring: Scoring, value: float) -> Uncertainty | None:
    """Return None if the score has no reliable interval."""
    if (of_folds := fold_values(evaluation)) is not None:
        # Repeated folds score the same rows again, so their spread understates.
        are_apart = _count_scorings(evaluation) == count_rows(evaluation)
        return _of_folds(scoring, value, of_folds) if are_apart and len(of_folds) >= MIN_FOLDS else None
    ours = scoring.value_of(scoring.predictions)
    if ours is None or not are_close(value, ours):
        return None
    call = scoring.call
    if call.metric == "accuracy_score" and not call.keywords and not call.own and _groups_of(evaluation) is None:
        return _of_share(value, len(scoring.labels), call.units.convert(1.0))
    return _of_jackknife(evaluation, scoring, value)


def noise_against(evaluation: SeenEvaluation, scoring: Scoring, others: Array) -> float | None:
    """Return the standard error of the difference between the file's score and that of other predictions."""
    ours = _jackknife(evaluation, scoring, scoring.predictions)
    theirs = _jackknife(evaluation, scoring, others)
    noise = None if ours is None or theirs is None else noise_of(theirs, ours)
    return None if noise is None else noise * sqrt(len(_sample(evaluation)) / len(others))


def _of_share(value: float, rows: int, whole: float) -> Uncertainty:
    """Return Wilson's interval for a share such as accuracy. It has a width even if no row is wrong."""
    share = value / whole
    prior = NORMAL_QUANTILE**2 / rows
    middle = (share + prior / 2) / (1 + prior)
    margin = sqrt(prior * share * (1 - share) + prior**2 / 4) / (1 + prior)
    gain = max(PAIRED_SHARE * margin, MIN_DIFFERENCES / rows)
    low = max(0.0, min(share, middle - margin))
    high = min(1.0, max(share, middle + margin))
    return Uncertainty(whole * low, whole * high, whole * gain)


def _of_folds(scoring: Scoring, value: float, values: Array) -> Uncertainty | None:
    from scipy.special import stdtrit  # the command imports this module, and needs no SciPy

    standard_error = values.std(ddof=1) / sqrt(len(values))
    return _around(scoring, value, float(stdtrit(len(values) - 1, (1 + CONFIDENCE) / 2) * standard_error))


def _of_jackknife(evaluation: SeenEvaluation, scoring: Scoring, value: float) -> Uncertainty | None:
    """Return the score's interval by the jackknife, scaled to all rows if only a sample was used."""
    measured = _jackknife(evaluation, scoring, scoring.predictions)
    if measured is None:
        return None
    rows = len(scoring.labels)
    margin = margin_of_score(measured, CONFIDENCE) * sqrt(measured.rows / rows)
    uncertainty = _around(scoring, value, margin)
    if uncertainty is None or measured.rows >= rows:
        return uncertainty
    return uncertainty._replace(sampled_rows=measured.rows)


def _around(scoring: Scoring, value: float, margin: float) -> Uncertainty | None:
    """Return the interval of `margin` around a score, within the metric's limits; None if it has no width."""
    if not margin > 0 or are_close(value, value + 1000 * margin):  # rows that all agree do not tell the spread
        return None
    perfect = scoring.perfect_value()
    limits = limits_of_metric(scoring.best, value, perfect, None)
    low = max(value - margin, limits.low)
    if scoring.has_classes and not scoring.call.metric.startswith(("cohen", "d2", "matthews", "adjusted")):
        low = max(low, min(0.0, value))
    return Uncertainty(low, min(value + margin, limits.high), PAIRED_SHARE * margin)


def _jackknife(evaluation: SeenEvaluation, scoring: Scoring, predictions: Array) -> Score | None:
    """Score a sample of the rows in parts, keeping groups and time blocks together. None if that fails."""
    rows = _sample(evaluation)
    labels = scoring.labels[rows]
    groups = _groups_of(evaluation)
    with suppress(SchemaError):  # such as missing labels, or weights for exactly the user's rows
        if groups is not None and evaluation.candidate and evaluation.candidate.splitter.cv_strategy.is_ordered:
            measured = ordered_score(scoring.metric, labels, predictions[rows], groups[rows], scoring.best)
        else:
            units = np.arange(len(rows)) if groups is None else groups[rows]
            parts = _deal_to_parts(units)
            measured = score(scoring.metric, labels, predictions[rows], groups=parts, best=scoring.best)
        return None if measured.why else measured
    return None


def _deal_to_parts(units: Array) -> RowNumbers:
    distinct, numbers = np.unique(units, return_inverse=True)
    return np.random.default_rng(0).permutation(len(distinct))[numbers] % PARTS


def _groups_of(evaluation: SeenEvaluation) -> Array | None:
    """The group or the block of time of each scored row; None if they are independent, as far as is known."""
    if evaluation.candidate is None:
        return None
    splitter = evaluation.candidate.splitter
    groups = splitter.cv_strategy.groups(np.concatenate(splitter.scored_rows()))
    return groups if groups is not None and len(groups) == len(evaluation.labels) else None


def _sample(evaluation: SeenEvaluation) -> RowNumbers:
    """Return at most `MAX_ROWS` random rows, or all if they have groups, whose spread does not scale with a sample."""
    rows = len(evaluation.labels)
    if rows <= MAX_ROWS or _groups_of(evaluation) is not None:
        return np.arange(rows)
    return np.sort(np.random.default_rng(0).choice(rows, MAX_ROWS, replace=False))
