"""A pull into a notebook or script, and its Undo, as versions in the file's history."""

from __future__ import annotations

import time
import zlib
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.dag.cells import ANSWERS, CELLS, NEW_CALLS, cells_in, files_in
from hexdag_lab.core.evidence.file_history import AnswersRecorded, RecordedScore
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.prompt_literals import is_code
from hexdag_lab.judge.file_changes.pulling import pull as files
from hexdag_lab.judge.file_changes.pulling.changed_cells import cells_that_run
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.pull.documents import document_of
from hexdag_lab.lab.pull.pull import Pulled
from hexdag_lab.lab.source_check import changed_sources, plan_of

from .authors import versions_missing_in
from .code import FileCode, is_same_version
from .log import HistoryLog
from .outdated import outdated_by
from .proposals import approved_change, score_before_fix
from .reading import read_code
from .recording import copy_score, record_code, record_score


def pull(connection: Connection, state: RunState, target: Path, *, check: bool) -> Pulled:
    """Write a run's changes into a file, the modules that it imports, or a folder: see `Run.pull`."""
    if check:
        return files.pull(connection, state, target, check=True)
    file = target / state.dag.nodes[CELLS].params["file"] if target.is_dir() else target
    with _recording(connection, state, state.version, file, by_editor=False) as notes:
        pulled = files.pull(connection, state, target, check=False)
    return pulled._replace(notes=(*pulled.notes, *notes))


def write_version(
    connection: Connection, state: RunState, number: int, file: Path, *, only_modules: bool, may_have_run: bool = True
) -> list[str]:
    """Merge a version of a run into its file, or an earlier one as Undo. Return what the owner should know.

    `only_modules` is for an open notebook, whose editor is about to write its cells. Without `may_have_run`, the code
    that is undone never ran, so no output is outdated. Raises `Refused`."""
    with _recording(connection, state, number, file, by_editor=only_modules, may_have_run=may_have_run) as notes:
        written = files.write_version(state, number, file, only_modules=only_modules)
    return [*written, *notes]


@contextmanager
def _recording(
    connection: Connection, state: RunState, number: int, file: Path, *, by_editor: bool, may_have_run: bool = True
) -> Iterator[list[str]]:
    """Record the code from before and after a block that writes. The notes are there when it has ended."""
    notes: list[str] = []
    step = None
    with suppress(HexdagError, OSError):  # the pull says what is wrong with the file
        step = _Step(connection, state, number, file, by_editor=by_editor)
    yield notes
    if step is None:
        return
    try:
        notes += step.record(may_have_run=may_have_run)
    except (HexdagError, OSError) as error:  # the user's files are written, so this must not look like a failed pull
        notes.append(f"the history of {file.name} lacks this change: {error}")


class _Step:
    """A pull or an Undo. It is made before the files are written."""

    def __init__(self, connection: Connection, state: RunState, number: int, file: Path, *, by_editor: bool) -> None:
        self._state = state
        self._number = number
        self._connection = connection
        code = read_code(file)
        self._log = HistoryLog(lambda: nullcontext(connection), code.path)
        self._before = self._with_prompt_files(code)
        self._is_measured = self._has_measured_code(connection)
        self._editors_cells = None
        if by_editor:
            edits, _ = files.edits_for(state, number, file, only_modules=False)
            self._editors_cells = cells_that_run(document_of(file.name, edits[0].data)) if edits else None

    def _with_prompt_files(self, code: FileCode) -> FileCode:
        """Return the code with the latest version's settings if the pull can change a prompt's text file.

        The pull of a prompt may change nothing but that file.
        """
        latest = self._log.latest
        if latest is None or all(map(is_code, files_in(self._state.dag.nodes.get(CELLS)))):
            return code
        return code.with_settings_of(latest.stored_code)

    def _has_measured_code(self, connection: Connection) -> bool:
        """Whether the file is still as the run has measured it. Later edits or other data leave it without a score."""
        state, before = self._state, self._before
        if plan_of(state) is not None:
            return not changed_sources(state, connection.site, before.path)
        nodes = (version.dag.nodes[CELLS] for version in files.versions_to_pull(state))
        fixed = (FileCode(before.path, cells_in(node), files_in(node), is_partial=True) for node in nodes)
        return any(is_same_version(code, before) for code in fixed)

    def record(self, *, may_have_run: bool) -> list[str]:
        """Record both versions. Return what an Undo has made outdated."""
        after = self._with_prompt_files(read_code(self._before.path))
        after = after._replace(cells=self._editors_cells or after.cells)
        record_code(self._log, self._before)
        if is_same_version(self._before, after):
            return []
        if self._number == self._state.version:
            self._record_pull(after)
            return []
        self._record_undo(after)
        if not may_have_run:
            return []
        return outdated_by(self._before, after)

    def _record_pull(self, after: FileCode) -> None:
        """Record the pulled code as a new version, with the authors, title and score of its proposals."""
        pulled = versions_missing_in(self._before, self._state)
        before = self._log.latest
        unfixed = score_before_fix(self._state, pulled[0]) if self._is_measured else None
        if unfixed is not None and before is not None and before.value is None:  # no check has recorded it
            record_score(self._log, before.number, unfixed)
        by, title, score = approved_change(self._state, pulled)
        version = record_code(self._log, after, by=by, title=title, origin="pull")
        record_score(self._log, version.number, score if self._is_measured else RecordedScore(), self._state.run)
        self._keep_answers()

    def _keep_answers(self) -> None:
        """Store the answers that the study has paid for in the history, so that the next check can reuse them."""
        plan = plan_of(self._state)
        if plan is None or plan.prompt is None:
            return
        with suppress(HexdagError, OSError):  # they were pruned
            results = [self._state.nodes[name].result for name in ANSWERS]
            calls = "".join(self._connection.shipping.read(kept)[NEW_CALLS] for kept in results if kept is not None)
            if calls:
                blob = self._log.shelf.blobs.put(zlib.compress(calls.encode()))
                self._log.append(lambda: [AnswersRecorded(time.time(), blob)])

    def _record_undo(self, after: FileCode) -> None:
        undone = approved_change(self._state, self._state.versions[self._number :])
        earlier = list(self._log.versions.values())
        version = record_code(self._log, after, title=f"Undo: {undone.title}", origin="undo")
        for other in reversed(earlier):
            if (code := other.stored_code) is not None and is_same_version(code, version.code):
                copy_score(self._log, version, other)
                break
