"""Observes what confined Python code asks for: prepares the stand-in for it, and logs what it does not get.

The log is a file with a line of JSON for each request, so it also has those of forks, and survives a crash. The code
can evade or forge it. That only costs it an explanation: the kernel does the denying, and `denials` checks each line.
"""

from __future__ import annotations

import errno
import json
import os
import re
import socket
import sys
import threading
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import wraps
from itertools import islice
from types import FrameType
from typing import Any, Literal

from hexdag_lab.core.dag.code.own_code import PACKAGE_FOLDERS, is_library_file
from hexdag_lab.worker.files.audit_hook import database_file, package_of_frame
from hexdag_lab.worker.files.stamps import is_below, is_ignored

from .access import ReadablePaths
from .stand_in import StandInFolder

#: "probe" asks whether a file is there, or lists a folder. "wrote" is a file that the code has left. "set" is a
#: variable that a library sets for itself, as it has in the owner's process. "key" is the variable of a model client.
RequestKind = Literal["variable", "key", "set", "file", "probe", "write", "wrote", "network", "socket", "shared_memory"]
Asker = Literal["code", "library", "nobody"]  #: the node's own code; an installed package; this package or an import
MOST_REQUESTS = 1500  #: of one kind

_WRITING = os.O_WRONLY | os.O_RDWR
#: modules through which code asks, and which ask for nothing themselves
_MESSENGERS = ("os", "collections", "_collections_abc", "posixpath", "genericpath", "pathlib", "glob", "contextlib")
_OUR_FILES = tuple(os.path.join(folder, "") for folder in PACKAGE_FOLDERS)
_LOADERS = ("importlib", "_frozen_importlib", "_frozen_importlib_external", "zipimport", "tokenize", "linecache")
#: The variables of a session, a terminal, a toolchain or the network. Libraries read them as a matter of course.
_ROUTINE_VARIABLE = re.compile(
    r"_.*|(PYTHON|PYTEST|PYDEV|PYCHARM|IPY|JPY|JUPYTER|VSCODE|COLAB|DATABRICKS|KAGGLE|SPY|COV|CONDA|VIRTUAL_ENV|PIP_|UV_"
    r"|SETUPTOOLS|XDG_|LC_|LD_|MALLOC_|OMP_|KMP_|GOMP_|LOKY_|JOBLIB_|DASK_|SLURM_|CUDA|NVIDIA|ROCM|HIP_|SSH_|SSL_|TERM"
    r"|TMUX|MPL|QT_|WAYLAND|GITHUB_|GIT_).*|.*(COLOR.*|PROXY|CA_BUNDLE|PAGER|_TIMEOUT|_DISABLE_.*|_VERBOSITY|_LOG_LEVEL)"
    r"|BROWSER|CC|CXX|CI|COLUMNS|DISPLAY|EDITOR|HOSTNAME|LANGUAGE|LINES|LOGNAME|PWD|SHELL|TE?MP|USERNAME|VISUAL"
    r"|DO_NOT_TRACK",
    re.IGNORECASE,
)
_ROUTINE_FILE = re.compile(r".*(\.py|rc|/pyproject\.toml|/setup\.cfg|/tox\.ini|/\.(?!env)[^/]*)")


