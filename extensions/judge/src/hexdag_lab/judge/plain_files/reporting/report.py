"""`Report`: what `hx.check` has found in a file."""

from __future__ import annotations

import json
import os
import shlex
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from math import isfinite
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.evidence import Evidence
from hexdag_lab.core.evidence.file_check import FileCheck, MainScore, finite
from hexdag_lab.core.evidence.file_history import VersionOrigin
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.core.evidence.fix_summary import FixSummary
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.runs.model_errors import ModelErrors
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.file_changes.history.diffs import unified_diff
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.version import FileVersion
from hexdag_lab.judge.plain_files.judging.first_stage import CheckedFile
from hexdag_lab.judge.plain_files.judging.summary import once_for_each_place, place_of, summarize
from hexdag_lab.judge.plain_files.judging.versions import JudgedVersion
from hexdag_lab.judge.plain_files.prompts.calls import list_calls
from hexdag_lab.judge.plain_files.source.edits import changed_cells
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.waves.marks import MarkedCells, mark_cells
from hexdag_lab.lab import Lab, ProposalHandle, Run
from hexdag_lab.lab.kernel import in_main_thread, public_names
from hexdag_lab.lab.tracebacks import short_refusals
from hexdag_lab.runtime.publish.call_list import CallList

from .changed_data import describe_new_rows
from .edit_text import EditText
from .rejected_edit import find_rejected_edit
from .report_text import ReportText

_SUBJECTS: dict[VersionOrigin, str] = {
    "edit": "Your edit",
    "pull": "The approved change",
    "undo": "The code after Undo",
    "restore": "The restored code",
}


class RunAgain(NamedTuple):
    """Stands in for the run of a file whose last result still holds. Only a fix needs it."""

    request: FileRequest
    run: Callable[[], CheckedFile]


