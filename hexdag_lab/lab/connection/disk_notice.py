"""`DiskNotice`: says once that replaced results take much room, and how to free it."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping

from ...core.base.wording import size
from ...core.machine.execution.pruning import KEEP, prunable
from ...core.machine.state import RunState
from ...ports import CommitRefused, Store
from ...runtime.journal.store_schema import DISK_NOTICE

MOST_REPLACED = 5 * 10**9  #: bytes


class DiskNotice:
    """Watches the runs that this process holds. The store records the notice, until somebody prunes or deletes."""

    def __init__(self) -> None:
        self._measured: object = None
        self._turn = asyncio.Lock()

    async def due(self, store: Store, states: Mapping[str, RunState]) -> str:
        """Return the notice if it is due now, and else an empty text."""
        async with self._turn:
            now = [(run, state.version, state.unstored) for run, state in states.items()]
            if now == self._measured or sum(state.produced for state in states.values()) <= MOST_REPLACED:
                return ""
            self._measured = now
            if await store.get(DISK_NOTICE) is not None:
                return ""
            sizes = await asyncio.to_thread(lambda: {run: prunable(state, KEEP).size for run, state in states.items()})
            if (total := sum(sizes.values())) <= MOST_REPLACED:
                return ""
            if isinstance(await store.commit({DISK_NOTICE: 0}, {DISK_NOTICE: b"said"}), CommitRefused):
                return ""
            return (
                f"replaced results take up to {size(total)} of disk. run.prune(), or `hexdag-lab prune"
                f" {max(sizes, key=sizes.__getitem__)}`, drops those that the latest {KEEP} versions do not use"
            )
