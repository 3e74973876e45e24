"""What the cell of a check or a search says around the board and the review, in the words of the notebook's owner."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import dollars
from hexdag_lab.core.dag.cells import CELLS
from hexdag_lab.core.dag.regions import changed_regions, region_name
from hexdag_lab.core.evidence.finding import Finding, worst_first
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.requests import proposals_of
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.file_changes.pulling.pull import has_version
from hexdag_lab.judge.file_changes.pulling.region_merge import with_user_edits
from hexdag_lab.judge.file_changes.pulling.stale_prose import stale_prose
from hexdag_lab.judge.plain_files.cell_search import Search
from hexdag_lab.judge.views.model.without_gain import without_gain
from hexdag_lab.lab import Study
from hexdag_lab.views.model.evidence import findings_data, metric_name
from hexdag_lab.views.model.study_data import CellEdit, CellFixData, ChangeData, PlanData, StudyCellData

from .cell_waves import cell_waves_data
from .report_cell import report_data


def latest_proposal(study: Study) -> Proposal | None:
    """Return a study's latest proposal, without waiting for one that is on its way."""
    proposals = proposals_of(study.run.feed.state, study.id)
    return proposals[-1] if proposals else None


def study_cell(search: Search) -> StudyCellData:
    """Return the state of a search. While a study is being opened, the one before it is no longer shown."""
    study = search.shown_study
    plan = search.plan if study is None else study.plan
    report = search.shown_report
    proposal = None if study is None else latest_proposal(study)
    change = _no_change()
    if study is not None and proposal is not None:
        change = _change_data(search, study.run.feed.state, proposal)
    data: StudyCellData = {
        **change,  # type: ignore[typeddict-item]  # mypy expects the optional keys here
        "study": "" if study is None else study.id,
        "step": safe_line(search.step),
        "file": search.path.name if search.path else "",
        "is_here": search.is_here,
        "plan": None if plan is None else plan_data(plan),
        "findings": findings_data(findings_in_cell(search)),
        "is_over": study is not None and _is_over(study, proposal),
        "may_search": search.can_start and (proposal is None or proposal.terminal),
        "may_start": search.can_start,
        "is_earlier": search.is_earlier,
        "simpler": "",
        "report": None if report is None else report_data(report),
        "fix": _fix_data(search),
        "is_check": search.is_check,
        "is_waiting": search.is_waiting,
        "is_in_doubt": search.is_in_doubt,
        "without_gain": [] if study is None else without_gain(study),
    }
    if search.step and (answer := search.first_answer) is not None:
        data["first_answer"] = answer.headline(metric="" if answer.score is None else metric_name(answer.score.metric))
    if search.cells is not None:
        data["waves"] = cell_waves_data(search.cells, search.running_cell)
    elif report is not None:
        data["waves"] = cell_waves_data(report.cells)
    if proposal is not None and proposal.evidence and proposal.evidence.simpler and not proposal.terminal:
        data["simpler"] = proposal.evidence.simpler.experiment
    return data


def _is_over(study: Study, proposal: Proposal | None) -> bool:
    """Whether the cell shows the study as over."""
    # The card stays in the cell while a smaller proposal is measured, so that it can say if that fails.
    state = study.state
    if state is None or proposal is None or proposal.terminal:
        return study.feed.state.resting
    return study.feed.state.resting or (bool(state.ended) and state.proposed_before < len(state.proposed))


def find_change(search: Search, id_: str) -> tuple[RunState, Proposal] | None:
    """Return the fix if it has that id, and else the study's proposal, each with its run."""
    if search.fix is not None and search.fix.proposal.id == id_:
        run = search.fix.proposal.run_state
        return run, run.proposals[id_]
    if search.study is None or (proposal := latest_proposal(search.study)) is None:
        return None
    return search.study.run.feed.state, proposal


def merged_edits(search: Search, open_cells: Sequence[str], proposal: str = "") -> list[CellEdit]:
    """Return the approved edits of the cells, each with what the owner has typed into its cell since."""
    change = find_change(search, proposal)
    if change is None:
        return []
    edits: list[CellEdit] = []
    for edit in _change_data(search, *change)["edits"]:
        old, new = with_user_edits(edit["old"], edit["new"], open_cells)
        edits.append({**edit, "old": old, "new": new})
    return edits


