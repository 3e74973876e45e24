"""Reads the commands in a store's inbox, and deletes the answered ones.

A store can only cut a stream off at its start. So a command that still waits is first copied to the stream `HELD`,
where it keeps its number. An answer stays a little longer than its command, because somebody may still wait for it;
the stream `ANSWERED` lists such answers for whoever leads then. An answer never goes before its command, which would be
decided again. Each step adds before it cuts, so a kill leaves at most a duplicate, which readers drop.
"""

from __future__ import annotations

import json
import time
from collections.abc import Sequence
from itertools import takewhile
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.ports import Row, Store

from . import store_schema
from .hmac_key import HmacKey
from .journal import rows_of, values_of
from .store_schema import ANSWERED, HELD, INBOX, address_of, reply_key

KEYS = 32  #: that a commit of any store may have
FILLER = b"{}"  #: a row that is no command. Stores keep the end of a stream, so it pushes others away from there
MAX_KEPT = 128  #: rows at the end of a stream that a store may keep: a folder of Consul


class _KeptAnswer(NamedTuple):
    """A row of `ANSWERED`: the number, id and run of a command, and when it was deleted, in unix seconds."""

    seq: int
    id: str
    run: str
    at: float


async def read_commands(store: Store, after: int = 0, limit: int | None = None) -> list[Row]:
    """Return the rows of the inbox with seq > after, also those that are held."""
    # The inbox first, because a command is held before it is cut off.
    rows = await (rows_of(store, INBOX, after) if limit is None else store.read(INBOX, after, limit))
    if rows and rows[0].seq == after + 1:
        return rows
    found = {row.seq: row for row in (*_unwrap(await rows_of(store, HELD)), *rows) if row.seq > after}
    return sorted(found.values())[:limit]


def _unwrap(held: Sequence[Row]) -> list[Row]:
    parts = (row.data.partition(b" ") for row in held if row.data != FILLER)
    return [Row(int(seq), data) for seq, _, data in parts]


async def are_answered(store: Store, rows: Sequence[Row]) -> list[bool]:
    """Return whether each command has its answer, or wants none."""
    ids = [address_of(row.data)[0] for row in rows]
    answers = await values_of(store, [reply_key(id_) for id_ in ids])
    return [not id_ or answer is not None for id_, answer in zip(ids, answers, strict=True)]


async def delete_commands(store: Store, upto: int, *, for_sure: bool = False) -> None:
    """Delete the answered commands up to row `upto`, and hold the others. `for_sure`: also at the end of the stream."""
    held = await rows_of(store, HELD)
    rows = [row for row in await read_commands(store) if row.seq <= upto]
    answered = {row.seq for row, is_answered in zip(rows, await are_answered(store, rows), strict=True) if is_answered}
    if len(answered) < len(rows):  # one that is gone by now may have lost its answer, and must not come back
        rows = [row for row in await read_commands(store) if row.seq <= upto]
    gone = [_KeptAnswer(row.seq, *address_of(row.data), time.time()) for row in rows if row.seq in answered]
    if entries := [json.dumps(answer).encode() for answer in gone if answer.id]:
        await store.commit(append={ANSWERED: entries})
    was_held = {row.seq for row in _unwrap(held)}
    is_rewritten = bool(held) and (for_sure or not was_held.isdisjoint(answered))
    held_upto = await _pad(store, HELD, held[-1].seq) if is_rewritten else 0
    for row in rows:
        if row.seq not in answered and (is_rewritten or row.seq not in was_held):
            await store.commit(append={HELD: [b"%d %b" % row]})
    if is_rewritten:
        await store.trim(HELD, held_upto)
    await store.trim(INBOX, await _pad(store, INBOX, upto) if for_sure else upto)


async def _pad(store: Store, stream: str, last: int) -> int:
    """Append fillers, so that no store keeps the row `last` for the sake of later ones. Returns where to cut."""
    await store.commit(append={stream: [FILLER] * MAX_KEPT})
    fillers = takewhile(lambda row: row.data == FILLER, await rows_of(store, stream, last))
    return last + len(list(fillers))


async def delete_answers(store: Store, after: int, min_age: float) -> int:
    """Delete the old answers of deleted commands, from row `after` of their list. Returns the row to go on after."""
    latest = time.time() - min_age
    listed = [(row.seq, _KeptAnswer(*json.loads(row.data))) for row in await rows_of(store, ANSWERED, after)]
    if not listed or listed[0][1].at > latest:
        return after
    left = {row.seq for row in await read_commands(store)}  # a store may delete fewer than it was told
    keys = []
    for seq, answer in listed:
        if answer.at > latest or answer.seq in left:
            break
        keys.append(reply_key(answer.id))
        after = seq
    await _put_all(store, keys, None)
    if keys:
        await store.trim(ANSWERED, after)
    return after


async def erase_commands(store: Store, hmac_key: HmacKey, run: str, refusal: Refused) -> None:
    """Delete all commands for a deleted run. Their answers may name its cases, so they become the refusal."""
    rows = await read_commands(store)
    own = [row for row in rows if address_of(row.data)[1] == run]
    messages = (store_schema.unpack_command(row.data, hmac_key).message for row in own)
    # Somebody waits for the real answer of the deletion itself.
    own = [row for row, message in zip(own, messages, strict=True) if not isinstance(message, store_schema.DeleteRun)]
    listed = (_KeptAnswer(*json.loads(row.data)) for row in await rows_of(store, ANSWERED))
    keys = [reply_key(answer.id) for answer in listed if answer.run == run]
    keys = [key for key, found in zip(keys, await values_of(store, keys), strict=True) if found is not None]
    keys += [reply_key(id_) for row in own if (id_ := address_of(row.data)[0])]
    await _put_all(store, keys, store_schema.pack_reply(refusal))
    if own:
        await delete_commands(store, rows[-1].seq, for_sure=True)


async def _put_all(store: Store, keys: Sequence[str], value: bytes | None) -> None:
    for at in range(0, len(keys), KEYS):
        await store.commit(puts=dict.fromkeys(keys[at : at + KEYS], value))
