"""Is there a score on rows that the model has not seen?

A training score beside a test score is fine, and so is a refit on all rows after the score.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

import numpy as np

from hexdag_lab.core.dag.code.slicing import bound_by, read_by
from hexdag_lab.core.evidence.finding import Finding, caution, failed, not_run, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.merging import distinct
from hexdag_lab.judge.plain_files.facts.mismatches import metric_of
from hexdag_lab.judge.plain_files.facts.run_rows import RunRows, rows_of
from hexdag_lab.judge.plain_files.facts.scoring import needs_probabilities
from hexdag_lab.judge.plain_files.facts.sides import Sides
from hexdag_lab.judge.plain_files.rows.labels import are_equal, as_array, length
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit
from hexdag_lab.judge.plain_files.running.tracing.models import predictor_of
from hexdag_lab.judge.plain_files.running.tracing.trace import Division

_HOLD_OUT = (
    "hold test rows out before the fit, and score those: the latest rows, whole groups, "
    "or with train_test_split if the rows are independent"
)
_VALIDATIONS = ("eval_set", "evals", "valid_sets", "validation_data", "validation_split")


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Fail a model that is fitted on its test rows, and a file whose scores are all of training rows."""
    rows = rows_of(checked).of_models
    seen = [sides for sides in rows.sides if sides.has_seen_test_rows and not _is_baseline(sides)]
    problems = [_fitted_on_test(checked, sides) for sides in seen if _are_test_rows(sides, rows)]
    # A search scores folds for itself. If the file reads its best score, that is a candidate for a study.
    is_reported = any(sides.candidate or not sides.is_search for sides in rows.held_out)
    if problems:
        yield from distinct(problems)
    elif is_reported or any(map(_validates, seen)):
        doubts = distinct([finding for sides in seen for finding in _judge_side_score(checked, sides)])
        yield from doubts
        if _are_main_rows_unknown(checked, rows):
            yield _not_followed(rows)
        elif not doubts:
            yield passed("held_out", "The model is scored on rows that it was not fitted on")
    elif fitted := _fitted_values(checked, rows):
        text = "The scored predictions are the model's fitted values of its training rows, and no forecasts"
        yield failed("held_out", text, "predict the rows that you have held out").at(checked.locate(fitted.site))
    elif seen and not any(_may_be_held_out(evaluation, seen) for evaluation in rows.unknown):
        yield _only_training_rows(checked, seen[0])
    elif rows.sides and not rows.unknown:
        text = "Not checked for a score of unseen rows, because only those of a search or a baseline were found"
        yield not_run("held_out", text, "score your model on test rows with a metric of scikit-learn")
    else:
        yield _not_followed(rows)


def _not_followed(rows: RunRows) -> Finding:
    return rows._replace(sides=[]).missing("held_out", "for a score of unseen rows")


def _are_main_rows_unknown(checked: CheckedRun, rows: RunRows) -> bool:
    """Whether the rows of the main score are unknown. That another score is of test rows says nothing about it."""
    return any(evaluation is checked.main and evaluation.candidate is None for evaluation in rows.unknown)


def _is_baseline(sides: Sides) -> bool:
    """Whether the model is a dummy beside the main one, which scores about the same on any rows."""
    package = type(predictor_of(sides.estimator)).__module__
    return package == "sklearn.dummy" and not sides.is_main


def _are_test_rows(sides: Sides, rows: RunRows) -> bool:
    """Whether the file treats some rows as test rows. A training score beside a test score is fine."""
    division = sides.test.division
    held_out = [other for other in rows.held_out if other.fit is not None]
    if any(other.fit is sides.fit for other in held_out):  # as with validation rows that it has also learned from
        return False
    if sides.train.division is not None and len(sides.train) == len(sides.test):  # one of two folds
        return False
    if division is not None and division.kind == "call" and len(sides.test) < len(sides.train):
        return True
    if any(np.array_equal(other.test.hashes, sides.test.hashes) for other in held_out):
        return not any(np.array_equal(other.train.hashes, sides.test.hashes) for other in held_out)
    return division is not None


def _judge_side_score(checked: CheckedRun, sides: Sides) -> Iterator[Finding]:
    """Warn of a score of training rows that is the main one or has no counterpart, if other scores are sound."""
    evaluation = sides.evaluation
    if evaluation is None:
        return
    call = evaluation.score.call
    is_any_mean = call.source == "formula" and not needs_probabilities(call)  # any such mean counts as a score
    is_any_mean |= call.source == "loss"
    if not sides.is_main and (is_any_mean or _validates(sides)):
        return
    place = checked.locate(evaluation.score.moment.site)
    name = type(predictor_of(sides.estimator)).__name__
    # The finding stands right below the main score, so "this score" would be read as that one.
    subject = "This score" if sides.is_main else "Another score"
    if len(sides.test) > len(sides.train):
        share = f"{len(sides.train):,} of its {len(sides.test):,} rows"
        text = f"{subject} may be too good, because {share} are training rows of the {name}"
        yield sides.weigh(caution("held_out", text, "score the test rows alone").at(place))
    elif sides.is_main or not _has_counterpart(checked, evaluation):
        text = f"{subject} is of rows that the {name} was fitted on, so it says little about new ones"
        yield sides.weigh(caution("held_out", text, "compute it for the test rows, or by cross-validation").at(place))


