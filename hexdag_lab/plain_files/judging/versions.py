"""`VersionJudge`: records her present code as a version, and gives it a verdict against its base."""

from __future__ import annotations

import socket
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from ...core.base.errors import HexdagError
from ...core.evidence.file_check import BaseComparison, FileCheck, MainScore
from ...core.evidence.finding import Finding, remark
from ...core.runs.files import Site
from ...core.studies.plan_parts import HoldoutUses
from ...lab import Lab
from ...lab.histories import history_lab, open_history, store_of_history
from ...lab.history.accepted import find_same_code
from ...lab.history.code import FileCode, is_same_version
from ...lab.history.diffs import pair_cells
from ...lab.history.history import FileHistory
from ...lab.history.reading import read_code
from ...lab.history.version import FileVersion
from ...lab.lab import DEFAULT_STORE
from ...worker.files.stamps import Disk
from ..source.bases.base_code import BaseCode
from ..source.bases.choosing import BaseName, ChosenBase, base_of_version, choose_base
from ..source.request import FileRequest
from .check_key import check_key
from .comparison.base import Compared
from .first_stage import CheckedFile, Reporter
from .loading_files import with_present_loaders, with_saved_model
from .renumbering import with_prompts
from .standing import Standing
from .summary import summarize

_STORE_ERRORS = (HexdagError, OSError)


