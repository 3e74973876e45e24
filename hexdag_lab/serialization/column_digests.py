"""Tells whether code that was written for one value is meant for another: they have the same columns and sources."""

from __future__ import annotations

import os
from pathlib import PurePath
from typing import Any

from hexdag_lab.core.base.canon import hash_of

from .data_sources import DataSource
from .data_values import is_table

MAX_DEPTH = 4  #: levels of lists and dicts that are searched, since a list may contain itself


def columns_digest(value: Any, folder: str = "") -> str:
    """Identify the columns of the tables in a value, in any order, and its paths. Relative ones start at `folder`."""
    return hash_of(sorted(_columns(value, folder, MAX_DEPTH))).hex()


def _columns(value: Any, folder: str, depth: int) -> set[str]:
    if isinstance(value, PurePath):
        return {f"path {os.path.realpath(PurePath(folder, value))}"}
    if isinstance(value, DataSource):
        return {f"source {value.identity()}"}
    if is_table(value):
        return {f"column {name!r}" for name in _names_in_table(value)}
    if not depth:
        return set()
    columns = set[str]()
    if isinstance(value, dict):
        for key, part in value.items():
            columns |= {f"{key!r}: {column}" for column in _columns(part, folder, depth - 1)}
            if isinstance(part, list):  # as in {"units": [1, 2]}. The keys of {"north": 1} are data
                columns.add(f"column {key!r}")
    elif isinstance(value, list | tuple | set | frozenset):
        for part in value:
            columns |= _columns(part, folder, depth - 1)
            if isinstance(part, dict):  # a row
                columns |= {f"column {key!r}" for key in part}
    return columns


def _names_in_table(table: Any) -> list[Any]:
    kind = type(table)  # a Series would take any name for one of its labels
    if hasattr(kind, "column_names"):  # Arrow, whose `columns` are the values
        return list(table.column_names)
    if hasattr(kind, "columns"):
        return list(table.columns)
    return list(getattr(getattr(table, "dtype", None), "names", None) or ())
