"""Reads a text file that a person has named, in the encodings that editors save, up to the limit for files."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import BinaryIO

from hexdag_lab.core.base.encoding import text_of
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.limits import check_file

CHUNK = 2**20  #: bytes


def read_bytes(path: Path) -> bytes:
    """The content of a file or a pipe. Raises `OSError`, or `SchemaError` if it is too large."""
    check_file("the file", path.stat().st_size)
    with path.open("rb") as file:
        return _read_to_limit(file)


def _read_to_limit(file: BinaryIO) -> bytes:
    # A pipe does not tell its size, and may never end.
    data = bytearray()
    while chunk := file.read(CHUNK):
        data += chunk
        check_file("what was read so far", len(data))
    return bytes(data)


def read_text(path: Path) -> str:
    """The text of a file. Raises `OSError`, or a `SchemaError` that names the file."""
    try:
        return text_of(read_bytes(path))
    except SchemaError as error:
        raise SchemaError(f"{path}: {error}") from error


def read_stdin() -> str:
    """The text of the standard input, in the same encodings. Raises `SchemaError`."""
    try:
        return text_of(_read_to_limit(sys.stdin.buffer) if hasattr(sys.stdin, "buffer") else sys.stdin.read())
    except SchemaError as error:
        raise SchemaError(f"stdin: {error}") from error
