"""A cluster as others run it: without the user's files, with other packages, slow, or adaptive."""

from __future__ import annotations

import asyncio
import importlib
import os
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from distributed import Client, LocalCluster

import hexdag_lab as hx
from hexdag_lab.cli.commands import doctor
from hexdag_lab.runtime.pools.dask import connection
from hexdag_lab.runtime.pools.dask.tasks import Bundler
from hexdag_lab.runtime.pools.dask.worker_table import WorkerTable
from hexdag_lab.worker.dask import connect
from tests.runtime.kit import until

pytestmark = [pytest.mark.slow, pytest.mark.dask]
LOOPBACK: dict[str, Any] = {"host": "127.0.0.1", "protocol": "tcp", "dashboard_address": "127.0.0.1:0"}
STEPS = """
import hexdag_lab as hx
from far_lib import locked
def make():
    from far_lib.util import word
    return locked.Box(word())
def use(make):
    return make.get()
dag = hx.Dag.of(hx.node(make), hx.node(use))
"""
LOCKED = """
import threading
LOCK = threading.Lock()
class Box:
    def __init__(self, value): self.value = value
    def get(self):
        with LOCK: return self.value
"""


@pytest.fixture(scope="module")
def far() -> Iterator[Client]:
    """One worker with one thread, in a process of its own."""
    with (
        LocalCluster(n_workers=1, threads_per_worker=1, **LOOPBACK) as cluster,
        Client(cluster, set_as_default=False) as client,
    ):
        yield client


@pytest.fixture
def near() -> Iterator[LocalCluster]:
    """Two workers in this process, whose answers a test can change."""
    with LocalCluster(n_workers=2, threads_per_worker=1, processes=False, **LOOPBACK) as cluster:
        yield cluster


def test_two_labs_on_one_worker_each_run_their_version_of_a_helper(far, tmp_path: Path, monkeypatch) -> None:
    (package := tmp_path / "far_lib").mkdir()
    (package / "locked.py").write_text(LOCKED)
    (package / "util.py").write_text("def word(): return 'old'")
    (tmp_path / "far_steps.py").write_text(STEPS)
    monkeypatch.syspath_prepend(tmp_path)
    try:
        steps = importlib.import_module("far_steps")
        with hx.Lab(pool=far, store="memory://") as first, hx.Lab(pool=far, store="memory://") as second:
            old = first.start(steps.dag)
            assert old.wait(60)["use"] == "old"
            assert type(old.result("make")) is steps.locked.Box
            (package / "util.py").write_text("def word(): return 'edited'")
            assert second.start(steps.dag).wait(60)["use"] == "edited"
            assert first.start(steps.dag).wait(60)["use"] == "edited"
            old.rerun("make")
            old.wait(60)
            assert old.result("make").get() == "old"
    finally:
        for name in [name for name in sys.modules if name.startswith("far_")]:
            del sys.modules[name]


def test_a_node_with_a_timeout_computes_a_collection_on_the_last_free_slot(far) -> None:
    def total() -> int:
        import dask

        return sum(dask.delayed(sum)([1, 2]).compute() for _ in range(2))

    def slots(dask_worker: Any) -> int:
        return sum(thread.is_alive() for thread in list(dask_worker.executor._threads))

    with hx.Lab(pool=far, store="memory://") as lab:
        nodes = hx.NodeSpec("total", total, timeout=20), hx.NodeSpec("after", lambda total: total + 1, timeout=20)
        assert lab.start(hx.Dag.of(*nodes)).wait(60) == {"total": 6, "after": 7}
    assert list(far.run(slots).values()) == [1]


def test_a_node_that_is_stopped_while_it_waits_for_dask_leaves_the_worker_its_slot(near) -> None:
    def waits() -> None:
        from distributed import secede

        secede()
        while True:
            threading.Event().wait(0.01)

    with hx.Lab(pool=near.scheduler_address, store="memory://") as lab, pytest.raises(hx.RunFailed, match="stopped"):
        lab.start(hx.Dag.of(hx.NodeSpec("waits", waits, timeout=0.3))).wait(30)
    for worker in near.workers.values():
        assert [thread.is_alive() for thread in worker.executor._threads] in ([], [True])


def test_other_libraries_are_named_when_connecting_and_by_the_doctor(near) -> None:
    worker = near.workers[0]
    usual = worker.handlers["versions"]

    def older(packages: list[str]) -> dict[str, Any]:
        found = usual(packages=packages)
        return found | {"packages": found["packages"] | {"pandas": "1.5.3", "scikit-learn": "1.0", "numpy": "1.26"}}

    worker.handlers["versions"] = older
    named = r"numpy 1\.26, here .*; pandas 1\.5\.3, here .*; scikit-learn 1\.0, here "
    with pytest.warns(UserWarning, match=f"the worker at {worker.address} has different packages .*{named}"):
        hx.Lab(pool=near.scheduler_address, store="memory://").close()
    [problem] = [found for found in asyncio.run(doctor._workers(near.scheduler_address)) if found.fix]
    assert problem.found.startswith(f"{worker.address}: numpy 1.26, here ")


