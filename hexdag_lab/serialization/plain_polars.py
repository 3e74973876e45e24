"""Takes the frames and series of polars apart for `plain`, and builds them again from untrusted parts."""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from typing import Any

from .plain_parts import NamedPart, Steps, checked, checked_texts, checked_vector, checked_zone, label, refusal, zones

_NUMBERS = {"Boolean", "Float32", "Float64", *(f"{sign}Int{bits}" for sign in ("", "U") for bits in (8, 16, 32, 64))}
_TIMES = {"Date", "Datetime", "Duration", "Time"}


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
    unit, zone = getattr(dtype, "time_unit", None), getattr(dtype, "time_zone", None)
    if kind not in _NUMBERS | _TIMES or not (zone is None or zone in zones()):
        raise refusal(place, f"has the dtype {dtype}")
    numbers = value.to_physical().fill_null(False if kind == "Boolean" else 0).to_numpy()
    missing = value.is_null().to_numpy() if value.null_count() else None
    return "polars-numbers", value.name, numbers, missing, kind, unit, zone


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
    "polars-numbers": _without_panics(_numbers),
}
