"""What the store keeps of a queue's cell between two calls of `Lab.queue`."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.journal import store_schema

from .connection import Connection


class LastCall(NamedTuple):
    """What the journal cannot tell: that the cell has taken a version, and that a person has withdrawn its proposal."""

    agreed: dict[str, int]
    proposal: str
    pulled: dict[str, int]
    bare: dict[str, str]  #: the digests of stored nodes without their modules' caches, by their full digests


def note_bare_digests(connection: Connection, name: str, stored: Dag, bare: Mapping[str, str]) -> None:
    """Remember the bare digests of some nodes, which `bare` has by name, as those of a stored graph."""
    last = load_last_call(connection, name)
    added = {stored.nodes[node].digest.hex(): digest for node, digest in bare.items()}
    save_last_call(connection, name, last._replace(bare=last.bare | added))


def note_pull(connection: Connection, state: RunState, nodes: Iterable[str]) -> None:
    """Remember that a file has these nodes as the queue does, so that an edit of them is no conflict."""
    last = load_last_call(connection, state.run)
    pulled = {**last.pulled, **dict.fromkeys(nodes, state.version)}
    save_last_call(connection, state.run, last._replace(pulled=pulled))


def load_last_call(connection: Connection, name: str) -> LastCall:
    stored = connection.in_store(lambda store: store.get(store_schema.queue_cell(name)))
    saved = {} if stored is None else json.loads(stored.data)
    return LastCall({}, "", {}, {})._replace(**saved)


def save_last_call(connection: Connection, name: str, call: LastCall) -> None:
    data = json.dumps(call._asdict()).encode()
    connection.in_store(lambda store: store.commit({}, {store_schema.queue_cell(name): data}))