class RequestLog:
    """Appends to the log. A request is `routine` if a library makes it whatever the code does."""

    def __init__(self, file: str) -> None:
        self._descriptor = os.open(file, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
        self._logged: set[tuple[str, str, bool]] = set()
        self._counts = Counter[tuple[str, bool]]()

    def add(self, kind: RequestKind, name: str, *, routine: bool = False) -> None:
        """Log a request, once."""
        if (kind, name, routine) not in self._logged and self._counts[kind, routine] < MOST_REQUESTS:
            self._logged.add((kind, name, routine))
            self._counts[kind, routine] += 1
            with suppress(OSError):  # a full disk must not change what the code's request does
                os.write(self._descriptor, json.dumps([kind, name, routine]).encode() + b"\n")


_Environment: Any = type(os.environ)
_look_up, _assign = _Environment.__getitem__, _Environment.__setitem__


def log_missing_variables(log: RequestLog) -> None:
    """Log the names of variables that are read and not set. This process does not know which of them the owner has."""

    def look_up(environment: Any, name: Any) -> Any:
        try:
            return _look_up(environment, name)
        except KeyError:
            asker, text = _asker(sys._getframe(1)), os.fsdecode(name)
            if asker != "nobody":
                log.add("variable", text, routine=asker == "library" and bool(_ROUTINE_VARIABLE.fullmatch(text)))
            raise

    def assign(environment: Any, name: Any, value: Any) -> None:
        _assign(environment, name, value)
        if _asker(sys._getframe(1)) == "library":
            log.add("set", os.fsdecode(name))

    _Environment.__getitem__, _Environment.__setitem__ = look_up, assign


def stop_logging_variables() -> None:
    """Undo `log_missing_variables`, before its log is closed."""
    _Environment.__getitem__, _Environment.__setitem__ = _look_up, _assign


def log_writes(log: RequestLog) -> None:
    """Without a sandbox: log the files that Python writes in the working directory. Later attempts replace them."""
    directory = os.getcwd()

    def hook(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open" and arguments[2] & _WRITING and not isinstance(arguments[0], int):
            with suppress(OSError):
                path = os.path.abspath(os.fsdecode(arguments[0]))
                if is_below(path, directory) and not is_ignored(path, directory):
                    log.add("wrote", path)

    sys.addaudithook(hook)


def _asker(frame: FrameType | None) -> Asker:
    while frame is not None and (package_of_frame(frame) in _MESSENGERS or frame.f_code.co_filename == __file__):
        frame = frame.f_back
    if frame is None or package_of_frame(frame) in _LOADERS or frame.f_code.co_filename.startswith(_OUR_FILES):
        return "nobody"
    return "library" if is_library_file(frame.f_code.co_filename) else "code"


class _NotAllowed(Exception):
    """The code reads a file that has no twin."""


class RequestObserver:
    """Observes this process and its forks, once it is installed.

    Args:
        log: Gets the requests.
        stand_in: The attempt's stand-in.
        readable: What it can read.
        writable: The folders that it can write to, beside the stand-in.
        aliases: Other spellings of its folders.
    """

    def __init__(
        self,
        log: RequestLog,
        stand_in: StandInFolder,
        readable: ReadablePaths,
        writable: tuple[str, ...],
        aliases: Mapping[str, str],
    ) -> None:
        self._log, self._stand_in, self._readable, self._aliases = log, stand_in, readable, aliases
        self._writable, self._directory = (*writable, stand_in.root, os.devnull), os.getcwd()
        self._busy, self._network = threading.local(), False
        self._handlers: dict[str, Callable[..., None]] = {
            "open": self._open,
            "sqlite3.connect": self._connect,
            "os.listdir": self._list,
            "os.scandir": self._list,
            "os.chdir": self._enter,
            "shutil.rmtree": self._enter,
            "os.mkdir": self._make_folder,
            "os.remove": self._change,
            "os.rmdir": self._change,
            "os.rename": self._rename,
            "socket.__new__": self._socket,
        }

    def install(self, *, network: bool) -> None:
        """Begin to observe, for good."""
        if not network:
            self._handlers |= dict.fromkeys(("socket.getaddrinfo", "socket.gethostbyname"), self._resolve)
        self._network = network
        sys.addaudithook(self._hook)
        self._wrap_stat()

    def log_written(self) -> None:
        """Log the files that the code has left, except caches."""
        self._busy.now = True
        for path in islice(self._stand_in.written(), 10 * MOST_REQUESTS):
            if not is_ignored(self._stand_in.twin(path), self._directory):
                self._log.add("wrote", path)

    def log_temporary(self, folder: str) -> None:
        """Log the files that the code has left at the top of its temporary folder. Libraries make folders there."""
        for entry in islice(os.scandir(folder), MOST_REQUESTS):
            if entry.is_file() and not entry.name.startswith("."):
                self._log.add("wrote", f"$TMPDIR/{entry.name}")

    def log_key(self, variable: str) -> None:
        """Log that a model client has a stand-in for its key. That matters only if a call fails."""
        self._log.add("key", variable, routine=True)

    def _hook(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event in self._handlers:
            self._observe(self._handlers[event], sys._getframe().f_back, arguments)

    def _observe(self, handler: Callable[..., None], caller: FrameType | None, arguments: tuple[Any, ...]) -> None:
        if getattr(self._busy, "now", False):
            return
        self._busy.now = True
        try:
            handler(_asker(caller), *arguments)
        except _NotAllowed:
            raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), os.fspath(arguments[0])) from None
        except OSError, TypeError, ValueError:  # such as a descriptor in place of a path; the call itself will tell
            pass
        finally:
            self._busy.now = False

    def _wrap_stat(self) -> None:
        """Wraps `os.stat` to observe missing files. It has no audit event, and `exists` and `is_file` use it."""
        usual = os.stat

        @wraps(usual, assigned=("__name__", "__qualname__", "__doc__"))
        def stat(path: Any, **options: Any) -> os.stat_result:
            try:
                return usual(path, **options)
            except FileNotFoundError:
                if options.get("dir_fd") is None:
                    self._observe(self._probe, sys._getframe().f_back, (path,))
            return usual(path, **options)

        for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            functions.add(stat)
        stat.__module__, os.stat = "os", stat

    # -- files

    def _absolute(self, path: Any) -> str:
        absolute = os.path.abspath(os.fsdecode(path))
        for alias, folder in self._aliases.items():
            if is_below(absolute, alias):
                return folder + absolute[len(alias) :]
        return absolute

    def _is_routine(self, asker: Asker, path: str) -> bool:
        if asker == "code":
            return False
        original = self._stand_in.original(path) or path
        in_hidden_folder = f"{os.sep}." in original and not is_below(path, self._directory)
        is_setting = in_hidden_folder or path in sys.path or _ROUTINE_FILE.fullmatch(original) is not None
        return is_setting or is_ignored(path, self._directory) or is_ignored(original, self._directory)

    def _is_own(self, path: str) -> bool:
        return any(is_below(path, folder) for folder in self._writable)

    def _open(self, asker: Asker, name: Any, mode: str | None, flags: int) -> None:
        if flags & _WRITING:
            self._write(asker, self._absolute(name), keeps_content=not flags & (os.O_TRUNC | os.O_EXCL))
        elif asker == "code" or (asker == "library" and mode is not None):  # `rmtree` opens relative to a descriptor
            self._read(asker, self._absolute(name))

    def _connect(self, asker: Asker, database: Any) -> None:
        if name := database_file(database):
            self._read(asker, self._absolute(name))
            if original := self._stand_in.original(self._absolute(name)):
                self._stand_in.prepare_database(original)

    def _read(self, asker: Asker, path: str) -> None:
        original = self._stand_in.original(path)
        if original is not None and self._lacks_twin(original):
            routine = self._is_routine(asker, path)
            self._log.add("file", original, routine=routine)
            if not routine:  # a library that looks for its settings expects to find none
                raise _NotAllowed
        elif not self._is_own(real := os.path.realpath(path)) and not self._readable.covers(real):
            self._log.add("file", real, routine=self._is_routine(asker, real))

    def _lacks_twin(self, original: str) -> bool:
        twin = self._stand_in.twin(original)
        if os.path.lexists(twin):
            return False
        self._stand_in.reach(original)
        return not os.path.lexists(twin) and os.path.isfile(original) and not self._readable.covers(original)

    def _probe(self, asker: Asker, name: Any) -> None:
        path = self._absolute(name)
        original = self._stand_in.original(path)
        if original is not None and self._lacks_twin(original) and asker != "nobody":
            self._log.add("file" if asker == "code" else "probe", original, routine=self._is_routine(asker, path))

    def _list(self, asker: Asker, name: Any) -> None:
        path = self._absolute(os.curdir if name is None else name)
        original = self._stand_in.original(path)
        if original is not None:
            self._stand_in.reach(original)
            self._stand_in.open_subfolders(original)
        if asker != "nobody" and (original is not None or not self._is_own(path)):
            is_searched = is_below(self._directory, path)  # for settings
            routine = self._is_routine(asker, path) or (asker == "library" and is_searched)
            self._log.add("probe", original or path, routine=routine)

    def _write(self, asker: Asker, path: str, *, keeps_content: bool | None = None) -> None:
        """Prepares a write and logs it if denied. `keeps_content`: is the content needed later? None for a rename."""
        original = self._stand_in.original(path)
        if original is not None:
            self._stand_in.reach(original, writing=True)
            if keeps_content:
                self._stand_in.copy(original)
            elif keeps_content is not None:
                self._stand_in.free(original)
        if keeps_content is None:
            real = os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))
        else:
            real = os.path.realpath(path)
        if not self._is_own(real):
            self._log.add("write", real, routine=asker == "nobody" or self._is_routine(asker, real))

    def _make_folder(self, asker: Asker, name: Any, mode: int, descriptor: int) -> None:
        if not os.path.isdir(self._absolute(name)):
            self._change(asker, name, descriptor)

    def _change(self, asker: Asker, name: Any, descriptor: int) -> None:
        if descriptor < 0:
            self._write(asker, self._absolute(name))

    def _rename(self, asker: Asker, old: Any, new: Any, *descriptors: int) -> None:
        for name, descriptor in zip((old, new), descriptors, strict=True):
            self._change(asker, name, descriptor)

    def _enter(self, asker: Asker, name: Any, *rest: Any) -> None:
        if original := self._stand_in.original(self._absolute(name)):
            self._stand_in.reach(original, writing=True)
            self._stand_in.open_folder(original)

    # -- sockets

    def _resolve(self, asker: Asker, host: Any, *rest: Any) -> None:
        name = "" if host is None else os.fsdecode(host)
        self._log.add("network", name, routine=asker != "code" and name in ("", socket.gethostname()))

    def _socket(self, asker: Asker, _: Any, family: int, *rest: Any) -> None:
        caller = sys._getframe(3)  # `socket.socket.__init__`
        if caller.f_locals.get("fileno") is not None:  # a pair, or a descriptor that it has already
            return
        routine = _asker(caller.f_back) != "code"  # urllib3 tries at its import whether there is IPv6
        if family == socket.AF_UNIX:
            self._log.add("socket", "", routine=routine)
        elif not self._network:
            self._log.add("network", "", routine=routine)
