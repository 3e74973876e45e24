"""Scores the paired predictions of two versions with one metric, and lets the rule judge them."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import partial, wraps
from pathlib import Path
from statistics import fmean
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import PredictedRows
from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.rows.scorers import MetricFunction, Scorer
from hexdag_lab.judge.plain_files.running.confinement.child import Sender, cell_process
from hexdag_lab.judge.plain_files.running.confinement.warm_parent import warm_parent
from hexdag_lab.scores.score import Score, ordered_score, score

from .verdict import EditVerdict, PairedScores, judge, judge_total

MAX_AVERAGED_FOLDS = 30  #: more are so small that they are scored as one


class PairedPredictions(NamedTuple):
    """All that a verdict needs. Each pair has the rows of the base and of the file, in the same order.

    With `looks_at_total`, the base is the first version of a series, and so many versions share the risk."""

    scorer: Scorer
    test: tuple[PredictedRows, PredictedRows]
    folds: tuple[PredictedRows, PredictedRows] | None
    is_ordered: bool
    is_mean_of_folds: bool
    versions: int
    only_seeds: bool
    too_short: str = ""
    looks_at_total: int = 0


def judge_predictions(paired: PairedPredictions) -> EditVerdict:
    """Return the verdict. Raises `Refused` if the metric does not take the predictions."""
    test = _scores(paired, *paired.test, is_mean_of_folds=paired.is_mean_of_folds)
    if looks := paired.looks_at_total:
        best = paired.scorer.best
        return judge_total(test, best=best, looks=looks, only_seeds=paired.only_seeds, too_short=paired.too_short)
    try:
        folds = None if paired.folds is None else _scores(paired, *paired.folds, is_mean_of_folds=False)
    except Refused:  # it may need exactly as many rows as the file tests on
        folds = None
    return judge(
        test,
        folds,
        best=paired.scorer.best,
        versions=paired.versions,
        only_seeds=paired.only_seeds,
        too_short=paired.too_short,
    )


def judge_with_library(paired: PairedPredictions) -> EditVerdict:
    """Return the verdict by a metric of scikit-learn, which takes seconds to import, but the warm parent has it."""
    if "sklearn.metrics" in sys.modules or warm_parent() is None:
        return judge_predictions(paired)
    with cell_process(_stay_unconfined, send_judgement, None, None, paired) as process:
        judgement: EditVerdict = process.receive()
    return judgement


def _stay_unconfined(_scratch: Path) -> None:
    """Leave the process unconfined, since no code of the user's runs in it."""


def send_judgement(send: Sender, _isolation: Any, _recorded: Any, _variant: Any, paired: PairedPredictions) -> None:
    """Send the verdict from another process, such as a sandbox if the metric is the user's own code."""
    send(judge_predictions(paired))


def _scores(
    paired: PairedPredictions, before: PredictedRows, after: PredictedRows, *, is_mean_of_folds: bool
) -> PairedScores:
    """Score each fit of both versions with the same metric, weights and groups."""
    metric = paired.scorer.load()
    # An edit may drop the column that shows the groups, but the rows still belong together.
    groups = next((rows.groups for rows in (after, before) if len(rows.groups)), None)
    keywords: dict[str, Array] = {}
    if len(after.weights):
        metric = partial(_with_weights, paired.scorer)
        keywords["weights"] = after.weights
    elif is_mean_of_folds and after.folds.max() < MAX_AVERAGED_FOLDS:
        metric = _mean_of_folds(metric)
        keywords["folds"] = after.folds

    def scores_of(fits: Sequence[Array]) -> list[Score]:
        best = paired.scorer.best
        if paired.is_ordered and groups is not None and not len(after.weights):
            return [ordered_score(paired.scorer.load(), after.labels, fit, groups, best) for fit in fits]
        return [score(metric, after.labels, fit, groups=groups, best=best, **keywords) for fit in fits]

    try:
        return PairedScores(scores_of(list(before.fits)), scores_of(list(after.fits)))
    except SchemaError as error:
        raise Refused(str(error).partition("; ")[0], rule="no-score") from None


def _with_weights(scorer: Any, labels: Array, predictions: Array, weights: Array) -> float:
    weighted = scorer._replace(keywords={**scorer.keywords, "sample_weight": weights})
    return float(weighted.load()(labels, predictions))


def _mean_of_folds(metric: MetricFunction) -> Any:
    @wraps(metric)
    def mean(labels: Array, predictions: Array, folds: Array) -> float:
        return fmean(metric(labels[folds == fold], predictions[folds == fold]) for fold in np.unique(folds))

    return mean
