"""How a process connects to a lab: it leads, with its own pool, if no other process does. Otherwise it follows the
leader.

With `controller="process"` it never leads: it starts a process that does, unless there is one.
"""

from __future__ import annotations

import asyncio
import socket
import tempfile
import warnings
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, LabInUse, Refused, StoreUnavailable
from hexdag_lab.core.machine.decide import decide
from hexdag_lab.core.machine.effects import Reply
from hexdag_lab.core.machine.messages import DECISIONS, Message
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.files import LabLocation
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.ports import Blobs, Store
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.follower import Remote
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.agent_keys import Keys
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.leader.controller import Controller
from hexdag_lab.runtime.leader.leader_lease import lasting_leader, led, new_lead_name
from hexdag_lab.runtime.pools import pool_of
from hexdag_lab.runtime.stores import owner_id, store_of
from hexdag_lab.runtime.stores.sqlite_file import NETWORK_FIX, network_problem
from hexdag_lab.runtime.temporary_folders import remove_abandoned

from .blob_place import BlobPlace, initial_blobs
from .blob_users import sqlite_path
from .launch import Launch
from .paths import OWN_FOLDER, home_of, ignore_keys, key_of
from .storage import LabStorage, discard

POLL_INTERVAL = 1.0  #: seconds between looks whether the process that was started still leads


