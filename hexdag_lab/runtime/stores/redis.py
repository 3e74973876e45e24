"""`RedisStore` uses one Redis 7 or Valkey server. A commit is one Lua script, which the server runs atomically.

Scripts are not rolled back, so the script checks everything before it writes. With `#!lua`, the server refuses to start
it if memory is short. With `allow-oom` it also starts then: leases, trims, and small commits without rows, which list
what is archived before it is trimmed. Otherwise a full store could not be made smaller.

A value is a hash with data and revision. A stream is a Redis stream with the ids 1-0, 2-0, 3-0, … A lease is a hash
that expires by the server's clock. All labs of a server share one counter for revisions and tokens. Watchers block in
XREAD, because pub/sub would lose messages.

The server's settings determine which faults saved data survives: a crash with `appendonly yes`, and also a power cut
with `appendfsync always`. `open` reads them, and `durability` reports them. Data never survives a failover reliably:
Redis confirms a write before its replicas have it. A promoted replica may lack the latest commits, such as counted
votes, and reuse revisions and tokens. So do not use Sentinel, a cluster, or a service that promotes replicas.
"""

from __future__ import annotations

import logging
import re
from collections.abc import Awaitable, Mapping, Sequence
from typing import Any

from redis.asyncio import Redis
from redis.asyncio.retry import Retry
from redis.backoff import NoBackoff
from redis.exceptions import AuthenticationError, AuthorizationError, ConnectionError, RedisError, TimeoutError

from hexdag_lab.ports import CommitRefused, Durability, Lease, Limits, Row, Value

from .server import REQUEST_TIMEOUT, WATCH_TIMEOUT, Address, ServerLease, ServerStore, Unclear

_log = logging.getLogger(__name__)

LARGEST = 32 * 2**20  # bytes; a larger value would keep the server from everybody else for too long
SMALL = 2**16  # bytes of values that a commit without rows can have when memory is full

COMMIT = """#!lua
local at = 0
local function take() at = at + 1; return ARGV[at] end
local lab = take()
local function place(kind, name)
  if string.sub(name, 1, 7) == 'shared/' then return '*/' .. kind .. name end
  return lab .. kind .. name
end

local fence, token = take(), take()
if token ~= '' and redis.call('HGET', place('lease/', fence), 'token') ~= token then return {'fence', fence} end
for _ = 1, tonumber(take()) do
  local key, rev = take(), take()
  if (redis.call('HGET', place('key/', key), 'rev') or '0') ~= rev then return {'guard', key} end
end

local rev = redis.call('INCR', '*/rev')
for _ = 1, tonumber(take()) do redis.call('DEL', place('key/', take())) end
for _ = 1, tonumber(take()) do
  local key = place('key/', take())
  redis.call('HSET', key, 'rev', rev, 'data', take())
end
for _ = 1, tonumber(take()) do
  local stream = lab .. 'log/' .. take()
  local last = redis.call('XREVRANGE', stream, '+', '-', 'COUNT', 1)[1]
  local seq = last and tonumber(string.match(last[1], '^%d+')) or 0
  for n = 1, tonumber(take()) do redis.call('XADD', stream, string.format('%.0f-0', seq + n), 'data', take()) end
end
return rev
"""
SMALL_COMMIT = COMMIT.replace("#!lua", "#!lua flags=allow-oom", 1)

# KEYS: the stream. ARGV: the last seq that may go; the last row of all stays, since the next one counts on from it.
TRIM = """#!lua flags=allow-oom
local last = redis.call('XREVRANGE', KEYS[1], '+', '-', 'COUNT', 1)[1]
if not last then return 0 end
local first = math.min(tonumber(ARGV[1]) + 1, tonumber(string.match(last[1], '^%d+')))
return redis.call('XTRIM', KEYS[1], 'MINID', '=', string.format('%.0f-0', first))
"""

