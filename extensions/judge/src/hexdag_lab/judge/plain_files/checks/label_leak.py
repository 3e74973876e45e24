"""Has a selection or an encoding used the test labels?

This check sees fitted steps and means by group. A study's run with hidden labels sees any other use (`merging`).
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.evidence.finding import Finding, failed, not_run, passed, remark
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, leads_to
from hexdag_lab.judge.plain_files.facts.merging import distinct
from hexdag_lab.judge.plain_files.facts.model_columns import MAX_REFIT_SECONDS, ModelColumns, refitted_score
from hexdag_lab.judge.plain_files.facts.origins import Origins
from hexdag_lab.judge.plain_files.facts.run_rows import rows_of
from hexdag_lab.judge.plain_files.facts.sides import Sides
from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, as_array, length, take
from hexdag_lab.judge.plain_files.rows.rows import (
    are_among,
    frame_of,
    has_rows,
    hash_rows,
    is_linear,
    numbers_of,
    spread_rows,
)
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states, restore_generators
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit

FIX_ABOVE_SPLIT = "move that step below the split, and let it use only the training rows"
_FIX_WITHIN_FOLDS = "make that step and the model a Pipeline, so that each fold fits it again"
MAX_MODELS = 6
MAX_PROBED_ROWS = 1_000
MIN_GROUPS = 3
MAX_GROUPS_PER_ROW = 0.9  #: with more distinct values, a column is no average of groups
_GROUPINGS = ("group_by", "groupby", "over", "pivot_table")


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Fail a supervised step that is fitted on the test rows too, and a feature that averages their labels."""
    rows = rows_of(checked).of_models
    findings: list[Finding] = []
    for sides in rows.held_out[:MAX_MODELS]:
        if sides.is_main or not sides.is_search:
            findings += map(sides.weigh, (*_fitted_steps(checked, sides), *_group_means(checked, sides)))
    if findings:
        yield from distinct(findings)
    elif rows.held_out:
        yield passed("label_leak", "No selector, encoder or mean by group was found to leak the test labels")
    else:
        yield rows.missing("label_leak", "for leaks of the test labels")


# -- fitted steps


def _fitted_steps(checked: CheckedRun, sides: Sides) -> Iterator[Finding]:
    """Yield a finding for each transformer that is fitted with the test labels and feeds the model."""
    fits = [fit for fit in checked.trace.flow.fits if fit.clock < sides.clock and fit.estimator is not sides.estimator]
    steps = {fit.site: fit for fit in fits if hasattr(fit.estimator, "transform") and has_rows(fit.features)}
    for fit in steps.values():
        if not has_test_labels(fit, sides) or not _reaches(checked, fit, sides):
            continue
        uses_labels = _uses_labels(fit)
        if uses_labels is False:
            continue
        step = masked_code(fit.site.text)
        place = checked.locate(fit.site)
        fix = FIX_ABOVE_SPLIT if sides.fit else _FIX_WITHIN_FOLDS
        if _only_flatters_folds(checked, fit, sides):
            yield _remark_on_folds(fit).at(place)
        elif uses_labels is None:
            text = f"`{step}` gets the test labels, and could not be fitted again to see whether it uses them"
            yield not_run("label_leak", text, fix).at(place)
        else:
            finding = failed("label_leak", f"`{step}` uses the test labels", fix).at(place)
            yield replace(finding.about(*sides.train.label_names), honest_value=_score_with_honest_step(fit, sides))


def _only_flatters_folds(checked: CheckedRun, fit: SeenFit, sides: Sides) -> bool:
    """Whether the file cross-validates within its training rows, and has test rows that the step has not seen."""
    if sides.is_main or sides.fit is not None:
        return False
    mains = (other for other in rows_of(checked).of_models.held_out if other.is_main and other.fit is not None)
    return any(length(fit.labels) == len(main.train) and not has_test_labels(fit, main) for main in mains)


def _remark_on_folds(fit: SeenFit) -> Finding:
    step = masked_code(fit.site.text)
    return remark("label_leak", f"`{step}` has seen all folds of your cross-validation, so trust only the test score")


def has_test_labels(fit: SeenFit, sides: Sides) -> bool:
    """Return whether a fit has got the labels of the test rows, alone or among all."""
    count = length(fit.labels)
    if count == len(sides.test):
        return are_alike(as_array(fit.labels), sides.test.labels)
    division = sides.test.division
    if division is not None and fit.clock < division.moment.clock:
        return count >= division.rows
    return count == len(sides.train) + len(sides.test) and _have_same_counts(as_array(fit.labels), sides)


