"""`PrintedNumbers`: tells whether a file has printed the mean of some values."""

from __future__ import annotations

import re
from bisect import bisect_left, bisect_right
from collections.abc import Iterable
from math import inf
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
    """The output of a run, and the numbers that it has `computed`, each with its clock."""

    def __init__(self, output: str, computed: Iterable[tuple[Scalar, int]]) -> None:
        output = _PROGRESS_BAR.sub("", output)
        self._numbers = set(_NUMBER.findall(output))
        self._fractions = {(float(total), int(count)) for total, count in _FRACTION.findall(output)}
        self._computed = sorted((value, clock) for value, clock in computed if isinstance(value, float))

    def find_mean(self, total: float, count: float, since: int) -> PrintedMean | None:
        """Return None unless the run has printed a quotient, as a share, a percentage or a fraction.

        Unless it is a fraction, the run must also have computed it `since` a clock: a round number may be anywhere."""
        mean = total / count
        if mean and self._is_computed(100 * mean, since) and self._is_printed(100 * mean):
            return PrintedMean(100, True)
        if self._is_computed(mean, since) and self.shows(mean):
            return PrintedMean(1, True)
        if (round(total, 6), count) in self._fractions:
            return PrintedMean(1, False)
        return None

    def shows(self, value: float) -> bool:
        """Return whether the output has a number, perhaps rounded or in percent."""
        return self._is_printed(value) or self._is_printed(100 * value, with_sign=True)

    def _is_computed(self, value: float, since: int) -> bool:
        margin = TOLERANCE * abs(value)
        start = bisect_left(self._computed, (value - margin, 0))
        end = bisect_right(self._computed, (value + margin, inf))
        return any(clock > since for _, clock in self._computed[start:end])

    def _is_printed(self, value: float, *, with_sign: bool = False) -> bool:
        for whole, decimals, sign in self._numbers:
            margin = 0.5 * 10 ** -len(decimals) + TOLERANCE * abs(value)
            if (sign or not with_sign) and abs(float(f"{whole}.{decimals}") - abs(value)) <= margin:
                return True
        return False
