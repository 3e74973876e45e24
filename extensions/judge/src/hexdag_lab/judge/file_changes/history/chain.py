"""Reads and appends the rows of a history, under the signed hash chain of `runtime/journal/file_journal.py`."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.ports import CommitRefused, Row, Store
from hexdag_lab.runtime.journal import hash_chain, store_schema
from hexdag_lab.runtime.journal.file_journal import first_link
from hexdag_lab.runtime.journal.hash_chain import Link
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.journal.journal import rows_of


class HistoryHead(NamedTuple):
    """The end of a history's chain, and the revision of its key."""

    link: Link
    rev: int


def link_after(link: Link, rows: Iterable[bytes]) -> Link:
    """Return the end of the chain after further rows. Each has its own link, so the rows alone give the head."""
    for row in rows:
        link = hash_chain.linked(link, [row])
    return link


async def read_rows(store: Store, id_: str, after: int = 0) -> tuple[HistoryHead, list[Row]]:
    """Return the head of a history, and its rows with seq > after. Rows that came after that head make it stale."""
    value = await store.get(store_schema.history_head(id_))
    rows = await rows_of(store, store_schema.history(id_), after)
    if value is None:
        return HistoryHead(first_link(id_), 0), rows
    try:
        link = hash_chain.unpack(json.loads(value.data)["link"].encode())
    except SchemaError, ValueError, TypeError, LookupError, AttributeError:
        link = first_link(id_)  # the history goes on, and an audit finds the break
    return HistoryHead(link, value.rev), rows


async def append_rows(store: Store, id_: str, head: HistoryHead, rows: Sequence[bytes], hmac_key: HmacKey) -> bool:
    """Add rows to a history. Return False if another process has added some since its head was read."""
    stream = store_schema.history(id_)
    key = store_schema.history_head(id_)
    link = link_after(head.link, rows)
    signed = hash_chain.signed_head(stream, link, time.time(), hmac_key)
    value = {"link": hash_chain.pack(link).decode(), "head": hash_chain.packed_head(signed)}
    done = await store.commit({key: head.rev}, {key: json.dumps(value).encode()}, {stream: rows})
    return not isinstance(done, CommitRefused)
