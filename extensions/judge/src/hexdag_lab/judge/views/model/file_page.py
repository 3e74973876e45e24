"""The page of a file, besides its history: the latest answer, the user's cells, and what its runs have."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.file_check import FileCheck, MainScore
from hexdag_lab.core.evidence.finding import first_mistake, is_only_for_study, worst_first
from hexdag_lab.core.evidence.text import verdict_line
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import evidence_now
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.file_changes.history.code import FileCode, is_same_version
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.version import FileVersion
from hexdag_lab.judge.plain_files.reporting.edit_text import EditText
from hexdag_lab.judge.plain_files.reporting.report_text import ReportText, spell_advice
from hexdag_lab.judge.plain_files.source.edits import changed_cells
from hexdag_lab.judge.plain_files.source.waves.marks import MarkedCells, mark_cells
from hexdag_lab.lab import Study
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.changed_lines import changed_lines
from hexdag_lab.views.model.decision import heading
from hexdag_lab.views.model.evidence import findings_data, metric_name
from hexdag_lab.views.model.file_data import CheckAnswer, EditChoices, FileStudy, OpenProposal
from hexdag_lab.views.model.review_data import ChangedLines

from .edit_card import card_of_edit
from .file_history import code_diff, present_prompts, renumber_findings
from .report_cell import counts_with_notes, with_spoken_metrics

_ENDINGS = {ProposalState.APPLIED: "Approved", ProposalState.OPEN: "Waits for a decision"}


def check_answer(history: FileHistory, present: FileCode | None, plans: Mapping[str, FilePlan]) -> CheckAnswer | None:
    """Return what was last found in a file; None if nothing has checked it. `plans` are those of its runs."""
    for version in [*_checked_twins(history), *reversed(history)]:
        studied = [plans[run] for run in version.runs if run in plans]
        if (check := version.check) is not None:
            return _answer(version, _text_of_check(version, check, history.path.name), history, present)
        # The version that a pull has made has the run too, but its plan is about the code before.
        if studied and any(not score.is_of_proposal and score.value is not None for score in version.scores):
            return _answer_of_plan(version, studied[-1], history, present)
    return None


def _checked_twins(history: FileHistory) -> list[FileVersion]:
    """Return the checked versions with the code of the latest one, the latest first. A restore records no check."""
    code = history[-1].stored_code if history else None
    if code is None or history[-1].check is not None:
        return []
    # The scores are compared first, because code and checks have to be read from the store.
    value = history[-1].value
    alike = (version for version in reversed(history) if value is not None and version.value == value)
    return [twin for twin in alike if twin.check and twin.stored_code and is_same_version(twin.stored_code, code)]


def _text_of_check(version: FileVersion, check: FileCheck, name: str) -> ReportText:
    edit = None
    if check.comparison is not None:
        subject = f"v{version.number}"  # its reader need not be its author
        edit = EditText(check.comparison, version.number, subject, is_accepted=version.is_accepted)
    return with_spoken_metrics(ReportText(name, check.score, check.findings, (), (), check.silenced, edit))


def _answer_of_plan(
    version: FileVersion, plan: FilePlan, history: FileHistory, present: FileCode | None
) -> CheckAnswer:
    """Build a check's answer from a study's plan."""
    # The first study of a file records no check. One of an earlier release has not run today's checks.
    score = MainScore(metric_name(plan.metric), plan.value, plan.best, plan.model_name, plan.label, plan.test_rows)
    findings = worst_first(finding for finding in plan.findings if not is_only_for_study(finding))
    answer = _answer(version, ReportText(plan.file, score, findings, (), (), 0), history, present)
    if not first_mistake(findings, plan.value):
        value = rounded_as_printed(plan.value)
        answer["headline"] = safe_line(f"{score.metric} {value} on {score.rows:,} test rows, when its study began")
    return answer


def _answer(version: FileVersion, text: ReportText, history: FileHistory, present: FileCode | None) -> CheckAnswer:
    """The latest check's answer, with its findings moved to the lines of the `present` code."""
    findings = [*text.findings, *text.findings_of_edit]
    is_present = version is history[-1]
    if (code := version.stored_code) is not None and present is not None:
        findings = renumber_findings(findings, code, present)
        is_present = is_same_version(code, present)
    shown = findings_data(findings)
    for finding, data in zip(findings, shown, strict=True):
        data["fix"] = f"{finding.spell_worth()} {spell_advice(finding, 'python')}".strip()
    choices: EditChoices | None = None
    if text.edit is not None and is_present and version is history[-1]:
        choices = {"go_back_to": text.edit.go_back_to, "accept": text.edit.to_accept}
    return {
        "card": card_of_edit(text, _changes_from_base(text, version, history, present), with_texts=True),
        "choices": choices,
        "headline": text.headline,
        "subject": text.about,
        "remark": "" if is_present else f"This is about v{version.number}. The code has changed since.",
        "why": [line for line in (text.cost, *text.notes("python"), text.price_advice) if line],
        "findings": shown,
        "counts": counts_with_notes(text),
    }


