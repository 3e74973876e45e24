"""What the tuner has learned in a study. It is read from the journal at each turn."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Mapping, Sequence
from math import inf

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.runs.change_summary import ModelChange
from hexdag_lab.core.runs.experiment import ExperimentRecord
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.lab.study.experiment import Experiment
from hexdag_lab.lab.study.study import Study

from .lineup import RoundsQuestion, SearchFacts
from .reading import TextKey
from .space import Attempted, SearchSpace

# scikit-learn raises plain ValueErrors and TypeErrors for these, so only their words tell them apart.
MISSING_VALUES = re.compile(r"Input X contains NaN")
SPARSE_INPUT = re.compile(r"dense data is required|Cannot center sparse", re.IGNORECASE)
_FIND_ROUNDS = """import json
from hexdag_lab.judge.built_in_agents.tuner.rounds import find_rounds
rounds = find_rounds(_pipeline, {model!r}, dict({arguments!r}), {seconds:.2f}, {texts!r})
print(json.dumps([{model!r}, {arguments!r}, rounds]))"""
MAX_LOOK_LENGTH = 40_000  #: characters of the user's code, so that the cell of a look is accepted
FAST_SHARE = 1 / 40  #: of the study's time, up to which an experiment with the original model is fast
ROUNDS_SHARE = 0.4  #: of a candidate's time, that its first settings may take; their successors have more trees

_CodeReader = Callable[[Dag], tuple[Mapping[TextKey, str], Mapping[str, Mapping[str, object]]]]


def history_of(
    study: Study, own: Sequence[Experiment], base: Experiment, space: SearchSpace, read: _CodeReader
) -> list[Attempted]:
    """Return the tuner's experiments as candidates in the code of `base`."""
    terms = study.terms
    gains = {
        experiment.id: terms.gain(terms.baseline.mean, experiment.score)
        for experiment in (study.baseline, *study.experiments)
        if experiment.score is not None and not experiment.set_aside
    }
    for experiment in own:
        stop = experiment.record.early_stop
        if stop is not None and stop.cause == "lost" and stop.estimate is not None:
            gains[experiment.id] = terms.gain(terms.baseline.mean, stop.estimate)
    # Scores on other features are on another level. They are shifted, so that the best of them equals `base`.
    levels: dict[str, float] = {}
    for experiment in own:
        parent = experiment.record.parent
        levels[parent] = max(levels.get(parent, -inf), gains.get(parent, -inf), gains.get(experiment.id, -inf))

    unchanged = space.unchanged()
    history = [] if unchanged is None else [Attempted(unchanged, gains.get(base.id))]
    for experiment in own:
        candidate = space.candidate_in(*read(experiment.dag))
        if candidate is None:
            continue
        gain = gains.get(experiment.id)
        if gain is not None and experiment.record.libraries and not base.record.libraries:
            gain -= experiment.noise or 0.0  # a new library has to win by a standard error
        is_earlier = experiment.record.parent != base.id
        if is_earlier:
            candidate = space.completed(*candidate)
        if is_earlier and gain is not None:
            gain += gains.get(base.id, 0.0) - levels[experiment.record.parent]
        error = experiment.error or ""
        record = experiment.record
        has_failed = _has_failed(record) or bool(experiment.discarded) or record.is_set_aside
        is_about_data = bool(MISSING_VALUES.search(error) or SPARSE_INPUT.search(error))
        seconds = _needed_seconds(record)
        history.append(Attempted(candidate, gain, has_failed, is_about_data, is_earlier, seconds, _is_too_slow(record)))
    return history


def facts_of(study: Study, base: Experiment, own: Sequence[Experiment]) -> SearchFacts:
    """Return what the tuner's experiments and looks have shown, for the code of `base`."""
    by_class: dict[str, list[ExperimentRecord]] = {}
    for record in (experiment.record for experiment in own):
        if isinstance(record.summary, ModelChange) and record.summary.new is not None:
            by_class.setdefault(record.summary.new.estimator, []).append(record)
    answers = filter(None, (_answer_of(look) for look in _looks_at(study, base)))
    return SearchFacts(
        is_original_fast=study.terms.baseline_seconds <= FAST_SHARE * study.terms.seconds,
        failed=frozenset(name for name, records in by_class.items() if all(map(_has_failed, records))),
        too_slow=frozenset(name for name, records in by_class.items() if all(map(_is_too_slow, records))),
        rounds=dict(answers),
    )


def _has_failed(record: ExperimentRecord) -> bool:
    return record.state is NodeState.FAILED and record.early_stop is None


def _is_too_slow(record: ExperimentRecord) -> bool:
    return record.early_stop is not None and record.early_stop.cause == "time"


def _needed_seconds(record: ExperimentRecord) -> float:
    if record.early_stop is None:
        return record.seconds
    at_least = record.time_limit if _is_too_slow(record) else None  # it may have been stopped within its first fold
    return max(record.early_stop.needed_seconds, at_least or 0.0)


def _looks_at(study: Study, base: Experiment) -> list[Experiment]:
    return [look for look in study.own_looks() if look.record.parent == base.id]


def _answer_of(look: Experiment) -> tuple[RoundsQuestion, int] | None:
    try:
        model, arguments, rounds = json.loads(look.output.strip().rpartition("\n")[2])
        return RoundsQuestion(model, tuple(map(tuple, arguments))), int(rounds)
    except ValueError, TypeError:  # it has failed or was stopped, or the model has no `fit`
        return None


def look_for_rounds(
    study: Study, base: Experiment, question: RoundsQuestion, allowed: float, texts: Mapping[TextKey, str]
) -> bool:
    """Ask the sandbox for a number of trees, and return whether it was asked. A failure ends the asking.

    `texts` replace those of `base`, if the trees get another matrix than its model does."""
    plan = study.terms.plan
    if plan is None or study_of(study.feed.state).full or not all(map(_answer_of, _looks_at(study, base))):
        return False
    if len(repr(texts)) > MAX_LOOK_LENGTH:
        return False
    seconds = ROUNDS_SHARE * allowed / plan.folds
    study.look(_FIND_ROUNDS.format(**question._asdict(), seconds=seconds, texts=texts), base=base).wait()
    return True
