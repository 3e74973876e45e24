"""Which experiment of a study is the best, and which are excluded from that."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord

from .state import StudyState


def rank_again(study: StudyState) -> StudyState:
    """Find the best again. An experiment that needs a new library must lead all that need none by a standard error."""
    plain = _best_of(study, (record for record in study.in_order() if not record.libraries))
    top = study.experiments[plain].score or 0.0
    winners = (
        record
        for record in study.in_order()
        if record.libraries and record.score is not None
        if study.terms.gain(top, record.score) > library_margin(study, record)
    )
    best = _best_of(study, winners)
    return study._replace(best=plain if best == BASELINE else best)


def _best_of(study: StudyState, records: Iterable[ExperimentRecord]) -> str:
    study = study._replace(best=BASELINE)
    for record in records:
        if beats_best(study, record):
            study = study._replace(best=record.id)
    return study.best


def library_margin(study: StudyState, record: ExperimentRecord) -> float:
    """Return the standard error by which an experiment has to win if it needs a library that is not listed."""
    if not record.libraries:
        return 0.0
    # A small step on top of it has little noise of its own.
    return max((step.noise or 0.0 for step in study.lineage(record.id) if step.libraries), default=0.0)


def beats_best(study: StudyState, record: ExperimentRecord) -> bool:
    """Return whether an experiment is better than the best so far, by more than its handicap if it has one."""
    top = study.experiments[study.best].score
    if record.score is None or top is None or record.id in study.excluded:
        return False
    replaces_user_model = record.replaces_model and not study.experiments[study.best].replaces_model
    lengthens_best = record.adds_lines and record.parent == study.best
    margin = record.handicap if replaces_user_model or lengthens_best else 0.0
    return study.terms.gain(top, record.score) > margin


def excluded_with(study: StudyState, id_: str) -> frozenset[str]:
    """Return the experiments that are excluded once this one is discarded."""
    return study.excluded | _with_dependents(study, {id_, study.experiments[id_].same_as})


def struck_out(study: StudyState) -> frozenset[str]:
    """Return the experiments that are excluded by a discard or by flags."""
    struck = [record for record in study.in_order() if record.discarded or record.is_set_aside]
    return _with_dependents(study, {id_ for record in struck for id_ in (record.id, record.same_as)})


def users_of(study: StudyState, column: str) -> set[str]:
    """Return the experiments that use a denied column. A step that is rebuilt without it is none of them."""
    users = set(study.denied[column])
    for record in study.in_order():
        if users & {record.parent, record.same_as}:
            users.add(record.id)
    return users


def _with_dependents(study: StudyState, ids: set[str]) -> frozenset[str]:
    excluded = ids - {"", BASELINE}
    for record in study.in_order():
        if excluded & {record.parent, record.same_as, record.origin}:
            excluded.add(record.id)
    return frozenset(excluded)


def update_excluded(study: StudyState) -> StudyState:
    """Work out again which experiments are excluded, and find the best again if that may have changed it."""
    before = study.excluded
    users = (users_of(study, column) for column in study.denied)
    study = study._replace(excluded=struck_out(study).union(*users))
    has_libraries = any(record.libraries for record in study.in_order())  # their rival may be gone
    if study.best not in study.excluded and before <= study.excluded and not has_libraries:
        return study
    return rank_again(study)
