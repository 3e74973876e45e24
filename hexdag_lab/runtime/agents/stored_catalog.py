"""Reads the catalog that a lab has stored for its other processes."""

from __future__ import annotations

import asyncio
import zlib
from hashlib import sha256

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.dag.catalog import Catalog, Operation
from hexdag_lab.pickling.encrypted_code import from_blob, without_key
from hexdag_lab.pickling.ship import unpack
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey


async def load_catalog(store: Store, key: HmacKey) -> Catalog:
    """Return the stored catalog, or an empty one."""
    value = await store.get(store_schema.CATALOG)
    return Catalog() if value is None else await asyncio.to_thread(unpack_catalog, value.data, key)


def unpack_catalog(stored: bytes, key: HmacKey) -> Catalog:
    """Raises `NotAllowed` if it is not signed."""
    mac, _, body = stored.partition(b"\n")
    if not key.good(mac.decode(errors="replace"), "catalog", body):
        text = "the catalog in this store is not signed with the lab's key, so it is not loaded"
        raise NotAllowed(text, rule="unsigned", fix="invite the agent again, in a process that has the catalog")
    data = zlib.decompress(without_key(from_blob(body, key.mac)))
    return Catalog(*(Operation(*row) for row in unpack(data, sha256(data).hexdigest())))
