"""Polls leave a few bytes of journal, and one copy of the latest result."""

from __future__ import annotations

import gc
import math
import time
from dataclasses import replace
from datetime import date
from importlib import import_module
from pathlib import Path
from random import Random
from uuid import UUID

import pytest

import hexdag_lab as hx
from hexdag_lab.cli import main
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.queues.listing import listed_count, listed_keys, listing_of
from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.ports import Row
from hexdag_lab.runtime.journal.blob_collection import names_in_journal
from hexdag_lab.runtime.journal.compaction import Compaction
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.journal.missing_blobs import missing_blobs
from hexdag_lab.runtime.publish.cases import CaseList
from hexdag_lab.worker.queues import collection, walker
from hexdag_lab.worker.queues.case import HeldCase
from hexdag_lab.worker.reporter.attempt_calls import AttemptCalls
from tests.queues.walking import ME, PATIENCE
from tests.runtime.kit import until


@hx.node
def tickets(size):
    found = {f"T{n}": {"text": Random(n).randbytes(size).hex(), "amount": n} for n in (3, 1, 2)}
    found["T1"]["viewed"] = time.time_ns()
    return found


@hx.node(each="tickets")
def solve(ticket):
    return ticket["amount"]


def open_desk(lab, size=500):
    desk = lab.queue("desk", hx.Dag.of(tickets, solve), inputs={"size": size})
    desk.wait(PATIENCE)
    return desk


def poll(desk, times):
    for _ in range(times):
        desk.poll()
        desk.wait(PATIENCE)


def blobs_in(home: Path) -> set[str]:
    return {path.name for path in home.glob("blobs/??/*")}


@pytest.fixture
def store(tmp_path):
    return f"sqlite:///{tmp_path}/lab.db"


@pytest.mark.parametrize("size", [500, 50_000])
def test_polls_store_one_copy_of_their_tickets(store, tmp_path, size):
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = open_desk(lab, size)
        poll(desk, 1)
        blobs, seq = blobs_in(tmp_path), desk.seq
        poll(desk, 3)
        until(lambda: len(blobs_in(tmp_path) - blobs) == 1)
        polled = desk.result("tickets")
        assert sum(len(dumps(event)) for event in desk.events(seq)) < 3 * 1500
        assert [key for key, case in desk.cases.items() if case.is_flagged] == ["T1"]
        assert desk.view.result_preview("tickets").text == "3 cases"
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = lab.queue("desk")
        desk.add({"other": {"amount": 0}})
        listed = desk.wait(PATIENCE)["tickets"]
        assert list(listed.items()) == list(polled.items())


@pytest.mark.parametrize("numbers", [[], [0], [7, 8, 9, 20], [5, 4, 3, 0, 1], list(range(3000))])
def test_a_listing_has_its_keys_in_order(numbers):
    queue = QueueState(None).with_arrivals(map(str, range(3000)))
    assert listed_keys(queue, listing_of(numbers)) == list(map(str, numbers))


def test_a_listing_of_many_scattered_cases_has_only_their_count():
    listing = listing_of(Random(0).sample(range(30_000), 2000))
    assert (listed_count(listing), listed_keys(QueueState(None), listing)) == (2000, None)


def test_a_listing_of_many_shuffled_cases_has_them_in_the_order_of_their_arrival():
    numbers = Random(0).sample(range(3000), 2000)
    queue = QueueState(None).with_arrivals(map(str, range(3000)))
    assert listed_keys(queue, listing_of(numbers)) == list(map(str, sorted(numbers)))


@hx.node
def open_tickets():
    return {"T1": 1, "T2": 2}


@hx.node(each="open_tickets")
def double(amount):
    return 2 * amount


def without_copies(monkeypatch):
    """Polls as release 0.9 has stored them."""
    monkeypatch.setattr(import_module("hexdag_lab.worker.execute"), "_store_copy", lambda *_: "")


