"""`BlobSender`: answers the workers that fetch blobs from the lab. Their side is `worker.dask.fetching`."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from functools import partial

from hexdag_lab.ports import Blobs
from hexdag_lab.worker.dask.fetching import CHUNK_TIMEOUT, BlobChunk, ChunkWanted, receive_chunk

from .connection import DaskConnection

CHUNK_BYTES = 8 * 2**20


class BlobSender:
    """Sends the blobs of one lab. A blob is read once for all machines that fetch it at the same time."""

    def __init__(self, connection: DaskConnection) -> None:
        self._connection = connection
        self._answering: set[str] = set()
        self._begun: dict[tuple[str, str], bytes] = {}  # by the worker's address and the hash
        self._reading = asyncio.Lock()

    async def answer(self, request: ChunkWanted, blobs: Blobs | None) -> None:
        """Send a chunk, unless it is being sent already."""
        if request.id in self._answering:
            return
        self._answering.add(request.id)
        try:
            deliver = partial(receive_chunk, request.id, await self._chunk(request, blobs))
            if self._connection.alive:
                with suppress(OSError):  # the worker asks again
                    await self._connection.on_workers(deliver, [request.address], CHUNK_TIMEOUT)
        finally:
            self._answering.discard(request.id)

    def clear(self) -> None:
        """Free the blobs that workers have stopped fetching halfway."""
        self._begun.clear()

    async def _chunk(self, request: ChunkWanted, blobs: Blobs | None) -> BlobChunk:
        """Reads the requested chunk of a blob. A failure is returned in the chunk, not raised."""
        if blobs is None:
            return BlobChunk(error=f"cannot read blob {request.sha256[:12]}, because this pool has no blob store")
        try:
            data = await self._read(request, blobs)
        except Exception as error:  # a custom blob store may raise anything
            is_outage = isinstance(error, OSError) or error.__cause__ is not None
            return BlobChunk(error=str(error) or type(error).__name__, is_outage=is_outage)
        end = request.offset + CHUNK_BYTES
        if end >= len(data):
            del self._begun[request.address, request.sha256]
        return BlobChunk(data[request.offset : end], len(data))

    async def _read(self, request: ChunkWanted, blobs: Blobs) -> bytes:
        async with self._reading:
            known = {sha256: data for (_, sha256), data in self._begun.items()}
            data = known.get(request.sha256)
            if data is None:
                data = await asyncio.to_thread(blobs.get, request.sha256)
            self._begun[request.address, request.sha256] = data
            return data
