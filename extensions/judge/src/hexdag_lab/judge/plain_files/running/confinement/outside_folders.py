"""Finds the folders outside the project in which a file may keep scratch files. Its first run gets private ones."""

from __future__ import annotations

import os
import re
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from hexdag_lab.worker.files.stamps import is_below

MAX_FOLDERS = 20
MAX_SETTINGS_BYTES = 64_000
_TEMPORARY = ("/tmp", "/var/tmp")
_OF_THE_KERNEL = ("/dev", "/proc", "/run", "/sys")
_SETTINGS = (".cfg", ".ini", ".json", ".py", ".toml", ".yaml", ".yml")
_PATH = re.compile(r"""(?<![\w./:~])(?:~?/|\.\./)[^'"\n{}*$\0]+""")
_REMOVES_FOLDERS = re.compile(r"rmtree|rmdir|\brm +-")
_HOME = re.compile(r"""\bhome\(\)|['"]~['"]|\$HOME\b""")


def outside_folders(directory: Path, code: str) -> tuple[str, ...]:
    """Return the temporary folders, and the writable ones that some code names, also in its settings or variables."""
    text = "\n".join([code, *_named_files(directory, code)])
    words = set(re.findall(r"\w+", text))
    values = [value for name, value in os.environ.items() if name in words and value.startswith(os.sep)]
    # In a shell line or among arguments, a path ends at a space.
    candidates = [part for match in _PATH.findall(text) for part in (match, *match.split())]
    named = [*values, *filter(_PATH.match, candidates)]
    paths = [*_TEMPORARY, tempfile.gettempdir(), *named]
    if _REMOVES_FOLDERS.search(text):  # that changes the folder above
        paths += [f"{path}/.." for path in named]
    if _HOME.search(text):
        paths.append("~")
    folders = dict.fromkeys(_nearest_folder(directory, path) for path in dict.fromkeys(paths))
    return tuple(filter(_may_be_scratch, folders))[:MAX_FOLDERS]


def _named_files(directory: Path, code: str) -> Iterator[str]:
    """Yield the text of the modules and settings beside the code that it names."""
    with suppress(OSError):
        for file in directory.iterdir():
            with suppress(OSError):
                if file.suffix in _SETTINGS and file.stem in code and file.stat().st_size <= MAX_SETTINGS_BYTES:
                    yield file.read_text(errors="replace")


def _nearest_folder(directory: Path, path: str) -> str:
    folder = os.path.realpath(directory / os.path.expanduser(path))  # noqa: PTH111 (it never raises)
    while not os.path.isdir(folder):  # noqa: PTH112 (the same, also for a text that is no path)
        folder = str(Path(folder).parent)
    return folder


def _may_be_scratch(folder: str) -> bool:
    if folder == os.sep or any(is_below(folder, top) for top in _OF_THE_KERNEL):
        return False
    return os.access(folder, os.W_OK)
