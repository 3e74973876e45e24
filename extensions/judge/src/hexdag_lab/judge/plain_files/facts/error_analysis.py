"""Works out where the model is wrong: on a fold of its training rows if it can, so that looking costs no test rows."""

from __future__ import annotations

import warnings
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.core.runs.model_errors import ConfusionMatrix, ModelErrors, ResidualBin
from hexdag_lab.judge.plain_files.rows.labels import (
    Array,
    RowNumbers,
    are_alike,
    as_array,
    column_of,
    columns_like,
    length,
    take,
)
from hexdag_lab.judge.plain_files.rows.tables import as_frame
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states, restore_generators
from hexdag_lab.judge.plain_files.running.splitters import Splitter

from .checked_run import CheckedRun, SeenEvaluation
from .error_groups import MAX_COLUMNS, MAX_NAME_LENGTH, find_error_groups
from .scoring import Scoring, needs_probabilities

MAX_FITTED_ROWS = 50_000
MAX_PREDICTED_ROWS = 20_000
MAX_CLASSES = 10  #: in the matrix; the rarer ones share its last row and column
MAX_BINS = 10
MIN_BIN_ROWS = 10


class _Predicted(NamedTuple):
    """`rows` says which of the splitter's rows they are; None if that is not known."""

    labels: Array
    predictions: Array
    features: Any
    rows: RowNumbers | None
    has_classes: bool
    is_of_training_rows: bool


def find_errors(checked: CheckedRun) -> ModelErrors | None:
    """Return where the model of the main score is wrong; None if that cannot be told. It may fit a copy once."""
    main = checked.main
    if main is None:
        return None
    generators = generator_states()
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            predicted = _predict_fold(main) or _scored_rows(main)
            return None if predicted is None else _analyse(main, predicted)
    except Exception:  # the user's values can be anything, and the report is whole without this
        return None
    finally:
        restore_generators(generators)


def _predict_fold(main: SeenEvaluation) -> _Predicted | None:
    with suppress(Exception):  # the user's model may not be cloned, or fail on fewer rows
        if main.candidate is not None:
            return _fit_and_predict(main, main.candidate.splitter)
    return None


def _fit_and_predict(main: SeenEvaluation, splitter: Splitter) -> _Predicted | None:
    """Fit a copy of the model on a fold of the training rows, and predict that fold. None if that is not possible."""
    from sklearn.base import clone, is_classifier

    fold = splitter.folds(1)[0]
    train = _sample(fold.train, MAX_FITTED_ROWS)
    rows = _sample(fold.scored, MAX_PREDICTED_ROWS)
    if (repeat := main.score.repeat) is not None:
        model = repeat.fit((train, rows))
        features = take(repeat.validation.X, rows)
        labels = as_array(take(repeat.validation.y, rows))
    else:
        fit = main.fit
        # Only a fit on just the training rows, in their order, says which of its rows belong to the fold.
        if fit is None or not are_alike(as_array(fit.labels), splitter.labels[splitter.holdout.train]):
            return None
        if not np.isin([*train, *rows], splitter.holdout.train).all():  # a sliding window has left them behind
            return None
        # Further arguments may hold the test rows, and a user-defined class may do anything when it is fitted.
        if any(not name.endswith(("sample_weight", "verbose")) for name in fit.keywords.keys() - {"X", "y"}):
            return None
        if is_own(type(fit.estimator).__module__):
            return None
        if fit.method == "partial_fit":  # one `fit` of its batches gives another model
            return None
        position = np.zeros(len(splitter.labels), np.intp)
        position[splitter.holdout.train] = np.arange(len(splitter.holdout.train))
        weights = {name: take(value, position[train]) for name, value in fit.keywords.items() if "weight" in name}
        model = clone(getattr(fit.estimator, "best_estimator_", fit.estimator))
        model.fit(take(fit.features, position[train]), take(fit.labels, position[train]), **weights)
        features = take(fit.features, position[rows])
        labels = as_array(take(fit.labels, position[rows]))
    return _Predicted(labels, as_array(model.predict(features)), features, rows, is_classifier(model), True)


def _sample(rows: RowNumbers, limit: int) -> RowNumbers:
    if len(rows) <= limit:
        return rows
    return rows[np.sort(np.random.default_rng(0).choice(len(rows), limit, replace=False))]


