"""Answered commands are deleted, and no command that waits is lost or comes twice."""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from hexdag_lab.core.base.errors import Refused, StoreUnavailable
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.command_log import are_answered, delete_answers, erase_commands, read_commands
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.journal.journal import rows_of, values_of
from hexdag_lab.runtime.leader import commands
from hexdag_lab.runtime.stores.memory import MemoryStore

KEY = HmacKey()
GONE = Refused("deleted")


class Shipping:
    key = KEY


class KilledStore(MemoryStore):
    """Fails after some writes. With `folder`, it only deletes whole folders of rows, as Consul does."""

    writes_left, folder = 10**9, 1

    def _count_write(self):
        self.writes_left -= 1
        if self.writes_left < 0:
            raise StoreUnavailable("killed here")

    async def commit(self, *args, **kwargs):
        self._count_write()
        return await super().commit(*args, **kwargs)

    async def trim(self, stream, upto):
        self._count_write()
        await super().trim(stream, upto // self.folder * self.folder)


async def send(store, run, by, *, is_answered=False):
    id_, row = store_schema.pack_command(run, ms.Pause(1.0, by), KEY)
    puts = {store_schema.reply_key(id_): store_schema.pack_reply(by)} if is_answered else {}
    await store.commit(puts=puts, append={store_schema.INBOX: [row]})
    return store_schema.reply_key(id_)


async def new_consumer(store):
    consumer = commands.Consumer(store, Shipping(), put=lambda item: None, known=lambda run: False)
    await consumer.open()
    return consumer


async def waiting_for(store, run):
    return [item.message.by for item in await (await new_consumer(store)).waiting(run)]


@pytest.mark.parametrize("folder", [1, 128])
@pytest.mark.parametrize("writes", range(14))
def test_a_deletion_that_is_killed_keeps_the_commands_of_other_runs(writes, folder):
    async def work():
        store = KilledStore()
        await store.open()
        store.folder = folder
        await send(store, "left", "first")
        answers = [await send(store, "desk", "customer")]
        await send(store, "old", "nobody")
        await erase_commands(store, KEY, "old", GONE)  # so some are held already
        answers.append(await send(store, "desk", "customer", is_answered=True))
        await send(store, "left", "second")
        store.writes_left = writes
        with suppress(StoreUnavailable):
            await erase_commands(store, KEY, "desk", GONE)
        store.writes_left = 10**9
        await send(store, "left", "third")
        assert await waiting_for(store, "left") == ["first", "second", "third"]
        await erase_commands(store, KEY, "desk", GONE)
        assert await waiting_for(store, "left") == ["first", "second", "third"]
        rows = [*await rows_of(store, store_schema.INBOX), *await rows_of(store, store_schema.HELD)]
        assert not any(b"customer" in each.data for each in [*rows, *await values_of(store, answers)])

    asyncio.run(work())


def test_one_command_that_waits_does_not_keep_many_answered_ones(monkeypatch):
    monkeypatch.setattr(commands, "MAX_BLOCKED", 3)

    async def work():
        store = KilledStore()
        await store.open()
        await send(store, "left", "first")
        answers = [await send(store, "desk", "customer", is_answered=True) for _ in range(5)]
        await store.commit(puts={store_schema.OFFSET: b"6"})
        await (await new_consumer(store))._clean()
        rows = await read_commands(store)
        assert ([row.seq for row in rows], await are_answered(store, rows)) == ([1, 6], [False, True])
        assert await waiting_for(store, "left") == ["first"]
        await delete_answers(store, 0, min_age=60)
        assert all(await values_of(store, answers))
        await delete_answers(store, 0, min_age=0)  # as by the next leader
        assert [answer is not None for answer in await values_of(store, answers)] == [False] * 4 + [True]

    asyncio.run(work())
