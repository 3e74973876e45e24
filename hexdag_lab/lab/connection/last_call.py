"""What the store keeps of each user's cell between two calls of `Lab.queue`.

One JSON object has a queue's records, below "users". Beside that it has the "bare" digests, which hold for everybody,
and the one record that all users shared up to release 0.8.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.queues.cell_merge import all_parts
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.ports import CommitRefused, Store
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
    _merge_into(connection, name, "bare", {stored.nodes[node].digest.hex(): digest for node, digest in bare.items()})


def note_pull(connection: Connection, state: RunState, nodes: Iterable[str]) -> None:
    """Remember that a file has these nodes as the queue does, so that an edit of them is no conflict."""
    last = load_last_call(connection, state)
    pulled = {**last.pulled, **dict.fromkeys(nodes, state.version)}
    save_last_call(connection, state.run, last._replace(pulled=pulled))


def load_last_call(connection: Connection, state: RunState) -> LastCall:
    """Return the record of this lab's user."""
    stored = connection.in_store(lambda store: store.get(store_schema.queue_cell(state.run)))
    saved = {} if stored is None else json.loads(stored.data)
    user = connection.owner.id
    own = saved.get("users", {}).get(user, saved)
    pulled = own.get("pulled", {})
    if "agreed" not in own and user != state.versions[0].by:  # a newcomer has most likely copied the running code
        pulled = dict.fromkeys(all_parts(state), state.version)
    return LastCall(own.get("agreed", {}), own.get("proposal", ""), pulled, saved.get("bare", {}))


def save_last_call(connection: Connection, name: str, call: LastCall) -> None:
    record = {"agreed": call.agreed, "proposal": call.proposal, "pulled": call.pulled}
    _merge_into(connection, name, "users", {connection.owner.id: record})


def _merge_into(connection: Connection, name: str, field: str, entries: Mapping[str, Any]) -> None:
    key = store_schema.queue_cell(name)

    async def write(store: Store) -> None:
        while True:  # a colleague's cell may write at the same time
            stored = await store.get(key)
            saved = {} if stored is None else json.loads(stored.data)
            saved[field] = {**saved.get(field, {}), **entries}
            guards = {key: 0 if stored is None else stored.rev}
            if not isinstance(await store.commit(guards, {key: json.dumps(saved).encode()}), CommitRefused):
                return

    connection.in_store(write)
