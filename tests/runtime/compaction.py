"""Compacts the journal of a run."""

from __future__ import annotations

import asyncio
from pathlib import Path

from hexdag_lab.lab.admin.storage_admin import storage_of
from hexdag_lab.runtime.journal.compaction import Compacted, Compaction


def url_of(home: Path) -> str:
    return f"sqlite:///{home}/lab.db"


def compact(home: Path, least: int = 10, keep: int = 5) -> Compacted:
    async def work() -> Compacted:
        async with storage_of(url_of(home)) as storage:
            assert storage.hmac_key is not None
            return await Compaction(storage.store, storage.blobs, storage.hmac_key, least).compact("r", keep=keep)

    return asyncio.run(work())
