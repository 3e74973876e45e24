"""Tells which outputs in a notebook's file are behind the screen, because this kernel has run their cells since."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from ...core.dag.cells import is_notebook
from ...lab.kernel import current_shell
from ...lab.pull.notebook_json import cells_of
from .cell_names import latest_runs


def outdated_outputs(path: Path, texts: Mapping[int, str]) -> tuple[int, ...]:
    """Return the cells that this kernel has run, unless the file has what they showed then.

    Execution counts cannot tell, since *Restart and run all* gives the same ones again."""
    counts = latest_runs()
    if not counts or not is_notebook(path.name):
        return ()
    outdated = []
    for number, cell in enumerate(cells_of(path), 1):
        count = counts.get(texts.get(number, "").strip())
        if count is not None and _saved_text(cell) not in ("", _shown_text(count)):
            outdated.append(number)
    return tuple(outdated)


def _saved_text(cell: Mapping[str, Any]) -> str:
    parts: list[Iterable[str]] = []
    for output in cell.get("outputs") or ():
        if output.get("name") == "stdout":
            parts.append(output.get("text", ""))
        elif output.get("output_type") == "execute_result":
            parts.append(output.get("data", {}).get("text/plain", ""))
    return "".join(map("".join, parts))


def _shown_text(count: int) -> str:
    """Older releases of IPython keep no outputs. There, no saved text counts as the latest."""
    history = getattr(current_shell(), "history_manager", None)
    parts: list[Iterable[str]] = []
    for output in getattr(history, "outputs", {}).get(count, ()):
        if output.output_type == "out_stream":
            parts.append(output.bundle["stream"])
        elif output.output_type == "execute_result":
            parts.append(output.bundle.get("text/plain", ""))
    return "".join(map("".join, parts))
