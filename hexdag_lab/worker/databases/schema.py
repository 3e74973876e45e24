"""What a database says about its tables, in one form for all dialects. Names are quoted as SQL needs them."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple


class DatabaseColumn(NamedTuple):
    name: str
    type: str  #: with the labels of an enum
    comment: str = ""


@dataclass
class DatabaseTable:
    """A table or a view."""

    name: str  #: with its schema, where a query needs that
    columns: list[DatabaseColumn] = field(default_factory=list)
    keys: list[str] = field(default_factory=list)
    checks: list[str] = field(default_factory=list)
    comment: str = ""
    is_filtered: bool = False  #: row security hides some of its rows from this account
    error: str = ""  #: why no query can read it


class DatabaseSchema(NamedTuple):
    title: str  #: of the dialect
    tables: list[DatabaseTable]
    catalog: str  #: where a query finds the columns, if they do not fit into a description
    zone: str = ""  #: the session's time zone
    error: str = ""  #: why the tables could not be listed


def quoted(name: str) -> str:
    return '"' + name.replace('"', '""') + '"'
