"""The ways in and out: the inbox, the feed, threads, and commands from other processes."""

from __future__ import annotations

import asyncio
import gc
import json
import sys
import threading
import time
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import HexdagError, Refused, SchemaError, StoreUnavailable
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.lab import waiting
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime import follower
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.leader import commands
from hexdag_lab.runtime.leader.inbox import Inbox, InboxItem, settle
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.runtime.stores.memory import MemoryStore
from hexdag_lab.runtime.thread import LoopThread, cancelled, on_thread
from tests.depth import either
from tests.runtime.kit import open_gate, pass_gate, until
from tests.runtime.remote_handles import apart

# -- the inbox


def test_the_inbox_lingers_for_company_until_something_comes_that_cannot_wait() -> None:
    async def main() -> tuple[list[Any], list[Any]]:
        loop = asyncio.get_running_loop()
        inbox = Inbox(loop)
        for message, later in (("a", 0.0), ("b", 0.01), ("now!", 0.02)):
            loop.call_later(later, inbox.put, InboxItem("", message))
        hurried = await inbox.linger(60, lambda item: not item.message.endswith("!"))
        loop.call_later(0.0, inbox.put, InboxItem("", "c"))
        return hurried, await inbox.linger(0.05, lambda item: True)

    hurried, patient = asyncio.run(asyncio.wait_for(main(), 10))
    assert [item.message for item in hurried] == ["a", "b", "now!"]
    assert [item.message for item in patient] == ["c"]