class LeaderOptions(NamedTuple):
    """All that it takes to lead: pool, workers, threads and standby as `Lab` was given them, and whether it may.

    region     where this process is, if the pool has regions
    label      what this process adds to its name when it leads: see `wire.SERVICE`
    ttl        seconds that its lease outlives it; None: as is usual
    launch     how the process that leads is started, if it is not this one
    grouping   whether short nodes may share a task of a Dask pool's;  capabilities  what its own workers have
    url        the store's URL, where that means the same to other processes
    explicit_blobs  whether the user has named `blobs`
    home       the folder of its key, and by default of its blobs;  temporary  the same, if it goes with this process
    """

    store: Store
    blobs: Blobs
    shipping: Shipping
    keys: Keys
    pool: Any
    workers: int | None
    threads: int
    standby: int
    may_lead: bool
    url: str
    home: Path
    temporary: tempfile.TemporaryDirectory[str] | None = None
    region: str = ""
    label: str = ""
    ttl: float | None = None
    launch: Launch | None = None
    grouping: bool = True
    capabilities: tuple[str, ...] = ()
    explicit_blobs: bool = False

    @classmethod
    def of(
        cls, pool: Any, store: str | Store, blobs: Any, workers: int | None, threads: int, standby: int, may_lead: bool,
        **more: Any,
    ) -> LeaderOptions:  # fmt: skip
        """As `Lab` is given them. Raises `ValueError` for a store or blobs that there are not."""
        opened = store_of(store)
        if isinstance(store, str) and (file := sqlite_path(store)) and (problem := network_problem(file)):
            warnings.warn_explicit(f"{problem}; {NETWORK_FIX}", UserWarning, "hx.Lab", 0)
        home, temporary = home_of(store)
        if temporary is None:
            ignore_keys(home)
        kept = initial_blobs(blobs, home)
        shipping = Shipping(kept, HmacKey() if temporary else HmacKey.of_file(home / "key"))
        keys = Keys(None if temporary else home / "keys")
        url = "" if temporary else key_of(store)
        made = cls(opened, kept, shipping, keys, pool, workers, threads, standby, may_lead, url, home, temporary)
        return made._replace(explicit_blobs=blobs is not None, **more)

    @property
    def place(self) -> BlobPlace:
        """Finds and records the place of `blobs`."""
        return BlobPlace(self.store, self.url, self.home, self.shipping.key, self.blobs, explicit=self.explicit_blobs)

    @property
    def site(self) -> LabLocation:
        """Where the lab is, for watching the files of its nodes."""
        file, home, blobs = sqlite_path(self.url), self.home.resolve(), getattr(self.blobs, "url", "")
        own = [home] if home.name == OWN_FOLDER else [home / name for name in ("key", "keys", "blobs")]
        own += [Path(blobs.removeprefix("file://"))] if blobs.startswith("file://") else []
        own += [Path(f"{file}{ending}") for ending in ("", "-wal", "-shm", "-journal")] if file else []
        return LabLocation(socket.gethostname(), str(home) if file else "", tuple(map(str, own)))

    @property
    def keeps(self) -> bool:
        """Whether other processes can read the results after this one has ended."""
        return self.temporary is None or not getattr(self.blobs, "url", "").startswith(self.home.as_uri())

    async def enter(self, leader: bool | None) -> Controller | Remote:
        """Open the store, and lead or follow. Raises `LabInUse` if it has to lead and another process does."""
        await self.store.open()
        if self.launch is not None:
            await self.summon()
        controller = await self.lead(bool(leader)) if self.may_lead else None
        if controller is None and leader:
            holder = await self.store.holder(store_schema.LEADER)
            raise LabInUse(f"another process leads this lab ({holder}); end it, or open the lab with leader=False")
        if controller is not None:
            return controller
        await self.place.join()
        return Remote(self.store, self.shipping, self.keys, owner_id(), asyncio.get_running_loop())

    async def lead(self, insist: bool = False, wait_for_pool: bool | None = None) -> Controller | None:
        """A controller that leads, or None if another process does, or will in a moment: unless we `insist`."""
        if await lasting_leader(self.store) is not None:
            return None
        if not insist and await self.store.holder(store_schema.STANDBY) is not None:
            return None
        await self._claim()
        remove_abandoned()
        url = getattr(self.blobs, "url", None)
        made = pool_of(
            self.pool, workers=self.workers, threads=self.threads, standby=self.standby, blobs=url, region=self.region,
            grouping=self.grouping, capabilities=self.capabilities,
        )  # fmt: skip
        if hasattr(made, "blobs"):
            made.blobs = self.blobs
        free = partial(discard, LabStorage(self.store, self.blobs, self.shipping.key, self.place))
        name = new_lead_name(self.label)
        controller = Controller(
            self.store, made, self.shipping, name, self.keys, self.ttl, site=self.site, discard=free
        )
        pools = self.pool.values() if isinstance(self.pool, Mapping) else (self.pool,)
        wait = "dask" not in pools if wait_for_pool is None else wait_for_pool
        leads = False
        try:
            leads = await controller.open(wait_for_pool=wait)
        finally:
            if not leads and "dask" in pools:  # its cluster may have begun to start
                await made.close()
        return controller if leads else None

    async def _claim(self) -> None:
        """Prepare the store for a leader with this key and these blobs."""
        if self.temporary is not None:
            return await self.place.claim()
        await self.check_key()
        await self.place.claim()
        if await self.store.get(store_schema.LAB) is None:
            await self.store.commit({store_schema.LAB: 0}, {store_schema.LAB: self.shipping.key.fingerprint})
        return await self.check_key()  # another process may have been faster

    async def check_key(self) -> None:
        """Check that this process has the lab's key. Two labs of the same name would refuse each other's results and
        commands."""
        known = await self.store.get(store_schema.LAB)
        if known is not None and known.data != self.shipping.key.fingerprint:
            raise LabInUse(
                f"{getattr(self.store, 'where', self.store)} holds a lab whose key differs from the one in"
                f" {self.home / 'key'}: copy that lab's key there, or give this lab a name of its own, ?lab=NAME"
            )

    async def led(self) -> bool:
        """Whether any process leads, or waits to do so in a moment."""
        return await led(self.store)

    async def served(self) -> bool:
        """Whether others may start runs here: a service leads, or will in a moment."""
        holder = await lasting_leader(self.store)
        return await self.led() if holder is None else holder.endswith(store_schema.SERVICE)

    async def summon(self) -> None:
        """Start a process that leads, if none does."""
        assert self.launch is not None
        if not await self.led():
            await self._claim()  # the new process takes the place of the blobs from the store
            await self.launch.until(self.led)
        if not await self.served():
            holder = await self.store.holder(store_schema.LEADER)
            raise LabInUse(
                f"another process leads this lab, and does not serve others ({holder}); close it there first"
            )

    async def look_after(self, busy: Callable[[], bool], fail: Callable[[Exception], None]) -> None:
        """Start the leading process again if it ends while runs are active here; `fail` if that is impossible."""
        while True:
            await asyncio.sleep(POLL_INTERVAL)
            try:
                if busy():
                    await self.summon()
            except StoreUnavailable:
                continue  # the reader of the journal reports it
            except HexdagError as error:
                return fail(error)


def refuse_unled(state: RunState, run: str, message: Message) -> None:
    """Nobody leads a run: raise the error that any leader would raise for the message, or else that there is no leader.
    Votes and answers can wait for one."""
    for effect in decide(state, message)[1]:
        if isinstance(effect, Reply) and isinstance(effect.value, Refused):
            raise effect.value
    if isinstance(message, DECISIONS):
        return
    text, run = "no process leads this lab now, so nothing would respond", parent_of(run)
    raise Refused(text, rule="no-leader", fix=f"lab.attach({run!r}), or: hexdag-lab attach {run}")