def desk_of(lab, listed):
    @hx.node(name="open_tickets")
    def source():
        return listed

    return lab.queue("desk", hx.Dag.of(source, double), every=3600)


@pytest.mark.parametrize("keys", [(2, -1), ("2", "007"), (("T", 2), ("T", 1)), (date(2027, 1, 4), UUID(int=7), 3.0)])
def test_a_sources_result_has_its_own_keys(store, keys):
    listed = dict.fromkeys(keys, 10)
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        assert repr(desk_of(lab, listed).wait(PATIENCE)["open_tickets"]) == repr(listed)


@pytest.mark.parametrize("listed", [{2: 20, -1: 10}, {"2": 20, "007": 10}])
def test_a_listing_without_a_copy_is_rebuilt_from_its_cases(store, listed, monkeypatch):
    without_copies(monkeypatch)
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk_of(lab, listed).wait(PATIENCE)
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        assert lab.queue("desk").wait(PATIENCE)["open_tickets"] == listed


@pytest.mark.parametrize("options", [{"pool": "inline"}, pytest.param({"workers": 1}, marks=pytest.mark.dask)])
def test_a_sources_result_has_the_edit_of_a_case_that_is_done(store, monkeypatch, options):
    monkeypatch.setattr("hexdag_lab.lab.results.MAX_EAGER", 1)
    with hx.Lab(store=store, owner=ME, **options) as lab:
        desk = open_desk(lab)
        viewed = [desk.cases["T1"].value["viewed"]]
        for _ in range(2):
            desk.poll()
            listed = desk.wait(PATIENCE)["tickets"]
            assert desk.result("tickets") == listed
            viewed.append(listed["T1"]["viewed"])
        assert viewed[0] < viewed[1] < viewed[2]


def test_a_sources_result_is_whole_if_its_cases_are_too_scattered_to_be_listed(store, monkeypatch):
    monkeypatch.setattr("hexdag_lab.core.machine.queues.listing.MAX_LISTING", 0)
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        assert desk_of(lab, {"b": 2, "a": 1}).wait(PATIENCE)["open_tickets"] == {"b": 2, "a": 1}


@pytest.mark.parametrize(("limit", "nodes"), [(1000, ["open_tickets", "double"]), (0, ["double"])])
def test_waiting_for_a_large_queue_reads_no_case_of_its_source(store, monkeypatch, limit, nodes):
    monkeypatch.setattr("hexdag_lab.core.machine.queues.listing.MAX_LISTING", limit)
    monkeypatch.setattr("hexdag_lab.lab.results.MAX_EAGER", 1)
    monkeypatch.setattr("hexdag_lab.lab.queue.MAX_EAGER", 1)
    without_copies(monkeypatch)
    read = []
    monkeypatch.setattr(CaseList, "listed_in", lambda *given: read.append(given))
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        results = lab.queue("desk", hx.Dag.of(open_tickets, double), every=3600).wait(PATIENCE)
        assert (list(results), results["double"], read) == (nodes, {"T1": 2, "T2": 4}, [])


def test_the_results_that_an_earlier_release_has_stored_are_unused_after_the_next_poll(store):
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = open_desk(lab)
        poll(desk, 1)
        started, succeeded = (
            next(event for event in desk.events() if isinstance(event, kind) and event.node == "tickets")
            for kind in (ev.PollStarted, ev.NodeSucceeded)
        )
        rows = []
        for digit, version in (("a", 1), ("b", 1), ("c", 2), ("d", 2)):
            result = ValueRef("json", 1, digit * 64, where="blob")
            rows += [
                dumps(replace(started, version=version)),
                dumps(replace(succeeded, version=version, result=result)),
            ]
        needed = {"b" * 64, "d" * 64}  # a revert brings back the last result of v1
        assert names_in_journal(rows) & {digit * 64 for digit in "abcd"} == needed
        missing = missing_blobs([Row(seq, row) for seq, row in enumerate(rows, 1)], connection_of(lab).shipping.blobs)
        assert {reference.sha256 for reference in missing} == needed