def _changes_from_base(
    text: ReportText, version: FileVersion, history: FileHistory, present: FileCode | None
) -> ChangedLines | None:
    number = None if text.edit is None else text.edit.comparison.version
    base = None if number is None else history.version(number).stored_code
    if base is None or version.stored_code is None:
        return None
    diff = code_diff(base, version.stored_code, ("before", "after"), present)
    return changed_lines(diff["source"] or (), safe_line(history.path.name))


def present_cells(history: FileHistory, present: FileCode | None) -> tuple[MarkedCells, str] | None:
    """Return the user's cells as they are now, and how they relate to the history; None if there is no code at all."""
    latest = history[-1] if history else None
    known = None if latest is None else latest.stored_code
    if latest is None or known is None:
        return None if present is None else (_mark_code(present), "Not checked yet")
    if present is not None and not is_same_version(known, present):
        return _mark_code(present, base=known), f"Edited since v{latest.number}, and not checked yet"
    state = f"The code of v{latest.number}"
    if present is None:
        state += "; the file cannot be read on this machine"
    checked = next(iter(_checked_twins(history)), latest)
    check = checked.check
    code = present or known
    if check is not None and code.cells != checked.code.cells:  # a comment may have moved the lines of its findings
        code = checked.code._replace(prompts=present_prompts(checked.code, present))
    base = history[-2].stored_code if len(history) > 1 else None
    return _mark_code(code, base=base, check=check), state


def _mark_code(code: FileCode, *, base: FileCode | None = None, check: FileCheck | None = None) -> MarkedCells:
    changed = () if base is None or base.is_partial else changed_cells(base, code)
    return mark_cells(code.path, code.masked().cells, code.prompts, check, changed)


def open_proposals(state: RunState, viewer: str) -> Iterator[OpenProposal]:
    """Yield the proposals of one of its runs that wait."""
    for proposal in state.open_proposals():
        needed = needed_for(state, proposal, viewer)
        yield {
            "id": proposal.id,
            "heading": heading(state, proposal),
            "outcome": _outcome(state, proposal),
            "waits": f"Waits for {needed.words(viewer)}" if needed.names else "",
        }


def _outcome(state: RunState, proposal: Proposal) -> str:
    if proposal.fix is not None:
        return replace(proposal.fix, metric=metric_name(proposal.fix.metric)).score_line
    evidence = evidence_now(state, proposal)
    return "" if evidence is None else safe_line(verdict_line(evidence))


def study_rows(state: RunState, studies: Sequence[Study]) -> Iterator[FileStudy]:
    """Yield the studies of one of its runs, the latest first."""
    for study in reversed(studies):
        if (own := study.state) is None:
            continue
        proposal = state.proposals.get(own.proposed[-1][1]) if own.proposed else None
        if proposal is None:
            outcome = "It has made no proposal." if own.ended else "It has made no proposal yet."
        else:
            ending = _ENDINGS.get(proposal.state, proposal.state.value.capitalize())
            outcome = f"{heading(state, proposal)}. {_outcome(state, proposal)}. {ending}."
        yield {
            "id": study.id,
            "started": own.opened_at,
            "use": own.terms.describe_use(own.used),
            "outcome": wording.clean(outcome, 300),
            "is_open": not own.ended,
            "proposal": "" if proposal is None else proposal.id,
        }
