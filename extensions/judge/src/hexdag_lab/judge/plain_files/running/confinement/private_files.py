"""What the cells write in a later run, which the next fit must not find and the owner must not get.

In a stand-in for the user's folders they write real files, which compiled code sees too. Elsewhere, as in /tmp,
Python's own calls are diverted to private copies.
"""

from __future__ import annotations

import builtins
import io
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cache, wraps
from pathlib import Path
from types import ModuleType
from typing import Any

from hexdag_lab.core.dag.code.own_code import is_library_file
from hexdag_lab.worker.files.stamps import is_below, status
from hexdag_lab.worker.sandbox.access import entries_below

from .repositories import GIT

_open, _stat = io.open, os.stat
_TRACKERS = (
    "mlruns",
    "mlflow",
    "mlartifacts",
    "wandb",
)  #: keep a run open from one fit to the next, and need its files


class PrivateFiles:
    """The files of this process.

    Attributes:
        read: The owner's files, and those of packaged data sets, that were opened for reading.
    """

    def __init__(self) -> None:
        self.read: list[str] = []
        self._temporary = tempfile.gettempdir()
        self._stand_in = ""
        self._allowed: tuple[str, ...] = ()
        self._copies: dict[str, str] = {}
        self._copies_root = os.path.join(tempfile.mkdtemp(), "copies")
        self._written: set[str] = set()

    def use_stand_in(self, root: str, allowed: tuple[str, ...]) -> None:
        """Let the cells write below `root`, where the `allowed` paths of the owner have twins."""
        self._stand_in = root
        self._allowed = allowed

    def reset(self, contents: Mapping[str, bytes]) -> None:
        """Forget what was written, and begin with some files. A model that one fold has saved knows the next's rows."""
        for path in list(self._new_files()):
            Path(path).unlink(missing_ok=True)
        shutil.rmtree(self._copies_root, ignore_errors=True)
        self._copies.clear()
        self._written.clear()
        self.add(contents)

    def add(self, contents: Mapping[str, bytes]) -> None:
        """Provide some more files."""
        for path, data in contents.items():
            if self._is_allowed_repository(path):
                continue
            if self._is_in_stand_in(os.path.abspath(path)):
                os.makedirs(os.path.dirname(os.path.abspath(path)), exist_ok=True)
            with self.open(path, "wb") as file:
                file.write(data)

    def make_folders(self, folders: tuple[str, ...]) -> None:
        """Make folders in the stand-in, if there is one."""
        for folder in folders:
            if self._is_in_stand_in(os.path.abspath(folder)):
                with suppress(OSError):  # the cell that needs it fails
                    os.makedirs(folder, exist_ok=True)

    def open(self, file: Any, mode: str = "r", *args: Any, **options: Any) -> Any:
        """Open a file, or its private copy."""
        return _open(self._diverted(file, mode), mode, *args, **options)

    def stat(self, path: Any, **options: Any) -> os.stat_result:
        """Return the status of a file, or of its private copy."""
        return _stat(self._copy_of(path, options), **options)

    def use(self, function: Callable[..., Any], path: Any = os.curdir, *args: Any, **options: Any) -> Any:
        """Call a function such as `os.listdir` for a path, or for its private copy."""
        return function(self._copy_of(path, options), *args, **options)

    def make_folder(self, function: Callable[..., None], path: Any, *args: Any, **options: Any) -> None:
        """Make a folder, which is private outside the stand-in."""
        if self._needs_copy(path, options) and not os.path.lexists(path):
            path = self._new_copy(os.path.abspath(path), keeps_content=False)
        self.use(function, path, *args, **options)

    def remove(self, function: Callable[..., None], path: Any, *args: Any, **options: Any) -> None:
        """Remove a file or a folder. One outside the stand-in, which earlier runs have left, only seems to go."""
        if self._needs_copy(path, options) and os.path.lexists(path):
            self._new_copy(os.path.abspath(path), keeps_content=False)
        else:
            self.use(function, path, *args, **options)

    def rename(self, function: Callable[..., None], src: Any, dst: Any, **options: Any) -> None:
        """Rename a file, or its private copy."""
        if options:
            return function(src, dst, **options)
        source = self._copy_of(src, {})
        is_copy = source is not src
        if self._needs_copy(dst, {}) or (is_copy and self._is_outside(os.path.abspath(os.fsdecode(dst)))):
            dst = self._new_copy(os.path.abspath(os.fsdecode(dst)), keeps_content=False)
        return function(source, self._copy_of(dst, {}))

    def _copy_of(self, path: Any, options: Mapping[str, Any]) -> Any:
        if self._copies and _is_path(path, options):
            return self._copies.get(os.path.abspath(path), path)
        return path

    def _needs_copy(self, path: Any, options: Mapping[str, Any]) -> bool:
        """Whether an outside path needs a private copy. Without a stand-in, compiled code must find the real one."""
        if not self._stand_in or not _is_path(path, options):
            return False
        absolute = os.path.abspath(path)
        return absolute not in self._copies and self._is_outside(absolute) and not is_library_file(absolute)

    def _is_outside(self, path: str) -> bool:
        own = (self._temporary, self._copies_root, "/dev", "/proc")
        return not self._is_in_stand_in(path) and not any(is_below(path, folder) for folder in own)

    def _is_allowed_repository(self, path: str) -> bool:
        """Whether a file would cover a part of the `.git` that the user has opened to the cells."""
        original = os.path.abspath(path).removeprefix(self._stand_in)
        return GIT in original.split(os.sep) and any(is_below(original, allowed) for allowed in self._allowed)

    def _is_in_stand_in(self, path: str) -> bool:
        return bool(self._stand_in) and is_below(path, self._stand_in)

    def _new_files(self) -> Iterator[str]:
        for entry in entries_below(self._stand_in) if self._stand_in else ():
            original = entry.path[len(self._stand_in) :]
            is_twin = any(is_below(original, path) for path in self._allowed) and status(original) is not None
            is_tracked = any(part.startswith(_TRACKERS) for part in os.path.relpath(entry.path).split(os.sep))
            if entry.is_file(follow_symlinks=False) and not (is_twin or is_tracked):
                yield entry.path

    def _diverted(self, file: Any, mode: str) -> Any:
        """Return the path to open in place of `file`, which is a private copy if the code writes to it."""
        if not isinstance(file, str | bytes | os.PathLike):
            return file
        path = os.path.abspath(os.fsdecode(file))
        is_in_stand_in = self._is_in_stand_in(path)
        is_private = is_below(path, self._temporary) or is_below(path, "/dev")
        if path in self._copies or (is_private and not is_in_stand_in):
            return self._copies.get(path, file)
        if set(mode).isdisjoint("wax+"):
            if path not in self._written and (not is_library_file(path) or "datasets" in path):
                self.read.append(path)
            return file
        if is_in_stand_in:
            self._written.add(path)
            return file
        return self._new_copy(path, keeps_content="a" in mode or "r" in mode)

    def _new_copy(self, path: str, *, keeps_content: bool) -> str:
        copy = self._copies_root + path
        os.makedirs(os.path.dirname(copy), exist_ok=True)
        if keeps_content:
            with suppress(OSError), _open(path, "rb") as original:
                Path(copy).write_bytes(original.read())
        self._copies[path] = copy
        return copy


