"""Lets an agent's code open an allowed database by any path, although SQLite and DuckDB want to write beside it.

A relative path leads to a twin anyway. An absolute one leads to the original, which is read-only and may be locked.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, quote, urlencode, urlsplit

from hexdag_lab.support.import_hooks import on_import
from hexdag_lab.worker.files.audit_hook import database_file

from .limits import MOST_FILE
from .stand_in import StandInFolder, is_closed_with_log


def open_databases_in(stand_in: StandInFolder) -> None:
    """From now on, `connect` of both libraries opens the twin of an allowed file."""
    for name in ("sqlite3", "sqlite3.dbapi2"):  # SQLAlchemy takes the second
        on_import(name, partial(_patch, partial(_connect_sqlite, stand_in)))
    on_import("duckdb", partial(_patch, partial(_connect_duckdb, stand_in)))


def _patch(connect: Callable[..., Any], module: Any) -> None:
    module.connect = partial(connect, module.connect)


def _connect_sqlite(
    stand_in: StandInFolder, connect: Callable[..., Any], database: Any, *args: Any, **options: Any
) -> Any:
    name = os.fsdecode(database)
    original = stand_in.allowed_file(database_file(name))
    if original is None:
        return connect(database, *args, **options)
    if "mode=ro" in name and is_closed_with_log(original):  # it has all its rows, and needs no copy, however large
        return connect(f"file:{quote(original)}?immutable=1", *args, **options)
    stand_in.prepare_database(original)
    twin = stand_in.twin(original)
    if name.startswith("file:"):
        # With `immutable`, SQLite would not read the log. See https://sqlite.org/uri.html
        query = [(key, value) for key, value in parse_qsl(urlsplit(name).query) if key != "immutable"]
        twin = f"file:{quote(twin)}?{urlencode(query)}"
    return connect(twin, *args, **options)


def _connect_duckdb(
    stand_in: StandInFolder, connect: Callable[..., Any], database: Any = ":memory:", *args: Any, **options: Any
) -> Any:
    original = stand_in.allowed_file(os.fsdecode(database))
    if original is None:
        return connect(database, *args, **options)
    twin = stand_in.twin(original)
    try:
        return connect(twin, *args, **options)  # a large file is not copied without need
    except sys.modules["duckdb"].IOException:  # it wants to write, or the user's process holds the file
        if Path(original).stat().st_size > MOST_FILE:
            raise
    stand_in.reach(original, writing=True)
    stand_in.copy(original)
    return connect(twin, *args, **options)
