"""`ProjectMoves`: gives stored surroundings the folders of their project, after that was moved or copied.

A project has moved if its SQLite store has, or if the folder that its queue began in is gone.
"""

from __future__ import annotations

import json
import os
import socket
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.pickling import module_files
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey


class FolderMove(NamedTuple):
    """What was in the folder `old` is now in `new`."""

    old: Path
    new: Path

    @classmethod
    def between(cls, old: Path, new: Path) -> FolderMove:
        """Return the move that has taken a path along: from /a/src to /b/src, it is that from /a to /b."""
        while old.name and old.name == new.name:
            old, new = old.parent, new.parent
        return cls(old, new)

    def target_of(self, path: str) -> str:
        """Return where a path is now; empty if it is not in the old folder."""
        is_in_nested_copy = self.new.is_relative_to(self.old) and Path(path).is_relative_to(self.new)
        if is_in_nested_copy or not Path(path).is_relative_to(self.old):
            return ""
        return str(self.new / Path(path).relative_to(self.old))


async def store_files(store: Store) -> tuple[list[str], int]:
    """Return the paths that an SQLite store has had, the present one last, and the revision of its latest move."""
    value = await store.get(store_schema.MOVES)
    return ([], 0) if value is None else (json.loads(value.data), value.rev)


def moves_of(files: list[str]) -> list[FolderMove]:
    """Return the moves from each earlier path of a store to its present one."""
    return [FolderMove.between(Path(file), Path(files[-1])) for file in files[:-1]]


async def read_moved_code(store: Store, run: str, hmac_key: HmacKey) -> dict[str, str]:
    """Return, by the reference of a queue's code, that of the same code with the project's present folder."""
    value = await store.get(store_schema.moved_code(run))
    if value is None:
        return {}
    mac, _, text = value.data.decode(errors="replace").partition(" ")
    is_current = hmac_key.good(mac, "moved-code", await _signed_text(store, run, text))
    return json.loads(text) if is_current else {}


async def write_moved_code(store: Store, run: str, hmac_key: HmacKey, moved: Mapping[str, str]) -> None:
    """Store it as plain text, in which `gc` finds the names of the blobs."""
    text = json.dumps(moved)
    mac = hmac_key.mac("moved-code", await _signed_text(store, run, text))
    await store.commit(puts={store_schema.moved_code(run): f"{mac} {text}".encode()})


async def _signed_text(store: Store, run: str, text: str) -> str:
    """With the store's path, so that it no longer counts after the next move."""
    files, _ = await store_files(store)
    return json.dumps([run, files[-1:], text])


class ProjectMoves:
    """The moves of a project, as a process with this `directory` and `environment` sees them.

    `files` are those of `store_files`, and `first` are the surroundings that the run began with, or last had."""

    def __init__(self, files: list[str], first: Surroundings, directory: str, environment: Mapping[str, str]) -> None:
        self._environment = environment
        moves = moves_of(files)
        is_of_queue = first.modules is not None
        if Path(directory).is_relative_to(first.directory):  # if it is still there, only the store has moved
            moves = [move for move in moves if not move.target_of(directory)]
        elif is_of_queue and is_gone(first) and directory and not _find(moves, first.directory):
            moves.append(FolderMove.between(Path(first.directory), Path(directory)))
        self._moves = sorted(moves, key=lambda move: len(move.old.parts), reverse=True)

    def apply(self, stored: Surroundings) -> Surroundings:
        """Return the surroundings with their working directory, import path and modules in the present folder."""
        if not self._moves:
            return stored
        files = module_files.loads(stored.modules or b"")
        modules = module_files.dumps({name: self._moved_file(file) for name, file in files.items()})
        return replace(
            stored,
            directory=self._moved(stored.directory),
            path=tuple(entry if "site-packages" in entry else self._moved(entry) for entry in stored.path),
            environment={name: self._moved_variable(name, value) for name, value in stored.environment.items()},
            modules=stored.modules and modules,
        )

    def _moved(self, path: str) -> str:
        return next(iter(_find(self._moves, path)), path)

    def _moved_file(self, file: module_files.ModuleFile) -> module_files.ModuleFile:
        folders = file.folders and [self._moved(folder) for folder in file.folders]
        return file._replace(path=self._moved(file.path), folders=folders)

    def _moved_variable(self, name: str, value: str) -> str:
        """A variable may name the old folder on purpose, so it follows only if that of the process has."""
        now = self._environment.get(name)
        return now if now and any(move.target_of(value) == now for move in self._moves) else value


def is_gone(stored: Surroundings) -> bool:
    """Return whether their working directory was on this host, and no longer is."""
    is_local = stored.host == socket.gethostname()
    return is_local and bool(stored.directory) and not os.access(stored.directory, os.F_OK)


def _find(moves: list[FolderMove], path: str) -> list[str]:
    """Return the places to which a path has come along. What lay beside the project has stayed."""
    return list(filter(os.path.exists, (move.target_of(path) for move in moves)))
