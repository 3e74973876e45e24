"""How a study spends its time: what a built-in agent's candidate may take, and which folds need not run.

Two kinds of run may end after their first fold. A *race* is a candidate's run against the best experiment so far; it
ends if it clearly loses or is too slow. A *repeat* runs slow code a second time; it ends if the predictions are equal.
The argument `fit` is the name of a repeat, such as "control 1", and "" for an experiment's first run.
"""

from __future__ import annotations

from dataclasses import replace
from math import inf

from hexdag_lab.core.base.wording import span
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.early_stop import EarlyStop, FirstFoldRule
from hexdag_lab.core.runs.experiment import BASELINE, CONTROL, STOPPED, ExperimentRecord
from hexdag_lab.core.runs.run import Failure, NodeState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.studies.terms import StudyTerms

from .state import StudyState

MAX_SHARE = 1 / 3  #: of the time that is left, for one candidate
MIN_ALLOWED_SECONDS = 3.0  #: with less, the start of a process would decide
BASELINE_MARGIN = 1.5  #: times the seconds of the user's own code, for a variant of it
MIN_SLOW_FOLD_SECONDS = 1.0  #: from which a repeat may end after its first fold


def allowed_seconds(study: StudyState, now: float) -> float:
    """Return how long a built-in agent's candidate may take."""
    left = study.seconds_left(now)
    allowed = max(MIN_ALLOWED_SECONDS, MAX_SHARE * left)
    if any(record.score is not None for record in study.in_order()):
        return allowed
    # Otherwise a slow model would never get a single experiment.
    return max(allowed, min(left, BASELINE_MARGIN * study.terms.baseline_seconds))


def with_limits(study: StudyState, new: ExperimentRecord) -> ExperimentRecord:
    """Return a built-in agent's candidate with its time limit, and with the experiment that it races against."""
    return replace(new, time_limit=allowed_seconds(study, new.at), rival=study.best)


def seconds_left_for(terms: StudyTerms, experiment: ExperimentRecord, node: str) -> float:
    """Return what a candidate's `time_limit` leaves for one of its nodes; infinity if none applies."""
    if experiment.time_limit is None or experiment.state is not NodeState.RUNNING:
        return inf
    if terms.plan is not None and node == terms.objective:  # the fits are done, and the score is quick
        return inf
    return experiment.time_limit - experiment.seconds


def has_slow_folds(terms: StudyTerms, seconds: float) -> bool:
    """Return whether code that takes these seconds on all folds is repeated on the first one alone."""
    folds = 1 if terms.plan is None else terms.plan.folds
    return folds > 1 and seconds >= folds * MIN_SLOW_FOLD_SECONDS


def reference_of(study: StudyState, experiment: ExperimentRecord, fit: str) -> ExperimentRecord | None:
    """Return the experiment with which the first fold of a fit is compared; None if all folds run anyway."""
    if study.terms.plan is None:
        return None
    if not fit:  # a race; only a built-in agent's candidate has a rival
        return study.experiments.get(experiment.rival) if experiment.state is NodeState.RUNNING else None
    original = study.experiments[BASELINE] if experiment.id == CONTROL else experiment
    return original if has_slow_folds(study.terms, original.seconds) else None


def first_fold_rule(experiment: ExperimentRecord, fit: str, predictions: ValueRef | None) -> FirstFoldRule:
    """Return the rule for a fit, given the predictions of its reference."""
    if fit:
        return FirstFoldRule("repeat", predictions)
    return FirstFoldRule("race", predictions, experiment.time_limit)


def early_stop_of(study: StudyState, candidate: ExperimentRecord, m: ms.Failed) -> EarlyStop | None:
    """Return the stop that a failed attempt stands for; None if it is a failure of the code."""
    if candidate.time_limit is None or candidate.state is not NodeState.RUNNING:
        return None
    if (result := m.first_fold) is not None:
        rival = study.experiments[candidate.rival].score
        estimate = None if rival is None or result.difference is None else rival + result.difference
        return EarlyStop(result.cause, result.needed_seconds, estimate)
    if m.failure.kind == TimeoutError.__name__ and m.seconds >= seconds_left_for(study.terms, candidate, m.node):
        return EarlyStop("time", candidate.seconds + m.seconds)
    return None


def describe_stop(candidate: ExperimentRecord, stop: EarlyStop, terms: StudyTerms) -> Failure:
    """Return the failure with which a stopped candidate ends."""
    if stop.cause == "lost":
        rival = terms.subject.words.baseline if candidate.rival == BASELINE else candidate.rival
        return Failure(STOPPED, f"it clearly lost to {rival} on the first fold")
    limit = span(candidate.time_limit or 0.0, digits=2)
    return Failure(STOPPED, f"it needs more than the {limit} that were left for it")
