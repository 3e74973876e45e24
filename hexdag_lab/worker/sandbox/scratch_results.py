"""Turns what an agent's function returns into plain data. This runs inside the sandbox, and so is not trusted.

What `serialization.plain` can write stays as it is. Its near relatives become the closest plain value:

    a figure, axes or a grid of seaborn                            an `hx.Picture`
    a `Counter`, a dataclass, a named tuple, a result of SciPy     a dict
    a dtype                                                        its name
    a table, column or scalar of pyarrow                           that of pandas or Python

A library is only looked at if the code has imported it.
"""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import ItemsView, KeysView, Mapping, ValuesView
from contextlib import suppress
from dataclasses import fields, is_dataclass
from datetime import UTC, datetime, timezone
from enum import Enum
from fractions import Fraction
from importlib import import_module
from typing import Any
from zoneinfo import ZoneInfo

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import size
from hexdag_lab.serialization import plain, values
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.worker.cell.figures import figure_of

from .limits import MOST_RESULT

_WHAT_TO_RETURN = (
    "Return numbers, text, dates, arrays, tables of pandas or Polars, Matplotlib figures, or lists and dicts of these. "
    "In place of a fitted model, return its coefficients, scores or predictions. "
    "In place of a Plotly chart, draw one with Matplotlib"
)
_ATOMS = frozenset({type(None), bool, int, float, str, bytes})


def encode_result(value: Any) -> bytes:
    """Raises `SchemaError`, with what to return instead, if the value is not plain data or is too large."""
    _check_size(values.rough_size(value) or 0)  # before anything is copied
    try:
        data = plain.dumps(_Converter().convert(value, 0))
    except plain.NotPlain as error:
        raise SchemaError(f"the result cannot leave the sandbox, because {error}. {_WHAT_TO_RETURN}") from None
    _check_size(len(data))
    return data


def _check_size(count: int) -> None:
    if count > MOST_RESULT:
        text = f"the result has {size(count)}, and at most {size(MOST_RESULT)} can leave the sandbox"
        raise SchemaError(f"{text}; return a summary, or fewer rows")


class _Converter:
    """Converts one result. What it does not know stays as it is, so that the refusal can name its place."""

    def __init__(self) -> None:
        self._pictures: dict[Any, Picture] = {}  # by figure, which is drawn once for all of its axes

    def convert(self, value: Any, depth: int) -> Any:
        if type(value) in _ATOMS:
            return value
        if depth > plain.MAX_DEPTH:
            raise plain.NotPlain("it contains itself, or is nested too deeply")
        if (figure := _single_figure(value)) is not None:
            if figure not in self._pictures:
                self._pictures[figure] = Picture.from_figure(figure)
            return self._pictures[figure]
        if (items := _named_items(value)) is not None:
            return {self._key(key, depth + 1): self.convert(item, depth + 1) for key, item in items.items()}
        if isinstance(value, set | frozenset):
            return self._key(value, depth)
        if isinstance(value, tuple):
            return tuple(self.convert(item, depth + 1) for item in value)
        if isinstance(value, list | deque | KeysView | ValuesView | ItemsView):
            return [self.convert(item, depth + 1) for item in value]
        if isinstance(value, np.ndarray):
            return self._array(value, depth)
        return self._of_library(value, depth)

    def _of_library(self, value: Any, depth: int) -> Any:
        match _library_of(value):
            case "pandas":
                return self._of_pandas(value, depth)
            case "pyarrow":
                return self._of_pyarrow(value, depth)
            case "polars":
                return _of_polars(value)
        return _scalar(value)

    def _key(self, value: Any, depth: int) -> Any:
        """Like `convert`, for a set, one of its items, or a key. A named tuple must not become a dict there."""
        for kind in (tuple, frozenset, set):
            if isinstance(value, kind):
                return kind(self._key(item, depth + 1) for item in value)
        return value if is_dataclass(value) else self.convert(value, depth)

    def _array(self, array: Any, depth: int) -> Any:
        if isinstance(array, np.ma.MaskedArray):
            array = array.astype(float).filled(np.nan) if array.dtype.kind in "biuf" else np.array(array.tolist())
        array = np.asarray(array)  # a matrix, or an array of records
        if array.dtype.kind == "T":  # texts of any length
            array = array.astype(object)
        if array.dtype != object or _ATOMS.issuperset(map(type, array.flat)):
            return array
        items = (self.convert(item, depth + 1) for item in array.flat)
        return np.fromiter(items, object, array.size).reshape(array.shape)

    # -- pandas and pyarrow

    def _of_pandas(self, value: Any, depth: int) -> Any:
        pd = sys.modules["pandas"]
        if isinstance(value, pd.api.extensions.ExtensionDtype):
            return str(value)
        if isinstance(value, pd.Index):
            return self._index(value, depth)
        if isinstance(value, pd.api.extensions.ExtensionArray):
            return self._column(value, depth)
        if isinstance(value, pd.Series):
            column = self._column(value.array, depth)
            return pd.Series(column, self._index(value.index, depth), column.dtype, value.name, copy=False)
        if isinstance(value, pd.DataFrame):
            return self._frame(value, depth)
        return _scalar(value)

    def _frame(self, frame: Any, depth: int) -> Any:
        pd = sys.modules["pandas"]
        frame = frame.copy(deep=False)
        for position, dtype in enumerate(frame.dtypes):
            if not isinstance(dtype, np.dtype) or dtype.kind == "O":
                column = self._column(frame.iloc[:, position].array, depth)
                frame.isetitem(position, pd.Series(column, frame.index, column.dtype, copy=False))
        frame.index, frame.columns = self._index(frame.index, depth), self._index(frame.columns, depth)
        return frame

    def _index(self, index: Any, depth: int) -> Any:
        pd = sys.modules["pandas"]
        if isinstance(index, pd.MultiIndex):
            return index.set_levels([self._index(level, depth + 1) for level in index.levels])
        if _is_plain(index[:0]) and index.dtype != object:
            return index
        if index.dtype == object:
            labels = np.fromiter((self._key(label, depth + 1) for label in index), object, len(index))
        else:  # this also drops a frequency that has no name
            labels = self._column(index.array, depth)
        index = pd.Index(labels, labels.dtype, name=index.name, tupleize_cols=False)
        return type(index)(index, freq=None) if isinstance(index, pd.DatetimeIndex | pd.TimedeltaIndex) else index

    def _column(self, array: Any, depth: int) -> Any:
        """Return an array of pandas as one of pandas or numpy that is plain."""
        pd, dtype = sys.modules["pandas"], array.dtype
        if isinstance(dtype, pd.ArrowDtype):
            return self._column(_arrow_to_pandas(array.__arrow_array__()).array, depth + 1)
        if isinstance(dtype, pd.CategoricalDtype):
            categories = self._index(array.categories, depth + 1)
            return pd.Categorical.from_codes(array.codes, categories, array.ordered)
        if isinstance(dtype, pd.DatetimeTZDtype):
            return array if _is_plain(array[:0]) else array.tz_convert(_named_zone(dtype.tz) or "UTC")
        is_numpy = isinstance(dtype, np.dtype | pd.SparseDtype) or type(array) is pd.arrays.NumpyExtensionArray
        return self._array(np.asarray(array), depth) if is_numpy else array

    def _of_pyarrow(self, value: Any, depth: int) -> Any:
        pa = sys.modules["pyarrow"]
        if isinstance(value, pa.Scalar):
            return self.convert(value.as_py(), depth + 1)
        if isinstance(value, pa.Array | pa.ChunkedArray | pa.Table | pa.RecordBatch):
            return self.convert(_arrow_to_pandas(value), depth + 1)
        return str(value) if isinstance(value, pa.DataType | pa.Schema) else value


