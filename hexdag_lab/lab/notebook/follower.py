"""Which notebook this is, and which notebook follows a run: one at a time."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from ...core.base.errors import Refused
from ...ports import Store
from ...runtime.journal import store_schema
from ..connection.connection import Connection


def notebook_name(shell: Any) -> str:
    """The notebook's file, or another name that stays the same when its kernel restarts."""
    named = shell.user_ns.get("__vsc_ipynb_file__") or os.environ.get("JPY_SESSION_NAME")
    connection = getattr(getattr(getattr(shell, "kernel", None), "parent", None), "connection_file", "")
    return str(named or Path(connection).stem or Path.cwd())


def run_name(notebook: str) -> str:
    """The id of a notebook's own run."""
    stem = "".join(c if c.isalnum() or c in "-_." else "-" for c in Path(notebook).stem)
    return stem[:80] or "notebook"


class Claim:
    """A notebook's sole right to follow a run. Raises `Refused` if another notebook has it."""

    def __init__(self, connection: Connection, run_id: str, notebook: str, *, take_over: bool) -> None:
        self._connection, self._key, self._notebook = connection, store_schema.follower(run_id), notebook
        if (other := self.lost_to()) and not take_over:
            text = f"the notebook {other} follows run {run_id} already"
            raise Refused(text, rule="followed", fix="run.follow(take_over=True) follows it from here instead")
        connection.in_store(self._write)

    def lost_to(self) -> str:
        """Return the other notebook that follows the run now, or an empty string."""
        name = self._connection.in_store(self._read)
        return "" if name == self._notebook else name

    def release(self) -> None:
        """Give up the claim. The record stays, so that only this notebook can claim the run again."""

    async def _read(self, store: Store) -> str:
        found = await store.get(self._key)
        return found.data.decode() if found is not None else ""

    async def _write(self, store: Store) -> None:
        await store.commit(puts={self._key: self._notebook.encode()})
