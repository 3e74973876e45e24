"""Which of the lines that a run has printed show its score."""

from __future__ import annotations

from typing import NamedTuple

from .saved_outputs import NUMBER, shows_value

MAX_PRINTED_LINES = 500


class PrintedLines(NamedTuple):
    """The printed lines that have a decimal number, each as `without_numbers` gives it."""

    with_score: tuple[str, ...]
    others: tuple[str, ...]


def printed_lines(output: str, score: float) -> PrintedLines:
    """Sort the last lines of an output by whether they show a score."""
    # Lines with only whole numbers, such as counts, are left out.
    lines = [line for line in output.splitlines() if "." in "".join(NUMBER.findall(line))]
    printed: dict[bool, list[str]] = {True: [], False: []}
    for line in lines[-MAX_PRINTED_LINES:]:
        shows_score = any(shows_value(number, abs(score)) for number in NUMBER.findall(line))
        printed[shows_score].append(without_numbers(line))
    return PrintedLines(tuple(dict.fromkeys(printed[True])), tuple(dict.fromkeys(printed[False])))


def without_numbers(line: str) -> str:
    """Return what a printed line has in common with that of another run."""
    return " ".join(NUMBER.sub("0", line).split())
