"""The fits behind a verdict: which are needed when an experiment is to be proposed, and what they have shown.

Each side runs twice. If both give the same again, the verdict compares these fits. If not, the code is random, and the
fit that won the search may have been lucky, so the verdict compares fresh fits of both sides. Code that asks a model
for each row runs the second time on its recorded answers, so it needs only one pass: see `one_pass`.
"""

from __future__ import annotations

from statistics import mean, stdev
from typing import NamedTuple

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.dag.node import SOURCE
from hexdag_lab.core.evidence.digits import rounded_pair
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.machine.model_calls.passes import too_many_failures
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.experiment import BASELINE, EXACT, Evaluation, ExperimentRecord
from hexdag_lab.core.runs.model_calls import AGAIN
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.sandbox import Denial, Measure, ScoreComparison, explain_denials
from hexdag_lab.core.studies.terms import StudyTerms

from .control import FIRST_RUN, describe_change, differing_node, differs_on_same_answers, reuses_output, sentence
from .evolve_studies import study_of
from .experiments import OVER_BUDGET
from .file_checks import checks_progress, file_checks
from .holdout import holdout_direction, unchecked, without_interval
from .holdout_uses import confidence_of_proposal
from .one_pass import asks_by_row, count_unanswered, passes_of
from .pacing import has_slow_folds
from .progress import Progress, measure_of, mismatch, progress, start, start_comparison

FAR = 15  #: standard deviations; by chance, a fit is that far from five others about once in 6,000 studies
FEWEST_SCORES = 4  #: different ones, from which a standard deviation means something
LACKS_MONEY = "The money ran out before the verdict"
ADD_MONEY = "Add to that limit with study.extend(cost=…) or run.raise_budget(cost=…), and call study.propose() again."


class ExperimentFit(NamedTuple):
    """One run of an experiment's nodes, down to the objective or the holdout."""

    experiment: ExperimentRecord
    progress: Progress


class Fits(NamedTuple):
    """What is known of the chosen experiment.

    missing        the fits that have not ended;  comparison  the comparison, if only that is missing
    before, after  the holdout's score for each fit of the baseline and of the experiment that counts
    change         their comparison;  why  the reason that there is none;  leak  the finding, if that is the reason
    random         whether a side gave other results when it ran again
    adoptable      whether the results of the sandbox are those that the run would compute
    seconds        the run time of the experiment's nodes, down to the objective
    is_one_pass    whether the second run of each side had the answers of the first
    """

    missing: tuple[ExperimentFit, ...] = ()
    comparison: ScoreComparison | None = None
    before: tuple[Measure, ...] = ()
    after: tuple[Measure, ...] = ()
    change: Measure | None = None
    why: str = ""
    leak: Finding | None = None
    random: bool = False
    adoptable: bool = True
    seconds: float | None = None
    is_one_pass: bool = False


def complete_fits(step: Step, chosen: ExperimentRecord) -> Fits | None:
    """Start what a verdict lacks. Return the fits when all have ended, and else None."""
    fits = fits_of(step.state, chosen)
    for fit in fits.missing:
        start(step, fit.experiment, fit.progress)
    if fits.comparison is not None:
        start_comparison(step, chosen, _key(fits.comparison), fits.comparison)
    is_waiting = fits.missing or fits.comparison or study_of(step.state).control is None
    return None if is_waiting else fits


