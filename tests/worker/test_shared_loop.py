"""Attempts on the event loop of their process: what they share, and what each keeps for itself."""

from __future__ import annotations

import asyncio
import importlib
import sqlite3
import sys
import threading
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.worker.context import Note
from hexdag_lab.worker.process import shared_loop, slots
from hexdag_lab.worker.process.slots import MAX_SHARING, SlotClaim, Slots
from hexdag_lab.worker.safepoint import Answers, AttemptMoved
from tests.runtime.kit import until
from tests.worker.attempts import Attempt, attempt

WAIT = 60.0


@pytest.fixture
def threads() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor(8) as made:
        yield made


@pytest.fixture
def short_steps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(shared_loop, "MAX_STEP", 0.1)
    monkeypatch.setattr(slots, "_blocking", set())


def logged(made: Attempt) -> str:
    return "\n".join(note.text for note in made.of(Note))


async def appears(path: str) -> None:
    while not Path(path).exists():  # noqa: ASYNC110, ASYNC240
        await asyncio.sleep(0.005)


async def its_loop() -> int:
    await asyncio.sleep(0)
    return id(asyncio.get_running_loop())


def test_attempts_and_their_callbacks_have_one_loop() -> None:
    async def is_on(loop: int) -> bool:
        return await its_loop() == loop

    loop = attempt(its_loop).value
    assert attempt(its_loop, timeout=WAIT).value == loop
    assert attempt(lambda loop: its_loop(), ups={"loop": loop}, when=is_on).value == loop


@pytest.mark.parametrize(("error", "is_logged"), [(AttemptMoved(), False), (ValueError("a fault"), True)])
def test_a_frameworks_report_of_a_crashed_task_is_logged_unless_the_lab_has_ended_it(caplog, error, is_logged) -> None:
    async def reports() -> None:
        asyncio.get_running_loop().call_exception_handler({"message": "a task has crashed", "exception": error})

    attempt(reports)
    assert ("a task has crashed" in caplog.text) == is_logged


def test_all_tasks_of_an_attempt_run_on_its_own_thread() -> None:
    async def queries() -> list[int]:
        database = sqlite3.connect(":memory:")  # it refuses any other thread

        async def query() -> int:
            await asyncio.sleep(0)
            database.execute("select 1")
            return threading.get_ident()

        found = await asyncio.gather(query(), query())
        database.close()
        return list(found)

    assert attempt(queries).value == [threading.get_ident()] * 2


def test_tasks_and_generators_that_are_left_behind_end_with_the_attempt() -> None:
    async def leaves() -> None:
        async def for_ever() -> None:
            try:
                await asyncio.Event().wait()
            finally:
                await asyncio.sleep(0)
                print("task")

        async def numbers(name: str) -> AsyncIterator[int]:
            try:
                yield 1
            finally:
                await asyncio.sleep(0)
                print(name)

        task, kept = asyncio.create_task(for_ever()), numbers("kept")
        task.add_done_callback(lambda _: kept)
        await anext(kept)
        await asyncio.sleep(0)
        await anext(numbers("dropped"))

    assert sorted(logged(attempt(leaves)).split()) == ["dropped", "kept", "task"]


@pytest.mark.parametrize("error", [SystemExit, KeyboardInterrupt])
@pytest.mark.parametrize("in_a_task", [False, True])
def test_an_exit_ends_its_attempt_and_not_the_loop(error: type[BaseException], in_a_task: bool) -> None:
    async def leave() -> None:
        await asyncio.sleep(0)
        raise error

    async def leaves() -> None:
        await (asyncio.wait([asyncio.create_task(leave()), asyncio.Future()]) if in_a_task else leave())

    loop = attempt(its_loop).value
    assert attempt(leaves).failure.kind == error.__name__
    assert attempt(its_loop).value == loop


def test_a_node_may_run_a_loop_of_its_own_or_stop_the_shared_one() -> None:
    async def nests() -> int:
        asyncio.get_running_loop().stop()
        return await asyncio.to_thread(asyncio.run, its_loop())

    async def cancels_all() -> int:
        for task in asyncio.all_tasks() - {asyncio.current_task()}:
            task.cancel()
        return await its_loop()

    shared = attempt(its_loop).value
    assert shared not in [attempt(fn).value for fn in (nests, cancels_all, lambda: asyncio.run(its_loop()))]
    assert attempt(its_loop).value == shared


def test_an_attempt_leaves_its_thread_the_default_loop_that_it_had(threads: ThreadPoolExecutor) -> None:
    async def sets() -> None:
        asyncio.set_event_loop(asyncio.get_running_loop())

    def is_kept() -> bool:
        with asyncio.Runner() as runner:
            assert attempt(sets).outcome.ok
            return asyncio.get_event_loop() is runner.get_loop()

    assert threads.submit(is_kept).result(WAIT)


