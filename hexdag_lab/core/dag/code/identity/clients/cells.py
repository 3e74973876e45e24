"""The cells that an IPython shell has run, in their order.

`In` lacks those that ran without `store_history`, as under nbval or from a program, and the files of `%run`.
"""

from __future__ import annotations

import ast
import json
import linecache
import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Any, NamedTuple

from hexdag_lab.core.dag.code.syntax import body_of

_WRAPPING_MAGICS = ("capture", "node", "prun", "time")  #: those that run their cell once, as Python
_RUN_MAGIC = re.compile(r"^get_ipython\(\)\.run_line_magic\('run', (.*)\)$", re.MULTILINE)
_RUNS_CELLS = re.compile(r"\.run_cell\(|run_line_magic\('rerun'")


class PastCell(NamedTuple):
    """`number` is its index in `In`. A cell that is not there has a `file`, and the number of the next one that is."""

    text: str
    number: int
    file: str = ""
    is_from_run_magic: bool = False


def past_cells(names: dict[str, Any]) -> list[PastCell] | None:
    """Return the cells that have run with some globals; None for those of a script or a module."""
    inputs = names.get("_ih")  # IPython's name for `In`, which users do not overwrite
    if not isinstance(inputs, list):
        return None
    cells = [PastCell(text, number) for number, text in enumerate(inputs)]
    with suppress(KeyError, AttributeError):  # another kind of shell
        shell = names["get_ipython"]()
        cells = sorted([*_unlisted_cells(shell, cells), *cells], key=lambda cell: cell.number)
        cells = [part for cell in cells for part in (*_files_run_by(shell, cell), cell)]
    return cells


def _unlisted_cells(shell: Any, listed: list[PastCell]) -> Iterator[PastCell]:
    """Yields the cells that IPython has compiled, but that are missing from its history `listed`."""
    latest_count = shell.execution_count
    if f"_i{latest_count}" not in shell.user_ns:  # releases differ in whether the running cell is counted yet
        latest_count -= 1
    forgotten = latest_count + 1 - len(listed)  # `%reset` empties `In`, but the count goes on
    last_listed = {_without_spaces(cell.text): cell.number for cell in listed}
    compiled = [
        PastCell("".join(linecache.getlines(file)), count - forgotten, file)
        for file, count in list(getattr(shell.compile, "_filename_map", {}).items())  # since IPython 8
    ]
    wrapped = {_wrapped_by(cell.text) for cell in compiled}
    for cell in compiled:
        text = _without_spaces(cell.text)
        if cell.number <= last_listed.get(text, 0) or text in wrapped:
            continue
        # What a cell runs itself must not override the rest of that cell.
        is_nested = cell.number <= len(listed) and _RUNS_CELLS.search(listed[cell.number - 1].text)
        yield cell._replace(number=cell.number - 1) if is_nested else cell


@lru_cache(maxsize=8192)
def _without_spaces(text: str) -> str:
    return "".join(text.split())


@lru_cache(maxsize=8192)
def _wrapped_by(text: str) -> str:
    statements = body_of(text) if "run_cell_magic" in text else ()
    return _without_spaces("".join(filter(None, map(python_in_magic, statements))))


@lru_cache(maxsize=8192)
def is_foreign(text: str) -> bool:
    """Whether a cell is only a magic without Python in it, such as `%%ask` or `%%bash`."""
    return text.startswith("get_ipython().run_cell_magic(") and len(body_of(text)) == 1 and not _wrapped_by(text)


def python_in_magic(tree: ast.stmt) -> str | None:
    """Return the Python in a cell such as `%%time`, which IPython keeps as a call; None for any other statement."""
    match tree:
        case ast.Expr(ast.Call(ast.Attribute(attr="run_cell_magic"), [ast.Constant(name), _, ast.Constant(str(cell))])):
            return cell if name in _WRAPPING_MAGICS else None
    return None


def _files_run_by(shell: Any, cell: PastCell) -> Iterator[PastCell]:
    for arguments in _RUN_MAGIC.findall(cell.text) if "'run'" in cell.text else ():
        with suppress(ValueError, SyntaxError, LookupError, TypeError):  # then `%run` has failed too
            words = [word for word in shlex.split(ast.literal_eval(arguments)) if not word.startswith("-")]
            yield from _cells_in(shell, words[0], cell.number)


@lru_cache(maxsize=256)  # a later edit of the file must not count until it is run again
def _cells_in(shell: Any, file: str, number: int) -> list[PastCell]:
    if not file.endswith((".py", ".ipy", ".ipynb")):
        file += ".py"
    texts = ["".join(linecache.updatecache(file))]
    if file.endswith(".ipynb"):
        texts = ["".join(cell["source"]) for cell in json.loads(texts[0])["cells"] if cell["cell_type"] == "code"]
    to_python = shell.input_transformer_manager.transform_cell
    return [PastCell(to_python(text), number, file, is_from_run_magic=True) for text in texts]
