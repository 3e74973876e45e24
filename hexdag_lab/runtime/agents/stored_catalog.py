"""The catalogs that a lab or a queue has stored for other processes, and what a run offers of them."""

from __future__ import annotations

import asyncio
import zlib
from hashlib import sha256

from hexdag_lab.core.base.errors import HexdagError, NotAllowed
from hexdag_lab.core.dag.catalog import Catalog, Operation, key_of
from hexdag_lab.core.dag.reloads import Reload
from hexdag_lab.core.machine.proposals.new_code import reloads_since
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
        stored = unpack_catalog(shipping.read(state.catalog, "the queue's catalog"), shipping.key)
        return with_reloads(stored, state, shipping)
    of_lab = with_reloads(of_lab, state, shipping)
    seat = state.seats.get(agent)
    if state.queue is None or seat is None or not seat.catalogued:
        return of_lab
    keys = {listed.key for listed in state.operations.values()}
    return Catalog(*(one for one in of_lab.operations if key_of(one.spec) in keys or one.listed.key in keys))


def with_reloads(catalog: Catalog, state: RunState, shipping: Shipping | None) -> Catalog:
    """Return a catalog in which the operations that were reloaded in a run have the code that they have there now."""
    reloads = {(reload.operation, reload.new_key): reload for reload in reloads_since(state, 0) if reload.operation}
    if not reloads or shipping is None:
        return catalog
    operations = []
    for operation in catalog.operations:
        listed = state.operations.get(operation.name)
        reload = None if listed is None else reloads.get((operation.name, listed.key))
        operations.append(operation if reload is None else _with_reload(operation, reload, shipping))
    return Catalog(*operations)


def _with_reload(operation: Operation, reload: Reload, shipping: Shipping) -> Operation:
    sample, spec = reload.new, operation.spec
    if sample is None or (spec.fn is None and spec.blob == sample.blob):
        return operation
    params = {name: value for name, value in spec.params.items() if sample.code.accepts(name)} | reload.new_values
    stored = sample.but(params=params, inputs={}, cost=max(spec.cost, sample.cost)).with_inputs_of(spec)
    try:
        return operation.with_code(stored, shipping.node_code(stored).fn)
    except HexdagError:  # this process cannot load it, but the run gives the new code to nodes that lack it
        return operation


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
