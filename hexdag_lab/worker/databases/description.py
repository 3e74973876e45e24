"""Describes a database for a model: its dialect, tables, columns and keys. It has no rows, and so no secret."""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import accumulate, takewhile
from typing import NamedTuple

from hexdag_lab.core.base.wording import counted, natural

from .location import Location, QueryFailed

MIN_GROUP = 4  #: tables whose names differ only in their digits


class _Catalog(NamedTuple):
    """How a dialect tells its schema."""

    title: str
    columns: str  #: selects table, column and type
    keys: str  #: selects table and key
    advice: str  #: where a model finds the same


_SQLITE_TABLES = """(select name, type from sqlite_master where name not like 'sqlite!_%' escape '!'
    and (type = 'table' or (type = 'view' and {with_views}))) t"""
_SQLITE = _Catalog(
    "SQLite",
    f"""select t.name, c.name, c.type from {_SQLITE_TABLES}, pragma_table_xinfo(t.name) c
    where c.hidden <> 1 order by t.name, c.cid""",
    f"""select t.name, 'PRIMARY KEY (' || group_concat(c.name, ', ') || ')'
    from {_SQLITE_TABLES}, pragma_table_info(t.name) c where c.pk group by t.name
    union all
    select t.name, 'FOREIGN KEY (' || group_concat(k."from", ', ') || ') REFERENCES ' || k."table"
        || coalesce('(' || group_concat(k."to", ', ') || ')', '')
    from {_SQLITE_TABLES}, pragma_foreign_key_list(t.name) k group by t.name, k.id""",
    "sqlite_master",
)
_DUCKDB_NAME = "if(schema_name = 'main', '', schema_name || '.') || table_name"
_DUCKDB = _Catalog(
    "DuckDB",
    f"select {_DUCKDB_NAME}, column_name, data_type from duckdb_columns() where not internal order by 1, column_index",
    f"""select {_DUCKDB_NAME}, constraint_text from duckdb_constraints()
    where constraint_type in ('PRIMARY KEY', 'FOREIGN KEY', 'UNIQUE') order by 1, constraint_index""",
    "information_schema.columns",
)
_POSTGRESQL = _Catalog(
    "PostgreSQL",
    """select t.oid::regclass::text, quote_ident(c.attname), format_type(c.atttypid, c.atttypmod)
    from pg_class t join pg_namespace s on s.oid = t.relnamespace join pg_attribute c on c.attrelid = t.oid
    where t.relkind in ('r', 'p', 'v', 'm', 'f') and not t.relispartition and c.attnum > 0 and not c.attisdropped
    and s.nspname !~ '^(pg_|information_schema$)'
    and has_schema_privilege(s.oid, 'usage') and has_column_privilege(t.oid, c.attnum, 'select')
    order by 1, c.attnum""",
    """select conrelid::regclass::text, pg_get_constraintdef(oid) from pg_constraint
    where contype in ('p', 'f', 'u') and conparentid = 0 order by 1, contype <> 'p', 2""",
    "information_schema.columns",
)
_STANDARD = _Catalog(
    "",
    """select concat(table_schema, '.', table_name), column_name, data_type from information_schema.columns
    where lower(table_schema) not in ('information_schema', 'performance_schema', 'pg_catalog', 'mysql', 'sys')
    order by table_schema, table_name, ordinal_position""",
    """select concat(table_schema, '.', table_name), concat('KEY ', constraint_name, ' (', column_name, ')')
    from information_schema.key_column_usage order by 1, 2""",
    "information_schema.columns",
)
_CATALOGS = {"sqlite": _SQLITE, "duckdb": _DUCKDB, "postgresql": _POSTGRESQL}


def describe_database(location: Location, room: int) -> str:
    """Return at most `room` characters. If the columns do not fit, the text has the names of the tables."""
    catalog = _CATALOGS.get(location.dialect, _STANDARD)
    title = f"{catalog.title or location.dialect} database"
    try:
        tables = _tables_in(location, catalog)
    except QueryFailed as error:
        if catalog is not _STANDARD:
            raise
        return f"{title}, whose tables could not be listed: {error}"[:room]
    heading = f"{title} with {counted(len(tables), 'table')}"
    whole = "\n".join([heading, *(f"{name}({', '.join(parts)})" for name, parts in tables.items())])
    if len(whole) <= room:
        return whole
    heading += f". Their columns are in {catalog.advice}. Their names are:\n"
    return (heading + _names_text(list(tables), room - len(heading)))[:room]


def _tables_in(location: Location, catalog: _Catalog) -> dict[str, list[str]]:
    """Return the columns and then the keys of each table and view."""

    def rows(sql: str) -> Iterable[tuple[str, ...]]:
        try:
            table = location.query(sql.format(with_views=True))
        except sqlite3.OperationalError:  # one view of a table that was dropped fails the whole query
            table = location.query(sql.format(with_views=False))
        return list(table.itertuples(index=False, name=None))

    tables = defaultdict[str, list[str]](list)
    for table, column, kind in rows(catalog.columns):
        tables[table].append(f"{_quoted(column)} {kind}".rstrip())
    with suppress(QueryFailed):  # not every server tells its keys
        for table, key in rows(catalog.keys):
            if table in tables:
                tables[table].append(key)
    return tables


def _quoted(name: str) -> str:
    return name if name.isidentifier() or name.startswith('"') else f'"{name}"'


def _names_text(names: list[str], room: int) -> str:
    if len(text := ", ".join(names)) <= room:
        return text
    parts = list(_grouped(names))
    if len(text := ", ".join(parts)) <= room:
        return text
    ending = ", … the other names are cut"
    lengths = accumulate(len(part) + 2 for part in parts)
    count = len(list(takewhile(lambda length: length <= room - len(ending), lengths)))
    return ", ".join(parts[:count]) + ending


def _grouped(names: list[str]) -> Iterator[str]:
    groups = defaultdict[str, list[str]](list)
    for name in names:
        groups[re.sub(r"\d+", "0", name)].append(name)
    for group in groups.values():
        group.sort(key=natural)
        if len(group) < MIN_GROUP:
            yield from group
        else:
            yield f"{group[0]} … {group[-1]} ({len(group):,} tables)"
