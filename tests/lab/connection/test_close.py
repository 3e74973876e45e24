"""Closing a lab: large results that are being written are waited for, unless somebody is in a hurry."""

from __future__ import annotations

import asyncio
import sys
import threading

import pytest

import hexdag_lab as hx
from hexdag_lab import blobs
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import NotFinished, StoreUnavailable
from hexdag_lab.lab import waiting
from hexdag_lab.lab.connection.connect import LeaderOptions
from hexdag_lab.lab.connection.registry import Announcement
from hexdag_lab.lab.connection.service import Service
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.pools import inline
from hexdag_lab.serialization.values import INLINE
from tests.lab.connection.gated_writes import PATIENCE, Gated
from tests.runtime.kit import until


@hx.node
def large(n: int = 0):
    return bytes(2_000_000) + bytes([n])


LARGE = hx.Dag.of(*(large.as_node(f"large_{n}", n=n) for n in range(4)))


def kept(url, run_id):
    """The last bytes of the results that are there for another lab."""
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.attach(run_id)
        assert run.status == "SUCCEEDED"
        return [run.result(name)[-1] for name in sorted(run.nodes)]


@pytest.mark.slow
def test_large_results_are_there_after_the_lab_was_closed(url, pool):
    with hx.Lab(pool=pool, store=url) as lab:
        run = lab.start(LARGE)
        run.wait(PATIENCE)
    assert kept(url, run.id) == [0, 1, 2, 3]


@pytest.mark.slow
def test_what_no_worker_writes_is_kept_by_the_process_that_leads(url):
    with hx.Lab(pool="inline", store=url) as lab:
        connection_of(lab).client._pool.blobs = None  # as where workers do not reach the lab's blobs
        run = lab.start(LARGE)
        run.wait(PATIENCE)
        assert not any(node.kept for node in run.nodes.values())
    assert kept(url, run.id) == [0, 1, 2, 3]


def test_closing_says_how_much_is_left(url, tmp_path, monkeypatch):
    gated = Gated(f"file://{tmp_path}/blobs")

    class Terminal:
        said = ""

        def write(self, text):
            self.said += text
            if "4 large results are still being written (8.0 MB); Ctrl-C exits without waiting" in self.said:
                gated.open.set()

        def flush(self):
            pass

    monkeypatch.setattr(waiting, "FIRST_WORD", 0.0)
    monkeypatch.setattr(sys, "stderr", Terminal())
    with hx.Lab(pool="inline", store=url, blobs=gated) as lab:
        run = lab.start(LARGE)
        run.wait(PATIENCE)
        assert not gated.open.is_set()
    assert kept(url, run.id) == [0, 1, 2, 3]


def test_it_can_be_told_not_to_wait(url, tmp_path):
    gated = Gated(f"file://{tmp_path}/blobs")
    lab = hx.Lab(pool="inline", store=url, blobs=gated)
    run = lab.start(LARGE)
    run.wait(PATIENCE)
    lab.close(wait=False)
    gated.open.set()
    with pytest.raises(NotFinished):
        kept(url, run.id)


def test_an_agent_that_outlives_its_lab_writes_no_blob(url, tmp_path):
    contexts = []
    place = FileBlobs(tmp_path / "blobs")
    with hx.Lab(pool="inline", store=url, blobs=place) as lab:
        lab.add_agent(hx.Agent("scout", on_event=lambda event, context: contexts.append(context)))
        lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)))
        store = until(lambda: contexts)[0].link.store
        assert place.has(store(b"an answer in time").sha256)
    assert not place.has(store(b"a late answer").sha256)


