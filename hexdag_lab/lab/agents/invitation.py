"""Invitations: an agent of JupyterLab's chat, or a coding assistant, gets its own seat, token and limits.

The invitation is in the lab's store, so it outlives kernels and labs. The program with the agent starts `hexdag-lab
mcp` for it. That process reads the token from a file beside the lab's key, and checks before each call whether the
invitation is still valid. If the store has a password, its URL is in a second private file, because people commit
settings files, and everybody can read a command line.
"""

from __future__ import annotations

import json
import secrets
import sys
import time
import warnings
from collections.abc import Callable, Iterable
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

from hexdag_lab.agents import Agent
from hexdag_lab.agents.assistants import hosts
from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import HexdagError, NotAllowed, Refused, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.base.urls import without_password
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.votes.agent import EXECUTOR, Caps, Role, RoleName
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.connection.paths import home_of
from hexdag_lab.lab.run_index import checked_id, run_rows
from hexdag_lab.ports import CommitRefused, Store
from hexdag_lab.runtime.agents.stored_catalog import pack_catalog, unpack_catalog
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.hmac_key import HmacKey, make_secret, secret_of

from .seats import seat_of

LIMITS = Caps(proposals=100, nodes=20, depth=10)  #: of an agent that is invited without others


@record
class Invited:
    """An invitation in the store. `token`: the SHA-256 of its token; empty once it was withdrawn."""

    agent: str
    role: str
    token: str
    by: str
    at: float
    caps: Caps = LIMITS
    rows: bool = False

    @property
    def seat(self) -> Agent:
        """The agent that sits there. Those with one first name, as claude and claude-code, err alike: one family."""
        family = self.agent.partition("-")[0]
        return Agent(self.agent, Role(self.role), family=family, capabilities={"llm"}, caps=self.caps)


class Invitation:
    """An agent's invitation to a lab. `Lab.invite` returns it.

    Attributes:
        agent: The name of the invited agent.
    """

    def __init__(self, connection: Connection, agent: str, files: list[tuple[str, Path]]) -> None:
        self._connection, self.agent, self._files = connection, agent, files

    @property
    def command(self) -> list[str]:
        """The command that starts the agent's MCP server, for a program that is not in the list of known ones."""
        return command_of(self._connection, self.agent)

    def withdraw(self) -> None:
        """Remove the agent's seats, even while it works, and remove the lab and its skill from its settings.

        Its open proposals are withdrawn, and no vote waits for it any longer.
        """
        withdraw(self._connection, self.agent)
        for host, folder in self._files:
            hosts.removed(host, folder, self.agent, self._connection.address).write()

    def __repr__(self) -> str:
        return f"<Invitation of {self.agent} to {without_password(self._connection.address)}>"


def invite(connection: Connection, agent: str, role: RoleName, caps: Caps | None, rows: bool) -> None:
    """Give an agent a seat and a token. Raises `Refused` for a lab that no other process can open, and for a name that
    is already taken."""
    path = _token_file(connection, checked_id(agent, "the name of an agent"))
    if agent in (EXECUTOR, connection.owner) or (agent in connection.agents and connection.agents[agent].human):
        raise _taken(agent)
    if not path.exists():  # an agent that is invited again keeps its token
        make_secret(path, f"the token of {agent}")
    Agent(agent, role)  # raises for an unknown role
    try:
        share_catalog(connection)
    except SchemaError as error:
        warnings.warn(f"{agent} cannot use the catalog: {error}", stacklevel=3)
    made = Invited(agent, role, _digest(path, agent), connection.owner.id, time.time(), caps or LIMITS, rows)
    _keep_password(connection, agent, connection.address)
    connection.in_store(lambda store: _changed(store, connection.shipping.key, lambda found: {**found, agent: made}))
    seat_guests(connection, connection.held.unfinished())


