"""Finds the cell that calls `hx.check()` or `hx.improve()` in the saved notebook, and that notebook on the disk.

The notebook may be a script that jupytext has opened as one. It is then studied, and written, as a script.
"""

from __future__ import annotations

import re
import sys
import time
from collections.abc import Mapping
from difflib import SequenceMatcher
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.lab.kernel import current_shell, in_kernel
from hexdag_lab.lab.notebook.follower import notebook_name
from hexdag_lab.lab.pull.notebook_json import cells_of

SAVED_WITHIN = 2.0  #: seconds; our extension saves an edited notebook when this cell is run
RUN_ALL_PATIENCE = 3  #: times as long, if a saved cell has surely been edited; the user's cells compete with the save
MIN_RUN_ALL_SIMILARITY = 0.5  #: between the cells that have just run and the saved ones above this cell
_OUR_CALL = re.compile(r"\b(check|improve)\(")
_COMMENTED_MAGIC = re.compile(r"^# ?(?=[%!])")  #: as jupytext saves it


class RunningCell(NamedTuple):
    """A cell that the kernel runs. JupyterLab sends its `id`; other hosts may not."""

    text: str
    id: str

    @classmethod
    def now(cls) -> RunningCell:
        """Return the cell that runs now; an empty one outside IPython."""
        shell = current_shell()
        request = getattr(shell, "parent_header", None) or {}
        text = request.get("content", {}).get("code") or "".join(_history()[-1:])
        return cls(text.strip(), str(request.get("metadata", {}).get("cellId") or ""))

    def number_in(self, path: Path) -> int | None:
        """Return its place in a saved notebook; None if it is not saved."""
        cells = list(enumerate(cells_of(path), 1))
        same_id = (number for number, cell in cells if self.id and cell.get("id") == self.id)
        same_text = (number for number, cell in cells if self.text and _code_of(cell) == self.text)
        return next(same_id, None) or next(same_text, None)


def _history() -> list[str]:
    """Return the cells that this kernel has run. It is empty under nbval, which asks the kernel to keep none."""
    history = getattr(current_shell(), "history_manager", None)
    return [] if history is None else [text.strip() for text in history.input_hist_raw if text.strip()]


def _code_of(cell: Mapping[str, object]) -> str:
    source = cell.get("source")
    if cell.get("cell_type") != "code" or not isinstance(source, str | list):
        return ""
    return "".join(map(str, source)).strip()


def running_notebook(cell: RunningCell) -> Path:
    """Return the file of the notebook that this kernel runs. Raises `Refused` if that cannot be told."""
    if (path := _saved_file(cell)) is not None:
        return path
    why = "this notebook's file is not known" if in_kernel() else "this is no notebook"
    fix = 'save it, and name it: hx.check("model.ipynb") or hx.improve("model.ipynb")'
    raise Refused(f"this call needs a file, because {why}", rule="no-file", fix=fix)


def _saved_file(cell: RunningCell) -> Path | None:
    shell = current_shell()
    name = Path(notebook_name(shell) if shell is not None else "")
    scripts = (path for path in (name, Path(name.name)) if path.suffix == ".py" and path.is_file())
    return next(scripts, None) or find_notebook(cell)


def find_notebook(cell: RunningCell) -> Path | None:
    """Return the file of the notebook that this kernel runs; None if that cannot be told."""
    shell = current_shell()
    name = notebook_name(shell) if shell is not None else ""
    if not is_notebook(name):
        return None if _history() else _only_notebook_with(cell)
    candidates = (Path(name), Path(Path(name).name), Path(Path(name).name.replace("-headless.", ".")))
    named = next((path for path in candidates if path.is_file()), None)
    if not cell.id or (named is not None and _has_id(named, cell.id)):
        return named
    # A kernel keeps the name that its notebook had at its start, also after a rename.
    folders = {Path.cwd().resolve(), Path(name).parent.resolve()}
    renamed = [path for folder in folders for path in folder.glob("*.ipynb") if _has_id(path, cell.id)]
    return renamed[0] if len(renamed) == 1 else named


