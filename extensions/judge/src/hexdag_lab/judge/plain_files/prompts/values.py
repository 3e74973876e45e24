"""Reads the user's values as scalars, records and tables, whichever library has made them."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping
from enum import Enum
from types import SimpleNamespace
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.dag.code.own_code import is_library_file

Scalar = str | bool | int | float | None
FieldPath = tuple[Any, ...]
Record = dict[FieldPath, Scalar]
"""The scalars of one row, as in {("meta", "label"): "spam"}."""
TableColumns = dict[FieldPath, list[Scalar]]
"""Those of a table. A plain list of scalars has the one column `()`."""

MIN_ROWS = 3
MAX_FIELDS = 60
MAX_POSITIONS = 12  #: of a list or a tuple that may be a record
MAX_DEPTH = 3
PLAIN_TYPES = (str, bool, int, float, type(None))


def is_scalar(value: Any) -> bool:
    """Return whether `as_scalar` takes a value."""
    return isinstance(value, (*PLAIN_TYPES, np.generic, Enum)) or value is pd.NA


def as_scalar(value: Any) -> Scalar:
    """Return a scalar as a plain one. All kinds of gaps become None."""
    if isinstance(value, Enum):
        value = value.value
    if isinstance(value, np.generic):
        value = value.item()
    if isinstance(value, float) and not np.isfinite(value):
        return None
    return value if isinstance(value, PLAIN_TYPES) else None


def fields_of(value: Any) -> Iterable[tuple[Any, Any]] | None:
    """Return the keys and values of something that may be one row; None for anything else."""
    if isinstance(value, Mapping):
        return value.items() if len(value) <= MAX_FIELDS else None
    if isinstance(value, list | tuple):
        if names := getattr(value, "_fields", None):
            return zip(names, value, strict=True)
        return enumerate(value) if len(value) <= MAX_POSITIONS else None
    if isinstance(value, pd.Series):
        return zip(value.index.tolist(), value.tolist(), strict=True) if _is_row_of_frame(value) else None
    if is_own_object(value) and len(vars(value)) <= MAX_FIELDS:
        return dict(vars(value)).items()
    return None


def _is_row_of_frame(series: Any) -> bool:
    """Whether a series is a row of a frame. A row has texts as its index, and a column has a text as its name."""
    if len(series) > MAX_FIELDS or isinstance(series.name, str):
        return False
    return bool(series.index.inferred_type == "string")


def is_own_object(value: Any) -> bool:
    """Return whether a value is an instance of one of the user's classes, such as a dataclass."""
    kind = type(value)
    if kind.__module__ == "builtins" or isinstance(value, type) or not hasattr(value, "__dict__"):
        return False
    if kind is SimpleNamespace or kind.__module__ == "__main__":
        return True
    file = getattr(sys.modules.get(kind.__module__), "__file__", None)
    return file is not None and not is_library_file(file)


def read_record(value: Any, path: FieldPath = ()) -> Record:
    """Return the scalars in a value, also those of nested records."""
    if is_scalar(value):
        return {path: as_scalar(value)}
    record: Record = {}
    if len(path) < MAX_DEPTH:
        for key, item in fields_of(value) or ():
            record |= read_record(item, (*path, key))
    return record


def describe_collection(value: Any) -> str:
    """Return a small collection of plain values as text, such as a table of synonyms; "" for anything else."""
    if isinstance(value, re.Pattern):
        return f"{{{value!r}}}"
    if not isinstance(value, list | tuple | set | frozenset | dict) or not 0 < len(value) <= MAX_FIELDS:
        return ""
    if isinstance(value, set | frozenset):
        return f"{{{sorted(map(repr, value))}}}"
    text = repr(value)
    return "" if " at 0x" in text else text


def count_rows(value: Any) -> int:
    """Return the length of something that may be a table or a column; else 0."""
    if isinstance(value, list | tuple | set | dict | pd.DataFrame | pd.Series):
        return len(value)
    if isinstance(value, np.ndarray):
        return len(value) if value.ndim in (1, 2) else 0
    return len(value) if _is_dataset(value) else 0


def read_columns(value: Any) -> TableColumns:
    """Return a copy of the columns of a value that has rows."""
    if isinstance(value, pd.DataFrame):
        return {(name,): _scalars(column.tolist()) for name, column in value.iloc[:, :MAX_FIELDS].items()}
    if _is_dataset(value):
        value = value[:]
    if isinstance(value, dict):
        return _columns_of_dict(value)
    items = value.tolist() if isinstance(value, pd.Series | np.ndarray) else list(value)
    if all(map(is_scalar, items)):
        return {(): _scalars(items)}
    return _columns_of_records([read_record(item) for item in items])


def _columns_of_dict(value: dict[Any, Any]) -> TableColumns:
    lengths = {len(item) if isinstance(item, list) else 0 for item in value.values()}
    if len(lengths) == 1 and min(lengths) > len(value):
        return {(name,): _scalars(column) for name, column in value.items()}
    is_record = all(isinstance(key, str) and key.isidentifier() for key in value)
    if is_record and len(value) <= MAX_FIELDS:
        return {}
    return _columns_of_records([read_record({"key": key, "value": item}) for key, item in value.items()])


def _columns_of_records(records: list[Record]) -> TableColumns:
    paths = list(dict.fromkeys(path for record in records for path in record))
    return {path: [record.get(path) for record in records] for path in paths[:MAX_FIELDS]}


def _scalars(items: list[Any]) -> list[Scalar]:
    return [item if type(item) is str else as_scalar(item) for item in items]


def _is_dataset(value: Any) -> bool:
    return type(value).__name__ == "Dataset" and type(value).__module__.startswith("datasets")
