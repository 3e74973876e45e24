"""What the lab uses of Dask's insides: is it there, what is done without, and how messages leave without a clock."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable, Coroutine, Iterator
from importlib.metadata import version
from typing import Any

import pytest
from distributed import LocalCluster, core
from distributed.comm import CommClosedError
from distributed.worker_state_machine import TaskState
from tornado.ioloop import IOLoop

import hexdag_lab as hx
from hexdag_lab.worker.dask import internals
from hexdag_lab.worker.dask.internals import UnbatchedStream


def test_this_release_of_dask_has_all_that_the_lab_uses_of_its_insides() -> None:
    """What this prints has changed in Dask: mend it in `internals`, where else the lab goes on without it."""
    assert internals.missing() == {}
    assert {version("dask"), version("distributed")} <= set(internals.TRIED), "all is there: add this release"


@pytest.fixture
def changed(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    """A release of Dask in which everything private is another."""

    def check() -> None:
        raise AttributeError("no such thing")

    for part in internals.CHECKS:
        monkeypatch.setitem(internals.CHECKS, part, check)
    internals.has.cache_clear()
    yield
    internals.has.cache_clear()


@pytest.mark.usefixtures("changed")
def test_what_a_release_lacks_is_named_with_a_warning_that_comes_once(caplog: pytest.LogCaptureFixture) -> None:
    assert internals.missing() == dict.fromkeys(internals.CHECKS, "AttributeError: no such thing")
    assert not internals.has(internals.ORDER)
    assert not internals.has(internals.ORDER)
    (said,) = caplog.messages
    assert "so the lab cannot start tasks in the lab's order (AttributeError: no such thing)" in said


@pytest.mark.dask
@pytest.mark.usefixtures("changed")
def test_a_lab_runs_on_a_dask_without_them() -> None:
    with (
        LocalCluster(n_workers=1, threads_per_worker=1, processes=False, dashboard_address="127.0.0.1:0") as cluster,
        hx.Lab(pool=cluster.scheduler_address, store="memory://") as lab,
    ):
        chain = [hx.NodeSpec(f"n{i}", lambda **ups: 1).after(*([f"n{i - 1}"] if i else [])) for i in range(3)]
        assert lab.start(hx.Dag.of(*chain)).wait(30) == {"n0": 1, "n1": 1, "n2": 1}


def test_with_shortcuts_dask_still_tells_tasks_and_handlers_apart(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(TaskState, "__hash__", TaskState.__hash__)
    monkeypatch.setattr(core, "iscoroutinefunction", core.iscoroutinefunction)
    monkeypatch.setattr(TaskState, "_instances", set())
    internals.take_shortcuts()
    task, twin = TaskState("key"), TaskState("key")
    assert TaskState.__hash__ is object.__hash__
    assert len({task, task, twin}) == 2
    assert [core.iscoroutinefunction(handler) for handler in (turns, stream_to) * 2] == [True, False] * 2


def on_a_loop(test: Callable[..., Coroutine[Any, Any, None]]) -> Callable[..., None]:
    @functools.wraps(test)
    def run(**given: Any) -> None:
        asyncio.run(test(**given))

    return run


class Comm:
    """The way to the other side; it takes a message only while it is `open`."""

    def __init__(self, error: Exception | None = None) -> None:
        self.sent: list[list[str]] = []
        self.open = asyncio.Event()
        self.open.set()
        self.error, self.gone, self.allow_offload = error, False, True

    async def write(self, messages: list[str], **_: Any) -> int:
        self.sent.append(messages)
        if self.error is not None:
            raise self.error
        await self.open.wait()
        return 1

    def closed(self) -> bool:
        return self.gone

    def abort(self) -> None:
        self.gone = True

    async def close(self) -> None:
        self.gone = True


def stream_to(comm: Comm) -> UnbatchedStream:
    stream = UnbatchedStream(IOLoop.current())
    stream.start(comm)
    return stream


async def turns(count: int = 10) -> None:
    """Let everybody act who can, without any time passing."""
    for _ in range(count):
        await asyncio.sleep(0)


@on_a_loop
async def test_a_message_leaves_without_a_clock() -> None:
    stream = stream_to(comm := Comm())
    for number in range(3):
        stream.send(str(number))
        await turns()
    assert comm.sent == [["0"], ["1"], ["2"]]
    assert not comm.allow_offload
    await stream.close()


@on_a_loop
async def test_those_that_come_while_others_leave_go_together() -> None:
    stream = stream_to(comm := Comm())
    comm.open.clear()
    for number in range(4):
        stream.send(str(number))
        await turns()
    assert comm.sent == [["0"]]
    comm.open.set()
    await turns()
    assert comm.sent == [["0"], ["1", "2", "3"]]
    await stream.close()


@on_a_loop
async def test_with_an_interval_they_wait_for_company() -> None:
    stream = stream_to(comm := Comm())
    stream.interval = 600.0
    for number in range(4):
        stream.send(str(number))
        await turns()
    assert comm.sent == [["0"]]
    stream.abort()


@on_a_loop
async def test_what_was_said_before_the_end_leaves() -> None:
    stream = stream_to(comm := Comm())
    await turns()
    stream.send("a", "b")
    await stream.close()
    assert comm.sent == [["a", "b"]]
    assert comm.gone


@pytest.mark.parametrize("error", [CommClosedError("the other side is gone"), ValueError("it cannot be written")])
@on_a_loop
async def test_after_a_message_that_did_not_leave_nothing_does(error: Exception) -> None:
    stream = stream_to(comm := Comm(error))
    stream.send("a")
    await turns()
    assert comm.gone, "whoever reads from it hears of that"
    with pytest.raises(CommClosedError):
        stream.send("b")
    assert comm.sent == [["a"]]
