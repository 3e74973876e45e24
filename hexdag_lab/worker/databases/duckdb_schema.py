"""Reads the `DatabaseSchema` of DuckDB."""

from __future__ import annotations

from typing import Any

from .schema import DatabaseColumn, DatabaseSchema, DatabaseTable, quoted

_PLACE = "database_name, schema_name"
_TABLES = f"""
select {_PLACE}, table_name, comment, false from duckdb_tables() where not internal
union all select {_PLACE}, view_name, comment, true from duckdb_views() where not internal
order by all
"""
_COLUMNS = f"""
select {_PLACE}, table_name, column_name, data_type, comment from duckdb_columns()
where not internal order by column_index
"""
_CONSTRAINTS = f"""
select {_PLACE}, table_name, constraint_type, constraint_text from duckdb_constraints()
where constraint_type in ('PRIMARY KEY', 'FOREIGN KEY', 'UNIQUE', 'CHECK') order by constraint_index
"""
_KEYWORDS = "select keyword_name from duckdb_keywords() where keyword_category in ('reserved', 'type_function')"
_SESSION = "select current_database(), current_schema(), current_setting('TimeZone')"


def read_duckdb_schema(connection: Any) -> DatabaseSchema:
    import duckdb  # the user's own package

    def rows(sql: str) -> list[Any]:
        return list(connection.execute(sql).fetchall())

    def sql_name(name: str) -> str:
        return name if name.isidentifier() and name.lower() not in keywords else quoted(name)

    keywords = {keyword for (keyword,) in rows(_KEYWORDS)}
    [(current_database, current_schema, zone)] = rows(_SESSION)
    listing = rows(_TABLES)
    temporary_names = {name.lower() for database, _, name, _, _ in listing if database == "temp"}

    tables: dict[tuple[str, ...], DatabaseTable] = {}
    for database, schema, name, comment, _ in listing:
        path = [database, schema, name]
        is_hidden = name.lower() in temporary_names
        if database == "temp" or (path[:2] == [current_database, current_schema] and not is_hidden):
            path = [name]
        elif database == current_database and not is_hidden:
            path = [schema, name]
        tables[database, schema, name] = DatabaseTable(".".join(map(sql_name, path)), comment=comment or "")
    for *place, column, kind, comment in rows(_COLUMNS):
        if table := tables.get(tuple(place)):
            table.columns.append(DatabaseColumn(sql_name(column), kind, comment or ""))
    for *place, kind, text in rows(_CONSTRAINTS):
        if table := tables.get(tuple(place)):
            (table.checks if kind == "CHECK" else table.keys).append(text)
    for *place, _, is_view in listing:
        try:
            if is_view:  # the catalog keeps its columns even if what it reads is gone
                connection.sql(f"from {'.'.join(map(quoted, place))}")
        except duckdb.Error as error:
            tables[tuple(place)].error = str(error).partition("\n")[0]
    return DatabaseSchema("DuckDB", list(tables.values()), "information_schema.columns", zone)
