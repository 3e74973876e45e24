"""`PoolJob`: a function that a node has handed to a thread pool, as frameworks do with sync tools.

A job that waits for people must not use up its pool, and must not go on after its caller has gone. No pool offers
either, so `follow_jobs` hooks `ThreadPoolExecutor`, which asyncio uses too, and anyio.
"""

from __future__ import annotations

import asyncio
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import partial, wraps
from queue import Empty
from types import ModuleType
from typing import Any, TypeVar

from hexdag_lab.model_calls.recorder import current_recorder, detached
from hexdag_lab.support.import_hooks import on_import

T = TypeVar("T")

POLL_INTERVAL = 0.2  #: seconds
MAX_ABSENCE = 2.0  #: seconds after `result(timeout)` has expired, in which a caller that only polls asks again
MAX_SPARE_THREADS = 1000  #: in a process; otherwise each queued job would start when the money runs out

_spare_threads = threading.Semaphore(MAX_SPARE_THREADS)
_here = threading.local()
_hooking = threading.Lock()
_is_hooked = threading.Event()


class WaitAbandoned(BaseException):
    """Ends a job whose caller has gone. A BaseException, so that `except Exception` does not try again."""

    def __str__(self) -> str:
        return "the caller was cancelled or has timed out, so its request is withdrawn; wait without a timeout"