def withdraw(connection: Connection, agent: str) -> None:
    """Take an invitation back; from now on every call of the agent is refused."""

    def without(found: dict[str, Invited]) -> dict[str, Invited]:
        old = found.get(agent)
        if old is None:
            raise Refused(f"{agent} is not invited", rule="not-invited", fix="lab.invite(…) invites an agent")
        return {**found, agent: Invited(agent, old.role, "", connection.owner.id, time.time(), old.caps, old.rows)}

    connection.in_store(lambda store: _changed(store, connection.shipping.key, without))
    _token_file(connection, agent).unlink(missing_ok=True)
    _keep_password(connection, agent, "")
    led = [row.id for row in connection.run(run_rows(connection.store, None)) if row.led]
    seat_guests(connection, {*connection.held.unfinished(), *led})  # other runs follow when they are attached


def seat_guests(connection: Connection, run_ids: Iterable[str] = ()) -> None:
    """Read the invitations, and give or take the seats of invited agents in these runs.

    Errors are ignored, because an invited agent is checked and seated at each of its own calls."""
    with suppress(HexdagError, OSError):
        guests = {name: found for name, found in invited(connection).items() if name not in connection.agents}
        connection.guests = {name: found.seat for name, found in guests.items() if found.token}
        for run_id in run_ids if guests else ():
            with suppress(HexdagError):
                _seat_in(connection, run_id, guests)


def _seat_in(connection: Connection, run_id: str, guests: dict[str, Invited]) -> None:
    """Make the invited guests members of a run, and remove those whose token was withdrawn."""
    state = connection.read(run_id)
    for name, found in guests.items() if not state.finished else ():
        seat = state.seats.get(name)
        if seat is not None and (seat.human or "llm" not in seat.capabilities or seat.votes or seat.hooks):
            continue  # a program has added an agent of the same name
        if found.token and seat != (wanted := seat_of(found.seat, connection.shipping, connection.keys)):
            connection.command(run_id, ms.Join(time.time(), wanted))
        elif not found.token and seat is not None:
            connection.command(run_id, ms.Leave(time.time(), name, found.by))


def invited(connection: Connection) -> dict[str, Invited]:
    """All invitations to a lab by agent, also those that were taken back."""
    return connection.in_store(lambda store: _invited(store, connection.shipping.key))


def command_of(connection: Connection, agent: str) -> list[str]:
    """The command that starts the MCP server of an invited agent, from any directory."""
    store, folder = without_password(connection.address), str(_token_file(connection, agent).parents[2])
    return [sys.executable, "-m", "hexdag_lab", "--store", store, "mcp", "--agent", agent, "--directory", folder]


def with_password(store: str, agent: str) -> str:
    """Return the full URL of the store in an agent's command. Call it in the directory that the command names.

    Raises:
        NotAllowed: If the invitation was taken back, and the password with it.
    """
    if store.startswith("memory:") or not (file := _password_file(home_of(store)[0] / "keys", store, agent)).exists():
        return store
    if url := file.read_text("utf-8"):
        return url
    text = f"the invitation of {agent} was revoked"
    raise NotAllowed(text, rule="not-invited", fix=f"lab.invite({agent!r}) creates a new one")


class Guest:
    """An invited agent in the process that serves it."""

    def __init__(self, connection: Connection, agent: str) -> None:
        self._connection, self._agent = connection, agent
        self._token = _digest(_token_file(connection, agent), agent)

    @classmethod
    def of(cls, connection: Connection, agent: str) -> Guest | None:
        """The guest of that name; None if the agent was never invited, but added by a program. Raises `NotAllowed`."""
        found = invited(connection).get(agent)
        if found is None:
            return None
        if not found.token:
            raise _taken_back(found)
        return cls(connection, agent)

    @property
    def rows(self) -> bool:
        """Whether it may see rows of tables."""
        return self._now().rows

    def admit(self) -> None:
        """Raise `NotAllowed` if its invitation was taken back."""
        self._now()

    def join(self, run_id: str) -> None:
        """Take its seat in a run that does not have it yet, for example one that started after the invitation."""
        seat = self._connection.feed(run_id).state.seats.get(self._agent)
        if seat is not None and seat.human:  # the name of a person is no name for an agent
            raise _taken(self._agent)
        if seat is None:
            seat = seat_of(self._now().seat, self._connection.shipping, self._connection.keys)
            self._connection.command(run_id, ms.Join(time.time(), seat))

    def _now(self) -> Invited:
        found = invited(self._connection)[self._agent]
        if not secrets.compare_digest(found.token, self._token):
            raise _taken_back(found)
        return found


