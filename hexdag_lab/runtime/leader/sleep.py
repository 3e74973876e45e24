"""Keeps the machine awake while a study runs, and notices if it has slept anyway."""

from __future__ import annotations

import shutil
import subprocess
import sys
import time
from collections.abc import Mapping
from contextlib import suppress

from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState

from .inbox import InboxItem

HEARTBEAT = 1.0  #: seconds
MIN_SLEEP = 5.0  #: seconds without a heartbeat that count as sleep

#: Each holds its lock while `cat` runs, and `cat` ends with its input: also when this process is killed.
_INHIBITORS = {
    "darwin": ("caffeinate", "-i", "cat"),
    "linux": ("systemd-inhibit", "--what=idle:sleep", "--who=hexdag-lab", "--why=A study is running", "cat"),
}


class SleepDetector:
    """Finds gaps between heartbeats. It reads the wall clock, because the monotonic one stops in sleep."""

    def __init__(self) -> None:
        self._last = time.time()
        self._slept = 0.0

    def beat(self) -> bool:
        """Note that this process is running. Return whether there is sleep to report."""
        now = time.time()
        if now - self._last >= MIN_SLEEP:
            self._slept += now - self._last
        self._last = now
        return self._slept > 0

    def take_news(self, led: Mapping[str, RunState]) -> list[InboxItem]:
        """Return a message for each study if this process has stood still since the last call."""
        if not self.beat():
            return []
        message = ms.Slept(self._last, self._slept)
        self._slept = 0.0
        return [InboxItem(run, message) for run, state in led.items() if state.study is not None]


class WakeLock:
    """Asks the system not to sleep. Where it cannot or will not, nothing happens."""

    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None

    def hold(self) -> None:
        """Take the lock, unless that was tried since the last release."""
        command = _INHIBITORS.get(sys.platform)
        if self._process is not None or command is None or not shutil.which(command[0]):
            return
        with suppress(OSError):
            self._process = subprocess.Popen(
                command,
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,  # without a terminal, it cannot ask for a password
            )

    def release(self) -> None:
        """Let the machine sleep again."""
        if self._process is not None:
            with self._process as process:
                process.kill()
            self._process = None
