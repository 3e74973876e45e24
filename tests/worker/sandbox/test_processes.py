"""Processes, signals and shared memory within an attempt, on this kernel and on simulated older ones."""

from __future__ import annotations

import ctypes
import multiprocessing
import os
import platform
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from multiprocessing.shared_memory import SharedMemory
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.worker.sandbox import limits
from tests.worker.sandbox import promises
from tests.worker.sandbox.confined import MARKS, confined, write
from tests.worker.sandbox.kernels import KERNELS, NO_MOUNTS, can_mount, simulated

pytestmark = MARKS
mounts = pytest.mark.skipif(not can_mount(), reason="this machine gives a process no mounts of its own")
offset = 0


@pytest.fixture(params=KERNELS)
def kernel(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> tuple[str, ...]:
    return simulated(request.param, tmp_path, monkeypatch)


@pytest.fixture
def others_memory() -> Iterator[SharedMemory]:
    memory = SharedMemory(create=True, size=5)
    memory.buf[:] = b"dummy"
    yield memory
    memory.close()
    memory.unlink()


def set_offset(value: int) -> None:
    global offset
    offset = value


def shifted(value: int) -> int:
    return value + offset


def test_pools_run_the_helpers_of_the_node(kernel: tuple[str, ...]) -> None:
    def spreads() -> list[Any]:
        with multiprocessing.Pool(2, set_offset, (10,)) as pool, ProcessPoolExecutor(1) as executor:
            return [pool.map(shifted, [1, 2]), executor.submit(shifted, 3).result(), pool.apply(lambda: 4)]

    reported = confined(spreads, preload=kernel)
    assert (reported.value, reported.succeeded.denied) == ([[11, 12], 3, 4], ())


@mounts
def test_shared_memory_managers_and_new_interpreters_work(kernel: tuple[str, ...]) -> None:
    def shares() -> list[Any]:
        value, memory = multiprocessing.Value("i", 0), SharedMemory(create=True, size=1)

        def work(items: Any) -> None:
            attached = SharedMemory(memory.name)
            value.value, attached.buf[0] = 1, 2
            items.append(3)

        with multiprocessing.Manager() as manager, multiprocessing.get_context("spawn").Pool(1) as pool:
            (process := multiprocessing.Process(target=work, args=(items := manager.list(),))).start()
            process.join()
            return [value.value, memory.buf[0], *items, pool.apply(shifted, (4,))]

    reported = confined(shares, preload=kernel)
    assert (reported.value, reported.succeeded.denied) == ([1, 2, 3, 4], ())


def test_a_worker_can_send_a_descriptor_as_those_of_torch_do(kernel: tuple[str, ...]) -> None:
    def sends() -> str:
        def work() -> None:
            with tempfile.TemporaryFile(buffering=0) as file:
                file.write(b"batch")
                queue.put(multiprocessing.reduction.DupFd(file.fileno()))
            time.sleep(60)

        queue = multiprocessing.Queue()
        multiprocessing.Process(target=work).start()
        return os.pread(queue.get().detach(), 5, 0).decode()

    assert confined(sends, preload=kernel).value == "batch"


def test_an_experiment_can_stop_its_own_children_and_move_its_files(kernel: tuple[str, ...]) -> None:
    def stops() -> list[Any]:
        (process := multiprocessing.Process(target=time.sleep, args=(60,))).start()
        process.terminate()
        process.join()
        with suppress(subprocess.TimeoutExpired):
            subprocess.run(["sleep", "60"], timeout=0.01, check=False)
        write(Path(tempfile.gettempdir()), {"new/file": "new", "other": "other"})
        write(Path(), {"kept/file": "old"})
        Path(tempfile.gettempdir(), "other").replace("kept/file")
        Path(tempfile.gettempdir(), "new").rename("kept/new")
        texts = [Path(name).read_text() for name in ("kept/file", "kept/new/file")]
        return [process.exitcode, subprocess.call(["timeout", "--foreground", "0.01", "sleep", "60"]), *texts]

    assert confined(stops, preload=kernel).value == [-15, 124, "other", "new"]


def test_the_promises_hold_in_an_attempt_on_each_kernel(kernel: tuple[str, ...]) -> None:
    with promises.dummies() as given:
        sandbox = hx.Sandbox(read=Path(given["folder"], "allowed.txt"), gpu=True)
        assert confined(promises.succeeding, given, sandbox=sandbox, preload=kernel).value == promises.ALLOWED


def test_a_client_of_multiprocessing_reaches_no_listener_of_others() -> None:
    def connects(address: str) -> None:
        multiprocessing.connection.Client(address)

    with tempfile.TemporaryDirectory() as folder, socket.create_server(f"{folder}/socket", family=socket.AF_UNIX):
        assert confined(connects, {"address": f"{folder}/socket"}).failure.kind == "ConnectionRefusedError"


def test_scikit_learn_finds_its_thread_pools_in_a_fork() -> None:
    def counts() -> list[int]:
        import numpy  # noqa: F401
        import threadpoolctl

        with ProcessPoolExecutor(1) as pool:
            return [len(pool.submit(threadpoolctl.threadpool_info).result()), len(threadpoolctl.threadpool_info())]

    in_fork, here = confined(counts).value
    assert in_fork == here > 0


def reaches(name: str) -> list[str]:
    reached = []
    for way, top in (("name", "/"), ("parent", f"/proc/{os.getppid()}/root")):
        with suppress(OSError):
            reached += [way] * (Path(top, "dev/shm", name).read_bytes() == b"dummy")
    return reached


def test_the_shared_memory_of_others_is_out_of_reach(kernel: tuple[str, ...], others_memory: SharedMemory) -> None:
    assert confined(reaches, {"name": others_memory.name}, preload=kernel).value == []


@mounts
def test_private_shared_memory_ends_with_its_attempt() -> None:
    name = f"dummy-{os.getpid()}"
    for _ in range(2):
        assert confined(lambda name: SharedMemory(name, create=True, size=1).size, {"name": name}).value == 1
    assert not Path("/dev/shm", name).exists()


def test_without_mounts_shared_memory_needs_the_owners_yes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, others_memory: SharedMemory
) -> None:
    def spawns() -> None:
        multiprocessing.get_context("spawn").Pool(1).terminate()

    preload, allowing = simulated(NO_MOUNTS, tmp_path, monkeypatch), hx.Sandbox(shared_memory=True)
    for fn in (lambda: multiprocessing.Value("i", 0).value, lambda: SharedMemory(create=True, size=1).unlink(), spawns):
        assert "hx.Sandbox(shared_memory=True), or --shared-memory" in confined(fn, preload=preload).failure.message
        assert confined(fn, preload=preload, sandbox=allowing).succeeded.denied == ()
    assert confined(lambda: multiprocessing.Pool(1).map(abs, [-1]), preload=preload).value == [1]
    assert confined(reaches, {"name": others_memory.name}, preload=preload).value == []
    assert "uses the shared memory of other programs" in allowing.allows()


