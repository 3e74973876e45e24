"""What large labs ask of the SQLite file of a store."""

import asyncio
import sqlite3
from collections import Counter
from contextlib import closing

from hexdag_lab.runtime.stores import sqlite, woken
from hexdag_lab.runtime.stores.sqlite import SqliteStore


def test_rows_are_found_by_an_index_that_does_not_contain_their_data(tmp_path):
    """Else SQLite copies the first row of a run, which has its graph, at each commit."""

    async def scenario():
        store = SqliteStore(tmp_path / "lab.db")
        await store.open()
        await store.commit(append={"run": [b"graph"]})
        await store.close()

    asyncio.run(scenario())
    with closing(sqlite3.connect(tmp_path / "lab.db")) as db:
        assert db.execute("SELECT rowid FROM log").fetchall() == [(1,)]  # an error for a table without rowids


def test_only_streams_that_have_grown_are_read(tmp_path, monkeypatch):
    """Many streams are watched for what other processes commit, as a dashboard watches all runs."""
    monkeypatch.setattr(sqlite, "woken", lambda event, _: woken(event, 30))  # no second look without a reason

    async def scenario():
        here, there = (SqliteStore(tmp_path / "lab.db") for _ in range(2))
        await here.open()
        await there.open()
        reads, read = Counter(), here._file.read
        here._file.read = lambda stream, *more: reads.update([stream]) or read(stream, *more)
        streams = [f"run-{number}" for number in range(30)]
        for stream in streams:
            await there.commit(append={stream: [b"first"]})
        watches = [here.watch(stream) for stream in streams]
        for watch in watches:
            assert (await anext(watch)).data == b"first"
        later = [asyncio.ensure_future(anext(watch)) for watch in watches]
        await there.commit(append={"run-7": [b"second"]})
        assert (await asyncio.wait_for(later[7], 10)).data == b"second"
        await asyncio.sleep(0.2)  # a stream that is new to the first look may be read once more
        reads.clear()
        await there.commit(append={"run-9": [b"second"]})
        assert (await asyncio.wait_for(later[9], 10)).data == b"second"
        assert reads == {"run-9": 1}
        for waiting in later:
            waiting.cancel()
        await asyncio.gather(*later, return_exceptions=True)
        for watch in watches:
            await watch.aclose()
        await asyncio.gather(*here._polls.values())  # it ends with the last watcher
        await here.close()
        await there.close()

    asyncio.run(asyncio.wait_for(scenario(), 30))