def _taken(agent: str) -> NotAllowed:
    text = f"{agent} is already an agent of this lab, so nobody can be invited under that name"
    return NotAllowed(text, rule="name-taken", fix='choose another name, as in lab.invite("claude")')


def _taken_back(found: Invited) -> NotAllowed:
    text = f"the invitation of {found.agent} was revoked by {found.by}"
    return NotAllowed(text, rule="not-invited", fix=f"ask {found.by}: lab.invite({found.agent!r}) creates a new one")


def _token_file(connection: Connection, agent: str) -> Path:
    key = connection.keys.path(agent)
    if key is None or not connection.address:
        text = "other processes cannot open a lab in memory, so external agents cannot be invited"
        raise Refused(text, rule="in-memory", fix='hx.Lab(store="sqlite:///…"), or serve it while the lab is open: '
                      f"hexdag_lab.mcp.served(connection, {agent!r})")  # fmt: skip
    return key.with_suffix(".token")


def _password_file(keys: Path, store: str, agent: str) -> Path:
    """The path of the password file for one store and agent, since all labs on servers share the folder."""
    return keys / f"{sha256(f'{agent} {store}'.encode()).hexdigest()[:16]}.store"


def _keep_password(connection: Connection, agent: str, url: str) -> None:
    """Write the URL for `with_password`, or "" for an invitation that is taken back."""
    shown = without_password(connection.address)
    file = _password_file(_token_file(connection, agent).parent, shown, agent)
    if shown == connection.address:
        file.unlink(missing_ok=True)
    elif url or file.exists():
        file.touch(0o600)
        file.chmod(0o600)
        file.write_text(url, "utf-8")


def _digest(path: Path, agent: str) -> str:
    return sha256(secret_of(path, f"the token of {agent}")).hexdigest()


# -- in the store


async def _invited(store: Store, hmac_key: HmacKey) -> dict[str, Invited]:
    value = await store.get(store_schema.INVITED)
    if value is None:
        return {}
    outer = json.loads(value.data)
    if not hmac_key.good(str(outer["mac"]), "invited", str(outer["body"])):
        text = "the invitations in this store are not signed with the lab's key, so they are ignored"
        raise NotAllowed(text, rule="unsigned", fix="invite the agents again, in a process that can read the key")
    return dict(loads(outer["body"]))


async def _changed(store: Store, hmac_key: HmacKey, change: Callable[[dict[str, Invited]], dict[str, Invited]]) -> None:
    for _ in range(10):
        value = await store.get(store_schema.INVITED)
        body = dumps(FrozenDict(change(await _invited(store, hmac_key)))).decode()
        data = json.dumps({"mac": hmac_key.mac("invited", body), "body": body}).encode()
        guards = {store_schema.INVITED: 0 if value is None else value.rev}
        if not isinstance(await store.commit(guards, {store_schema.INVITED: data}), CommitRefused):
            return
    raise HexdagError("another process is inviting agents to this lab at the same time; try again")


# -- The lab's catalog in its store, for the processes that serve invited assistants. It is code, so it is signed.


def share_catalog(connection: Connection) -> None:
    """Store this process's catalog, if it has one. Raises `SchemaError` if it cannot be pickled or is too large."""
    if not (connection.catalog and connection.address):
        return
    data = pack_catalog(connection.catalog, connection.shipping.key)

    async def write(store: Store) -> None:
        if len(data) > store.limits.value:
            text = f"the catalog takes {len(data):,} bytes, and this store allows {store.limits.value:,}"
            raise SchemaError(f"{text}; load data inside its functions")
        await store.commit({}, {store_schema.CATALOG: data})

    connection.in_store(write)


def shared_catalog(connection: Connection) -> Catalog:
    """Return this process's catalog, or else the stored one. Raises `NotAllowed` if that is not signed."""
    if connection.catalog or not connection.address:
        return connection.catalog
    value = connection.in_store(lambda store: store.get(store_schema.CATALOG))
    if value is None:
        return connection.catalog
    return unpack_catalog(value.data, connection.shipping.key)
