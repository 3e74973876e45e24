"""Which notebook this is, and which notebook follows a run: one at a time.

The store has a record of the latest claim on a run. The claim holds while its kernel keeps a lease, so a kernel that
has closed its lab or died holds nothing.
"""

from __future__ import annotations

import os
import secrets
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, Refused
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.followed_by import Follower
from hexdag_lab.ports import CommitRefused, Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.leader.leader_lease import LEASE_SECONDS, holding
from hexdag_lab.runtime.process_ids import owner_id, process_alive

from .headless import executed_notebook, inherited

SESSION = "JPY_SESSION_NAME"  #: the variable in which a Jupyter server names the notebook
RELEASE_WITHIN = 2.0  #: seconds to wait for the store; after that the lease expires by itself


def notebook_name(shell: Any) -> str:
    """Return the notebook's file. If that is unknown, return a name that no other notebook has."""
    kernel = Path(getattr(getattr(getattr(shell, "kernel", None), "parent", None), "connection_file", "")).stem
    headless = bool(kernel) and not kernel.startswith("kernel-")  # servers name the file after the kernel's id
    session = "" if headless and inherited(SESSION) else os.environ.get(SESSION)
    named = shell.user_ns.get("__vsc_ipynb_file__") or session or (headless and executed_notebook(shell))
    return str(named or kernel or Path.cwd())


class NotebookClaim:
    """A notebook's sole right to follow a run. The run keeps going for it, whichever process leads the lab.

    Raises:
        Refused: If another kernel follows the run, unless `take_over` is set.
    """

    def __init__(self, connection: Connection, run_id: str, notebook: str, *, take_over: bool) -> None:
        self._connection, self._key = connection, store_schema.follower(run_id)
        saved = Path(notebook).is_absolute() and Path(notebook).is_file()
        self._me = Follower(claim=secrets.token_hex(8), notebook=notebook, process=owner_id(), saved=saved)
        self._lease = AsyncExitStack()
        try:
            connection.in_store(self._hold)
            if other := connection.in_store(lambda store: self._take(store, take_over=take_over)):
                text = f"the notebook {other} already follows run {run_id}"
                fix = f"run.follow(take_over=True) follows it from here instead, after run = lab.attach({run_id!r})"
                raise Refused(text, rule="followed", fix=fix)
            connection.keep_going(run_id)
        except BaseException:
            self.release()
            raise

    def lost_to(self) -> str:
        """Return the notebook that has taken over, or an empty string. If that one has left again, the claim is
        renewed."""
        return self._connection.in_store(self._take)

    def release(self) -> None:
        """Give up the claim. This never fails, and may be called twice."""
        with suppress(HexdagError, TimeoutError):
            self._connection.run(self._lease.aclose(), RELEASE_WITHIN)

    async def _hold(self, store: Store) -> None:
        lease = holding(store, store_schema.following(self._me.claim), self._me.process, LEASE_SECONDS)
        await self._lease.enter_async_context(lease)

    async def _take(self, store: Store, *, take_over: bool = False) -> str:
        """Make this the recorded claim, or return the notebook whose claim holds."""
        while True:
            found = await store.get(self._key)
            other = None if found is None else Follower.loads(found.data)
            if other == self._me:
                return ""
            if other is not None and not take_over and await self._holds(store, other):
                return other.notebook
            guard = {self._key: 0 if found is None else found.rev}
            if not isinstance(await store.commit(guard, {self._key: self._me.dumps()}), CommitRefused):
                return ""

    async def _holds(self, store: Store, other: Follower) -> bool:
        if await store.holder(store_schema.following(other.claim)) is None:
            return False
        if process_alive(other.process):
            return not other.renamed
        # Its process cannot be seen from here. With this notebook's name, it is the kernel from before a restart.
        return other.notebook != self._me.notebook