# KEYS: the lease. ARGV: the token that was seen or "", then for each its own.
TAKE = """#!lua flags=allow-oom
if (redis.call('HGET', KEYS[1], 'token') or '') ~= ARGV[1] then return false end
local token = redis.call('INCR', KEYS[2])
redis.call('HSET', KEYS[1], 'token', token, 'owner', ARGV[2])
redis.call('PEXPIRE', KEYS[1], ARGV[3])
return token
"""
RENEW = """#!lua flags=allow-oom
return redis.call('HGET', KEYS[1], 'token') == ARGV[1] and redis.call('PEXPIRE', KEYS[1], ARGV[2])
"""
RELEASE = """#!lua flags=allow-oom
return redis.call('HGET', KEYS[1], 'token') == ARGV[1] and redis.call('DEL', KEYS[1])
"""

ADVICE = (
    ("permissions", "let this user run scripts and all commands on keys of the lab"),
    ("read only replica", "it is a replica; name the primary"),
    ("maxmemory", "give it more memory (maxmemory); no committed data is lost"),
    ("MISCONF", "its disk is full or failing; free some space: no committed data is lost"),
)


def repairs_torn_writes(info: Mapping[str, Any]) -> bool:
    """Whether a server is known to remove all of a half-written commit from its file when it starts.

    The others remove only its last command. A later start then replays the rest as part of the next commit."""
    return [int(part) for part in re.findall(r"\d+", str(info.get("valkey_version", "")))] >= [9, 1, 2]


