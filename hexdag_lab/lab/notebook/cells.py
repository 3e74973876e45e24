"""Which functions the cells of a notebook define."""

from __future__ import annotations

import ast
from typing import Any
from weakref import WeakKeyDictionary


class CellNames:
    """Which functions the cells of a notebook do not define any more: those that a cell had before it was edited."""

    def __init__(self) -> None:
        self._by_cell: dict[str, tuple[str, ...]] = {}
        self._seen: set[str] = set()

    def run(self, info: Any) -> None:
        """A cell runs. What it defined before counts no longer."""
        text = str(info.raw_cell)
        self._by_cell[getattr(info, "cell_id", None) or text] = names = tuple(functions_in(text))
        self._seen.update(names)

    @property
    def gone(self) -> set[str]:
        """The names that were defined once, and are in no cell now."""
        return self._seen.difference(*self._by_cell.values())

    def __bool__(self) -> bool:
        return bool(self._seen)


_names: WeakKeyDictionary[Any, CellNames] = WeakKeyDictionary()


def names_in(shell: Any) -> CellNames:
    """The names of a notebook, also when its first cells have run again."""
    return _names.setdefault(shell, CellNames())


def functions_in(cell: str) -> list[str]:
    """The functions that a cell defines, each once, in order; none for text that is not Python."""
    code = "".join("\n" if line.startswith(("%", "!")) else line for line in cell.splitlines(keepends=True))
    try:
        body = ast.parse(code).body
    except SyntaxError:  # other languages
        return []
    return list(dict.fromkeys(s.name for s in body if isinstance(s, ast.FunctionDef | ast.AsyncFunctionDef)))
