"""Takes the frames and series of polars apart for `plain`, and builds them again from untrusted parts."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from importlib import import_module
from typing import Any

import numpy as np

from .plain_parts import NamedPart, Steps, checked, checked_texts, checked_vector, checked_zone, label, refusal, zones

_NUMBERS = {"Boolean", "Float32", "Float64", *(f"{sign}Int{bits}" for sign in ("", "U") for bits in (8, 16, 32, 64))}
_WIDE_NUMBERS = {"Int128", "UInt128"}  #: NumPy has no such numbers, so they go as text
_TIMES = {"Date", "Datetime", "Duration", "Time"}
_MAX_DIGITS = 38  #: of a decimal
_MAX_GAP_ITEMS = 1000  #: a gap in a column of arrays takes the memory of a whole array


def parts(value: Any, place: Steps) -> tuple[Any, ...] | None:
    """Return the tag of a value and the parts that its builder takes, or None if its class is not known here."""
    pl = _polars()
    if type(value) is pl.DataFrame:
        if value.height and not value.width:
            raise refusal(place, "has rows but no columns")
        return "polars-frame", *(
            NamedPart(f"the column {label(column.name)}", column) for column in value.get_columns()
        )
    if type(value) is not pl.Series:
        return None
    dtype, kind = value.dtype, value.dtype.base_type().__name__
    if kind in ("String", "Enum"):
        categories = dtype.categories.to_list() if kind == "Enum" else []
        return "polars-text", value.name, value.to_list(), kind, categories
    if kind == "Categorical":
        return "polars-categorical", value.cast(pl.String), *_categories(dtype)
    if kind in _WIDE_NUMBERS:
        return "polars-cast", value.cast(pl.String), kind
    if kind == "Float16":
        return "polars-cast", value.cast(pl.Float32), kind
    if kind == "Map":
        return "polars-map", value.map.entries()
    if isinstance(dtype, getattr(pl, "BaseExtension", ())):  # as a column of UUIDs from Arrow or Parquet
        return "polars-extension", value.ext.storage(), value.dtype.ext_name(), value.dtype.ext_metadata()
    if kind == "Object":
        return "polars-any", value.name, np.fromiter(value.to_list(), object, len(value))
    if kind in ("Decimal", "Binary", "Null"):
        digits = (dtype.precision, dtype.scale) if kind == "Decimal" else ()
        return "polars-objects", value.name, value.to_list(), kind, digits
    if kind == "Struct" and dtype.fields:
        return "polars-struct", value.name, value.struct.unnest(), value.is_null().to_numpy()
    if kind in ("List", "Array"):
        return _list_parts(value, dtype.size if kind == "Array" else None)
    unit, zone = getattr(dtype, "time_unit", None), getattr(dtype, "time_zone", None)
    if kind not in _NUMBERS | _TIMES or not (zone is None or zone in zones()):
        raise refusal(place, f"has the dtype {dtype}")
    numbers = value.to_physical().fill_null(False if kind == "Boolean" else 0).to_numpy()
    missing = value.is_null().to_numpy() if value.null_count() else None
    return "polars-numbers", value.name, numbers, missing, kind, unit, zone


def _categories(dtype: Any) -> tuple[Any, ...]:
    """What tells one categorical type from another: its named set of categories, or in older releases its order."""
    if not hasattr(dtype, "categories"):
        return (dtype.ordering,)
    categories = dtype.categories
    return categories.name(), categories.namespace(), str(categories.physical())


def _list_parts(column: Any, width: int | None) -> tuple[Any, ...]:
    """A column of lists, as all of their items and the length of each. A gap has the length -1."""
    lists = column if width is None else column.arr.to_list()
    lengths = lists.list.len().cast(_polars().Int64).fill_null(-1)
    filled = lists.filter(lengths > 0)  # `explode` would give the others an item
    items = filled.explode() if len(filled) else _polars().Series(dtype=lists.dtype.inner)
    gap_items = 0 if width is None else width * column.null_count()
    padding = range(gap_items if gap_items > _MAX_GAP_ITEMS else 0)  # a range takes a byte for each of its items
    return "polars-lists", column.name, items, lengths.to_numpy(), width, *([padding] if padding else [])


def _polars() -> Any:
    return import_module("polars")  # slow to load, and optional


def _frame(*columns: Any) -> Any:
    pl = _polars()
    if len({len(checked(column, pl.Series)) for column in columns}) > 1:  # polars would repeat a single value
        raise ValueError("the columns of a frame differ in length")
    frame = pl.DataFrame([column.alias(str(number)) for number, column in enumerate(columns)])
    frame.columns = [column.name for column in columns]  # the constructor would replace an empty name
    return frame


def _text(name: str, texts: Any, kind: str, categories: Any) -> Any:
    pl = _polars()
    dtype = {"String": pl.String, "Categorical": pl.Categorical, "Enum": pl.Enum(checked_texts(categories))}[kind]
    return pl.Series(checked(name, str), checked_texts(texts), pl.String).cast(dtype)


def _categorical(texts: Any, *options: str) -> Any:
    pl = _polars()
    if len(checked_texts(list(options))) == 1:
        return checked(texts, pl.Series).cast(pl.Categorical(*options))
    name, namespace, codes = options
    physical = {"UInt8": pl.UInt8, "UInt16": pl.UInt16, "UInt32": pl.UInt32}[codes]
    return checked(texts, pl.Series).cast(pl.Categorical(pl.Categories(name, namespace, physical) if name else None))


def _cast(column: Any, kind: str) -> Any:
    pl = _polars()
    if kind not in (*_WIDE_NUMBERS, "Float16"):
        raise ValueError("a dtype is unknown")
    return checked(column, pl.Series).cast(getattr(pl, kind))


def _map(entries: Any) -> Any:
    pl = _polars()
    key, value = checked(entries, pl.Series).dtype.inner.fields
    return entries.cast(pl.Map(key.dtype, value.dtype))


def _extension(column: Any, name: str, metadata: str | None) -> Any:
    pl = _polars()
    dtype = pl.Extension(checked(name, str), checked(column, pl.Series).dtype, checked(metadata, str, type(None)))
    return column.ext.to(dtype)


def _any_objects(name: str, items: Any) -> Any:
    pl = _polars()
    return pl.Series(checked(name, str), checked_vector(items, "O").tolist(), pl.Object)


def _numbers(name: str, numbers: Any, missing: Any, kind: str, unit: str | None, zone: str | None) -> Any:
    pl = _polars()
    if not checked_vector(numbers, "biuf").dtype.isnative:
        raise ValueError("an array has the wrong byte order")
    series = pl.Series(checked(name, str), numbers)
    if missing is not None:
        series = series.scatter(checked_vector(missing, "b").nonzero()[0], None)
    if kind not in _TIMES:
        return series
    options = [] if unit is None else [checked(unit, str)] if zone is None else [checked(unit, str), checked_zone(zone)]
    return series.cast(getattr(pl, kind)(*options))


def _objects(name: str, items: Any, kind: str, digits: Any) -> Any:
    pl = _polars()
    item_type = {"Decimal": Decimal, "Binary": bytes, "Null": type(None)}[kind]
    if not {item_type, type(None)}.issuperset(map(type, checked(items, list))):
        raise ValueError("a column holds values of another type")
    if kind == "Decimal":
        texts = [None if item is None else _digits(item) for item in items]
        return pl.Series(checked(name, str), texts, pl.String).cast(pl.Decimal(*checked(digits, tuple)))
    return pl.Series(checked(name, str), items, getattr(pl, kind))


def _digits(number: Decimal) -> str:
    """Write a decimal without an exponent, since older releases of Polars cannot read 0E-10."""
    if abs(number.adjusted()) > _MAX_DIGITS:  # 1E+999999999 would fill the memory
        raise ValueError("a decimal has too many digits")
    return f"{number:f}"


def _struct(name: str, fields: Any, missing: Any) -> Any:
    pl = _polars()
    column = checked(fields, pl.DataFrame).to_struct(checked(name, str))
    if len(checked_vector(missing, "b")) != len(column):
        raise ValueError("the gaps do not fit their column")
    return pl.select(pl.when(pl.Series(~missing)).then(column).alias(name)).to_series()


def _lists(name: str, items: Any, lengths: Any, width: int | None, padding: range = range(0)) -> Any:
    pl = _polars()
    counts = checked_vector(lengths, "i").clip(0)
    if counts.max(initial=0) > len(checked(items, pl.Series)) or counts.sum() != len(items):
        raise ValueError("the lengths do not fit their lists")
    room = len(items) + len(checked(padding, range)) + _MAX_GAP_ITEMS
    if width is not None and checked(width, int) * len(lengths) > room:
        raise ValueError("it claims more items than it has bytes")
    ends = counts.cumsum().tolist()
    rows = [
        None if size < 0 else items.slice(end - size, size) for size, end in zip(lengths.tolist(), ends, strict=True)
    ]
    column = pl.Series(checked(name, str), rows, pl.List(items.dtype))
    return column if width is None else column.list.to_array(width)


def _without_panics(build: Callable[..., Any]) -> Callable[..., Any]:
    def built(*parts: Any) -> Any:
        try:
            return build(*parts)
        except _polars().exceptions.PanicException as panic:  # not an `Exception`
            raise ValueError(str(panic)) from panic

    return built


BUILDERS: dict[str, Callable[..., Any]] = {
    "polars-frame": _without_panics(_frame),
    "polars-text": _without_panics(_text),
    "polars-categorical": _without_panics(_categorical),
    "polars-cast": _without_panics(_cast),
    "polars-map": _without_panics(_map),
    "polars-extension": _without_panics(_extension),
    "polars-any": _without_panics(_any_objects),
    "polars-objects": _without_panics(_objects),
    "polars-struct": _without_panics(_struct),
    "polars-lists": _without_panics(_lists),
    "polars-numbers": _without_panics(_numbers),
}
