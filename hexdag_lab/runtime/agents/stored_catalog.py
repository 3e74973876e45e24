"""The catalogs that a lab or a queue has stored for other processes, and the part that a queue takes."""

from __future__ import annotations

import asyncio
import zlib
from hashlib import sha256

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.dag.catalog import Catalog, Operation, key_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.pickling.encrypted_code import from_blob, to_blob, with_key, without_key
from hexdag_lab.pickling.ship import pack_value, unpack
from hexdag_lab.ports import Store
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey


async def load_catalog(store: Store, key: HmacKey) -> Catalog:
    """Return the stored catalog, or an empty one."""
    value = await store.get(store_schema.CATALOG)
    return Catalog() if value is None else await asyncio.to_thread(unpack_catalog, value.data, key)


def catalog_for(state: RunState, agent: str, of_lab: Catalog, shipping: Shipping | None) -> Catalog:
    """Return the operations to offer to an agent. A queue outlives its lab's catalog, and refuses any but its own."""
    if state.catalog is not None and shipping is not None:
        return unpack_catalog(shipping.read(state.catalog, "the queue's catalog"), shipping.key)
    seat = state.seats.get(agent)
    if state.queue is None or seat is None or not seat.catalogued:
        return of_lab
    keys = {listed.key for listed in state.operations.values()}
    return Catalog(*(one for one in of_lab.operations if key_of(one.spec) in keys or one.listed.key in keys))


def pack_catalog(catalog: Catalog, key: HmacKey) -> bytes:
    """Return a catalog as signed bytes. Raises `SchemaError` if it cannot be pickled."""
    rows = [(one.spec, one.name, one.doc, one.params, one.risk) for one in catalog.operations]
    code = zlib.compress(pack_value(rows, "the catalog"))
    body = to_blob(with_key(code, key.mac))
    return key.mac("catalog", body).encode() + b"\n" + body


def unpack_catalog(stored: bytes, key: HmacKey) -> Catalog:
    """Raises `NotAllowed` if it is not signed."""
    mac, _, body = stored.partition(b"\n")
    if not key.good(mac.decode(errors="replace"), "catalog", body):
        text = "the catalog in this store is not signed with the lab's key, so it is not loaded"
        raise NotAllowed(text, rule="unsigned", fix="invite the agent again, in a process that has the catalog")
    data = zlib.decompress(without_key(from_blob(body, key.mac)))
    return Catalog(*(Operation(*row) for row in unpack(data, sha256(data).hexdigest())))
