"""A lab that does not open leaves nothing behind, and the next call works."""

import asyncio
import tempfile
import threading

import psutil
import pytest

import hexdag_lab as hx
from hexdag_lab.lab.lab import open_labs
from hexdag_lab.runtime.leader.controller import Controller
from hexdag_lab.runtime.pools.local.cluster import OwnCluster
from hexdag_lab.runtime.thread import LoopThread


@pytest.mark.parametrize(
    ("name", "count", "error"),
    [
        ("workers", -1, ValueError),
        ("workers", 1.5, ValueError),
        ("workers", "2", TypeError),
        ("threads", -1, ValueError),
        ("standby", float("nan"), ValueError),
    ],
)
def test_a_wrong_number_is_refused(name, count, error):
    before = open_labs()
    with pytest.raises(error, match=f"{name}= must be a whole number such as 2, not {count!r}"):
        hx.Lab(store="memory://", **{name: count})
    assert open_labs() == before


def test_a_whole_float_counts():
    with hx.Lab("inline", "memory://", workers=2.0) as lab:
        assert lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1))).wait(10) == {"one": 1}


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.parametrize("when", ["before it leads", "after it leads"])
def test_an_interrupt_ends_the_cluster_that_was_starting(when, tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    reached, run, open_ = threading.Event(), LoopThread.run, Controller.open

    async def opening(self, wait_for_pool):
        own: OwnCluster = self._pool._connection._own
        own.prepare()
        if when == "before it leads":
            reached.set()
            await asyncio.Event().wait()
        return await open_(self, wait_for_pool)

    def interrupted(self, work, timeout=None):
        monkeypatch.setattr(LoopThread, "run", run)
        self.submit(work).add_done_callback(lambda _: reached.set())
        assert reached.wait(60)
        raise KeyboardInterrupt

    monkeypatch.setattr(Controller, "open", opening)
    monkeypatch.setattr(LoopThread, "run", interrupted)
    before = set(psutil.Process().children(recursive=True))
    with pytest.raises(KeyboardInterrupt):
        hx.Lab(store="memory://", workers=1)
    assert set(psutil.Process().children(recursive=True)) <= before
    assert list(tmp_path.iterdir()) == []
