"""The warm servers of this worker: one for each set of preloaded modules and thread limits."""

from __future__ import annotations

import os
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from .access import is_installation
from .confine import command

REQUEST = "dQ1024s"  #: the seconds (0: no limit) and the bytes of memory of an attempt, and modules to import first
DESCRIPTORS = 4  #: of a request: to the server, to the child, and the child's stdout and stderr
PREFIX = "hexdag-sandbox-"
#: the variables that Python and numerical libraries read when they start
_INHERITED = ("LANG", "LC_ALL", "LD_LIBRARY_PATH", "LOKY_MAX_CPU_COUNT", "PYTHONHASHSEED", "PYTHONHOME", "TZ")
_THREAD_LIMITS = ("_NUM_THREADS", "_MAX_THREADS", "_MAXIMUM_THREADS", "_THREAD_LIMIT")


class WarmServer:
    """A running server. It ends by itself when this process does, or when it is idle."""

    def __init__(self, preload: Sequence[str], inherited: Mapping[str, str]) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix=PREFIX))
        self._requests, theirs = socket.socketpair()
        environment = {
            **inherited,
            **dict.fromkeys(("HOME", "TMPDIR", "MPLCONFIGDIR"), str(self.folder)),
            "MPLBACKEND": "agg",
            "PATH": os.pathsep.join([str(Path(sys.executable).parent), "/usr/local/bin", os.defpath]),
            "PYTHONPATH": os.pathsep.join(str(Path(entry).absolute()) for entry in sys.path if is_installation(entry)),
            "USER": "sandbox",
        }
        try:
            with theirs:
                self.process = subprocess.Popen(
                    command(f"{__package__}.server", "main", str(self.folder), str(os.getpid()), *preload),
                    stdin=theirs.fileno(),
                    stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL,
                    cwd=self.folder,
                    env=environment,
                    start_new_session=True,
                )
        except OSError:
            self._requests.close()
            remove_tree(self.folder)
            raise
        self._lock = threading.Lock()
        self.ended = threading.Event()
        threading.Thread(target=self._reap, name="hexdag-sandbox", daemon=True).start()

    def request(self, seconds: float | None, memory: int, imports: Sequence[str], descriptors: Sequence[int]) -> None:
        """Ask for a child. If the server has ended, the descriptors stay silent."""
        request = struct.pack(REQUEST, seconds or 0.0, memory, " ".join(imports).encode())
        with self._lock, suppress(OSError):
            socket.send_fds(self._requests, [request], descriptors)

    def _reap(self) -> None:
        self.process.wait()
        self.ended.set()
        with self._lock:
            self._requests.close()
        remove_tree(self.folder)


_servers: dict[object, WarmServer] = {}
_lock = threading.Lock()


def warm_server(preload: Sequence[str], environment: Mapping[str, str]) -> WarmServer:
    """Return the server with these modules, and start it if there is none. It inherits little of `environment`."""
    inherited = {name: value for name, value in environment.items() if _is_inherited(name)}
    key = (os.getpid(), frozenset(preload), frozenset(inherited.items()))
    with _lock:
        if key not in _servers or _servers[key].ended.is_set():
            _servers[key] = WarmServer(preload, inherited)
        return _servers[key]


def _is_inherited(name: str) -> bool:
    return name in _INHERITED or name.endswith(_THREAD_LIMITS)


def kill_group(group: int) -> bool:
    """Kill the processes of an attempt. Returns whether there were any."""
    try:
        os.killpg(group, signal.SIGKILL)
    except OSError:
        return False
    return True


def remove_tree(folder: Path) -> None:
    """Remove a folder, also one with entries that are locked or nested too deeply for Python."""
    with suppress(RecursionError):
        shutil.rmtree(folder, ignore_errors=True)
    if folder.exists():
        for tool in (["chmod", "-R", "u+rwx"], ["rm", "-rf"]):
            with suppress(OSError):
                subprocess.run([*tool, folder], stderr=subprocess.DEVNULL, check=False)
