"""Reads a text file that a person has named, in the encodings that editors save, up to the limit for files."""

from __future__ import annotations

import sys
from pathlib import Path

from hexdag_lab.core.base.encoding import text_of
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.limits import check_file


def read_text(path: Path) -> str:
    """The text of a file. Raises `OSError`, or a `SchemaError` that names the file."""
    try:
        check_file("the file", path.stat().st_size)
        return text_of(path.read_bytes())
    except SchemaError as error:
        raise SchemaError(f"{path}: {error}") from error


def read_stdin() -> str:
    """The text of the standard input, in the same encodings. Raises `SchemaError`."""
    try:
        return text_of(getattr(sys.stdin, "buffer", sys.stdin).read())
    except SchemaError as error:
        raise SchemaError(f"stdin: {error}") from error
