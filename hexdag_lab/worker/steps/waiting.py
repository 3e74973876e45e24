"""`wait_in_place`: how sync code waits for people or money."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import ExitStack, contextmanager, nullcontext
from typing import Any

from hexdag_lab.worker.process.jobs import current_jobs
from hexdag_lab.worker.process.shared_loop import off_the_loop
from hexdag_lab.worker.process.task_cancels import watching_cancels

from .scope import AttemptSuspended, current_scope

POLL_INTERVAL = 0.25  #: seconds; a thread that waits without end cannot be interrupted
MAX_POLL_INTERVAL = 2.0  #: for one that has waited long, and whose caller cannot cancel it
SLOWDOWN = 1.5  #: from one poll to the next


def wait_in_place(decision: Future[Any]) -> None:
    """Block until a step is decided, and let other tasks and jobs go on. Raises if the caller has gone meanwhile."""
    undecided = threading.Lock()  # a hundred threads may poll, and a bare lock costs the least
    undecided.acquire()
    decision.add_done_callback(lambda _: undecided.release())
    jobs = current_jobs()
    holds_up_exit = bool(jobs) or not threading.current_thread().daemon
    is_watched = holds_up_exit or asyncio._get_running_loop() is not None
    interval = POLL_INTERVAL
    with watching_cancels() as raise_if_cancelled, nullcontext() if jobs else _as_waiting_thread():
        with off_the_loop(pauses_tasks=False), ExitStack() as lent:
            for job in jobs:
                lent.enter_context(job.lending_thread())
            while not undecided.acquire(timeout=interval):
                if not is_watched:  # or a hundred waiting cases would double the CPU time of an idle lab
                    interval = min(MAX_POLL_INTERVAL, interval * SLOWDOWN)
                raise_if_cancelled()
                for job in jobs:
                    job.raise_if_abandoned()
                if holds_up_exit:
                    _give_up_at_exit()
            for job in jobs:
                job.confirm_caller()
        raise_if_cancelled()


@contextmanager
def _as_waiting_thread() -> Iterator[None]:
    scope, thread = current_scope(), threading.current_thread()
    if scope is not None:
        scope.attempt.waiting_threads.add(thread)
    try:
        yield
    finally:
        if scope is not None and scope.attempt.signal is None:
            scope.attempt.waiting_threads.discard(thread)


def _give_up_at_exit() -> None:
    """Suspends the waiting attempt if Python is exiting. It joins all pools' threads before `atexit` closes a lab."""
    if getattr(threading, "_SHUTTING_DOWN", False) and (scope := current_scope()) is not None:
        why = "its process has ended"
        signal = AttemptSuspended("", gave_up=why)
        scope.attempt.end_with(signal, why)
        raise signal
