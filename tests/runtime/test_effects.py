"""What the world has to do after a decision is done beside the controller: no run waits for another one's."""

from __future__ import annotations

import asyncio
import threading
from concurrent.futures import Future
from functools import partial

import pytest

import hexdag_lab as hx
from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.leader.effect_handlers import RunQueues
from hexdag_lab.runtime.pools.inline import InlinePool
from tests.runtime.kit import PATIENCE, open_gate, pass_gate, until

LARGE = 100_000  #: bytes that are too many for the journal


class SlowBlobs(FileBlobs):
    """Blobs that a test can stop: from then on each operation waits until it lets them go on."""

    def __init__(self, url):
        super().__init__(url)
        self.go_on, self.reached = threading.Event(), threading.Event()
        self.go_on.set()

    def stop(self):
        self.reached.clear()
        self.go_on.clear()

    def _wait(self):
        self.reached.set()
        assert self.go_on.wait(PATIENCE)

    def put(self, data):
        self._wait()
        return super().put(data)

    def get(self, sha256):
        self._wait()
        return super().get(sha256)

    def has(self, sha256):
        self._wait()
        return super().has(sha256)


class NotedPool(InlinePool):
    """Notes what it is asked to do for which run."""

    def __init__(self):
        super().__init__(4)
        self.asked = []

    async def submit(self, tasks, code):
        self.asked += [(task.run, f"submit {task.node}") for task in tasks]
        await super().submit(tasks, code)

    async def withdraw(self, run, attempts):
        self.asked += [(run, f"withdraw {node}") for node, _ in attempts]
        await super().withdraw(run, attempts)


def large():
    return bytes(LARGE)


def held(gate):
    pass_gate(gate)
    return 1


def one():
    return 1


def proposes():
    hx.context().propose(hx.Changeset.on(hx.context().dag).add_node(one), reason="one more")


CACHED = hx.Dag.of(hx.NodeSpec("large", large, cache=True, durable=True))


@pytest.fixture
def blobs(tmp_path):
    blobs = SlowBlobs(f"file://{tmp_path}/blobs")
    yield blobs
    blobs.go_on.set()


@pytest.fixture
def lab_options(blobs):
    return {"pool": NotedPool(), "blobs": blobs, "policy": hx.Supermajority(1), "owner": None}


@pytest.fixture
def lab_agents():
    return [hx.HumanAgent(name) for name in ("marie", "paul", "vera")]


@pytest.fixture
def proposal(lab, gate):
    """An open proposal of a run that goes on."""
    run = lab.start(hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(gate)})), run_id="voted")
    yield run.propose(hx.Changeset.on(run.dag).add_node(one), reason="one more")
    open_gate(gate)


def begun(call):
    """The future result of a call that may have to wait."""
    result = Future()

    def main():
        try:
            result.set_result(call())
        except Exception as error:
            result.set_exception(error)

    threading.Thread(target=main, daemon=True).start()
    return result


def soon(call):
    """What a call returns; fails if it waits for something that only the end of the test brings."""
    return begun(call).result(PATIENCE / 3)


def cancelled_while_its_cache_is_read(lab, blobs, gate):
    """The answer to who cancels a run; it waits for a stopped blob store."""
    lab.start(CACHED).wait(PATIENCE)
    dag = hx.Dag.of(hx.NodeSpec("large", large, cache=True), hx.NodeSpec("held", held, params={"gate": str(gate)}))
    connection_of(lab).shipping.dag(dag)
    blobs.stop()
    run = soon(lambda: lab.start(dag, run_id="again", policy="solo"))
    assert blobs.reached.wait(PATIENCE)
    answer = begun(run.cancel)
    run.feed.until(lambda state: state.nodes["held"].state == "CANCELLED").result(PATIENCE)
    return answer


