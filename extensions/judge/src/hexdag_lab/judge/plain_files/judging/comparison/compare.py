"""Compares the user's file with its base, and with the first version of its series."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.evidence.verdict_rule import FIRST_USES
from hexdag_lab.judge.file_changes.history.settings import UNKNOWN, FileSettings
from hexdag_lab.judge.plain_files.judging.first_stage import CheckedFile, PlannedFile, Reporter
from hexdag_lab.judge.plain_files.judging.version_runs.process import FirstScore, VersionJob, is_filtered_by_label
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import Stage
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode

from .base import NO_SERIES, Compared, EarlierChecks, Series
from .edit import EditComparison
from .kept_results import KeptResults
from .probed_edit import is_of_probe
from .total import compare_with_first
from .version_pair import PairedVersions, PresentVersion
from .version_results import VersionResults


class _JudgedEdit(NamedTuple):
    """The comparison with one base.

    Attributes:
        is_behind_mistake: See `EditComparison`.
    """

    comparison: BaseComparison
    has_same_evaluation: bool | None
    is_behind_mistake: bool


def compare(
    checked: CheckedFile,
    base: BaseCode | None,
    earlier: EarlierChecks,
    *,
    series: Series = NO_SERIES,
    modules: Mapping[str, str] | None = None,
    settings: FileSettings = UNKNOWN,
    report: Reporter | None = None,
) -> Compared:
    """Compare a file that has just run with a base. Whatever keeps it from a verdict makes that "unchecked".

    Args:
        checked: The file. It must not be closed yet, and with a base, `check_file` must know that it `will_rerun`.
        base: None if there is none. Then this only identifies the test rows, and leaves their predictions.
        earlier: The history of the file.
        series: Its accepted versions, which come before `base`.
        modules: The user's modules, as the history has them; by default those that the run has imported.
        settings: Those that the run has read.
        report: Gets the progress.
    """
    file = checked.request.file
    code = BaseCode(file.name, file.texts, {**(modules or {}), **checked.result.inputs.modules}, file.prompts)
    kept = KeptResults(checked, earlier, settings)
    first = _with_earlier_results(checked, code, kept)
    kept.keep(code, first.scored.metric.name, first.scored)
    uses = earlier.uses_of(first.use.test_rows, first.use.baseline)
    if base is None:
        return Compared(None, uses, kept.new)

    assert checked.reruns is not None
    job = VersionJob(first.scored.metric.name, first.call if checked.request.cell else "", first.draws)
    with ExitStack() as stack:
        present = PresentVersion(
            checked=checked,
            first=first,
            results=VersionResults(code, job._replace(known=first.scored), checked.reruns, stack),
            reruns=checked.reruns,
            kept=kept,
            uses=max(FIRST_USES, uses.count),
            uses_of=earlier.uses_of,
            is_return=series.returns_to is not None,
            report=report or (lambda step: None),
        )
        edit = _compare_with_fitting_base(present, series.accepted, base)
        comparison = edit.comparison
        total = None
        if comparison.evidence.verdict != "unchecked":
            total = compare_with_first(present, series.starts_for(comparison.version), comparison)
    comparison = replace(comparison, total=total, returns_to=series.returns_to)
    return Compared(comparison, uses, kept.new, edit.has_same_evaluation)


def _compare_with_fitting_base(
    present: PresentVersion, accepted: Iterable[BaseCode], fallback: BaseCode
) -> _JudgedEdit:
    """Compare with the first accepted version that has the file's evaluation, and can give it an answer."""
    with_fallback = None
    for base in accepted:
        is_fallback = base.version == fallback.version
        with PairedVersions(present, base) as pair:
            if pair.has_same_evaluation() is False and not is_fallback:
                continue
            edit = _judge(pair)
        if edit.has_same_evaluation is not False and not edit.is_behind_mistake:
            return edit
        if is_fallback:  # so that it need not run again below
            with_fallback = edit
    if with_fallback is not None:
        return with_fallback
    with PairedVersions(present, fallback) as pair:
        return _judge(pair)


def _judge(pair: PairedVersions) -> _JudgedEdit:
    has_same_evaluation = pair.has_same_evaluation()
    edit = EditComparison(pair)
    comparison = edit.run()
    return _JudgedEdit(comparison, has_same_evaluation, edit.is_behind_mistake)


def _with_earlier_results(checked: CheckedFile, code: BaseCode, kept: KeptResults) -> FirstScore:
    """Return the score of the first run, with what further runs of the same code have shown."""
    first = checked.first_score
    assert first is not None
    is_table_probed = _is_table_probed(checked) and not first.reads_twice
    scored = first.scored._replace(failed=checked.failed, is_table_probed=is_table_probed)
    scored = scored._replace(is_filtered_by_label=is_filtered_by_label(checked.result.findings))
    if scored.is_table_probed and first.is_settled:  # as in most files, so it need not run again
        scored = scored._replace(stage=Stage.REPEATED)
    known = kept.get(code, scored.metric.name)
    if known is not None and known.stage >= scored.stage and known.has_same_predictions(scored):
        # The user has gone back to an earlier version, or only edited a comment.
        probe_findings = [finding for finding in known.failed if is_of_probe(finding)]
        scored = known._replace(failed=(*scored.failed, *probe_findings), code=scored.code)
    return first._replace(scored=scored)


def _is_table_probed(checked: CheckedFile) -> bool:
    """Whether the plan of its study has hidden the test labels in all that the file reads."""
    if not isinstance(checked.study, PlannedFile):
        return False
    plan = checked.study.plan
    return bool(plan.table) and not any(finding.state == "failed" for finding in plan.findings)
