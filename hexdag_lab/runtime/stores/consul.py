"""`ConsulStore` uses Consul's key-value store. A commit is one request to `/v1/txn`.

- Guards are the operations `cas`, `check-index` and `check-not-exists`, and the fence is `check-session`. The first
  operation that fails tells why a commit is refused.
- Revisions are ModifyIndex. It does not change if the same entry is written again, so each put has random Flags.
- A log is stored as segments and a head, see `segments.py`. The segments are in folders of 128 rows, because Consul can
  read a folder, but not a range of keys.
- A lease is a key that a session has locked. Its token is the key's LockIndex, which grows with each lock. Sessions
  have no lock delay, because that only protects writes without a fence.
- A watch is a blocking query on the head. It is the only request whose URL has a key, and Consul 1.21.5 refuses many
  characters there, so streams have plain names.

Limits: a transaction has at most 64 operations (128 in newer releases) and 512 KiB, a quarter of which is lost to
base64. A session lives for at least 10 s, and Consul may end it up to twice as late as requested, so replacing a dead
leader takes longer than with other stores. A write is confirmed once a majority of the servers has logged it, and reads
are consistent.
"""

from __future__ import annotations

import base64
import re
import secrets
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple
from urllib.parse import quote

from hexdag_lab.core.base.errors import SchemaError, StoreUnavailable
from hexdag_lab.ports import CommitRefused, Durability, Lease, Limits, Row, Value

from .common import DIGITS, numbered, packed, unpacked
from .members import Members, Response
from .server import WATCH_TIMEOUT, Address, ServerLease, ServerStore, Unclear

LARGEST = 370_000  # bytes
FOLDER = 128  # rows
OPS = 60  # operations per transaction; older releases of Consul allow 64, newer ones 128
SHORTEST = 10  # seconds; by default, sessions cannot have a shorter time to live
HEAD = CommitRefused("head", "")
DENIED = "Permission denied"
WATCHABLE = re.compile(r"(?!.*\.\.)[\w,./=-]+", re.ASCII)  # keys that every version of Consul accepts in a URL


class Op(NamedTuple):
    """An operation of a transaction, and the refusal to return if it fails."""

    kv: dict[str, Any]
    otherwise: CommitRefused | None = None


class Head(NamedTuple):
    """A stream's name in keys, its last seq, and the revision of the entry that has it; 0 and 0 for a new stream."""

    name: str
    last: int = 0
    rev: int = 0


def plain(stream: str) -> str:
    """The name of a stream in keys: "run/x" is "run=2Fx"."""
    return re.sub(rb"[^\w-]", lambda found: b"=%02X" % ord(found[0]), stream.encode()).decode()


def _op(verb: str, key: str, otherwise: CommitRefused | None = None, **more: Any) -> Op:
    return Op({"Verb": verb, "Key": key, **more}, otherwise)


def _put(verb: str, key: str, data: bytes, otherwise: CommitRefused | None = None, **more: Any) -> Op:
    flags = secrets.randbits(48)
    return _op(verb, key, otherwise, Value=base64.b64encode(data).decode(), Flags=flags, **more)


def _data(entry: Mapping[str, Any]) -> bytes:
    return base64.b64decode(entry["Value"] or "")


