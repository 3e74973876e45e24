"""A journal has one writer at a time, on every store, also while nobody leads and while the lead changes hands."""

import asyncio
import secrets
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import LabInUse, SchemaError
from hexdag_lab.core.machine.events import CasesAdded
from hexdag_lab.ports import Lease, Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.audit import audited
from hexdag_lab.runtime.leader.brief_leads import briefly
from hexdag_lab.runtime.leader.leader_lease import LeaderLease, last_term, led, new_lead_name
from hexdag_lab.runtime.stores import store_of
from hexdag_lab.runtime.stores.memory import MemoryStore
from tests.runtime.kit import until
from tests.servers import KINDS

PATIENCE = 60.0
JOURNAL = store_schema.journal("desk")
PROTOCOL = {"durability", "limits", *(name for name in vars(Store) if not name.startswith("_"))}


@hx.node(each="tickets")
def solve(ticket):
    return ticket.upper()


class OwnStore:
    """A user's store, with nothing but the protocol. It can hold back one commit, as a busy machine may."""

    def __init__(self, inner):
        self._inner = inner
        self.leases = []
        self._stream = None
        self.is_holding, self.may_commit = threading.Event(), threading.Event()
        for name in PROTOCOL - {"commit", "acquire"}:
            setattr(self, name, getattr(inner, name))

    def hold_next_append(self, stream):
        self._stream = stream

    async def commit(self, guards={}, puts={}, append={}, fence=None):  # noqa: B006
        if self._stream in append:
            self._stream = None
            self.is_holding.set()
            await asyncio.to_thread(self.may_commit.wait, PATIENCE)
        return await self._inner.commit(guards, puts, append, fence)

    async def acquire(self, name, owner, ttl):
        lease = await self._inner.acquire(name, owner, ttl)
        if lease is not None and name == store_schema.LEADER:
            self.leases.append(lease)
        return lease


class Labs:
    """Opens labs on one store. Each has its own connection, as a process has."""

    def __init__(self, make_store):
        self._make_store = make_store

    def open(self, **options):
        return hx.Lab(pool="inline", store=OwnStore(self._make_store()), owner="dana", **options)

    def check(self, keys):
        """Each key was added once, the audit finds nothing, and the next leader works on all."""
        with self.open() as lab:
            desk = lab.queue("desk")
            assert dict(desk.wait(PATIENCE)["solve"]) == {key: key.upper() for key in keys}
            added = [case.key for event in desk.events() if isinstance(event, CasesAdded) for case in event.cases]
            assert sorted(added) == sorted(keys)
            assert in_store(lab, lambda store: audited(store, "desk")).findings == ()


@pytest.fixture(autouse=True)
def shared_key(monkeypatch, tmp_path):
    """A lab on a store object would have a key and blobs of its own."""
    monkeypatch.setattr("hexdag_lab.lab.connection.connect.home_of", lambda store: (tmp_path, None))


def store_in(lab):
    return lab._connection.store


def in_store(lab, work):
    return lab._connection.run(work(store_in(lab)))


def labs_on(kind, request, folder):
    url = f"sqlite:///{folder}/lab.db" if kind == "sqlite" else f"memory://{secrets.token_hex(8)}"
    if kind not in ("sqlite", "memory"):
        url = f"{request.getfixturevalue('server_url')(kind)}?lab={secrets.token_hex(8)}"
    labs = Labs(lambda: store_of(url))
    with labs.open() as lab:
        lab.queue("desk", hx.Dag.of(solve))
    return labs


@pytest.fixture(params=("memory", "sqlite", *KINDS))
def any_labs(request, tmp_path):
    return labs_on(request.param, request, tmp_path)


@pytest.fixture
def labs(request, tmp_path):
    return labs_on("memory", request, tmp_path)


def add(desk, key):
    return desk.add({key: key})


@contextmanager
def held_back(lab, stream, command):
    """Yields the future of a command, whose append to a stream waits until the end of the block."""
    store = store_in(lab)
    store.hold_next_append(stream)
    with ThreadPoolExecutor(1) as thread:
        answer = thread.submit(command)
        try:
            assert store.is_holding.wait(PATIENCE)
            yield answer
        finally:
            store.may_commit.set()


def test_a_late_append_does_nothing_after_another_writers_and_is_decided_again(any_labs):
    with any_labs.open(leader=False) as slow, any_labs.open(leader=False) as quick:
        with held_back(slow, JOURNAL, lambda: add(slow.open_run("desk"), "a")) as late:
            in_store(quick, lambda store: store.release(store_in(slow).leases[-1]))  # as if it had expired
            assert add(quick.open_run("desk"), "b") == ["b"]
        assert late.result() == ["a"]
    any_labs.check("ab")


@pytest.mark.slow
def test_fifty_threads_write_while_nobody_leads_and_each_gets_its_answer(any_labs):
    keys = [f"t{number}" for number in range(50)]
    with any_labs.open(leader=False) as one, any_labs.open(leader=False) as two, ThreadPoolExecutor(50) as threads:
        desks = [one.open_run("desk"), two.open_run("desk")] * 25
        assert list(threads.map(add, desks, keys)) == [[key] for key in keys]
    any_labs.check(keys)


