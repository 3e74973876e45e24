"""Frames and arrays as the plain data of a preview: shape, columns, row labels and the first rows.

Each column is read by itself, so one that fails does not cost the table. Nothing lazy is computed.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from importlib import import_module
from itertools import islice
from math import isfinite, prod
from typing import Any, NamedTuple

from hexdag_lab.core.base.field_types import DirectedNumber
from hexdag_lab.support.stopped import Stopped

from .masks import masked_by_name, masked_start

ROWS, COLUMNS = 10, 30  #: the part of a table that is shown
CELL = 60  #: characters that are shown of a cell
STATISTICS = 0.5  #: seconds of processor time; later columns of a huge table get no range and no count
MOST_CELLS = 2**25  #: a larger table gets none at all: reading it would take as long as many nodes do
UNREAD = "…"  #: a cell that is lazy or cannot be read


class TablePreview(NamedTuple):
    """The text and the data of a table's preview."""

    text: str
    data: dict[str, Any]


class _Statistics(NamedTuple):
    missing: int = 0
    low: Any = None
    high: Any = None


class _Column(NamedTuple):
    name: Any
    dtype: Any
    head: Callable[[], Iterable[Any]]
    statistics: Callable[[], _Statistics]


def shortened(text: str, length: int = CELL) -> str:
    """Return at most `length` characters of a text, without the lone surrogates that JSON cannot hold."""
    return (text if len(text) <= length else text[: length - 1] + "…").encode("utf-8", "replace").decode()


class _IgnoreErrors:
    """Skips a part of the table that fails. Unlike `suppress(Exception)`, it also catches a panic of polars."""

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> bool:
        return kind is not Stopped


def cell_of(value: Any) -> Any:
    """One cell of a table's preview: a plain number, or a short, masked text."""
    if value is None or type(value) is bool:
        return value
    with _IgnoreErrors():
        if type(value).__module__ == "numpy" and value.shape == () and value.dtype.kind in "biuf":
            value = value.item()
        if isinstance(value, DirectedNumber):
            return float(value)
        if type(value) in (int, bool) and value.bit_length() <= 128:
            return value
        if type(value) is float and isfinite(value):
            return value
        return shortened(masked_start(str(value), CELL))
    return f"<{shortened(type(value).__name__)}>"


def _name(name: Any) -> str:
    """A column's name; the levels of a MultiIndex are joined."""
    levels = name if isinstance(name, tuple) else (name,)
    return shortened(" / ".join(text for level in levels if (text := str(cell_of(level)))))


def _described(column: _Column, *, measure: bool = True) -> dict[str, Any]:
    found: dict[str, Any] = {"name": _name(column.name), "type": shortened(str(column.dtype))}
    with _IgnoreErrors():
        missing, low, high = column.statistics() if measure else _Statistics()
        if missing:
            found["missing"] = int(missing)
        if low is not None:
            found |= {"min": cell_of(low), "max": cell_of(high)}
    return found


def _table(shape: Sequence[int], length: int, columns: Iterable[_Column], width: int, size: str = "") -> TablePreview:
    """A table of `length` rows and `width` columns. `size` replaces the shape in its text."""
    heads, cells, rows = [], [], min(length, ROWS)
    deadline = time.thread_time() + STATISTICS if length * min(width, COLUMNS) <= MOST_CELLS else 0
    for column in islice(columns, COLUMNS):
        heads.append(_described(column, measure=time.thread_time() < deadline))
        cells.append([UNREAD] * rows)
        with _IgnoreErrors():
            cells[-1] = [cell_of(masked_by_name(column.name, value)) for value in column.head()]
    size = size or _size(shape)
    names = ", ".join(head["name"] for head in heads[:8]) + (", …" if width > 8 else "")
    data = {"shape": list(shape), "columns": heads, "rows": [[each[row] for each in cells] for row in range(rows)]}
    return TablePreview(f"{size}: {names}" if names else size, data)


