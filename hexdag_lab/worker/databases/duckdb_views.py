"""Finds what the views of DuckDB read outside their database: files, and the user's Python."""

from __future__ import annotations

import inspect
import json
import re
from collections.abc import Iterator
from functools import cache
from typing import Any

import duckdb  # the user's own package

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.serialization.data_values import is_table

from .duckdb_session import DuckDbView
from .location import refusal

_HEAD = re.compile(r"""(?:"[^"]*"|[^"])*? AS """)  #: CREATE VIEW name AS
_READS_FILES = re.compile(r"read_\w+|\w+_scan|parquet_\w+|glob|sniff_csv|st_read")
_FILE_NAME = re.compile(r".*(/.*|\.(csv|tsv|parquet|json|jsonl|ndjson|xlsx)(\.gz|\.zst)?)", re.IGNORECASE)
#: A function in Python poses as one of DuckDB's own.
_CORE_FUNCTIONS = "select function_name from duckdb_functions() where internal and extension_name is null"

SqlNode = dict[str, Any]  #: of a query's syntax tree


def paths_in_views(cursor: Any, views: list[DuckDbView]) -> list[str]:
    """Return the paths and patterns that some views read. Raises `Refused` if a view could not work elsewhere."""
    if not views:
        return []
    python_functions = _core_functions(cursor) - _standard_functions()
    paths = []
    for view in views:
        for node in _nodes_of(cursor, view):
            if node.get("function_name") in python_functions:
                raise _unrepeatable(view, f"the Python function {node['function_name']}")
            paths += _paths_in(node, view)
    return list(dict.fromkeys(paths))


def check_python_variables(cursor: Any, broken_views: list[DuckDbView]) -> None:
    """DuckDB looks for an unknown table among its caller's variables. So a view may work only for the user."""
    for view in broken_views:
        for node in _nodes_of(cursor, view):
            if node.get("type") == "BASE_TABLE" and _is_table_of_a_caller(node["table_name"]):
                raise _unrepeatable(view, f"the Python variable {node['table_name']}")


def _is_table_of_a_caller(name: str) -> bool:
    frame = inspect.currentframe()
    while frame := frame and frame.f_back:
        value = frame.f_locals.get(name, frame.f_globals.get(name))
        if is_table(value) or isinstance(value, duckdb.DuckDBPyRelation):
            return True
    return False


def _nodes_of(cursor: Any, view: DuckDbView) -> Iterator[SqlNode]:
    query = _HEAD.sub("", view.sql, count=1)
    [(tree,)] = cursor.execute("select json_serialize_sql($1::varchar)", [query]).fetchall()
    return _nodes_below(json.loads(tree))


def _nodes_below(tree: Any) -> Iterator[SqlNode]:
    if isinstance(tree, dict):
        yield tree
        tree = list(tree.values())
    if isinstance(tree, list):
        for part in tree:
            yield from _nodes_below(part)


def _paths_in(node: SqlNode, view: DuckDbView) -> list[str]:
    paths = []
    if node.get("type") == "BASE_TABLE" and _FILE_NAME.fullmatch(node["table_name"]):
        paths = [node["table_name"]]
    elif node.get("type") == "TABLE_FUNCTION" and _READS_FILES.fullmatch(node["function"]["function_name"]):
        paths = [text for argument in node["function"]["arguments"][:1] for text in _texts_in(argument, view)]
    if any("://" in path for path in paths):
        raise _unrepeatable(view, "a URL")
    return paths


def _texts_in(argument: SqlNode, view: DuckDbView) -> list[str]:
    expression = argument["expression"]
    if expression["class"] == "CONSTANT":
        return [expression["literal"]["text"]]
    if expression.get("function_name") == "list_value":
        return [text for item in expression["arguments"] for text in _texts_in(item, view)]
    raise _unrepeatable(view, "a path that it computes")


def _unrepeatable(view: DuckDbView, need: str) -> Refused:
    problem = f"the view {view.name} needs {need}, which an agent's query cannot reach"
    return refusal(problem, f"store its rows as a table with `create table … as from {view.name}`, and drop the view")


def _core_functions(connection: Any) -> frozenset[str]:
    return frozenset(name for (name,) in connection.execute(_CORE_FUNCTIONS).fetchall())


@cache
def _standard_functions() -> frozenset[str]:
    with duckdb.connect() as connection:
        return _core_functions(connection)
