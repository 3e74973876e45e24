"""Observes what attempts open, list, write and hand to other processes, with an audit hook.

A hook cannot be removed and slows down `id()` and `deepcopy`, so a process only gets it when it runs its first attempt.
Where Python raises no audit event, a method is wrapped instead.
"""

from __future__ import annotations

import glob
import io
import os
import pickle
import sys
import threading
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from contextvars import ContextVar
from functools import cache, cached_property, wraps
from itertools import islice
from pathlib import PurePath
from traceback import walk_stack
from types import FrameType
from typing import Any, Self
from urllib.parse import unquote, urlsplit
from weakref import WeakKeyDictionary, ref

from hexdag_lab.core.runs.files import StampKind
from hexdag_lab.model_calls.recorder import current_steps

from .mentions import MOST_VALUES
from .stamps import MOST_IN_TREE, fixed_part, is_below, signature_of, status

_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
#: modules that read source code and the metadata of packages
_LOADERS = (
    "importlib", "importlib_metadata", "_frozen_importlib", "_frozen_importlib_external", "zipimport", "tokenize",
    "linecache", "pkgutil", "pkg_resources",
)  # fmt: skip
_WORKERS = ("hexdag_lab", "distributed")  #: packages whose background threads read nothing for a node
_REPORTER = "hexdag-calls"
#: an attempt may start them, but they work for others, or for the lab
_SHARED_THREADS = ("hexdag-node", "hexdag-loop", _REPORTER)
LARGEST = 2**20  #: bytes; a larger pickle holds data, and reading it would slow the node down


