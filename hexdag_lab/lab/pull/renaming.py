"""Renames several files, all or none. Also a script, so that the renaming outlives a kill of the command."""

from __future__ import annotations

import json
import sys
from pathlib import Path


def rename_all(moves: list[list[str]]) -> None:
    """Replace files. Each move names the new content, the file, and a copy of its old content."""
    done: list[tuple[str, str]] = []
    try:
        for new, file, old in moves:
            Path(new).replace(file)
            done.append((old, file))
    except OSError:
        for old, file in done:
            Path(old).replace(file)
        raise
    finally:
        for new, _, old in moves:
            Path(new).unlink(missing_ok=True)
            Path(old).unlink(missing_ok=True)


if __name__ == "__main__":
    try:
        rename_all(json.loads(sys.argv[1]))
    except OSError as error:
        sys.exit(str(error))
