"""The warm servers of this worker: one for each set of preloaded modules, variables and allowed settings."""

from __future__ import annotations

import json
import os
import platform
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
from typing import NamedTuple

from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.support.new_interpreter import command

REQUEST = "dQ1024s"  #: the seconds (0: no limit) and the bytes of memory of an attempt, and modules to import first
DESCRIPTORS = 5  #: of a request: to the server, to the child, the child's stdout and stderr, and its door to the broker
PREFIX = "hexdag-sandbox-"
MAX_TMPDIR_BYTES = 35  #: a socket's path has at most 103, and an attempt's folders and `multiprocessing` add 68
#: the variables that Python and numerical libraries read when they start
_INHERITED = ("LANG", "LC_ALL", "LD_LIBRARY_PATH", "LOKY_MAX_CPU_COUNT", "PYTHONHASHSEED", "PYTHONHOME", "TZ")
_THREAD_LIMITS = ("_NUM_THREADS", "_MAX_THREADS", "_MAXIMUM_THREADS", "_THREAD_LIMIT")
#: OpenMP's threads spin while they wait for each other. If a core is busy, that makes boosting many times slower.
_SLEEPING_THREADS = {"OMP_WAIT_POLICY": "PASSIVE"}
_BEFORE_PYTHON = ("LD_", "DYLD_", "GLIBC_", "MALLOC_", "PYTHON")  #: beginnings of variables that act before any code
_GPU_VARIABLES = ("CUDA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES")
_PASSING = ("PYTEST_CURRENT_TEST", "_")  #: variables that change all the time, and get no server of their own
#: Variables arrive in a file, because /proc would show those that a process starts with.
_SET_VARIABLES = "import json, os; os.environ.update(json.loads(os.pread({0}, 1 << 24, 0))); os.close({0})"


class ServerSetup(NamedTuple):
    """What a server has before it imports anything, because libraries read their settings then.

    Attributes:
        preload: The modules that it imports.
        variables: The owner's variables that its attempts get.
        confines: Whether its attempts have a sandbox, and so a home folder of their own.
        home: The owner's home folder.
        in_home: The allowed paths in it, outside the project.
        forks: False where a fork is not safe after imports, as on macOS. Each attempt then starts its own interpreter.
    """

    preload: tuple[str, ...]
    variables: tuple[tuple[str, str], ...]
    confines: bool
    home: str
    in_home: tuple[str, ...]
    forks: bool


class WarmServer:
    """A running server. It ends by itself when this process does, or when it is idle."""

    def __init__(self, setup: ServerSetup) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix=PREFIX, dir=_short_temporary_folder())).resolve()
        self._requests, theirs = socket.socketpair()
        self.last_error = ""  #: the last line that it has printed, once it has ended
        try:
            self._errors = tempfile.TemporaryFile()  # noqa: SIM115 (`_reap` closes it)
            with theirs, tempfile.TemporaryFile(buffering=0) as variables:
                variables.write(json.dumps(dict(setup.variables)).encode())
                arguments = (str(self.folder), str(os.getpid()), json.dumps(setup._replace(variables=())))
                first = _SET_VARIABLES.format(variables.fileno())
                self.process = subprocess.Popen(
                    command(f"{__package__}.server", "main", *arguments, first=first),
                    stdin=theirs.fileno(),
                    stdout=subprocess.DEVNULL,
                    stderr=self._errors,
                    pass_fds=[variables.fileno()],
                    cwd=self.folder,
                    env=_starting_variables(setup, self.folder),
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
        with self._errors as errors:
            errors.seek(max(0, errors.seek(0, os.SEEK_END) - 500))
            self.last_error = errors.read().decode(errors="replace").strip().rpartition("\n")[2]
        self.ended.set()
        with self._lock:
            self._requests.close()
        remove_tree(self.folder)


def _starting_variables(setup: ServerSetup, folder: Path) -> dict[str, str]:
    if not setup.confines:
        return dict(setup.variables)
    return {
        **dict.fromkeys(("HOME", "TMPDIR"), str(folder)),
        "PATH": os.pathsep.join([str(Path(sys.executable).parent), "/usr/local/bin", os.defpath]),
        "USER": "sandbox",
        **{name: value for name, value in setup.variables if _is_inherited(name) or name.startswith(_BEFORE_PYTHON)},
    }


_servers: dict[tuple[int, ServerSetup], WarmServer] = {}
_lock = threading.Lock()
_DEFAULT = Sandbox()


def warm_server(
    preload: Sequence[str],
    environment: Mapping[str, str],
    sandbox: Sandbox | None = _DEFAULT,
    home: str = "",
    in_home: Sequence[str] = (),
) -> WarmServer:
    """Return the server for attempts in this sandbox, and start it if there is none. See `ServerSetup`."""
    variables = [item for item in sorted(variables_for(sandbox, environment).items()) if item[0] not in _PASSING]
    setup = ServerSetup(
        preload=tuple(sorted(preload)),
        variables=tuple(variables),
        confines=sandbox is not None,
        home=home if in_home else "",
        in_home=tuple(in_home),
        forks=sandbox is not None or platform.system() == "Linux",
    )
    with _lock:
        for ended in [key for key, server in _servers.items() if server.ended.is_set()]:
            del _servers[ended]
        key = (os.getpid(), setup)
        if key not in _servers:
            _servers[key] = WarmServer(setup)
        return _servers[key]


def variables_for(sandbox: Sandbox | None, environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables of the owner that an attempt gets."""
    if sandbox is None:
        return {**_SLEEPING_THREADS, **environment}
    named = {*sandbox.env, *(_GPU_VARIABLES if sandbox.gpu else ())}
    variables = {name: value for name, value in environment.items() if name in named or _is_inherited(name)}
    variables.setdefault("GIT_CONFIG_NOSYSTEM", "1")  # git stops if /etc/gitconfig is unreadable; it may hold secrets
    if not sandbox.network:
        variables.setdefault("HF_HUB_OFFLINE", "1")  # or Hugging Face tries for minutes before it looks into its cache
    return _SLEEPING_THREADS | variables


def _is_inherited(name: str) -> bool:
    return name in _INHERITED or name in _SLEEPING_THREADS or name.endswith(_THREAD_LIMITS)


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


def _short_temporary_folder() -> str:
    """Return the temporary folder, or /tmp if that one's path leaves no room for sockets, as on macOS."""
    folder = os.path.realpath(tempfile.gettempdir())
    is_too_long = len(os.fsencode(folder)) > MAX_TMPDIR_BYTES
    return "/tmp" if is_too_long and os.access("/tmp", os.W_OK) else folder