class Accesses:
    """The accesses of one attempt to files, while it is entered as a context. All paths are absolute.

    Attributes:
        read: The paths and patterns that it has read, each with the signature of a file before the first read.
        written: The paths that it has written, created, renamed or removed.
        scratch: The folders that it has created as temporary ones, or removed.
        handed: The files and folders whose paths it has handed to other processes, as they were then.
        uses_processes: Whether it has given work to other Python processes, as with joblib or `multiprocessing`.
        cut_results: The tools of whose results its agent's model has got only a part.
        own_process: Whether the process only runs nodes, so that no thread in it belongs to the user's program.
    """

    def __init__(self, *, own_process: bool) -> None:
        self.read: dict[tuple[str, StampKind], str] = {}
        self.written: set[str] = set()
        self.scratch: set[str] = set()
        self.handed: dict[str, os.stat_result] = {}
        self.uses_processes, self.own_process = False, own_process
        self.cut_results: set[str] = set()
        self._globbed: set[str] = set()
        self._tried: set[str] = set()

    def __enter__(self) -> Self:
        _install()
        self._token = _current.set(self)
        _active.add(self)
        return self

    def __exit__(self, *_: object) -> None:
        _active.discard(self)
        _current.reset(self._token)

    def add(self, other: Accesses) -> None:
        """Count the accesses of a part of the attempt, such as one item of a map."""
        for read, before in other.read.copy().items():
            self.read.setdefault(read, before)
        self.written |= other.written
        self.scratch |= other.scratch
        self.handed.update(other.handed)
        self.uses_processes |= other.uses_processes
        self.cut_results |= other.cut_results

    def files_read(self) -> list[tuple[str, StampKind, str]]:
        """Return the path, kind and signature of all that it has read and not written."""
        return [(path, kind, before) for (path, kind), before in self.read.copy().items() if not self.has_written(path)]

    def add_files_read(self, files: Iterable[Sequence[Any]]) -> None:
        """Count what `files_read` has returned in an earlier attempt."""
        for path, kind, before in files:
            self.read.setdefault((path, kind), before)

    def has_written(self, path: str) -> bool:
        """Whether the attempt has written a path."""
        return path in self.written or self.is_scratch(path)

    def is_scratch(self, path: str) -> bool:
        """Whether a path is in a folder that the attempt has created as a temporary one, or removed."""
        return any(is_below(path, folder) for folder in tuple(self.scratch))

    def _reads(self, path: str, kind: StampKind) -> None:
        if (path, kind) not in self.read:
            self.read[path, kind] = signature_of(path, kind)

    def _open(self, caller: FrameType, path: Any, mode: str | None, flags: int) -> None:
        if path in ("<unknown>", b"<unknown>"):  # for a syntax error, `ast.parse` looks for a file of that name
            return
        if flags & _WRITING:
            self.written.add(_absolute(path))
        elif mode is not None or package_of_frame(caller) != "shutil":  # `rmtree` opens names relative to a descriptor
            self._reads(_absolute(path), "file")

    def _list(self, caller: FrameType, path: Any) -> None:
        folder = _absolute(os.curdir if path is None else path)
        globs = package_of_frame(caller) in ("glob", "pathlib") and caller.f_code.co_name != "iterdir"
        if not (globs and any(is_below(folder, top) for top in tuple(self._globbed))):
            self._reads(folder, "listing")

    def _glob(self, _: FrameType, pattern: Any, recursive: bool, root: Any, descriptor: int | None) -> None:
        text = os.fsdecode(pattern)
        self._matches(root or os.curdir, text if recursive else text.replace("**", "*"))

    def _path_glob(self, _: FrameType, root: Any, pattern: Any) -> None:
        self._matches(root, os.fsdecode(pattern))

    def _path_rglob(self, _: FrameType, root: Any, pattern: Any) -> None:
        self._matches(root, os.path.join("**", os.fsdecode(pattern)))

    def _matches(self, root: Any, pattern: str) -> None:
        whole = os.path.normpath(os.path.join(glob.escape(_absolute(root)), pattern))
        self._globbed.add(fixed_part(whole))
        self.read.setdefault((whole, "matches"), "")

    def _connect(self, _: FrameType, database: Any) -> None:
        if name := database_file(database):
            self._reads(_absolute(name), "database")

    def _write(self, _: FrameType, path: Any, *rest: Any) -> None:
        self.written.add(_absolute(path))

    def _rename(self, _: FrameType, old: Any, new: Any, *rest: Any) -> None:
        self.written |= {_absolute(old), _absolute(new)}

    def _scratch(self, _: FrameType, path: Any, *rest: Any) -> None:
        self.scratch.add(_absolute(path))

    def _thread(self, _: FrameType, thread: threading.Thread) -> None:
        if not thread.name.startswith(_SHARED_THREADS):
            _threads[thread] = ref(self)

    def _program(self, _: FrameType, executable: Any, arguments: Any, folder: Any, environment: Any) -> None:
        self._hand(os.path.join(folder or "", os.fsdecode(argument)) for argument in arguments)

    def _process(self, _: FrameType, process: Any) -> None:
        self.uses_processes = True
        self._hand((*process._args, *process._kwargs.values()))

    def _send(self, _: FrameType, connection: Any, data: bytes | memoryview) -> None:
        self.uses_processes = True
        self._hand(paths_in(data))

    def _hand(self, values: Iterable[Any]) -> None:
        for text in {os.fsdecode(value) for value in values if isinstance(value, str | os.PathLike)} - self._tried:
            if len(self._tried) < MOST_IN_TREE:
                self._tried.add(text)
                if found := status(text):
                    self.handed.setdefault(_absolute(text), found)


_HANDLERS: dict[str, Callable[..., None]] = {
    "open": Accesses._open,
    "os.listdir": Accesses._list,
    "os.scandir": Accesses._list,
    "glob.glob/2": Accesses._glob,
    "pathlib.Path.glob": Accesses._path_glob,
    "pathlib.Path.rglob": Accesses._path_rglob,
    "sqlite3.connect": Accesses._connect,
    "os.mkdir": Accesses._write,
    "os.remove": Accesses._write,
    "os.truncate": Accesses._write,
    "os.rename": Accesses._rename,
    "shutil.rmtree": Accesses._scratch,
    "tempfile.mkdtemp": Accesses._scratch,
    "subprocess.Popen": Accesses._program,
}
_current: ContextVar[Accesses | None] = ContextVar("accesses", default=None)
_active: set[Accesses] = set()
# Those that attempts have started. An attempt refers to its threads, so a strong value would keep both for good.
_threads: WeakKeyDictionary[threading.Thread, ref[Accesses]] = WeakKeyDictionary()


def current_accesses() -> Accesses | None:
    """Return those of the attempt that is running in this context."""
    return _current.get()


