"""Two processes, one lab: a second leader is refused, and a remote handle watches, proposes and votes."""

from __future__ import annotations

import asyncio
import gc
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any
from weakref import ref

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab.connection import held_runs
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.ports import StoreAway
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.publish import followed_runs
from hexdag_lab.runtime.stores.sqlite import SqliteStore
from hexdag_lab.runtime.thread import return_free_memory
from hexdag_lab.views.session.workbench import Workbench
from tests.lab import gates
from tests.lab.conftest import leading, two_labs
from tests.lab.connection.other_leader import leader as leader
from tests.runtime.kit import until


@pytest.mark.slow
def test_a_second_leader_is_refused_and_a_handle_is_given(leader: object, tmp_path: Path) -> None:
    store = f"sqlite:///{tmp_path}/lab.db"
    began = time.monotonic()
    with pytest.raises(hx.LabInUse, match="another process leads this lab"):
        hx.Lab(pool="inline", store=store, leader=True)
    with hx.Lab(pool="inline", store=store) as lab:
        assert time.monotonic() - began < 5
        assert not lab.leads
        assert lab.led
        for what in (lambda: lab.start(hx.Dag.of()), lambda: lab.add_agent(hx.Agent("x"))):
            with pytest.raises(hx.LabInUse, match="it can watch, propose and vote"):
                what()
        with pytest.raises(hx.LabInUse):
            hx.Lab(pool="inline", store=store, leader=True)


@pytest.mark.slow
def test_a_handle_watches_proposes_and_votes(leader: object, tmp_path: Path) -> None:
    with hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", owner="dana", leader=False) as lab:
        (row,) = lab.runs()
        assert (row.id, row.status, row.led) == ("run-1", "RUNNING", True)
        run = lab.attach("run-1")
        assert run.nodes["load"].state != "SUCCEEDED" or run.result("load") == 1
        change = hx.Changeset.on(run.dag).add_node(hx.NodeSpec("more", lambda held: held * 10))
        p = run.propose(change, by="critic", reason="from afar")
        assert (p.state, p.reason) == ("OPEN", "from afar")
        assert lab.inbox() == [p]
        for who in ("eye", "mallory"):
            with pytest.raises(hx.NotAllowed):
                p.vote(who, "approve")
            with pytest.raises(hx.NotAllowed):
                run.propose(change, by=who)
        with pytest.raises(TimeoutError):
            p.wait(0.1)
        lab.vote(p.id, "dana", "approve", "looks good")
        assert p.state == "APPLIED", "the handle has seen what its own vote did"
        assert p.tally.ballots[0].reason == "looks good"
        with pytest.raises(hx.AlreadyDecided):
            p.vote("dana", "reject")
        assert run.dag.version == 2
        run.pause()
        assert run.status == "PAUSED"
        run.resume()
        seen: list[str] = []
        run.observe(lambda event: seen.append(event.kind))
        (tmp_path / "go").touch()
        assert run.wait(10) == {"load": 1, "held": 2, "more": 20}
        assert run.story("more")
        assert run.at(1).status == "RUNNING"
        assert run.inputs("more") == {"held": 2}
        run.finish()
        with pytest.raises(hx.AlreadyDecided, match="fork"):
            run.propose(hx.Changeset.on(run.dag).remove_node("more", finished="keep"))
        with pytest.raises(hx.LabInUse):
            run.fork()


@pytest.mark.slow
def test_a_graph_of_the_handle_can_be_proposed(leader: object, tmp_path: Path) -> None:
    with hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", owner="dana", leader=False) as lab:
        run = lab.attach("run-1")
        p = run.propose(run.dag.add_node(hx.NodeSpec("a", lambda: "here")))
        assert p.state == "APPLIED"
        (tmp_path / "go").touch()
        assert run.wait(10)["a"] == "here"


@pytest.mark.slow
def test_when_the_leader_is_gone_a_handle_says_so_or_takes_the_lead(
    leader: subprocess.Popen[str], tmp_path: Path
) -> None:
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(store=store, owner="dana", leader=False) as lab:
        run = lab.attach("run-1")
        leader.kill()
        leader.wait()
        assert not lab.led
        assert [row.led for row in lab.runs()] == [False]
        assert lab.inbox() == []
        began = time.monotonic()
        with pytest.raises(hx.Refused, match="no process leads this lab now") as refused:
            run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("a", lambda: 1)))
        assert refused.value.rule == "no-leader"
        assert "attach run-1" in refused.value.fix
        assert time.monotonic() - began < 5
        with pytest.raises(hx.NotAllowed, match="mallory"):  # what anybody would answer needs nobody
            run.pause(by="mallory")
    (tmp_path / "go").touch()
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        assert lab.leads
        assert lab.attach("run-1").wait(10) == {"load": 1, "held": 2}


