"""`BufferPickler`: also leaves out the large columns that their libraries would write into the pickle itself.

As buffers they are copied fast, and stored once for all results that have them. The pickles call nothing of this
package.
"""

from __future__ import annotations

import pickle
import sys
from collections.abc import Callable
from datetime import date, timedelta
from decimal import Decimal
from pickle import PickleBuffer
from typing import Any

from hexdag_lab.pickling.pickler import Pickler

LARGE = 64 * 1024  #: bytes; smaller buffers stay in the pickle
_SCALARS = {str, bytes, int, float, bool, type(None), date, timedelta, Decimal}

Reduced = tuple[Any, ...]


class BufferPickler(Pickler):
    """Use it with a `buffer_callback`."""

    def reducer_override(self, obj: Any) -> Any:
        kind = type(obj)
        reduce = _REDUCERS.get(kind.__name__)
        if reduce is not None and kind is getattr(sys.modules.get(reduce[0]), kind.__name__, None):
            return reduce[1](obj) or super().reducer_override(obj)
        return super().reducer_override(obj)


class _Call:
    """Is unpickled as the result of a call."""

    def __init__(self, function: Callable[..., Any], *arguments: Any) -> None:
        self._reduced = function, arguments

    def __reduce__(self) -> Reduced:
        return self._reduced


def _array(array: Any) -> Reduced | None:
    """Reduce a large array of times or objects, or with gaps, for which numpy has no buffer; None for others."""
    if array.nbytes <= LARGE or not array.dtype.isnative:
        return None
    np = sys.modules["numpy"]
    if array.dtype == object:
        return _objects(array)
    if array.dtype.kind in "mM":
        return np.ndarray.view, (np.require(array, requirements="W").view(np.int64), array.dtype)
    if array.dtype.kind in "biufc" and not array.flags.forc and not _is_transposed(array):
        return np.asarray, (array.copy(),)
    return None


def _is_transposed(array: Any) -> bool:
    """Whether an array has no gaps, though its axes are in another order. numpy keeps that order itself."""
    return bool(array.transpose(sorted(range(array.ndim), key=lambda axis: -array.strides[axis])).flags.c_contiguous)


def _objects(array: Any) -> Reduced | None:
    """Reduce a column of texts or dates to its own pickle; None for other objects, which may be shared."""
    np = sys.modules["numpy"]
    is_block = array.ndim == 2 and array.flags.c_contiguous and array[0].nbytes > LARGE  # of a frame
    if not (is_block or array.ndim == 1) or not set(map(type, array.flat)) <= _SCALARS:
        return None
    if is_block:
        return np.stack, (list(array),)
    data = pickle.dumps(array, protocol=5)
    return (pickle.loads, (PickleBuffer(data),)) if len(data) > LARGE else None


def _polars_frame(frame: Any) -> Reduced | None:
    large = frame.estimated_size() > LARGE * frame.width > 0
    return (type(frame), (frame.get_columns(),)) if large else None


def _polars_series(series: Any) -> Reduced | None:
    pl = sys.modules["polars"]
    if series.estimated_size() <= LARGE or series.dtype == pl.Object:
        return None
    numbers = (pl.Float64, pl.Float32, pl.Int64, pl.Int32, pl.Int16, pl.Int8, pl.UInt64, pl.UInt32, pl.UInt16, pl.UInt8)
    if series.dtype in numbers and not series.null_count() and not any(series.flags.values()):
        return pl.Series, (series.name, series.to_numpy())  # neither way copies
    return pl.Series, (), _Call(bytes, PickleBuffer(series.__getstate__()))


_REDUCERS: dict[str, tuple[str, Callable[[Any], Reduced | None]]] = {
    "ndarray": ("numpy", _array),
    "DataFrame": ("polars", _polars_frame),
    "Series": ("polars", _polars_series),
}