def test_while_the_inbox_lingers_only_what_cannot_wait_wakes_the_loop(monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> int:
        inbox, woken = Inbox(asyncio.get_running_loop()), list[None]()
        wake = inbox.wake
        monkeypatch.setattr(inbox, "wake", lambda: [woken.append(None), wake()])
        lingering = asyncio.create_task(inbox.linger(60, lambda item: item.message != "now!"))
        await asyncio.sleep(0)
        for message in [*range(100), "now!"]:
            inbox.put(InboxItem("", message))
        assert len(await lingering) == 101
        return len(woken)

    assert asyncio.run(asyncio.wait_for(main(), 10)) == 1


def test_the_inbox_gives_all_that_came_from_any_thread_in_order() -> None:
    async def main() -> list[Any]:
        inbox, found = Inbox(asyncio.get_running_loop()), list[Any]()
        threads = [threading.Thread(target=lambda: [inbox.put(InboxItem("", n)) for n in range(500)]) for _ in range(4)]
        for thread in threads:
            thread.start()
        while len(found) < 2000:
            found += [item.message for item in await inbox.take(5)]
        return found

    found = asyncio.run(main())
    assert sorted(found) == sorted([*range(500)] * 4)


def test_the_inbox_waits_as_long_as_it_is_told_and_can_be_woken() -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        inbox = Inbox(loop)
        assert await inbox.take(0.01) == []
        loop.call_soon(inbox.wake)
        assert await asyncio.wait_for(inbox.take(None), 5) == []

    asyncio.run(main())


def test_a_message_after_the_end_is_no_error() -> None:
    loop = asyncio.new_event_loop()
    inbox = Inbox(loop)
    loop.close()
    inbox.put(InboxItem("", "late"))
    assert [item.message for item in inbox.drain()] == ["late"]


def test_an_answer_is_given_once() -> None:
    reply: Future[Any] = Future()
    settle(reply, "first")
    settle(reply, "second")
    settle(None, "nobody")
    assert reply.result(0) == "first"
    cancelled: Future[Any] = Future()
    cancelled.cancel()
    settle(cancelled, "too late")
    refused: Future[Any] = Future()
    settle(refused, Refused("no"))
    assert isinstance(refused.result(0), Refused)  # a refusal is an answer, an error is raised
    failed: Future[Any] = Future()
    settle(failed, ValueError("a bug"))
    with pytest.raises(ValueError, match="a bug"):
        failed.result(0)


# -- the feed


def test_who_waits_gets_the_first_state_that_will_do() -> None:
    feed = Feed()
    later = feed.until(lambda state: state.seq >= 2)
    for seq in (1, 2, 3):
        feed.publish(RunState(seq=seq), [])
    assert later.result(0).seq == 2
    assert feed.until(lambda state: state.seq >= 2).result(0).seq == 3


def test_who_stops_waiting_no_longer_keeps_the_run_in_memory() -> None:
    feed = Feed()
    with pytest.raises(TimeoutError):
        feed.wait(lambda state: state.seq > 0, 0.01)
    with pytest.raises(TimeoutError):
        waiting.wait(feed, lambda state: state.seq > 0, 0.01, awaited_people=lambda _: "")
    assert not feed.needed
    given_up, waits = feed.until(lambda state: state.seq > 0), feed.until(lambda state: state.seq > 0)
    given_up.cancel()
    assert feed.needed
    feed.publish(RunState(seq=1), [])
    assert waits.result(0).seq == 1
    assert not feed.needed


def test_a_feed_that_ended_tells_why_but_gives_what_is_there() -> None:
    feed = Feed()
    feed.publish(RunState(seq=5), [])
    waiting = feed.until(lambda state: state.seq > 5)
    feed.end(HexdagError("the end"))
    feed.end(HexdagError("another end"))
    assert str(waiting.exception(0)) == "the end"
    assert str(feed.until(lambda state: state.seq > 5).exception(0)) == "the end"
    assert feed.until(lambda state: state.seq == 5).result(0).seq == 5


def test_the_threads_of_observers_end_with_the_feed() -> None:
    feed, seen = Feed(), list[Any]()
    before = threading.active_count()
    feed.observe(seen.append)
    feed.publish(RunState(seq=1), ["event"])
    feed.end(HexdagError("the end"))
    until(lambda: threading.active_count() <= before)
    assert seen == ["event"]
    feed.observe(seen.append)()
    assert threading.active_count() <= before


# -- threads


def test_a_call_on_a_thread_gives_its_result_or_its_error() -> None:
    def fails() -> None:
        raise ValueError("no")

    async def main() -> None:
        assert await on_thread(lambda: threading.current_thread().name, "mine") == "mine"
        with pytest.raises(ValueError, match="no"):
            await on_thread(fails, "mine")
        with pytest.raises(RuntimeError, match="SystemExit: 2"):
            await on_thread(lambda: sys.exit(2), "mine")

    asyncio.run(main())


def test_a_call_that_never_ends_can_be_left_alone() -> None:
    stuck = threading.Event()

    async def main() -> None:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(on_thread(lambda: stuck.wait(60), "mine"), 0.01)

    asyncio.run(main())
    stuck.set()


def test_a_loop_ends_though_a_call_hangs() -> None:
    thread, ended = LoopThread("a loop"), threading.Event()
    thread.start()

    async def sleeps() -> None:
        try:
            await asyncio.sleep(600)
        finally:
            ended.set()

    thread.submit(sleeps())
    thread.stop()
    thread.stop()
    assert ended.wait(5)
    assert thread.loop.is_closed()


@pytest.mark.slow
@pytest.mark.filterwarnings("error")
def test_whoever_asks_while_a_loop_ends_is_answered() -> None:
    for _ in range(either(5, 20)):
        thread, ends = LoopThread("a loop"), list[str]()
        thread.start()

        async def work() -> str:
            return "done"

        def asks(thread: LoopThread = thread, work: Any = work, ends: list[str] = ends) -> None:
            with suppress(HexdagError, CancelledError):
                while True:
                    thread.run(work(), 10)
            ends.append("told")

        asking = [threading.Thread(target=asks) for _ in range(4)]
        for one in asking:
            one.start()
        thread.stop()
        for one in asking:
            one.join(20)
        assert ends == ["told"] * 4
        gc.collect()  # a coroutine that nobody has awaited would say so here


def test_a_task_that_swallows_a_cancellation_is_ended_all_the_same(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hexdag_lab.runtime.thread.AGAIN", 0.01)
    swallowed = []

    async def stubborn() -> None:
        while len(swallowed) < 3:
            try:
                await asyncio.sleep(600)
            except asyncio.CancelledError:
                swallowed.append(1)

    async def fails() -> None:
        raise OSError("gone")

    async def main() -> None:
        tasks = [asyncio.create_task(work) for work in (stubborn(), asyncio.sleep(600), fails())]
        await asyncio.sleep(0)
        await asyncio.wait_for(cancelled(tasks), 5)
        assert all(task.done() for task in tasks)

    asyncio.run(main())
    assert len(swallowed) == 3


# -- other processes


@pytest.fixture
def url(tmp_path: Path) -> str:
    return f"sqlite:///{tmp_path}/lab.db"


def held(gate: str) -> int:
    pass_gate(gate)
    return 1


def test_another_process_follows_and_commands(url: str, tmp_path: Path) -> None:
    gate = tmp_path / "gate"
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(gate)})))
        with apart(url) as other:
            theirs = other.attach(run.id)
            theirs.pause()
            assert run.status == "PAUSED"
            theirs.resume()
            open_gate(gate)
            assert theirs.wait(30) == {"held": 1}
            until(lambda: [e.seq for e in theirs.events()] == [e.seq for e in run.events()], "here it is told after")


def test_a_command_for_a_run_that_nobody_leads_counts_when_somebody_does(url: str, tmp_path: Path) -> None:
    gate = tmp_path / "gate"
    with hx.Lab(pool="inline", store=url) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(gate)})), run_id="left")
    with hx.Lab(pool="inline", store=url) as lab:  # leads, but not that run
        id_, row = store_schema.pack_command(
            "left", ms.Pause(time.time(), lab.owner.id), connection_of(lab).shipping.key
        )
        lab._connection.run(lab._connection.store.commit(append={store_schema.INBOX: [row]}))
        until(lambda: connection_of(lab).client._consumer.heard == 1)
        assert lab._connection.run(lab._connection.store.get(store_schema.reply_key(id_))) is None
        run = lab.attach("left")
        until(lambda: run.status == "PAUSED")
        assert (
            store_schema.unpack_reply(lab._connection.run(lab._connection.store.get(store_schema.reply_key(id_))).data)
            is True
        )
        run.resume()
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.attach("left")
        open_gate(gate)
        assert run.wait(30) == {"held": 1}
        assert len([e for e in run.events() if e.kind == "RunPaused"]) == 1, "it does not count twice"


