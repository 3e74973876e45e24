"""The cells of an ordinary notebook or script as a node's parameter, and their text as Python.

A cell has a number: its place in a notebook, or its first line in a script.
"""

from __future__ import annotations

import ast
from collections.abc import Mapping
from typing import NamedTuple, TypeGuard

from hexdag_lab.core.base.safe_text import python_lines

from . import magics
from .node import NodeSpec

CELLS, LOOK, CHECKS = "cells", "look", "checks"  #: the nodes that have the text, run `inspect`, and look for leaks
#: In the study of a prompt: the nodes that ask the model, the key of their new calls, and the input with all rows.
ANSWERS, NEW_CALLS, ROW_INPUTS = ("answers", "test_answers"), "calls", "row_inputs"

Prompts = tuple[tuple[int, int], ...]
"""By cell, the number that Jupyter shows beside it. Screens use these; programs and agents count from the top."""


def has_regions(spec: NodeSpec | None) -> TypeGuard[NodeSpec]:
    """Return whether a node holds the changeable code of a notebook or script."""
    if spec is None or spec.name != CELLS or spec.params.keys() - {"files", "tidying"} != {"file", "texts", "look"}:
        return False
    texts = spec.params["texts"]
    return isinstance(texts, Mapping) and all(str(key).isdecimal() for key in texts)


def cells_in(spec: NodeSpec | None) -> dict[int, str]:
    """Return the cells that a node has, by number; none for any other node."""
    return numbered(spec.params["texts"]) if has_regions(spec) else {}


def files_in(spec: NodeSpec | None) -> dict[str, str]:
    """Return the modules that a node has, by path; none for any other node."""
    return dict(sorted(spec.params.get("files", {}).items())) if has_regions(spec) else {}


def numbered(texts: Mapping[str, str]) -> dict[int, str]:
    """Return cells by number and in order. As a parameter, their keys are text."""
    return {int(key): texts[key] for key in sorted(texts, key=int)}


def is_notebook(file: str) -> bool:
    """Return whether a file's name is that of a notebook."""
    return file.lower().endswith(".ipynb")


def is_run(cell: Mapping[str, object]) -> bool:
    """Return whether a cell is code that runs with its notebook, as nbclient decides."""
    match cell:
        case {"metadata": {"tags": [*tags]}} if "skip-execution" in tags:
            return False
    return cell["cell_type"] == "code"


def place(file: str, first: int, last: int = 0, *, prompts: Prompts = ()) -> str:
    """Return "cell 7" or "cells 6-7", and for a script "line 40" or "lines 40-52".

    With `prompts`, cells that were run are named as their owner sees them: "cell [5]" or "cells [4] to [8]"."""
    counts = dict(prompts)
    if first in counts and last <= first:
        return f"cell [{counts[first]}]"
    if first in counts and last in counts:
        to = "to" if counts[first] < counts[last] else "down to"  # they were run in another order
        return f"cells [{counts[first]}] {to} [{counts[last]}]"
    unit = "cell" if is_notebook(file) else "line"
    return f"{unit}s {first}-{last}" if last > first else f"{unit} {first}"


class Place(NamedTuple):
    """A place in a notebook, script or module. `cell` is a position, and `prompt` what Jupyter shows beside it."""

    file: str
    cell: int | None = None
    line: int | None = None
    prompt: int | None = None

    def __str__(self) -> str:
        if self.cell is None:
            return "" if self.line is None else f"{self.file}, line {self.line}"
        prompts = () if self.prompt is None else ((self.cell, self.prompt),)
        cell = place(self.file, self.cell, prompts=prompts)
        return cell if self.line is None else f"{cell}, line {self.line}"


def cells_text(file: str, texts: Mapping[int, str]) -> str:
    """Return cells as one text, each after a comment with its place."""
    parts = ("\n".join([f"# {place(file, number)}", *python_lines(text.rstrip())]) for number, text in texts.items())
    return "\n\n".join(parts)


def statements_of(text: str) -> list[ast.stmt]:
    """Return the statements of a cell, with its magics as calls of `get_ipython()`. Raises `SyntaxError`."""
    _, tree = magics.translate_cell(text)
    if "get_ipython" in text:
        tree = magics.ExportedWrappers().visit(tree)
    return tree.body
