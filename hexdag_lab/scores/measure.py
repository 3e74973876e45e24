"""The score of a study: the numbers in the objective's result, their mean, and the other numbers beside them.

`numbers_of` runs beside the node, inside the sandbox. `measured` runs outside, and trusts nothing that it is given.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import is_dataclass, replace
from hashlib import sha256
from itertools import islice
from math import isfinite
from types import SimpleNamespace
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import and_more
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.core.runs.sandbox import Measure

from .comparison import LARGEST_SCORE, Values, noise_of, scale_of
from .metrics import LONGEST_NAME, VALUE, as_number, metrics_of
from .score import OrderedScore, Score

MOST_METRICS = 30  #: other numbers that are kept beside a score
LONGEST_WHY = 500  #: characters
_LISTED = 20  # names in an error
_DIGEST = re.compile(r"([0-9a-f]{64})?")
_FIX = "return hx.score(metric, labels, predictions), a number, or a sequence with a number for each row"
_MISSING = object()


class Numbers(NamedTuple):
    """The numbers of a score. `tuple(numbers)` is plain data.

    Attributes:
        values: A number, a `Score`, or a float64 array with one dimension.
        digest: A digest of the sequence's index, or "" if it has none.
        others: The name and value of the result's other numbers, and the direction of each that is a `Score`.
    """

    values: float | NDArray[np.float64]
    digest: str = ""
    others: tuple[tuple[str, float, Direction | None], ...] = ()


def numbers_of(value: Any, metric: str) -> Numbers:
    """Read the score from a node's result.

    Args:
        value: What the node returned.
        metric: "" for the value itself, or a key, attribute, column or label of it. Dots lead into nested values.

    Raises:
        SchemaError: If there is no such metric, or it is neither a finite number nor a sequence of them.
    """
    what = f"the metric {metric!r}" if metric else "the result"
    others = _others(value, metric)
    if metric and not (metric == VALUE and as_number(value) is not None):
        found = _find(value, metric)
        if found is _MISSING:
            raise SchemaError(_no_such_metric(value, metric))
        value = found
    number = value if isinstance(value, Score) else as_number(value)
    if number is not None:
        return Numbers(_finite(number, what), "", others)
    sequence = _finite(_sequence(value, what), what)
    return Numbers(sequence, _digest(value.index) if _is(value, "Series") else "", others)


def measured(numbers: Numbers, *, against: Values | None = None) -> Measure:
    """Compute the score.

    Args:
        numbers: What `numbers_of` returned, or a tuple of its fields. They are checked again.
        against: The earlier values of the same rows, for the standard error of the change.

    Raises:
        SchemaError: If `numbers_of` cannot have returned these numbers, or the score is too large.
    """
    values, digest, others = _validated(numbers)
    if isinstance(values, Score):
        why = safe_line(values.why[:LONGEST_WHY])
        measure = Measure(float(values), None, values.digest, rows=values.rows, groups=values.groups, why=why)
        measure = replace(measure, best=values.best)
    elif isinstance(values, float):
        measure = Measure(values)
    else:
        scale = scale_of(values)
        measure = Measure(float(np.mean(values / scale)) * scale, len(values), digest)
    if abs(measure.mean) >= LARGEST_SCORE:
        raise SchemaError(
            f"the score is {measure.mean:.3g}, and a study takes scores below {LARGEST_SCORE:.0e}; "
            "if the model has not diverged, scale the score down or take its logarithm"
        )
    if against is not None and isinstance(values, Score | np.ndarray):
        measure = replace(measure, noise=noise_of(against, values))
    metrics = FrozenDict({safe_line(name): number for name, number, _ in others})
    directions = FrozenDict({safe_line(name): best for name, _, best in others if best is not None})
    return replace(measure, metrics=metrics, directions=directions)


def with_reported(measure: Measure, reported: Mapping[str, Any], metric: str) -> Measure:
    """Add the numbers that the node has reported with `ctx.metric` to those beside its score."""
    metrics = dict(measure.metrics)
    for name, number in reported.items():
        if len(metrics) < MOST_METRICS and name != (metric or VALUE) and type(number) is float and isfinite(number):
            metrics.setdefault(safe_line(name[:LONGEST_NAME]), number)
    return replace(measure, metrics=FrozenDict(metrics))


def _others(value: Any, metric: str) -> tuple[tuple[str, float, Direction | None], ...]:
    """Return the numbers that a result has beside its score."""
    if not metric or as_number(value) is not None:
        return ()
    others: list[tuple[str, float, Direction | None]] = []
    for name, number in metrics_of(_as_mapping(value)).items():
        if name != metric and isfinite(number) and len(others) < MOST_METRICS:
            item = _find(value, name)
            others.append((name, float(number), item.best if isinstance(item, Score) else None))
    return tuple(others)


def _as_mapping(value: Any) -> Any:
    if _is(value, "Series") and len(value) <= MOST_METRICS:
        return value.to_dict()
    if hasattr(value, "_asdict"):
        return value._asdict()
    if is_dataclass(value) or isinstance(value, SimpleNamespace):
        return getattr(value, "__dict__", {})
    return value


def _is(value: Any, name: str, library: str = "pandas") -> bool:
    return isinstance(value, getattr(sys.modules.get(library), name, ()))  # loaded if there is such a value


def _is_frame(value: Any) -> bool:
    return _is(value, "DataFrame") or _is(value, "DataFrame", "polars")


def _keys(value: Any) -> Any:
    """The keys, columns or labels of a value; None if it has only attributes."""
    if _is_frame(value):
        return value.columns
    return value.keys() if isinstance(value, Mapping) or _is(value, "Series") else None


def _child(value: Any, name: str) -> Any:
    keys = _keys(value)
    if keys is None:
        return getattr(value, name, _MISSING)
    key = next((key for key in keys if isinstance(key, str) and key == name), _MISSING)
    if key is _MISSING:  # such as the id of a class
        key = next((key for key in keys if str(key) == name), _MISSING)
    if key is _MISSING:
        return key
    return value.loc[key] if _is(value, "Series") else value[key]


def _splits(path: str) -> list[tuple[str, str]]:
    """Each way to cut a path at a dot. Longer names come first, because outer keys win in a node's metrics."""
    return [(path[:at], path[at + 1 :]) for at in reversed(range(len(path))) if path[at] == "."]


