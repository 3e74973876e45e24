"""Takes the values of pandas apart for `plain`, and builds them again from untrusted parts."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import tzinfo
from importlib import import_module
from itertools import groupby
from typing import Any

import numpy as np

from .plain_parts import NamedPart, Steps, checked, checked_texts, checked_vector, checked_zone, label, refusal, zones

_MOST_BLOCKS = 100  # pandas warns about a frame with more


def _pandas() -> Any:
    return import_module("pandas")  # slow to load, and optional


def parts(value: Any, place: Steps) -> tuple[Any, ...] | None:
    """Return the tag of a value and the parts that its builder takes, or None if its class is not known here."""
    pd, kind = _pandas(), type(value)
    if kind is pd.DataFrame:
        labels = NamedPart("the index", value.index), NamedPart("the column index", value.columns)
        return "frame", *labels, *_extras(value), *_blocks(value)
    if kind is pd.Series:
        return (
            "series",
            _values(value),
            NamedPart("the index", value.index),
            NamedPart("the name", value.name),
            *_extras(value),
        )
    if isinstance(value, pd.Index):
        return _index_parts(value, place)
    if isinstance(value, pd.api.extensions.ExtensionArray):
        return _array_parts(value, place)
    if value is pd.NA or value is pd.NaT:
        return ("na" if value is pd.NA else "nat",)
    if kind is pd.Timestamp:
        return "timestamp", value.asm8, _zone_part(value.tz)
    if kind is pd.Timedelta:
        return "duration", value.asm8
    if kind is pd.Period:
        return "period", value.ordinal, value.freqstr
    if kind is pd.Interval:
        return "interval", value.left, value.right, value.closed
    if kind is pd.DateOffset and not value.kwds.get("weekday"):  # as an interval of Arrow or of a database
        return "date-offset", value.n, value.normalize, value.kwds
    if isinstance(value, pd.offsets.BaseOffset):  # as the difference of two periods
        return "offset", _frequency(value, place)
    return None


def _extras(table: Any) -> tuple[NamedPart, bool]:
    return NamedPart("the attrs", table.attrs), table.flags.allows_duplicate_labels


def _values(column: Any) -> Any:
    """The numpy or pandas array of a series or an index."""
    return np.asarray(column) if isinstance(column.dtype, np.dtype) else column.array


def _blocks(frame: Any) -> Iterator[Any]:
    """The columns of a frame. Neighbours of one numeric dtype form one array, which keeps wide frames quick."""
    start = 0
    for numeric, run in groupby(frame.dtypes, lambda d: d.str if isinstance(d, np.dtype) and d.kind != "O" else None):
        stop = start + len(list(run))
        if numeric:
            yield frame.iloc[:, start:stop].to_numpy()
        else:
            for at in range(start, stop):
                yield NamedPart(f"the column {label(frame.columns[at])}", _values(frame.iloc[:, at]))
        start = stop


def _index_parts(index: Any, place: Steps) -> tuple[Any, ...] | None:
    pd, kind = _pandas(), type(index)
    name = NamedPart("the name", index.name)
    if kind is pd.RangeIndex:
        return "range-index", range(index.start, index.stop, index.step), name
    if kind is pd.MultiIndex:
        levels = (NamedPart(f"level {number}", level) for number, level in enumerate(index.levels))
        return "multi-index", NamedPart("the names", list(index.names)), list(index.codes), *levels
    if kind in (pd.DatetimeIndex, pd.TimedeltaIndex):
        return "index", _values(index), name, _frequency(index.freq, place)
    if kind in (pd.Index, pd.CategoricalIndex, pd.IntervalIndex, pd.PeriodIndex):
        return "index", _values(index), name, None
    return None


def _zone_part(zone: Any) -> NamedPart:
    """A time zone. Those of pytz, which pandas 2 uses, go by their name."""
    is_pytz = type(zone).__module__.partition(".")[0] == "pytz" and zone.zone in zones()
    return NamedPart("the time zone", zone.zone if is_pytz else zone)


def _frequency(offset: Any, place: Steps) -> str | None:
    if offset is None:
        return None
    with suppress(ValueError):
        if _offset(offset.freqstr) == offset:
            return str(offset.freqstr)
    raise refusal(place, f"has the frequency {offset!r}, which has no name such as 'D' or 'MS'")


def _offset(name: str) -> Any:
    return _pandas().tseries.frequencies.to_offset(checked(name, str))


def _array_parts(array: Any, place: Steps) -> tuple[Any, ...]:
    pd, kind, dtype = _pandas(), type(array), array.dtype
    if kind is pd.Categorical:
        return "categorical", array.codes, NamedPart("the category index", array.categories), bool(array.ordered)
    if kind in (pd.arrays.IntegerArray, pd.arrays.FloatingArray, pd.arrays.BooleanArray):
        return "nullable", array.to_numpy(dtype.numpy_dtype, na_value=dtype.type(0)), array.isna()
    if type(dtype) is pd.StringDtype and kind.__module__.startswith("pandas."):
        return "strings", array.to_numpy(object, na_value=None).tolist(), dtype.storage, dtype.na_value is pd.NA
    if kind is pd.arrays.DatetimeArray:
        return "timestamps", array.asi8.view(f"M8[{array.unit}]"), _zone_part(array.tz)
    if kind is pd.arrays.PeriodArray:
        return "periods", array.asi8, array.freqstr
    if kind is pd.arrays.IntervalArray:
        return "intervals", array.left, array.right, array.closed
    raise refusal(place, f"has the dtype {dtype}")


def _column(values: Any) -> Any:
    if checked(values, np.ndarray, _pandas().api.extensions.ExtensionArray).ndim != 1:
        raise ValueError("a column must have one dimension")
    return values


def _with_extras(table: Any, attrs: Any, duplicates: bool) -> Any:
    table.attrs = checked(attrs, dict)
    table.flags.allows_duplicate_labels = checked(duplicates, bool)
    return table


def _frame(index: Any, columns: Any, attrs: Any, duplicates: bool, *blocks: Any) -> Any:
    pd = _pandas()
    rows = pd.RangeIndex(len(checked(index, pd.Index)))
    pieces = []
    for block in blocks:
        if len(checked(block, np.ndarray, pd.api.extensions.ExtensionArray)) != len(rows):
            raise ValueError("the columns of a frame differ in length")
        pieces.append(pd.DataFrame(block, index=rows, dtype=block.dtype, copy=False))
    frame = pd.concat(pieces, axis=1, ignore_index=True) if pieces else pd.DataFrame(index=rows)
    if len(pieces) > _MOST_BLOCKS:
        frame = frame.copy()  # joins the blocks
    frame.index, frame.columns = index, checked(columns, pd.Index)
    return _with_extras(frame, attrs, duplicates)


def _series(values: Any, index: Any, name: Any, attrs: Any, duplicates: bool) -> Any:
    pd = _pandas()
    series = pd.Series(_column(values), checked(index, pd.Index), dtype=values.dtype, name=name, copy=False)
    return _with_extras(series, attrs, duplicates)


def _index(values: Any, name: Any, frequency: str | None) -> Any:
    index = _pandas().Index(_column(values), dtype=values.dtype, name=name, tupleize_cols=False, copy=False)
    if frequency is not None:
        index.freq = _offset(frequency)
    return index


def _multi_index(names: Any, codes: Any, *levels: Any) -> Any:
    pd = _pandas()
    return pd.MultiIndex(
        levels=[checked(level, pd.Index) for level in levels],
        codes=[checked_vector(level, "i") for level in checked(codes, list)],
        names=checked(names, list),
    )


def _categorical(codes: Any, categories: Any, ordered: bool) -> Any:
    pd = _pandas()
    dtype = pd.CategoricalDtype(checked(categories, pd.Index), checked(ordered, bool))
    return pd.Categorical.from_codes(checked_vector(codes, "i"), dtype=dtype)


def _nullable(values: Any, missing: Any) -> Any:
    arrays = _pandas().arrays
    kind = {"b": arrays.BooleanArray, "f": arrays.FloatingArray}.get(values.dtype.kind, arrays.IntegerArray)
    return kind(checked_vector(values, "biuf"), checked_vector(missing, "b"))


def _strings(texts: Any, storage: str, nullable: bool) -> Any:
    pd = _pandas()
    if nullable or storage == "pyarrow_numpy":  # so pandas 2.1 and 2.2 call texts with NaN, and take no `na_value`
        dtype = pd.StringDtype(checked(storage, str))
    else:
        dtype = pd.StringDtype(checked(storage, str), na_value=np.nan)
    return pd.array(np.array(checked_texts(texts), object), dtype=dtype)


def _in_zone(moments: Any, zone: tzinfo | str | None) -> Any:
    if isinstance(zone, str):
        zone = import_module("pytz").timezone(checked_zone(zone))
    return moments if zone is None else moments.tz_localize("UTC").tz_convert(checked(zone, tzinfo))


def _periods(ordinals: Any, frequency: str) -> Any:
    pd = _pandas()
    return pd.arrays.PeriodArray(checked_vector(ordinals, "i"), dtype=pd.PeriodDtype(checked(frequency, str)))


def _date_offset(count: int, normalize: bool, steps: Any) -> Any:
    numbers = {unit: checked(number, int, float, np.integer) for unit, number in checked(steps, dict).items()}
    return _pandas().DateOffset(checked(count, int), checked(normalize, bool), **numbers)


def _intervals(left: Any, right: Any, closed: str) -> Any:
    pd = _pandas()
    return pd.arrays.IntervalArray.from_arrays(checked(left, pd.Index), checked(right, pd.Index), checked(closed, str))


BUILDERS: dict[str, Callable[..., Any]] = {
    "frame": _frame,
    "series": _series,
    "index": _index,
    "range-index": lambda numbers, name: _pandas().RangeIndex(checked(numbers, range), name=name),
    "multi-index": _multi_index,
    "categorical": _categorical,
    "nullable": _nullable,
    "strings": _strings,
    "timestamps": lambda moments, zone: _in_zone(_pandas().array(checked_vector(moments, "M")), zone),
    "periods": _periods,
    "intervals": _intervals,
    "na": lambda: _pandas().NA,
    "nat": lambda: _pandas().NaT,
    "timestamp": lambda moment, zone: _in_zone(_pandas().Timestamp(checked(moment, np.datetime64)), zone),
    "duration": lambda length: _pandas().Timedelta(checked(length, np.timedelta64)),
    "period": lambda ordinal, name: _pandas().Period(ordinal=checked(ordinal, int), freq=checked(name, str)),
    "offset": _offset,
    "date-offset": _date_offset,
    "interval": lambda left, right, closed: _pandas().Interval(left, right, checked(closed, str)),
}
