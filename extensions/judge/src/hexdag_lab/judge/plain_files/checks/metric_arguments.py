"""Does each metric get the labels first, and then the kind of predictions that it needs, of the same rows and model?

It fails if such a mistake changes the value. It also finds the wrong column of `predict_proba`, and predictions in
other units than the labels.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import numpy as np

from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.finding import Finding, caution, failed, not_run, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.mismatches import ArgumentMistake, find_feature, find_other_rows
from hexdag_lab.judge.plain_files.facts.model_outputs import ModelOutputs
from hexdag_lab.judge.plain_files.facts.result import FixHint, FixKind
from hexdag_lab.judge.plain_files.facts.scoring import RANKING_METRICS, Scoring, needs_probabilities, positive_column
from hexdag_lab.judge.plain_files.facts.stale_predictions import (
    find_stale_predictions,
    find_stale_validation,
    find_stray_score,
)
from hexdag_lab.judge.plain_files.facts.wrong_values import (
    find_label_units,
    find_other_class,
    find_predicted_labels,
    find_self_comparison,
    find_wrong_pairs,
)
from hexdag_lab.judge.plain_files.rows.labels import Array, are_alike, are_equal, as_array, codes_of
from hexdag_lab.judge.plain_files.running.first_run.same_score import are_close
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenUse

CHECK = "metric_arguments"
MAX_TURNS = 12  #: of a loop that are checked, the latest
MAX_MISTAKES = 10  #: each may cost a prediction, and more of a kind tell the user nothing new


def check(checked: CheckedRun) -> Iterator[Finding | FixHint]:
    """Fail for each call of a metric whose value is not what it seems. A call in a loop is named once."""
    if checked.main is None:
        yield not_run(CHECK, "The arguments of metrics were not checked, because no score was found")
        return
    outputs = ModelOutputs(checked.trace.flow)
    named: set[object] = set()
    turns = Counter[object]()
    # The main score comes first, so that a call in a loop or function gets the value of that turn.
    for evaluation in [checked.main, *reversed(checked.evaluations)]:
        site = evaluation.score.moment.site
        turns[evaluation.score.sites] += 1
        if site in named or turns[evaluation.score.sites] > MAX_TURNS or len(named) == MAX_MISTAKES:
            continue
        for mistake in _find_mistakes(checked, outputs, evaluation):
            named.add(site)
            yield _report(checked, evaluation, mistake)
    if not named:
        yield passed(CHECK, "No mistake was found in the arguments of the metrics")


def _find_mistakes(checked: CheckedRun, outputs: ModelOutputs, evaluation: SeenEvaluation) -> list[ArgumentMistake]:
    """Return the mistakes in the arguments of one metric call or cross-validation."""
    if evaluation.score.validation is not None:
        mistakes = [_find_scorer_of_classes(evaluation) or find_stale_validation(checked, evaluation)]
    else:
        mismatch = (
            find_self_comparison(checked, outputs, evaluation)
            or find_predicted_labels(checked, outputs, evaluation)
            or find_stale_predictions(checked, outputs, evaluation)
            or find_feature(checked, outputs, evaluation)
            or find_other_rows(checked, evaluation)
            or find_label_units(checked, evaluation)
            or find_other_class(evaluation)
            or find_wrong_pairs(evaluation)
        )
        mistakes = [mismatch] if mismatch else [_find_swap(outputs, evaluation), _find_classes(outputs, evaluation)]
        if not any(mistakes):
            mistakes = [find_stray_score(checked, evaluation)]
    return [mistake for mistake in mistakes if mistake is not None]


def _report(checked: CheckedRun, evaluation: SeenEvaluation, mistake: ArgumentMistake) -> Finding | FixHint:
    """Convert a mistake in a metric's arguments into a finding, with a hint for its fix if there is one."""
    site = evaluation.score.moment.site
    report = failed if mistake.is_proven else caution
    finding = report(CHECK, mistake.text, mistake.advice).at(checked.locate(site)).about(*mistake.columns)
    finding = replace(finding, honest_value=mistake.honest_value)
    finding = replace(finding, is_of_other_score=not checked.is_main(evaluation))
    # A study compares the user's number fairly as long as that is of its model and rows, whatever other scores get.
    if not (mistake.is_mismatch and checked.chosen is not None and evaluation.score in checked.chosen.calls):
        finding = replace(finding, effect="note")
    return finding if mistake.fix is None else FixHint(finding, mistake.fix, (site, *mistake.sites))


def _differ(one: float, other: float) -> bool:
    return not are_close(one, other) and rounded_as_printed(one) != rounded_as_printed(other)


