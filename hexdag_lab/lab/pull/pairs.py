"""Finds the files that jupytext pairs with a notebook or a script. Jupyter takes a pair's cells from its text file.

Jupytext is no dependency, because installing it changes how the user's Jupyter opens and saves files.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from .jupytext_config import configured_formats

_HEADER = re.compile(r"^# +jupytext:\s*\n(?:# {4,}.*\n)*?# {4,}formats: *(\S+)", re.MULTILINE)


class _PairedFormat(NamedTuple):
    """How a file of a pair is named: `folders/{prefix}NAME{ending}`."""

    folders: tuple[str, ...]
    prefix: str
    ending: str


def paired_with(file: Path) -> list[Path]:
    """Return the other files of a pair, as far as they exist."""
    if not file.is_file():
        return []
    for pairing in _pairings(file):
        formats = [_format(text) for text in pairing.split(",") if text.strip()]
        for own in sorted(formats, key=lambda one: -len(one.ending)):
            paths = (_partner(file, own, other) for other in formats if other != own)
            if partners := [path for path in paths if path is not None and path.is_file()]:
                return partners
    return []


def _pairings(file: Path) -> list[str]:
    """Return the formats that a file names, or else those of the nearest settings, as in "ipynb,py:percent"."""
    with suppress(OSError, ValueError, LookupError, TypeError, RecursionError):
        text = file.read_text("utf-8-sig")
        if file.suffix.lower() == ".ipynb":
            return [str(json.loads(text)["metadata"]["jupytext"]["formats"])]
        if header := _HEADER.search(text):
            return [header[1].strip("'\"")]
    return configured_formats(file)


def _format(text: str) -> _PairedFormat:
    start, _, ending = text.strip().partition(":")[0].rpartition("/")
    folders, _, prefix = start.rpartition("/")
    ending = {"auto": "py", "notebook": "ipynb", "script": "py", "markdown": "md"}.get(ending, ending)
    parts = PurePosixPath(folders.strip("/")).parts
    return _PairedFormat(parts, prefix, ending if "." in ending else f".{ending}")


def _partner(file: Path, own: _PairedFormat, other: _PairedFormat) -> Path | None:
    """Return the path of a file in another format; None if it does not have the format `own`."""
    if not (file.name.startswith(own.prefix) and file.name.endswith(own.ending)):
        return None
    name = other.prefix + file.name.removeprefix(own.prefix).removesuffix(own.ending) + other.ending
    if not own.folders:
        return file.parent.joinpath(*other.folders, name)
    parts = file.absolute().parent.parts
    for end in range(len(parts), len(own.folders), -1):
        start = end - len(own.folders)
        if parts[start:end] == own.folders:
            return Path(*parts[:start], *other.folders, *parts[end:], name)
    return None