def test_answered_commands_are_deleted_and_others_wait(
    url: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(commands, "PAGE", 2)
    monkeypatch.setattr(commands, "CLEAN_INTERVAL", 0.01)
    monkeypatch.setattr(commands, "ANSWER_KEPT", 0.0)
    graph = hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(tmp_path / "gate")}))
    with hx.Lab(pool="inline", store=url) as lab:
        lab.start(graph, run_id="left")
    with hx.Lab(pool="inline", store=url) as lab:
        lab.start(graph, run_id="led")

        answers: list[str] = []

        def sent(*runs: str) -> None:
            pause = ms.Pause(time.time(), lab.owner.id)
            ids, rows = zip(
                *(store_schema.pack_command(run, pause, connection_of(lab).shipping.key) for run in runs), strict=True
            )
            answers.extend(store_schema.reply_key(id_) for id_ in ids)
            nobodys = json.dumps({"mac": "", "body": json.dumps({"id": "me", "run": "led", "message": "{}"})}).encode()
            lab._connection.run(lab._connection.store.commit(append={store_schema.INBOX: [b"damaged", nobodys, *rows]}))

        def places() -> list[int]:
            return [row.seq for row in lab._connection.run(lab._connection.store.read(store_schema.INBOX))]

        def answered() -> list[bool]:
            return [lab._connection.run(lab._connection.store.get(key)) is not None for key in answers]

        sent(*["led"] * 5, "left", *["led"] * 5)
        until(lambda: places() == [*range(8, 14)], "the eighth waits until somebody leads its run")
        until(lambda: answered() == [False] * 6 + [True] * 5, "the answers to deleted commands are deleted, too")
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.attach("left")
        until(lambda: run.status == "PAUSED")
        until(lambda: places() == [13], "the last one stays")
        assert len([e for e in run.events() if e.kind == "RunPaused"]) == 1
    open_gate(tmp_path / "gate")


def test_an_answer_stays_as_long_as_its_command(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """A store may keep rows that could be deleted. Without its answer, a command would be decided again."""
    monkeypatch.setattr(commands, "ANSWER_KEPT", 0.0)
    store = MemoryStore()
    with hx.Lab(pool="inline", store=store) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(tmp_path / "gate")})), run_id="led")
        consumer, do = connection_of(lab).client._consumer, lab._connection.run
        sent = [
            store_schema.pack_command("led", ms.Pause(time.time(), lab.owner.id), connection_of(lab).shipping.key)
            for _ in "123"
        ]
        do(store.commit(append={store_schema.INBOX: [row for _, row in sent]}))
        until(lambda: consumer.offset == 3)

        def answered() -> list[bool]:
            do(consumer._clean())
            do(consumer._delete_answers())
            return [do(store.get(store_schema.reply_key(id_))) is not None for id_, _ in sent]

        with monkeypatch.context() as lazy:
            lazy.setattr(store, "trim", AsyncMock())
            assert answered() == [True, True, True]
        do(store.trim(store_schema.INBOX, 2))
        assert answered() == [False, False, True]
        open_gate(tmp_path / "gate")


def test_a_command_that_nobody_answers_says_so(url: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(follower, "TIMEOUT", 0.2)
    with hx.Lab(pool="inline", store=url) as lab:
        lab.start(hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(tmp_path / "gate")})), run_id="left")
    with hx.Lab(pool="inline", store=url), apart(url) as other:
        answer = connection_of(other).client.command("left", ms.Pause(time.time(), other.owner.id))
        with pytest.raises(StoreUnavailable, match=r"no answer within .*counts when the run is continued"):
            answer.result(30)
    open_gate(tmp_path / "gate")


def test_a_journal_that_cannot_be_read_is_told_to_who_waits(url: str) -> None:
    with hx.Lab(pool="inline", store=url) as lab, apart(url) as other:
        lab._connection.run(
            lab._connection.store.commit(append={store_schema.journal("odd"): [b'{"!": "FromTheFuture"}']})
        )
        with pytest.raises(SchemaError, match="FromTheFuture"):
            connection_of(other).client.feed("odd").until(lambda state: state.over).result(30)


def test_who_follows_is_told_when_the_lab_is_closed(url: str, tmp_path: Path) -> None:
    with hx.Lab(pool="inline", store=url) as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("held", held, params={"gate": str(tmp_path / "gate")})))
        other = apart(url)
        waiting = other.attach(run.id).feed.until(lambda state: state.over)
        doors = connection_of(other).client
        other.close()
        assert "the lab is closed" in str(waiting.exception(30))
        assert "the lab is closed" in str(doors.command(run.id, ms.Pause(time.time(), "me")).exception(30))
        open_gate(tmp_path / "gate")
