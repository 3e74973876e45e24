"""Lets a terminal in Latin-1 or ASCII show any text: what it cannot encode is escaped, and raises no error."""

from __future__ import annotations

import codecs
import sys
from contextlib import suppress

_RAISING = ("strict", "surrogateescape")  #: Python's defaults for standard output


def tolerate_any_text() -> None:
    """Make the standard streams escape what they cannot encode. UTF-8, and a handler that the user chose, stay."""
    for stream in (sys.stdout, sys.stderr):
        with suppress(AttributeError, LookupError, OSError, TypeError, ValueError):  # none, closed, or not a file
            if stream.errors in _RAISING and codecs.lookup(stream.encoding).name != "utf-8":
                stream.reconfigure(errors="backslashreplace")  # type: ignore[union-attr]
