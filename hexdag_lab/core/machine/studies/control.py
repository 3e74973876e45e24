"""The control of a study: the unchanged baseline, run afresh in the sandbox and compared with the run."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from math import isclose
from statistics import stdev

from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.evidence.digits import rounded, rounded_pair
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.experiment import (
    BASELINE,
    CONTROL,
    EXACT,
    ROUNDED,
    Control,
    ControlOutcome,
    ExperimentRecord,
    Fingerprint,
)
from hexdag_lab.core.runs.model_calls import AGAIN
from hexdag_lab.core.runs.run import Failure, NodeState
from hexdag_lab.core.runs.sandbox import explain_denials
from hexdag_lab.core.studies.terms import StudyTerms

from .evolve_studies import study_of
from .one_pass import allowed_new_answers, count_new_answers
from .pacing import has_slow_folds
from .progress import Progress, measure_of, mismatch, progress, start
from .state import StudyState

FIRST_RUN, SECOND_RUN = "control 1", "control 2"  #: the names of its fits


def advance_control(step: Step) -> None:
    """Start what the control lacks, or record what it has found."""
    state, study = step.state, study_of(step.state)
    if study.control is not None or (study.ended and not study.proposing):
        return
    record, objective = control_record(state), study.terms.objective
    run = progress(state, study.experiments[BASELINE], objective)
    fits = [progress(state, record, objective, FIRST_RUN)]
    if fits[0].succeeded and differing_node(state, run, fits[0], EXACT):
        second = FIRST_RUN + AGAIN if study.terms.calls.row_callers else SECOND_RUN
        fits.append(progress(state, record, objective, second))
    if fits[-1].succeeded or fits[-1].failed is not None:
        step.emit(ev.ControlEnded, control=_finding(state, run, fits))
    else:
        start(step, record, fits[-1])


def control_record(state: RunState) -> ExperimentRecord:
    """Return a study's control as an experiment, also before it has ended."""
    study = study_of(state)
    if study.control is not None:
        return study.control.record
    record = ExperimentRecord(CONTROL, study.opener, Changeset(state.dag.digest), BASELINE, at=study.opened_at)
    if study.ended and not study.proposing:
        return replace(record, state=NodeState.FAILED, failure=Failure("Stopped", "the study ended first"))
    return record


def differing_node(state: RunState, one: Progress, other: Progress, tolerance: float) -> str:
    """Return the first node whose result differs between two fits of the same code; "" if there is none."""
    ours, theirs = _fingerprints(state, one), _fingerprints(state, other)
    for name in sorted(ours.keys() & theirs.keys(), key=lambda name: (one.dag.level(name), name)):
        if not ours[name].matches(theirs[name], tolerance):
            return name
    our_score, their_score = measure_of(state, one), measure_of(state, other)
    if our_score is None or their_score is None or mismatch(one.target, our_score, their_score):
        return one.target
    if one.target in ours and one.target in theirs:
        return ""
    return "" if isclose(our_score.mean, their_score.mean, rel_tol=tolerance) else one.target  # stored by 0.2


def _fingerprints(state: RunState, fit: Progress) -> Mapping[str, Fingerprint]:
    """Return those of a fit's results. What it has not computed, it has from the run."""
    from_run = {name: basis.fingerprint for name, basis in study_of(state).terms.basis.items() if name in fit.dag}
    own = {name: evaluation.fingerprint for name, evaluation in fit.done.items()}
    return {name: fingerprint for name, fingerprint in (from_run | own).items() if fingerprint is not None}


def _finding(state: RunState, run: Progress, fits: list[Progress]) -> Control:
    """Return what the control has shown. Its last fit has ended."""
    first, last = fits[0], fits[-1]
    denied = tuple(dict.fromkeys(denial for fit in fits for denial in fit.denied))
    terms = study_of(state).terms
    seconds = first.seconds
    if has_slow_folds(terms, terms.baseline_seconds):  # it may have run only the first one
        seconds = max(seconds, terms.baseline_seconds)
    record = replace(control_record(state), seconds=seconds, outputs=last.outputs)
    if last.failed is not None:
        record = replace(record, state=NodeState.FAILED, node=last.failed.node, failure=last.failed.failure)
        return Control("changed", record, denied=denied)
    measures = [measure for fit in fits if (measure := measure_of(state, fit)) is not None]
    if len(measures) < len(fits):
        failure = Failure("ScoreMismatch", f"{first.target} gave no score")
        return Control("changed", replace(record, state=NodeState.FAILED, node=first.target, failure=failure))
    record = replace(record, state=NodeState.SUCCEEDED, score=measures[0].mean, metrics=measures[0].metrics)
    outcome, node = _outcome(state, run, first, last, was_denied=bool(denied))
    scores = tuple(measure.mean for measure in measures)
    if denied or not last.fit.endswith(AGAIN):
        return Control(outcome, record, scores, node, denied)
    if differs_on_same_answers(state, first, last):
        return Control("random", record, scores, node or last.target)
    callers = list(terms.calls.row_callers)
    if differing_node(state, run, first, ROUNDED) in state.dag.below(*callers).union(callers):
        return Control("faithful", record, scores, node, answers_vary=True)
    return Control(outcome, record, scores, node)


