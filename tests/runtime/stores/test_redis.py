"""A Redis or Valkey that is killed during a write: what the documented start saves, and who is warned."""

import asyncio

import pytest

from hexdag_lab.runtime.stores import store_of
from hexdag_lab.runtime.stores.redis import repairs_torn_writes
from tests import servers
from tests.runtime.stores.load import reached


async def saved(server, *rows):
    """Commit each row with a key of its name. Returns all rows, and whether there is a key "torn"."""
    store = store_of(server.url)
    await reached(store)
    try:
        for row in rows:
            await store.commit(puts={row: b"v"}, append={"log": [row.encode()]})
        return [row.data.decode() for row in await store.read("log")], await store.get("torn") is not None
    finally:
        await store.close()


@pytest.mark.server
@pytest.mark.parametrize("kind", ["redis", "valkey"])
@pytest.mark.parametrize("command", [b"MULTI", b"HSET", b"XADD", b"EXEC"])
def test_a_torn_commit_is_gone_as_a_whole_and_the_next_one_stays(kind, command, tmp_path):
    server = servers.started(kind, tmp_path)
    try:
        asyncio.run(saved(server, "first", "torn"))
        server.kill()
        written = server.last_file().read_bytes()
        server.last_file().write_bytes(written[: written.upper().rindex(command) + 2])
        assert asyncio.run(saved(server.start(), "next")) == (["first", "next"], False)
        server.kill()
        assert asyncio.run(saved(server.start())) == (["first", "next"], False)
    finally:
        server.kill()


@pytest.mark.server
@pytest.mark.parametrize(("log", "loads", "warned"), [("yes", "yes", True), ("yes", "no", False), ("no", "yes", False)])
def test_opening_a_redis_that_would_load_a_torn_file_warns(log, loads, warned, tmp_path, caplog):
    server = servers.redis(servers.redis_program(), tmp_path, "--appendonly", log, "--aof-load-truncated", loads)
    try:
        assert asyncio.run(saved(server, "first")) == (["first"], False)
    finally:
        server.kill()
    assert ("start the server with --aof-load-truncated no" in caplog.text) == warned


@pytest.mark.parametrize(
    ("version", "repairs"), [("8.1.10", False), ("9.1.0", False), ("9.1.2", True), ("10.0.0", True)]
)
def test_valkey_repairs_torn_writes_from_9_1_2_on(version, repairs):
    assert repairs_torn_writes({"redis_version": "7.2.4", "valkey_version": version}) == repairs
