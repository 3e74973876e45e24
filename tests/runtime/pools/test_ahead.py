"""Short nodes are with workers before these are free for them, so that none waits for the scheduler in between."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.dask import lab_worker
from tests.runtime.kit import PATIENCE, open_gate, pass_gate, pids, ran, until
from tests.runtime.pools.cluster_of_others import cluster
from tests.runtime.pools.own_client import client_of

pytestmark = pytest.mark.dask


def short(number: int) -> int:
    return number


def held(gate: str) -> None:
    pass_gate(gate)


def many(count: int, **options: Any) -> hx.Dag:
    names = {f"short{number}": {"number": number} for number in range(count)}
    return hx.Dag.of(*(hx.NodeSpec(name, short, params=params, **options) for name, params in names.items()))


@pytest.fixture
def dask_lab() -> Iterator[hx.Lab]:
    with hx.Lab(pool="dask", store="memory://", workers=1, grouping=False) as lab:
        until(lambda: lab.workers())
        yield lab


def waiting(lab: hx.Lab) -> dict[str, int]:
    """How many short nodes are in which state for the scheduler; "processing": they are with a worker."""

    def look(dask_scheduler: Any) -> dict[str, int]:
        states = [task.state for key, task in dask_scheduler.tasks.items() if key.startswith("short-")]
        return {state: states.count(state) for state in set(states)}

    with client_of(lab) as client:
        found: dict[str, int] = client.run_on_scheduler(look)
    return found


@contextmanager
def closed(lab: hx.Lab, gate: Path) -> Iterator[None]:
    """The only worker is at a gate, which opens at the end."""
    gated = lab.start(hx.Dag.of(hx.NodeSpec("gated", held, params={"gate": str(gate)})))
    until(lambda: gated.nodes["gated"].state == "RUNNING")
    try:
        yield
    finally:
        open_gate(gate)
    gated.wait(PATIENCE)


@pytest.mark.slow
def test_the_scheduler_keeps_back_what_nobody_knows_and_no_more_once_it_is_short(
    dask_lab: hx.Lab, tmp_path: Path
) -> None:
    with closed(dask_lab, tmp_path / "gate"):
        unknown = dask_lab.start(many(20))
        until(lambda: sum(waiting(dask_lab).values()) == 20)
        assert waiting(dask_lab)["queued"] >= 18, "Dask gives a worker one task more than it has slots"
    assert unknown.wait(PATIENCE) == {f"short{number}": number for number in range(20)}
    with closed(dask_lab, tmp_path / "another"):
        known = dask_lab.start(many(20))
        until(lambda: waiting(dask_lab) == {"processing": 20})
    assert known.wait(PATIENCE) == {f"short{number}": number for number in range(20)}


@pytest.mark.slow
def test_they_never_go_where_their_needs_are_not_met(tmp_path: Path) -> None:
    """Not even while the only worker that can take them is gone."""
    witness, gate = tmp_path / "witness", tmp_path / "gate"

    def holds() -> None:
        ran(str(witness), "holds")
        pass_gate(str(gate))

    with cluster(tmp_path) as theirs:
        theirs.worker("plain").says("joined")
        theirs.worker("card", "--can", "card").says("joined")
        with hx.Lab(pool=theirs.address, store="memory://", grouping=False) as lab:
            lab.start(many(20)).wait(PATIENCE)
            held_there = lab.start(hx.Dag.of(hx.NodeSpec("holds", holds, requires={"card"})))
            (pid,) = until(lambda: pids(witness, "holds"))
            run = lab.start(many(20, requires={"card"}))
            until(lambda: waiting(lab).get("processing") == 20)
            os.kill(pid, signal.SIGKILL)
            open_gate(gate)
            held_there.wait(PATIENCE)
            assert run.wait(PATIENCE) == {f"short{number}": number for number in range(20)}
            assert {node.worker for node in run.nodes.values()} == {"card"}, "it comes back"


def listen(dask_worker: Any) -> None:
    """Write down for how long the messages of a worker are to wait for company."""
    dask_worker.windows = windows = []
    pace = lab_worker.LabWorker.pace

    def listening(worker: Any, busy: bool) -> None:
        pace(worker, busy)
        windows.append(worker.batched_stream.interval)

    lab_worker.LabWorker.pace = listening


def here(dask_worker: Any) -> int:
    """How many tasks wait on a worker for a thread."""
    return len(dask_worker.state.ready)


def windows(dask_worker: Any) -> list[float]:
    return list(dask_worker.windows)


@pytest.mark.slow
def test_the_messages_of_a_worker_wait_longer_while_many_tasks_do(dask_lab: hx.Lab, tmp_path: Path) -> None:
    dask_lab.start(many(10)).wait(PATIENCE)
    with client_of(dask_lab) as client:
        with closed(dask_lab, tmp_path / "gate"):
            client.run(listen)
            run = dask_lab.start(many(2 * lab_worker.CROWD))
            until(lambda: list(client.run(here).values()) == [2 * lab_worker.CROWD])
        run.wait(PATIENCE)
        (found,) = client.run(windows).values()
    ends, begins = found[::2], found[1::2]  # of the node at the gate, and of each after it
    assert set(ends) == {0.0}, "should nothing follow, somebody may wait for it"
    assert begins == [lab_worker.LONG_BATCH_WINDOW] * (lab_worker.CROWD - 1) + [
        lab_worker.BATCH_WINDOW
    ] * lab_worker.CROWD + [0.0]