class ConsulStore(ServerStore):
    """A store in one Consul datacenter: "consul://:token@host:8500,host:8500?lab=name"; "consuls" for TLS."""

    limits = Limits(LARGEST, LARGEST, OPS)

    def __init__(self, url: str) -> None:
        address = Address.of(url, 8500)
        super().__init__(f"{address.scheme}://{','.join(address.hosts)}", address.lab)
        self._hosts, self._tls = address.hosts, address.scheme == "consuls"
        self._token = {"X-Consul-Token": address.password} if address.password else {}
        self._members: Members | None = None
        self._heads: dict[str, Head] = {}  # as last known, by stream
        self._sessions: dict[tuple[str, int], str] = {}  # lease of this process -> session

    async def _connect(self) -> None:
        self._members = self._members or Members(self._hosts, self._tls, self._token)
        servers = (await self._ask("GET", "/v1/status/peers")).json()
        await self._get(self._slot)  # checks the permission
        self.durability = Durability(crash=True, power=True, failover=len(servers) >= 3)

    async def _disconnect(self) -> None:
        members, self._members = self._members, None
        if members is not None:
            await members.close()

    async def _ask(self, method: str, path: str, body: Any = None, fine: Sequence[int] = (200,)) -> Response:
        """Sends a request to Consul, and raises the fitting error unless its status is in `fine`."""
        if self._members is None:
            raise self._closed()
        response = await self._members.ask(method, path, body)
        if response.status in fine:
            return response
        said = response.text.strip()[:300]
        if response.status == 413 or "too large" in said or "too many operations" in said:
            raise SchemaError(f"the store {self.where} refuses: {said}; keep large values as blobs")
        if response.status in (401, 403) or "ACL not found" in said or DENIED in said:
            raise self._denied(said)
        if response.status >= 500 or response.status == 429:
            self._members.next()
            raise Unclear(f"{response.status} {said}")
        raise self._unavailable(f"answers {response.status} {said}", "is it Consul?")

    def _denied(self, said: str) -> StoreUnavailable:
        advice = "give a token that may read and write keys and sessions: consul://:token@host:8500"
        return self._unavailable(f"denies access: {said}", advice)

    async def _txn(self, ops: Sequence[Op]) -> list[dict[str, Any]] | CommitRefused:
        """The entries that the operations return, or the refusal of the first one that fails."""
        response = await self._ask("PUT", "/v1/txn?consistent", [{"KV": op.kv} for op in ops], fine=(200, 409))
        answer = response.json()
        if response.status == 200:
            entries: list[dict[str, Any]] = [result["KV"] for result in answer["Results"] or ()]
            return entries
        first = min(self._errors(response), key=lambda error: int(error["OpIndex"]))
        refused = ops[int(first["OpIndex"])].otherwise
        if refused is None:
            raise self._unavailable(f"refuses: {first['What']}", "see Consul's log")
        return refused

    def _errors(self, response: Response) -> list[dict[str, Any]]:
        """Why a transaction has failed: for each operation that does not hold, its number and a text."""
        errors: list[dict[str, Any]] = response.json()["Errors"]
        for error in errors:
            if DENIED in error["What"]:  # also a 409, but no other revision would help
                raise self._denied(error["What"])
        return errors

    async def _entry(self, key: str) -> dict[str, Any] | None:
        found = await self._txn([_op("get", key, HEAD)])
        if isinstance(found, CommitRefused):
            return None
        if not found:  # Consul leaves out what the token may not read
            raise self._denied(f"the token may not read the key {key!r}")
        return found[0]

    # values and rows

    async def _get(self, key: str) -> Value | None:
        entry = await self._entry(self._place("key", key))
        return None if entry is None else Value(_data(entry), entry["ModifyIndex"])

    async def _get_all(self, keys: Sequence[str]) -> list[Value | None]:
        """A transaction with missing keys fails, and names all of them. So the next one asks for the others."""
        there, entries = list(keys), dict[str, dict[str, Any]]()
        while there and not entries:
            gets = [{"KV": _op("get", self._place("key", key)).kv} for key in there]
            response = await self._ask("PUT", "/v1/txn?consistent", gets, fine=(200, 409))
            if response.status == 200:
                entries = {result["KV"]["Key"]: result["KV"] for result in response.json()["Results"] or ()}
                if len(entries) < len(there):  # Consul leaves out what the token may not read
                    raise self._denied("the token may not read some keys of the lab")
            else:
                missing = {int(error["OpIndex"]) for error in self._errors(response)}
                there = [key for number, key in enumerate(there) if number not in missing]
        found = [entries.get(self._place("key", key)) for key in keys]
        return [None if entry is None else Value(_data(entry), entry["ModifyIndex"]) for entry in found]

    async def _commit(
        self,
        guards: Mapping[str, int],
        puts: Mapping[str, bytes | None],
        append: Mapping[str, Sequence[bytes]],
        fence: Lease | None,
    ) -> int | CommitRefused:
        ops = []
        if fence is not None:
            gone = CommitRefused("fence", fence.name)
            session = await self._session(fence)
            if not session:
                return gone
            ops.append(_op("check-session", self._lease(fence.name), gone, Session=session))
        ops += self._guarded(guards, puts)
        ops += [self._written(key, data) for key, data in puts.items() if key not in guards]
        for _ in self._rounds():
            heads = {stream: self._heads.get(stream) or await self._head(stream) for stream in append}
            done = await self._txn([*ops, *self._rows(append, heads)])
            if not isinstance(done, CommitRefused):
                rev: int = max(entry["ModifyIndex"] for entry in done)
                for stream, head in heads.items():
                    self._heads[stream] = Head(head.name, head.last + len(append[stream]), rev)
                return rev
            if done.kind != HEAD.kind:
                return done
            self._heads.pop(done.key, None)  # another process has appended
        raise self._outrun(f"the streams {list(append)}")

    def _guarded(self, guards: Mapping[str, int], puts: Mapping[str, bytes | None]) -> list[Op]:
        """The operations for all guards. A guard and a put for the same key are combined."""
        ops = []
        for name, rev in guards.items():
            key, refused, data = self._place("key", name), CommitRefused("guard", name), puts.get(name)
            if data is not None:
                ops.append(_put("cas", key, data, refused, Index=rev))
                continue
            ops.append(_op("check-index", key, refused, Index=rev) if rev else _op("check-not-exists", key, refused))
            if name in puts:
                ops.append(_op("delete", key))
        return ops

    def _written(self, name: str, data: bytes | None) -> Op:
        key = self._place("key", name)
        return _op("delete", key) if data is None else _put("set", key, data)

    def _head_key(self, name: str) -> str:
        return f"{self._lab}head/{name}"

    def _folder(self, name: str, seq: int) -> str:
        return f"{self._lab}log/{name}/{numbered(seq // FOLDER)}"

    async def _head(self, stream: str) -> Head:
        """Where a stream is now. Earlier releases have named it as in a URL: "run%2Fx"."""
        for name in dict.fromkeys((plain(stream), quote(stream, safe=""))):
            entry = await self._entry(self._head_key(name))
            if entry is not None:
                head, known = Head(name, int(_data(entry)), entry["ModifyIndex"]), self._heads.get(stream)
                if known is None or known.rev < head.rev:  # a commit may have been faster
                    self._heads[stream] = head
                return head
        return Head(plain(stream))

    def _rows(self, append: Mapping[str, Sequence[bytes]], heads: Mapping[str, Head]) -> list[Op]:
        ops = []
        for stream, rows in append.items():
            name, seq, index = heads[stream]
            last = seq + len(rows)
            moved = CommitRefused(HEAD.kind, stream)
            ops.append(_put("cas", self._head_key(name), str(last).encode(), moved, Index=index))
            ops.append(_put("set", f"{self._folder(name, last)}/{numbered(last)}", packed(rows)))
        return ops

    async def _read(self, stream: str, after: int, limit: int) -> list[Row]:
        """Up to `limit` rows of a stream after the row `after`, read folder by folder."""
        name, last, _ = await self._head(stream)
        rows: list[Row] = []
        for number in range((after + 1) // FOLDER, last // FOLDER + 1):
            found = await self._txn([_op("get-tree", f"{self._folder(name, number * FOLDER)}/", HEAD)])
            for entry in found if not isinstance(found, CommitRefused) else ():
                end = int(entry["Key"].rpartition("/")[2])
                if end > after:
                    rows += [row for row in unpacked(end, _data(entry)) if row.seq > after]
            if len(rows) >= limit:
                break
        return rows[:limit]

    async def _trim(self, stream: str, upto: int) -> None:
        """Delete whole folders whose rows are all at or before `upto`, but never the last row.

        The folders before 0123 are those that begin with 00, 010, 011, 0120, 0121 or 0122."""
        name, last, _ = await self._head(stream)
        end = self._folder(name, max(min(upto, last - 1) + 1, 0))
        digits = range(len(end) - DIGITS, len(end))
        old = [_op("delete-tree", f"{end[:i]}{lower}") for i in digits for lower in range(int(end[i]))]
        for begin in range(0, len(old), OPS):
            await self._txn(old[begin : begin + OPS])

    async def _drop(self, stream: str) -> None:
        name = (await self._head(stream)).name
        await self._txn([_op("delete-tree", f"{self._lab}log/{name}/"), _op("delete", self._head_key(name))])
        self._heads.pop(stream, None)

    async def _wait_for_rows(self, stream: str, after: int) -> None:
        """Waits, with a blocking query, until the stream may have rows after `after`, or until that times out."""
        known = self._heads.get(stream)
        key = self._head_key(plain(stream) if known is None else known.name)
        if not WATCHABLE.fullmatch(key):
            return await super()._wait_for_rows(stream, after)
        found = await self._ask("GET", f"/v1/kv/{key}?consistent", fine=(200, 404))
        if found.status == 200 and int(_data(found.json()[0])) > after:
            return None
        index = max(int(found.headers["X-Consul-Index"]), 1)  # with 0, which some releases give, it would not wait
        wait = f"index={index}&wait={int(WATCH_TIMEOUT * 900)}ms"
        await self._ask("GET", f"/v1/kv/{key}?consistent&{wait}", fine=(200, 404))
        return None

    # leases

    async def _held(self, name: str) -> ServerLease | None:
        entry = await self._entry(self._lease(name))
        if entry is None or not entry.get("Session"):
            return None
        return ServerLease(_data(entry).decode(), entry["LockIndex"], entry["Session"])

    async def _session(self, lease: Lease) -> str:
        """The session that holds a lease; "" if it is no longer held."""
        known = self._sessions.get((lease.name, lease.token))
        if known is not None:
            return known
        held = await self._held(lease.name)
        return held.handle if held is not None and held.token == lease.token else ""

    async def _take(self, name: str, owner: str, ttl: float, held: ServerLease | None) -> int | None:
        """Locks the lease's key with a new session. Returns the fencing token, or None if someone else holds it."""
        session, key = await self._new_session(owner, ttl), self._lease(name)
        lock = _put("lock", key, owner.encode(), HEAD, Session=session)
        before = [] if held is None else [_put("unlock", key, b"", HEAD, Session=held.handle)]
        done = await self._txn([*before, lock])
        if isinstance(done, CommitRefused):
            await self._ask("PUT", f"/v1/session/destroy/{session}")
            return None
        token: int = done[-1]["LockIndex"]
        self._sessions = {lease: own for lease, own in self._sessions.items() if lease[0] != name}
        self._sessions[name, token] = session
        return token

    async def _new_session(self, owner: str, ttl: float) -> str:
        said: dict[str, Any] = {"Name": owner, "TTL": f"{ttl:g}s", "Behavior": "release", "LockDelay": "0s"}
        said |= {"Checks": [], "NodeChecks": []}  # only its time to live ends it
        response = await self._ask("PUT", "/v1/session/create", said, fine=(200, 400, 500))
        if response.status != 200 and "TTL" in response.text:
            said["TTL"] = f"{SHORTEST}s"
            response = await self._ask("PUT", "/v1/session/create", said)
        elif response.status != 200:
            raise Unclear(response.text)
        return str(response.json()["ID"])

    async def _renew(self, lease: Lease) -> bool:
        held = await self._held(lease.name)
        if held is None or held.token != lease.token:
            return False
        return (await self._ask("PUT", f"/v1/session/renew/{held.handle}", fine=(200, 404))).status == 200

    async def _release(self, lease: Lease) -> None:
        session = await self._session(lease)
        if session:
            self._sessions.pop((lease.name, lease.token), None)
            await self._ask("PUT", f"/v1/session/destroy/{session}")
