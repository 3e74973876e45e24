"""`SentModules`: the user's modules on a worker that does not have the user's files.

Each run gets its own copy of each set of files. The copies are not in `sys.modules`: code finds them through its own
`__import__`. So the threads of a worker can run two versions of a module at once.
"""

from __future__ import annotations

import builtins
import linecache
import sys
import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from functools import cached_property, reduce
from importlib import import_module
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec, resolve_name
from types import ModuleType
from typing import Any
from weakref import WeakValueDictionary

from . import module_files

_lock = threading.RLock()  # one for all copies, because a module is in `sys.modules` while its text runs
_copies_lock = threading.Lock()
_copies: WeakValueDictionary[tuple[str, bytes], SentModules] = WeakValueDictionary()
_names: set[str] = set()  #: of all modules that were loaded from sent files

current: ContextVar[SentModules | None] = ContextVar("hexdag_lab_sent_modules", default=None)
"""The modules of the running attempt; None if it imports the user's files themselves."""

Prepare = Callable[["SentModules", ModuleType, bool], None]
"""Gets each module that was loaded, and whether no other one is still loading."""
_prepare: ContextVar[Prepare | None] = ContextVar("hexdag_lab_prepare_module", default=None)


class SentModules:
    """Loads modules on demand from `data`, the bytes of their files. `scope` identifies the run."""

    def __init__(self, scope: str, data: bytes) -> None:
        self.scope, self.data = scope, data
        self.files = module_files.loads(data)
        self.builtins = {**vars(builtins), "__import__": self._import}
        self.loaded: dict[str, ModuleType] = {}
        self._loading: dict[str, ModuleType] = {}
        self.is_whole = False
        self._prepare = _prepare.get()

    @cached_property
    def texts(self) -> bytes:
        """The files without their state, which must stay out of results: those are not encrypted."""
        return module_files.dumps({name: file._replace(state="") for name, file in self.files.items()})

    @staticmethod
    def of(scope: str, data: bytes) -> SentModules:
        """Return a run's copy of some files. It lasts as long as code uses it."""
        running = current.get()
        if running is not None and running.is_whole and module_files.loads(data).keys() <= running.files.keys():
            return running
        with _copies_lock:
            return _copies.get((scope, data)) or _copies.setdefault((scope, data), SentModules(scope, data))

    def module(self, name: str) -> ModuleType:
        """Import a module. One that was not sent is imported as usual."""
        if name not in self.files:
            return import_module(name)
        if name in self.loaded:
            return self.loaded[name]
        parent, _, own_name = name.rpartition(".")
        with _lock:
            package = self.module(parent) if parent else None
            module = self.loaded.get(name) or self._loading.get(name)
            if module is None:
                module = self.loaded[name] = self._load(name)
                if package is not None:
                    setattr(package, own_name, module)
                if self._prepare is not None:
                    self._prepare(self, module, not self._loading)
            return module

    def member(self, module: str, name: str) -> Any:
        """Return an object by its module and qualified name."""
        return reduce(getattr, name.split("."), self.module(module))

    def _load(self, name: str) -> ModuleType:
        """Execute a sent module's text, and leave `sys.modules` as it was."""
        text, path, folders, _ = self.files[name]
        spec = ModuleSpec(name, None, origin=path or None)
        spec.submodule_search_locations, spec.has_location = folders, bool(path)
        module = module_from_spec(spec)
        vars(module)["__builtins__"] = self.builtins
        linecache.cache[path] = (len(text), None, text.splitlines(keepends=True), path)  # for tracebacks
        _names.add(name)
        other = sys.modules.get(name)
        sys.modules[name] = self._loading[name] = module  # dataclasses and circular imports look there
        try:
            exec(compile(text, path, "exec", dont_inherit=True), vars(module))
            return sys.modules.get(name, module)
        finally:
            del self._loading[name]
            sys.modules.pop(name, None)
            if other is not None:
                sys.modules[name] = other

    def _import(
        self,
        name: str,
        globals: Mapping[str, Any] | None = None,
        locals: Mapping[str, Any] | None = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> ModuleType:
        """The `__import__` of sent code: it prefers the sent modules to installed ones."""
        full = resolve_name("." * level + name, (globals or {}).get("__package__")) if level else name
        if full not in self.files:
            return builtins.__import__(name, globals, locals, fromlist or (), level)
        module = self.module(full)
        for member in fromlist or ():
            if f"{full}.{member}" in self.files and member not in vars(module):
                self.module(f"{full}.{member}")
        return module if fromlist else self.module(full.partition(".")[0])

    def defines(self, obj: Any) -> bool:
        """Whether a class or function is found here under its name."""
        with suppress(AttributeError):
            return obj.__module__ in self.loaded and self.member(obj.__module__, obj.__qualname__) is obj
        return False


@contextmanager
def sent_modules(scope: str, data: bytes, prepare: Prepare | None = None, *, is_whole: bool = False) -> Iterator[None]:
    """While this is active, code that is loaded imports the files that came with it. `data`: those of the attempt.

    With `is_whole`, all code imports these instead."""
    preparing = _prepare.set(prepare)
    modules = SentModules.of(scope, data)
    modules.is_whole = is_whole
    token = current.set(modules)
    try:
        yield
    finally:
        current.reset(token)
        _prepare.reset(preparing)


def reduced(obj: Any) -> tuple[Any, ...] | None:
    """How to pickle a class or function of a sent module: with the files, which its reader may lack. Else None."""
    if not _names or getattr(obj, "__module__", None) not in _names:
        return None
    with _copies_lock:
        copies = list(_copies.values())
    home = next((copy for copy in copies if copy.defines(obj)), None)
    return None if home is None else (member_of, (home.texts, obj.__module__, obj.__qualname__))


def member_of(data: bytes, module: str, name: str) -> Any:
    """Read what `reduced` has pickled. The reader's own version of the module comes first. Stored results name this."""
    own = current.get()
    with suppress(ImportError, AttributeError):
        if own is None or module in own.files:
            return (own or SentModules.of("", b"")).member(module, name)
    return SentModules.of(own.scope if own else "", data).member(module, name)
