"""Replaces several files, all or none. Also a script, so that the replacing outlives a kill of the command."""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Container
from pathlib import Path


def rename_all(moves: list[list[str]], in_place: Container[str] = ()) -> None:
    """Replace files. Each move names the new content, the file, and a copy of its old content.

    The files `in_place` are overwritten instead. If one cannot be restored after an error, its copy is kept."""
    changed: dict[str, str] = {}
    try:
        for new, file, old in moves:
            if file in in_place:
                changed[old] = file
                _overwrite(file, new)
            else:
                Path(new).replace(file)
                changed[old] = file
        changed.clear()
    except OSError:
        for old, file in list(changed.items()):
            _restore(file, old, in_place=file in in_place)
            del changed[old]
        raise
    finally:
        for new, _, old in moves:
            Path(new).unlink(missing_ok=True)
            if old not in changed:
                Path(old).unlink(missing_ok=True)


def _overwrite(file: str, source: str) -> None:
    data = Path(source).read_bytes()
    with Path(file).open("r+b") as target:  # not emptied first, so the old content still has room on a full disk
        target.write(data)
        target.truncate()
        os.fsync(target.fileno())


def _restore(file: str, old: str, *, in_place: bool) -> None:
    try:
        if in_place:
            _overwrite(file, old)
        else:
            Path(old).replace(file)
    except OSError as error:
        raise OSError(f"{file} could not be restored ({error.strerror}); its old text is in {old}") from error


if __name__ == "__main__":
    try:
        rename_all(*json.loads(sys.argv[1]))
    except OSError as error:
        sys.exit(str(error))
