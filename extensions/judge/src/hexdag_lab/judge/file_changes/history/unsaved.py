"""Refuses a restore over edits that are not saved, as far as editors and this kernel give them away."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.lab.kernel import current_shell
from hexdag_lab.lab.pull.documents import read_document

from .code import keys_by_cell
from .version import FileVersion

if TYPE_CHECKING:
    from IPython.core.interactiveshell import InteractiveShell

_VIM_HEADER = b"b0VIM"
_VIM_DIRTY_AT = 1007  #: the byte of a swap file that is "U" while its buffer is modified

#: By notebook, when it was last saved before a refusal. After another save, the missing cell was deleted on purpose.
_REFUSED_AT: dict[Path, int] = {}


def check_editors(files: Iterable[Path]) -> None:
    """Raise `Refused` if Vim or Emacs has unsaved edits of one of some files."""
    for file in files:
        swap = file.with_name(f".{file.name}.swp")
        lock = file.with_name(f".#{file.name}")
        if _is_dirty_swap(swap):
            raise _unsaved_error(file, f"save or discard them in Vim; if it has ended, delete {swap}")
        if lock.is_symlink():  # Emacs has it only while the buffer is modified
            raise _unsaved_error(file, f"save or discard them in Emacs; if it has ended, delete {lock}")


def _is_dirty_swap(swap: Path) -> bool:
    with suppress(OSError), swap.open("rb") as file:
        header = file.read(_VIM_DIRTY_AT + 1)
        return header.startswith(_VIM_HEADER) and header[_VIM_DIRTY_AT:] == b"U"
    return False


def check_open_cells(notebook: Path, open_cells: Sequence[str]) -> None:
    """Raise `Refused` if the code cells in an editor are not those of the file."""
    saved = [cell.text for cell in read_document(notebook).cells]
    if _without_blanks(saved) != _without_blanks(open_cells):
        raise _unsaved_error(notebook, "save it, and restore again")


def _without_blanks(texts: Iterable[str]) -> list[str]:
    return [text.strip() for text in texts if text.strip()]


def check_kernel(notebook: Path, versions: Sequence[FileVersion]) -> None:
    """Raise `Refused` if this kernel runs the notebook, and the file lacks the cell that it has run last."""
    shell = current_shell()
    manager = getattr(shell, "history_manager", None)
    if shell is None or manager is None or not _runs(shell, notebook):
        return
    ran = keys_by_cell(dict(enumerate(manager.input_hist_raw[:-1])))  # the last one is this call
    last = next(filter(None, reversed(ran.values())), None)
    saved = keys_by_cell(dict(enumerate(cell.text for cell in read_document(notebook).cells)))
    if last is None or last in saved.values():
        return
    codes = (version.stored_code for version in reversed(versions))
    if any(last in keys_by_cell(code.cells).values() for code in codes if code):  # an earlier restore has replaced it
        return
    saved_at = notebook.stat().st_mtime_ns
    if _REFUSED_AT.setdefault(notebook, saved_at) == saved_at:
        raise _unsaved_error(notebook, "save it, and restore again")
    del _REFUSED_AT[notebook]


def _runs(shell: InteractiveShell, notebook: Path) -> bool:
    """Whether this kernel runs the notebook, which a Jupyter server may name from its own folder."""
    named = Path(shell.user_ns.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME", ""))
    return notebook in (named.resolve(), Path(named.name).resolve())


def _unsaved_error(file: Path, fix: str) -> Refused:
    return Refused(f"{file.name} has unsaved edits, so nothing was restored", rule="unsaved", fix=fix)
