"""`LoadedModules`: notices when the file of a module that the notebook has imported is edited.

Python keeps such a module as it was loaded, and nodes get it that way. So the user is told to load it again.
"""

from __future__ import annotations

import linecache
import sys
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import decode_source
from pathlib import Path
from types import FunctionType, ModuleType
from typing import TYPE_CHECKING, Any
from weakref import WeakKeyDictionary

import psutil

from hexdag_lab.core.dag.code.identity.definition_source import functions_in, shape_of, source_of
from hexdag_lab.core.dag.code.identity.wrappers import as_written
from hexdag_lab.core.dag.code.references import codes_in, module_of, plain_function
from hexdag_lab.core.dag.code.syntax import compiled, lines_of, tree_bytes, tree_or_none
from hexdag_lab.core.dag.node import Node
from hexdag_lab.pickling.ship import own_modules

if TYPE_CHECKING:
    from IPython.core.interactiveshell import InteractiveShell


@dataclass
class _LoadedModule:
    """A module as it was loaded.

    Attributes:
        spec: A reload replaces it.
        text: The file at that time; empty if that is unknown.
        stamp: The time and size of the file when it was last compared.
        edited: Whether the file had other code then.
        members: The names of the module when an edit was last found.
    """

    spec: ModuleSpec
    text: bytes
    stamp: tuple[int, int] = (0, 0)
    edited: bool = False
    members: dict[str, Any] = field(default_factory=dict)


class LoadedModules:
    """The user's own modules in one kernel. Use `modules_in`."""

    def __init__(self, shell: InteractiveShell) -> None:
        self._names, self._extensions = shell.user_ns, shell.extension_manager
        self._loaded: dict[str, _LoadedModule] = {}
        homes = {_home(value) for value in list(self._names.values()) if _is_code(value)}
        for name, module, spec in _own_source_modules():
            with suppress(OSError):
                if name in homes and _was_edited(module, Path(str(spec.origin))):
                    self._loaded[name] = _LoadedModule(spec, b"")

    def look(self) -> None:
        """Compare the modules with their files. Call it before and after each cell."""
        if any(name.endswith("autoreload") for name in getattr(self._extensions, "loaded", ())):
            self._loaded.clear()  # it loads edits itself
            return
        for name, module, spec in _own_source_modules():
            with suppress(OSError):  # a module whose file is gone stays as it is
                self._compare(name, module, spec)

    def _compare(self, name: str, module: ModuleType, spec: ModuleSpec) -> None:
        """Remember a module's file when it is imported, and note later whether its code was edited since."""
        file, known = Path(str(spec.origin)), self._loaded.get(name)
        status = file.stat()
        stamp = status.st_mtime_ns, status.st_size
        if known is None or known.spec is not spec:
            self._loaded[name] = _LoadedModule(spec, file.read_bytes(), stamp, members=known.members if known else {})
        elif known.stamp != stamp:
            known.stamp, known.edited = stamp, _code_in(file.read_bytes()) != _code_in(known.text)
            _keep_source(module, str(file), known.text)
            if known.edited:
                known.members = dict(vars(module))

    def remarks(self) -> Iterator[str]:
        """Yield a sentence for each module whose old code the notebook still has."""
        for name, known in sorted(self._loaded.items()):
            module = sys.modules.get(name)
            if known.edited and module is not None:
                yield (
                    f"{Path(str(known.spec.origin)).name} has changed, but what the cells imported from {name} is "
                    f"still the old code; restart the kernel, or run importlib.reload({name}) and the imports again"
                )
            elif old := self._left_over(known.members, getattr(module, "__dict__", known.members)):
                yield f"{name} was reloaded, but the notebook still has its old {', '.join(old)}; run the import again"

    def _left_over(self, before: dict[str, Any], now: dict[str, Any]) -> list[str]:
        """Return the notebook's names for what a reload has replaced, as after `from helpers import clean`."""
        old = {key: value for key, value in before.items() if now.get(key) is not value and not key.startswith("__")}
        if not old:
            return []
        code = {id(value) for value in old.values() if _is_code(value)}
        names = ((name, value) for name, value in list(self._names.items()) if not name.startswith("_"))
        return sorted(name for name, value in names if id(value) in code or (name in old and old[name] is value))


_modules: WeakKeyDictionary[InteractiveShell, LoadedModules] = WeakKeyDictionary()


def modules_in(shell: InteractiveShell) -> LoadedModules:
    """Return the modules of a notebook, which last when `lab.live()` is called again."""
    if shell not in _modules:
        _modules[shell] = LoadedModules(shell)
    return _modules[shell]


def is_module_state(dotted: str) -> bool:
    """Return whether a name such as "shop.lookups" is data in one of the user's modules, but no code or text."""
    module, _, name = dotted.rpartition(".")
    value = getattr(own_modules().get(module), name, "")
    return not (callable(value) or isinstance(value, str))


def _own_source_modules() -> Iterator[tuple[str, ModuleType, ModuleSpec]]:
    for name, module in own_modules().items():
        spec = vars(module).get("__spec__")
        if isinstance(spec, ModuleSpec) and type(spec.loader) is SourceFileLoader:
            yield name, module, spec


def _is_code(value: object) -> bool:
    return issubclass(type(value), ModuleType | FunctionType | type | Node)


def _home(value: Any) -> str:
    return module_of(plain_function(value) if isinstance(value, Node) else value)


def _definitions(module: ModuleType) -> Iterator[FunctionType | type]:
    """Yield the functions, classes and methods that a module defines."""
    for member in list(vars(module).values()):
        with suppress(Exception):  # any object can stand in a module, and asking it runs its code
            value = as_written(plain_function(member)) if callable(member) else None
            if isinstance(value, FunctionType | type) and module_of(value) == module.__name__:
                yield from (value, *(functions_in(value) if isinstance(value, type) else ()))


def _was_edited(module: ModuleType, file: Path) -> bool:
    """Whether a module that was loaded at an unknown time has a function that its file lacks now."""
    if file.stat().st_mtime < psutil.Process().create_time():
        return False
    whole = (tree := tree_or_none(file.read_bytes())) and compiled(tree)
    written = list(codes_in(whole)) if whole else []
    shapes = [shape_of(code) for code in written]
    codes = (one.__code__ for one in _definitions(module) if isinstance(one, FunctionType))
    return any(code.co_filename == str(file) and code not in written and shape_of(code) not in shapes for code in codes)


def _keep_source(module: ModuleType, file: str, text: bytes) -> None:
    """Read the source of a module's definitions from the text that was loaded.

    Otherwise their digests could be those of the edited file, and results of the old code would outlive a restart."""
    lines = lines_of(decode_source(text)) if tree_or_none(text) else []
    linecache.cache[file] = (len(text), None, lines, file)
    try:
        for definition in _definitions(module):
            source_of(definition)
    finally:
        linecache.cache.pop(file, None)


def _code_in(text: bytes) -> bytes:
    """Return a file without its comments and layout."""
    return tree_bytes(tree) if (tree := tree_or_none(text)) else text
