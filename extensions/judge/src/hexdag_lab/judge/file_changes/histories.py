"""Opens the histories of a lab's files. None of this starts a worker, or takes the lead of the lab."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Self

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.lab.connection import registry
from hexdag_lab.lab.connection.blob_users import sqlite_path
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.paths import address_of, key_of
from hexdag_lab.lab.lab import DEFAULT_STORE, Lab, connection_of
from hexdag_lab.lab.nearby_labs import default_store_in, has_default_store, project_folders
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal.file_journal import present_path, read_index
from hexdag_lab.runtime.stores import checked_store

from .history.history import FileHistory
from .history.log import HistoryLog
from .history.old_runs import studied_files


def open_history(lab: Lab, path: str | PathLike[str]) -> FileHistory:
    """Return the history of a file, which may be empty. It still works after the lab is closed."""
    return FileHistory(HistoryLog(partial(_connect, connection_of(lab)), Path(path).resolve()))


def history_in_store(store: str, path: str | PathLike[str]) -> FileHistory:
    """Return the history of a file. A store that does not exist yet is only created to record something."""
    address = address_of(store) or store  # the user may change the directory later

    @contextmanager
    def connect(*, creates_store: bool = False) -> Iterator[Connection]:
        file = sqlite_path(address)
        with history_lab(address if creates_store or file is None or file.exists() else "memory://") as lab:
            yield connection_of(lab)

    return FileHistory(HistoryLog(connect, Path(path).resolve(), connect_to_write=partial(connect, creates_store=True)))


def store_of_history(store: str, path: str | PathLike[str]) -> str:
    """Return the store for a file's history: the one that the user has named, or else the default one that has it.

    A kernel runs in its notebook's folder and a command often in the project's, but both mean the same history."""
    file = Path(path).expanduser().resolve()
    here = Path.cwd()
    others = [folder for folder in project_folders(file.parent) if folder != here and has_default_store(folder)]
    if store != DEFAULT_STORE or (others and history_in_store(store, file)):
        return store
    for folder in others:
        if history_in_store(default_store_in(folder), file):
            return default_store_in(folder)
    if is_notebook(file.name) and here in file.parent.parents and not has_default_store(here):
        return default_store_in(file.parent)
    return store


def file_histories(lab: Lab) -> list[FileHistory]:
    """Return the history of each file that has one, also if the file is gone."""
    connection = connection_of(lab)
    connect = partial(_connect, connection)
    entries = connection.in_store(read_index).entries
    home = connection.place.home.resolve()
    histories = [FileHistory(HistoryLog(connect, present_path(entry, home), entry)) for entry in entries]
    known = {run for history in histories for run in history.runs}
    listed = {history.path for history in histories}
    studied = dict.fromkeys(path for run, path in studied_files(connection).items() if run not in known)
    histories += [FileHistory(HistoryLog(connect, path)) for path in studied if path not in listed]
    return [history for history in histories if history]


class _UnlistedLab(Lab):
    """A lab that `hx.Lab()` does not find, since the user would get one without workers that is about to be closed."""

    def __new__(cls, *_: object, **__: object) -> Self:
        return object.__new__(cls)


@contextmanager
def history_lab(store: str | PathLike[str] | Store | None = None, *, owner: str | None = None) -> Iterator[Lab]:
    """Give this process's open lab of a store, or else one that only reads runs, and reads and records histories."""
    checked = checked_store(DEFAULT_STORE if store is None else store)
    with registry.LOCK:
        live = registry.live(key_of(checked))
        if isinstance(live, Lab):
            lab = live
        else:
            lab = _UnlistedLab("inline", checked, leader=False, owner=owner)
            registry.closed(lab)
    try:
        yield lab
    finally:
        if lab is not live:
            lab.close()


@contextmanager
def _connect(connection: Connection) -> Iterator[Connection]:
    if connection.open or not connection.address:
        connection.check_open()
        yield connection
        return
    with history_lab(connection.address, owner=connection.owner.id) as lab:
        yield connection_of(lab)
