"""A program that runs a command, and leaves none of its processes behind: `guard.py PARENT FOLDER COMMAND…`.

It ends them when the command exits, on SIGTERM, and when the process PARENT dies, even by `kill -9`.
"""

from __future__ import annotations

import ctypes
import os
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress

import psutil

POLL_INTERVAL = 0.1  #: seconds
GRACE = 2.0  #: seconds between SIGTERM and SIGKILL
PR_SET_CHILD_SUBREAPER = 36


def main(parent: int, folder: str, command: list[str]) -> int:
    """Return the command's exit code."""
    signals: list[int] = []
    for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda number, frame: signals.append(number))
    if sys.platform == "linux":  # orphans then become children of this process, even in a session of their own
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    try:
        process = subprocess.Popen(command, process_group=0)
    except OSError as error:
        print(f"cannot start {command[0]}: {error.strerror}")
        return 127
    while process.poll() is None and not signals and os.getppid() == parent:
        time.sleep(POLL_INTERVAL)
    code = process.poll()
    _end_all(process.pid)
    shutil.rmtree(folder, ignore_errors=True)
    return 1 if code is None else code if code >= 0 else 128 - code


def _end_all(group: int) -> None:
    for number in (signal.SIGTERM, *[signal.SIGKILL] * 5):  # a process may start another one meanwhile
        children = psutil.Process().children(recursive=True)
        with suppress(OSError):
            os.killpg(group, number)
        for child in children:
            with suppress(psutil.Error):
                child.send_signal(number)
        psutil.wait_procs(children, GRACE)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]), sys.argv[2], sys.argv[3:]))
