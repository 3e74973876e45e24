"""Runs a command in a terminal, and tells its CPU time and wall time, at its end or at an event on the way."""

from __future__ import annotations

import os
import pty
import select
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import NamedTuple

import psutil

SAMPLING_SECONDS = 0.1
TERMINAL = {"TERM": "xterm", "COLUMNS": "200", "LINES": "50", "MPLBACKEND": "agg"}


class Usage(NamedTuple):
    """Seconds. `cpu` is that of a process with all that it has started, such as the warm parent and its forks."""

    cpu: float
    wall: float


class Timed(NamedTuple):
    """`at_event` is None if the event has not happened."""

    whole: Usage
    at_event: Usage | None
    output: str
    exit_code: int


Event = Callable[[psutil.Process, str], bool]


def family_of(process: psutil.Process) -> list[psutil.Process]:
    with suppress(psutil.Error):
        return [process, *process.children(recursive=True)]
    return []


class CpuMeter:
    """Samples each process of a family, because no parent gets the time of one that is killed with its group."""

    def __init__(self, process: psutil.Process) -> None:
        self._process = process
        self._seconds: dict[int, float] = {}

    def read(self) -> float:
        for member in family_of(self._process):
            with suppress(psutil.Error):
                times = member.cpu_times()
                self._seconds[member.pid] = times.user + times.system
        return sum(self._seconds.values())


def run_python(*arguments: str, event: Event = lambda process, output: False, stop_at_event: bool = False) -> Timed:
    """Run Python. Its standard output and its standard error are a terminal, because a pipe gets no progress."""
    screen, terminal = pty.openpty()
    began = time.perf_counter()
    streams = {"stdin": subprocess.DEVNULL, "stdout": terminal, "stderr": terminal}
    output = b""
    at_event = None
    with subprocess.Popen([sys.executable, *arguments], env=os.environ | TERMINAL, **streams) as process:
        watched = psutil.Process(process.pid)
        meter = CpuMeter(watched)
        while watched.status() != psutil.STATUS_ZOMBIE:
            output += _read(screen, SAMPLING_SECONDS)
            cpu = meter.read()
            if at_event is None and event(watched, output.decode(errors="replace")):
                at_event = Usage(cpu, time.perf_counter() - began)
                if stop_at_event:
                    process.send_signal(signal.SIGINT)
        whole = Usage(meter.read(), time.perf_counter() - began)  # a zombie still has its times
    while rest := _read(screen, 0):
        output += rest
    os.close(screen)
    os.close(terminal)
    return Timed(whole, at_event, output.decode(errors="replace"), process.returncode)


def _read(screen: int, seconds: float) -> bytes:
    return os.read(screen, 2**16) if select.select([screen], [], [], seconds)[0] else b""
