"""`PrintedNumbers`: tells whether a file has printed the mean of some values."""

from __future__ import annotations

import re
from bisect import bisect_left
from collections.abc import Iterable, Sequence
from math import fsum
from typing import NamedTuple

from .values import Scalar

TOLERANCE = 1e-6  #: relative; the code may compute in float32
_NUMBER = re.compile(r"(?<![\w.])(\d+)(?:\.(\d+))?\s?(%?)")
_FRACTION = re.compile(r"(?<![\w.])(\d+(?:\.\d+)?)\s*(?:/|of|out of)\s*(\d+)")
_PROGRESS_BAR = re.compile(r"\d+%\|[^\r\n]*")


class PrintedMean(NamedTuple):
    """How a mean is shown. It `is_computed` unless only its two sides are printed, as in "7/10"."""

    scale: int
    is_computed: bool


class PrintedNumbers:
    """The output of a run, and the numbers that its expressions have had."""

    def __init__(self, output: str, computed: Iterable[Scalar]) -> None:
        output = _PROGRESS_BAR.sub("", output)
        self._numbers = set(_NUMBER.findall(output))
        self._fractions = {(float(total), int(count)) for total, count in _FRACTION.findall(output)}
        self._computed = sorted({value for value in computed if isinstance(value, float)})

    def find_mean(self, values: Sequence[float]) -> PrintedMean | None:
        """Return None unless the run has computed and printed the mean, as a share, a percentage or a fraction."""
        total = fsum(values)
        mean = total / len(values)
        if mean and self._is_computed(100 * mean) and self._is_printed(100 * mean):
            return PrintedMean(100, True)
        if self._is_computed(mean) and (self._is_printed(mean) or self._is_printed(100 * mean, with_sign=True)):
            return PrintedMean(1, True)
        if (round(total, 6), len(values)) in self._fractions:
            return PrintedMean(1, False)
        return None

    def _is_computed(self, value: float) -> bool:
        margin = TOLERANCE * abs(value)
        position = bisect_left(self._computed, value - margin)
        return position < len(self._computed) and self._computed[position] <= value + margin

    def _is_printed(self, value: float, *, with_sign: bool = False) -> bool:
        for whole, decimals, sign in self._numbers:
            margin = 0.5 * 10 ** -len(decimals) + TOLERANCE * abs(value)
            if (sign or not with_sign) and abs(float(f"{whole}.{decimals}") - abs(value)) <= margin:
                return True
        return False