def _only_notebook_with(cell: RunningCell) -> Path | None:
    if not cell.text:
        return None
    notebooks = [path for path in Path.cwd().glob("*.ipynb") if cell.number_in(path)]
    return notebooks[0] if len(notebooks) == 1 else None


def _has_id(path: Path, id_: str) -> bool:
    return any(cell.get("id") == id_ for cell in cells_of(path))


def wait_until_saved(cell: RunningCell) -> str:
    """Give the editor a moment to save what was run last. Return a warning if the file still lacks it."""
    if not cell.id:  # no editor has sent it
        return ""
    history = _history()
    # An earlier call is most often this cell before the user changed its arguments, which no save will bring back.
    earlier = [text for text in history[-2:-1] if not _OUR_CALL.search(text)]
    latest = {*earlier, *history[-1:]}
    give_up = time.monotonic() + SAVED_WITHIN
    while (path := _saved_file(cell)) is not None and not all(_is_saved(text, path) for text in latest):
        if time.monotonic() > give_up:
            return _describe_unsaved(path)
        time.sleep(0.1)
    return _wait_for_run_all(cell, history[:-1])


def _wait_for_run_all(cell: RunningCell, history: list[str]) -> str:
    """Wait for the save that *Run all* has started. Return a warning if an edit above is still unsaved, else ""."""
    since_last_call = list(takewhile(lambda text: not _OUR_CALL.search(text), reversed(history)))[::-1]
    began = time.monotonic()
    while (path := _saved_file(cell)) is not None and is_notebook(path.name):
        above = cells_of(path)[: (cell.number_in(path) or 1) - 1]
        saved = [text for text in map(_code_of, above) if text]
        ran = since_last_call[-len(saved) :] if saved else []
        is_run_all = SequenceMatcher(None, ran, saved, autojunk=False).ratio() >= MIN_RUN_ALL_SIMILARITY
        if ran == saved or not is_run_all:
            break
        # The user may also have run the cells by hand, and one of them twice. Then nothing is missing.
        is_edited = bool(set(ran) - set(saved)) and bool(set(saved) - set(since_last_call))
        patience = RUN_ALL_PATIENCE * SAVED_WITHIN if is_edited else SAVED_WITHIN
        if time.monotonic() - began >= patience:
            return _describe_unsaved(path) if is_edited else ""
        time.sleep(0.1)
    return ""


def _describe_unsaved(path: Path) -> str:
    return (
        f"This call uses {path.name} as it was last saved, which lacks a cell that you have just run. "
        "To include that edit, save the notebook and run this cell again."
    )


def _is_saved(text: str, path: Path) -> bool:
    if is_notebook(path.name):
        return text in map(_code_of, cells_of(path))
    return _start_in_script(text, path.read_text("utf-8-sig", errors="replace")) is not None


def _start_in_script(cell: str, script: str) -> int | None:
    """Return how many lines of a script stand above a cell; None if the script lacks it."""
    wanted = list(_filled_lines(cell).values())
    filled = _filled_lines(script)
    lines = list(filled.values())
    starts = (index for start, index in enumerate(filled) if lines[start : start + len(wanted)] == wanted)
    return next(starts, None) if wanted else None


def _filled_lines(text: str) -> dict[int, str]:
    lines = (_COMMENTED_MAGIC.sub("", line.strip()) for line in lines_of(text))
    return {index: line for index, line in enumerate(lines) if line}


def cells_above(path: Path, texts: Mapping[int, str], cell: RunningCell) -> dict[int, str]:
    """Return the cells above one. A cell that is not saved yet counts as the last."""
    if not is_notebook(path.name):
        return {1: "".join(lines_of(texts[1])[: _start_in_script(cell.text, texts[1])])}
    own = cell.number_in(path) or sys.maxsize
    return {number: text for number, text in texts.items() if number < own}