def test_a_silent_worker_stops_neither_the_lab_nor_the_doctor(near, monkeypatch) -> None:
    worker, answer = near.workers[0], threading.Event()

    def late(handler: Any) -> Any:
        async def wait(**arguments: Any) -> Any:
            await asyncio.to_thread(answer.wait, 60)
            return {"packages": {"python": "3.0"}} if handler == "versions" else {"status": "OK", "result": ""}

        return wait

    worker.handlers |= {name: late(name) for name in ("versions", "run")}
    monkeypatch.setattr(connection, "ANSWER_TIMEOUT", 2.0)
    monkeypatch.setattr(doctor, "ANSWER_TIMEOUT", 2.0)
    try:
        with hx.Lab(pool=near.scheduler_address, store="memory://") as lab:
            assert lab.start(hx.Dag.of(hx.NodeSpec("answer", lambda: 42))).wait(30) == {"answer": 42}
        problems = [found.found for found in asyncio.run(doctor._workers(near.scheduler_address)) if found.fix]
        assert problems == [f"{worker.address} does not answer"]
    finally:
        answer.set()


def test_a_scheduler_without_the_package_is_named(near, monkeypatch) -> None:
    importlib.import_module("hexdag_lab.runtime.pools.dask.pool")
    monkeypatch.setitem(sys.modules, "hexdag_lab.worker.dask.tasks", None)
    with pytest.raises(hx.PoolUnavailable, match=r"the scheduler at .* cannot import hexdag_lab .*install hexdag-lab"):
        hx.Lab(pool=near.scheduler_address, store="memory://")
    assert [found.what for found in asyncio.run(doctor._workers(near.scheduler_address)) if found.fix] == ["scheduler"]


def test_a_worker_that_does_not_start_in_time_says_so_in_one_line(near, tmp_path: Path) -> None:
    (tmp_path / "sitecustomize.py").write_text(
        "import sys, threading\nif '--multiprocessing-fork' in sys.orig_argv: threading.Event().wait(60)\n"
    )
    code = (
        f"import sys, {connect.__name__} as c; from hexdag_lab.cli import main; c.START_TIMEOUT = 1; sys.exit(main())"
    )
    done = subprocess.run(
        [sys.executable, "-c", code, "worker", near.scheduler_address, "--host", "127.0.0.1"],
        env=os.environ | {"PYTHONPATH": str(tmp_path)}, capture_output=True, text=True, timeout=50, check=False,
    )  # fmt: skip
    assert done.returncode != 0
    assert [("did not join" in line) for line in done.stderr.splitlines()] == [True], done.stderr


def test_an_adaptive_cluster_goes_back_to_zero_after_large_code_and_large_results(tmp_path: Path) -> None:
    def large(table: bytes = bytes(range(256)) * 200) -> bytes:
        return table * 50

    dag = hx.Dag.of(hx.NodeSpec("large", large), hx.NodeSpec("size", lambda large: len(large)))
    with LocalCluster(n_workers=0, threads_per_worker=1, processes=False, **LOOPBACK) as cluster:
        cluster.adapt(minimum=0, maximum=2, interval="100ms", wait_count=2)
        with hx.Lab(pool=cluster.scheduler_address, store=f"sqlite:///{tmp_path}/lab.db") as lab:
            run = lab.start(dag)
            assert run.wait(60)["size"] == 2_560_000
            until(lambda: not cluster.scheduler.workers, "no worker is left")
            run.rerun("size")
            assert run.wait(60)["size"] == 2_560_000
            until(lambda: not cluster.scheduler.workers, "no worker is left")


def test_a_task_that_was_sent_ahead_runs_although_all_its_hosts_are_replaced(monkeypatch) -> None:
    monkeypatch.setattr(WorkerTable, "hosts", ("127.0.0.2",))  # only a name: the host of the workers that have left
    monkeypatch.setattr(Bundler, "all_short", lambda *_: True)
    with (
        LocalCluster(n_workers=0, threads_per_worker=1, processes=False, **LOOPBACK) as cluster,
        hx.Lab(pool=cluster.scheduler_address, store="memory://") as lab,
    ):
        run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)))
        until(lambda: cluster.scheduler.unrunnable, "the task waits for a worker")
        assert all(task.loose_restrictions for task in cluster.scheduler.unrunnable)
        cluster.scale(1)
        assert run.wait(30) == {"one": 1}