def fits_of(state: RunState, chosen: ExperimentRecord) -> Fits:
    """Return what the evaluations of a study show of an experiment, and what is missing."""
    study = study_of(state)
    terms = study.terms
    is_one_pass = bool(terms.calls.row_callers) and (study.control is None or study.control.outcome != "random")
    if is_one_pass:
        passes = _first_passes(state, chosen)
        missing = [fit for fit in passes if not fit.progress.ended]
        if missing or study.control is None:  # what follows needs their answers, and the control's finding
            return Fits(missing=tuple(missing))
        is_one_pass = all(asks_by_row(state, *fit) for fit in passes)
    pairs = _replayed_pairs(state, chosen) if is_one_pass else _pairs(state, chosen)
    first_fits = [fit for pair in pairs for fit in pair]
    if is_one_pass and (missing := [fit for fit in first_fits if not fit.progress.ended]):
        return Fits(missing=tuple(missing))
    compared = compared_fits(state, chosen, is_one_pass=is_one_pass)
    before, after = (_holdout_scores(state, [fit]) for fit in compared)
    why = _obstacle(state, chosen, first_fits, before, after) or file_checks(state, chosen).unchecked
    random = _is_random_on_same_answers(state, pairs) if is_one_pass else _is_random(state, pairs)
    is_one_pass = is_one_pass and not random
    if is_one_pass and not why:
        why = _failed_calls(state, compared)
    unlike_run = ""
    refits = _refits(state, chosen) if random and before and not why and terms.repeats > 1 else ([], [])

    fits = [*first_fits, *refits[0], *refits[1]]
    checks = checks_progress(state, chosen)
    awaited = fits if checks is None else [ExperimentFit(chosen, checks), *fits]
    if missing := [fit for fit in awaited if not fit.progress.ended]:
        return Fits(missing=tuple(missing))
    if refits[0]:
        fresh = _holdout_scores(state, refits[0]), _holdout_scores(state, refits[1])
        why = _obstacle(state, chosen, fits, *fresh)
        unlike_run = "" if why else _unlike_the_run(before[0], fresh[0])
        why = why or unlike_run
        before, after = (before, after) if why else fresh
    elif random and not why:
        why = "The code is random, so one fit of each side says nothing. Seed it, or pass repeats=5."

    known = Fits(
        before=before,
        after=() if _mismatch(state, before, after) else after,
        why=why,
        leak=None if _fault(state, chosen, fits, before, after) else terms.leak,
        random=random,
        adoptable=not (unlike_run or _sandbox_effect(state, chosen, fits)),
        seconds=_run_time(terms, chosen, pairs[0][0].progress, pairs[0][1].progress),
        is_one_pass=is_one_pass,
    )
    return known if why else _with_change(state, chosen, known)


def first_fits(state: RunState, chosen: ExperimentRecord) -> Fits:
    """Return the one fit of each side on which release 0.2 has based a proposal, so that its audit still works."""
    # That release gave its fits no names, and stored the interval of the change with the experiment's score.
    before, after = (_holdout_scores(state, [_fit(state, side, "")]) for side in _sides(state, chosen))
    if not before or not after or _mismatch(state, before, after):
        return Fits(before=before)
    interval = (0.0, 0.0) if after == before else after[0].interval
    return Fits(before=before, after=after, change=Measure(after[0].mean - before[0].mean, interval=interval))


def _sides(state: RunState, chosen: ExperimentRecord) -> tuple[ExperimentRecord, ExperimentRecord]:
    return study_of(state).experiments[BASELINE], chosen


def _fit(state: RunState, experiment: ExperimentRecord, name: str, judge: str = "") -> ExperimentFit:
    """Return a fit down to `judge`: by default the holdout, or the objective if there is none."""
    terms = study_of(state).terms
    return ExperimentFit(experiment, progress(state, experiment, judge or terms.holdout_node or terms.objective, name))


def _fresh(number: int) -> str:
    return f"fit {number}"


def compared_fits(
    state: RunState, chosen: ExperimentRecord, *, is_one_pass: bool, repeats: int = 1
) -> tuple[ExperimentFit, ExperimentFit]:
    """Return the fit of the baseline and that of an experiment on which a verdict rests, or the first of several."""
    baseline = study_of(state).experiments[BASELINE]
    if is_one_pass:  # the run's own answers may be old, and the model may have drifted since
        return _again(state, _fit(state, baseline, FIRST_RUN)), _again(
            state, _fit(state, chosen, _pass_of(state, chosen))
        )
    name = _fresh(1) if repeats > 1 else ""
    return _fit(state, baseline, name), _fit(state, chosen, name)


def _first_passes(state: RunState, chosen: ExperimentRecord) -> list[ExperimentFit]:
    """Return the passes that the search and the control have begun. Neither has seen the holdout's noise."""
    study = study_of(state)
    name = _pass_of(state, chosen)
    passes = [_fit(state, chosen, name, study.terms.objective), _fit(state, study.experiments[BASELINE], FIRST_RUN)]
    return [*passes, _fit(state, chosen, name)] if study.terms.holdout_node else passes


def _pass_of(state: RunState, chosen: ExperimentRecord) -> str:
    """`FIRST_RUN` if `chosen` reuses the run's model answers, as an edit of the parsing does; otherwise empty."""
    # Such an edit has used the run's answers in the search. For its verdict, it shares the control's.
    terms = study_of(state).terms
    changed = state.dag.apply(chosen.change)
    touched = [name for name in chosen.change.touches if name in changed]
    asked_again = changed.below(*touched).union(touched)
    return "" if asked_again.issuperset(name for name in terms.calls.row_callers if name in changed) else FIRST_RUN