def differs_on_same_answers(state: RunState, first: Progress, again: Progress) -> bool:
    """Return whether a fit asked something else, or scored otherwise, when it ran again on its recorded answers."""
    if new := count_new_answers(state, again):
        return new > allowed_new_answers(state, first)
    # Only the score counts, because the results above it may hold the time that each call took.
    one, other = (fit._replace(done={fit.target: fit.done[fit.target]}) for fit in (first, again))
    return bool(differing_node(state, one, other, EXACT))


def _outcome(
    state: RunState, run: Progress, first: Progress, last: Progress, *, was_denied: bool
) -> tuple[ControlOutcome, str]:
    """Return the outcome of a control that has succeeded, and the first node that shows it."""
    from_itself = differing_node(state, first, last, EXACT)
    from_run = differing_node(state, run, first, ROUNDED)
    if was_denied and (from_run or from_itself):
        return "changed", from_run or from_itself
    if from_itself:
        return "random", from_itself
    if from_run:
        return "changed", from_run
    return "faithful", ""


def reuses_output(fit: Progress) -> str:
    """Return a reason if a node has looked for a file that it then wrote, as code does that resumes a checkpoint."""
    for evaluation in fit.done.values():
        for denial in evaluation.denied:
            if denial.kind == "file" and denial.name in evaluation.wrote:
                return (
                    f"{evaluation.node} looks for {denial.name}, which it writes itself. An experiment starts without "
                    "that file, but after an approval the node would find the old one. Let it not load its own output."
                )
    return ""


def spread_of(terms: StudyTerms, control: Control | None) -> float:
    """Return the standard deviation of the baseline's score from fit to fit; 0 unless its code is random."""
    if control is None or control.outcome != "random":
        return 0.0
    return stdev([terms.baseline.mean, *control.scores])


def describe_control(study: StudyState) -> str:
    """Return the finding of a study's control, under its heading if it has one."""
    heading = study.terms.subject.words.control
    finding = control_finding(study)
    return f"{heading}: {finding}" if heading else sentence(finding)


def control_finding(study: StudyState) -> str:
    """Return what a study's control has found so far, and what to do about it."""
    terms, control = study.terms, study.control
    if control is None and study.ended and not study.proposing:
        return "the study ended before the unchanged code had run in an experiment."
    if control is None:
        return "the unchanged code is still running in an experiment. The board will show its finding."
    if control.outcome == "random":
        return _describe_random(terms, control)
    if control.outcome == "changed":
        return f"{describe_change(terms, control)} The verdict of this study will be unchecked."
    if control.answers_vary:
        run, sandbox = rounded_pair(terms.baseline.mean, control.scores[-1], None)
        return (
            f"the model's answers vary, but the code does not. Unchanged, it scored {run} and {sandbox}. "
            "The interval allows for that, so the old and the new code each run only once."
        )
    text = "the unchanged code gives the run's results again in an experiment."
    if control.denied:
        explanation = sentence(explain_denials(control.denied, terms.sandbox))
        text += f" A denial had no effect, but new code that names the same will be unchecked. {explanation}"
    return text


def describe_change(terms: StudyTerms, control: Control) -> str:
    """Return how the sandbox changes the unchanged code, and the fix."""
    failure, again = control.record.failure, "Open the study again once that is fixed."
    if failure is not None:
        where = terms.subject.node_name(control.record.node, otherwise=terms.subject.words.whole)
        seen = f"the unchanged code fails in an experiment, in {where}: {str(failure).rstrip('.')}."
        if failure.kind == "TimeoutError":
            return f"{seen} Open the study again with a timeout= that {terms.subject.words.baseline} fits in."
    else:
        run, sandbox = rounded_pair(terms.baseline.mean, control.scores[0], None)
        where = terms.subject.node_name(control.node, otherwise="code")
        scores = f"{terms.label} is {run} in the run, and {sandbox} there"
        seen = f"the unchanged {where} gives another result in an experiment; {scores}."
    if control.denied:
        explanation = explain_denials(control.denied, terms.sandbox)
        return f"{seen} {again}" if explanation in seen else f"{seen} {sentence(explanation)} {again}"
    if failure is not None:
        return f"{seen} {again}"
    causes = "a result that was set by hand, a file that has changed, the number of threads, or the order of a set"
    return f"{seen} The lab saw no denial, so look for {causes}. {again}"


def _describe_random(terms: StudyTerms, control: Control) -> str:
    """Tells the user that the unchanged code scores differently in each fit, and what follows for the verdict."""
    spread = spread_of(terms, control)
    scores = listed([rounded(score, spread) for score in (terms.baseline.mean, *control.scores)])
    what = terms.subject.node_name(control.node, otherwise="its result")
    text = f"the code is random, as {what} differs from fit to fit. Unchanged, it scored {scores}"
    text += f", so a score varies by about ±{rounded(spread, spread)}." if spread else "."
    if terms.repeats == 1:
        return f"{text} With repeats=1 the verdict is unchecked: seed the code, or pass repeats=5."
    text += f" The verdict will rest on {terms.repeats} fresh fits of each side."
    if terms.calls.row_callers:
        return f"{text} The model's answers do not explain it, so one pass would do if you seed the code."
    return text


def sentence(text: str) -> str:
    """Return a clause as a sentence."""
    return f"{text[:1].upper()}{text[1:].rstrip('.')}."
