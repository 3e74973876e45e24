"""Finds the earlier studies of a file, continues the one that is unfinished, or takes its change over."""

from __future__ import annotations

import itertools
import re
from collections.abc import Collection
from pathlib import Path

from hexdag_lab.agents import Agent
from hexdag_lab.core.base.errors import AlreadyDecided, Refused
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import dollars, listed
from hexdag_lab.core.dag.cells import CELLS, is_notebook
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.dag.regions import changed_regions, edited_regions, region_name
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.judge.file_changes.pulling.region_merge import carry_over
from hexdag_lab.judge.plain_files.rows.units import names_metric
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.run_all import options_digest
from hexdag_lab.lab import Lab, Study
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.notebook.own_run import run_name
from hexdag_lab.lab.run_index import RunRow
from hexdag_lab.lab.source_check import (
    begins_with,
    changed_sources,
    has_module_text,
    has_same_code,
    plan_of,
    present_path,
)

from .cluster import check_cluster
from .options import StudyOptions

NEW_STUDY = "pass --again (again=True in Python) to start a new study"


def free_run_id(lab: Lab, file: str) -> str:
    """Return the id for a file's next run: its name, with a number from the second on."""
    taken = {row.id for row in lab.runs()}
    name = _first_run_id(file)
    names = itertools.chain([name], (f"{name}-{number}" for number in itertools.count(2)))
    return next(candidate for candidate in names if candidate not in taken)


def _first_run_id(file: str) -> str:
    return run_name(file).lstrip("-_.") or "notebook"


def studies_of_file(lab: Lab, path: str) -> list[Study]:
    """Return the studies of a file, oldest first."""
    site = connection_of(lab).site
    studies: list[Study] = []
    for row in sorted(lab.runs(), key=lambda row: row.started):
        run = lab.open_run(row.id) if _may_be_of_file(row, path) else None
        if run is not None and _is_of_file(run.view.state, Path(path), site):
            studies += run.studies
    return studies


def _may_be_of_file(row: RunRow, path: str) -> bool:
    name = _first_run_id(Path(path).name)
    return re.fullmatch(rf"{re.escape(name)}(-\d+)?", row.id) is not None


def _is_of_file(state: RunState, path: Path, site: LabLocation) -> bool:
    plan = plan_of(state)
    if plan is None:
        return False
    present = present_path(plan, site)
    # A study of 0.3 knows only an absolute path, so its code has to tell that the file is the one that has moved.
    return present == path or (not present.exists() and bool(has_same_code(state, plan, path)))


def outdated_by(study: Study, request: FileRequest) -> str:
    """Say how the data or the code behind a study's score has changed, and how to measure again; else ""."""
    return changed_sources(study.run.view.state, connection_of(study.lab).site, Path(request.path))


def take_over_from_last(lab: Lab, study: Study, hide_columns: Collection[str] = ()) -> str:
    """End the study of the same file before this one, and submit its proposed change here.

    Return a sentence if that change no longer fits; else ""."""
    assert study.plan is not None
    earlier = [other for other in studies_of_file(lab, study.plan.path) if other.id != study.id]
    if not earlier:
        return ""
    last = earlier[-1]
    proposal = last.proposal
    if last.open or (proposal is not None and not proposal.terminal):
        last = lab.attach(last.run.id).studies[-1]
    if last.open:
        last.stop()
    elif last.proposal is not None and not last.proposal.terminal:
        last.proposal.withdraw()
    if proposal is None or proposal.evidence is None:
        return ""
    proposed = last.experiment(proposal.evidence.experiment)
    if study.plan.keep_model and last.terms.subject.replaces_model(last.baseline.dag, proposed.dag):
        return f"The change of {proposal.id} is not measured again, because it replaces your model."
    hidden = {column.name for column in study.plan.columns if column.role == "hidden"}
    hidden -= set(hide_columns)  # the user hides one to see what the change is worth without it
    if used := [name for name in proposal.evidence.new_columns if name in hidden]:
        return f"The change of {proposal.id} is not measured again, because it uses {listed(used)}."
    changed = edited_regions(last.baseline.dag.nodes[CELLS], proposed.dag.nodes[CELLS])
    cells, files, conflicts = carry_over(changed, study.cells, study.files)
    if conflicts:
        where = region_name(study.plan.file, conflicts[0], last.plan.cell_names.prompts if last.plan else ())
        return f"The change of {proposal.id} is not measured again, because {where} has other code now."
    if cells or files:
        try:
            study.submit_again(proposed, cells, files, proposal.title, proposal.evidence.authors)
        except AlreadyDecided:  # the agents of a service start at once
            return f"The change of {proposal.id} is not measured again, because the agents have used all experiments."
    return ""