def _again(state: RunState, fit: ExperimentFit) -> ExperimentFit:
    """Return a fit on the recorded answers of another; that one itself if it has failed."""
    if fit.progress.failed is not None:
        return fit
    return _fit(state, fit.experiment, fit.progress.fit + AGAIN, fit.progress.target)


def _replayed_pairs(state: RunState, chosen: ExperimentRecord) -> list[tuple[ExperimentFit, ExperimentFit]]:
    return [(fit, _again(state, fit)) for fit in _first_passes(state, chosen)]


def _is_random_on_same_answers(state: RunState, pairs: list[tuple[ExperimentFit, ExperimentFit]]) -> bool:
    ended = [(first.progress, again.progress) for first, again in pairs if again.progress.succeeded]
    return any(differs_on_same_answers(state, first, again) for first, again in ended)


def _failed_calls(state: RunState, fits: tuple[ExperimentFit, ExperimentFit]) -> str:
    for fit in fits:
        requests = sum(calls.requests for calls in passes_of(state, fit.progress).values())
        whose = "the baseline" if fit.experiment.id == BASELINE else fit.experiment.id
        if why := too_many_failures(count_unanswered(state, fit.progress), requests, f"calls of {whose}"):
            return f"{why} Let the client retry, or send fewer calls at once, and open the study again."
    return ""


def _pairs(state: RunState, chosen: ExperimentRecord) -> list[tuple[ExperimentFit, ExperimentFit]]:
    """Return the fits that the search and the run have made, each with the one that repeats it."""
    study = study_of(state)
    terms, baseline = study.terms, study.experiments[BASELINE]
    pairs = [(_fit(state, chosen, "", terms.objective), _fit(state, chosen, _fresh(1), terms.objective))]
    if terms.holdout_node:
        is_faithful = study.control is not None and study.control.outcome == "faithful"
        pairs.append((_fit(state, chosen, ""), _fit(state, chosen, _fresh(1))))
        pairs.append((_fit(state, baseline, ""), _fit(state, baseline, FIRST_RUN if is_faithful else "")))
    return pairs


def _refits(state: RunState, chosen: ExperimentRecord) -> tuple[list[ExperimentFit], list[ExperimentFit]]:
    names = [_fresh(number + 1) for number in range(study_of(state).terms.repeats)]
    before, after = ([_fit(state, side, name) for name in names] for side in _sides(state, chosen))
    return before, after


def _is_random(state: RunState, pairs: list[tuple[ExperimentFit, ExperimentFit]]) -> bool:
    control = study_of(state).control
    if control is not None and (control.outcome == "random" or control.answers_vary):
        return True
    ended = [(one.progress, other.progress) for one, other in pairs]
    return any(one.succeeded and other.succeeded and differing_node(state, one, other, EXACT) for one, other in ended)


def _run_time(terms: StudyTerms, chosen: ExperimentRecord, search: Progress, again: Progress) -> float | None:
    """Return the time of all nodes, each by its quicker run, because other fits may have shared its cores."""
    if not again.succeeded:
        return None
    if has_slow_folds(terms, chosen.seconds):  # only the first one may have run again
        return search.seconds
    if again.fit.endswith(AGAIN):  # it has not waited for the model
        return search.seconds
    return sum(min(done.seconds, search.done.get(name, done).seconds) for name, done in again.done.items())


def _holdout_scores(state: RunState, fits: list[ExperimentFit]) -> tuple[Measure, ...]:
    if not study_of(state).terms.holdout_node:
        return ()
    measures = (measure_of(state, fit.progress) for fit in fits if fit.progress.succeeded)
    return tuple(measure for measure in measures if measure is not None)


def _obstacle(
    state: RunState,
    chosen: ExperimentRecord,
    fits: list[ExperimentFit],
    before: tuple[Measure, ...],
    after: tuple[Measure, ...],
) -> str:
    """Return why some fits give no verdict, as far as they have ended; "" if nothing speaks against one."""
    terms = study_of(state).terms
    return (
        _fault(state, chosen, fits, before, after)
        or unchecked(state.dag, terms, before[0] if before else None)
        or next(filter(None, (without_interval(terms, measure) for measure in (*before, *after))), "")
    )


def _fault(
    state: RunState,
    chosen: ExperimentRecord,
    fits: list[ExperimentFit],
    before: tuple[Measure, ...],
    after: tuple[Measure, ...],
) -> str:
    """Return what has gone wrong in some fits themselves; else ""."""
    return _sandbox_effect(state, chosen, fits) or _failure(state, fits) or _mismatch(state, before, after)