def test_a_ballot_does_not_wait_while_the_cache_of_another_run_is_read(lab, blobs, proposal):
    lab.start(CACHED).wait(PATIENCE)
    blobs.stop()
    again = soon(lambda: lab.start(CACHED, run_id="again"))
    assert blobs.reached.wait(PATIENCE)
    soon(lambda: proposal.vote("marie", "approve"))
    assert again.nodes["large"].state != "SUCCEEDED"
    blobs.go_on.set()
    assert again.wait(PATIENCE) == {"large": bytes(LARGE)}
    assert again.why("large").startswith("reused")


def test_a_ballot_does_not_wait_while_the_code_that_a_node_proposes_is_stored(lab, blobs, proposal):
    dag = hx.Dag.of(proposes)
    connection_of(lab).shipping.dag(dag)
    blobs.stop()
    run = lab.start(dag, run_id="proposes")
    assert blobs.reached.wait(PATIENCE)
    soon(lambda: proposal.vote("marie", "approve"))
    assert not run.proposals
    blobs.go_on.set()
    until(lambda: run.proposals and "NodeSucceeded" in [e.kind for e in run.events()])
    assert [e.kind for e in run.events() if e.kind in ("NodeSucceeded", "ProposalMade")] == [
        "ProposalMade",
        "NodeSucceeded",
    ], "what a node says is heard in its order"


def test_the_effects_of_a_run_keep_their_order_and_who_cancels_can_rely_on_it(lab, blobs, gate):
    answer = cancelled_while_its_cache_is_read(lab, blobs, gate)
    assert not answer.done()
    blobs.go_on.set()
    answer.result(PATIENCE)
    assert [what for run, what in connection_of(lab).client._pool.asked if run == "again"] == [
        "submit held",
        "withdraw held",
    ]
    open_gate(gate)


def test_closing_the_lab_waits_for_effects_that_are_under_way(blobs):
    pool = NotedPool()
    lab = hx.Lab(pool=pool, store="memory://", blobs=blobs)
    lab.start(CACHED).wait(PATIENCE)
    blobs.stop()
    lab.start(CACHED, run_id="again")
    assert blobs.reached.wait(PATIENCE)
    closing = threading.Thread(target=lab.close)
    closing.start()
    until(lambda: connection_of(lab).client._closing)
    assert connection_of(lab).client.broken is None
    blobs.go_on.set()
    closing.join(PATIENCE)
    assert not closing.is_alive()


def test_a_leader_that_steps_down_does_no_more_effects_and_tells_who_waits(lab, blobs, gate):
    answer = cancelled_while_its_cache_is_read(lab, blobs, gate)
    lab._connection.thread.loop.call_soon_threadsafe(
        connection_of(lab).client.fail, HexdagError("another process leads")
    )
    assert "another process leads" in str(answer.exception(PATIENCE))
    until(lambda: connection_of(lab).client._down.done())
    blobs.go_on.set()
    assert ("again", "withdraw held") not in connection_of(lab).client._pool.asked
    open_gate(gate)


# -- the queues by themselves


@pytest.mark.anyio
async def test_work_of_a_run_is_done_in_order_and_runs_do_not_wait_for_each_other():
    queues, done, gates = RunQueues(), [], {"a": asyncio.Event(), "b": asyncio.Event()}

    async def work(run, number):
        await gates[run].wait()
        done.append((run, number))

    for number in (1, 2):
        for run in gates:
            queues.add(run, partial(work, run, number))
    gates["b"].set()
    await queues.turns()
    assert done == [("b", 1), ("b", 2)]
    assert queues.busy("a")
    assert not queues.busy("b")
    gates["a"].set()
    await queues.done(PATIENCE)
    assert done[2:] == [("a", 1), ("a", 2)]


@pytest.mark.anyio
async def test_what_is_left_is_not_done_once_the_queues_have_stopped():
    queues, done = RunQueues(), []
    queues.add("a", asyncio.Event().wait, partial(done.append, "after"))
    await queues.turns()
    await queues.stop()
    assert not done
