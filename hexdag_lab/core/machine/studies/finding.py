"""What a study has found: the evidence of its proposal, and all that weakens it."""

from __future__ import annotations

from collections.abc import Sequence
from math import hypot, sqrt
from statistics import mean
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.evidence.evidence import Evidence, Gain, HoldoutVerdict, SimplerExperiment
from hexdag_lab.core.evidence.finding import Finding, caution, not_run, passed, worst_first
from hexdag_lab.core.evidence.row_changes import ChangedRow, CostOfPass, RowChanges, row_changes
from hexdag_lab.core.evidence.verdict_rule import MeasuredChange, rule_on, verdict_of
from hexdag_lab.core.machine.model_calls.passes import cost_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.experiment import BASELINE, ExperimentRecord
from hexdag_lab.core.runs.metrics import named_direction
from hexdag_lab.core.runs.sandbox import Measure

from .columns import columns_by_step
from .control import FIRST_RUN, describe_control, spread_of
from .evolve_studies import study_of
from .file_checks import file_checks, without_saved_model_pass
from .fits import ExperimentFit, Fits, compared_fits
from .holdout import holdout_direction
from .holdout_uses import confidence_of_proposal, count_uses, uses_for_rule
from .notes import notes_for_proposal
from .one_pass import passes_of
from .progress import progress
from .repeats import only_seeds
from .simplest import lines_of, simplest_within
from .state import StudyState

REASON = 300  #: characters of an experiment's reason in the evidence
MAX_LIBRARIES = 5  #: that a finding names
MUCH_WORSE = 0.1  #: the share by which another number must get worse to be pointed out


class _Ruling(NamedTuple):
    """A verdict with its reason. `cause` is the finding that the reason already tells."""

    verdict: HoldoutVerdict
    why: str
    cause: Finding | None = None


def evidence_of(state: RunState, chosen: ExperimentRecord, fits: Fits) -> Evidence:
    """Return the evidence for an experiment whose fits have ended."""
    study = study_of(state)
    terms, baseline = study.terms, fits.before[0] if fits.before else None
    assert chosen.score is not None
    verdict, why, cause = _verdict(state, chosen, fits)
    metrics = _metrics(study, chosen)
    holdout = terms.subject.holdout
    checks = file_checks(state, chosen)
    cuts = [finding for finding in terms.own_findings if finding.effect == "exposure"]
    cuts += checks.remarks
    cuts += [finding for finding in terms.file_findings if finding.weakens_evidence and finding != cause]
    # The study's own notes are about how it runs, and say nothing of its result.
    of_study = [finding for finding in terms.own_findings if finding.weakens_evidence]
    of_file = _without_superseded(terms.file_findings, checks.findings)
    return Evidence(
        study=terms.id,
        experiment=chosen.id,
        objective=terms.label,
        best=terms.best,
        before=terms.baseline.mean,
        after=chosen.score,
        tried=study.used,
        steps=_steps(state, chosen, checks.new_columns),
        is_best=chosen.score == study.experiments[study.best].score,
        holdout=terms.holdout_label,
        holdout_before=_mean(fits.before),
        holdout_after=_mean(fits.after),
        holdout_uses=count_uses(state, chosen),
        interval=fits.change.interval if fits.change else None,
        verdict=verdict,
        why=why,
        isolated=terms.isolated,
        confined=terms.sandbox is not None,
        cuts=tuple(map(str, cuts)),
        holdout_best=holdout_direction(state.dag, terms, baseline).best,
        confidence=confidence_of_proposal(state, chosen),
        looks=len(study.proposed) + 1,
        rows=(baseline.rows or baseline.count or 0) if baseline else 0,
        groups=baseline.groups if baseline else None,
        is_sequence=baseline is not None and baseline.count is not None,
        control=study.control.outcome if study.control else None,
        adoptable=fits.adoptable,
        random=fits.random or (study.control is not None and study.control.answers_vary),
        repeats=max(1, len(fits.before)),
        noise=_noise_of_lineage(study, chosen),
        metrics=FrozenDict(metrics),
        much_worse=much_worse_in(study, chosen),
        seconds=_seconds(study, chosen, fits, checks.cost),
        simpler=_simpler(state, chosen),
        notes=notes_for_proposal(study, chosen),
        new_columns=checks.new_columns,
        known_columns=study.known_columns,
        denied_columns=tuple(sorted(study.denied)),
        is_ordered=holdout.is_ordered,
        is_cross_validated=holdout.is_cross_validated,
        subject=terms.subject.kind,
        holds_without_duplicates=checks.holds_without_duplicates,
        predictions=checks.predictions,
        found=tuple(dict.fromkeys((*of_study, *checks.findings, *_check_libraries(study, chosen), *of_file))),
        row_changes=_row_changes(state, chosen, fits),
        is_one_pass=fits.is_one_pass,
        whole_file=None if terms.plan is None or checks.whole is None else (terms.plan.value, checks.whole),
    )


