"""The metrics of a node: those that it reports with `ctx.metric`, and all of them as JSON."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import groupby
from math import isfinite
from operator import attrgetter
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import DirectedNumber, Direction, brief
from hexdag_lab.core.runs.result_metrics import LONGEST_NAME as LONGEST_NAME
from hexdag_lab.core.runs.result_metrics import NAMES as NAMES
from hexdag_lab.core.runs.result_metrics import VALUE as VALUE
from hexdag_lab.core.runs.result_metrics import as_number as as_number
from hexdag_lab.core.runs.result_metrics import metrics_of as metrics_of
from hexdag_lab.core.runs.result_metrics import numbers_in as numbers_in

CURVES = 2_000  #: metrics of one attempt that have a curve
POINTS, FEWEST_POINTS, ALL_POINTS = 200, 5, 15_000  #: of one curve at most and at least, and of all curves together

Curves = dict[str, list[list[float]]]
"""Name of a metric -> its `[step, value]` pairs."""


def number_of(value: Any, what: str) -> float:
    """Convert anything that `float` accepts. Raises a `SchemaError` that begins with `what` for other values."""
    try:
        return float(value)
    except (TypeError, ValueError, OverflowError) as error:
        raise SchemaError(f"{what} must be a number, not {brief(value)}") from error


def as_json(value: float) -> float | str:
    """Return a number as JSON can hold it: NaN and infinities become text, which `float` reads again."""
    return value if isfinite(value) else str(value)


def numbers_to_json(metrics: Mapping[str, float], curves: Mapping[str, Any]) -> dict[str, Any]:
    """Return the `metrics` and `curves` of a preview as valid JSON data."""
    return {
        "metrics": {name: as_json(value) for name, value in metrics.items()},
        "curves": {name: [[step, as_json(value)] for step, value in curve] for name, curve in curves.items()},
    }


def numbers_from_json(data: Mapping[str, Any]) -> dict[str, Any]:
    """Return the data of a preview with the numbers that `numbers_to_json` was given."""
    metrics, curves = data.get("metrics", {}), data.get("curves", {})
    return {
        **{key: part for key, part in data.items() if key != "directions"},  # only the core reads these
        "metrics": {name: float(value) for name, value in metrics.items()},
        "curves": {name: [[step, float(value)] for step, value in curve] for name, curve in curves.items()},
    }


class _Point(NamedTuple):
    number: int  # counts the values of a metric from 1, because steps may repeat or go back
    step: float
    value: float


def _thinned(points: list[_Point], most: int) -> list[_Point]:
    """At most `most` points: the first, the last, and of each stretch the extremes and where it stops being finite."""
    if len(points) <= most:
        return points
    stretches, count = max(1, most * 3 // 10), points[-1].number
    kept = {point.number: point for point in (points[0], points[-1])}
    for _, group in groupby(points, lambda point: (point.number - 1) * stretches // count):
        stretch = list(group)
        finite = [point for point in stretch if isfinite(point.value)]
        chosen = [point for point in stretch if not isfinite(point.value)][:1]
        chosen += [pick(finite, key=attrgetter("value")) for pick in (min, max) if finite]
        kept |= {point.number: point for point in chosen}
    return [kept[number] for number in sorted(kept)]


class Metrics:
    """The reported metrics of one attempt. Curves are thinned, so that a long training costs no more than a short one.

    Args:
        saved: The `snapshot` of an earlier attempt at its last checkpoint. It counts once `resume` is called.
    """

    def __init__(self, saved: Mapping[str, Any] | None = None) -> None:
        self.last: dict[str, float] = {}
        self.directions: dict[str, Direction] = {}  #: of the metrics that are an `hx.score`
        self.dropped = 0  #: values that were not kept, because there are `NAMES` metrics already
        self._points: dict[str, list[_Point]] = {}
        self._saved = saved
        self._resumed: set[str] = set()

    @property
    def _most_points(self) -> int:
        return max(FEWEST_POINTS, min(POINTS, ALL_POINTS // max(1, len(self._points))))

    @property
    def curves(self) -> Curves:
        """The curve of each metric."""
        return {name: [[p.step, p.value] for p in points] for name, points in self._thinned().items()}

    def _thinned(self) -> dict[str, list[_Point]]:
        most = self._most_points
        return {name: _thinned(points[:], most) for name, points in self._points.copy().items()}  # `add` may be running

    def add(self, name: str, value: Any, step: float | None) -> float:
        """Add a value. Raises `SchemaError` if it is not a number."""
        number = number_of(value, f"metric {name!r}")
        if name not in self.last and len(self.last) >= NAMES:
            self.dropped += 1
            return number
        self.last[name] = number
        if isinstance(value, DirectedNumber):
            self.directions[name] = value.best
        if name in self._points or len(self._points) < CURVES:
            points = self._points.get(name, [])
            if name in self._resumed:
                self._resumed.remove(name)
                points = [point for point in points if step is None or point.step < step]  # these steps are repeated
            count = points[-1].number + 1 if points else 1
            points.append(_Point(count, float(count if step is None else step), number))
            self._points[name] = _thinned(points, self._most_points)
        return number

    def snapshot(self) -> dict[str, Any]:
        """Return the metrics as JSON data, to be saved with a checkpoint."""
        return {
            "directions": self.directions.copy(),
            "last": {name: as_json(value) for name, value in self.last.items()},
            "points": {name: [[*p[:2], as_json(p.value)] for p in points] for name, points in self._thinned().items()},
        }

    def resume(self) -> None:
        """Continue the saved curves, because the node continues from its checkpoint."""
        saved, self._saved = self._saved, None
        if saved is not None:
            points = {name: [_Point(n, s, float(v)) for n, s, v in curve] for name, curve in saved["points"].items()}
            self._resumed = points.keys() - self._points.keys()
            self.last = {name: float(value) for name, value in saved["last"].items()} | self.last
            self.directions = saved.get("directions", {}) | self.directions
            self._points = points | self._points