@mounts
def test_shared_memory_counts_as_memory_also_if_it_is_not_mapped() -> None:
    def fills() -> None:
        for number in range(40):
            Path("/dev/shm", str(number)).write_bytes(bytes(10**7))
        time.sleep(60)

    assert "stopped at 300 MB of memory" in confined(fills, sandbox=hx.Sandbox(memory="300MB")).failure.message


def test_the_disk_below_the_mounts_of_an_ending_process_is_not_its_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    disk = os.statvfs("/")
    monkeypatch.setattr(os, "statvfs", lambda path: disk)
    monkeypatch.setattr(limits, "_is_the_machines", lambda shared: False)
    assert limits._private_shared_memory(os.getpid()) == 0


def test_a_file_without_a_name_counts_towards_the_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fills() -> None:
        with tempfile.TemporaryFile(buffering=0) as file:
            file.write(b"x" * 2 * 10**6)
            time.sleep(60)

    preload = simulated("limits.MOST_DISK = 10**6", tmp_path, monkeypatch)
    assert "its temporary folder grew" in confined(fills, preload=preload).failure.message


def test_a_gpu_gets_what_its_driver_needs_and_that_memory_counts() -> None:
    def as_the_driver(size: int) -> None:
        Path(f"/proc/self/task/{os.getpid()}/comm").write_text("cuda")
        descriptor = ctypes.CDLL(None).memfd_create(b"cuda", 0)  # conda's `os` lacks it
        for _ in range(size):
            os.write(descriptor, bytes(10**7))
        time.sleep(size)

    sandbox = hx.Sandbox(gpu=True, memory="300MB")
    assert confined(as_the_driver, {"size": 0}).failure.kind == "PermissionError"
    assert confined(as_the_driver, {"size": 0}, sandbox=sandbox).value is None
    assert "stopped at 300 MB" in confined(as_the_driver, {"size": 40}, sandbox=sandbox).failure.message


def test_on_macos_an_attempt_is_a_new_interpreter_and_sockets_stay_open_until_they_have_arrived(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def describes() -> list[bool]:
        print("hello")
        return ["this" in sys.modules, b"spawned" in Path("/proc/self/cmdline").read_bytes()]

    def wanted() -> bool:
        still_open.append(all(Path(f"/proc/self/fd/{descriptor}").is_socket() for descriptor in sent))
        return True

    sent, still_open, send_fds = list[int](), list[bool](), socket.send_fds
    monkeypatch.setattr(socket, "send_fds", lambda *given: (sent.extend(given[2]), send_fds(*given)))
    monkeypatch.setattr(platform, "system", lambda: "Darwin")
    reported = confined(describes, sandbox=None, preload=("this",), wanted=wanted)
    assert reported.value == [False, True]
    assert reported.read(reported.succeeded.output) == [{"stream": "stdout", "text": "hello\n"}]
    assert still_open[0]  # the new server has not started by then


def test_a_server_that_does_not_start_says_why(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    write(tmp_path / "site-packages", {"psutil.py": "raise ImportError('a broken psutil')"})
    monkeypatch.setattr(sys, "path", [str(tmp_path / "site-packages"), *sys.path])
    monkeypatch.setenv("BROKEN_MAX_THREADS", "1")  # a server of its own
    monkeypatch.setattr("hexdag_lab.worker.sandbox.attempt.obstacle", lambda: "")
    assert "ImportError: a broken psutil" in confined(lambda: 1).failure.message
