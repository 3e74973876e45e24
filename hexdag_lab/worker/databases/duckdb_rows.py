"""Runs a query on DuckDB. The table is that of its `.df()`, except where that would round a number or fail."""

from __future__ import annotations

import re
from typing import Any

import pandas as pd

from .location import Params, QueryFailed
from .parameters import bind
from .tables import MAX_FLOAT_DIGITS, table_of, with_plain_values

_WIDE_INTEGER = re.compile(r"HUGEINT|BIGNUM")
_DECIMAL = re.compile(r"DECIMAL\((\d+), ?\d+\)")
#: What stands for '-infinity' and 'infinity', as in DuckDB's `fetchall`.
_TIME_LIMITS = {
    "DATE": ("0001-01-01", "9999-12-31"),
    "TIMESTAMP": ("0001-01-01", "9999-12-31 23:59:59.999999"),
    "TIMESTAMP WITH TIME ZONE": ("0001-01-01 00:00:00+00", "9999-12-31 23:59:59.999999+00"),
}


def read_duckdb(connection: Any, sql: str, params: Params | None) -> pd.DataFrame:
    """The connection must be the lab's own, since its transaction stays open."""
    values: Any = None
    if params is not None:
        sql, values = bind(sql, params, dialect="duckdb", paramstyle="numeric_dollar")
    connection.execute("begin transaction read only")
    if any(statement.type.name == "TRANSACTION" for statement in connection.extract_statements(sql)):
        raise QueryFailed("a query may only read, so it cannot begin or end a transaction")
    [(zone,)] = connection.execute("select current_setting('TimeZone')").fetchall()
    relation = connection.sql(sql, params=values or None)
    if relation is None:
        return pd.DataFrame()
    kinds = [str(kind) for kind in relation.types]
    names = relation.project(", ".join(f"#{number}" for number in range(1, len(kinds) + 1))).columns
    columns = (_selected(f"#{number}", kind) for number, kind in enumerate(kinds, start=1))
    table = relation.project(", ".join(columns)).df()
    table.columns = names
    for position, kind in enumerate(kinds):
        if _is_too_wide_for_floats(kind):
            table.isetitem(position, _exact_column(table.iloc[:, position], kind))
    return with_plain_values(table, zone)


def _selected(column: str, kind: str) -> str:
    if _is_too_wide_for_floats(kind):
        return f"{{value: {column}}}"  # `.df()` leaves the fields of a struct as Python's integers and decimals
    if kind in _TIME_LIMITS:
        first, last = (f"'{limit}'::{kind}" for limit in _TIME_LIMITS[kind])
        return f"case {column} when '-infinity' then {first} when 'infinity' then {last} else {column} end"
    return column


def _is_too_wide_for_floats(kind: str) -> bool:
    if kind.startswith("ENUM"):  # its labels may have any words
        return False
    has_wide_decimal = any(int(digits) > MAX_FLOAT_DIGITS for digits in _DECIMAL.findall(kind))
    return has_wide_decimal or _WIDE_INTEGER.search(kind) is not None


def _exact_column(structs: pd.Series, kind: str) -> pd.Series:
    values = [struct["value"] for struct in structs]
    if kind == "BIGNUM":  # it comes as a text
        values = [None if value is None else int(value) for value in values]
    if all(value is None for value in values):  # such as the sum of no rows
        return pd.Series(values, dtype=float)
    return table_of([(value,) for value in values], ["value"])["value"]
