"""`unordered_digest`: identifies a result, whatever the order of its rows.

Polars' `group_by` and SQL without `ORDER BY` return the same rows in another order each time.
"""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256
from typing import Any

import numpy as np

from . import plain
from .data_values import leaves_of


def unordered_digest(value: Any) -> str:
    """Return the digest of plain data; empty if it has no rows, or if its library cannot hash them."""
    if not isinstance(value, dict | list | tuple) and not _library_of_table(value):
        return ""
    try:
        return _digest(value).hex()
    except TypeError, ValueError:
        return ""


def _digest(value: Any) -> bytes:
    if _is_dict_of_columns(value):  # to sort each column alone would tear the rows apart
        rows = list(zip(*value.values(), strict=True))
        return _digest_of_parts([plain.dumps(list(value)), _digest(rows)])
    if isinstance(value, dict):
        return _digest_of_parts(
            sorted(_digest_of_parts([plain.dumps(key), _digest(part)]) for key, part in value.items())
        )
    if isinstance(value, tuple):
        return _digest_of_parts(map(_digest, value))
    if isinstance(value, list):
        return _digest_of_parts(sorted(_list_rows(value)))
    match _library_of_table(value):
        case "pandas":
            return _pandas_digest(value)
        case "polars":
            return _polars_digest(value)
    return plain.dumps(value)


def _is_dict_of_columns(value: Any) -> bool:
    if not isinstance(value, dict) or not all(isinstance(part, list) for part in value.values()):
        return False
    return len(value) > 1 and len(set(map(len, value.values()))) == 1


def _library_of_table(value: Any) -> str:
    kind = type(value)
    return kind.__module__.partition(".")[0] if kind.__name__ in ("DataFrame", "Series") else ""


def _list_rows(rows: list[Any]) -> Iterable[bytes]:
    if leaves_of(rows):  # the `repr` of an array or a table leaves values out
        return map(plain.dumps, rows)
    return (ascii(row).encode() for row in rows)


def _pandas_digest(table: Any) -> bytes:
    import pandas as pd

    index = table.index
    is_numbered = index.name is None and pd.api.types.is_integer_dtype(index)
    has_labels = not (is_numbered and index.sort_values().equals(pd.RangeIndex(len(index))))  # such as years
    frame = pd.DataFrame(table)
    header = ascii(list(frame.dtypes.astype(str).items())).encode()
    try:
        hashes = pd.util.hash_pandas_object(table, index=has_labels, categorize=False)
    except TypeError, ValueError:  # such as a list in a cell
        return _digest_of_parts([header, _digest(list(frame.itertuples(index=has_labels, name=None)))])
    return _digest_of_parts([header, np.sort(hashes.to_numpy()).tobytes()])


def _polars_digest(table: Any) -> bytes:
    import polars as pl

    frame = pl.DataFrame(table)
    try:
        hashes = frame.hash_rows()
    except (pl.exceptions.PolarsError, pl.exceptions.PanicException) as error:  # older releases, on nested columns
        raise TypeError(error) from error
    return _digest_of_parts([ascii(frame.schema).encode(), hashes.sort().to_numpy().tobytes()])


def _digest_of_parts(parts: Iterable[bytes]) -> bytes:
    digest = sha256()
    for part in parts:
        digest.update(len(part).to_bytes(8))
        digest.update(part)
    return digest.digest()
