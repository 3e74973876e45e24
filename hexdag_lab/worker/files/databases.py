"""The files that SQLite and DuckDB keep beside a database, and the locks that they hold on it."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from contextlib import suppress

#: These logs have committed rows that the database's own file lacks. See https://sqlite.org/wal.html
LOGS = ("-wal", ".wal")
JOURNAL = "-journal"  #: undoes the pages that an open transaction has written already
INDEX = "-shm"  #: of SQLite's log. It has no data, and each reader writes to it
COMPANIONS = (*LOGS, JOURNAL, INDEX)
SUFFIXES = (".db", ".db3", ".ddb", ".duckdb", ".sqlite", ".sqlite3")
_COMPANION = re.compile(f"({'|'.join(map(re.escape, COMPANIONS))})$")


def is_companion(path: str) -> bool:
    """Whether a file belongs to a database beside it. Such files come and go with the connections."""
    return path.endswith(COMPANIONS) and os.path.isfile(_COMPANION.sub("", path))


def companions_of(paths: Iterable[str]) -> list[str]:
    """Return the companions that the files among some paths have now, or may get soon."""
    return [os.path.realpath(path) + ending for path in paths if os.path.isfile(path) for ending in COMPANIONS]


def may_be_locked(path: str, found: os.stat_result) -> bool:
    """Whether this process has a file open, or may open it as a database at any moment."""
    if path.endswith(SUFFIXES):
        return True
    for descriptor in os.listdir("/dev/fd"):
        with suppress(OSError):  # it was closed meanwhile, like that of the listing
            if os.path.samestat(os.fstat(int(descriptor)), found):
                return True
    return False
