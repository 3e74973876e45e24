"""Previews: a small picture of a result, as plain data, made by the worker that has the result.

So screens and agents see what a node returned without reading a pickle. Nothing lazy is evaluated, and a preview never
makes a node fail. Text and tables are bounded, and of HTML or scripts in a result nothing is kept.
"""

from __future__ import annotations

import reprlib
from base64 import b64encode
from collections.abc import Callable, Mapping
from html import escape
from io import BytesIO
from math import isfinite
from numbers import Number
from typing import Any, NamedTuple

from ...core.base.safe_text import safe
from ..timeout import call_with_timeout
from .outline import outline_of

ROWS, COLUMNS, CELL, TEXT = 10, 30, 60, 1000  #: at most so many rows, columns, characters of a cell and of a text
MOST, MOST_IMAGE = 64 * 1024, 256 * 1024  #: bytes of a preview, and of an image
SECONDS = 2.0  #: for a function of the user's own
VALUE = "value"  #: the name of the metric that a plain number is


class Preview(NamedTuple):
    """A small description of a result.

    Attributes:
        kind: "number", "text", "table", "image", "chart" or "none".
        text: A line or a few, for a terminal.
        data: Plain data for a screen, depending on the kind.
        metrics: The last value of each metric.
        curves: The `[step, value]` pairs of each metric, thinned out.
    """

    kind: str
    text: str = ""
    data: Any = None
    metrics: Mapping[str, float] = {}
    curves: Mapping[str, Any] = {}

    def _repr_mimebundle_(self, **_: Any) -> dict[str, Any]:
        bundle: dict[str, Any] = {"text/plain": safe(self.text) or "(nothing to see)"}
        if self.kind == "image":
            bundle[self.data["type"]] = self.data["base64"]
        elif self.kind == "table":
            bundle["text/html"] = _as_html(self.text, self.data)
        elif self.kind == "chart" and self.data["type"] == "vega-lite":
            bundle["application/vnd.vegalite.v5+json"] = self.data["specification"]
        return bundle


def _as_html(text: str, data: Any) -> str:
    """A table of our own: all words of the result are escaped."""
    heads = "".join(f"<th>{escape(c['name'])}<br><small>{escape(c['type'])}</small></th>" for c in data["columns"])
    rows = "".join(f"<tr>{''.join(f'<td>{escape(str(item))}</td>' for item in row)}</tr>" for row in data["rows"])
    return f"<table><caption>{escape(text)}</caption><tr>{heads}</tr>{rows}</table>"


NONE = Preview("none")


def preview_of(value: Any, own: Callable[[Any], Any] | None = None) -> Preview:
    """The preview of a value. `own`: a function of the user that returns what to show instead."""
    metrics = metrics_of(value)
    try:
        if own is not None:
            value = call_with_timeout(SECONDS, lambda running: running.result(own(value)), lambda: "")
        made = _maker_of(value)(value)
    except Exception as error:  # a preview must not make the node fail, whatever the error
        made = Preview("none", f"no preview: {type(error).__name__}: {error}"[:TEXT])
    return made._replace(metrics=metrics)


def metrics_of(value: Any) -> dict[str, float]:
    """The numbers in a result: a plain one is called "value", those of a dict by their keys."""
    if (number := _number(value)) is not None:
        return {VALUE: number}
    if not isinstance(value, Mapping) or len(value) > COLUMNS:
        return {}
    found = {name: _number(item) for name, item in value.items() if isinstance(name, str)}
    return {name: number for name, number in found.items() if number is not None}


def _number(value: Any) -> float | None:
    """A finite number, also one of numpy's; no bool and no array."""
    if isinstance(value, bool) or not (isinstance(value, int | float) or _library(value) == "numpy"):
        return None
    if getattr(value, "shape", ()) != () or getattr(getattr(value, "dtype", None), "kind", "f") not in "iuf":
        return None
    try:
        number = float(value)
    except (TypeError, ValueError, OverflowError):
        return None
    return number if isfinite(number) else None


def _library(value: Any) -> str:
    return str(type(value).__module__).partition(".")[0]


def _maker_of(value: Any) -> Callable[[Any], Preview]:
    if value is None or isinstance(value, bool | int | float | str):
        return _plain
    library, name = _library(value), type(value).__name__
    makers = {
        ("pandas", "DataFrame"): _pandas, ("pandas", "Series"): lambda v: _pandas(v.to_frame()),
        ("polars", "DataFrame"): _polars, ("polars", "Series"): lambda v: _polars(v.to_frame()),
        ("pyarrow", "Table"): _arrow, ("numpy", "ndarray"): _numpy,
    }  # fmt: skip
    if (library, name) in makers:
        return makers[library, name]
    for method, maker in (("savefig", _figure), ("to_plotly_json", _plotly), ("_repr_png_", _png)):
        if callable(getattr(type(value), method, None)):  # a lazy object may itself answer to any name
            return maker
    if library == "matplotlib" and hasattr(value, "figure"):
        return lambda v: _figure(v.figure)
    if library == "altair" and hasattr(value, "to_dict"):
        return lambda v: _chart("vega-lite", v.to_dict())
    return _plain if _number(value) is not None else _structure


def _plain(value: Any) -> Preview:
    number = _number(value)
    if number is not None:
        return Preview("number", f"{value:g}" if isinstance(value, float) else str(value), number)
    text = (value if isinstance(value, str) else repr(value))[:TEXT]
    return Preview("text", text, text)


_SHORT = reprlib.Repr()
_SHORT.maxlevel, _SHORT.maxdict, _SHORT.maxlist, _SHORT.maxtuple, _SHORT.maxset = 3, 12, 8, 8, 8
_SHORT.maxstring = _SHORT.maxother = CELL


