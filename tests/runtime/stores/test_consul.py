"""Consul as its releases differ: what a token may not do, and which keys may stand in a URL."""

import asyncio
import base64
import re
import time

import httpx
import pytest

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.ports import Row
from hexdag_lab.runtime.stores import store_of
from hexdag_lab.runtime.stores.common import packed
from tests import servers
from tests.runtime.stores.played_servers import play

pytestmark = pytest.mark.server


def played(url, scenario):
    """Run a scenario with an open store."""

    async def play():
        store = store_of(url)
        await store.open()
        try:
            await scenario(store)
        finally:
            await store.close()

    asyncio.run(play())


# tokens -----------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def token_for(server_url):
    """Makes a token with some rules on the shared server."""
    address = server_url("consul").replace("consul", "http")
    give_up = time.monotonic() + servers.PATIENCE
    while (root := httpx.put(f"{address}/v1/acl/bootstrap")).status_code == 500:  # it has no leader yet
        assert time.monotonic() < give_up, root.text
        time.sleep(0.05)
    headers = {"X-Consul-Token": root.raise_for_status().json()["SecretID"]}

    def make(name, rules):
        def put(what, body):
            return httpx.put(f"{address}/v1/acl/{what}", headers=headers, json=body).raise_for_status().json()

        put("policy", {"Name": name, "Rules": rules})
        return put("token", {"Policies": [{"Name": name}]})["SecretID"]

    return make


@pytest.mark.slow
def test_a_token_that_may_only_read_is_told_so_at_its_first_write(server_url, token_for) -> None:
    address, token = (
        server_url("consul").removeprefix("consul://"),
        token_for("reader", 'key_prefix "" {policy="read"}'),
    )

    async def scenario(store) -> None:
        for write in (store.commit(puts={"k": b"v"}), store.acquire("leader", "anna", 15)):
            async with asyncio.timeout(2):
                with pytest.raises(
                    StoreUnavailable, match=r"denies access: Permission denied.* may read and write keys"
                ):
                    await write

    played(f"consul://:{token}@{address}", scenario)


def test_a_token_that_may_not_read_is_told_so(server_url, token_for) -> None:
    address, token = server_url("consul").removeprefix("consul://"), token_for("blind", 'key_prefix "" {policy="deny"}')

    async def there(store) -> None:
        await store.commit(puts={"hidden": b"v"})

    async def scenario(store) -> None:
        with pytest.raises(
            StoreUnavailable, match=r"denies access: the token may not read the key 'hexdag/key/hidden'"
        ):
            await store.get("hidden")

    played(server_url("consul"), there)
    played(f"consul://:{token}@{address}", scenario)


# the names of keys ------------------------------------------------------------------------------------------


@pytest.fixture
def strict(monkeypatch):
    """All requests go through what Consul 1.21.5 added: it refuses a URL whose key has other characters."""

    async def answer(url, headers):
        key = url.path.partition("/v1/kv/")[2]
        if key and (".." in key or not re.fullmatch(r"[a-zA-Z0-9,_./\-?&=]+", key)):
            return 500, b'invalid key name, keys should respect the "^[a-zA-Z0-9,_./\\-?&=]+$" format'
        return None

    play(monkeypatch, answer)


async def seen(store, stream, count, after=0) -> list[Row]:
    """The next rows that a watcher sees."""
    rows, watching = [], store.watch(stream, after)
    async with asyncio.timeout(20):
        while len(rows) < count:
            rows.append(await anext(watching))
    await watching.aclose()
    return rows


def test_a_watch_waits_though_consul_gives_no_index(monkeypatch) -> None:
    """Some releases have answered with index 0, for which a query does not wait."""
    asked = []

    async def answer(url, headers):
        asked.append(url.path)
        if url.path == "/v1/txn":
            missing = [{"OpIndex": 0, "What": "key doesn't exist"}]
            return 409, {"Results": None, "Errors": missing}
        if url.query.get("index", "0") != "0":
            await asyncio.sleep(0.9)
        return 404 if "/kv/" in url.path else 200, [], {"X-Consul-Index": "0"}

    play(monkeypatch, answer)

    async def scenario(store) -> None:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(anext(store.watch("log")), 0.3)

    played("consul://127.0.0.1", scenario)
    assert len(asked) < 10


@pytest.mark.parametrize("stream", ["run/a b", "draft/Größe..%2F~.json"])
def test_a_stream_of_any_name_is_watched_and_trimmed(stream, strict, server_url) -> None:
    async def scenario(store) -> None:
        watching = asyncio.ensure_future(seen(store, stream, 1))
        await asyncio.sleep(0.05)  # it waits for the first row
        await store.commit(append={stream: [b"old"] * 300})
        await store.commit(append={stream: [b"new"] * 100})
        assert await watching == [(1, b"old")]
        await store.trim(stream, 399)
        assert await store.read(stream) == [(seq, b"new") for seq in range(301, 401)]

    played(server_url("consul"), scenario)


def test_a_stream_of_an_earlier_release_goes_on_under_its_old_name(strict, server_url) -> None:
    rows, url = [Row(seq, b"%d" % seq) for seq in range(1, 301)], server_url("consul").replace("consul", "http")

    def put(key, value) -> None:
        entry = {"Verb": "set", "Key": f"hexdag/{key}", "Value": base64.b64encode(value).decode()}
        httpx.put(f"{url}/v1/txn", json=[{"KV": entry}]).raise_for_status()

    for begin in range(0, 300, 100):
        last = begin + 100
        put(f"log/run%2Fold/{last // 128:016d}/{last:016d}", packed([row.data for row in rows[begin:last]]))
    put("head/run%2Fold", b"300")

    async def scenario(store) -> None:
        assert await store.read("run/old") == rows
        watching = asyncio.ensure_future(seen(store, "run/old", 1, after=300))
        await store.commit(append={"run/old": [b"301"]})
        assert await watching == [(301, b"301")]
        await store.trim("run/old", 250)
        assert await store.read("run/old") == [*rows[100:], (301, b"301")]

    played(server_url("consul"), scenario)