def _have_same_counts(labels: Array, sides: Sides) -> bool:
    both = np.concatenate([hash_rows(sides.train.labels), hash_rows(sides.test.labels)])
    return np.array_equal(np.sort(both), np.sort(hash_rows(labels)))


def _reaches(checked: CheckedRun, fit: SeenFit, sides: Sides) -> bool:
    """Whether the model gets what a step has made. The user may only look at its scores."""
    if not leads_to(checked, fit.clock, sides.clock):
        return False
    uses = (use for use in checked.trace.flow.uses if use.estimator is fit.estimator and use.method == "transform")
    outputs = [fit.output, *(use.output for use in uses if fit.clock < use.clock < sides.clock)]
    outputs = [output for output in outputs if has_rows(output)]
    if any(_is_honest_twin(other, fit, sides) for other in checked.trace.flow.fits):
        return False
    if hasattr(fit.estimator, "get_support"):
        support = fit.estimator.get_support()
        width = np.shape(sides.test.features)[-1]
        return bool(width < len(support) and not support.all() and (outputs or width == support.sum()))
    is_apart = checked.statement_at(fit.clock) != checked.statement_at(sides.clock)
    return bool(outputs) and (is_apart or any(_shares_column(output, fit, sides) for output in outputs))


def _is_honest_twin(other: SeenFit, fit: SeenFit, sides: Sides) -> bool:
    """Whether the same kind of step was fitted on the training rows later."""
    is_later = fit.clock < other.clock < sides.fit_clock
    return is_later and type(other.estimator) is type(fit.estimator) and length(other.labels) == len(sides.train)


def _shares_column(output: Any, fit: SeenFit, sides: Sides) -> bool:
    returned = [hash_rows(column) for _, column in frame_of(output).items()]
    given = [hash_rows(column) for _, column in frame_of(fit.features).items()]
    new = [column for column in returned if not any(np.array_equal(column, old) for old in given)]
    features = [hash_rows(column) for _, column in frame_of(sides.test.features).items()]
    return any(are_among(feature, column).all() for column in new for feature in features)


def _uses_labels(fit: SeenFit) -> bool | None:
    """Whether a step's output changes with shuffled labels, which a scaler ignores. None if the fit fails."""
    from sklearn.base import clone

    rows = spread_rows(length(fit.features), MAX_PROBED_ROWS)
    features = take(fit.features, rows)
    states = generator_states()

    def output(order: Array) -> bytes:
        restore_generators(states)
        labels = take(fit.labels, order)
        if isinstance(labels, pd.Series | pd.DataFrame):  # the step may join by the index, which undoes a shuffle
            labels = labels.set_axis(fit.labels.index.take(rows))
        step = clone(fit.estimator, safe=False)
        step.fit(features, labels)  # a user-defined class may return nothing
        scores = np.asarray(_weights_of(step), np.float32)
        return bytes(scores.tobytes() + hash_rows(step.transform(features)).tobytes())

    with suppress(Exception):  # the user's step
        shuffled = np.random.Generator(np.random.PCG64(0)).permutation(rows)
        true = output(rows)
        # The third fit tells a step that uses the labels from one that is just random.
        return true != output(shuffled) and true == output(rows)
    return None


def _weights_of(step: Any) -> Any:
    """Return the scores by which a selector picks. Of few columns, shuffled labels may pick the same by chance."""
    inner = getattr(step, "estimator_", None)
    return getattr(step, "scores_", getattr(inner, "coef_", getattr(inner, "feature_importances_", 0)))


def _score_with_honest_step(fit: SeenFit, sides: Sides) -> float | None:
    """The score if the step is fitted on the training rows; None unless its output is split as it is."""
    from sklearn.base import clone

    train, test = sides.train.rows, sides.test.rows
    if train is None or test is None or fit.seconds > MAX_REFIT_SECONDS:
        return None
    with suppress(Exception):  # the user's step and model
        output = fit.estimator.transform(fit.features) if fit.output is None else fit.output
        if np.array_equal(hash_rows(take(output, test)), sides.test.hashes):
            step = clone(fit.estimator, safe=False)
            features = _fit_transform(step, take(fit.features, train), take(fit.labels, train))
            return refitted_score(sides, features, step.transform(take(fit.features, test)))
    return None