def _structure(value: Any) -> Preview:
    """A list or dict by its beginning, anything else by its own words. `data` describes it without its values."""
    if isinstance(value, bytes | bytearray | memoryview):
        size = f"{memoryview(value).nbytes:,} bytes"
        return Preview("text", size, {"outline": [size]})
    text = _SHORT.repr(value) if isinstance(value, list | tuple | dict | set) else repr(value)
    small = isinstance(value, Mapping) and len(value) <= COLUMNS  # larger ones have no metrics
    numeric = small and all(isinstance(item, Number) for item in value.values())
    return Preview("text", text[:TEXT], {"outline": outline_of(value), "numeric": numeric})


# -- tables


def _table(shape: tuple[int, ...], columns: list[dict[str, Any]], rows: list[list[Any]]) -> Preview:
    size = " x ".join(f"{length:,}" for length in shape)
    names = ", ".join(str(column["name"]) for column in columns[:8]) + (", …" if len(columns) > 8 else "")
    data = {"shape": list(shape), "columns": columns, "rows": [[_cell(item) for item in row] for row in rows]}
    return Preview("table", f"{size}: {names}" if names else size, data)


def _cell(value: Any) -> Any:
    if value is None or isinstance(value, bool | int):
        return value
    number = _number(value)
    return str(value)[:CELL] if number is None else number


def _column(name: Any, kind: Any, low: Any = None, high: Any = None) -> dict[str, Any]:
    column = {"name": str(name)[:CELL], "type": str(kind)}
    return column if low is None else {**column, "min": _cell(low), "max": _cell(high)}


def _pandas(frame: Any) -> Preview:
    head = frame.iloc[:ROWS, :COLUMNS]
    kinds = list(head.dtypes)
    if len(set(kinds)) == 1 and kinds[0].kind in "iuf" and len(frame):  # one matrix: read it once, row by row
        ranges = list(zip(*_least_and_greatest(frame.iloc[:, :COLUMNS].to_numpy()), strict=True))
    else:
        ranges = [_range(frame.iloc[:, place]) for place in range(len(kinds))]
    columns = [_column(name, kind, *both) for name, kind, both in zip(head.columns, kinds, ranges, strict=True)]
    return _table(frame.shape, columns, head.astype(object).to_numpy().tolist())


def _range(values: Any) -> tuple[Any, ...]:
    """The least and the greatest value of a column, or nothing; numpy is many times faster than pandas here."""
    if values.dtype.kind not in "iufM" or not len(values):
        return ()
    if values.dtype.kind == "M":  # whole numbers are compared several times faster than dates
        stamps = values.array.asi8
        low, high = int(stamps.argmin()), int(stamps.argmax())
        return (values.min(), values.max()) if values.hasnans else (values.iloc[low], values.iloc[high])
    array = values.to_numpy()
    return _least_and_greatest(array) if array.dtype.kind in "iuf" else (values.min(), values.max())


def _least_and_greatest(array: Any) -> tuple[Any, Any]:
    """The statistics of each column, without values that are not numbers. This is several times slower, so it is only
    done where needed."""
    import numpy as np

    low, high = array.min(axis=0), array.max(axis=0)
    if array.dtype.kind == "f" and np.isnan(low).any():
        low, high = np.fmin.reduce(array, axis=0), np.fmax.reduce(array, axis=0)
    return low, high


def _polars(frame: Any) -> Preview:
    columns = []
    for name in frame.columns[:COLUMNS]:
        values = frame[name]
        ranged = values.dtype.is_numeric() and len(values) > 0
        columns.append(_column(name, values.dtype, *((values.min(), values.max()) if ranged else ())))
    return _table(frame.shape, columns, [list(row) for row in frame[:ROWS, :COLUMNS].rows()])


def _arrow(table: Any) -> Preview:
    head = table.slice(0, ROWS).select(list(range(min(COLUMNS, table.num_columns))))
    columns = [_column(field.name, field.type) for field in head.schema]
    return _table(table.shape, columns, [list(row.values()) for row in head.to_pylist()])


def _numpy(array: Any) -> Preview:
    ranged = array.dtype.kind in "iuf" and array.size > 0
    column = _column("array", array.dtype, *(_least_and_greatest(array.reshape(-1)) if ranged else ()))
    flat = array[:ROWS, :COLUMNS] if array.ndim == 2 else array.reshape(-1)[: ROWS * COLUMNS if array.ndim < 2 else 0]
    rows = flat.tolist() if array.ndim == 2 else [flat.tolist()[:COLUMNS]]
    return _table(array.shape, [column], rows)._replace(text=f"{' x '.join(map(str, array.shape))} {array.dtype}")


# -- pictures


def _figure(figure: Any) -> Preview:
    out = BytesIO()
    figure.savefig(out, format="png", dpi=80)
    return _image(out.getvalue(), "a figure")


def _png(value: Any) -> Preview:
    data = value._repr_png_()
    data = data[0] if isinstance(data, tuple) else data
    return _image(data, f"a picture, {type(value).__name__}") if isinstance(data, bytes) else _structure(value)


def _image(data: bytes, text: str) -> Preview:
    if len(data) > MOST_IMAGE:
        return Preview("none", f"{text} of {len(data):,} bytes, too large for a preview")
    return Preview("image", text, {"type": "image/png", "base64": b64encode(data).decode()})


def _plotly(figure: Any) -> Preview:
    import json

    return _chart("plotly", json.loads(figure.to_json()))


def _chart(kind: str, specification: Any) -> Preview:
    return Preview("chart", f"a {kind} chart", {"type": kind, "specification": specification})