def _row_changes(state: RunState, chosen: ExperimentRecord, fits: Fits) -> RowChanges | None:
    """Return the holdout's changed rows without their texts, which stay out of the journal."""
    if not study_of(state).terms.calls.are_made:
        return None
    sides = compared_fits(state, chosen, is_one_pass=fits.is_one_pass, repeats=len(fits.before))
    before, after = (_cost_of_pass(state, fit) for fit in sides)
    if (recorded := study_of(state).terms.calls.recorded) is not None:  # the ledger lacks what a file has replayed
        before, after = recorded, file_checks(state, chosen).cost
    change = fits.change or Measure(0.0)
    rows = [ChangedRow(number, gain) for number, gain in change.gains]
    return row_changes(rows, change.rows or 0, before=before, after=after)


def _cost_of_pass(state: RunState, fit: ExperimentFit) -> CostOfPass | None:
    """Return what all nodes down to the objective and the holdout cost."""
    # The run's own calls are not in the study's ledger, but those of the control are.
    first = FIRST_RUN if fit.experiment.id == BASELINE or fit.progress.fit.startswith(FIRST_RUN) else ""
    terms = study_of(state).terms
    of_objective = passes_of(state, progress(state, fit.experiment, terms.objective, first))
    of_holdout = passes_of(state, fit.progress)
    return cost_of(state.ledger, (of_objective | of_holdout).values())


def _without_superseded(of_file: Sequence[Finding], of_change: Sequence[Finding]) -> list[Finding]:
    """The plan warns of what a change might get wrong, and the checks of the change now know."""
    answered = {finding.check for finding in of_change}
    standing = [finding for finding in of_file if not (finding.state == "warned" and finding.check in answered)]
    if any(finding.check == "saved_model" and finding.is_problem for finding in of_change):
        return without_saved_model_pass(standing)
    return standing


def _check_libraries(study: StudyState, chosen: ExperimentRecord) -> list[Finding]:
    plan = study.terms.plan
    if plan is None or not chosen.libraries:
        return []
    needs = f"The change needs {listed(chosen.libraries, most=MAX_LIBRARIES)}"
    if files := plan.project.requirement_files:
        text = f"{needs}, which is not in {' or '.join(files)}"
        return [caution("libraries", text, "add it there before the code runs elsewhere")]
    return [caution("libraries", f"{needs}, which your code did not use before", "install it wherever the code runs")]


def simplest_of(state: RunState) -> ExperimentRecord:
    """Return the experiment with the fewest changed lines within one standard error of the best."""
    study = study_of(state)
    return simplest_within(state, noise_of(study, study.experiments[study.best]))


def _simpler(state: RunState, chosen: ExperimentRecord) -> SimplerExperiment | None:
    simplest = simplest_of(state)
    lines = lines_of(state, simplest), lines_of(state, chosen)
    if simplest.id == BASELINE or simplest.score is None or lines[0] >= lines[1]:
        return None
    return SimplerExperiment(simplest.id, simplest.score, lines, simplest.seconds)


def _verdict(state: RunState, chosen: ExperimentRecord, fits: Fits) -> _Ruling:
    """Decides from the fits whether `chosen` beats the baseline. Returns the verdict with its reason."""
    if fits.change is None:
        return _Ruling("unchecked", fits.why, fits.leak)
    terms = study_of(state).terms
    holdout = terms.subject.holdout
    checks = file_checks(state, chosen)
    best = holdout_direction(state.dag, terms, fits.before[0]).best
    # Audits work out stored verdicts again, and in those of graphs and of 0.5 an unlucky seed is "worse".
    do_seeds_matter = holdout.uses is not None or verdict_of(best, fits.change.interval) == "better"
    change = MeasuredChange(
        best=best,
        baseline=fits.before[0],
        test=fits.change,
        folds=checks.folds,
        uses=uses_for_rule(state, chosen),
        only_seeds=do_seeds_matter and not holdout.is_in_code and only_seeds(state.dag, chosen.change),
        too_short=checks.unclear,
        is_ordered=holdout.is_ordered,
        is_of_file=holdout.is_managed,
    )
    ruling = rule_on(change)
    causes = (finding for finding in terms.file_findings if ruling.is_too_short and finding.check == "test_period")
    return _Ruling(ruling.verdict, ruling.why, next(causes, None))


