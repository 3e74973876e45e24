"""Up to Python 3.11, a new thread has its parent's id until it runs. An exception for the parent would end it there,
and the parent would wait for its start for ever."""

import ctypes
import threading
from contextlib import suppress
from queue import SimpleQueue

from hexdag_lab.support.stopped import Stopped
from hexdag_lab.worker.process.timeout import RunningCall


def test_a_call_is_not_interrupted_while_it_starts_a_thread():
    running, was_interrupted = RunningCall(), []

    class SlowToStart(threading.Thread):
        def _bootstrap(self):
            was_interrupted.append(running._interrupt(waited=0.0))
            super()._bootstrap()

    with suppress(Stopped):
        running.run(lambda _: SlowToStart().start())
    assert was_interrupted == [False]


def test_a_timeout_stops_a_call_only_once_its_thread_has_started(monkeypatch):
    running, caller = RunningCall(), threading.current_thread()
    had_started = SimpleQueue()

    class SlowToStart(threading.Thread):
        def _bootstrap(self):
            running.stop(caller)
            super()._bootstrap()

    def call(_):
        child.start()
        return had_started.get(timeout=60)

    child = SlowToStart()
    monkeypatch.setattr(
        ctypes.pythonapi, "PyThreadState_SetAsyncExc", lambda *_: had_started.put(child.ident is not None)
    )
    assert running.run(call)


def test_a_call_that_enters_its_clean_up_while_its_stack_is_read_is_not_interrupted(monkeypatch):
    running, reached, gate, cleaned = RunningCall(), SimpleQueue(), SimpleQueue(), []

    def call(_):
        try:
            reached.put("work")
            gate.get(timeout=60)
        finally:
            reached.put("clean-up")
            cleaned.append(gate.get(timeout=60))

    def let_it_move_on(_):
        gate.put("go")
        reached.get(timeout=60)
        return False

    monkeypatch.setattr(f"{RunningCall.__module__}._is_starting_thread", let_it_move_on)
    thread = threading.Thread(target=running.run, args=(call,))
    thread.start()
    reached.get(timeout=60)
    running._interrupt(waited=0.0)
    gate.put("done")
    thread.join(60)
    assert cleaned == ["done"]