def _size(shape: Sequence[int]) -> str:
    return " x ".join(f"{length:,}" for length in shape)


def _add_index(table: TablePreview, names: Iterable[Any], labels: Iterable[Iterable[Any]]) -> None:
    table.data["index"] = {
        "names": ["" if name is None else _name(name) for name in names],
        "rows": [[cell_of(label) for label in row] for row in labels],
    }


# -- numpy


def of_numpy(array: Any) -> TablePreview:
    """Describe an array as one column. The rows are the corner of a matrix, or the beginning of a vector."""
    np = import_module("numpy")
    masked = hasattr(array, "filled")
    array = np.atleast_1d(array if masked else np.asarray(array))  # `np.matrix` has its own rules for indexing

    def statistics() -> _Statistics:
        present = array.compressed() if masked else array
        found = _numpy_statistics(present)
        return found._replace(missing=found.missing + array.size - present.size)

    corner = array[:ROWS, :COLUMNS] if array.ndim == 2 else [array[:COLUMNS]] if array.ndim == 1 else []
    data = {
        "shape": list(array.shape),
        "columns": [_described(_Column("array", array.dtype, list, statistics), measure=array.size <= MOST_CELLS)],
        "rows": [[cell_of(value) for value in row] for row in corner],
    }
    return TablePreview(shortened(f"{' x '.join(map(str, array.shape))} {array.dtype}", 200), data)


def _numpy_statistics(array: Any) -> _Statistics:
    np = import_module("numpy")
    if array.dtype.kind not in "iufMm" or not array.size:
        return _Statistics()
    low = array.min()
    if not np.isnan(low):  # NaN and NaT spread to the minimum; counting them takes several times longer
        return _Statistics(0, low, array.max())
    missing = np.count_nonzero(np.isnan(array))
    if missing == array.size:
        return _Statistics(missing)
    return _Statistics(missing, np.fmin.reduce(array, axis=None), np.fmax.reduce(array, axis=None))


# -- pandas


def of_pandas(frame: Any) -> TablePreview:
    """Describe a DataFrame, with its index unless that only counts the rows."""

    def column(place: int) -> _Column:
        values = frame.iloc[:, place]  # by place, because names may repeat
        return _Column(values.name, values.dtype, lambda: values.array[:ROWS], partial(_pandas_statistics, values))

    length, width = frame.shape
    table = _table(frame.shape, length, map(column, range(width)), width)
    with _IgnoreErrors():
        index = frame.index[:ROWS]
        counts = index.dtype.kind in "iu" and index.name is None and list(index) == list(range(len(index)))
        if len(index) and not counts:
            _add_index(table, index.names, index if hasattr(index, "levels") else zip(index))
    return table


def _of_series(series: Any) -> TablePreview:
    table = of_pandas(series.to_frame())
    if series.name is not None:  # of `frame.iloc[0]`, that is the label of a row, which not every reader may see
        table.data["series"] = True
    return table


def _pandas_statistics(values: Any) -> _Statistics:
    kind, native = values.dtype.kind, isinstance(values.dtype, import_module("numpy").dtype)
    if native and kind in "iufb":  # numpy is many times faster than pandas here
        return _numpy_statistics(values.to_numpy())
    missing = int(values.isna().sum())
    if kind not in "iufMm" or missing == len(values):
        return _Statistics(missing)
    if native and not missing:  # integers are compared several times faster than dates
        stamps = values.to_numpy().view("int64")
        return _Statistics(0, values.iloc[stamps.argmin()], values.iloc[stamps.argmax()])
    with _IgnoreErrors():
        return _Statistics(missing, values.min(), values.max())
    return _Statistics(missing)


# -- polars and Arrow: NaN is not null there, but it counts as missing, as in pandas


def of_polars(frame: Any) -> TablePreview:
    """Describe a DataFrame of polars."""
    columns = (
        _Column(values.name, values.dtype, values.head(ROWS).to_list, partial(_polars_statistics, values))
        for values in frame.iter_columns()
    )
    return _table(frame.shape, frame.height, columns, frame.width)


