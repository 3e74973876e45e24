"""The score of a study: the numbers in the objective's result, their mean, and their interval against earlier ones.

`numbers_of` runs beside the node, inside the sandbox. `measured` runs outside, and trusts nothing that it is given.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Mapping
from contextlib import suppress
from hashlib import sha256
from itertools import islice
from math import isfinite, sqrt
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from ..core.base.errors import SchemaError
from ..core.base.field_types import brief
from ..core.runs.sandbox import Measure
from .metrics import LONGEST_NAME, VALUE, as_number

CONFIDENCE = 0.95
ROUNDING = 1e-12  #: a difference up to this share of the values is rounding noise
ROUNDING_32 = 5e-7  #: the same for values that were computed as float32
_LISTED = 20  # names in an error
_DIGEST = re.compile(r"([0-9a-f]{64})?")
_FIX = "return a number, or a sequence with one number for each row, fold or seed"
_MISSING = object()


class Numbers(NamedTuple):
    """The numbers of a score. `tuple(numbers)` is plain data.

    Attributes:
        values: A number, or a float64 array with one dimension.
        digest: A digest of the sequence's index, or "" if it has none.
    """

    values: float | NDArray[np.float64]
    digest: str = ""


def numbers_of(value: Any, metric: str) -> Numbers:
    """Read the score from a node's result.

    Args:
        value: What the node returned.
        metric: "" for the value itself, or a key, attribute, column or label of it. Dots lead into nested values.

    Raises:
        SchemaError: If there is no such metric, or it is neither a finite number nor a sequence of them.
    """
    what = f"the metric {metric!r}" if metric else "the result"
    if metric and not (metric == VALUE and as_number(value) is not None):
        found = _find(value, metric)
        if found is _MISSING:
            raise SchemaError(_no_such_metric(value, metric))
        value = found
    number = as_number(value)
    if number is not None:
        return Numbers(_finite(number, what))
    return Numbers(_finite(_sequence(value, what), what), _digest(value.index) if _is(value, "Series") else "")


def measured(numbers: Numbers, *, against: Numbers | NDArray[np.float64] | None = None) -> Measure:
    """Compute the score.

    Args:
        numbers: What `numbers_of` returned, or a tuple of its fields. They are checked again.
        against: An earlier sequence. If both have the same length of at least 2, the result has the paired 95 %
            interval of `numbers` minus `against`.

    Raises:
        SchemaError: If `numbers_of` cannot have returned these numbers.
    """
    values, digest = _validated(numbers)
    if isinstance(values, float):
        return Measure(mean=values)
    interval = None
    if against is not None:
        earlier = _validated(against if isinstance(against, tuple) else (against, "")).values
        if not isinstance(earlier, float) and len(earlier) == len(values) > 1:
            interval = _interval(values, earlier)
    scale = _scale(values)
    return Measure(mean=float(np.mean(values / scale)) * scale, count=len(values), index=digest, interval=interval)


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
    return listed + (f" and {len(keys) - _LISTED} more" if len(keys) > _LISTED else "")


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
    if isinstance(numbers, tuple) and len(numbers) == 2:
        values, digest = numbers
        is_sequence = type(values) is np.ndarray and values.dtype == np.float64 and values.ndim == 1
        if (is_sequence or type(values) is float) and type(digest) is str and _DIGEST.fullmatch(digest):
            return Numbers(_finite(values, "the score"), digest)
    raise SchemaError(f"the score is malformed; {_FIX}")


def _scale(*arrays: NDArray[np.float64]) -> float:
    """A power of 2 near the largest value. Dividing by it is exact, and keeps sums and squares from overflowing."""
    return float(np.ldexp(0.5, np.frexp(max(np.abs(array).max() for array in arrays))[1]))


def _interval(after: NDArray[np.float64], before: NDArray[np.float64]) -> tuple[float, float]:
    from scipy.special import stdtrit  # slow to load, though much quicker than scipy.stats

    scale, count = _scale(after, before), len(after)
    differences = after / scale - before / scale
    mean = float(differences.mean())
    margin = float(stdtrit(count - 1, (1 + CONFIDENCE) / 2) * differences.std(ddof=1)) / sqrt(count)
    low, high = mean - margin, mean + margin
    rounding = ROUNDING_32 if _is_float32(after) or _is_float32(before) else ROUNDING
    if abs(mean) <= rounding * np.abs(before / scale).mean():  # noise that is the same in each row looks certain
        low, high = min(low, 0.0), max(high, 0.0)
    if not (isfinite(low * scale) and isfinite(high * scale)):
        raise SchemaError("the score's values are too large to compare; scale them down")
    return low * scale, high * scale


def _is_float32(values: NDArray[np.float64]) -> bool:
    """Whether fractions have only the digits of a float32."""
    with np.errstate(all="ignore"):
        return bool((values.astype(np.float32) == values).all() and (values % 1).any())
