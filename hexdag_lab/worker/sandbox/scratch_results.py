"""Turns what an agent's function returns into plain data. This runs inside the sandbox, and so is not trusted.

What `serialization.plain` can write stays as it is. Its near relatives become the closest plain value:

    a figure, axes or a grid of seaborn                            an `hx.Picture`
    a `Counter`, a dataclass, a named tuple, a result of SciPy     a dict
    a dtype, a path                                                its name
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
from importlib import import_module
from pathlib import PurePath
from types import SimpleNamespace
from typing import Any
from zoneinfo import ZoneInfo

import numpy as np
from pydantic import BaseModel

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
_MAX_EXACT_FLOAT = 2**53  #: above it, a float skips whole numbers


def encode_result(value: Any) -> bytes:
    """Raises `SchemaError`, with what to return instead, if the value is not plain data or is too large."""
    _check_size(values.rough_size(value) or 0)  # before anything is copied
    try:
        data = plain.dumps(to_plain(value))
    except plain.NotPlain as error:
        raise SchemaError(f"the result cannot leave the sandbox, because {error}. {_WHAT_TO_RETURN}") from None
    _check_size(len(data))
    return data


def to_plain(value: Any, pictures: dict[Any, Picture] | None = None) -> Any:
    """Return the closest plain value. Each figure in it is added to `pictures`, with the picture that it has become."""
    return _Converter({} if pictures is None else pictures).convert(value, 0)


def _check_size(count: int) -> None:
    if count > MOST_RESULT:
        text = f"the result has {size(count)}, and at most {size(MOST_RESULT)} can leave the sandbox"
        raise SchemaError(f"{text}; return a summary, or fewer rows")


class _Converter:
    """Converts one result. What it does not know stays as it is, so that the refusal can name its place."""

    def __init__(self, pictures: dict[Any, Picture]) -> None:
        self._pictures = pictures  # by figure, which is drawn once for all of its axes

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
            return self._dict(items, depth)
        if isinstance(value, set | frozenset):
            return self._key(value, depth)
        if isinstance(value, tuple):
            return tuple(self.convert(item, depth + 1) for item in value)
        if isinstance(value, list | deque | KeysView | ValuesView | ItemsView):
            return [self.convert(item, depth + 1) for item in value]
        if isinstance(value, np.ndarray):
            return self._array(value, depth)
        if isinstance(value, np.record):
            return tuple(self.convert(value[name], depth + 1) for name in value.dtype.names or ())
        return self._of_library(value, depth)

    def _of_library(self, value: Any, depth: int) -> Any:
        libraries = {_library_of(kind) for kind in type(value).__mro__}  # a user's table may be of a subclass
        if "pandas" in libraries:
            return self._of_pandas(value, depth)
        if "pyarrow" in libraries:
            return self._of_pyarrow(value, depth)
        if "polars" in libraries:
            return _of_polars(value)
        return _scalar(value)

    def _dict(self, items: Mapping[Any, Any], depth: int) -> dict[Any, Any]:
        converted = {self._key(key, depth + 1): self.convert(item, depth + 1) for key, item in items.items()}
        if len(converted) < len(items):
            raise plain.NotPlain("two keys of a dict are the same as plain data; use texts as keys")
        return converted

    def _key(self, value: Any, depth: int) -> Any:
        """Like `convert`, for a set, one of its items, or a key. A named tuple must not become a dict there."""
        for kind in (tuple, frozenset, set):
            if isinstance(value, kind):
                return kind(self._key(item, depth + 1) for item in value)
        return value if is_dataclass(value) else self.convert(value, depth)

    def _array(self, array: Any, depth: int) -> Any:
        if isinstance(array, np.ma.MaskedArray):
            array = _with_gaps(array)
        array = np.asarray(array)  # a matrix, or an array of records
        if array.dtype.hasobject:  # also texts of any length, and records with objects
            array = array.astype(object, copy=False)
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
            name = self._key(value.name, depth + 1)
            series = pd.Series(column, self._index(value.index, depth), column.dtype, name, copy=False)
            series.attrs = self.convert(value.attrs, depth + 1)
            return series
        if isinstance(value, pd.DataFrame):
            return self._frame(value, depth)
        return _scalar(value)

    def _frame(self, table: Any, depth: int) -> Any:
        pd = sys.modules["pandas"]
        frame = pd.DataFrame(table.copy(deep=False))
        frame.attrs = self.convert(table.attrs, depth + 1)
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
            return self._column(_arrow_column(array.__arrow_array__()), depth + 1)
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
            table = value.to_pandas(types_mapper=import_module("pandas").ArrowDtype)  # this changes no value
            return self.convert(table, depth + 1)
        return str(value) if isinstance(value, pa.DataType | pa.Schema) else value


def _with_gaps(array: Any) -> Any:
    """Return a masked array with NaN or NaT for what is masked, or with None if that would change another value."""
    kind = array.dtype.kind
    if array.dtype.names is not None:  # records are masked field by field
        return np.fromiter(array.ravel().tolist(), object, array.size).reshape(array.shape)
    if not np.ma.is_masked(array):
        return array.data
    if kind in "fcmM":
        return array.filled(np.array("NaT" if kind in "mM" else "NaN").astype(array.dtype))
    if kind in "iu" and (np.abs(array.compressed().astype(float)) < _MAX_EXACT_FLOAT).all():
        return array.astype(float).filled(np.nan)
    return np.where(array.mask, np.array(None), array.data.astype(object))


def _arrow_column(column: Any) -> Any:
    """Return a column of Arrow as an array of pandas. With a gap, `to_pandas` alone turns whole numbers into floats."""
    pd = sys.modules["pandas"]
    pa = sys.modules["pyarrow"]
    kind = column.type
    if pa.types.is_integer(kind) or pa.types.is_boolean(kind):
        nullable_type = pd.array(np.empty(0, kind.to_pandas_dtype())).dtype
        return column.to_pandas(types_mapper={kind: nullable_type}.get).array
    is_foreign = isinstance(kind, pa.BaseExtensionType) and not kind.extension_name.startswith("pandas.")
    if kind.num_fields or is_foreign:  # lists, structs and maps have fields
        return pd.arrays.NumpyExtensionArray(np.fromiter(column.to_pylist(), object, len(column)))
    return column.to_pandas().array


def _of_polars(value: Any) -> Any:
    pl = sys.modules["polars"]
    if isinstance(value, pl.LazyFrame):
        return value.collect()
    is_dtype = isinstance(value, pl.DataType) or (isinstance(value, type) and issubclass(value, pl.DataType))
    return str(value) if is_dtype else value


def _library_of(kind: type) -> str:
    return str(kind.__module__).partition(".")[0]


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
    is_of_scipy = _library_of(type(value)) == "scipy"
    if isinstance(value, tuple) and hasattr(value, "_asdict"):
        items = value._asdict()
    elif is_dataclass(value) and not isinstance(value, type | Picture):
        items = {field.name: getattr(value, field.name) for field in fields(value)}
    elif isinstance(value, BaseModel):
        items = dict(value)
    elif isinstance(value, SimpleNamespace) or (is_of_scipy and type(value).__name__.endswith("Result")):
        items = vars(value)
    else:
        return None
    if not is_of_scipy:
        return dict(items)
    return {name: item for name, item in items.items() if not name.startswith("_")}


def _scalar(value: Any) -> Any:
    if isinstance(value, np.dtype):
        return str(value)
    if isinstance(value, Enum):
        return value.value if type(value.value) in _ATOMS else value.name
    if isinstance(value, PurePath):  # a path from an agent must not pass for one that a person has given
        return str(value)
    if isinstance(value, str) and not isinstance(value, np.str_):
        return str.__str__(value)
    if isinstance(value, memoryview):
        return value.tobytes()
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
