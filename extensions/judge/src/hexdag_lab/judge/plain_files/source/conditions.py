"""What the result of the user's code depends on, apart from that code and the files that it reads."""

from __future__ import annotations

import os
import re
import sys
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

_READS_VARIABLES = re.compile(r"\b(environ|getenv|expandvars)\b")
_ASKS_FOR_DATE = re.compile(r"\b(now|utcnow|today)\b")


def conditions_of(code: str) -> list[object]:
    """Return the environment variables that some code names, the date if it asks for that, and the installation."""
    words = set(re.findall(r"\w+", code)) if _READS_VARIABLES.search(code) else set()
    variables = sorted(item for item in os.environ.items() if item[0] in words)
    day = time.strftime("%F") if _ASKS_FOR_DATE.search(code) else ""
    return [variables, day, list(_installation())]


def _installation() -> Iterator[object]:
    """Yield what changes with an installation: Python's version, and the time of each folder of packages."""
    yield sys.version
    for folder in sorted({entry for entry in sys.path if Path(entry).name in ("site-packages", "dist-packages")}):
        with suppress(OSError):
            yield folder, Path(folder).stat().st_mtime_ns
