"""The report with which `improve` begins. If the user has edited the file, it has the verdict on that edit."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import replace

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.file_check import BaseComparison, finite
from hexdag_lab.core.studies.plan_parts import LastEdit
from hexdag_lab.judge.file_changes.histories import history_in_store
from hexdag_lab.judge.plain_files.judging.first_stage import PlannedFile, Reporter
from hexdag_lab.judge.plain_files.judging.versions import VersionJudge
from hexdag_lab.judge.plain_files.prompts.answer_table import AnswerTable
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.study.driver import Driver
from hexdag_lab.lab import Lab

from .report import Report


def check_before_study(
    driver: Driver, request: FileRequest, lab: Lab | None, progress: Reporter | None = None, *, store: str = ""
) -> Report:
    """Run and check a file once. Its study can go on until `report.checked` is closed. Raises `Refused` if it fails.

    Without a lab, or an earlier version in it, nothing is compared or recorded. Only the answers of language models
    are, in the `store` that a lab would have, so that they are never paid for twice."""
    if lab is None:
        answers = AnswerTable(history_in_store(store, request.path)) if store else None
        return Report(driver.check(request, answers=answers), None)
    judge = VersionJudge(request, lab, cost=driver.options.cost)
    if judge.base is None:
        return Report(driver.check(request, lab, answers=judge.answers), lab)
    judged = judge.earlier_result()
    with ExitStack() as stack:
        checked = stack.enter_context(driver.check(request, lab, will_rerun=judged is None, answers=judge.answers))
        if judged is None:
            judged = judge.judge(checked, is_final=False, report=progress)
        if isinstance(planned := checked.study, PlannedFile):
            planned.plan = replace(planned.plan, edit=_last_edit(judged.result.comparison))
        stack.pop_all()
    return Report(checked, lab, judged)


def _last_edit(comparison: BaseComparison | None) -> LastEdit | None:
    """Return the verdict and the two scores of a comparison, in the short form that a study shows."""
    if comparison is None:
        return None
    evidence = comparison.evidence
    needs_reason = evidence.verdict == "unchecked" and not comparison.removed
    return LastEdit(
        base=comparison.base,
        verdict=evidence.verdict,
        before=finite(evidence.holdout_before),
        after=finite(evidence.holdout_after),
        why=safe_line(evidence.why) if needs_reason else "",
        was_untrue=bool(comparison.mistake_of_base),
    )