class Report:
    """What `hx.check` has found in a notebook or script. Print it to read it.

    Example:
        >>> report = hx.check("churn.ipynb")
        >>> [(f.check, f.cell, f.line) for f in report.problems]
        [('refitted_on_test', 9, 3)]
    """

    def __init__(self, checked: CheckedFile | RunAgain, lab: Lab | None, judged: JudgedVersion | None = None) -> None:
        self._checked = checked
        self._lab = lab
        self._judged = judged
        self._is_unchanged = isinstance(checked, RunAgain)

    # -- what was found

    @property
    def findings(self) -> tuple[Finding, ...]:
        """What every check has found, the worst first."""
        return self.result.findings

    @property
    def problems(self) -> tuple[Finding, ...]:
        """The failed findings, and then the warned ones."""
        return tuple(finding for finding in self.findings if finding.is_problem)

    @property
    def label(self) -> str | None:
        """The column that the scored model predicts; None if it has no name."""
        return None if self.score is None else self.score.label or None

    @property
    def value(self) -> float | None:
        """The score as the file computes it; None if it computes none."""
        return None if self.score is None else finite(self.score.value)

    @property
    def interval(self) -> tuple[float, float] | None:
        """The 95 % interval of the score over its rows; None if it has none."""
        if self.score is None or self.score.interval is None:
            return None
        low, high = self.score.interval
        return (float(low), float(high)) if isfinite(low) and isfinite(high) else None

    @property
    def evidence(self) -> Evidence | None:
        """The comparison with an earlier version; None without one."""
        comparison = None if self._judged is None else self._judged.result.comparison
        return None if comparison is None else comparison.evidence

    @property
    def keep(self) -> bool | None:
        """Whether to keep the edit. None without a base, or if the edit is unchecked and no check newly fails."""
        comparison = None if self._judged is None else self._judged.result.comparison
        return None if comparison is None else comparison.keep

    @property
    def total(self) -> Evidence | None:
        """The comparison with the first accepted version that has this evaluation; None if that is the base."""
        comparison = None if self._judged is None else self._judged.result.comparison
        if comparison is None or comparison.total is None:
            return None
        return comparison.total.evidence

    @property
    def waves(self) -> list[list[int]]:
        """The positions of the notebook's cells, or the first lines of a script's blocks, wave by wave."""
        return [list(wave) for wave in self.cells.graph.waves]

    @property
    def calls(self) -> CallList:
        """The calls of language models that the file has made; none if an earlier result has spared its run."""
        heard = () if isinstance(self._checked, RunAgain) else self._checked.result.calls
        return list_calls(heard, Models() if self._lab is None else self._lab.models)

    # -- fixes

    @property
    def run(self) -> Run:
        """The run that has the file's fixes. Its `pull` writes the approved ones. The first use opens the lab."""
        from hexdag_lab.judge.plain_files.fixes.fix_run import (
            run_of_file,  # the fixes load pandas, and a kept report needs neither
        )

        return run_of_file(self._open_lab(), FileCode(Path(self.request.path), self.request.file.texts, {}))

    def propose(self, findings: Finding | Iterable[Finding] | None = None) -> ProposalHandle | None:
        """Propose the automatic fixes as one change. The fixed file runs first, in the sandbox.

        A fix may change the split or the metric, so the proposal has both scores and no verdict. The file changes
        only by `report.run.pull(file)`, after the approval.

        Args:
            findings: Those to fix. Defaults to all that have an automatic fix.

        Returns:
            The proposal; None if there is no automatic fix after which the file runs and the finding is gone.

        Raises:
            Refused: If this machine has no sandbox.

        Example:
            >>> p = report.propose()
            >>> p.vote("dana", "approve")
            >>> p.wait()
            >>> report.run.pull("churn.ipynb")
        """
        with short_refusals():
            fixed = self.checked.fix(self._select_fixable(findings))
        if fixed is None:
            return None
        file = self.request.file
        path = Path(self.request.path)
        old = FileCode(path, file.texts, {name: change.old for name, change in fixed.modules.items()})
        cells = {**file.texts, **{number: change.new for number, change in fixed.cells.items()}}
        new = FileCode(path, cells, {name: change.new for name, change in fixed.modules.items()})
        removed = set(map(place_of, fixed.findings))
        failed = (finding for finding in self.problems if finding.state == "failed")
        summary = FixSummary(
            title=fixed.title,
            findings=tuple(once_for_each_place(fixed.findings)),
            metric="" if fixed.before is None else fixed.before.metric,
            before=None if fixed.before is None else finite(fixed.before.value),
            after=None if fixed.after is None else finite(fixed.after.value),
            prompts=file.prompts,
            remaining=tuple(finding for finding in failed if place_of(finding) not in removed),
        )
        from hexdag_lab.judge.plain_files.fixes.fix_run import propose_fix

        return propose_fix(self._open_lab(), old, new, summary)

    def _select_fixable(self, findings: object) -> list[Finding] | None:
        """Return the fixable findings at the places of the given ones, since each place was reported only once."""
        if findings is None:
            return None
        given = list(findings) if isinstance(findings, Iterable) and not isinstance(findings, str) else [findings]
        places = set()
        for finding in given:
            if not isinstance(finding, Finding):
                raise TypeError(f"propose takes findings of this report, as in report.problems[:1], not {finding!r}")
            places.add(place_of(finding))
        return [finding for finding in self.checked.fixable if place_of(finding) in places]

    def _open_lab(self) -> Lab:
        # A process has one lab for a store, so one without workers would also serve later studies and graphs.
        return Lab() if self._lab is None else self._lab

    # -- for screens

    @property
    def checked(self) -> CheckedFile:
        """The file after its run. If an earlier result has spared that run, it happens now.

        :meta private:"""
        if isinstance(self._checked, RunAgain):
            self._checked = self._checked.run()
        return self._checked

    def in_lab(self, lab: Lab) -> Report:
        """Return the same report, whose fixes are proposed in another lab.

        :meta private:"""
        return Report(self._checked, lab, self._judged)

    @property
    def result(self) -> FileCheck:
        """All that it shows, as plain data. A run of a fix adds what a mistake is worth.

        :meta private:"""
        if self._judged is None:
            return summarize(self.checked)
        if isinstance(self._checked, RunAgain):
            return self._judged.result
        result = summarize(self._checked).with_saved_model(self._judged.result.saved_model)
        return replace(result, comparison=self._judged.result.comparison)

    @property
    def code(self) -> FileCode:
        """The present code.

        :meta private:"""
        if self._judged is not None:
            return self._judged.code
        file = self.request.file
        return FileCode(Path(self.request.path), file.texts, self.checked.result.inputs.modules, file.prompts)

    @property
    def version(self) -> FileVersion | None:
        """The version that has this code; None if it was not recorded.

        :meta private:"""
        return None if self._judged is None else self._judged.version

    @property
    def base(self) -> FileCode | None:
        """The code that it was compared with; None if there is none.

        :meta private:"""
        base = None if self._judged is None else self._judged.base
        return None if base is None else base.as_file(self.code.path)

    def history(self) -> FileHistory | None:
        """Return the history of the file; None if this report has not opened it.

        :meta private:"""
        return None if self._judged is None else self._judged.history

    @cached_property
    def diff(self) -> str:
        """The unified diff from the base, without secrets; empty without one.

        :meta private:"""
        return "" if self.base is None else unified_diff(self.base, self.code)

    @cached_property
    def cells(self) -> MarkedCells:
        """The cells in waves, with their findings and changes.

        :meta private:"""
        file = self.request.file
        changed = () if self.base is None else changed_cells(self.base, self.code)
        return mark_cells(Path(self.request.path), file.texts, file.prompts, self.result, changed)

    @property
    def obstacle(self) -> str:
        """Why its base and its fixes may not run until the user agrees; empty if they may.

        :meta private:"""
        return "" if isinstance(self._checked, RunAgain) else self._checked.obstacle

    @property
    def request(self) -> FileRequest:
        """What was checked.

        :meta private:"""
        return self._checked.request

    @property
    def score(self) -> MainScore | None:
        """The score with its metric, its model and its rows; None if the file computes none.

        :meta private:"""
        return self.result.score

    @property
    def errors(self) -> ModelErrors | None:
        """Where the model is wrong; None if that cannot be told.

        :meta private:"""
        return self.result.errors

    @property
    def fixable(self) -> tuple[Finding, ...]:
        """The findings that have an automatic fix.

        :meta private:"""
        return self.result.fixable

    @property
    def refusal(self) -> Refused | None:
        """Why the file does not fit a study; None if it does.

        :meta private:"""
        if isinstance(self._checked, RunAgain):
            return Refused(self.result.misfit, rule="study") if self.result.misfit else None
        study = self._checked.study
        return study if isinstance(study, Refused) else None

    @property
    def text(self) -> ReportText:
        """The report's words, from which its text, its Markdown and its screens are made.

        :meta private:
        """
        result = self.result
        remarks = (*result.remarks, *(() if self._judged is None else self._judged.remarks))
        name = self.request.file.name
        text = ReportText(name, result.score, result.findings, remarks, result.fixable, result.silenced)
        return text._replace(edit=self._edit(), new_rows=self._describe_new_rows(), is_unchanged=self._is_unchanged)

    def _describe_new_rows(self) -> str:
        judged = self._judged
        if judged is None or judged.history is None or judged.version is None:
            return ""
        return describe_new_rows(judged.result, judged.version, judged.history)

    def _edit(self) -> EditText | None:
        """Return the words about the comparison with the base, or None if there was no comparison."""
        comparison = self.result.comparison
        if comparison is None:
            return None
        version = self.version
        if version is None:
            return EditText(comparison, None, "This change", self.diff)
        subject = "This change" if comparison.version is None else _SUBJECTS[version.origin]
        edit = EditText(comparison, version.number, subject, self.diff, is_accepted=version.is_accepted)
        return edit._replace(on_top_of=self._rejected_edit) if edit.outcome == "rejected" else edit

    @cached_property
    def _rejected_edit(self) -> int | None:
        comparison = self.result.comparison
        history = self.history()
        if comparison is None or comparison.version is None or history is None or self.version is None:
            return None
        if comparison.keep_reason not in ("worse", "no_gain"):
            return None
        return find_rejected_edit(self.version, comparison.version, history)

    # -- as text and as data

    def to_markdown(self) -> str:
        """Return it as Markdown, as for a pull request. Names and values from the data are shown as text."""
        name = self.request.file.name
        fix = shlex.join(["hexdag-lab", "check", name, "--fix"])
        return self.text.to_markdown(fix, shlex.join(["hexdag-lab", "history", name]))

    def to_dict(self) -> dict[str, Any]:
        """Return what `hexdag-lab check --json` prints.

        It has `label`, `value`, `interval`, `findings`, `errors` and `seconds`, and for the edit `verdict`, `keep`,
        `go_back_to` and `total`. With a base, it also has the `comparison`, and for calls of a model the `cost`."""
        findings = [finding.to_dict() | {"honest_value": finite(finding.honest_value)} for finding in self.findings]
        interval = None if self.interval is None else list(self.interval)
        data: dict[str, Any] = {"label": self.label, "value": self.value, "interval": interval, "findings": findings}
        result = self.result
        data |= {"errors": result.errors_to_dict(), "seconds": result.seconds}
        if result.score is not None and result.score.cost is not None:
            data["cost"] = result.score.cost.to_dict()
        comparison = result.comparison
        if comparison is None:
            return data | {"verdict": None, "keep": None, "go_back_to": None, "total": None}
        return data | {
            "verdict": comparison.evidence.verdict,
            "keep": comparison.keep,
            "go_back_to": comparison.go_back_to,
            "total": None if comparison.total is None else comparison.total.scores_to_dict(),
            "comparison": comparison.to_dict(),
        }

    def __str__(self) -> str:
        file = json.dumps(os.path.relpath(self.request.path), ensure_ascii=False)
        history = f"hx.history({file})" if self._lab is None else f"hx.history({file}, lab=lab)"
        text = self.text._replace(is_unchanged=False)  # programs compare the text of two reports
        return "\n".join(text.lines("python", "report.propose()", history, with_texts=True))

    def __repr__(self) -> str:
        return f"<Report of {self.request.file.name}. {self.text.headline}>"

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        printer.text(str(self))

    def _ipython_display_(self) -> None:
        with suppress(ImportError):  # a small installation has no widgets
            if in_main_thread():
                screens.show(self, "cell")
                return
        print(self)

    def __dir__(self) -> list[str]:
        return public_names(self)
