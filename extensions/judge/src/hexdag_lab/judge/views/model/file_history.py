"""The versions of a file as rows, and the diff of two of them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.cells import Prompts, is_notebook, place
from hexdag_lab.core.dag.code.display.text_diff import Differ
from hexdag_lab.core.evidence.cost_text import cost_line
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.row_text import count_line
from hexdag_lab.judge.file_changes.history.code import FileCode, is_same_version, settings_texts
from hexdag_lab.judge.file_changes.history.diffs import pair_cells, user_cells_of
from hexdag_lab.judge.file_changes.history.text import (
    failed_check_of,
    is_fix,
    outcome_of,
    rows_of_scores,
    scored_on_other_rows,
)
from hexdag_lab.judge.file_changes.history.version import FileVersion
from hexdag_lab.judge.plain_files.reporting.edit_text import EditText
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.evidence import metric_name
from hexdag_lab.views.model.file_data import FileVersionRow, PlottedScore
from hexdag_lab.views.model.review_data import DiffData
from hexdag_lab.views.model.shown_diff import shown

MAX_TITLE_LENGTH = 160
MAX_WHY_LENGTH = 400
OF_STUDY = "The verdict is that of the study that has proposed it."
ONLY_SECRETS = "Only a secret differs, which is not shown."


def version_rows(versions: Sequence[FileVersion]) -> list[FileVersionRow]:
    """Return a row for each version, the oldest first. No code is read for that."""
    comparisons = {version: version.comparison for version in versions}
    # A version that was never checked itself may have been found out as the base of a later one.
    found_later = {later.version: later.mistake_of_base for later in comparisons.values() if later and later.removed}
    on_other_rows = scored_on_other_rows(versions)
    rows = []
    for version, comparison in comparisons.items():
        mistake = version.score.mistake or found_later.get(version.number, "")
        why = [mistake] if mistake else [*_explain_verdict(version, comparison), failed_check_of(version, versions)]
        why.append(_describe_pass(version, comparison))
        rows.append(_row(version, why, is_untrue=bool(mistake), is_of_other_rows=version.number in on_other_rows))
    _join_comparable(list(comparisons), rows)
    return rows


def _row(version: FileVersion, why: list[str], *, is_untrue: bool, is_of_other_rows: bool) -> FileVersionRow:
    return {
        "number": version.number,
        "at": version.at,
        "by": wording.clean(version.by, 80),
        "title": wording.clean(version.title, MAX_TITLE_LENGTH),
        "score": _score(version, is_untrue=is_untrue, is_of_other_rows=is_of_other_rows),
        "verdict": "" if is_fix(version) else version.verdict or "",
        "outcome": outcome_of(version),
        "is_rejected": version.keep is False and not version.is_accepted,
        "why": [wording.clean(text, MAX_WHY_LENGTH) for text in why if text],
    }


def _explain_verdict(version: FileVersion, comparison: BaseComparison | None) -> list[str]:
    if version.verdict is None:
        return []
    if comparison is None:
        of_proposals = [score for score in version.scores if score.is_of_proposal]
        return [of_proposals[-1].why or OF_STUDY] if of_proposals else []
    if comparison.mistake_of_base:
        return [f"It removes a mistake, so the score of {comparison.base} was untrue."]
    if comparison.removed:
        return ["It removes a mistake."]
    edit = EditText(comparison)
    if edit.verdict == "unchecked" or not edit.change:  # the two scores may be of other rows
        return [edit.why]
    if comparison.keep_reason in (None, "better", "worse"):  # the verdict says it
        return [f"Against {comparison.base}: {edit.change}", edit.why]
    return [f"Against {comparison.base}: {edit.change}; {edit.reason}"]


def _describe_pass(version: FileVersion, comparison: BaseComparison | None) -> str:
    changes = None if comparison is None else comparison.evidence.row_changes
    if changes is None or not changes.compared:
        return cost_line(version.cost)
    return " · ".join(filter(None, (count_line(changes), cost_line(changes.after))))


def _score(version: FileVersion, *, is_untrue: bool, is_of_other_rows: bool) -> PlottedScore | None:
    score = version.score
    if score.value is None:
        return None
    return {
        "metric": safe_line(metric_name(score.metric)),
        "best": score.best,
        "value": score.value,
        "text": rounded_as_printed(score.value),
        "is_untrue": is_untrue,
        "is_of_other_rows": is_of_other_rows,
        "test_rows": score.test_rows,
        "follows": None,
    }


def _join_comparable(versions: Sequence[FileVersion], rows: Sequence[FileVersionRow]) -> None:
    """Let each true score follow the last true one that was not rejected, if the two can be compared."""
    last: FileVersion | None = None
    test_rows = rows_of_scores(versions)
    for version, row in zip(versions, rows, strict=True):
        score = row["score"]
        if score is None or score["is_untrue"]:
            continue
        score["test_rows"] = test_rows.get(version.number, "")
        if last is not None and _are_comparable(last, version, test_rows):
            score["follows"] = last.number
        if not row["is_rejected"]:
            last = version


def _are_comparable(earlier: FileVersion, later: FileVersion, test_rows: Mapping[int, str]) -> bool:
    """Whether two versions were scored with one metric on the same test rows."""
    before, after = earlier.score, later.score
    if before.metric != after.metric:
        return False
    if earlier.number in test_rows and later.number in test_rows:
        return test_rows[earlier.number] == test_rows[later.number]
    if after.verdict in (None, "unchecked"):
        return False
    if after.base == earlier.number:
        return True
    # A study does not name its test rows, but has scored its baseline and its proposal on the same.
    return after.is_of_proposal and not set(earlier.runs).isdisjoint(later.runs)


def present_prompts(code: FileCode, present: FileCode | None) -> Prompts:
    """Return the numbers now shown beside the cells of an earlier version. A cell that is gone has none."""
    if present is None:
        return code.prompts
    now = dict(present.prompts)
    pairs = pair_cells(user_cells_of(code.cells), user_cells_of(present.cells))
    return tuple((old, now[new]) for old, new in pairs if old is not None and new in now)


def renumber_findings(findings: Iterable[Finding], code: FileCode, present: FileCode | None) -> list[Finding]:
    """Return the findings of a version, with the numbers that the user sees now beside their cells."""
    prompts = dict(present_prompts(code, present))
    return [
        finding if finding.cell is None else replace(finding, prompt=prompts.get(finding.cell)) for finding in findings
    ]


def code_diff(old: FileCode | None, new: FileCode, labels: tuple[str, str], present: FileCode | None) -> DiffData:
    """Return the diff of two versions, without secrets. Its cells have the numbers that they have in `present`."""
    before = new._replace(cells={}, modules={}) if old is None else old.masked()
    after = new.masked()
    differ = Differ(labels, lambda name, value: True)
    name = safe_line(new.path.name)
    if is_notebook(name):
        for title, was, now in _cell_texts(before, after, present_prompts(new, present)):
            differ.section(f"{name}, {title}", was, now)
    else:
        differ.section(name, before.cells.get(1, "").rstrip(), after.cells.get(1, "").rstrip())
    for module, text in after.modules.items():
        if module in before.modules or not before.is_partial:  # a study has kept only those that it could change
            differ.section(safe_line(module), before.modules.get(module, "").rstrip(), text.rstrip())
    for file, (was, now) in settings_texts(old and before, after).items():
        differ.section(safe_line(file), was.rstrip(), now.rstrip())
    if old is not None and not differ.result().text and not is_same_version(old, new):
        differ.unseen.append(ONLY_SECRETS)
    return shown(differ.result()).as_data()


def _cell_texts(old: FileCode, new: FileCode, prompts: Prompts) -> Iterator[tuple[str, str, str]]:
    before = user_cells_of(old.cells)
    after = user_cells_of(new.cells)
    for was, now in pair_cells(before, after):
        title = "a removed cell" if now is None else place(new.path.name, now, prompts=prompts)
        yield title, before.get(was or 0, "").rstrip(), after.get(now or 0, "").rstrip()
