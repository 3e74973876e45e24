"""Finds the run of `lab.live()` without a name: the same one for a notebook, and another one for every other notebook.

The store lists the notebook of each such run by its path, and by the ids of its cells, which survive a new name.
"""

from __future__ import annotations

import itertools
import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.lab.connection.blob_users import sqlite_path
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.pull.notebook_json import cells_of
from hexdag_lab.ports import CommitRefused
from hexdag_lab.runtime.journal import store_schema

from .follower import notebook_name

MOST_CELLS = 32  #: ids that are recorded for a notebook


class Known(NamedTuple):
    """A notebook as it was last seen: its path from the lab's folder, and the ids of its first cells."""

    path: str
    cells: list[str]

    def is_in(self, cells: list[str]) -> bool:
        """Whether most of its cells are among these."""
        return 2 * len(set(self.cells) & set(cells)) > len(self.cells)


def run_name(notebook: str) -> str:
    """Return the run id that a notebook's name suggests."""
    stem = "".join(c if c.isalnum() or c in "-_." else "-" for c in Path(notebook).stem)
    return stem[:80] or "notebook"


def own_run(connection: Connection, shell: Any) -> str:
    """Return the id of this notebook's run, and record that it is this notebook's."""
    notebook = notebook_name(shell)
    if not notebook.endswith(".ipynb"):
        return run_name(notebook)
    store_file = sqlite_path(connection.address)
    folder = _folder_of(connection)
    relative = store_file is not None and Path(notebook).is_absolute()
    path = os.path.relpath(Path(notebook).resolve(), folder) if relative else notebook
    cells = _ids(folder / path)
    while True:
        found = connection.in_store(lambda store: store.get(store_schema.NOTEBOOKS))
        known = {run: Known(*entry) for run, entry in json.loads(found.data).items()} if found else {}
        run = _run_of(path, cells, known, folder)
        now = Known(path, cells[:MOST_CELLS] or (known[run].cells if run in known else []))
        if known.get(run) == now or _record(connection, known | {run: now}, found.rev if found else 0):
            return run


def originals_of(connection: Connection, run: str) -> dict[str, str]:
    """Return the notebooks, by run, that share most of their cells with that of a run, as a copied file does."""
    found = connection.in_store(lambda store: store.get(store_schema.NOTEBOOKS))
    known = {other: Known(*entry) for other, entry in json.loads(found.data).items()} if found else {}
    cells = known[run].cells if run in known else []
    return {other: str(_folder_of(connection) / old.path) for other, old in known.items() if old.is_in(cells)}


def _folder_of(connection: Connection) -> Path:
    """Return where the recorded paths start. A store's file moves with a renamed folder; a server does not."""
    store_file = sqlite_path(connection.address)
    return Path() if store_file is None else store_file.parent


def _record(connection: Connection, known: Mapping[str, Known], revision: int) -> bool:
    key, data = store_schema.NOTEBOOKS, json.dumps(known).encode()
    return not isinstance(connection.in_store(lambda store: store.commit({key: revision}, {key: data})), CommitRefused)


def _run_of(path: str, cells: list[str], known: Mapping[str, Known], folder: Path) -> str:
    """The run of the notebook at `path`, which has these cells now."""
    same_path = {run: old for run, old in known.items() if old.path == path}
    for run, old in reversed(same_path.items()):
        if not cells or old.is_in(cells):
            return run
    for run, old in known.items():
        if old.is_in(cells) and not old.is_in(_ids(folder / old.path)):  # renamed, and not copied
            return run
    for run, old in reversed(
        same_path.items()
    ):  # the file was saved again, or a new notebook took a renamed one's name
        if not any(old.is_in(_ids(other)) for other in (folder / path).parent.glob("*.ipynb")):
            return run
    name = run_name(path)
    names = itertools.chain([name], (f"{name}-{number}" for number in itertools.count(2)))
    return next(run for run in names if run not in known)


def _ids(notebook: Path) -> list[str]:
    return [str(cell["id"]) for cell in cells_of(notebook) if "id" in cell]