@cache
def _install() -> None:
    from multiprocessing.connection import Connection
    from multiprocessing.process import BaseProcess

    sys.addaudithook(_hook)
    _wrap(threading.Thread, "start", Accesses._thread)  # the audit event does not name the `Thread`
    _wrap(BaseProcess, "start", Accesses._process)
    _wrap(Connection, "_send_bytes", Accesses._send)  # all process pools send their tasks with it, also joblib's


def _hook(event: str, arguments: tuple[Any, ...]) -> None:
    if event in _HANDLERS and _active and not _is_reporter():
        _observe(_HANDLERS[event], arguments)


def _is_reporter() -> bool:
    """Whether this thread stores the texts of calls. Those are no files of the node."""
    return _current.get() is None and threading.current_thread().name == _REPORTER


def _wrap(cls: type, name: str, handler: Callable[..., None]) -> None:
    method = getattr(cls, name)

    @wraps(method)
    def observed(*arguments: Any, **named: Any) -> Any:
        if _active:
            _observe(handler, arguments)
        return method(*arguments, **named)

    setattr(cls, name, observed)


def _observe(handler: Callable[..., None], arguments: tuple[Any, ...]) -> None:
    with suppress(Exception):  # an error would fail the node's call; a descriptor in place of a path raises one
        caller = sys._getframe(2)
        if not _is_loader(caller):
            for accesses in _of_this_thread(caller):
                handler(accesses, caller, *arguments)


def _is_loader(caller: FrameType) -> bool:
    """Whether a frame looks for code or packages. That tries each missing folder of `sys.path` as a ZIP file."""
    while package_of_frame(caller) in ("zipfile", "zipp") and caller.f_back is not None:
        caller = caller.f_back
    return package_of_frame(caller) in _LOADERS


def _of_this_thread(caller: FrameType) -> list[Accesses]:
    """The attempts that this thread may be working for."""
    if (found := _current.get()) is not None:
        return [found] if found in _active else []
    starter = _threads.get(threading.current_thread())
    if starter is not None and (found := starter()) is not None and found in _active:
        return [found]
    # A thread pool outlives the attempt or the import that has started it, and then works for later attempts.
    running = [accesses for accesses in tuple(_active) if starter or accesses.own_process]
    if current_steps() is not None:  # a job of a node, although our wrapper is on its stack
        return running
    return [] if running and any(package_of_frame(frame) in _WORKERS for frame, _ in walk_stack(caller)) else running


def package_of_frame(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def database_file(database: Any) -> str:
    """Return the path in an argument of `sqlite3.connect`; empty for a database in memory."""
    name = os.fsdecode(database)
    name = unquote(urlsplit(name).path) if name.startswith("file:") else name
    return "" if name == ":memory:" else name


def _absolute(path: Any) -> str:
    return os.path.abspath(os.fsdecode(path))


def paths_in(data: bytes | memoryview) -> list[str]:
    """Return the strings and paths of a pickle, without the source files of its functions."""
    if len(data) > LARGEST:
        return []
    reader = _TextFinder(data)
    with suppress(Exception):  # any bytes can be sent; what was found until then counts
        reader.found.append(reader.load())
    for value in islice(reader.found, MOST_VALUES):  # the list grows meanwhile
        if isinstance(value, dict | list | tuple | set | frozenset) and len(reader.found) < MOST_VALUES:
            reader.found += value.values() if isinstance(value, dict) else value
    texts = (str(value) for value in islice(reader.found, MOST_VALUES) if isinstance(value, str | PurePath))
    return [text for text in texts if not text.endswith(".py")]


class _TextFinder(pickle.Unpickler):
    """Reads a pickle with a placeholder for each class and function. `found` has what these were given."""

    def __init__(self, data: bytes | memoryview) -> None:
        super().__init__(io.BytesIO(data))
        self.found: list[Any] = []

    def find_class(self, module: str, name: str) -> Any:
        return PurePath if module.partition(".")[0] == "pathlib" else self._placeholder

    @cached_property
    def _placeholder(self) -> type:
        """A class that stands in for any pickled one, and only collects the values that it is given."""
        found = self.found

        class Placeholder:
            def __new__(cls, *values: Any, **named: Any) -> Self:
                found.extend((*values, *named.values()))
                return super().__new__(cls)

            def __call__(self, *values: Any) -> Self:
                found.extend(values)
                return self

            __setstate__ = __setitem__ = extend = __call__

        return Placeholder