def _fit_transform(step: Any, rows: Any, labels: Any) -> Any:
    if hasattr(step, "fit_transform"):  # that of a target encoder differs from its two steps
        return step.fit_transform(rows, labels)
    step.fit(rows, labels)
    return step.transform(rows)


# -- means by group


def _group_means(checked: CheckedRun, sides: Sides) -> Iterator[Finding]:
    """Yield a finding for each feature that is a mean of the label by group, including the test rows."""
    train, test = sides.train, sides.test
    if train.labels.ndim > 1 or test.labels.ndim > 1 or hasattr(train.features, "tocsr"):
        return
    labels = numbers_of(np.concatenate([train.labels, test.labels]))
    columns = cache(partial(ModelColumns, sides))
    is_test = np.arange(len(labels)) >= len(train)
    has_groups = bool(Origins(checked).calls_of(_GROUPINGS))
    train_frame = frame_of(train.features)
    test_frame = frame_of(test.features)
    for key, column in train_frame.items():
        if column.dtype.kind != "f" or key not in test_frame:
            continue
        values = np.concatenate([numbers_of(column), numbers_of(test_frame[key])])
        if not MIN_GROUPS <= len(pd.unique(values)) <= MAX_GROUPS_PER_ROW * len(values):
            continue
        is_leak = _averages_test_labels(values, labels, is_test)
        is_leak = is_leak or (has_groups and _averages_whole_table(columns().describe(key), sides))
        if is_leak and columns().reach_model([key]):
            yield _encoding(checked, sides, columns().describe(key))


def _averages_test_labels(values: Array, labels: Array, is_test: Array) -> bool:
    if not (_is_average(values, labels) or _is_average(values[is_test], labels[is_test])):
        return False
    is_of_training = _is_average(values[~is_test], labels[~is_test]) and not _is_each_its_own(values, is_test)
    return not is_of_training and not are_alike(values, labels)


def _averages_whole_table(name: str, sides: Sides) -> bool:
    """Whether a column averages the labels of a whole table, also if they are transformed or filtered later."""
    if name not in sides.test.columns or not _may_be_average(numbers_of(sides.test.columns[name]), sides.test.labels):
        return False  # to find the rows in each of the tables takes long
    wholes = (pair for pair in sides.test.wholes(name) if len(pair[0]) > len(sides.train))
    return any(_is_average(column, labels) and not are_alike(column, labels) for column, labels in wholes)


def _may_be_average(values: Array, labels: Array) -> bool:
    """Whether the values rise with the labels, as averages of the labels would."""
    ranks = pd.DataFrame({"values": values, "labels": numbers_of(labels)}).rank()
    return bool(ranks["values"].corr(ranks["labels"]) > 0)


def _is_each_its_own(values: Array, is_test: Array) -> bool:
    """Whether each side has averages of its own."""
    return bool(np.isin(values[is_test], values[~is_test]).mean() < 0.5)


def _is_average(values: Array, labels: Array) -> bool:
    """Whether each value of a column is, in some unit, the mean or the median of the labels of the rows with it."""
    is_known = ~(np.isnan(values) | np.isnan(labels))
    labels = labels[is_known]
    groups, distinct_values = pd.factorize(values[is_known], sort=True)
    count = len(distinct_values)
    if not MIN_GROUPS <= count <= MAX_GROUPS_PER_ROW * len(values):
        return False
    # In a planned experiment, the mean can rise exactly with the level of a factor.
    if is_linear(distinct_values, np.arange(count, dtype=float)):
        return False
    if is_linear(distinct_values, np.bincount(groups, labels) / np.bincount(groups)):
        return True
    if count == MIN_GROUPS or not np.isclose(np.median(labels[groups == 0]), distinct_values[0], rtol=1e-9, atol=0):
        return False
    return np.allclose(distinct_values, pd.Series(labels).groupby(groups).median(), rtol=1e-9, atol=0)


def _encoding(checked: CheckedRun, sides: Sides, name: str) -> Finding:
    origins = Origins(checked)
    assignment = next(reversed(origins.of_column(name)), None) or origins.of_argument(sides.fit_site, 0)
    place = checked.locate(sides.fit_site) if assignment is None else origins.locate(assignment)
    text = f"`{safe_line(name)}` is an average of the labels that includes the test labels"
    fix = "compute it from the training rows only, as TargetEncoder does in a Pipeline"
    return failed("label_leak", text, fix).at(place).about(name, *sides.train.label_names)