async def saves() -> list[str]:
    order = []

    async def beside() -> None:
        order.append("its other task")

    task = asyncio.create_task(beside())
    hx.context().checkpoint(1)
    order.append("saved")
    async with asyncio.timeout(WAIT):  # it needs the current task
        await task
    return order


async def yields() -> AsyncIterator[str]:
    yield "saved"


@pytest.mark.parametrize(("fn", "value"), [(saves, ["saved", "its other task"]), (yields, ["saved"])])
def test_a_safe_point_stalls_nobody(fn: Any, value: Any, threads: ThreadPoolExecutor) -> None:
    answers, waits = Answers(), threading.Event()

    def hears(message: Any) -> None:
        if isinstance(message, ms.Checkpointed) and message.number == 0:  # before the call
            answers.give(("run-1", "n", 1), 0, True)
        elif isinstance(message, ms.Checkpointed):
            waits.set()

    shared = attempt(its_loop).value
    saving = threads.submit(attempt, fn, answers=answers, hears=hears)
    assert waits.wait(WAIT)
    assert attempt(its_loop).value == shared
    assert not saving.done()
    answers.give(("run-1", "n", 1), 1, True)
    assert saving.result(WAIT).value == value


async def blocks(gate: str) -> int:
    async def in_a_task() -> None:
        while not Path(gate).exists():  # noqa: ASYNC240
            time.sleep(0.005)  # noqa: ASYNC251

    await asyncio.create_task(in_a_task())
    return await its_loop()


@pytest.mark.usefixtures("short_steps")
def test_a_function_that_blocks_is_named_and_then_has_its_own_loop(threads: ThreadPoolExecutor, tmp_path: Path) -> None:
    shared, gate, said = attempt(its_loop).value, tmp_path / "gate", list[Any]()
    first = threads.submit(attempt, blocks, ups={"gate": str(gate)}, hears=said.append, label="blocks")
    until(lambda: any(isinstance(message, Note) for message in said))
    second = attempt(blocks, ups={"gate": str(tmp_path)}, label="blocks")  # while the loop still stands still
    gate.touch()
    assert second.value != shared == first.result(WAIT).value
    assert logged(second).startswith("blocks has blocked the event loop before")
    assert logged(first.result()).startswith("blocks blocked the event loop for a second in line ")
    assert attempt(its_loop).value == shared


@pytest.mark.slow
@pytest.mark.usefixtures("short_steps")
def test_the_time_in_which_another_node_blocks_is_no_part_of_a_timeout(
    threads: ThreadPoolExecutor, tmp_path: Path
) -> None:
    gate, said = tmp_path / "gate", list[Any]()
    threads.submit(attempt, blocks, ups={"gate": str(gate)}, hears=said.append)
    until(lambda: any(isinstance(message, Note) for message in said))
    stalled = shared_loop._shared_loop().stalled
    waiting = threads.submit(attempt, its_loop, timeout=0.5)
    until(lambda: shared_loop._shared_loop().stalled > stalled + 0.8)
    gate.touch()
    assert waiting.result(WAIT).outcome.ok


@pytest.mark.usefixtures("short_steps")
def test_a_slow_import_is_not_blocking(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "slow_sdk.py").write_text("import time\ntime.sleep(0.4)\n")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(shared_loop, "MAX_STEP", 0.3)

    async def imports() -> None:
        importlib.import_module("slow_sdk")

    assert logged(attempt(imports)) == ""
    del sys.modules["slow_sdk"]


# -- slots


def is_admitted(worker: Slots, seat: SlotClaim) -> bool:
    refusals = []
    worker.take(seat, stops_waiting=lambda: refusals.append(seat) is None)
    if refusals:
        worker.free(seat)
    return not refusals


def test_async_attempts_of_one_run_hold_one_slot_together() -> None:
    worker = Slots(1)
    seats = [SlotClaim("f", True, "run", worker) for _ in range(MAX_SHARING)]
    for seat in seats:
        assert is_admitted(worker, seat)
        seat.share()
    assert not is_admitted(worker, SlotClaim("f", True, "run", worker))
    worker.free(seats.pop())
    assert not is_admitted(worker, SlotClaim("f", True, "another run", worker))
    assert not is_admitted(worker, SlotClaim("g", False, "run", worker))
    for seat in seats:
        worker.free(seat)
    assert is_admitted(worker, SlotClaim("g", False, "run", worker))


def test_an_attempt_that_awaits_for_a_plain_function_keeps_its_slot() -> None:
    lent = []
    SlotClaim("plain", False, "run", Slots(1), lambda: lent.append(1)).share()
    assert not lent
