"""Starts `hexdag-lab up` as a separate service, which outlives this process.

It gets the store's URL by its environment, and the place of the blobs from the store, because lists of processes would
show a password in its arguments.
"""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterable
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, PoolUnavailable
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.ports import Store
from hexdag_lab.runtime.pools import pool_text
from hexdag_lab.runtime.pools.local.processes import child_environment

from .paths import home_of

LEADS = "leads"  #: the output of the service when it leads and has its pool
TIMEOUT = 20.0  #: seconds until it has to lead
POLL_INTERVAL = 0.05  #: seconds
IDLE = 300.0  #: seconds without a run or a command after which it stops
_STARTED: list[subprocess.Popen[bytes]] = []  # kept, so that ended processes are reaped


class Launch(NamedTuple):
    """How the service of one lab is started."""

    store: str
    pool: str
    options: tuple[str, ...]

    def __repr__(self) -> str:
        return f"<Launch of {without_password(self.store)}>"

    @classmethod
    def of(
        cls, pool: Any, store: str | Store, blobs: Any, workers: int | None, threads: int, standby: int, owner: str,
        region: str = "",
        grouping: bool = True,
        capabilities: Iterable[str] = (),
    ) -> Launch:  # fmt: skip
        """From the arguments of `Lab`. Raises `ValueError` or `TypeError` for a store or pool that no other process
        could use."""
        if not isinstance(store, str) or store.startswith("memory:"):
            raise ValueError(
                f'controller="process" needs a store that other processes can reach, such as sqlite:///…; not {store}'
            )
        url = getattr(blobs, "url", blobs)
        if url is not None and not isinstance(url, str | os.PathLike):
            raise TypeError(f'controller="process" needs blobs= as a URL, not {blobs!r}')
        options = ["--threads", str(threads), "--standby-workers", str(standby), "--owner", owner]
        options += ["--workers", str(workers)] if workers else []
        options += [] if grouping else ["--no-grouping"]
        options += [f"--can={capability}" for capability in capabilities]
        options += ["--region", region] if region else []
        return cls(store, pool_text(pool), tuple(options))

    @property
    def log(self) -> Path:
        """The log file of the service."""
        return home_of(self.store)[0] / "up.log"

    async def until(self, led: Callable[[], Awaitable[bool]]) -> None:
        """Start it, and wait until it leads. If it ends before, raises `HexdagError` with its last output, unless
        another process was faster."""
        began = self.log.stat().st_size if self.log.exists() else 0
        process, said = self._start(), ""
        for _ in range(int(TIMEOUT / POLL_INTERVAL)):
            ended = process.poll() is not None
            said = self.log.read_bytes()[began:].decode(errors="replace").strip()
            if f": {LEADS}" in said or (ended and await led()):
                return
            if ended:
                break
            await asyncio.sleep(POLL_INTERVAL)
        else:
            process.kill()
        said = said.rpartition("\n")[2]
        kind = PoolUnavailable if "://" in self.pool else HexdagError
        raise kind(f"the controller's process has ended: {said.removeprefix('hexdag-lab: ')} (its log: {self.log})")

    def _start(self) -> subprocess.Popen[bytes]:
        self.log.parent.mkdir(parents=True, exist_ok=True)
        command = [sys.executable, "-m", "hexdag_lab", "up", "--pool", self.pool, "--idle", f"{IDLE:g}", *self.options]
        environment = child_environment() | {"HEXDAG_STORE": self.store}
        with self.log.open("ab") as log:
            process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment, start_new_session=True
            )
        _STARTED[:] = [process, *(other for other in _STARTED if other.poll() is None)]
        return process