def findings_in_cell(search: Search) -> tuple[Finding, ...]:
    """Return the findings of the call, and those of its study that no review in the cell shows."""
    study = search.shown_study
    if study is None:  # a report has those of the file
        return worst_first([*search.findings, *(search.first_findings if search.report is None else ())])
    findings = [finding for finding in study.findings if _is_news(finding)]
    if latest_proposal(study) is not None and study.feed.state.resting:
        findings = [finding for finding in findings if finding.check == "agents"]
    return worst_first([*search.findings, *findings])


def _is_news(finding: Finding) -> bool:
    """Whether a finding is worth showing, unlike a pause or a control that has not run."""
    # The cell goes on by itself after a restart, and the control is about to end.
    return finding.check != "pause" and (finding.check, finding.state) != ("control", "not_run")


def plan_data(plan: FilePlan) -> PlanData:
    """Return a plan as one line, with the rest for a fold."""
    basis = "in your cross-validation" if plan.is_cross_validated else f"on {plan.test_rows:,} test rows"
    may_change = f"{plan.changeable_on_screen} may change"
    if plan.prompt is not None:
        basis = f"on {plan.train_rows + plan.test_rows:,} rows"
        if plan.prompt.experiment.dollars:  # a button has started it, so its limit must not be behind a fold
            may_change += f", for at most {dollars(plan.prompt.limit)}"
    changeable = range(plan.may_change[0], plan.may_change[1] + 1)
    return {
        "score": f"{metric_name(plan.metric)} {plan.value_text} {basis}",
        "may_change": may_change,
        "headline": safe_line(plan.headline),
        "cells": [plan.cell_name(number) for number, _ in plan.cell_names.first_lines if number in changeable],
        "rows": [(heading, safe_line(text)) for heading, text in plan.rows()],
    }


def _fix_data(search: Search) -> CellFixData | None:
    """The data of the cell's fix, or None. An approved fix stays, for its Undo; any other goes with its report."""
    if search.fix is None:
        return None
    run = search.fix.proposal.run_state
    proposal = run.proposals[search.fix.proposal.id]
    is_of_report = search.fix.report is search.report and search.shown_study is None
    is_refused = proposal.terminal and proposal.state is not ProposalState.APPLIED
    if is_refused or not (is_of_report or proposal.terminal):
        return None
    return {**_change_data(search, run, proposal), "is_of_report": is_of_report}


def _no_change() -> ChangeData:
    return {
        "proposal": "",
        "is_applied": False,
        "edits": [],
        "modules": [],
        "are_files_written": False,
        "prose": [],
        "pull_notes": [],
    }


def _change_data(search: Search, run: RunState, proposal: Proposal) -> ChangeData:
    data = _no_change()
    data["proposal"] = proposal.id
    data["is_applied"] = proposal.state is ProposalState.APPLIED
    if search.path is None or not data["is_applied"]:  # code that is not approved cannot be taken
        return data
    changed = changed_regions(run.versions[proposal.base - 1].dag.nodes[CELLS], proposal.changeset.nodes[CELLS].new)
    cells: list[CellEdit] = []
    modules: list[CellEdit] = []
    for key, (old, new) in changed.items():
        if isinstance(key, int):
            cells.append({"name": _cell_name(search, proposal, key), "old": old, "new": new, "position": key})
        else:
            modules.append({"name": key, "old": old, "new": new})
    data["edits"] = cells
    data["modules"] = modules
    data["are_files_written"] = has_version(
        run, proposal.version or run.version, search.path, only_modules=search.is_here
    )
    data["prose"] = stale_prose(search.path, [old for old, _ in changed.values()], [new for _, new in changed.values()])
    return data


def _cell_name(search: Search, proposal: Proposal, number: int) -> str:
    assert search.path is not None
    if proposal.fix is not None:
        return region_name(search.path.name, number, proposal.fix.prompts)
    assert search.study is not None
    assert search.study.plan is not None
    return search.study.plan.cell_name(number)
