"""`VersionJudge`: records the user's present code as a version, and gives it a verdict against its base."""

from __future__ import annotations

import shlex
import socket
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.evidence.file_check import BaseComparison, FileCheck, MainScore
from hexdag_lab.core.evidence.finding import Finding, remark
from hexdag_lab.core.evidence.verdict_rule import SAME_PREDICTIONS
from hexdag_lab.core.runs.files import Files, LabLocation
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.judge.file_changes.histories import history_lab, open_history, store_of_history
from hexdag_lab.judge.file_changes.history.accepted import find_same_code
from hexdag_lab.judge.file_changes.history.code import FileCode, is_same_version
from hexdag_lab.judge.file_changes.history.diffs import pair_cells
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.paired import present_cells
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.file_changes.history.version import FileVersion
from hexdag_lab.judge.plain_files.prompts.answer_table import AnswerTable
from hexdag_lab.judge.plain_files.prompts.kernel_calls import take_answers
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode
from hexdag_lab.judge.plain_files.source.bases.base_settings import spell_names
from hexdag_lab.judge.plain_files.source.bases.choosing import BaseName, ChosenBase, base_of_version, choose_base
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.lab import Lab
from hexdag_lab.lab.lab import DEFAULT_STORE
from hexdag_lab.worker.files.stamps import Disk

from .check_key import check_key
from .comparison.base import Compared
from .first_stage import CheckedFile, Reporter
from .loading_files import with_present_loaders, with_saved_model
from .renumbering import with_prompts
from .run_settings import settings_of_run, stamps_without_outputs, with_call
from .standing import VersionStanding
from .summary import summarize

_STORE_ERRORS = (HexdagError, OSError)


class JudgedVersion(NamedTuple):
    """The present code, with what its check has found.

    Attributes:
        history: None if the lab cannot keep it.
        version: None likewise.
        base: None if there is nothing to compare it with.
        remarks: What else the user should know, such as why it is not kept.
    """

    code: FileCode
    result: FileCheck
    history: FileHistory | None = None
    version: FileVersion | None = None
    base: BaseCode | None = None
    remarks: tuple[Finding, ...] = ()


class BaseScore(NamedTuple):
    """The test score that the history has of the base. Only the comparison tells whether it is of the same rows."""

    name: str
    value: float


