"""The lab's catalog in its store, for the processes that serve invited assistants. It is code, so it is signed."""

from __future__ import annotations

import zlib
from hashlib import sha256

from ...core.base.errors import NotAllowed, SchemaError
from ...core.dag.catalog import Catalog, Operation
from ...pickling.ship import pack_value, unpack
from ...ports import Store
from ...runtime.journal import store_schema
from ..connection.connection import Connection


def share_catalog(connection: Connection) -> None:
    """Store this process's catalog, if it has one. Raises `SchemaError` if it cannot be pickled or is too large."""
    if not (connection.catalog and connection.address):
        return
    rows = [(one.spec, one.name, one.doc, one.params, one.risk) for one in connection.catalog.operations]
    body = zlib.compress(pack_value(rows, "the catalog"))
    data = connection.shipping.key.mac("catalog", body).encode() + b"\n" + body

    async def write(store: Store) -> None:
        if len(data) > store.limits.value:
            text = f"the catalog takes {len(data):,} bytes, and this store allows {store.limits.value:,}"
            raise SchemaError(f"{text}; load data inside its functions")
        await store.commit({}, {store_schema.CATALOG: data})

    connection.in_store(write)


def shared_catalog(connection: Connection) -> Catalog:
    """Return this process's catalog, or else the stored one. Raises `NotAllowed` if that is not signed."""
    if connection.catalog or not connection.address:
        return connection.catalog
    value = connection.in_store(lambda store: store.get(store_schema.CATALOG))
    if value is None:
        return connection.catalog
    mac, _, body = value.data.partition(b"\n")
    if not connection.shipping.key.good(mac.decode(errors="replace"), "catalog", body):
        text = "the catalog in this store is not signed with the lab's key, so it is not loaded"
        raise NotAllowed(text, rule="unsigned", fix="invite the agent again, in a process that has the catalog")
    data = zlib.decompress(body)
    return Catalog(*(Operation(*row) for row in unpack(data, sha256(data).hexdigest())))