def unfinished_study(lab: Lab, request: FileRequest, options: StudyOptions) -> Study | None:
    """Continue and return a file's study that is open, or whose proposal waits for its vote or its pull."""
    studies = studies_of_file(lab, request.path)
    if not studies or not _is_unfinished(study := studies[-1], request):
        return None
    plan = study.plan
    assert plan is not None
    is_other_cell = request.cell not in (None, plan.cell) and is_notebook(plan.file)
    is_other_range = request.cells not in (None, plan.may_change) and is_notebook(plan.file)
    if is_other_cell or is_other_range or not names_metric(request.metric, plan.metric):
        text = f"{plan.file} has the study {study.id}, of {plan.metric} and {plan.changeable_on_screen}"
        raise Refused(text, rule="study", fix=f"leave out the score and the cells to continue it, or {NEW_STUDY}")
    if options_digest(request) not in ("", plan.request.options):
        text = f"{plan.file} has the study {study.id}, with other arguments, changeable files or columns"
        raise Refused(text, rule="study", fix=f"leave them out to continue it, or {NEW_STUDY}")
    if options.keep_model and not plan.keep_model:
        text = f"{plan.file} has the study {study.id}, whose agents may replace your model"
        raise Refused(text, rule="study", fix=f"to keep it, {NEW_STUDY}")
    if options.change_inputs and plan.keep_inputs:
        text = f"{plan.file} has the study {study.id}, whose agents keep the inputs of your model"
        raise Refused(text, rule="study", fix=f"to let them add features, {NEW_STUDY}")
    if study.open and plan.prompt is not None and options.cost is not None and options.cost < plan.prompt.limit:
        text = f"{plan.file} has the study {study.id}, which may spend {dollars(plan.prompt.limit)}"
        raise Refused(text, rule="study", fix=f"leave out the cost to continue it, or {NEW_STUDY}")
    if study.open:
        for finding in check_cluster(lab, plan):
            if plan.with_findings(finding) != plan:  # the workers are others than at its start
                print(safe_line(str(finding)))
    for agent in options.team(lab.agents, plan):
        if isinstance(agent, Agent) and agent.id in study.terms.agents and agent.id not in lab.agents:
            lab.add_agent(agent)
    study = lab.attach(study.run.id).studies[-1]
    study.adopt_answers()
    return study


def _is_unfinished(study: Study, request: FileRequest) -> bool:
    if study.state is None or not study.feed.state.resting:
        return True
    proposal = study.proposal
    if proposal is None or not proposal.terminal:
        return proposal is not None
    return proposal.state is ProposalState.APPLIED and not _is_edited(study, request)


def _is_edited(study: Study, request: FileRequest) -> bool:
    """Whether the file or a module differs from the study's baseline, down to the last changeable cell."""
    plan, source = study.plan, request.file
    assert plan is not None
    if not all(has_module_text(Path(request.path), module, text) for module, text in study.files.items()):
        return True
    above = source.above(plan.may_change[0]).text().splitlines()
    stored = plan.context.above.splitlines()
    if study.cells and not (len(above) == len(stored) and begins_with(above, stored)):
        return True
    if is_notebook(plan.file):
        return any(source.texts.get(number) != text for number, text in study.baseline.cells.items())
    script = re.sub(r"\r\n?", "\n", source.texts[1])
    lines = lines_of(script)
    if any(not "".join(lines[number - 1 :]).startswith(text) for number, text in study.cells.items()):
        return True
    # A pull may only have added lines to the end of the last block.
    approved = changed_regions(study.baseline.dag.nodes[CELLS], study.run.view.dag.nodes[CELLS])
    return any(new in script and new not in old for old, new in approved.values())


def continuing(study: Study, request: FileRequest) -> str:
    """Return a sentence on a study that is continued."""
    text = f"This continues study {study.id} ({study.status})."
    if outdated := outdated_by(study, request):
        return f"{text} It is outdated: {outdated}"
    if not _is_edited(study, request):
        return text
    return (
        f"{text} {request.file.name} was edited since, and the study still measures the old code. "
        "To start anew, add --again (again=True)."
    )