class VersionJudge:
    """One check of a file against its history. It is made before the file runs, so a wrong base costs no wait.

    Only the run shows which settings the file reads. Until then, they are taken to be those of the latest version.

    Args:
        request: The file.
        lab: Keeps its history. A store's address, or None for the default one, is opened without workers.
        base: What the user has named; None for the latest accepted version with the same evaluation.
        finds_errors: Whether this check works out where the model is wrong.
        cost: The dollars that its base may spend on language models; None for one pass of the file.

    Attributes:
        answers: Those of language models that the versions of the file have got.

    Raises:
        Refused: If there is no such base.
    """

    def __init__(
        self,
        request: FileRequest,
        lab: Lab | str | None,
        base: BaseName | None = None,
        *,
        finds_errors: bool = True,
        cost: float | None = None,
    ) -> None:
        self._cost = cost
        self._finds_errors = finds_errors
        self._request = request
        self._base_name = base
        code = read_code(Path(request.path), request.file.prompts)
        self._imported_modules = code.modules
        self._remarks = list(_remarks_on_pair(code.path))
        self._history: FileHistory | None = None
        try:
            self._history = _open(lab, request.path)
        except _STORE_ERRORS as error:
            self._do_without_history(error)
        models = lab.models if isinstance(lab, Lab) else Models()
        self.answers = AnswerTable(self._history, models, take_answers() if is_notebook(request.file.name) else None)
        code = self._with_likely_settings(code)
        self._named_base = None if base is None else choose_base(base, code, self._history)
        if base is not None and self._named_base is None:
            text = f"{code.path.name} is new: {base} does not have it, so it was checked without a base"
            self._remarks.append(remark("new_file", text))
        self._take_as_present(code)

    def _with_likely_settings(self, code: FileCode) -> FileCode:
        code = code.with_settings_of(self._history[-1].stored_code if self._history else None)
        if not code.settings.is_known:
            return code
        return code._replace(settings=with_call(code.settings, self._request, code))

    def _take_as_present(self, code: FileCode) -> None:
        """Find the base of some code, and its place among the versions."""
        is_base_named = self._base_name is not None
        self._code = code
        self._base = self._named_base if is_base_named else choose_base(None, code, self._history)
        self._standing = VersionStanding(self._history or [], code, is_base_named=is_base_named)
        if self._base is not None and self._standing.has_brought_mistake(self._base.version):
            self._base = self._likeliest_base()  # else any edit after it would "remove a mistake"

    @property
    def base(self) -> BaseCode | None:
        """The code that the file is compared with, unless its run shows that this has another evaluation."""
        likeliest = self._likeliest_base()
        return None if likeliest is None else likeliest.code

    @property
    def may_compare(self) -> bool:
        """Whether it may have a base once it has run. Its run may show that it differs from the only version."""
        return self._base is not None or (self._base_name is None and bool(self._history))

    def _likeliest_base(self) -> ChosenBase | None:
        if self._base is None or not self._standing.candidates:
            return self._base
        return base_of_version(self._standing.candidates[0])

    def _base_of(self, comparison: BaseComparison | None) -> ChosenBase | None:
        """Return the base that a comparison has chosen."""
        for version in self._standing.candidates:
            if comparison is not None and comparison.version == version.number:
                return base_of_version(version)
        return self._base

    def earlier_result(self) -> JudgedVersion | None:
        """Return what the last check has found, if nothing has changed since."""
        if not self._history or self.answers.has_fresh_answers():
            return None
        version = self._history[-1]
        result = version.check
        if result is None or result.sources is None:
            return None
        if result.lacks_errors and self._finds_errors:
            return None
        if result.key not in (self._key(None), self._key(result.score)):
            return None
        if not is_same_version(version.code, self._code):  # the user has edited below the cell that asks
            return None
        if Disk(LabLocation(socket.gethostname())).change(result.sources) != "":
            return None
        base = self._base_of(result.comparison)
        base = base and base.after_run(self._code, result.sources)
        result = with_present_loaders(result, self._request)
        result = with_prompts(result, self._request.file.name, self._request.file.prompts)
        return JudgedVersion(self._code, result, self._history, version, base and base.code, tuple(self._remarks))

    def score_of_base(self, metric: str) -> BaseScore | None:
        """Return the score that the history has of the base; None if it has none by this metric."""
        version = self._version_of_base()
        if self.base is None or version is None or version.value is None or version.score.metric != metric:
            return None
        return BaseScore(self.base.name, version.value)

    def _version_of_base(self) -> FileVersion | None:
        """Return the version that has the base's code, also if the base is a commit or another file."""
        base = self._likeliest_base()
        if base is None:
            return None
        if base.version is None and self._code.settings.files:  # nothing tells yet which settings that had
            return None
        return base.version or find_same_code(self._history or [], base.code.as_file(self._code.path))

    def judge(self, checked: CheckedFile, *, is_final: bool, report: Reporter | None = None) -> JudgedVersion:
        """Record a file that has run, and compare it. `is_final`: a later check may return this result."""
        modules = {**self._code.modules, **checked.result.inputs.modules}  # the run knows of computed imports
        code = self._code._replace(modules=modules, settings=settings_of_run(checked, self._code))
        read = Files(stamps_without_outputs(checked), self._request.directory, socket.gethostname())
        self._take_as_present(code)
        key = self._key(checked.result.score if checked.result.inputs.has_saved_output else None)
        version = self._record(code)
        self._base = self._base and self._base.after_run(code, read)
        compared = self._compare(checked, read, report)
        if checked.prompt_runs is not None:
            self._remarks += checked.prompt_runs.remarks_on_spending()
        base = self._base_of(compared.comparison)
        comparison = None
        if base is not None and compared.comparison is not None:
            base = base if base is self._base else base.after_run(code, read)
            comparison = self._with_remarks(compared.comparison, base, read)
        result = replace(summarize(checked), comparison=comparison)
        result = replace(result, test_rows=compared.uses.test_rows, predictions=compared.uses.baseline)
        result = replace(result, lacks_errors=not self._finds_errors)
        result = self._with_saved_model(result, checked, base)
        # A fetch may bring what this clone lacks of a commit, and nothing in the key would show that.
        may_lack_files = base is not None and base.revision is not None and bool(base.code.uncompared)
        if is_final and not checked.obstacle and not may_lack_files:
            result = replace(result, key=key)
        if version is not None:
            self._record_check(version, result, compared)
        return JudgedVersion(code, result, self._history, version, base and base.code, tuple(self._remarks))

    def _compare(self, checked: CheckedFile, read: Files, report: Reporter | None) -> Compared:
        """Compare the checked code with its base, and add the version to go back to, if any."""
        from .comparison.compare import compare  # pandas is loaded only if something has to run
        from .comparison.prompt_edit import compare_prompts

        earlier = _NoHistory() if self._history is None else self._history
        code = self._code
        compare_with = partial(compare, checked, modules=code.modules, settings=code.settings, report=report)
        if checked.prompt_runs is not None:
            compare_with = partial(compare_prompts, checked, cost=self._cost, report=report)
        if self._base is None:
            return compare_with(None, earlier)

        def to_run(version: FileVersion) -> BaseCode:
            return self._code_to_run(base_of_version(version).after_run(code, read).code)

        series = self._standing.series(to_run, self._base.code.as_file(code.path))
        compared = compare_with(self._code_to_run(self._base.code), earlier, series=series)
        assert compared.comparison is not None
        comparison = self._doubt_change_of_data(compared.comparison, read)
        go_back_to = self._standing.version_to_go_back_to(compared._replace(comparison=comparison))
        return compared._replace(comparison=replace(comparison, go_back_to=go_back_to))

    def _doubt_change_of_data(self, comparison: BaseComparison, read: Files) -> BaseComparison:
        """Make the verdict "unchecked" if only the data differs from the git base, since both runs read today's."""
        is_same = comparison.keep_reason == "same" or comparison.evidence.why == SAME_PREDICTIONS
        if not is_same or self._base is None or self._base.revision is None:
            return comparison
        if not (changed := self._base.changed_data(read, self._code)):
            return comparison
        why = (
            f"Only the data differs from {comparison.base}: {spell_names(changed)}. "
            "Both versions read today's data, so its effect is not measured. Review that change by hand."
        )
        evidence = replace(comparison.evidence, verdict="unchecked", why=safe_line(why), interval=None)
        evidence = replace(evidence, holdout_before=None)
        return replace(comparison, evidence=evidence, keep_reason=None, total=None, folds=None, folds_interval=None)

    def _with_saved_model(self, result: FileCheck, checked: CheckedFile, base: ChosenBase | None) -> FileCheck:
        inputs = None if checked.first_score is None else checked.first_score.scored.code.saved_inputs
        of_base = None if base is None or base.version is None else base.version.check
        return with_saved_model(result, self._request, inputs, of_base)

    def _key(self, saved_score: MainScore | None) -> str:
        """Return the key under which this check's result is stored, from the code, the request and the base."""
        chosen = self._likeliest_base()
        base: list[object] = [self._base_name is None]
        if self.answers.models != Models():  # the report has the prices
            base.append(self.answers.models)
        if chosen is not None:
            base += [chosen.code, chosen.revision and chosen.revision.commit]
        # The next check has to find this key before its run, so it has nothing that only a run shows.
        code = self._code._replace(modules=self._imported_modules)
        return check_key(self._request, code, base, self._standing.accepted_numbers, saved_score)

    def _code_to_run(self, base: BaseCode) -> BaseCode:
        """Cut the base off where the checked cells end, since a cell checks only the cells above it."""
        last = max(self._request.file.texts, default=0)
        if last == max(self._code.cells, default=0):
            return base
        cells = {}
        for old, new in pair_cells(base.cells, self._code.cells):
            if new is not None and new > last:
                break
            if old is not None:
                cells[old] = base.cells[old]
        return base._replace(cells=cells)

    def _with_remarks(self, comparison: BaseComparison, base: ChosenBase, read: Files) -> BaseComparison:
        findings = (*comparison.evidence.found, *base.remarks_on_files(read, self._code))
        evidence = replace(comparison.evidence, found=findings)
        if base.code.uncompared:  # the base has run with today's files, so this is not the score that it had
            evidence = replace(evidence, holdout_before=None)
        return replace(comparison, evidence=evidence)

    def _record(self, code: FileCode) -> FileVersion | None:
        if self._history is None:
            return None
        try:
            return self._history.record(code)
        except _STORE_ERRORS as error:
            self._do_without_history(error)
            return None

    def _record_check(self, version: FileVersion, result: FileCheck, compared: Compared) -> None:
        assert self._history is not None
        is_accepted = self._standing.is_accepted(compared, version)
        try:
            self._history.record_check(version.number, result, compared.results, is_accepted=is_accepted)
            if base := self._standing.base_to_accept(compared):
                self._history.accept(base.number)
        except _STORE_ERRORS as error:
            self._do_without_history(error)

    def _do_without_history(self, error: Exception) -> None:
        """Remark that the check is not recorded, as in a folder that the user cannot write. The report still comes."""
        text = f"This check is not kept in the file's history: {error}"
        self._remarks.append(remark("history", text, "work in a folder that you can write, or name another store"))


class _NoHistory:
    def result(self, key: str) -> bytes | None:
        return None

    def uses_of(self, test_rows: str, predictions: str) -> HoldoutUses:
        return HoldoutUses(test_rows, predictions)


def _remarks_on_pair(path: Path) -> Iterator[Finding]:
    if (newer_half := present_cells(path).source) is not None:
        text = f"{newer_half.name} is newer than {path.name} and has other code, so its code was checked"
        yield remark("paired_file", text, f"to update {path.name}, run `jupytext --sync {shlex.quote(path.name)}`")


def _open(lab: Lab | str | None, path: str) -> FileHistory:
    if isinstance(lab, Lab):
        return open_history(lab, path)
    with history_lab(store_of_history(lab or DEFAULT_STORE, path)) as opened:
        return open_history(opened, path)
