"""Gives the user's lags their true values in the scored rows, although they are computed from hidden labels.

A forecast for day 9 may know the label of day 8. With days 8 and 9 scored, `sales.shift(1)` runs as it is written, and
its result then gets the recorded values for these two days. So no code has the true column, and a lag that the original
file lacks gets false labels.
"""

from __future__ import annotations

import inspect
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from numbers import Number
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, length
from hexdag_lab.judge.plain_files.rows.tables import column_names, is_table, read_column, write_column
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall

_LIBRARIES = ("numpy", "pandas", "polars")
#: The calls that can give a row the value of another. Only their results tell whether they do.
_MOVING_CALLS = frozenset(
    {"shift", "roll", "transform", "apply", "map", "reindex", "merge", "merge_asof", "join", "concatenate"}
    | {"with_columns", "select"}
)


class LagKey(NamedTuple):
    """How a call is known in changed code.

    Attributes:
        name: That of the series that it returns, since a loop may shift several columns.
        arguments: Its plain ones, such as the number of days.
        occurrence: The number of equal calls before it.
    """

    text: str
    name: str
    arguments: str
    occurrence: int


class LagPatch(NamedTuple):
    """The true values of a lag in the scored rows.

    Attributes:
        column: Its name in the call's result; None if that is one column.
        rows: The number of rows of that result.
        places: Where the scored rows are in it.
        index_labels: Their labels in its index; None if it has none.
    """

    key: LagKey
    column: str | None
    rows: int
    places: RowNumbers
    index_labels: Any
    values: Array


def may_make_lag(function: Any) -> bool:
    """Return whether a function can move labels to later rows."""
    if not inspect.isroutine(function):  # `pl.col` answers each attribute with an expression
        return False
    if package_of(getattr(function, "__module__", None) or "") not in _LIBRARIES:
        return False
    receiver = getattr(function, "__self__", None)
    if type(receiver).__name__.startswith("Rolling"):  # such a window ends before its own row
        return getattr(receiver, "closed", None) in ("left", "neither")
    return getattr(function, "__name__", "") in _MOVING_CALLS


class LagCalls:
    """Makes the calls that may give a lag, and shows each table that they return to `on_table`."""

    def __init__(self, on_table: Callable[[LagKey, OwnerCall, Any], None]) -> None:
        self._on_table = on_table
        self._times = Counter[LagKey]()
        self._is_within = False

    def run(self, call: OwnerCall) -> Any:
        """Make a call, and return its result."""
        if self._is_within:  # `transform` calls the user's function for each group, and its own result has them all
            return call.run()
        self._is_within = True
        try:
            result = call.run()
        finally:
            self._is_within = False
        if is_table(result):
            self._on_table(self._key(call, result), call, result)
        return result

    def _key(self, call: OwnerCall, result: Any) -> LagKey:
        name = "" if column_names(result) else str(getattr(result, "name", ""))
        values = [*call.args, *call.keywords.values(), getattr(call.receiver, "__dict__", {}).get("window")]
        arguments = ", ".join(str(value) for value in values if isinstance(value, Number | str))
        key = LagKey(call.site.text, name, arguments, 0)
        self._times[key] += 1
        return key._replace(occurrence=self._times[key] - 1)


def columns_of(table: Any) -> Mapping[str | None, int | None]:
    """Return the position of each column by its name. A series or a vector has None for both."""
    numbered: dict[str | None, int | None] = {name: number for number, name in enumerate(column_names(table))}
    return numbered or {None: None}


def restore_lags(patches: Sequence[LagPatch], key: LagKey, table: Any) -> None:
    """Write the true values into the result of a call. Raises `SchemaError` if changed code has made it another lag."""
    of_call = [patch for patch in patches if (patch.key.text, patch.key.name) == (key.text, key.name)]
    if of_call and all(patch.key.arguments != key.arguments for patch in of_call):
        known = " and ".join(dict.fromkeys(patch.key.arguments for patch in of_call))
        raise SchemaError(
            f"`{key.text}` is a lag of the label, and gets {key.arguments} in place of {known}; keep that"
        )
    columns = columns_of(table)
    for patch in of_call:
        if patch.key != key or patch.column not in columns:
            continue
        if not _has_same_rows(patch, table):
            raise SchemaError(f"`{key.text}` is a lag of the label; keep all its rows, in their order")
        values = read_column(table, columns[patch.column])
        values[patch.places] = patch.values
        write_column(table, columns[patch.column], values)


def _has_same_rows(patch: LagPatch, table: Any) -> bool:
    if length(table) != patch.rows:
        return False
    if patch.index_labels is None:
        return True
    return hasattr(table, "iloc") and patch.index_labels.equals(table.index[patch.places])