def _sandbox_effect(state: RunState, chosen: ExperimentRecord, fits: list[ExperimentFit]) -> str:
    """Return why the owner may get other results than the sandbox did; "" if nothing says so."""
    study = study_of(state)
    if study.control is None:
        return ""
    if study.control.outcome == "changed":
        return sentence(describe_change(study.terms, study.control))
    if reason := next(filter(None, (reuses_output(fit.progress) for fit in fits)), ""):
        return reason
    harmless = {denial for denial in study.control.denied if not _mentions(chosen, denial)}
    denials = (denial for fit in fits if fit.progress.succeeded for denial in fit.progress.denied)
    denials = (denial for denial in denials if denial.kind != "write")  # the code has read nothing else for that
    if denied := tuple(dict.fromkeys(denial for denial in denials if denial not in harmless)):
        explanation = sentence(explain_denials(denied, study.terms.sandbox))
        return f"Outside the sandbox, this code may give other results. {explanation}"
    return ""


def _unlike_the_run(of_run: Measure, fresh: tuple[Measure, ...]) -> str:
    """Return a reason if the run's fit cannot be one like the fresh ones, so that the sandbox changes random code."""
    scores = [measure.mean for measure in fresh]
    if len(set(scores)) < FEWEST_SCORES or abs(of_run.mean - mean(scores)) <= FAR * stdev(scores):
        return ""
    run, sandbox = rounded_pair(of_run.mean, mean(scores), stdev(scores))
    return (
        f"The run's fit scores {run} on the holdout, but all fresh fits of the same code about {sandbox}, so the "
        "sandbox may change it. Allow the files and variables that it reads, or rerun the run's fit if it was a fluke."
    )


def _mentions(chosen: ExperimentRecord, denial: Denial) -> bool:
    """Return whether new code names what was denied. It may use that otherwise than the control did."""
    specs = chosen.change.new_specs.values()
    return bool(denial.name) and any(denial.name in str(spec.params.get(SOURCE, "")) for spec in specs)


def _failure(state: RunState, fits: list[ExperimentFit]) -> str:
    """Says why the first failed fit has failed; empty if none has."""
    for experiment, fit in fits:
        if fit.failed is not None and fit.failed.failure is not None and fit.failed.failure.kind == OVER_BUDGET:
            return f"{LACKS_MONEY}: {fit.failed.failure.message}. {ADD_MONEY}"
        if fit.failed is not None:
            whose = "the baseline" if experiment.id == BASELINE else experiment.id
            terms = study_of(state).terms
            what = "The holdout" if fit.target == terms.holdout_node else "A fresh fit"
            where = terms.subject.node_name(fit.failed.node, otherwise=terms.subject.words.changeable)
            return f"{what} failed for {whose}, in {where}: {fit.failed.failure}"
    return ""


def _mismatch(state: RunState, before: tuple[Measure, ...], after: tuple[Measure, ...]) -> str:
    node = study_of(state).terms.holdout_node
    for measure in (*before, *after) if before else ():
        if why := mismatch(node, before[0], measure):
            return f"The holdout cannot be compared: {why}."
    return ""


def _with_change(state: RunState, chosen: ExperimentRecord, fits: Fits) -> Fits:
    """Add the comparison of the holdout's scores, or ask for it."""
    study = study_of(state)
    before, after = (tuple(score.values for score in side if score.values) for side in (fits.before, fits.after))
    if not before or len(before) != len(after):
        return fits._replace(why="The holdout gave no values to compare.")
    best = holdout_direction(state.dag, study.terms, fits.before[0]).best
    comparison = ScoreComparison(before, after, confidence_of_proposal(state, chosen), best, study.terms.calls.are_made)
    if fits.is_one_pass:
        of_baseline, of_chosen = compared_fits(state, chosen, is_one_pass=True)
        unanswered = count_unanswered(state, of_baseline.progress), count_unanswered(state, of_chosen.progress)
        comparison = comparison._replace(unanswered=unanswered)
    evaluation: Evaluation | None = study.evaluations.get(_key(comparison))
    if evaluation is None or evaluation.state in (NodeState.READY, NodeState.RUNNING):
        return fits._replace(comparison=comparison)
    if evaluation.measure is None or evaluation.measure.interval is None:
        return fits._replace(why=f"The holdout cannot be compared: {evaluation.failure or 'it gave no interval'}.")
    return fits._replace(change=evaluation.measure)


def _key(comparison: ScoreComparison) -> str:
    sides = [[values.sha256 for values in side] for side in (comparison.before, comparison.after)]
    failures = [list(comparison.unanswered)] if any(comparison.unanswered) else []
    return hash_of(("comparison/1", sides, comparison.confidence, *failures)).hex()
