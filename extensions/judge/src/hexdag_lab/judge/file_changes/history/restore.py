"""A restore from start to end: work out the new files, record the present ones, write, and say what is outdated."""

from __future__ import annotations

import itertools
import os
import shlex
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.evidence.file_history import FileBytesSaved
from hexdag_lab.judge.file_changes.pulling.changed_cells import FileEdit
from hexdag_lab.lab.pull.interrupted import recover

from .code import FileCode, changed_settings
from .edits import edits_to
from .log import HistoryLog
from .outdated import outdated_by
from .paired import edits_of_pair
from .reading import read_code
from .recording import copy_score, record_code
from .settings import spell_name
from .unsaved import check_editors, check_kernel, check_open_cells
from .version import FileVersion


class Restored(NamedTuple):
    """The outcome of a restore. Print it to read it.

    Attributes:
        number: The version whose code the file has again.
        version: The latest version, which has that code.
        files: Those that were written, by their path from the file's folder; none if they had that code.
        notes: What is outdated now, and what else you should know.
        previous: The version that the files had before; None if none was overwritten.
    """

    number: int
    version: FileVersion
    files: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    previous: int | None = None

    @property
    def is_changed(self) -> bool:
        """Whether a file was written."""
        return bool(self.files)

    def lines(self, command: Sequence[str] = ()) -> list[str]:
        """Return it as text. The way back is spelled for Python, or else with the words of a `command`.

        :meta private:"""
        notes = [f"Note: {note}." for note in self.notes]
        if not self.is_changed:
            return [f"The file has the code of v{self.number} already, so nothing was written.", *notes]
        names = safe_line(listed(self.files))
        lines = [f"Restored v{self.number} in {names}, as v{self.version.number}."]
        lines += notes
        if self.previous is not None:
            back, copies = (_spell(verb, self.previous, command) for verb in ("restore", "recover"))
            if self.previous != self.number:  # a deleted file has no version, even if its modules are overwritten
                lines.append(f"Your code from before is v{self.previous}. To go back to it: {back}")
            lines.append(f"For exact copies of the overwritten files: {copies}")
        return lines

    def __repr__(self) -> str:
        return "\n".join(self.lines())


def _spell(verb: str, number: int, command: Sequence[str]) -> str:
    return shlex.join([*command, f"--{verb}", str(number)]) if command else f"history.{verb}({number})"


def restore(log: HistoryLog, version: FileVersion, *, by: str | None, open_cells: Sequence[str] | None) -> Restored:
    """Write the code of a version, as a new one: see `FileHistory.restore`."""
    from hexdag_lab.judge.file_changes.pulling.pull import write_edits  # libcst is slow to load

    path = log.path
    notes = recover(path.parent)
    wanted = _code_of(version)
    present = read_code(path) if path.exists() else None
    if present is not None and is_notebook(path.name):
        if open_cells is None:
            check_kernel(path, list(log.versions.values()))
        else:
            check_open_cells(path, open_cells)
    has_secrets = log.has_secrets_of(version.number) and not wanted.is_partial
    of_file, of_modules = edits_to(wanted, version.number, has_secrets=has_secrets)
    edits, pair_notes = edits_of_pair(of_file, path)
    edits += of_modules
    check_editors(Path(edit.document.name) for edit in edits)
    previous = version if present is None else record_code(log, present)  # who restores has not made it
    if not edits:
        return Restored(version.number, previous, notes=tuple(_not_restored(version, previous.code)))
    is_saved = _save_bytes(log, previous.number, edits)
    with _create_missing(Path(edit.document.name) for edit in edits):
        write_edits(edits)
    after = read_code(path).with_settings_of(wanted)
    restored = record_code(log, after, by=by, title=f"Restore v{version.number}", origin="restore")
    copy_score(log, restored, version)
    before = after if present is None else present._replace(settings=previous.code.settings)
    notes += [*pair_notes, *_not_restored(version, previous.code), *outdated_by(before, after)]
    if wanted.is_partial:
        notes.append(f"v{version.number} has only the code down to its score, so the rest stays as it is")
    names = tuple(_name_of(edit, path) for edit in edits)
    return Restored(version.number, restored, names, tuple(notes), previous.number if is_saved else None)


def _not_restored(version: FileVersion, present: FileCode) -> Iterator[str]:
    """Name the settings that stay as they are, although the version had others."""
    wanted = version.code
    if not wanted.settings.is_known and present.settings.files:
        yield f"v{version.number} has not kept its settings, so {listed(list(present.settings.files), most=3)} stayed"
        return
    names = [spell_name(name) for name in changed_settings(wanted, present) if name not in wanted.settings.files]
    if names:
        yield safe_line(f"a restore does not undo the change of {listed(names, most=3)}, so do that by hand")


def _code_of(version: FileVersion) -> FileCode:
    if version.stored_code is None:
        text = f"the code of v{version.number} is missing from the lab's blobs, so nothing was restored"
        raise Refused(text, rule="no-blob", fix="copy the folder `blobs` back from a backup, or choose another version")
    return version.code


def _name_of(edit: FileEdit, file: Path) -> str:
    return Path(os.path.relpath(edit.document.name, file.parent)).as_posix()


def _save_bytes(log: HistoryLog, number: int, edits: Sequence[FileEdit]) -> bool:
    """Keep the files that are about to change. Return whether there are any."""
    existing = {_name_of(edit, log.path): edit.document.data for edit in edits if edit.document.data}
    if existing:
        blobs = FrozenDict({name: log.shelf.put_private(data) for name, data in existing.items()})
        log.append(lambda: [FileBytesSaved(time.time(), number, blobs)])
    return bool(existing)


@contextmanager
def _create_missing(files: Iterable[Path]) -> Iterator[None]:
    """Create missing files as empty ones, since a pull needs them to exist, and remove them if the block fails."""
    created: list[Path] = []
    try:
        for file in files:
            for missing in [path for path in (*reversed(file.parents), file) if not path.exists()]:
                _create(missing, is_file=missing == file)
                created.append(missing)
        yield
    except BaseException:
        for path in reversed(created):
            if path.is_dir():
                path.rmdir()
            else:
                path.unlink()
        raise


def _create(path: Path, *, is_file: bool) -> None:
    try:
        if is_file:
            path.touch(exist_ok=False)
        else:
            path.mkdir()
    except OSError as error:
        text = f"cannot create {path}: {error.strerror}, so nothing was restored"
        raise Refused(text, rule="pull-file", fix="check its folder and the disk") from error


def recover_files(log: HistoryLog, number: int) -> list[Path]:
    """Write copies of the files that a restore has overwritten: see `FileHistory.recover`."""
    if number not in log.saved:
        saved = listed([f"v{other}" for other in log.saved], most=5)
        fix = f"there are copies of {saved}" if saved else "to get its code, restore it"
        raise Refused(f"no restore has overwritten v{number} of {log.path.name}", rule="not-saved", fix=fix)
    copies = []
    for name, blob in log.saved[number].files.items():
        data = log.shelf.private(blob)
        copy = _free_name(Path(os.path.normpath(log.path.parent / name)), number, data)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(data)
        copies.append(copy)
    return copies


def _free_name(file: Path, number: int, data: bytes) -> Path:
    endings = itertools.chain([""], (f"-{count}" for count in itertools.count(2)))
    paths = (file.with_name(f"{file.stem}.v{number}{ending}{file.suffix}") for ending in endings)
    return next(path for path in paths if not path.exists() or (path.is_file() and path.read_bytes() == data))
