"""Is the score better than that of always guessing the commonest class, or the mean?"""

from __future__ import annotations

from collections.abc import Iterator
from statistics import mean

import numpy as np

from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.finding import Finding, caution, not_run, passed
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.main_score import MeasuredScore, measure_main
from hexdag_lab.judge.plain_files.facts.scoring import Scoring, class_indicators, needs_probabilities
from hexdag_lab.judge.plain_files.facts.uncertainty import fold_values, noise_against
from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal, as_array, codes_of
from hexdag_lab.judge.plain_files.running.first_run.same_score import are_close
from hexdag_lab.judge.plain_files.running.tracing.outputs import follows_from, is_output

CHECK = "beats_guessing"
MIN_LEAD = 1.5  #: in standard errors. A stricter test would warn of many a weak model on few rows
NOT_COMPARED = "The score was not compared with guessing, because"


def check(checked: CheckedRun) -> Iterator[Finding]:
    """Warn if a constant prediction scores as well, or so nearly that the difference may be chance."""
    measured = measure_main(checked)
    if measured is None:
        yield not_run(CHECK, f"{NOT_COMPARED} no score was found")
        return
    scoring = measured.scoring
    if not _are_labels_known(measured.evaluation):
        text = f"{NOT_COMPARED} it is not known which of its two arrays has the labels"
        yield not_run(CHECK, text, "score with a metric of scikit-learn, and pass the labels first")
        return
    if scoring is not None and _is_spoiled_by_swap(measured.evaluation, scoring):
        yield not_run(CHECK, f"{NOT_COMPARED} the metric gets the predictions in place of the labels")
        return
    if scoring is not None and _has_unseen_weights(measured, scoring):
        yield not_run(CHECK, f"{NOT_COMPARED} its rows are weighted", "add a score without weights")
        return
    guessed = None if scoring is None else score_guesses(measured.evaluation, scoring)
    if scoring is None or guessed is None:
        text = f"{NOT_COMPARED} {measured.evaluation.score.call.metric} could not be computed for a constant prediction"
        yield not_run(CHECK, text, "add a metric of scikit-learn")
        return
    text = f"Always guessing {_name_guess(scoring)} scores {rounded_as_printed(guessed)}"
    user_score = rounded_as_printed(measured.value)
    lead = scoring.gain(guessed, measured.value)
    if lead > 0 and not _may_be_chance(measured, scoring, lead):
        yield passed(CHECK, f"{text}, and your {user_score} is better")
        return
    text += (
        f", so your {user_score} may be better just by chance" if lead > 0 else f", and your {user_score} is no better"
    )
    # The run does not show which it is: a network may just have got stuck.
    advice = "check that the training has worked, and that the features tell something about the label"
    if scoring.has_classes and not needs_probabilities(scoring.call):
        advice += "; if one class is rare, score with balanced_accuracy_score or roc_auc_score"
    yield caution(CHECK, text, advice).at(checked.locate(measured.evaluation.score.moment.site))


def _are_labels_known(evaluation: SeenEvaluation) -> bool:
    """Whether it is known which argument has the labels. In a formula or a custom metric, it may be either."""
    call, use = evaluation.score.call, evaluation.use
    has_order = call.own is None and (call.source != "formula" or needs_probabilities(call))
    if has_order or evaluation.candidate is not None or evaluation.score.validation is not None:
        return True
    if use is None:
        return False
    predictions = evaluation.predictions
    return use.output is None or is_output(predictions, use.output) or follows_from(predictions, use.output)


def _is_spoiled_by_swap(evaluation: SeenEvaluation, scoring: Scoring) -> bool:
    """Whether labels and predictions are swapped in a metric that minds. A guess would then be constant labels."""
    if evaluation.position == 0 or scoring.call.own is not None:
        return False
    user_score = scoring.value_of(scoring.predictions)
    unswapped = scoring.value_of(scoring.labels, scoring.predictions)
    return user_score is not None and unswapped is not None and not are_close(user_score, unswapped)


