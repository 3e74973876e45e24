"""The metrics of a result: the numbers in its value, and those of them that the journal has."""

from __future__ import annotations

import json
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import suppress
from decimal import Decimal
from functools import lru_cache
from numbers import Real
from typing import Any, cast, get_args

from hexdag_lab.core.base.field_types import DirectedNumber, Direction, encodable

from .run import NodeRecord

VALUE = "value"  #: the name of the metric that a plain number is
NAMES = 10_000  #: metrics of one attempt
DEPTH = 5  #: levels of dicts in which numbers count
LAZY_ITEMS = 30  #: a mapping that is no dict may load each item, so only a small one is read
LONGEST_NAME = 200  #: characters of the name of a metric


def as_number(value: Any) -> float | None:
    """Return a real number of any type as a float, also an array or tensor without dimensions; else None."""
    if type(value) is float:
        return value
    with suppress(Exception):  # a result can be any object
        read = next((name for name in ("item", "numpy") if hasattr(type(value), name)), None)
        if read is not None:
            if value.shape != () or getattr(value.dtype, "kind", "f") not in "iuf":
                return None
            value = getattr(value, read)()
        if type(value) is not bool and isinstance(value, Real | Decimal):
            return float(value)
    return None


def metrics_of(value: Any) -> dict[str, float]:
    """Return the numbers in a result: a plain one as "value", those of a dict by their keys, as in "test.accuracy"."""
    return {name: float(number) for name, number in numbers_by_name(value).items()}


def numbers_by_name(value: Any) -> dict[str, float]:
    """Return the same as `metrics_of`, but keep each `DirectedNumber`."""
    if (number := _keeping_direction(value)) is not None:
        return {VALUE: number}
    found: dict[str, float] = {}
    with suppress(Exception):  # a user's mapping must not make the node fail
        if isinstance(value, dict) or (isinstance(value, Mapping) and len(value) <= LAZY_ITEMS):
            for name, number in numbers_in(value):
                found.setdefault(name, number)
    return found


def numbers_in(mapping: Mapping[Any, Any], prefix: str = "") -> Iterator[tuple[str, float]]:
    """Yield the numbers in nested dicts, the outer ones first. A dict beyond `NAMES` items is data, and is skipped."""
    todo, room = deque([(prefix, mapping, 1)]), NAMES
    while todo:
        path, level, depth = todo.popleft()
        if len(level) > room:
            continue
        room -= len(level)
        for key, item in level.items():
            if not (isinstance(key, str) or (path and as_number(key) is not None)):  # such as the id of a class
                continue
            name = encodable(f"{path}{key}")
            if len(name) > LONGEST_NAME:
                continue
            if isinstance(item, dict) and depth < DEPTH:
                todo.append((f"{name}.", item, depth + 1))
            elif (number := _keeping_direction(item)) is not None:
                yield name, number


def _keeping_direction(value: Any) -> float | None:
    return value if issubclass(type(value), DirectedNumber) else as_number(value)


def directions_of(numbers: Mapping[str, float]) -> dict[str, Direction]:
    """Return the direction of each metric that has its own."""
    return {name: number.best for name, number in numbers.items() if isinstance(number, DirectedNumber)}


def journaled_direction(rec: NodeRecord, metric: str) -> Direction | None:
    """Return the direction that a node's `hx.score` gives a metric; None if the metric is no such score."""
    if rec.preview is None or rec.preview.codec != "json":
        return None
    text = rec.preview.inline or rec.preview.metrics
    return _direction_in(text, metric) if b'"directions"' in text else None


@lru_cache(maxsize=1024)  # screens rank the nodes for each update
def _direction_in(text: bytes, metric: str) -> Direction | None:
    try:
        direction = json.loads(text)["directions"][metric]
    except ValueError, TypeError, LookupError, RecursionError:  # a worker can report anything
        return None
    if direction not in get_args(Direction):
        return None
    return cast(Direction, direction)


def journaled_metric(rec: NodeRecord, metric: str) -> float | None:
    """Return a metric of a node's result without reading a blob or a pickle; None if the journal does not have it."""
    kept = rec.preview or rec.result
    if kept is None or kept.codec != "json":
        return None
    return _metric_in(kept.inline or kept.metrics, metric, rec.preview is not None)


@lru_cache(maxsize=1024)  # trust is computed again for each vote
def _metric_in(text: bytes, metric: str, is_preview: bool) -> float | None:
    try:
        data = json.loads(text)
        return float((data["metrics"] if is_preview else metrics_of(data))[metric])
    except ValueError, TypeError, LookupError, OverflowError, RecursionError:  # a worker can report anything
        return None


def is_hidden(rec: NodeRecord) -> bool:
    """Whether a result was made under `preview=False`. A spec from the journal lacks that option."""
    if rec.preview is None or rec.preview.inline is None:
        return False
    try:
        shown = json.loads(rec.preview.inline)
    except ValueError, RecursionError:  # a worker can report anything
        return False
    return isinstance(shown, dict) and shown.get("kind") == "none" and not shown.get("text")