def _mean(measures: Sequence[Measure]) -> float | None:
    return mean(measure.mean for measure in measures) if measures else None


def _steps(state: RunState, chosen: ExperimentRecord, new_columns: Sequence[str]) -> tuple[Gain, ...]:
    """The experiments that lead from the baseline to `chosen`, each with its author and its gain."""
    study = study_of(state)
    columns = columns_by_step(state, chosen, new_columns)
    steps, last = [], study.terms.baseline.mean
    for record in study.lineage(chosen.id):
        gain = None if record.score is None else study.terms.gain(last, record.score)
        noise = noise_of(study, record)
        *co_authors, by = study.earlier_authors_of(record) or (study.author_of(record),)
        reason = record.reason[:REASON]
        used = tuple(columns.get(record.id, ()))
        steps.append(Gain(record.id, by, reason, record.score, gain, noise, record.summary, used, tuple(co_authors)))
        last = last if record.score is None else record.score
    return tuple(steps)


def _metrics(study: StudyState, chosen: ExperimentRecord) -> dict[str, tuple[float, float]]:
    before = study.terms.baseline.metrics
    if not before and study.control is not None:  # the terms of 0.2 have none
        before = study.control.record.metrics
    return {name: (value, chosen.metrics[name]) for name, value in before.items() if name in chosen.metrics}


def much_worse_in(study: StudyState, record: ExperimentRecord) -> tuple[str, ...]:
    """Return the names of an experiment's other numbers that are much worse than the baseline's."""
    return tuple(name for name, values in _metrics(study, record).items() if _is_much_worse(study, name, *values))


def _is_much_worse(study: StudyState, name: str, before: float, after: float) -> bool:
    best = study.terms.baseline.directions.get(name) or named_direction(name)
    if best is None:
        return False
    loss = after - before if best == "min" else before - after
    return loss > MUCH_WORSE * abs(before)


def _seconds(study: StudyState, chosen: ExperimentRecord, fits: Fits, cost: CostOfPass | None) -> tuple[float, float]:
    """Return the run time of both sides. Both are those of the sandbox, unless a side has failed there."""
    if (recorded := study.terms.calls.recorded) is not None:  # there, the baseline has not waited for its model
        return (0.0, 0.0) if cost is None else (recorded.seconds, cost.seconds)
    before = study.experiments[BASELINE].seconds
    if study.control is not None and study.control.record.failure is None:
        before = study.control.record.seconds
    return before, chosen.seconds if fits.seconds is None else fits.seconds


def noise_of(study: StudyState, record: ExperimentRecord) -> float | None:
    """Return the standard error of an experiment's gain: that of the rows, and for random code that of both fits."""
    spread = spread_of(study.terms, study.control)
    if record.score is None or not record.parent or not spread:
        return record.noise
    return hypot(record.noise or 0.0, sqrt(2) * spread)


def _noise_of_lineage(study: StudyState, chosen: ExperimentRecord) -> float | None:
    noises = (noise_of(study, record) for record in study.lineage(chosen.id))
    return max((noise for noise in noises if noise is not None), default=None)


def findings_of(study: StudyState) -> tuple[Finding, ...]:
    """Return what the checks of a study have found so far."""
    return worst_first([*study.terms.findings, _check_control(study)])


def _check_control(study: StudyState) -> Finding:
    control = study.control
    if control is None:
        return not_run("control", describe_control(study))
    if control.outcome == "faithful" and not control.denied:
        return passed("control", describe_control(study))
    return caution("control", describe_control(study))


def warnings_of(study: StudyState) -> list[str]:
    """Return all that weakens a study's evidence, as far as it is known."""
    control = _check_control(study)
    return [*study.terms.weaknesses, *([str(control)] if control.is_problem else [])]