def _has_counterpart(checked: CheckedRun, seen: SeenEvaluation) -> bool:
    """Whether a score of training rows has a test score beside it, and cannot be mistaken for the result.

    A reader takes the last score for the result, unless the code says that it is of the training rows.
    """
    moment = seen.score.moment
    others = [other for other in checked.evaluations if _is_counterpart(other, seen)]
    if any(other.fit is seen.fit or other.score.moment.clock > moment.clock for other in others):
        return True
    is_own_score = seen.use is not None and seen.use.labels is not None  # a last look at a refitted model
    nearby = checked.run.statements[moment.statement : moment.statement + 2]
    is_declared = any(re.search("train|in.sample", ast.unparse(statement.node).lower()) for statement in nearby)
    return bool(others) and (is_own_score or is_declared)


def _is_counterpart(other: SeenEvaluation, seen: SeenEvaluation) -> bool:
    """Whether a score tells how the same kind of model does on rows that it has not seen."""
    assert seen.fit is not None
    if other.fit is not None and length(other.fit.labels) == len(other.labels):
        return other.fit is seen.fit and not are_equal(other.labels, seen.labels)
    if other.fit is seen.fit:
        return True
    model = other.score.model
    if model is None or (other.score.call.source == "search" and other.candidate is None):
        return False
    if type(predictor_of(model.state.model.estimator)) is not type(predictor_of(seen.fit.estimator)):
        return False
    is_own_score = seen.use is not None and seen.use.labels is not None
    return is_own_score or metric_of(other.score) == metric_of(seen.score)


def _fitted_on_test(checked: CheckedRun, sides: Sides) -> Finding:
    count = f"{len(sides.test):,}"
    rows = (
        f"the {count} test rows" if len(sides.train) <= len(sides.test) else f"rows that include the {count} test rows"
    )
    text = f"The model is fitted on {rows}, and then scored on them"
    finding = failed("held_out", text, "fit it on the training rows only; refit it on all rows after the score")
    finding = replace(finding, honest_value=_earlier_score(checked, sides))
    return sides.weigh(finding.at(checked.locate(sides.fit_site)))


def _earlier_score(checked: CheckedRun, sides: Sides) -> float | None:
    """The score of the same model on the same rows before it was refitted."""
    ours = sides.evaluation
    for other in rows_of(checked).held_out:
        theirs = other.evaluation
        if ours is None or theirs is None or not (ours.score.model and theirs.score.model):
            continue
        is_same_score = ours.score.call.label == theirs.score.call.label and are_equal(ours.labels, theirs.labels)
        if is_same_score and ours.score.model.state.is_like(theirs.score.model.state):
            return theirs.score.call.score
    return None


def _validates(sides: Sides) -> bool:
    """Whether the fit itself reports a score of other rows."""
    keywords = sides.fit.keywords if sides.fit else {}
    is_given = any(keywords.get(name) is not None for name in _VALIDATIONS)
    return is_given or "oob_score_" in getattr(sides.estimator, "__dict__", {})


def _may_be_held_out(evaluation: SeenEvaluation, seen: list[Sides]) -> bool:
    """Whether a score may be of test rows. A formula that averages a difference needs a model for that."""
    if evaluation.candidate is not None:
        return True
    if evaluation.score.call.is_implied and evaluation.use is None:
        return False
    is_as_long = any(len(evaluation.labels) == len(sides.train) for sides in seen)
    return not is_as_long or evaluation.use is None or evaluation.fit is None


def _fitted_values(checked: CheckedRun, rows: RunRows) -> SeenFit | None:
    """The fit of statsmodels whose `fittedvalues` are all that the file scores."""
    if rows.sides or not rows.unknown:
        return None
    for fit in checked.trace.flow.fits[::-1]:
        with suppress(AttributeError, TypeError, ValueError):  # another kind of model
            fitted = as_array(fit.estimator.fittedvalues)
            if all(np.isin(evaluation.predictions, fitted).all() for evaluation in rows.unknown):
                return fit
    return None


def _only_training_rows(checked: CheckedRun, sides: Sides) -> Finding:
    """Return the finding for a file whose score includes rows that the model was fitted on."""
    if sides.train.division is None and len(sides.test) < len(sides.train):
        return _fitted_on_test(checked, sides)
    if sides.train.division is None:
        text = f"The model is fitted on the same {len(sides.train):,} rows that are scored, and none are held out"
        return failed("held_out", text, _HOLD_OUT).at(checked.locate(sides.fit_site))
    text = "The score includes the training rows, and no score of the test rows alone was found"
    if len(sides.test) <= len(sides.train):
        text = "The score is of the training rows, and no score of the test rows was found"
    place = checked.locate(sides.site)
    if _may_score_test_rows_unseen(checked, sides, sides.train.division):
        return caution("held_out", text, "score the test rows with a metric of scikit-learn").at(place)
    return failed("held_out", text, "predict and score the test rows").at(place)


def _may_score_test_rows_unseen(checked: CheckedRun, sides: Sides, split: Division) -> bool:
    """Whether the test rows are predicted and then read, as for a count by hand or another library's metric."""
    count = len(split.pairs[-1][1])
    uses = (use for use in checked.trace.flow.uses if use.estimator is sides.estimator and use.clock != sides.clock)
    predicted = next((use for use in uses if length(use.features) == count), None)
    if predicted is None:
        return False
    run = checked.run
    later = [statement.node for statement in run.statements[checked.statement_at(predicted.clock) :]]
    names = bound_by(run.statements[split.moment.statement].node) & read_by(later)
    parts = [run.tables[name] for name in names if length(run.tables.get(name)) == count]
    # The prediction itself reads the features.
    return any(np.shape(part) != np.shape(predicted.features) for part in parts)
