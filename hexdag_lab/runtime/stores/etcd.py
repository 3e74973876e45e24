"""`EtcdStore` uses an etcd cluster through the JSON gateway of its members. A commit is one transaction.

- Guards and the fence are comparisons in the transaction. If one fails, the else-branch reads the compared keys, so the
  same request also tells why a commit is refused.
- Revisions are those of etcd.
- A log is stored as segments and a head, see `segments.py`. If only the head has changed, the append is sent again.
- A lease is a key with an etcd lease. Its token is the revision of the transaction that acquired it.
- A watch brings the new rows. It starts at the revision after the last read, so none is missed. If that revision is
  compacted, or the watch breaks, the watcher reads the stream again.

A write is confirmed once a majority of the members has synced it to disk. It survives a crash, a power cut and, with
three or more members, the loss of one of them. Reads are linearizable.
"""

from __future__ import annotations

import asyncio
import base64
import json
import logging
import math
from collections.abc import AsyncGenerator, Mapping, Sequence
from typing import Any, NoReturn

from hexdag_lab.core.base.errors import SchemaError, StoreUnavailable
from hexdag_lab.ports import CommitRefused, Durability, Lease, Limits, Row, Value

from .common import folder, numbered, packed, unpacked
from .members import Members, Response
from .server import BATCH, POLL_INTERVAL, WATCH_TIMEOUT, Address, ServerLease, ServerStore, Unclear

LARGEST = 1_400_000  # bytes; by default, etcd accepts requests up to 1.5 MiB
#: releases that can lose or damage saved data when they are killed: as a single member, under load, while defragmenting
UNSAFE = (*(f"3.4.{patch}" for patch in range(22)), *(f"3.5.{patch}" for patch in range(6)))
PAGE = 100  # segments per request
UNSURE = {1, 2, 4, 10, 13, 14}  # gRPC codes after which the request may have been executed, or can be retried
RENEW = ("invalid auth token", "revision of auth store is old", "user name is empty")  # errors that a new token solves
_log = logging.getLogger(__name__)

ADVICE = (
    ("database space exceeded", "compact and defragment it, then disarm the alarm: no committed data is lost"),
    ("permission denied", "let this user read and write the keys of the lab"),
    ("authentication is not enabled", "leave out user and password: etcd://host:2379"),
    ("authentication", "give the right user and password: etcd://user:password@host:2379"),
    ("user name", "give user and password: etcd://user:password@host:2379"),
)


class Expired(Unclear):
    """The server does not accept the token any more, and has not executed the request."""


def _text(data: bytes | str) -> str:
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def _rev(entry: Mapping[str, Any] | None) -> int:
    return 0 if entry is None else int(entry["mod_revision"])


def _data(entry: Mapping[str, Any]) -> bytes:
    return base64.b64decode(entry.get("value", ""))


