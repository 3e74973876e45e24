"""Reads the `DatabaseSchema` of a server from its catalog."""

from __future__ import annotations

from typing import Any, NamedTuple

from .location import Location, QueryFailed
from .schema import DatabaseColumn, DatabaseSchema, DatabaseTable, quoted


class _Catalog(NamedTuple):
    """The queries with which a dialect tells its schema. Only `columns` has to work, and the others may be empty."""

    title: str
    columns: str  #: selects table, column, type and comment
    keys: str  #: selects table and key
    checks: str = ""  #: selects table and check
    tables: str = ""  #: selects table, comment, and whether row security filters it
    zone: str = ""
    advice: str = "information_schema.columns"  #: where a model finds the columns


_POSTGRESQL_CONSTRAINTS = """select conrelid::regclass::text, pg_get_constraintdef(oid, true) from pg_constraint
    where contype in ({}) and conparentid = 0 order by 1, contype <> 'p', 2"""
_POSTGRESQL_TABLES = """pg_class t join pg_namespace s on s.oid = t.relnamespace
    and t.relkind in ('r', 'p', 'v', 'm', 'f') and not t.relispartition
    and s.nspname !~ '^(pg_|information_schema$)' and has_schema_privilege(s.oid, 'usage')"""
_POSTGRESQL = _Catalog(
    "PostgreSQL",
    f"""select t.oid::regclass::text, quote_ident(c.attname), concat_ws(' ', format_type(c.atttypid, c.atttypmod), (
        select 'ENUM(' || string_agg(quote_literal(enumlabel), ', ' order by enumsortorder) || ')'
        from pg_enum where enumtypid in (y.oid, y.typelem, y.typbasetype)), (
        select string_agg(pg_get_constraintdef(oid, true), ' ' order by conname)
        from pg_constraint where contypid = y.oid)
    ), coalesce(col_description(t.oid, c.attnum), '')
    from {_POSTGRESQL_TABLES} join pg_attribute c on c.attrelid = t.oid join pg_type y on y.oid = c.atttypid
    where c.attnum > 0 and not c.attisdropped and has_column_privilege(t.oid, c.attnum, 'select')
    order by 1, c.attnum""",
    _POSTGRESQL_CONSTRAINTS.format("'p', 'f', 'u'"),
    _POSTGRESQL_CONSTRAINTS.format("'c'"),
    f"""select t.oid::regclass::text, coalesce(obj_description(t.oid, 'pg_class'), ''), row_security_active(t.oid)
    from {_POSTGRESQL_TABLES}""",
    "select current_setting('TimeZone')",
    "pg_attribute, by attrelid = 'NAME'::regclass",  # information_schema lacks materialized views
)


def _in_backticks(column: str) -> str:
    return f"concat('`', replace({column}, '`', '``'), '`')"


def _mysql_name(schema: str = "table_schema") -> str:
    return f"concat(if({schema} = database(), '', concat({_in_backticks(schema)}, '.')), {_in_backticks('table_name')})"


_OWN_SCHEMAS = "lower(table_schema) not in ('information_schema', 'performance_schema', 'pg_catalog', 'mysql', 'sys')"
_MYSQL = _Catalog(
    "MySQL",
    f"""select {_mysql_name()}, {_in_backticks("column_name")}, column_type, column_comment
    from information_schema.columns where {_OWN_SCHEMAS} order by table_schema, table_name, ordinal_position""",
    f"""select {_mysql_name()}, concat(
        case when constraint_name = 'PRIMARY' then 'PRIMARY KEY'
            when referenced_table_name is null then 'UNIQUE' else 'FOREIGN KEY' end,
        ' (', group_concat({_in_backticks("column_name")} order by ordinal_position), ')',
        coalesce(concat(' REFERENCES ', {_in_backticks("referenced_table_name")},
            '(', group_concat({_in_backticks("referenced_column_name")} order by ordinal_position), ')'), ''))
    from information_schema.key_column_usage
    group by table_schema, table_name, constraint_name, referenced_table_name order by 1, 2""",
    f"""select {_mysql_name()}, concat('CHECK (', check_clause, ')') from information_schema.table_constraints
    natural join information_schema.check_constraints order by 1, 2""",
    f"select {_mysql_name()}, if(table_type = 'VIEW', '', table_comment), false from information_schema.tables",
    "select if(@@time_zone = 'SYSTEM', @@system_time_zone, @@time_zone)",
)
_MARIADB = _MYSQL._replace(
    title="MariaDB",
    checks=f"""select {_mysql_name("constraint_schema")}, concat('CHECK (', check_clause, ')')
    from information_schema.check_constraints order by 1, 2""",
)
_STANDARD = _Catalog(
    "",
    f"""select concat(table_schema, '.', table_name), column_name, data_type, '' from information_schema.columns
    where {_OWN_SCHEMAS} order by table_schema, table_name, ordinal_position""",
    """select concat(table_schema, '.', table_name), concat('KEY ', constraint_name, ' (', column_name, ')')
    from information_schema.key_column_usage order by 1, 2""",
)
_CATALOGS = {"postgresql": _POSTGRESQL, "mysql": _MYSQL, "mariadb": _MARIADB}


def read_server_schema(server: Location) -> DatabaseSchema:
    catalog = _CATALOGS.get(server.dialect, _STANDARD)
    if catalog is _MYSQL and "MariaDB" in _rows(server, "select version()")[0][0]:  # its URL may begin with mysql
        catalog = _MARIADB
    title = catalog.title or server.dialect
    try:
        columns = _rows(server, catalog.columns)
    except QueryFailed as error:
        if catalog is not _STANDARD:
            raise
        return DatabaseSchema(title, [], catalog.advice, error=str(error))

    tables: dict[str, DatabaseTable] = {}
    for name, column, kind, comment in columns:
        if catalog is _STANDARD and not column.isidentifier():
            column = quoted(column)
        tables.setdefault(name, DatabaseTable(name)).columns.append(DatabaseColumn(column, kind, comment))
    for name, key in _optional_rows(server, catalog.keys):
        if name in tables:
            tables[name].keys.append(key)
    for name, check in _optional_rows(server, catalog.checks):
        if name in tables:
            tables[name].checks.append(check)
    for name, comment, is_filtered in _optional_rows(server, catalog.tables):
        if name in tables:
            tables[name].comment = comment
            tables[name].is_filtered = bool(is_filtered)
    zones = _optional_rows(server, catalog.zone)
    return DatabaseSchema(title, list(tables.values()), catalog.advice, zones[0][0] if zones else "")


def _rows(server: Location, sql: str) -> list[tuple[Any, ...]]:
    return list(server.query(sql).fillna("").itertuples(index=False, name=None))


def _optional_rows(server: Location, sql: str) -> list[tuple[Any, ...]]:
    try:
        return _rows(server, sql) if sql else []
    except QueryFailed:  # not every server tells an account all that
        return []
