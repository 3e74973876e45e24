"""Shows the failure of a node as Python and Jupyter show an error of the user's own code."""

from __future__ import annotations

import linecache
import re
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from textwrap import dedent
from typing import Any

from hexdag_lab.core.base.errors import Refused, RunFailed
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.code.own_code import is_module_level
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.worker.failures import FRAME, frames_in, shortened, user_frames, with_sources

from .kernel import current_shell

CONTEXT = 2  #: lines of a cell before and after the one that failed
WIDTH = 75
SOME_CELL = "Notebook cell"  #: one that another kernel has run, so that its number is not known
_CELL_FILE = re.compile(r"[/\\]ipykernel_\d+[/\\]\d+\.py$")


class NodeTraceback(Exception):
    """The traceback of a node on its worker, as the cause of its error."""

    def __str__(self) -> str:
        return f"\n{self.args[0]}"


def caused_by(error: RunFailed, failure: Failure) -> RunFailed:
    """Return an error with a node's traceback as its cause. IPython shows it without the frames of this package."""

    def in_ipython() -> list[str]:
        trace = user_frames(error.__traceback__) + failure.trace
        return [as_in_jupyter(type(error).__name__, str(error), trace, failure.notes)]

    error.__cause__ = NodeTraceback(safe("\n".join([f"{with_sources(failure.trace)}{failure}", *failure.notes])))
    vars(error)["_render_traceback_"] = in_ipython
    return error


@contextmanager
def short_refusals() -> Iterator[None]:
    """Let IPython show a refusal without our frames, which would look like a crash and push it off the screen.

    An interrupt becomes one line too. It is still raised, so that *Run all* stops."""
    try:
        yield
    except Refused as error:
        text = as_in_jupyter(type(error).__name__, str(error), trace="")
        vars(error)["_render_traceback_"] = lambda: [text]
        raise
    except KeyboardInterrupt as interrupt:
        vars(interrupt)["_render_traceback_"] = lambda: ["Interrupted."]
        raise


def as_in_jupyter(kind: str, message: str, trace: str, notes: Iterable[str] = ()) -> str:
    """Return an error as text, with the number of each cell and the lines around the one that failed."""
    head = kind + "Traceback (most recent call last)".rjust(WIDTH - len(kind))
    frames = [_frame(frame) for frame in frames_in(shortened(with_sources(trace)))]
    return safe("\n".join([*([head] if frames else []), *frames, f"{kind}: {message}" if message else kind, *notes]))


def with_cell_names(trace: str) -> str:
    """Return a trace that names cells, and not the temporary files that stand for them in a kernel."""
    lines = []
    for line in trace.splitlines(keepends=True):
        frame = FRAME.fullmatch(line.rstrip("\n"))
        if frame is not None and (cell := _cell(frame[1])[0]):
            lines.append(line.replace(f'File "{frame[1]}"', cell))
        else:
            lines.append(line)
    return "".join(lines)


def _frame(text: str) -> str:
    """One frame of a traceback as Jupyter shows it: the cell, and the lines around the failing one."""
    first, _, source = text.partition("\n")
    found = FRAME.fullmatch(first)
    if found is None:
        return text.rstrip()
    file, number, function = found[1], int(found[2]), found[3]
    where = "" if is_module_level(function) else f", in {function}"
    cell, lines = _cell(file)
    if not 0 < number <= len(lines):
        place = f"{cell}, line {number}" if cell else f"File {file}:{number}"
        return f"{place}{where}\n" + "".join(f"{number:>7} {line}\n" for line in dedent(source).splitlines()[:1])
    shown = range(max(1, number - CONTEXT), min(len(lines), number + CONTEXT) + 1)
    rows = (f"{'-' * (5 - len(str(n)))}> {n}" if n == number else f"{n:>7}" for n in shown)
    code = "".join(f"{row} {lines[n - 1].rstrip()}\n" for row, n in zip(rows, shown, strict=True))
    return f"{cell}, line {number}{where}\n{code}"


def _cell(file: str) -> tuple[str, list[str]]:
    """Return the name and the lines of the cell that a file stands for; no lines if this notebook has not run it."""
    compiler = getattr(current_shell(), "compile", None)
    other_cell = SOME_CELL if _CELL_FILE.search(file) else ""
    if compiler is None:
        return other_cell, []
    # ipykernel names the file after the cell's text, in a folder that changes with each restart.
    for name in (file, str(Path(compiler.get_code_name("", "", 0)).parent / Path(file).name)):
        if label := _label(compiler, name):
            return " ".join(label), lines_of(masked_code("".join(linecache.getlines(name)), keep_lines=True))
    return other_cell, []


def _label(compiler: Any, file: str) -> Iterable[str] | None:
    """Return the words that name a cell's file, such as "Cell" and "In[3]"; None for any other file."""
    label: Iterable[str] | None = compiler.format_code_name(file) if hasattr(compiler, "format_code_name") else None
    return label