def _polars_statistics(values: Any) -> _Statistics:
    missing = values.null_count() + (values.is_nan().sum() if values.dtype.is_float() else 0)
    if missing == len(values) or not (values.dtype.is_numeric() or values.dtype.is_temporal()):
        return _Statistics(missing)
    return _Statistics(missing, values.min(), values.max())


def of_arrow(table: Any) -> TablePreview:
    """Describe a Table or a RecordBatch."""
    columns = (
        _Column(field.name, field.type, values.slice(0, ROWS).to_pylist, partial(_arrow_statistics, values))
        for field, values in zip(table.schema, table.columns, strict=True)
    )
    return _table((table.num_rows, table.num_columns), table.num_rows, columns, table.num_columns)


def _arrow_statistics(values: Any) -> _Statistics:
    compute, types, kind = import_module("pyarrow.compute"), import_module("pyarrow.types"), values.type
    missing = values.null_count + ((compute.sum(compute.is_nan(values)).as_py() or 0) if types.is_floating(kind) else 0)
    ordered = (types.is_integer, types.is_floating, types.is_decimal, types.is_temporal)
    if missing < len(values) and any(check(kind) for check in ordered):
        with _IgnoreErrors():
            found = compute.min_max(values).as_py()
            return _Statistics(missing, found["min"], found["max"])
    return _Statistics(missing)


# -- xarray


def of_xarray(value: Any) -> TablePreview:
    """Describe a Dataset or a DataArray as `to_dataframe` lays it out: dimensions label rows, variables are columns."""
    dims, shape = list(value.sizes), list(value.sizes.values())
    variables = value.data_vars if hasattr(value, "data_vars") else {value.name or "values": value}
    places = [dict(zip(dims, _unravel(row, shape), strict=True)) for row in range(min(ROWS, prod(shape)))]

    def column(name: Any) -> _Column:
        variable = variables[name].variable
        if not variable._in_memory:  # reading it would open a file or compute a Dask array
            return _Column(name, variable.dtype, lambda: [UNREAD] * len(places), _Statistics)
        array = variable.values
        head = [array[tuple(place[dim] for dim in variable.dims)] for place in places]
        return _Column(name, variable.dtype, head.copy, partial(_numpy_statistics, array))

    size = f"{_size(shape)} ({', '.join(map(_name, dims))})" if dims else "scalar"
    table = _table(shape, len(places), map(column, variables), len(variables), size)
    if dims:
        with _IgnoreErrors():
            labels = [value.get_index(dim) for dim in dims]
            rows = ([index[place[dim]] for dim, index in zip(dims, labels, strict=True)] for place in places)
            _add_index(table, dims, rows)
    return table


def _unravel(number: int, shape: Sequence[int]) -> list[int]:
    return [number // prod(shape[axis + 1 :]) % length for axis, length in enumerate(shape)]


#: by library and name of a class, so that no library is imported for a result of another
TABLES: dict[tuple[str, str], Callable[[Any], TablePreview]] = {
    ("numpy", "ndarray"): of_numpy,
    ("pandas", "DataFrame"): of_pandas,
    ("pandas", "Series"): _of_series,
    ("pandas", "Index"): lambda index: of_pandas(index.to_frame(index=False)),
    ("polars", "DataFrame"): of_polars,
    ("polars", "Series"): lambda series: of_polars(series.to_frame()),
    ("pyarrow", "Table"): of_arrow,
    ("pyarrow", "RecordBatch"): of_arrow,
    ("pyarrow", "Array"): lambda array: of_arrow(import_module("pyarrow").table({"values": array})),
    ("pyarrow", "ChunkedArray"): lambda array: of_arrow(import_module("pyarrow").table({"values": array})),
    ("xarray", "DataArray"): of_xarray,
    ("xarray", "Dataset"): of_xarray,
}