def test_nor_does_a_node_of_the_inline_pool(url, tmp_path, monkeypatch):
    worlds = []
    execute = inline.execute_watched

    def note_world(*arguments, **options):
        worlds.append(arguments[-1])
        return execute(*arguments, **options)

    monkeypatch.setattr(inline, "execute_watched", note_world)
    place = FileBlobs(tmp_path / "blobs")
    with hx.Lab(pool="inline", store=url, blobs=place) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1))).wait(PATIENCE)
        assert place.has(worlds[0].keep(b"an answer in time"))
    assert not place.has(worlds[0].keep(b"a late answer"))


def test_a_service_that_is_told_to_stop_waits_for_them_too(url):
    def use():
        with hx.Lab(store=url, leader=False) as lab:
            run = lab.start(LARGE)
            run.wait(PATIENCE)
            return run.id

    async def serve():
        leads = asyncio.Event()
        entrance = LeaderOptions.of("inline", url, None, None, 1, 0, may_lead=True, label=store_schema.SERVICE)
        service = Service(entrance, "dana", lambda text: leads.set(), Announcement(url, "dana"))
        leading = asyncio.create_task(service.up())
        await leads.wait()
        run_id = await asyncio.to_thread(use)
        service.stop()
        await leading
        return run_id

    assert kept(url, asyncio.run(serve())) == [0, 1, 2, 3]


def test_the_folder_of_a_lab_in_memory_does_not_come_back_for_what_is_still_written(monkeypatch):
    begun, closed, ended, write = threading.Event(), threading.Event(), threading.Event(), blobs._write_durably

    def slowly(path, data):
        if len(data) <= INLINE:
            return write(path, data)
        begun.set()
        assert closed.wait(PATIENCE)
        try:
            return write(path, data)
        finally:
            ended.set()

    monkeypatch.setattr(blobs, "_write_durably", slowly)
    with hx.Lab(pool="inline", store="memory://") as lab:
        home = lab._connection._entrance.home
        lab.start(LARGE).wait(PATIENCE)
        assert begun.wait(PATIENCE)
        assert home.exists()
    closed.set()
    assert ended.wait(PATIENCE)
    assert not home.exists()


def test_a_result_that_its_worker_has_kept_meanwhile_is_there_for_another_process(url):
    with hx.Lab(pool="inline", store=url) as lab:
        run, doors = lab.start(LARGE), lab._connection.client
        run.wait(PATIENCE)

        def forgotten():
            try:
                return lab._connection.run(doors._pool.value(run.id, "large_0", 1)) is None
            except NotFinished:
                return True

        until(forgotten, "the pool lets go of what is kept")
        assert lab._connection.run(doors._results.keep(run.id, "large_0", 1)).result.where == "blob"


class Full(FileBlobs):
    """On a disk that is full until somebody frees some space."""

    full = True
    refused = 0

    def put(self, data):
        if self.full and len(data) > INLINE:
            self.refused += 1
            raise StoreUnavailable("cannot write: No space left on device; free some space")
        return super().put(data)


@pytest.mark.slow
def test_a_full_disk_loses_no_result_of_a_resting_run(url, tmp_path):
    disk = Full(f"file://{tmp_path}/blobs")
    with hx.Lab(pool="inline", store=url, blobs=disk) as lab:
        run = lab.start(LARGE)
        run.wait(PATIENCE)
        until(lambda: disk.refused >= 4)
        assert run.resting
        assert run.result("large_3")[-1] == 3
        assert not run.nodes["large_3"].kept
        disk.full = False
    assert kept(url, run.id) == [0, 1, 2, 3]


@pytest.mark.slow
def test_closing_on_a_full_disk_says_what_is_not_kept_and_does_not_hang(url, tmp_path, caplog):
    with hx.Lab(pool="inline", store=url, blobs=Full(f"file://{tmp_path}/blobs")) as lab:
        run = lab.start(LARGE)
        run.wait(PATIENCE)
    assert "4 large results are not kept; their nodes run again when they are needed" in caplog.text
    assert "No space left" in caplog.text
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.attach(run.id)
        assert run.wait(PATIENCE)["large_2"][-1] == 2, "it is made again, since somebody asks for it"
