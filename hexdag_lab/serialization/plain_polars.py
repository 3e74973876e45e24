"""Takes the frames and series of polars apart for `plain`, and builds them again from untrusted parts."""

from __future__ import annotations

from collections.abc import Callable
from decimal import Decimal
from importlib import import_module
from typing import Any

from .plain_parts import NamedPart, Steps, checked, checked_texts, checked_vector, checked_zone, label, refusal, zones

_NUMBERS = {"Boolean", "Float32", "Float64", *(f"{sign}Int{bits}" for sign in ("", "U") for bits in (8, 16, 32, 64))}
_TIMES = {"Date", "Datetime", "Duration", "Time"}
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
    dtype, kind = value.dtype, type(value.dtype).__name__
    if kind in ("String", "Enum") or (kind == "Categorical" and dtype == pl.Categorical()):
        categories = dtype.categories.to_list() if kind == "Enum" else []
        return "polars-text", value.name, value.to_list(), kind, categories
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


def _list_parts(column: Any, width: int | None) -> tuple[Any, ...]:
    """A column of lists, as all of their items and the length of each. A gap has the length -1."""
    lists = column if width is None else column.arr.to_list()
    lengths = lists.list.len().cast(_polars().Int64).fill_null(-1)
    filled = lists.filter(lengths > 0)  # `explode` would give the others an item
    items = filled.explode() if len(filled) else _polars().Series(dtype=lists.dtype.inner)
    return "polars-lists", column.name, items, lengths.to_numpy(), width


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
    if kind == "Decimal":  # as text, because Polars would write out all digits of 1E+999999999
        texts = [None if item is None else str(item) for item in items]
        return pl.Series(checked(name, str), texts, pl.String).cast(pl.Decimal(*checked(digits, tuple)))
    return pl.Series(checked(name, str), items, getattr(pl, kind))


def _struct(name: str, fields: Any, missing: Any) -> Any:
    pl = _polars()
    column = checked(fields, pl.DataFrame).to_struct(checked(name, str))
    if len(checked_vector(missing, "b")) != len(column):
        raise ValueError("the gaps do not fit their column")
    return pl.select(pl.when(pl.Series(~missing)).then(column).alias(name)).to_series()


def _lists(name: str, items: Any, lengths: Any, width: int | None) -> Any:
    pl = _polars()
    counts = checked_vector(lengths, "i").clip(0)
    if counts.max(initial=0) > len(checked(items, pl.Series)) or counts.sum() != len(items):
        raise ValueError("the lengths do not fit their lists")
    if width is not None and checked(width, int) * len(lengths) > len(items) + _MAX_GAP_ITEMS:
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
    "polars-objects": _without_panics(_objects),
    "polars-struct": _without_panics(_struct),
    "polars-lists": _without_panics(_lists),
    "polars-numbers": _without_panics(_numbers),
}
