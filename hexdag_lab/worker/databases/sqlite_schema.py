"""Reads the `DatabaseSchema` of SQLite. Its comments and checks exist only in the text of each CREATE TABLE."""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from contextlib import closing
from functools import lru_cache
from itertools import groupby
from operator import itemgetter

from .schema import DatabaseColumn, DatabaseSchema, DatabaseTable, quoted

_TOKEN = re.compile(
    r"""--[^\n]*|/\*.*?\*/|'(?:[^']|'')*'|"(?:[^"]|"")*"|`[^`]*`|\[[^\]]*\]|\w+|\s+|.""", flags=re.DOTALL
)
_WHOLE_TABLE = -1  #: in place of a column's position


def read_sqlite_schema(connection: sqlite3.Connection) -> DatabaseSchema:
    databases = [name for _, name, _ in connection.execute("pragma database_list")]
    databases.sort(key=lambda database: database != "temp")  # in the order in which SQLite looks for a name
    tables = []
    temporary_names = set[str]()
    for database in databases:
        listing = f"""select name, sql from {quoted(database)}.sqlite_master
            where type in ('table', 'view') and name not like 'sqlite!_%' escape '!' order by name"""
        for name, sql in connection.execute(listing).fetchall():
            table = _read_table(connection, database, name, sql)
            if database == "temp":
                temporary_names.add(name.lower())
            elif database != "main" or name.lower() in temporary_names:
                table.name = f"{_sql_name(database)}.{table.name}"
            tables.append(table)
    return DatabaseSchema("SQLite", tables, "pragma_table_info('NAME')")


def _read_table(connection: sqlite3.Connection, database: str, name: str, sql: str) -> DatabaseTable:
    table = DatabaseTable(_sql_name(name))
    try:
        listing = "select name, type, pk, hidden from pragma_table_xinfo(?, ?) order by cid"
        columns = connection.execute(listing, (name, database)).fetchall()
    except sqlite3.OperationalError as error:  # a table of an extension, or a view of a table that was dropped
        table.error = str(error)
        return table
    tokens = _TOKEN.findall(sql)
    if sql.startswith("CREATE TABLE"):
        comments = _comments_by_position(tokens)
        table.checks = _checks_in(tokens)
    else:
        comments = {_WHOLE_TABLE: " ".join(map(_comment_text, filter(_is_comment, tokens)))}
    table.comment = comments.get(_WHOLE_TABLE, "")
    for position, (column, kind, _, hidden) in enumerate(columns):
        if hidden != 1:  # other numbers stand for generated columns
            table.columns.append(DatabaseColumn(_sql_name(column), kind, comments.get(position, "")))
    if key_columns := [_sql_name(column) for column, _, is_key, _ in columns if is_key]:
        table.keys.append(f"PRIMARY KEY ({', '.join(key_columns)})")
    table.keys += _foreign_keys(connection, database, name)
    return table


def _foreign_keys(connection: sqlite3.Connection, database: str, name: str) -> list[str]:
    listing = 'select id, "table", "from", "to" from pragma_foreign_key_list(?, ?) order by id, seq'
    keys = []
    for (_, parent), group in groupby(connection.execute(listing, (name, database)), key=itemgetter(0, 1)):
        pairs = [row[2:] for row in group]
        key = f"FOREIGN KEY ({', '.join(_sql_name(own) for own, _ in pairs)}) REFERENCES {_sql_name(parent)}"
        if targets := [_sql_name(target) for _, target in pairs if target]:
            key += f"({', '.join(targets)})"
        keys.append(key)
    return keys


@lru_cache(maxsize=4096)
def _sql_name(name: str) -> str:
    """Python has no list of SQLite's keywords, so SQLite is asked whether the bare word names a column."""
    if not name.isidentifier():
        return quoted(name)
    with closing(sqlite3.connect(":memory:")) as connection:
        try:
            rows = connection.execute(f"select {name} from (select 'found' as {quoted(name)})").fetchall()
        except sqlite3.OperationalError:
            return quoted(name)
    return name if rows == [("found",)] else quoted(name)


def _comments_by_position(tokens: list[str]) -> dict[int, str]:
    """A comment belongs to the column that it follows in its line. One that has a line to itself is about the next."""
    comments = defaultdict[int, list[str]](list)
    depth = position = 0
    owner: int | None = _WHOLE_TABLE  # of a comment at this place; None at the start of a line
    for token in tokens:
        if _is_comment(token):
            comments[position if owner is None else owner].append(_comment_text(token))
        elif token.isspace():
            if depth and "\n" in token:
                owner = None
        elif token == "," and depth == 1:
            position += 1
        elif token in ("(", ")"):
            depth += 1 if token == "(" else -1
        elif depth:
            owner = position
    return {place: " ".join(texts) for place, texts in comments.items()}


def _checks_in(tokens: list[str]) -> list[str]:
    tokens = [" " if _is_comment(token) else token for token in tokens]
    starts = [position for position, token in enumerate(tokens) if token.upper() == "CHECK"]
    return [_up_to_closing_bracket(tokens[start:]) for start in starts]


def _up_to_closing_bracket(tokens: list[str]) -> str:
    depth = 0
    for position, token in enumerate(tokens):
        depth += (token == "(") - (token == ")")
        if token == ")" and not depth:
            return "".join(tokens[: position + 1])
    return "".join(tokens)


def _is_comment(token: str) -> bool:
    return token.startswith(("--", "/*"))


def _comment_text(token: str) -> str:
    return token[2:].removesuffix("*/").strip()
