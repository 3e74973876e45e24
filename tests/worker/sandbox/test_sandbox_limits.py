"""Code that does not end well fails its own attempt, and leaves nothing behind."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import psutil
import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.worker.process.thread_limits import ThreadLimits
from hexdag_lab.worker.sandbox import limits
from hexdag_lab.worker.sandbox.servers import DESCRIPTORS, WarmServer, warm_server
from tests.worker.attempts import Blobs
from tests.worker.sandbox.confined import MARKS, confined, is_gone

pytestmark = MARKS


def until(met: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 60
    while not (found := met()):
        assert time.monotonic() < deadline
        time.sleep(0.01)
    return found


@pytest.fixture
def server(monkeypatch: pytest.MonkeyPatch) -> WarmServer:
    """A server that the pools of other test files do not use, since it inherits a variable that they lack."""
    monkeypatch.setenv("LIMITS_TEST_MAX_THREADS", "1")
    return warm_server((), os.environ)


def folders(server: WarmServer) -> set[Path]:
    """The temporary folders of its attempts."""
    return {entry for entry in server.folder.iterdir() if entry.name.isdigit()}


def loops() -> None:
    print("begun")
    while True:
        pass


def allocates() -> None:
    held = [b"x" * 10**7 for _ in range(100)]
    time.sleep(len(held))


def allocates_in_forks() -> None:
    os.fork()
    os.fork()
    held = b"x" * 10**8
    time.sleep(len(held))


def forks() -> None:
    for _ in range(limits.MOST_PROCESSES + 5):
        os.posix_spawnp("sleep", ["sleep", "60"], {"PATH": os.defpath})
    time.sleep(60)


def prints() -> None:
    for _ in range(1000):
        print("x" * 10**6)


def writes_a_huge_file() -> None:
    with tempfile.TemporaryFile() as file:
        file.truncate(limits.MOST_FILE + 1)


def hides_its_files() -> None:
    os.chdir(tempfile.gettempdir())
    for _ in range(40):
        Path("d" * 200).mkdir()
        os.chdir("d" * 200)
    time.sleep(60)


@pytest.mark.parametrize(
    ("fn", "words"),
    [
        (allocates, "MemoryError: it was stopped at 300 MB of memory; use less, or allow more with hx.Sandbox(memory="),
        (allocates_in_forks, "stopped at 300 MB"),
        (forks, "more than 64 processes"),
        (prints, "printed more than 100 MB"),
        (writes_a_huge_file, "a file in the sandbox has at most 2 GB"),
        (hides_its_files, "its temporary folder grew"),
        (lambda: sys.exit(3), "the code called exit(3); return a value"),
        (lambda: os._exit(0), "exited with code 0 before the node returned"),
        (lambda: os.kill(os.getpid(), signal.SIGSEGV), "crashed (Segmentation fault)"),
    ],
)
def test_the_failure_says_what_has_happened(server: WarmServer, fn: Any, words: str) -> None:
    reported = confined(fn, sandbox=hx.Sandbox(memory="300MB"))
    assert words in str(reported.failure)
    assert sum(map(len, reported.blobs.kept.values())) < 100_000
    assert psutil.Process(server.process.pid).children() == []
    assert not folders(server)


def test_an_attempt_that_ends_before_its_worker_hears_of_it_and_is_withdrawn_leaves_no_folder(server) -> None:
    def wanted() -> bool:
        if not asked:
            asked.append(until(lambda: folders(server) and not psutil.Process(server.process.pid).children()))
            assert confined(lambda: 2).value == 2  # by now the server has reported the end of the first
        return False

    asked = []
    assert isinstance(confined(lambda: 1, wanted=wanted).said[-1], ms.Lost)
    assert not folders(server)


def test_the_server_removes_the_folder_of_an_attempt_whose_worker_has_stopped_listening(server) -> None:
    with ExitStack() as stack:
        pairs = [tuple(map(stack.enter_context, socket.socketpair())) for _ in range(DESCRIPTORS)]
        server.request(None, 10**9, (), [theirs.fileno() for _, theirs in pairs])
        folder = server.folder / str(int(pairs[0][0].recv(100)))
        folder.mkdir()
    until(lambda: not folder.exists())


def test_a_loop_is_stopped_and_its_output_is_kept() -> None:
    reported = confined(loops, timeout=1.0)
    assert str(reported.failure).startswith("TimeoutError: it was stopped after 1 s")
    assert reported.read(reported.failure.output) == [{"stream": "stdout", "text": "begun\n"}]


@pytest.mark.parametrize("sandbox", [hx.Sandbox(), None])
def test_no_process_and_no_file_outlives_an_attempt(sandbox: hx.Sandbox | None) -> None:
    def leaves(detached: bool) -> list[Any]:
        (folder := Path(tempfile.gettempdir(), "locked")).mkdir(mode=0)
        (folder.parent / "file").touch()
        assert (folder.parent / "file").exists()
        return [subprocess.Popen(["sleep", "60"], start_new_session=detached).pid, str(folder.parent)]

    pid, folder = confined(leaves, {"detached": sandbox is not None}, sandbox=sandbox).value
    assert not psutil.pid_exists(pid)
    assert not Path(folder).exists()


def test_attempts_run_side_by_side_and_share_nothing() -> None:
    def draws() -> list[Any]:
        import random

        import numpy as np

        seen = hasattr(np, "mark")
        np.mark = True
        return [seen, os.getpid(), random.random(), float(np.random.rand())]

    with ThreadPoolExecutor(4) as threads:
        seen, *others = zip(*threads.map(lambda _: confined(draws).value, range(8)), strict=True)
    assert not any(seen)
    assert [len(set(values)) for values in others] == [8, 8, 8]


def test_a_server_that_dies_takes_its_attempts_along_and_is_replaced() -> None:
    confined(lambda: 1)
    server, reports = psutil.Process(warm_server((), os.environ).process.pid), []

    def starts() -> None:
        subprocess.run(["sleep", "60"], check=False)

    thread = threading.Thread(target=lambda: reports.append(confined(starts)))
    thread.start()
    family = until(lambda: len(found := server.children(recursive=True)) == 2 and found)
    server.kill()
    thread.join()
    assert "supervises the sandbox has died" in reports[0].failure.message
    until(lambda: all(is_gone(process.pid) for process in family))
    assert confined(lambda: 2).value == 2


def test_nothing_outlives_a_worker_that_is_killed(tmp_path: Path) -> None:
    program = (
        "import subprocess; from tests.worker.sandbox.confined import confined\n"
        "from hexdag_lab.worker.sandbox import servers; servers.MAX_TMPDIR_BYTES = 1000\n"
        "confined(lambda: subprocess.call(['sleep', '60']))"
    )
    environment = {**os.environ, "TMPDIR": str(tmp_path)}
    with subprocess.Popen([sys.executable, "-c", program], env=environment, cwd=Path(__file__).parents[3]) as worker:
        family = until(lambda: len(found := psutil.Process(worker.pid).children(recursive=True)) == 3 and found)
        worker.kill()
    until(lambda: all(is_gone(process.pid) for process in family))
    assert not list(tmp_path.glob("hexdag-*"))


@pytest.mark.slow
def test_a_long_temporary_folder_leaves_room_for_sockets(tmp_path: Path) -> None:
    (long := tmp_path / ("long" * 15)).mkdir()
    program = (
        "import multiprocessing; from tests.worker.sandbox.confined import confined\n"
        "def shares():\n"
        "    with multiprocessing.Manager() as manager: return list(manager.list([7]))\n"
        "assert confined(shares).value == [7]"
    )
    environment = {**os.environ, "TMPDIR": str(long)}
    subprocess.run([sys.executable, "-c", program], env=environment, cwd=Path(__file__).parents[3], check=True)


def test_a_full_disk_fails_the_attempt(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hexdag_lab.worker.sandbox.outage.PAUSE", 0.0)

    def writes() -> None:
        raise OSError(28, os.strerror(28))

    full = Blobs()
    full.full = True
    ours, theirs = confined(lambda: "x" * 5000, blobs=full).failure, confined(writes).failure
    assert ("the disk is full" in ours.message, ours.retry_after) == (True, 0)
    assert ("the disk is full; free some space" in theirs.message, theirs.retry_after) == (True, None)


def test_an_experiment_gets_its_share_of_the_cores() -> None:
    def threads() -> list[int]:
        import numpy  # noqa: F401
        from threadpoolctl import threadpool_info

        return sorted({library["num_threads"] for library in threadpool_info()})

    assert confined(threads, threads=ThreadLimits(lambda: 1)).value == [1]
