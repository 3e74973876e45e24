"""`ServerStore` is the base class of stores on a server. It retries requests, executes commits only once, and keeps
watches alive.

If the answer to a commit is lost, it is unknown whether the commit was executed. Therefore each store object has a key
of its own, its slot. Every commit writes a new mark there, guarded by the slot's last revision. After a lost answer,
the slot is read. If it has the mark, the commit was executed. If not, it is sent again with the same guard, so a
delayed first copy fails. If `commit` gives up and raises, the outcome remains unknown, as `ports.Store` says.

What does not give this: Redlock and other locks without a token, because a late holder writes all the same; Redis with
`WAIT`, because a promotion may choose another replica; NATS JetStream, which has no transaction over several keys.
etcd and Consul are called by HTTP, because clients for gRPC pin versions that collide with those of others.

A backend implements the abstract methods at the end of the class. Each sends one request, and raises `Unclear` if it
is unknown whether it was executed.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from abc import ABC, abstractmethod
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import aclosing
from itertools import count, takewhile
from typing import NamedTuple, TypeVar, TypeVarTuple
from urllib.parse import parse_qs, unquote, urlsplit

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.base.urls import HOSTS, without_password
from hexdag_lab.ports import SHARED, CommitRefused, Durability, Lease, Limits, Row, StoreAway, Value
from hexdag_lab.runtime.process_ids import process_gone

from .common import check_sizes

T = TypeVar("T")
Ts = TypeVarTuple("Ts")

LAB = "hexdag"  #: the default name of a lab
ALL = "*"  #: the prefix of keys that all labs of a server share
OPEN_TIMEOUT = 2.5  #: seconds for which `open` retries; with the last request, it takes less than 5 s
CALL_TIMEOUT = 3.0  #: seconds for which all other calls retry
REQUEST_TIMEOUT = 1.5  #: seconds for one request; short enough to try another server before a call times out
WATCH_TIMEOUT = 1.0  #: seconds after which a watcher reads again without a notification
POLL_INTERVAL = 0.2  #: seconds until the next read of a stream whose watch has failed, or that has none
WARN_AFTER = 4  #: consecutive failures of a watcher; fewer may be caused by one of several servers
KEYS = 60  #: values in a request; older releases of Consul read at most 64
BATCH = 1000  #: rows that a watcher reads at a time
LEAST_ROUNDS = 10  #: attempts against other writers, however long they take
_log = logging.getLogger(__name__)


class Unclear(Exception):
    """There was no clear answer, so it is unknown whether the server has executed the request."""


class ServerLease(NamedTuple):
    """A lease on the server; `handle` is the server's own id for it."""

    owner: str
    token: int
    handle: str = ""


class Address(NamedTuple):
    """The parts of a store's URL: "scheme://user:password@host:port,host:port/path?lab=name"."""

    scheme: str
    hosts: tuple[str, ...]
    user: str
    password: str
    path: str
    lab: str

    @classmethod
    def of(cls, url: str, port: int) -> Address:
        """Parse a URL; `port` is the default port. Raises `ValueError`."""
        scheme = url.partition("://")[0]
        invalid = ValueError(
            f"{without_password(url)} is not valid; write {scheme}://host:{port}, with ?lab=NAME for a second lab. "
            f"A password goes before the host, percent-encoded: {scheme}://user:password@host:{port}"
        )
        try:
            parts = urlsplit(url)
        except ValueError:
            raise invalid from None  # its message quotes the password
        login, _, hosts = parts.netloc.rpartition("@")
        user, _, password = login.partition(":")
        options = parse_qs(parts.query)
        lab = options.pop("lab", [LAB])[-1]
        # "/", "?" or "#" in a password ends the hosts early, and its first half would be shown as one
        cut = "@" in parts.path + parts.fragment or parts.query.count("@") > lab.count("@")
        if options or cut or not HOSTS.fullmatch(hosts) or not lab.strip("/") or lab == ALL:
            raise invalid
        named = tuple(host if host.rpartition(":")[2].isdecimal() else f"{host}:{port}" for host in hosts.split(","))
        return cls(parts.scheme, named, unquote(user), unquote(password), parts.path.strip("/"), lab)

    def __repr__(self) -> str:
        return f"<Address {self.scheme}://{','.join(self.hosts)}>"