def _find(value: Any, path: str) -> Any:
    found = _child(value, path)
    for name, rest in _splits(path):
        if found is _MISSING and (inner := _child(value, name)) is not _MISSING:
            found = _find(inner, rest)
    return found


def _names(value: Any) -> str:
    """The names that a metric can have in a value, as text."""
    keys = _keys(value)
    if keys is None:
        own: Any = getattr(value, "_fields", ()) or getattr(value, "__dict__", ()) or getattr(value, "__slots__", ())
        keys = [name for name in own if not name.startswith("_")]
    listed = ", ".join(repr(str(key)[:LONGEST_NAME]) for key in islice(keys, _LISTED))
    return listed + (f" {and_more(len(keys) - _LISTED)}" if len(keys) > _LISTED else "")


def _no_such_metric(value: Any, path: str, where: str = "the result") -> str:
    for name, rest in _splits(path):
        if (inner := _child(value, name)) is not _MISSING:
            return _no_such_metric(inner, rest, f"{name!r} of {where}")
    if _is(value, "Series") and len(value) > _LISTED:
        return f"{where} has no {path!r}: it is a Series of {len(value):,} rows. Leave out the metric to use its mean"
    if names := _names(value):
        return f"{where} has no {path!r}; it has {names}. Name one of these as the metric, or return {path!r} too"
    return f"{where} has no {path!r}: it is {brief(value)}. Return a dict with that key, or leave out the metric"