class PoolJob(ABC):
    """`outer` is the job that has started this one."""

    def __init__(self) -> None:
        self.outer: PoolJob | None = getattr(_here, "job", None)
        self.is_cancelled = False

    def run(self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> T:
        _here.job = self
        try:
            return function(*args, **kwargs)
        finally:
            _here.job = None

    @abstractmethod
    def lending_thread(self) -> AbstractContextManager[None]:
        """Let its pool run one more job meanwhile."""

    @abstractmethod
    def raise_if_abandoned(self) -> None:
        """Raise if its caller has gone."""

    def confirm_caller(self) -> None:
        """Like `raise_if_abandoned`, but in doubt waits until it is known whether the caller has gone."""
        self.raise_if_abandoned()


def current_jobs() -> list[PoolJob]:
    """Return the job of this thread, and those that have started it."""
    jobs = []
    job: PoolJob | None = getattr(_here, "job", None)
    while job is not None:
        jobs.append(job)
        job = job.outer
    return jobs


def follow_jobs() -> None:
    """Hook the pools. Only the jobs of nodes are affected. Further calls do nothing."""
    with _hooking:
        if not _is_hooked.is_set():
            _hook_executors()
            on_import("anyio._backends._asyncio", _hook_anyio)
            _is_hooked.set()


# -- concurrent.futures


class _ExecutorJob(PoolJob):
    """While it waits, a spare thread serves its pool. To that thread, it is the pool's queue."""

    def __init__(self, executor: ThreadPoolExecutor) -> None:
        super().__init__()
        self._executor: ThreadPoolExecutor | None = executor  # None once the job has ended
        self._queue: Any = executor._work_queue
        self.timed_out_at: float | None = None  #: None while its caller is not known to be absent
        self._waits = 0
        self._spare: threading.Thread | None = None
        self._lock = threading.Lock()

    def run(self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> T:
        try:
            return super().run(function, *args, **kwargs)
        finally:
            with self._lock:
                self._executor = None

    def raise_if_abandoned(self) -> None:
        since = self.timed_out_at
        if self.is_cancelled or (since is not None and time.monotonic() - since > MAX_ABSENCE):
            raise WaitAbandoned

    def confirm_caller(self) -> None:
        since = self.timed_out_at
        self.raise_if_abandoned()
        while since is not None and self.timed_out_at == since:
            time.sleep(POLL_INTERVAL)
            self.raise_if_abandoned()

    @contextmanager
    def lending_thread(self) -> Iterator[None]:
        with self._lock:
            self._waits += 1
            self._start_spare()
        try:
            yield
        finally:
            with self._lock:
                self._waits -= 1

    def _start_spare(self) -> None:
        """Starts a temporary thread that works for the pool in place of this waiting job, if one is allowed."""
        if self._spare is not None or self._executor is None:
            return
        # One at a time also means one after the other.
        if self._executor._max_workers == 1 or not _spare_threads.acquire(blocking=False):
            return
        # The pool itself could not shrink again, nor grow during its `shutdown`. A twin has its initializer too.
        twin = object.__new__(ThreadPoolExecutor)
        vars(twin).update(vars(self._executor))
        vars(twin).update(_work_queue=self, _threads=set(), _idle_semaphore=threading.Semaphore(0), _shutdown=True)
        with detached():
            twin._adjust_thread_count()
        (self._spare,) = twin._threads

    def take_thread_back(self) -> None:
        """Wait for the spare thread's last job, so that the pool keeps to its size, and `shutdown` waits for all."""
        if (spare := self._spare) is not None:
            spare.join()

    def get(self, block: bool = True) -> object:
        """Return the spare thread's next job; None ends it."""
        is_shut_down = False
        while True:
            with self._lock:
                if is_shut_down or not self._waits or self._executor is None:
                    self._spare = None
                    _spare_threads.release()
                    return None
            with suppress(Empty):
                work = self._queue.get(timeout=POLL_INTERVAL)
                if work is not None:
                    return work
                self._queue.put(work)  # it is meant for the pool's own threads
                is_shut_down = True

    get_nowait = get

    def put(self, work: None) -> None:
        """Does nothing. A pool's thread that ends calls this to wake the next one, and the spare has none."""


class _JobFuture(Future[Any]):
    """Tells its job what the caller does."""

    job: _ExecutorJob

    def cancel(self) -> bool:
        self.job.is_cancelled |= not self.done()
        return super().cancel()

    def result(self, timeout: float | None = None) -> Any:
        self.job.timed_out_at = None
        try:
            return super().result(timeout)
        finally:
            if not self.done():
                self.job.timed_out_at = time.monotonic()
            del self  # an error's traceback would refer to its own future

    def set_result(self, result: Any) -> None:
        super().set_result(result)
        self.job.take_thread_back()

    def set_exception(self, exception: BaseException | None) -> None:
        super().set_exception(exception)
        self.job.take_thread_back()


def _hook_executors() -> None:
    submit: Callable[..., Any] = ThreadPoolExecutor.submit

    @wraps(submit)
    def submit_job(self: ThreadPoolExecutor, fn: Any, /, *args: Any, **kwargs: Any) -> Any:
        if current_recorder() is None:
            return submit(self, fn, *args, **kwargs)
        job = _ExecutorJob(self)
        future = submit(self, job.run, fn, *args, **kwargs)
        if type(future) is Future:
            vars(future)["job"] = job
            future.__class__ = _JobFuture
        return future

    ThreadPoolExecutor.submit = submit_job  # type: ignore[method-assign, assignment]


# -- anyio


class _AnyioJob(PoolJob):
    """`limiter` is None if the caller has given its own, which is as good as a lock."""

    def __init__(self, backend: Any, limiter: Any) -> None:
        super().__init__()
        self._backend, self._limiter = backend, limiter
        task = asyncio.current_task()
        assert task is not None
        self._task, self._cancels = task, task.cancelling()

    def raise_if_abandoned(self) -> None:
        # By default, anyio holds a cancellation back until the thread has ended.
        if getattr(_here, "job", None) is self:  # another thread may ask too
            self._backend.check_cancelled()
        if self.is_cancelled or self._task.cancelling() > self._cancels:
            raise WaitAbandoned

    @contextmanager
    def lending_thread(self) -> Iterator[None]:
        if self._limiter is None or not _spare_threads.acquire(blocking=False):
            yield
            return
        self._add_tokens(1)
        try:
            yield
        finally:
            self._add_tokens(-1)
            _spare_threads.release()

    def _add_tokens(self, count: int) -> None:
        def add() -> None:
            self._limiter.total_tokens += count

        with suppress(RuntimeError):  # the loop is closed
            self._task.get_loop().call_soon_threadsafe(add)


def _hook_anyio(module: ModuleType) -> None:
    backend: Any = getattr(module, "AsyncIOBackend", None)
    if not hasattr(backend, "check_cancelled") or not hasattr(backend, "run_sync_in_worker_thread"):  # before 4.1
        return
    run_sync = backend.run_sync_in_worker_thread

    async def run_job(function: Callable[..., Any], *args: Any, **options: Any) -> Any:
        if current_recorder() is None:
            return await run_sync(function, *args, **options)
        job = _AnyioJob(backend, None if options.get("limiter") else backend.current_default_thread_limiter())
        try:
            return await run_sync(partial(job.run, function), *args, **options)
        except asyncio.CancelledError:
            job.is_cancelled = True
            raise

    backend.run_sync_in_worker_thread = staticmethod(run_job)
