"""Puts the whole values of items into pandas, without changing them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from importlib import import_module
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.serialization.shown_fields import fields_of

MAX_DEPTH = 4  #: of nested fields that get their own columns; a value may contain itself


def import_pandas() -> Any:
    try:
        return import_module("pandas")
    except ImportError as error:
        raise HexdagError("a table of items needs pandas: pip install pandas") from error


def field_columns(name: str, values: Sequence[Any]) -> dict[str, list[Any]]:
    """Return a column for each field of some values, such as "result.total". It has None where the field is missing."""
    columns: dict[str, list[Any]] = {}
    for position, value in enumerate(values):
        for column, cell in _cells(name, fields_of(value) or {}, MAX_DEPTH):
            if column not in columns:
                columns[column] = [None] * len(values)
            columns[column][position] = cell
    return columns


def _cells(name: str, record: Mapping[Any, Any], depth: int) -> Iterator[tuple[str, Any]]:
    for key, value in record.items():
        yield f"{name}.{key}", value
        if depth > 1 and (inner := fields_of(value)):
            yield from _cells(f"{name}.{key}", inner, depth - 1)


def frame_of(keys: Sequence[Any], columns: Mapping[str, Sequence[Any]]) -> Any:
    """Return a DataFrame with a row for each key."""
    pd = import_pandas()
    frame = pd.DataFrame({name: _series(pd, cells) for name, cells in columns.items()})
    frame.index = pd.Index(keys, tupleize_cols=False)
    return frame


def _series(pd: Any, cells: Sequence[Any]) -> Any:
    """Left to itself, pandas unpacks arrays, and rounds long integers if a row has none."""
    objects = import_module("numpy").fromiter(cells, dtype=object, count=len(cells))
    series = pd.Series(objects, dtype=object)
    present = [cell for cell in cells if cell is not None]
    kinds = set(map(type, present))
    has_gaps = len(present) < len(cells)
    if any(type(cell) is int and cell.bit_length() > 53 for cell in present):
        return series
    if kinds == {int} and has_gaps:
        return series.astype("Int64")
    if kinds and all(issubclass(kind, int | float) for kind in kinds):
        return series.infer_objects()
    return series