def _has_unseen_weights(measured: MeasuredScore, scoring: Scoring) -> bool:
    """Whether the score depends on sample weights that we lack, so that a guess would be scored without them."""
    if not scoring.call.has_weights or fold_values(measured.evaluation) is not None:
        return False
    unweighted = scoring.value_of(scoring.predictions)
    return unweighted is None or not are_close(measured.value, unweighted)


def _name_guess(scoring: Scoring) -> str:
    if not scoring.has_classes:
        return "the mean"
    return "the shares of the classes" if _takes_shares(scoring) else "the commonest class"


def _takes_shares(scoring: Scoring) -> bool:
    return needs_probabilities(scoring.call) or scoring.predictions.ndim > scoring.labels.ndim


def score_guesses(evaluation: SeenEvaluation, scoring: Scoring) -> float | None:
    """Return the score of the constant prediction; None if the metric does not take it."""
    validation = evaluation.score.validation
    if validation is None:
        calls = [evaluation.score] if evaluation.candidate is None else evaluation.candidate.calls
        known = _training_labels(evaluation)
        folds = [(known, seen.call.arguments[evaluation.position]) for seen in calls]
    else:
        folds = [(scoring.labels[train], scoring.labels[test]) for train, test in validation.pairs]
    values = [scoring.value_of(_guess(scoring, known, len(labels)), labels) for known, labels in folds]
    return None if None in values else mean(value for value in values if value is not None)


def _training_labels(evaluation: SeenEvaluation) -> Array:
    """Return the labels to guess from: those of the training rows if known in the score's units, else the test's.

    The mean of the test labels can be better than a guess, as with a trend.
    """
    if evaluation.candidate is not None:
        splitter = evaluation.candidate.splitter
        if are_equal(splitter.labels[splitter.holdout.scored], evaluation.labels):
            return splitter.labels[splitter.holdout.train]
    fit = evaluation.fit
    model = evaluation.score.model
    if fit is not None and fit.labels is not None and model is not None and model.is_direct:
        labels = as_array(fit.labels)
        if labels.shape[1:] == evaluation.labels.shape[1:]:
            return labels
    return evaluation.labels


def _guess(scoring: Scoring, known: Array, rows: int) -> Array:
    """Return a constant prediction for `rows` rows: the mean, the class shares or the commonest class."""
    if not scoring.has_classes:
        guess = known.astype(float).mean(axis=0)
    elif _takes_shares(scoring):
        # The training rows may have other classes than those for which the metric wants a column.
        has_same_classes = known.ndim == 1 and np.array_equal(np.unique(known), np.unique(scoring.labels))
        guess = class_indicators(known if has_same_classes else scoring.labels).mean(axis=0)
        if scoring.predictions.ndim == 1 and len(guess) == 2:
            guess = guess[scoring.positive_column]
    else:
        codes = codes_of(known)
        guess = known[np.argmax(codes == np.bincount(codes).argmax())]
    return np.repeat(np.asarray(guess)[None], rows, axis=0)


def _may_be_chance(measured: MeasuredScore, scoring: Scoring, lead: float) -> bool:
    """Whether the model's lead over a constant guess is within the noise."""
    uncertainty = measured.uncertainty
    if uncertainty is None or lead > uncertainty.high - uncertainty.low:
        return False
    evaluation = measured.evaluation
    if (of_folds := fold_values(evaluation)) is not None:
        # An error varies from fold to fold with the labels, and that of a guess with it.
        is_relative = scoring.has_classes or scoring.best == "max"
        return is_relative and bool(lead < MIN_LEAD * of_folds.std(ddof=1) / np.sqrt(len(of_folds)))
    noise = noise_against(evaluation, scoring, _guess(scoring, _training_labels(evaluation), len(scoring.labels)))
    return noise is not None and lead < MIN_LEAD * noise
