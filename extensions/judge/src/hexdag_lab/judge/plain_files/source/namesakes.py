"""Finds the file that a wrong path may mean, as when a notebook from Kaggle still reads /kaggle/input/train.csv."""

from __future__ import annotations

import os
from collections import deque
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path, PureWindowsPath

from hexdag_lab.core.base.safe_text import safe_line

MAX_ENTRIES = 20_000  #: a project may hold a million pictures, and this is only a hint
MAX_NAMESAKES = 3
_LIBRARIES = {"node_modules", "site-packages"}


def find_namesakes(paths: Iterable[str], project: Path) -> str:
    """Name the files of a project that are called like one of some paths, from the working directory; else ""."""
    # A Windows path splits at both kinds of slash, and its case may be anything.
    names = {PureWindowsPath(path).name.casefold() for path in paths}
    entries = islice(_entries_below(project), MAX_ENTRIES)
    namesakes = (entry for entry in entries if entry.name.casefold() in names and entry.is_file())
    return safe_line(" and ".join(os.path.relpath(entry.path) for entry in islice(namesakes, MAX_NAMESAKES)))


def _entries_below(project: Path) -> Iterator[os.DirEntry[str]]:
    """Yield the nearest first."""
    folders = deque([str(project)])
    while folders:
        with suppress(OSError), os.scandir(folders.popleft()) as listing:
            for entry in sorted(islice(listing, MAX_ENTRIES), key=lambda entry: entry.name):
                yield entry
                if entry.is_dir(follow_symlinks=False) and entry.name[0] != "." and entry.name not in _LIBRARIES:
                    folders.append(entry.path)