@pytest.mark.slow
def test_a_leader_starts_amid_fifty_writers(any_labs):
    keys = [f"t{number}" for number in range(50)]
    with any_labs.open(leader=False) as web, ThreadPoolExecutor(50) as threads:
        answers = threads.map(add, [web.open_run("desk")] * 50, keys)
        until(lambda: store_in(web).leases)
        with any_labs.open(leader=True) as leader:
            leader.queue("desk")
            assert list(answers) == [[key] for key in keys]
    any_labs.check(keys)


def test_each_lead_has_a_name_of_its_own(labs):
    leases = []
    for _ in range(2):
        with labs.open() as leader:
            leases += store_in(leader).leases
    with labs.open(leader=False) as web:
        for key in "ab":
            add(web.open_run("desk"), key)
        leases += store_in(web).leases
    assert len({lease.owner for lease in leases}) == len(leases) == 4


def test_after_a_brief_lead_a_service_is_still_expected_back():
    async def scenario():
        store = MemoryStore()
        service = LeaderLease(store, new_lead_name(store_schema.SERVICE))
        await service.take()
        await service.give_back()
        for _ in range(2):
            async with briefly(store):
                assert not await led(store)
        assert (await last_term(store)).awaits_service

    asyncio.run(scenario())


def test_a_leader_waits_for_a_brief_lead_and_comes_before_the_next_one(labs):
    with labs.open(leader=False) as web, ThreadPoolExecutor(2) as threads:
        desk = web.open_run("desk")
        with held_back(web, JOURNAL, lambda: add(desk, "a")):
            starting = threads.submit(labs.open, leader=True)
            until(lambda: in_store(web, lambda store: store.holder(store_schema.NEXT_LEADER)))
            second = threads.submit(add, desk, "b")
        with starting.result(PATIENCE):
            assert second.result(PATIENCE) == ["b"]
        assert len(store_in(web).leases) == 1
    labs.check("ab")


def test_a_command_whose_leader_has_just_left_is_answered_without_one(labs):
    with labs.open() as leader, labs.open(leader=False) as web:
        leader.queue("desk")
        with held_back(web, store_schema.INBOX, lambda: add(web.open_run("desk"), "a")) as answer:
            leader.close()
        assert answer.result() == ["a"]
        assert not web.led
    labs.check("a")


def test_so_is_a_command_that_is_refused(labs):
    with labs.open() as leader, labs.open(leader=False) as web:
        leader.queue("desk")
        with held_back(web, store_schema.INBOX, lambda: web.open_run("desk").add({"a": "a"}, by="eve")) as answer:
            leader.close()
        with pytest.raises(hx.Refused, match="eve"):
            answer.result()


def test_adding_to_an_ended_queue_under_a_new_leader_is_refused_as_ended(labs):
    with labs.open() as leader:
        leader.queue("desk").cancel()
    with labs.open(), labs.open(leader=False) as web, pytest.raises(hx.Refused, match="has ended"):
        add(web.open_run("desk"), "a")


class LeaseForAll(MemoryStore):
    """Its leases exclude nobody, and its leaders' marks are never seen. Only the guard of a journal is left."""

    async def acquire(self, name, owner, ttl):
        return Lease(name, owner, 1, ttl)

    async def renew(self, lease):
        return True

    def _refusal(self, guards, fence):
        return super()._refusal({key: rev for key, rev in guards.items() if key != store_schema.LED}, None)


@pytest.fixture
def careless_labs():
    store = LeaseForAll()
    return Labs(lambda: store)


def test_a_leader_stops_rather_than_append_to_a_journal_that_has_changed(careless_labs):
    with careless_labs.open() as leader, careless_labs.open(leader=False) as web:
        desk = leader.queue("desk", hx.Dag.of(solve))
        desk.pause()
        add(web.open_run("desk"), "a")
        with pytest.raises(LabInUse, match="another writer has changed run desk"):
            add(desk, "b")
    with careless_labs.open() as leader:
        leader.queue("desk").resume()
    careless_labs.check("a")


def test_a_run_is_not_started_over_one_that_has_just_appeared_and_the_leader_goes_on(careless_labs):
    graph = hx.Dag.of(solve)
    with careless_labs.open() as slow, careless_labs.open() as quick:
        start = lambda: slow.start(graph, {"tickets": ["a"]}, run_id="desk")  # noqa: E731
        with held_back(slow, JOURNAL, start) as late:
            quick.start(graph, {"tickets": ["b"]}, run_id="desk").wait(PATIENCE)
        with pytest.raises(SchemaError, match="run desk already exists"):
            late.result()
        assert list(slow.start(graph, {"tickets": ["c"]}).wait(PATIENCE)["solve"]) == ["C"]
        assert in_store(slow, lambda store: audited(store, "desk")).findings == ()
