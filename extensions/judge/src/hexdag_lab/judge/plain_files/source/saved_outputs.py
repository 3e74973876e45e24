"""The outputs in a notebook's file: whether they show a score, and whether the screen has newer ones."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.lab.kernel import current_shell
from hexdag_lab.lab.pull.notebook_json import cells_of

from .cell_names import latest_runs
from .cells import PlainFile

NUMBER = re.compile(r"\d+(?:\.\d+)?(?:e[-+]?\d+)?")
TOLERANCE = 1e-3  #: the share by which a score can differ between machines


class SavedOutput(NamedTuple):
    """What a cell has printed, and the texts of the values that it has displayed."""

    printed: str
    results: tuple[str, ...]


def output_without_score(path: Path, file: PlainFile, cell: int, score: float) -> SavedOutput | None:
    """Return the saved output of a cell if it shows numbers, and the score is not among them."""
    if not is_notebook(file.name) or cell in file.outdated_outputs:
        return None
    outputs = [output for saved in cells_of(path)[cell - 1 : cell] for output in saved.get("outputs") or ()]
    printed = "".join("".join(output.get("text", "")) for output in outputs)
    results = tuple(filter(None, map(_result_of, outputs)))
    numbers = NUMBER.findall("\n".join([printed, *results]))
    # A negated error may be printed with either sign.
    if not numbers or any(shows_value(number, abs(score)) for number in numbers):
        return None
    return SavedOutput(printed, results)


def _result_of(output: dict[str, Any]) -> str:
    is_result = output.get("output_type") == "execute_result"
    return "".join(output.get("data", {}).get("text/plain", "")).strip() if is_result else ""


def shows_value(number: str, value: float) -> bool:
    """Return whether a number is a value after rounding, also in percent. A whole number is more likely a count."""
    decimals = len(number.partition(".")[2])
    if "." not in number:
        return False
    last_digit = 0.0 if "e" in number else 10.0**-decimals
    return any(abs(float(number) - shown) <= 0.51 * last_digit + TOLERANCE * shown for shown in (value, 100 * value))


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
    """Return the text that this kernel has shown for a cell; "" in releases of IPython that keep no outputs."""
    history = getattr(current_shell(), "history_manager", None)
    parts: list[Iterable[str]] = []
    for output in getattr(history, "outputs", {}).get(count, ()):
        if output.output_type == "out_stream":
            parts.append(output.bundle["stream"])
        elif output.output_type == "execute_result":
            parts.append(output.bundle.get("text/plain", ""))
    return "".join(map("".join, parts))