@cache
def private_files() -> PrivateFiles:
    """Divert this process's writes from now on."""
    global _stat
    files = PrivateFiles()

    def stat(path: Any, **options: Any) -> os.stat_result:
        return files.stat(path, **options)

    _stat = os.stat  # a sandbox has its own
    for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
        functions.add(stat)
    vars(builtins)["open"] = vars(io)["open"] = files.open
    vars(os)["stat"] = stat
    _divert(os, ("listdir", "rmdir"), files.use)
    _divert(os, ("mkdir",), files.make_folder)
    _divert(os, ("remove", "unlink"), files.remove)
    _divert(shutil, ("rmtree",), files.remove)
    _divert(os, ("rename", "replace"), files.rename)
    return files


def _divert(module: ModuleType, names: tuple[str, ...], method: Callable[..., Any]) -> None:
    for name in names:
        vars(module)[name] = _through(method, getattr(module, name))


def _through(method: Callable[..., Any], usual: Callable[..., Any]) -> Callable[..., Any]:
    """Wrap the function `usual` so that its calls go to `method`, which gets `usual` first."""

    @wraps(usual)  # a recorded read knows `listdir` by its module and its name
    def diverted(*args: Any, **options: Any) -> Any:
        return method(usual, *args, **options)

    for functions in (os.supports_dir_fd, os.supports_fd):
        if usual in functions:
            functions.add(diverted)
    return diverted


def _is_path(path: Any, options: Mapping[str, Any]) -> bool:
    return isinstance(path, str | os.PathLike) and options.get("dir_fd") is None
