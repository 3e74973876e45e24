"""What the owner knows a notebook's cells by: the numbers that Jupyter shows beside them, and their first lines."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.lab.kernel import current_shell
from hexdag_lab.lab.pull.notebook_json import cells_of

from .cells import PlainFile

MAX_LINE_LENGTH = 44


def prompts_of(path: Path, texts: Mapping[int, str], *, runs_here: bool = False) -> tuple[tuple[int, int], ...]:
    """Return the execution count of each cell that has one. `runs_here`: this kernel runs the notebook."""
    if not is_notebook(path.name):
        return ()
    saved = {number: cell.get("execution_count") for number, cell in enumerate(cells_of(path), 1)}
    # The file is behind the screen if the user has run cells since saving it.
    latest = latest_runs() if runs_here else {}
    counts = {number: latest.get(text.strip(), saved.get(number)) for number, text in texts.items()}
    return tuple((number, count) for number, count in counts.items() if type(count) is int)


def latest_runs() -> dict[str, int]:
    """Return the latest execution count of each text that this kernel has run."""
    history = getattr(current_shell(), "history_manager", None)
    if history is None:
        return {}
    return {text.strip(): count for count, text in enumerate(history.input_hist_raw) if text.strip()}


def first_lines(file: PlainFile) -> tuple[tuple[int, str], ...]:
    """Return the first line of each cell of a notebook, shortened and without secrets."""
    if not is_notebook(file.name):
        return ()
    return tuple((number, _first_line(text)) for number, text in file.texts.items())


def _first_line(text: str) -> str:
    line = safe_line(masked_code(text).strip().partition("\n")[0]).strip()
    return line if len(line) <= MAX_LINE_LENGTH else f"{line[: MAX_LINE_LENGTH - 1]}…"
