"""Binds the values of `query(sql, params)` to the `:name`s in its SQL, in the same way for every dialect."""

from __future__ import annotations

import re
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from pathlib import PurePath
from typing import Any
from uuid import UUID

import numpy as np
import pandas as pd

from hexdag_lab.serialization import plain

from .location import Params, QueryFailed

_SCALARS = (bool, int, float, str, bytes, Decimal, date, time, timedelta, UUID)
_COLLECTIONS = (list, tuple, set, frozenset, range, np.ndarray, pd.Series, pd.Index, pd.api.extensions.ExtensionArray)

# A colon means nothing inside a text, a quoted name or a comment, and the dialects differ in how these are written.
_COMMENT = r"--[^\n]*|/\*.*?\*/"
_QUOTED = r"""'[^']*'|"[^"]*"|`[^`]*`"""
_QUOTED_WITH_ESCAPES = r"""'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|`[^`]*`"""
_POSTGRESQL_TEXT = r"\b[eE]'(?:[^'\\]|\\.|'')*'|(?<!\w)\$(?P<tag>(?!\d)\w*)\$.*?\$(?P=tag)\$"
_LITERALS = {
    "sqlite": rf"{_QUOTED}|\[[^\]]*\]",
    "mssql": rf"{_QUOTED}|\[[^\]]*\]",
    "postgresql": f"{_POSTGRESQL_TEXT}|{_QUOTED}",
    "duckdb": f"{_POSTGRESQL_TEXT}|{_QUOTED}",
    "mysql": rf"{_QUOTED_WITH_ESCAPES}|#[^\n]*",
    "mariadb": rf"{_QUOTED_WITH_ESCAPES}|#[^\n]*",
    "bigquery": rf"{_QUOTED_WITH_ESCAPES}|#[^\n]*",
    "snowflake": _QUOTED_WITH_ESCAPES,
}
#: Neither the cast `a::int`, nor the slice `a[1:n]`, nor the field `{'a':b}` has a parameter.
_PARAMETER = r"""(?<![:\w'")\]]):(?P<name>(?!\d)\w+)"""
#: `in :ids` and `in (:ids)`
_LIST_PARAMETER = r"\b(?P<operator>(?P<negation>not\s+)?in)\s*(?P<bracket>\(\s*)?:(?P<list_name>\w+)(?(bracket)\s*\))"
#: See https://peps.python.org/pep-0249/#paramstyle
_PLACEHOLDERS = {
    "qmark": "?",
    "numeric": ":{}",
    "numeric_dollar": "${}",
    "named": ":p{}",
    "format": "%s",
    "pyformat": "%(p{})s",
}


def plain_params(params: Any) -> Params:
    """Return parameters with Python's own values in place of NumPy's and pandas', and a list for each collection."""
    if not isinstance(params, Mapping):
        raise TypeError(f'params takes a dict, such as {{"year": 2026}} for :year, not {type(params).__name__}')
    return {str(name): _plain_parameter(name, value) for name, value in params.items()}


def _plain_parameter(name: str, value: Any) -> Any:
    if isinstance(value, _COLLECTIONS):
        return [_plain_scalar(name, item) for item in value]
    return _plain_scalar(name, value)


def _plain_scalar(name: str, value: Any) -> Any:
    if pd.api.types.is_scalar(value) and pd.isna(value):  # a gap in a table is NULL, whatever its type
        return None
    if isinstance(value, np.datetime64 | pd.Timestamp):
        return pd.Timestamp(value).to_pydatetime(warn=False)
    if isinstance(value, np.timedelta64 | pd.Timedelta):
        return pd.Timedelta(value).to_pytimedelta()
    if isinstance(value, np.generic):
        value = value.item()
    if isinstance(value, PurePath):
        return str(value)
    if not isinstance(value, _SCALARS):
        fix = "give a number, a text, a date or a list of these"
        raise TypeError(f"the parameter {name!r} has a {type(value).__name__}; {fix}")
    return value


def without_literals(sql: str, dialect: str) -> str:
    """Return a statement without its texts, quoted names and comments."""
    return re.sub(f"{_COMMENT}|{_LITERALS.get(dialect, _QUOTED)}", " ", sql, flags=re.DOTALL)


def params_to_text(params: Params | None) -> str:
    """Return parameters in a form that fits into JSON, and is safe to read outside the sandbox."""
    return b64encode(plain.dumps(params)).decode()


def params_from_text(text: str) -> Params | None:
    params = plain.loads(b64decode(text))
    return None if params is None else plain_params(params)


def bind(sql: str, params: Params, *, dialect: str, paramstyle: str) -> tuple[str, tuple[Any, ...] | dict[str, Any]]:
    """Return the arguments for a driver's `execute`. `params` come from `plain_params`."""
    values: dict[str, Any] = {}

    def placeholder(value: Any) -> str:
        number = len(values) + 1
        values[f"p{number}"] = value
        return _PLACEHOLDERS[paramstyle].format(number)

    if paramstyle in ("format", "pyformat"):
        sql = sql.replace("%", "%%")
    sql = _substitute(sql, params, dialect, placeholder)
    if paramstyle in ("named", "pyformat"):
        return sql, values
    return sql, tuple(values.values())


def bind_for_postgresql(sql: str, params: Params) -> str:
    """Return the SQL with its values as constants, since the guard hands PostgreSQL a query as one text."""
    return _substitute(sql, params, "postgresql", _postgresql_constant)


def _substitute(sql: str, params: Params, dialect: str, write: Callable[[Any], str]) -> str:
    def replace(match: re.Match[str]) -> str:
        name = match["name"] or match["list_name"]
        if name is None:
            return match[0]
        if name not in params:
            raise QueryFailed(f"the query has :{name}, but params has no {name!r}; add its value")
        value = params[name]
        if match["name"]:
            return write(value)
        if not isinstance(value, list):  # as in `position('a' in :text)`
            return match[0].replace(f":{name}", write(value))
        if value:
            return f"{match['operator']} ({', '.join(map(write, value))})"
        # Most dialects have no empty list, and with `(null)`, `not in` would be true for no row.
        if dialect == "postgresql":
            return "<> all('{}')" if match["negation"] else "= any('{}')"
        return f"{match['operator']} (select null where 1 = 0)"

    tokens = f"{_COMMENT}|{_LITERALS.get(dialect, _QUOTED)}|{_LIST_PARAMETER}|{_PARAMETER}"
    return re.sub(tokens, replace, sql, flags=re.DOTALL | re.IGNORECASE)


def _postgresql_constant(value: Any) -> str:
    """See https://www.postgresql.org/docs/current/sql-syntax-lexical.html#SQL-SYNTAX-CONSTANTS"""
    match value:
        case None:
            return "null"
        case list():
            return f"(array[{', '.join(map(_postgresql_constant, value))}])" if value else "'{}'"
        case bool() | int():
            return f"({value!s})"
        case bytes():
            return f"decode('{value.hex()}', 'hex')"
        case timedelta():
            return f"interval '{value.days} days {value.seconds} seconds {value.microseconds} microseconds'"
        case float():
            return f"float8 '{value!s}'"
        case Decimal():
            return f"numeric '{value!s}'"
        case datetime():
            return f"{'timestamptz' if value.tzinfo else 'timestamp'} '{value.isoformat()}'"
        case date():
            return f"date '{value.isoformat()}'"
    # It has no type, so that it also fits a column of dates or an enum. With E, no setting changes how it is read.
    escaped = str(value).replace("\\", "\\\\").replace("'", "''")
    return f"(E'{escaped}')"
