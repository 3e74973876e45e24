"""`Metrics`: the numbers that a running node reports with `ctx.metric(name, value, step=)`."""

from __future__ import annotations

from math import isfinite
from typing import Any

from ..core.base.errors import SchemaError
from ..core.base.field_types import brief

POINTS = 200  #: of a curve; a longer one keeps every other point, again and again
NAMES = 50  #: metrics of one attempt


def number_of(value: Any, what: str) -> float:
    """Convert anything that `float` accepts. Raises a `SchemaError` that begins with `what` for other values."""
    try:
        return float(value)
    except (TypeError, ValueError, OverflowError) as error:
        raise SchemaError(f"{what} must be a number, not {brief(value)}") from error


class Metrics:
    """Of one attempt. Curves are thinned, so that a long training costs no more than a short one."""

    def __init__(self) -> None:
        self.last: dict[str, float] = {}
        self.curves: dict[str, list[list[float]]] = {}
        self._every: dict[str, int] = {}
        self._seen: dict[str, int] = {}

    def add(self, name: str, value: Any, step: float | None) -> float:
        """Add a value. Raises `SchemaError` if it is not a number."""
        number = number_of(value, f"metric {name!r}")
        if name not in self.last and len(self.last) >= NAMES:
            raise SchemaError(f"a node has at most {NAMES} metrics; {name!r} is one more")
        seen = self._seen[name] = self._seen.get(name, 0) + 1
        if isfinite(number):
            self.last[name] = number
            curve, every = self.curves.setdefault(name, []), self._every.setdefault(name, 1)
            if (seen - 1) % every == 0:
                curve.append([float(seen if step is None else step), number])
            if len(curve) > POINTS:
                self.curves[name], self._every[name] = curve[::2], every * 2
        return number