def _scored_rows(main: SeenEvaluation) -> _Predicted | None:
    """Return a sample of the rows behind a file's main score; None if that comes from a cross-validation."""
    scoring = Scoring.of(main)
    if scoring is None or main.score.validation is not None:
        return None
    sample = _sample(np.arange(len(main.labels)), MAX_PREDICTED_ROWS)
    labels = main.labels[sample]
    predictions = main.predictions[sample]
    if scoring.has_classes and predictions.ndim > labels.ndim:
        predictions = np.unique(main.labels)[predictions.argmax(axis=1)]
    elif scoring.has_classes and labels.ndim == 1 and (needs_probabilities(scoring.call) or _are_shares(predictions)):
        threshold = 0.5 if predictions.min() >= 0 and predictions.max() <= 1 else 0
        positive = scoring.positive_column if needs_probabilities(scoring.call) else 1
        predictions = np.unique(main.labels)[np.where(predictions > threshold, positive, 1 - positive)]
    features = None if main.use is None else take(main.use.features, sample)
    rows = None
    if main.candidate is not None and len(main.candidate.splitter.holdout.scored) == len(main.labels):
        rows = main.candidate.splitter.holdout.scored[sample]
    return _Predicted(labels, predictions, features, rows, scoring.has_classes, False)


def _are_shares(predictions: Array) -> bool:
    return predictions.dtype.kind == "f" and bool((predictions % 1).any())


def _analyse(main: SeenEvaluation, predicted: _Predicted) -> ModelErrors | None:
    """Summarise the errors: a confusion matrix or residuals, and the groups of rows with the largest errors."""
    labels = predicted.labels
    predictions = predicted.predictions
    if labels.shape != predictions.shape:
        return None
    confusion = None
    residuals: tuple[ResidualBin, ...] = ()
    if predicted.has_classes:
        if labels.ndim > 1 and not (labels.sum(axis=1) == 1).all():  # several labels of a row have no matrix
            return None
        if labels.ndim > 1:
            labels = labels.argmax(axis=1)
            predictions = predictions.argmax(axis=1)
        errors = labels != predictions
        confusion = _count_confusions(labels, predictions)
    else:
        differences = labels.astype(float) - predictions
        if not np.isfinite(differences).all():
            return None
        errors = np.abs(differences).reshape(len(labels), -1).mean(axis=1)
        residuals = _bin_residuals(predictions.ravel(), differences.ravel())
    groups = find_error_groups(_describing_table(main, predicted), errors)
    return ModelErrors(predicted.is_of_training_rows, len(labels), float(errors.mean()), confusion, residuals, groups)


def _count_confusions(labels: Array, predictions: Array) -> ConfusionMatrix:
    classes, codes, counts = np.unique(np.concatenate([labels, predictions]), return_inverse=True, return_counts=True)
    shown = np.arange(len(classes))
    if len(classes) > MAX_CLASSES:
        # Of many classes, those that take part in the most errors are worth a row.
        is_wrong = np.tile(labels != predictions, 2)
        wrong = np.bincount(codes[is_wrong], minlength=len(classes))
        shown = np.sort(np.lexsort((-counts, -wrong))[: MAX_CLASSES - 1])
    names = [_name_class(value) for value in classes[shown].tolist()]
    places = np.full(len(classes), len(shown))
    places[shown] = np.arange(len(shown))
    size = min(len(classes), MAX_CLASSES)
    matrix = np.zeros((size, size), int)
    np.add.at(matrix, tuple(np.split(places[codes], 2)), 1)
    return ConfusionMatrix(tuple(names), tuple(map(tuple, matrix.tolist())))


def _name_class(value: object) -> str:
    return f"{value:g}" if isinstance(value, float) else shortened(str(value), MAX_NAME_LENGTH)


def _bin_residuals(predictions: Array, residuals: Array) -> tuple[ResidualBin, ...]:
    count = int(np.clip(len(residuals) // MIN_BIN_ROWS, 1, MAX_BINS))
    bins = []
    for rows in np.array_split(predictions.argsort(kind="stable"), count):
        low, high = np.quantile(residuals[rows], [0.1, 0.9]).tolist()
        bins.append(ResidualBin(float(predictions[rows].mean()), float(residuals[rows].mean()), low, high))
    return tuple(bins)


def _describing_table(main: SeenEvaluation, predicted: _Predicted) -> pd.DataFrame:
    """The columns as the file has split them, which have their names and units; else those that the model gets."""
    if main.candidate is not None and predicted.rows is not None:
        splitter = main.candidate.splitter
        if (table := _first_frame(splitter.tables)) is not None:
            labels = columns_like(table, splitter.labels)
            kept = [number for number in range(table.shape[1]) if number not in labels]
            return table.iloc[predicted.rows, kept[:MAX_COLUMNS]]
    features = predicted.features
    if (table := _first_frame([features])) is not None:
        return table
    if not isinstance(features, np.ndarray) or features.ndim != 2:
        return pd.DataFrame()
    numbers = range(min(features.shape[1], MAX_COLUMNS))
    return pd.DataFrame({f"column {number}": column_of(features, number) for number in numbers})


def _first_frame(tables: Iterable[Any]) -> pd.DataFrame | None:
    frames = (as_frame(table) for table in tables if hasattr(table, "columns") and length(table))
    return next(frames, None)