class EtcdStore(ServerStore):
    """A store in one etcd cluster: "etcd://user:password@host:2379,host:2379,host:2379?lab=name"; "etcds" for TLS."""

    limits = Limits(LARGEST, LARGEST, 120)

    def __init__(self, url: str) -> None:
        address = Address.of(url, 2379)
        super().__init__(f"{address.scheme}://{','.join(address.hosts)}", address.lab)
        self._address = address
        self._members: Members | None = None
        self._token: dict[str, str] = {}
        self._login_lock = asyncio.Lock()
        self._heads: dict[str, tuple[int, int]] = {}  # stream -> last known seq, and its revision

    async def _connect(self) -> None:
        self._members = self._members or Members(self._address.hosts, self._address.scheme == "etcds")
        version = self._json(await self._members.ask("GET", "/version")).get("etcdserver", "?")
        if version in UNSAFE:
            text = "etcd %s (%s) can lose or damage saved data when it is killed; use 3.4.22, 3.5.6 or later"
            _log.warning(text, version, self.where)
        self._login_lock = asyncio.Lock()
        if self._address.user:
            await self._log_in(self._token)
        voters = await self._voters()
        await self._get(self._slot)  # checks the permission
        self.durability = Durability(crash=True, power=True, failover=voters >= 3)

    async def _voters(self) -> int:
        """The number of voting members. In 3.5.28 and 3.6.9 only root may list them, so count those of the URL."""
        try:
            members = (await self._post("/cluster/member/list", {})).get("members", ())
        except StoreUnavailable:
            return len(self._address.hosts)
        return sum(not member.get("isLearner") for member in members)

    async def _disconnect(self) -> None:
        members, self._members = self._members, None
        if members is not None:
            await members.close()

    async def _log_in(self, old: Mapping[str, str]) -> None:
        """Replace an old token, unless another request has done it. All others continue with the old one meanwhile."""
        said = {"name": self._address.user, "password": self._address.password}
        async with self._login_lock:
            if self._token is old:
                self._token = {"Authorization": (await self._call("/auth/authenticate", said, {}))["token"]}

    async def _post(self, path: str, body: Any) -> dict[str, Any]:
        token = self._token
        try:
            return await self._call(path, body, token)
        except Expired:
            await self._log_in(token)
            raise

    async def _call(self, path: str, body: Any, token: Mapping[str, str]) -> dict[str, Any]:
        if self._members is None:
            raise self._closed()
        response = await self._members.ask("POST", f"/v3{path}", body, token)
        answer = self._json(response)
        if response.status != 200:
            self._refused(answer)
        result: dict[str, Any] = answer.get("result", answer)
        return result

    def _json(self, response: Response) -> dict[str, Any]:
        try:
            return dict(response.json())
        except ValueError, TypeError:
            no_gateway = response.status == 404 and response.path.startswith("/v3/")
            advice = "start it with --enable-grpc-gateway" if no_gateway else "is it etcd 3.4 or later?"
            raise self._unavailable(f"answers {response.status} without JSON", advice) from None

    def _refused(self, answer: Mapping[str, Any]) -> NoReturn:
        """Raises the exception that fits an error answer of etcd. `Unclear` means that a retry may help."""
        code, message = int(answer.get("code", 2)), str(answer.get("message") or answer.get("error"))
        if self._address.user and any(part in message for part in RENEW):
            raise Expired(message)
        if "too large" in message or "larger than max" in message:
            raise SchemaError(f"the store {self.where} refuses: {message}; keep large values as blobs")
        advice = next((advice for part, advice in ADVICE if part in message), None)
        if advice is None and (code in UNSURE or "too many requests" in message or "for learner" in message):
            if self._members is not None:
                self._members.next()
            raise Unclear(message)
        raise self._unavailable(f"refuses: {message}", advice or "see etcd's log")

    # the keys of a lab

    def _kv(self, key: str) -> str:
        return _text(self._place("key", key))

    def _head(self, stream: str) -> str:
        return _text(f"{self._lab}head/{stream}")

    def _lease(self, name: str) -> str:
        return _text(self._place("lease", name))

    def _segment(self, stream: str, last: int) -> str:
        return _text(f"{self._lab}{folder(stream)}{numbered(last)}")

    async def _entry(self, key: str) -> dict[str, Any] | None:
        found = (await self._post("/kv/range", {"key": key})).get("kvs")
        return found[0] if found else None

    # values and rows

    async def _get(self, key: str) -> Value | None:
        entry = await self._entry(self._kv(key))
        return None if entry is None else Value(_data(entry), _rev(entry))

    async def _get_all(self, keys: Sequence[str]) -> list[Value | None]:
        answer = await self._txn([], [{"request_range": {"key": self._kv(key)}} for key in keys])
        found = [(part["response_range"].get("kvs") or [None])[0] for part in answer["responses"]]
        return [None if entry is None else Value(_data(entry), _rev(entry)) for entry in found]

    async def _commit(
        self,
        guards: Mapping[str, int],
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        fence: Lease | None,
    ) -> int | CommitRefused:
        expected = [] if fence is None else [(self._lease(fence.name), fence.token, CommitRefused("fence", fence.name))]
        expected += [(self._kv(key), rev, CommitRefused("guard", key)) for key, rev in guards.items()]
        writes = [
            {"request_delete_range": {"key": self._kv(key)}}
            if data is None
            else {"request_put": {"key": self._kv(key), "value": _text(data)}}
            for key, data in puts.items()
        ]
        for _ in self._rounds():
            heads = {stream: self._heads.get(stream, (0, 0)) for stream in append}
            asked = [(key, rev) for key, rev, _ in expected] + [(self._head(s), rev) for s, (_, rev) in heads.items()]
            answer = await self._txn(asked, writes + self._rows(append, heads))
            if answer.get("succeeded"):
                rev = int(answer["header"]["revision"])
                self._heads |= {stream: (last + len(append[stream]), rev) for stream, (last, _) in heads.items()}
                return rev
            found = [(part["response_range"].get("kvs") or [None])[0] for part in answer["responses"]]
            for (_, rev, refused), entry in zip(expected, found, strict=False):
                if _rev(entry) != rev:
                    return refused
            for stream, entry in zip(append, found[len(expected) :], strict=True):  # another process has appended
                self._heads[stream] = (0, 0) if entry is None else (int(_data(entry)), _rev(entry))
        raise self._outrun(f"the streams {list(append)}")

    def _rows(self, append: Mapping[str, Sequence[bytes]], heads: Mapping[str, tuple[int, int]]) -> list[Any]:
        puts = []
        for stream, rows in append.items():
            last = heads[stream][0] + len(rows)
            puts.append({"request_put": {"key": self._segment(stream, last), "value": _text(packed(rows))}})
            puts.append({"request_put": {"key": self._head(stream), "value": _text(str(last))}})
        return puts

    async def _txn(self, expected: Sequence[tuple[str, int]], writes: Sequence[Any]) -> dict[str, Any]:
        """Do all writes if each key has the expected revision. Otherwise the response has the current keys."""
        compare = [{"key": key, "target": "MOD", "mod_revision": str(rev)} for key, rev in expected]
        look = [{"request_range": {"key": key}} for key, _ in expected]
        return await self._post("/kv/txn", {"compare": compare, "success": list(writes), "failure": look})

    async def _read(self, stream: str, after: int, limit: int) -> list[Row]:
        return (await self._rows_at(stream, after, limit))[0]

    async def _rows_at(self, stream: str, after: int, limit: int) -> tuple[list[Row], int]:
        """The rows after `after`, and a revision: they have all rows that were committed up to it."""
        rows, revision = list[Row](), 0
        while len(rows) < limit:
            place = self._place_of_rows(stream, after + 1)
            found = await self._post("/kv/range", {**place, "limit": str(min(limit, PAGE))})
            revision = revision or int(found["header"]["revision"])
            for entry in found.get("kvs", ()):
                rows += self._unpacked(entry, after)
            if not found.get("more"):
                break
            after = rows[-1].seq
        return rows[:limit], revision

    def _place_of_rows(self, stream: str, first: int) -> dict[str, str]:
        """The keys of the segments from row `first` on."""
        end = _text(f"{self._lab}{folder(stream)}:")  # ":" is above "9"
        return {"key": self._segment(stream, first), "range_end": end}

    def _unpacked(self, entry: Mapping[str, Any], after: int) -> list[Row]:
        last = int(base64.b64decode(entry["key"]).rpartition(b"/")[2])
        return [row for row in unpacked(last, _data(entry)) if row.seq > after] if last > after else []

    async def _trim(self, stream: str, upto: int) -> None:
        head = await self._entry(self._head(stream))
        upto = min(upto, 0 if head is None else int(_data(head)) - 1)
        begin, end = self._segment(stream, 0), self._segment(stream, max(upto, 0) + 1)
        await self._post("/kv/deleterange", {"key": begin, "range_end": end})

    async def _drop(self, stream: str) -> None:
        places = (self._place_of_rows(stream, 0), {"key": self._head(stream)})
        await self._txn([], [{"request_delete_range": place} for place in places])
        self._heads.pop(stream, None)

    async def _new_rows(self, stream: str, after: int) -> AsyncGenerator[list[Row]]:
        """Yields the stored rows after `after`, then new ones from an etcd watch, until that is idle or breaks."""
        rows, revision = await self._rows_at(stream, after, BATCH)
        yield rows
        if len(rows) == BATCH or self._members is None:
            return
        after = rows[-1].seq if rows else after
        watch = {"create_request": {**self._place_of_rows(stream, after + 1), "start_revision": str(revision + 1)}}
        async with self._members.stream("/v3/watch", watch, self._token) as lines:
            while True:
                try:
                    async with asyncio.timeout(WATCH_TIMEOUT):
                        said = json.loads(await anext(lines, b"{}")).get("result", {})
                except TimeoutError:
                    return  # the next read shows whether this member still answers
                except ValueError:  # a proxy answers
                    break
                if said.get("canceled") or not (said.get("created") or said.get("events")):
                    break  # `revision` was compacted, or a read will say what is wrong
                for event in said.get("events", ()):
                    if event.get("type") != "DELETE" and (rows := self._unpacked(event["kv"], after)):
                        after = rows[-1].seq
                        yield rows
        await asyncio.sleep(POLL_INTERVAL)

    # leases

    async def _held(self, name: str) -> ServerLease | None:
        entry = await self._entry(self._lease(name))
        return None if entry is None else ServerLease(_data(entry).decode(), _rev(entry), entry.get("lease", "0"))

    async def _take(self, name: str, owner: str, ttl: float, held: ServerLease | None) -> int | None:
        granted = await self._post("/lease/grant", {"TTL": str(math.ceil(ttl))})
        key, seen = self._lease(name), 0 if held is None else held.token
        write = {"request_put": {"key": key, "value": _text(owner), "lease": granted["ID"]}}
        answer = await self._txn([(key, seen)], [write])
        return int(answer["header"]["revision"]) if answer.get("succeeded") else None

    async def _renew(self, lease: Lease) -> bool:
        held = await self._held(lease.name)
        if held is None or held.token != lease.token:
            return False
        return int((await self._post("/lease/keepalive", {"ID": held.handle})).get("TTL", 0)) > 0

    async def _release(self, lease: Lease) -> None:
        key = self._lease(lease.name)
        await self._txn([(key, lease.token)], [{"request_delete_range": {"key": key}}])