@pytest.mark.slow
def test_a_handle_that_may_lead_goes_on_with_a_run_once_its_leader_is_gone(
    leader: subprocess.Popen[str], tmp_path: Path
) -> None:
    with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner="dana") as lab:
        run = lab.attach("run-1")
        assert not lab.leads
        leader.kill()
        leader.wait()
        (tmp_path / "go").touch()
        again = lab.attach("run-1")
        assert lab.leads
        assert again == run
        assert again.wait(10) == {"load": 1, "held": 2}
        assert run.status == "SUCCEEDED"
        assert lab.start(hx.Dag.of(hx.NodeSpec("a", lambda: 1))).wait(10) == {"a": 1}


# -- workers of the leader's

DRAINED = """
import os, sys
from pathlib import Path
import hexdag_lab as hx

def held(home, name):
    import os, time
    from pathlib import Path
    with open(Path(home) / "witness", "a") as file:
        file.write(f"{name}\\n")
    while not (Path(home) / "go").exists():
        time.sleep(0.01)

home = sys.argv[1]
lab = hx.Lab(pool="dask", workers=2, store=f"sqlite:///{home}/lab.db", owner="dana")
names = ("left", "right")
run = lab.start(hx.Dag.of(*(hx.NodeSpec(name, held, params={"home": home, "name": name}) for name in names)))
print("led", flush=True)
sys.stdin.readline()
"""


@pytest.mark.slow
@pytest.mark.dask
def test_a_handle_lets_a_worker_of_the_leader_leave_when_its_node_has_ended(tmp_path: Path) -> None:
    with leading(DRAINED, tmp_path) as leader, hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", leader=False) as lab:
        run = lab.attach("run-1")
        until(lambda: all(node.state == "RUNNING" for node in run.nodes.values()))
        until(lambda: len(lab.workers()) == 2)
        leaves, stays = run.nodes["left"].worker, run.nodes["right"].worker
        with pytest.raises(hx.Refused, match="there is no worker 'w99'; the workers are: w"):
            lab.drain("w99")
        with pytest.raises(hx.Refused, match="there is no worker 'w99'"):
            asyncio.run(lab.adrain("w99"))
        with pytest.raises(TimeoutError):
            lab.drain(leaves, timeout=0.2)
        until(lambda: {row.id: row.state for row in lab.workers()}[leaves] == "paused")
        (tmp_path / "go").touch()
        run.wait(30)
        until(lambda: [row.id for row in lab.workers()] == [stays])
        assert sorted((tmp_path / "witness").read_text().split()) == ["left", "right"], "no node was repeated"
        assert not leader.poll()


@pytest.mark.slow
@pytest.mark.dask
def test_who_drains_a_worker_is_told_if_the_leader_goes_meanwhile(tmp_path: Path) -> None:
    with leading(DRAINED, tmp_path) as leader, hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", leader=False) as lab:
        run = lab.attach("run-1")
        until(lambda: all(node.state == "RUNNING" for node in run.nodes.values()))
        drains = ThreadPoolExecutor(1).submit(lab.drain, run.nodes["left"].worker)
        until(lambda: drains.done() or "paused" in {row.state for row in lab.workers()})
        assert not drains.done(), drains.exception()
        leader.kill()
        with pytest.raises(hx.Refused, match="the leader changed"):
            drains.result(30)
        leader.wait()  # its lease has a dead holder now
        with pytest.raises(hx.Refused, match="no process leads this lab now"):
            lab.drain("w0")


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
def test_whoever_asks_a_handle_after_its_lab_was_closed_is_told(labs: tuple[hx.Lab, hx.Lab]) -> None:
    lab, other = labs
    run = lab.start(hx.Dag.of(hx.NodeSpec("one", lambda: 1)), run_id="r")
    run.wait(20)
    seen, doors = other.attach("r"), connection_of(other).client
    other.close()
    assert (seen.status, seen.result("one")) == ("SUCCEEDED", 1), "what was seen is still there"
    doors.put("r", None)
    follow = doors.feed("another").until
    for ask in (other.workers, other.regions, lambda: doors.drain("w0"), lambda: follow(_started).result(5)):
        with pytest.raises(hx.HexdagError, match="lab is closed"):
            ask()
    gc.collect()  # a coroutine that nobody has awaited would say so here


def _started(state: RunState) -> bool:
    return state.started


class Leaky(SqliteStore):
    """The connection of one process to the store, which can break; `read_after`: from where journals were read."""

    away = False

    def __init__(self, path: str) -> None:
        super().__init__(path)
        self.read_after = list[int]()

    async def _run(self, call: Any, *args: Any) -> Any:
        if self.away:
            raise StoreAway("the store does not answer")
        if args[:1] == (store_schema.journal("run-1"),):
            self.read_after.append(args[1])
        return await super()._run(call, *args)