def _arrow_to_pandas(data: Any) -> Any:
    """Whole numbers and truth values get nullable types, since a gap would turn them into floats or objects."""
    pd, pa = import_module("pandas"), sys.modules["pyarrow"]

    def nullable(kind: Any) -> Any:
        if pa.types.is_integer(kind):
            return pd.api.types.pandas_dtype(str(kind).replace("uint", "UInt").replace("int", "Int"))
        return pd.BooleanDtype() if pa.types.is_boolean(kind) else None

    return data.to_pandas(types_mapper=nullable)


def _of_polars(value: Any) -> Any:
    pl = sys.modules["polars"]
    if isinstance(value, pl.LazyFrame):
        return value.collect()
    is_dtype = isinstance(value, pl.DataType) or (isinstance(value, type) and issubclass(value, pl.DataType))
    return str(value) if is_dtype else value


def _library_of(value: Any) -> str:
    return str(type(value).__module__).partition(".")[0]


def _is_plain(value: Any) -> bool:
    try:
        plain.dumps(value)
    except plain.NotPlain:
        return False
    return True


def _single_figure(value: Any) -> Any:
    """Return the figure of a value, also of an array of its axes, as from `df.hist()`; None if it has not just one."""
    if not isinstance(value, np.ndarray):
        return figure_of(value)
    if value.dtype != object or not value.size or figure_of(value.flat[0]) is None:
        return None
    figures = set(map(figure_of, value.flat))
    return figures.pop() if len(figures) == 1 else None


def _named_items(value: Any) -> Mapping[Any, Any] | None:
    """Return the items of a mapping, or the fields of a record; None for any other value."""
    if isinstance(value, Mapping):
        return value
    if isinstance(value, tuple) and hasattr(value, "_asdict"):
        items = value._asdict()
    elif is_dataclass(value) and not isinstance(value, type | Picture):
        items = {field.name: getattr(value, field.name) for field in fields(value)}
    elif _library_of(value) == "scipy" and type(value).__name__.endswith("Result"):
        items = vars(value)
    else:
        return None
    if _library_of(value) != "scipy":
        return dict(items)
    return {name: item for name, item in items.items() if not name.startswith("_")}


def _scalar(value: Any) -> Any:
    if isinstance(value, np.dtype):
        return str(value)
    if isinstance(value, Enum):
        return value.value if type(value.value) in _ATOMS else value.name
    if isinstance(value, Fraction):
        return float(value)
    if isinstance(value, datetime) and value.tzinfo is not None and not _is_plain(value):
        return value.astimezone(_named_zone(value.tzinfo) or UTC)
    return value


def _named_zone(zone: Any) -> Any:
    """Return a time zone of pytz or dateutil as one of the standard library; None if it has no name or fixed offset."""
    name = getattr(zone, "zone", None) or str(getattr(zone, "_filename", "")).rpartition("zoneinfo/")[2]
    with suppress(ValueError, LookupError, OSError):
        return ZoneInfo(name)
    offset = zone.utcoffset(None)
    return None if offset is None else timezone(offset)