def _sequence(value: Any, what: str) -> NDArray[np.float64]:
    if _is(value, "Series") and value.dtype.kind not in "Mm" and not isinstance(value.dtype, np.dtype):
        value = value.to_numpy(object, na_value=np.nan)
    elif isinstance(value, list | tuple) and not hasattr(value, "_fields"):
        value = np.fromiter(value, object, len(value))
    elif not hasattr(value, "__array__") or _is_frame(value):
        if names := _names(value):
            raise SchemaError(f"{what} is a {type(value).__name__}, not a number; name one of {names} as the metric")
        raise SchemaError(f"{what} is {brief(value)}, not a number; {_FIX}")
    try:
        array = np.asarray(value)
    except Exception as error:  # such as a tensor on a GPU
        raise SchemaError(f"{what} cannot be read as an array ({error}); {_FIX}") from error
    if array.ndim == 0:
        raise SchemaError(f"{what} is {brief(value)}, not a number; {_FIX}")
    if array.shape[1:] not in ((), (1,)):
        raise SchemaError(f"{what} has the shape {array.shape}, but a score has one dimension; {_FIX}")
    array = array.reshape(-1)
    if array.dtype.kind not in "biufO" and array.size:
        raise SchemaError(f"{what} holds values such as {brief(str(array[0]))} ({array.dtype}), not numbers; {_FIX}")
    numbers = np.array([_item(item, what) for item in array] if array.dtype == object else array, np.float64)
    if np.ma.isMaskedArray(value):
        numbers[np.ma.getmaskarray(value).reshape(-1)] = np.nan
    return numbers


def _item(item: Any, what: str) -> float:
    number = float(item) if isinstance(item, bool | np.bool_) else as_number(item)
    if number is None:
        raise SchemaError(f"{what} holds {brief(item)}, which is not a number; {_FIX}")
    return number


def _finite(values: float | NDArray[np.float64], what: str) -> float | NDArray[np.float64]:
    if isinstance(values, float):
        if not isfinite(values):
            raise SchemaError(f"{what} is {values}, not a finite number; look for missing values or a division by 0")
    elif not len(values):
        raise SchemaError(f"{what} is empty; {_FIX}")
    elif bad := int(np.count_nonzero(~np.isfinite(values))):
        raise SchemaError(
            f"{what} is NaN or infinite in {bad:,} of its {len(values):,} values; "
            "look for missing values or a division by 0"
        )
    return values


def _digest(index: Any) -> str:
    """A digest of the labels in their order. Names, and the way in which equal labels are stored, do not count."""
    hashed, digest = sys.modules["pandas"].util.hash_pandas_object, sha256()
    for number in range(index.nlevels):
        labels = index.get_level_values(number).infer_objects()
        if isinstance(labels.dtype, np.dtype) and labels.dtype.kind in "iu":
            labels = labels.astype(np.int64)
        elif labels.dtype.kind in "Mm":
            with suppress(ValueError):  # out of the range of nanoseconds
                labels = labels.as_unit("ns")
        elif labels.dtype == object:
            labels = labels.map(str)
        digest.update(hashed(labels).to_numpy().tobytes())
    return digest.hexdigest()


def _validated(numbers: Any) -> Numbers:
    if isinstance(numbers, tuple) and len(numbers) == len(Numbers._fields):
        values, digest, others = numbers
        is_sequence = type(values) is np.ndarray and values.dtype == np.float64 and values.ndim == 1
        is_score = is_sequence or type(values) in (float, Score, OrderedScore)
        if is_score and type(digest) is str and _DIGEST.fullmatch(digest) and _are_others(others):
            return Numbers(_finite(values, "the score"), digest, others)
    raise SchemaError(f"the score is malformed; {_FIX}")


def _are_others(others: Any) -> bool:
    return type(others) is tuple and len(others) <= MOST_METRICS and all(map(_is_other, others))


def _is_other(other: Any) -> bool:
    match other:
        case (str(name), float(number), None | str("min") | str("max")):
            return len(name) <= LONGEST_NAME and type(number) is float and isfinite(number)
    return False