@pytest.mark.slow
def test_who_follows_a_run_goes_on_from_where_the_store_went_away(url: str, slow_dag: hx.Dag) -> None:
    store = Leaky(url.removeprefix("sqlite:///"))
    with two_labs(url, store) as (lab, other):
        led = lab.start(slow_dag)
        gates.reached("held")
        run, seen = other.attach("run-1"), list[int]()
        until(lambda: (run.nodes["fit"].state, run.nodes["held"].state) == ("SUCCEEDED", "RUNNING"))
        known = run.view.state.seq
        run.observe(lambda event: seen.append(event.seq))
        store.away = True
        with pytest.raises(hx.StoreUnavailable, match="does not answer"):
            run.wait(10)
        gates.open_gate("held")
        led.wait(10)
        assert run.nodes["held"].state == "RUNNING", "what it saw last"
        store.read_after.clear()
        store.away = False
        assert run.wait(10)["held"] == "DATA.CSV"
        until(lambda: seen == list(range(known + 1, led.view.state.seq + 1)))
        assert min(store.read_after) >= known - 1, "nothing is read twice but the last event"


def test_a_store_from_a_backup_does_not_have_what_was_seen(url: str, tmp_path: Path, dag: hx.Dag) -> None:
    """Then a follower reads the run again."""

    async def has(path: str, past: Any = None) -> tuple[Any, bool]:
        store = SqliteStore(path)
        await store.open()
        journal = Journal(store)
        past = past or (await journal.state("run-1"))[1]
        found = await journal.has("run-1", past)
        await store.close()
        return past, found

    for made in (url, f"sqlite:///{tmp_path}/other.db"):
        with hx.Lab(pool="inline", store=made) as lab:
            lab.start(dag).wait(10)
    past, found = asyncio.run(has(url.removeprefix("sqlite:///")))
    assert found
    assert asyncio.run(has(f"{tmp_path}/other.db", past)) == (past, False), "as many events, but others"


def gone(weak: Any) -> bool:
    """Whether something is not in memory any more."""
    gc.collect()
    return weak() is None


@pytest.mark.slow
def test_a_run_at_rest_stays_in_memory_while_somebody_holds_it(url: str, dag: hx.Dag, monkeypatch: Any) -> None:
    monkeypatch.setattr(followed_runs, "REMEMBERED", 0.02)
    returned = []  # memory, to the system
    monkeypatch.setattr(followed_runs, "return_free_memory", lambda: returned.append(return_free_memory()))
    with two_labs(url) as (lab, other):
        for _ in range(2):
            lab.start(dag).wait(10)
        held, released = other.open_run("run-1"), ref(other.open_run("run-2").feed)
        kept = ref(held.feed)
        cell = Workbench(other, None, lambda message: None, only=other.open_run("run-2"))  # nobody looks at it
        until(lambda: gone(released))
        assert kept() is held.feed
        until(lambda: returned)
        del held
        until(lambda: gone(kept))
        cell.stop()
        assert other.open_run("run-1").wait(10) == lab.open_run("run-1").results()


def test_a_refusal_that_was_handled_keeps_no_run_in_memory(url: str, dag: hx.Dag, monkeypatch: Any) -> None:
    def refused(run: hx.Run) -> ref[Any]:
        with suppress(hx.Refused):  # the error and its traceback are a cycle, which holds the run
            run.pause()
            pytest.fail("a run that rests cannot be paused")
        return ref(run.feed)

    with two_labs(url) as (lab, other), ExitStack() as after:
        lab.start(dag).wait(10)
        after.callback(gc.set_threshold, *gc.get_threshold())
        gc.set_threshold(10**9)  # in a long-lived process, Python looks for old cycles a few times an hour
        monkeypatch.setattr(followed_runs, "REMEMBERED", 0.2)
        with monkeypatch.context() as in_use:  # on a busy machine, the refusal takes longer than that
            in_use.setattr(followed_runs.FollowedRuns, "_idle", lambda self: set())
            feed = refused(other.open_run("run-1"))
        until(lambda: feed() is None)


@pytest.mark.slow
def test_a_lab_holds_its_runs_until_they_are_finished(url: str, dag: hx.Dag, monkeypatch: Any) -> None:
    monkeypatch.setattr(followed_runs, "REMEMBERED", 0.02)
    monkeypatch.setattr(held_runs, "KEPT_FOR", 0.0)
    with two_labs(url) as (lab, other):
        with monkeypatch.context() as ahead:  # the clock was wrong then, and was set back
            ahead.setattr(time, "time", lambda now=time.time: now() + 3600)
            for name in ("finished", "resting", "next"):
                lab.start(dag, run_id=name).wait(10)
            lab.open_run("finished").finish()
        finished, resting = (ref(other.attach(name).feed) for name in ("finished", "resting"))
        other.attach("next")
        until(lambda: gone(finished))
        assert connection_of(other).held.unfinished() == ("resting", "next")
        assert resting() is connection_of(other).feed("resting")