class RedisStore(ServerStore):
    """A store in one Redis or Valkey: "redis://user:password@host:6379/0?lab=name"; "rediss://" for TLS."""

    limits = Limits(LARGEST)

    def __init__(self, url: str) -> None:
        address = Address.of(url, 6379)
        if len(address.hosts) > 1 or not (address.path or "0").isdecimal():
            hosts = ",".join(address.hosts)
            raise ValueError(f"{address.scheme}://{hosts} is not valid; write {address.scheme}://host:6379/0")
        super().__init__(f"{address.scheme}://{address.hosts[0]}/{address.path or 0}", address.lab)
        self._url = url.partition("?")[0]
        self._client: Redis | None = None
        self._scripts: dict[str, Any] = {}

    @property
    def _redis(self) -> Redis:
        if self._client is None:
            raise self._closed()
        return self._client

    async def _connect(self) -> None:
        """Connects to Redis, refuses a server that cannot keep a lab safely, and warns if it may lose data."""
        if self._client is None:
            once = Retry(NoBackoff(), 0)  # `ServerStore` decides what to retry
            self._client = Redis.from_url(
                self._url, retry=once, socket_timeout=REQUEST_TIMEOUT, socket_connect_timeout=REQUEST_TIMEOUT
            )
            self._scripts = {}
        info: dict[str, Any] = await self._ask(self._redis.info())
        if int(str(info["redis_version"]).partition(".")[0]) < 7:
            raise self._unavailable(f"is Redis {info['redis_version']}", "use Redis 7 or later, or Valkey")
        if info.get("role") != "master" or info.get("cluster_enabled"):
            what = "a replica" if info.get("role") != "master" else "part of a cluster"
            raise self._unavailable(f"is {what}", "use a single primary, because commits are only atomic there")
        settings = await self._settings()
        if info.get("maxmemory") and info.get("maxmemory_policy", "noeviction") != "noeviction":
            raise self._unavailable("deletes keys when memory is short", "CONFIG SET maxmemory-policy noeviction")
        logged = bool(info.get("aof_enabled"))
        self.durability = Durability(logged, logged and settings.get("appendfsync") == "always", failover=False)
        if not self.durability.power:
            survives = "a crash, but not a power cut" if logged else "no restart of the server"
            _log.warning(
                "data in the store %s survives %s; start the server with --appendonly yes --appendfsync always",
                self.where,
                survives,
            )
        if logged and settings.get("aof-load-truncated") == "yes" and not repairs_torn_writes(info):
            _log.warning(
                "the store %s can lose saved data after a crash during a write; start the server with "
                "--aof-load-truncated no, and repair a file that it refuses with redis-check-aof --fix",
                self.where,
            )

    async def _settings(self) -> dict[str, Any]:
        """The server's settings, as far as it allows to read them."""
        try:
            found = await self._redis.config_get("appendfsync", "aof-load-truncated")
            return {str(name): value for name, value in found.items()}
        except (ConnectionError, TimeoutError) as error:
            raise Unclear(str(error)) from error
        except RedisError:
            return {}

    async def _disconnect(self) -> None:
        client, self._client = self._client, None
        if client is not None:
            await client.aclose()

    async def _ask(self, call: Awaitable[Any]) -> Any:
        """Awaits a Redis call, and translates its errors: `Unclear` if a retry may help, else an error with advice."""
        try:
            return await call
        except (AuthenticationError, AuthorizationError) as error:
            advice = "give the right user and password: redis://user:password@host"
            raise self._unavailable(f"denies access: {error}", advice) from error
        except (ConnectionError, TimeoutError, OSError) as error:
            raise Unclear(str(error) or type(error).__name__) from error
        except RedisError as error:
            if str(error).startswith("BUSY "):  # somebody else's script is running for long
                raise Unclear(str(error)) from error
            advice = next((advice for start, advice in ADVICE if start in str(error)), "see the server's log")
            raise self._unavailable(f"refuses: {error}", advice) from error

    async def _run(self, script: str, keys: Sequence[str], *args: bytes | str | int) -> Any:
        known = self._scripts.get(script)
        if known is None:
            known = self._scripts[script] = self._redis.register_script(script)
        return await self._ask(known(keys=list(keys), args=list(args)))

    # values and rows

    async def _get(self, key: str) -> Value | None:
        data, rev = await self._ask(self._redis.hmget(self._place("key", key), ["data", "rev"]))
        return None if rev is None else Value(data, int(rev))

    async def _get_all(self, keys: Sequence[str]) -> list[Value | None]:
        pipeline = self._redis.pipeline(transaction=False)
        for key in keys:
            pipeline.hmget(self._place("key", key), ["data", "rev"])
        return [None if rev is None else Value(data, int(rev)) for data, rev in await self._ask(pipeline.execute())]

    async def _commit(
        self,
        guards: Mapping[str, int],
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        fence: Lease | None,
    ) -> int | CommitRefused:
        said: list[bytes | str | int] = [self._lab]
        said += [fence.name, fence.token] if fence is not None else ["", ""]
        said += [len(guards), *(part for guard in guards.items() for part in guard)]
        gone = [key for key, data in puts.items() if data is None]
        said += [len(gone), *gone]
        kept = [part for key, data in puts.items() if data is not None for part in (key, data)]
        said += [len(kept) // 2, *kept]
        said.append(len(append))
        for stream, rows in append.items():
            said += [stream, len(rows), *rows]
        small = not append and sum(map(len, filter(None, puts.values()))) <= SMALL
        answer = await self._run(SMALL_COMMIT if small else COMMIT, [], *said)
        return CommitRefused(*(part.decode() for part in answer)) if isinstance(answer, list) else int(answer)

    async def _read(self, stream: str, after: int, limit: int) -> list[Row]:
        found = await self._ask(self._redis.xrange(f"{self._lab}log/{stream}", f"{after + 1}-0", "+", count=limit))
        return [Row(int(id_.partition(b"-")[0]), fields[b"data"]) for id_, fields in found]

    async def _trim(self, stream: str, upto: int) -> None:
        await self._run(TRIM, [f"{self._lab}log/{stream}"], upto)

    async def _drop(self, stream: str) -> None:
        await self._ask(self._redis.unlink(f"{self._lab}log/{stream}"))

    async def _wait_for_rows(self, stream: str, after: int) -> None:
        wait = int(min(WATCH_TIMEOUT, REQUEST_TIMEOUT / 2) * 1000)
        await self._ask(self._redis.xread({f"{self._lab}log/{stream}": f"{after}-0"}, count=1, block=wait))

    # leases

    async def _held(self, name: str) -> ServerLease | None:
        owner, token = await self._ask(self._redis.hmget(self._lease(name), ["owner", "token"]))
        return None if token is None else ServerLease(owner.decode(), int(token))

    async def _take(self, name: str, owner: str, ttl: float, held: ServerLease | None) -> int | None:
        seen = "" if held is None else held.token
        token = await self._run(TAKE, [self._lease(name), "*/rev"], seen, owner, int(ttl * 1000))
        return None if token is None else int(token)

    async def _renew(self, lease: Lease) -> bool:
        return bool(await self._run(RENEW, [self._lease(lease.name)], lease.token, int(lease.ttl * 1000)))

    async def _release(self, lease: Lease) -> None:
        await self._run(RELEASE, [self._lease(lease.name)], lease.token)