class JudgedVersion(NamedTuple):
    """Her present code, with what its check has found.

    Attributes:
        history: None if the lab cannot keep it.
        version: None likewise.
        base: None if there is nothing to compare it with.
        remarks: Why it is not kept, if it is not.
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

    Args:
        request: The file.
        lab: Keeps its history. A store's address, or None for the default one, is opened without workers.
        base: What she has named; None for the latest accepted version with the same evaluation.
        finds_errors: Whether this check works out where the model is wrong.

    Raises:
        Refused: If there is no such base.
    """

    def __init__(
        self, request: FileRequest, lab: Lab | str | None, base: BaseName | None = None, *, finds_errors: bool = True
    ) -> None:
        self._finds_errors = finds_errors
        self._request = request
        self._code = read_code(Path(request.path), request.file.prompts)
        self._remarks: list[Finding] = []
        self._history: FileHistory | None = None
        try:
            self._history = _open(lab, request.path)
        except _STORE_ERRORS as error:
            self._do_without_history(error)
        self._base = choose_base(base, self._code, self._history)
        self._standing = Standing(self._history or [], self._code, is_base_named=base is not None)
        if self._base is not None and self._standing.has_brought_mistake(self._base.version):
            self._base = self._likeliest_base()  # else any edit after it would "remove a mistake"

    @property
    def base(self) -> BaseCode | None:
        """The code that the file is compared with, unless its run shows that this has another evaluation."""
        likeliest = self._likeliest_base()
        return None if likeliest is None else likeliest.code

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
        if not self._history:
            return None
        version = self._history[-1]
        result = version.check
        if result is None or result.sources is None:
            return None
        if result.lacks_errors and self._finds_errors:
            return None
        if result.key not in (self._key(None), self._key(result.score)):
            return None
        if not is_same_version(version.code, self._code):  # she has edited below the cell that asks
            return None
        if Disk(Site(socket.gethostname())).change(result.sources) != "":
            return None
        result = with_present_loaders(result, self._request)
        result = with_prompts(result, self._request.file.name, self._request.file.prompts)
        base = self._base_of(result.comparison)
        return JudgedVersion(self._code, result, self._history, version, base and base.code)

    def score_of_base(self, metric: str) -> BaseScore | None:
        """Return the score that the history has of the base; None if it has none by this metric."""
        version = self._version_of_base()
        if self.base is None or version is None or version.value is None or version.score.metric != metric:
            return None
        return BaseScore(self.base.name, version.value)

    def _version_of_base(self) -> FileVersion | None:
        """A commit or another file may have the code of a version too."""
        base = self._likeliest_base()
        if base is None:
            return None
        return base.version or find_same_code(self._history or [], self._file_code_of(base))

    def _file_code_of(self, base: ChosenBase) -> FileCode:
        return FileCode(self._code.path, base.code.cells, base.code.modules)

    def judge(self, checked: CheckedFile, *, is_final: bool, report: Reporter | None = None) -> JudgedVersion:
        """Record a file that has run, and compare it. `is_final`: a later check may return this result."""
        key = self._key(checked.result.score if checked.result.inputs.has_saved_output else None)
        modules = {**self._code.modules, **checked.result.inputs.modules}  # the run knows of computed imports
        code = self._code._replace(modules=modules)
        version = self._record(code)
        compared = self._compare(checked, modules, report)
        base = self._base_of(compared.comparison)
        result = replace(summarize(checked), comparison=self._with_remarks(compared.comparison, checked, code))
        result = replace(result, test_rows=compared.uses.test_rows, predictions=compared.uses.baseline)
        result = replace(result, lacks_errors=not self._finds_errors)
        result = self._with_saved_model(result, checked, base)
        if is_final and not checked.obstacle:
            result = replace(result, key=key)
        if version is not None:
            self._record_check(version, result, compared)
        return JudgedVersion(code, result, self._history, version, base and base.code, tuple(self._remarks))

    def _compare(self, checked: CheckedFile, modules: Mapping[str, str], report: Reporter | None) -> Compared:
        from .comparison.compare import compare  # pandas is loaded only if something has to run

        earlier = _NoHistory() if self._history is None else self._history
        if self._base is None:
            return compare(checked, None, earlier, modules=modules, report=report)

        def to_run(version: FileVersion) -> BaseCode:
            return self._code_to_run(base_of_version(version), checked)

        series = self._standing.series(to_run, self._file_code_of(self._base))
        base = self._code_to_run(self._base, checked)
        compared = compare(checked, base, earlier, series=series, modules=modules, report=report)
        assert compared.comparison is not None
        go_back_to = self._standing.version_to_go_back_to(compared)
        return compared._replace(comparison=replace(compared.comparison, go_back_to=go_back_to))

    def _with_saved_model(self, result: FileCheck, checked: CheckedFile, base: ChosenBase | None) -> FileCheck:
        inputs = None if checked.first_score is None else checked.first_score.scored.code.saved_inputs
        of_base = None if base is None or base.version is None else base.version.check
        return with_saved_model(result, self._request, inputs, of_base)

    def _key(self, saved_score: MainScore | None) -> str:
        revision = None if self._base is None else self._base.revision
        commit = "" if revision is None else revision.commit
        return check_key(self._request, self._code, self.base, commit, self._standing.accepted_numbers, saved_score)

    def _code_to_run(self, chosen: ChosenBase, checked: CheckedFile) -> BaseCode:
        """A cell checks only the cells above it, so the base must end at the same place."""
        base = chosen.code._replace(settings=chosen.settings(checked.sources))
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

    def _with_remarks(
        self, comparison: BaseComparison | None, checked: CheckedFile, code: FileCode
    ) -> BaseComparison | None:
        base = self._base_of(comparison)
        if comparison is None or base is None:
            return None
        findings = (*comparison.evidence.found, *base.remarks_on_files(checked.sources, code))
        evidence = replace(comparison.evidence, found=findings)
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
        """Her report matters more than its record, as in a folder that she cannot write."""
        text = f"This check is not kept in the file's history: {error}"
        self._remarks.append(remark("history", text, "work in a folder that you can write, or name another store"))


class _NoHistory:
    def result(self, key: str) -> bytes | None:
        return None

    def uses_of(self, test_rows: str, predictions: str) -> HoldoutUses:
        return HoldoutUses(test_rows, predictions)


def _open(lab: Lab | str | None, path: str) -> FileHistory:
    if isinstance(lab, Lab):
        return open_history(lab, path)
    with history_lab(store_of_history(lab or DEFAULT_STORE, path)) as opened:
        return open_history(opened, path)
