"""Async nodes that were written for a loop each still work when they share one."""

from __future__ import annotations

import asyncio
import fcntl
import random
import sqlite3
from asyncio import all_tasks
from contextlib import closing, contextmanager
from pathlib import Path

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.worker.process import shared_loop, slots

NODES = 3


@pytest.fixture(params=["inline", pytest.param("default", marks=[pytest.mark.slow, pytest.mark.dask])], scope="module")
def one_slot(request):
    options = {"pool": "inline"} if request.param == "inline" else {}
    with hx.Lab(workers=1, store="memory://", **options) as lab:
        yield lab


@pytest.fixture(autouse=True)
def _impatient(monkeypatch):
    monkeypatch.setattr(shared_loop, "OVERTAKE_AFTER", 0.2)
    monkeypatch.setattr(slots, "_blocking", set())


def results_of(lab, function):
    run = lab.start(hx.Dag.of(*hx.node(function).sweep(number=range(NODES))))
    return [value for _, value in sorted(run.wait(60).items())]


@contextmanager
def file_lock(path):
    with Path(path).open("a") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


@contextmanager
def transaction(path):
    with closing(sqlite3.connect(path, timeout=50)) as database:
        database.execute("begin exclusive")
        yield


@pytest.mark.parametrize("lock", [file_lock, transaction])
def test_nodes_take_turns_at_a_lock_that_they_hold_during_an_await(one_slot, lock, tmp_path):
    everybody, path = asyncio.Barrier(NODES), str(tmp_path / "locked")

    async def writes(number: int = 0):
        task = asyncio.current_task()
        await everybody.wait()
        with lock(path):
            assert asyncio.current_task() is task
            await asyncio.sleep(0.01)
        return number

    assert results_of(one_slot, writes) == [0, 1, 2]


def test_a_timeout_that_expires_in_an_overtaken_step_cancels_nothing_after_its_block(one_slot, tmp_path):
    everybody, path = asyncio.Barrier(NODES), str(tmp_path / "locked")

    async def waits(number: int = 0):
        if number == 0:
            with file_lock(path):
                await everybody.wait()
                await asyncio.sleep(0.05)
            return number
        await everybody.wait()
        async with asyncio.timeout(0.001):  # noqa: ASYNC100
            with file_lock(path):
                pass
        await asyncio.sleep(0.1)
        return number

    assert results_of(one_slot, waits) == [0, 1, 2]


def test_a_helper_lists_only_the_tasks_of_its_node(one_slot):
    everybody = asyncio.Barrier(NODES)

    def other_tasks():
        return asyncio.all_tasks() - {asyncio.current_task()}

    async def drains(number: int = 0):
        await everybody.wait()
        task = asyncio.create_task(asyncio.sleep(0, number))
        assert other_tasks() == {task}
        return await asyncio.gather(*other_tasks())

    assert results_of(one_slot, drains) == [[0], [1], [2]]


def test_so_does_a_helper_that_has_imported_all_tasks_by_name(one_slot):
    def count_tasks():
        return len(all_tasks())

    async def counts(number: int = 0):
        await asyncio.sleep(0.05)
        return count_tasks()

    assert results_of(one_slot, counts) == [1, 1, 1]


def test_each_node_gets_the_numbers_of_its_own_seed(one_slot):
    everybody = asyncio.Barrier(NODES)

    def prepare(number):
        random.seed(number)
        np.random.seed(number)

    async def draws(number: int = 0):
        prepare(number)
        await everybody.wait()
        return [random.random(), np.random.rand()]

    expected = [[random.Random(seed).random(), np.random.RandomState(seed).rand()] for seed in range(NODES)]
    assert results_of(one_slot, draws) == expected


def test_a_node_that_fails_after_it_was_blocked_says_where_and_what_helps(one_slot, tmp_path):
    everybody, path = asyncio.Barrier(NODES), str(tmp_path / "locked")

    async def gives_up(number: int = 0):
        await everybody.wait()
        with file_lock(path):
            await asyncio.sleep(0.01)
            Path(path + ".first").touch(exist_ok=False)  # noqa: ASYNC240

    with pytest.warns(UserWarning, match=r"line \d+ of file_lock.*concurrency=1"), pytest.raises(hx.RunFailed):
        results_of(one_slot, gives_up)