class ServerStore(ABC):
    """A store on a server. It can only be used in the event loop that has opened it."""

    limits: Limits
    durability: Durability = Durability(crash=False, power=False, failover=False)  # known once it is open

    def __init__(self, where: str, lab: str) -> None:
        self.where = where if lab == LAB else f"{where}?lab={lab}"  # for messages: without the password
        self._lab = f"{lab}/"
        self._slot = f"once/{secrets.token_hex(8)}"
        self._rev: int | None = 0
        self._commit_lock = asyncio.Lock()

    def __repr__(self) -> str:
        return f"{type(self).__name__}({self.where!r})"

    # life

    async def open(self) -> None:
        """Connect to a server, and check whether it is suitable."""
        self._commit_lock = asyncio.Lock()
        try:
            await self._retrying(OPEN_TIMEOUT, self._connect)
        except BaseException:
            await self._disconnect()
            raise

    async def close(self) -> None:
        """Close the connections."""
        await self._disconnect()

    async def _retrying(self, seconds: float, call: Callable[[*Ts], Awaitable[T]], *args: *Ts) -> T:
        """Retry a call until it is answered. Raises `StoreAway` after some seconds, but not before the second attempt,
        because the first answer may be late if this process was suspended."""
        clock = asyncio.get_running_loop().time
        give_up, pause, tries = clock() + seconds, 0.02, 0
        while True:
            tries += 1
            try:
                return await call(*args)
            except Unclear as error:
                if clock() + pause > give_up and tries > 1:
                    advice = "is it running, and is the address correct?"
                    raise StoreAway(f"the store {self.where} does not answer: {error}; {advice}") from None
            await asyncio.sleep(pause)
            pause = min(2 * pause, 0.25)

    def _rounds(self) -> Iterator[int]:
        """Attempts while other writers may be faster. Raise `_outrun` after the last one."""
        clock = asyncio.get_running_loop().time
        give_up = clock() + CALL_TIMEOUT
        return takewhile(lambda number: number < LEAST_ROUNDS or clock() < give_up, count())

    def _outrun(self, what: str) -> StoreAway:
        return StoreAway(f"the store {self.where} is busy: others have changed {what} first each time; try again")

    def _unavailable(self, what: str, advice: str) -> StoreUnavailable:
        return StoreUnavailable(f"the store {self.where} {what}; {advice}")

    def _place(self, kind: str, name: str) -> str:
        """The full name of a key or a lease, with the prefix of this lab, or of all labs if it is shared."""
        lab = f"{ALL}/" if name.startswith(SHARED) else self._lab
        return f"{lab}{kind}/{name}"

    def _lease(self, name: str) -> str:
        return self._place("lease", name)

    def _closed(self) -> StoreUnavailable:
        return self._unavailable("is not open", "`await store.open()` first")

    # values and rows

    async def get(self, key: str) -> Value | None:
        """The value under a key, or None."""
        return await self._retrying(CALL_TIMEOUT, self._get, key)

    async def get_all(self, keys: Sequence[str]) -> list[Value | None]:
        """The value under each key, or None."""
        pages = [keys[begin : begin + KEYS] for begin in range(0, len(keys), KEYS)]
        return [value for page in pages for value in await self._retrying(CALL_TIMEOUT, self._get_all, page)]

    async def commit(
        self,
        guards: Mapping[str, int] = {},
        puts: Mapping[str, bytes | None] = {},
        append: Mapping[str, Sequence[bytes]] = {},
        fence: Lease | None = None,
    ) -> int | CommitRefused:
        """Commit everything, or nothing and return the reason."""
        check_sizes(self.limits, guards, puts, append)
        append = {stream: rows for stream, rows in append.items() if rows}
        async with self._commit_lock:
            return await self._once(guards, puts, append, fence)

    async def _once(
        self,
        guards: Mapping[str, int],
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        fence: Lease | None,
    ) -> int | CommitRefused:
        """Commits at most once despite retries: a random mark in our own key shows whether a try went through."""
        mark, refused, copies = secrets.token_bytes(8), None, 0
        rev, self._rev = self._rev, None  # unknown until there is an answer, even if this task is cancelled

        async def attempt() -> int | CommitRefused:
            nonlocal rev, refused, copies
            for _ in self._rounds():
                if rev is None:
                    slot = await self._get(self._slot)
                    rev = 0 if slot is None else slot.rev
                    if slot is not None and slot.data == mark:
                        self._rev = rev
                        return rev  # an earlier copy was executed
                if refused is not None:
                    self._rev = rev
                    return refused
                sent, rev, copies = rev, None, copies + 1
                answer = await self._commit({**guards, self._slot: sent}, {**puts, self._slot: mark}, append, fence)
                if not isinstance(answer, CommitRefused):
                    self._rev = answer
                    return answer
                if answer.key != self._slot:
                    refused = answer
                    rev = sent if copies == 1 else None  # an earlier copy may be the reason, so read the slot
            raise self._outrun("this store's own mark")

        return await self._retrying(CALL_TIMEOUT, attempt)

    async def read(self, stream: str, after: int = 0, limit: int = 1000) -> list[Row]:
        """The rows after `after`, at most `limit`."""
        return await self._retrying(CALL_TIMEOUT, self._read, stream, max(after, 0), limit)

    async def trim(self, stream: str, upto: int) -> None:
        """Delete the rows up to `upto`, except those that were committed together with later ones."""
        await self._retrying(CALL_TIMEOUT, self._trim, stream, upto)

    async def drop(self, stream: str) -> None:
        """Delete a whole stream."""
        await self._retrying(CALL_TIMEOUT, self._drop, stream)

    async def watch(self, stream: str, after: int = 0) -> AsyncGenerator[Row]:
        """The rows after `after`, endlessly."""
        failures = 0
        while True:
            try:
                async with aclosing(self._new_rows(stream, after)) as news:
                    async for rows in news:
                        failures = 0
                        for row in rows:
                            after = row.seq
                            yield row
            except (Unclear, TimeoutError) as error:
                failures += 1
                if failures == WARN_AFTER:
                    _log.warning("the store %s does not answer, retrying: %s", self.where, error)
                await asyncio.sleep(POLL_INTERVAL)

    async def _new_rows(self, stream: str, after: int) -> AsyncGenerator[list[Row]]:
        """The rows after `after`, and what comes within about `WATCH_TIMEOUT` seconds. Then it is called again."""
        rows = await self._read(stream, after, BATCH)
        yield rows
        if len(rows) < BATCH:
            async with asyncio.timeout(WATCH_TIMEOUT + REQUEST_TIMEOUT):
                await self._wait_for_rows(stream, rows[-1].seq if rows else after)

    async def _wait_for_rows(self, stream: str, after: int) -> None:
        """Wait until there may be rows after `after`, or for about `WATCH_TIMEOUT` seconds. Without help of the server,
        this is the time until the next read."""
        await asyncio.sleep(POLL_INTERVAL)

    # leases

    async def acquire(self, name: str, owner: str, ttl: float) -> Lease | None:
        """Acquire the lease; None if another live process holds it."""
        return await self._retrying(CALL_TIMEOUT, self._acquire, name, owner, ttl)

    async def _acquire(self, name: str, owner: str, ttl: float) -> Lease | None:
        for _ in self._rounds():
            held = await self._held(name)
            if held is not None and held.owner != owner and not process_gone(held.owner):
                return None
            token = await self._take(name, owner, ttl, held)
            if token is not None:
                return Lease(name, owner, token, ttl)
        raise self._outrun(f"the lease {name!r}")

    async def renew(self, lease: Lease) -> bool:
        """Extend the lease by its ttl; False if it is no longer held."""
        return await self._retrying(CALL_TIMEOUT, self._renew, lease)

    async def release(self, lease: Lease) -> None:
        """Release the lease, if it is still held."""
        await self._retrying(CALL_TIMEOUT, self._release, lease)

    async def holder(self, name: str) -> str | None:
        """The owner of the lease; None if nobody holds it, or its process has ended."""
        held = await self._retrying(CALL_TIMEOUT, self._held, name)
        return None if held is None or process_gone(held.owner) else held.owner

    # to be implemented by backends

    @abstractmethod
    async def _connect(self) -> None:
        """Connect to a server, check whether it is suitable, and set `durability`."""

    @abstractmethod
    async def _disconnect(self) -> None:
        """Close the connections. May be called twice."""

    @abstractmethod
    async def _get(self, key: str) -> Value | None: ...

    async def _get_all(self, keys: Sequence[str]) -> list[Value | None]:
        """Reads up to `KEYS` keys one by one. A backend that can do so in one request overrides this."""
        return [await self._get(key) for key in keys]

    @abstractmethod
    async def _commit(
        self,
        guards: Mapping[str, int],
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        fence: Lease | None,
    ) -> int | CommitRefused: ...

    @abstractmethod
    async def _read(self, stream: str, after: int, limit: int) -> list[Row]: ...

    @abstractmethod
    async def _trim(self, stream: str, upto: int) -> None: ...

    async def _drop(self, stream: str) -> None:
        raise NotImplementedError

    @abstractmethod
    async def _held(self, name: str) -> ServerLease | None: ...

    @abstractmethod
    async def _take(self, name: str, owner: str, ttl: float, held: ServerLease | None) -> int | None:
        """Take the lease if it has not changed since `held` was read. Returns the new token, or None."""

    @abstractmethod
    async def _renew(self, lease: Lease) -> bool: ...

    @abstractmethod
    async def _release(self, lease: Lease) -> None: ...