def test_many_listeners_put_off_the_next_snapshot(store):
    @hx.node(each="mails")
    def listen(mail):
        return hx.context().receive()

    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = lab.queue("desk", hx.Dag.of(listen), group="id")
        compaction = Compaction(
            lab._connection.store, connection_of(lab).shipping.blobs, connection_of(lab).shipping.key, least=1
        )
        saved = []
        for numbers in ([0], range(1, 30), [30]):
            desk.add({f"M{number}": {"id": number} for number in numbers})
            desk.wait_for_inbox(PATIENCE)
            saved.append(lab._connection.run(compaction.compact("desk", desk.state, keep=0)).saved)
        assert (saved[0] > 0, saved[2]) == (True, 0)


def test_a_replaced_snapshot_is_deleted_and_its_reader_takes_the_new_one(store, tmp_path, caplog):
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = open_desk(lab)
        parts = lab._connection.store, connection_of(lab).shipping.blobs, connection_of(lab).shipping.key
        journal, run = Journal(*parts), lab._connection.run
        snapshots = []
        for _ in range(3):
            poll(desk, 1)
            run(Compaction(*parts, least=1).compact("desk", desk.state, keep=0))
            snapshots.append(run(journal.archive("desk")).archive.saved)
        assert [saved.blob in blobs_in(tmp_path) for saved in snapshots] == [False, False, True]
        assert run(journal._snapshot("desk", snapshots[0])).seq == snapshots[-1].seq
        assert "snapshot" not in caplog.text
    assert main(["audit", "desk", "--store", store]) == 0


@pytest.mark.slow
def test_ended_cases_are_freed_although_python_does_not_collect(store, monkeypatch):
    monkeypatch.setattr(collection, "CASES", 10)
    monkeypatch.setattr(collection, "MAX_SHARE", math.inf)
    monkeypatch.setattr(walker, "case_garbage", collection.CaseGarbage())
    gc.disable()
    try:
        with hx.Lab(pool="inline", store=store, owner=ME) as lab:
            desk = lab.queue("desk", hx.Dag.of(solve), concurrency=1)
            desk.add({number: {"amount": number} for number in range(25)})
            desk.wait(PATIENCE)
            assert sum(type(each) is HeldCase and each.case.key.isdigit() for each in gc.get_objects()) < 15
    finally:
        gc.enable()


@pytest.mark.slow
def test_an_ended_walker_is_freed(store):
    def attempts():
        gc.collect()
        return sum(type(each) is AttemptCalls for each in gc.get_objects())

    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk, before = lab.queue("desk", hx.Dag.of(solve)), attempts()
        for number in range(8):
            desk.add({number: {"amount": number}})
            desk.wait(PATIENCE)
            desk.feed.wait(lambda state: not state.queue.walkers, PATIENCE)
        until(lambda: attempts() - before <= 2)  # their reporting threads end after a moment


def table_sizes(dask_scheduler):
    spans = dask_scheduler.extensions["spans"]
    return len(spans.spans), sum(len(each.groups) for each in (*spans.root_spans, *dask_scheduler.computations))


@pytest.mark.dask
@pytest.mark.slow
def test_polls_add_no_spans_to_a_cluster_and_those_of_other_clients_stay():
    from distributed import Client, LocalCluster

    options = {"n_workers": 1, "processes": False, "protocol": "tcp", "host": "127.0.0.1"}
    with (
        LocalCluster(dashboard_address="127.0.0.1:0", **options) as cluster,
        Client(cluster, set_as_default=False) as client,
    ):
        with hx.Lab(pool=cluster.scheduler_address, store="memory://", owner=ME) as lab:
            poll(open_desk(lab), 5)
            assert client.run_on_scheduler(table_sizes) == (1, 0)
            assert not any(kept for topic, kept in client.get_events().items() if topic.startswith("hexdag-"))
        client.submit(abs, -1).result(PATIENCE)
        assert client.run_on_scheduler(table_sizes) == (2, 2)
