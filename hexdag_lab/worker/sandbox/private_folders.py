"""The home folder and the temporary folder of confined code, also for libraries that note them at their import.

The server imports once for all attempts. So it spells these folders by descriptors, which each attempt points to its
own. An attempt starts with copies of what the imports have written.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from ..files.stamps import is_below
from .access import entries_below

_DESCRIPTORS = {"HOME": 100, "TMPDIR": 101}


def prepare_for_imports(server: Path, home: str, allowed: Iterable[str]) -> None:
    """In the server: make its folders. `allowed` are the paths in the owner's `home` that attempts may read."""
    for variable in _DESCRIPTORS:
        (server / variable).mkdir()
        os.environ[variable] = _point(variable, server / variable)
    os.environ["MPLCONFIGDIR"] = str(server / "matplotlib")  # its list of fonts need not be copied
    tempfile.tempdir = None
    for path in sorted(allowed):
        link = server / "HOME" / os.path.relpath(path, home)
        with suppress(OSError):
            if link.resolve().is_relative_to(server):  # and not below an earlier link
                link.parent.mkdir(parents=True, exist_ok=True)
                link.symlink_to(path)


def enter(server: Path, home: str, temporary: str) -> dict[str, str]:
    """In an attempt: take these folders. Returns them by the spelling that imported libraries have."""
    aliases = {}
    for variable, folder in (("HOME", home), ("TMPDIR", temporary)):
        _copy_new(server / variable, Path(folder))
        aliases[_point(variable, Path(folder))] = os.environ[variable] = folder
    for name, value in os.environ.items():  # libraries pass their folders on to programs, which lack the descriptors
        for alias, folder in aliases.items():
            if is_below(value, alias):
                os.environ[name] = folder + value.removeprefix(alias)
    os.environ["MPLCONFIGDIR"] = temporary
    return aliases


def _point(variable: str, folder: Path) -> str:
    descriptor = os.open(folder, os.O_PATH)
    os.dup2(descriptor, _DESCRIPTORS[variable], inheritable=False)
    os.close(descriptor)
    return f"/proc/self/fd/{_DESCRIPTORS[variable]}"


def _copy_new(source: Path, target: Path) -> None:
    for entry in entries_below(str(source)):
        copy = target / os.path.relpath(entry.path, source)
        with suppress(OSError):
            if entry.is_symlink() or os.path.lexists(copy) or copy.parent.resolve() != copy.parent:
                continue  # this process is not confined yet, and must not write through a link
            if entry.is_dir():
                copy.mkdir()
            elif entry.is_file():
                shutil.copy2(entry.path, copy)