def _is_swapped(outputs: ModelOutputs, evaluation: SeenEvaluation) -> bool:
    """Whether a metric gets the predictions first. A custom one may, and a comparison of two models is no swap."""
    score = evaluation.score
    first, second = score.call.arguments
    if score.call.own is not None or outputs.source_of(second, score.moment.clock) is not None:
        return False
    if evaluation.candidate is not None:
        return evaluation.position == 1 and not are_alike(first, second)
    learned = None if evaluation.fit is None else evaluation.fit.labels
    # The first argument is made of the output, as by `exp`, and the second is what the model has learned.
    if evaluation.position == 1 and learned is not None and are_alike(second, as_array(learned)):
        return not are_alike(first, second)
    use = outputs.source_of(first, score.moment.clock)
    return use is not None and outputs.is_supervised(use)


def _find_swap(outputs: ModelOutputs, evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Return a mistake if labels and predictions are swapped, and that changes the result."""
    call = evaluation.score.call
    if not _is_swapped(outputs, evaluation):
        return None
    predictions, labels = call.arguments
    advice = "pass the labels first"
    if call.source == "report":
        if are_equal(np.sort(labels, axis=0), np.sort(predictions, axis=0)):
            return None
        text = "The report gets the predictions in place of the labels, so precision and recall change places"
        return ArgumentMistake(text, advice, fix="swap_arguments")
    scoring = Scoring.of(evaluation._replace(position=0, candidate=None))
    honest = None if scoring is None else scoring.value_of(predictions, labels)
    if honest is None or call.is_implied or not _differ(call.score, honest):
        return None
    text = f"{call.metric} gets the predictions in place of the labels, and gives {rounded_as_printed(call.score)}"
    return ArgumentMistake(text, advice, honest, fix="swap_arguments")


def _find_classes(outputs: ModelOutputs, evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Return a mistake if a metric that needs probabilities gets predicted classes."""
    call = evaluation.score.call
    if not needs_probabilities(call):
        return None
    is_swapped = _is_swapped(outputs, evaluation)
    labels, classes = call.arguments[::-1] if is_swapped else call.arguments
    if classes.dtype.kind not in "biuf" or not (classes == np.round(classes)).all():
        return None
    column = positive_column(call, labels)
    source = _probabilities_behind(outputs, classes, evaluation.score.moment.clock, column)
    if source is None:
        return None
    use, method, probabilities = source
    scoring = Scoring.of(evaluation._replace(position=0, candidate=None))
    honest = None if scoring is None or probabilities is None else scoring.value_of(probabilities, labels)
    if honest is not None and not _differ(call.score, honest):  # as with a tree that is grown in full
        return None
    text = f"{call.metric} gets classes where it needs probabilities, and gives {rounded_as_printed(call.score)}"
    if not method:
        return ArgumentMistake(text, "pass the probabilities before the threshold", honest)
    if method == "decision_function" and call.metric not in RANKING_METRICS:
        return ArgumentMistake(text, "use a model that has predict_proba, and pass its result")
    is_binary = codes_of(labels).max() == 1
    has_column = method == "predict_proba" and is_binary
    advice = f"pass the result of {method}(…){f'[:, {column}]' if has_column else ''} in place of that of predict(…)"
    fix: FixKind = "predict_proba" if is_binary else "class_probabilities"
    if method != "predict_proba" or call.is_implied or column != 1:  # the fix writes the usual column
        return ArgumentMistake(text, advice, honest)
    return ArgumentMistake(text, advice, honest, fix=fix, sites=(use.site,))


def _probabilities_behind(
    outputs: ModelOutputs, classes: Array, clock: int, column: int
) -> tuple[SeenUse, str, Array | None] | None:
    """Return the call that some classes come from, the method that gives more ("" if that call did), and its result."""
    use = outputs.source_of(classes, clock)
    if use is None:
        cut = outputs.cut_from(classes, clock)
        return None if cut is None else (cut[0], "", cut[1])
    if use.method != "predict" or not outputs.is_supervised(use):
        return None
    method = _method_of_probabilities(use.estimator)
    if not method:
        return None
    probabilities = outputs.predict_again(use, method)
    if probabilities is not None and probabilities.shape[1:] == (2,):
        probabilities = probabilities[:, column]
    elif probabilities is not None and column == 0:  # a decision function speaks for the second class
        probabilities = -probabilities
    return use, method, probabilities


def _method_of_probabilities(estimator: Any) -> str:
    return next((name for name in ("predict_proba", "decision_function") if hasattr(estimator, name)), "")


def _find_scorer_of_classes(evaluation: SeenEvaluation) -> ArgumentMistake | None:
    """Return a mistake for a scorer such as `make_scorer(roc_auc_score)`, which gets classes from `predict`."""
    call = evaluation.score.call
    repeat = evaluation.score.repeat
    if repeat is None or not needs_probabilities(call) or not _method_of_probabilities(repeat.validation.estimator):
        return None
    if getattr(repeat.validation.scorers()[repeat.name], "_response_method", "") != "predict":
        return None
    text = f"The scorer gives {call.metric} classes where it needs probabilities"
    return ArgumentMistake(text, 'pass response_method="predict_proba" to make_scorer')
