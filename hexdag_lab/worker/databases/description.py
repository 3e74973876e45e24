"""Describes a database for a model: its tables, columns and keys, and what its schema says about their meaning.

The text has no rows. Whoever may write a comment can put anything there, so a prompt frames all of it as untrusted.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from itertools import accumulate, takewhile

from hexdag_lab.core.base.secrets import HIDDEN, masked_flags, masked_settings
from hexdag_lab.core.base.wording import counted, natural, shortened

from .schema import DatabaseSchema, DatabaseTable

MIN_GROUP = 4  #: tables whose names differ only in their digits
MAX_CHECK = 200  #: characters. A longer check is left out, since a part of it would mean something else
MAX_TYPE = 600  #: characters, which only a long enum or a nested type reaches
COMMENT_LENGTHS = (1000, 200, 60, 0)  #: characters of each comment; the first with which all tables fit is taken
_FILTERED = "[row security: this account may see only some of its rows]"
#: As in "the password is hunter2", or "log in with the token 'swordfish'".
_SECRET_IN_PROSE = re.compile(
    r"""(\b(?:passw(?:or)?d|pass ?phrase|pwd|secret|token|api[ _]?key)\b(?:[\w ]{0,40}? (?:is|was)\b)?:? +)"""
    r"""(?:'[^']+'|"[^"]+"|(?=\S*[\d!@#$%^&*])\S{5,})"""
    r"""|(\bpassword (?:is|was) +)(?!(?:\w+ed|set|kept|null|empty|unknown)\b)\w+(?=[.,;]|$)""",
    re.IGNORECASE,
)


def describe_schema(schema: DatabaseSchema, room: int) -> str:
    """Return at most `room` characters. If the columns do not fit, the text has the names of the tables."""
    if schema.error:
        return f"{schema.title} database, whose tables could not be listed: {schema.error}"[:room]
    heading = f"{schema.title} database with {counted(len(schema.tables), 'table')}"
    if schema.zone:
        heading += f", in the time zone {schema.zone}"
    for comment_length in COMMENT_LENGTHS:
        whole = "\n".join([heading, *(_table_line(table, comment_length) for table in schema.tables)])
        if len(whole) <= room:
            return whole
    heading += f". Their columns are in {schema.catalog}. Their names are:\n"
    names = [f"{table.name} [row security]" if table.is_filtered else table.name for table in schema.tables]
    return (heading + _names_text(names, room - len(heading)))[:room]


def _table_line(table: DatabaseTable, comment_length: int) -> str:
    if table.error:
        return f"{table.name} cannot be read: {shortened(_masked_line(table.error), MAX_CHECK)}"
    parts = []
    for column in table.columns:
        words = [column.name, shortened(column.type, MAX_TYPE), _comment(column.comment, comment_length)]
        parts.append(" ".join(filter(None, words)))
    parts += table.keys
    if comment_length:
        checks = dict.fromkeys(map(_masked_line, table.checks))
        parts += [check for check in checks if len(check) <= MAX_CHECK]
    words = [f"{table.name}({', '.join(parts)})", _comment(table.comment, comment_length)]
    if table.is_filtered:
        words.append(_FILTERED)
    return " ".join(filter(None, words))


def _comment(text: str, length: int) -> str:
    if not length or not text.strip():
        return ""
    line = _masked_line(text).replace("*/", "* /")  # or the rest would read like the lab's own words
    return f"/* {shortened(line, length)} */"


def _masked_line(text: str) -> str:
    line = " ".join(masked_settings(masked_flags(text)).split())
    return _SECRET_IN_PROSE.sub(rf"\1\2{HIDDEN}", line)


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
