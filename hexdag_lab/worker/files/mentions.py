"""The text and paths that a function mentions, and what its names say about how it reads.

Libraries such as pyarrow and polars open files in native code, which no audit hook sees. So text that names an
existing file counts as a read of it.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Mapping
from functools import partial
from itertools import islice
from pathlib import PurePath
from types import CellType, CodeType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from ...core.dag.node import Node
from ...pickling.module_files import is_library_file

MOST_VALUES = 20_000  #: that are looked at, for one function or one call
LONGEST = 20_000  #: characters of a text that may have paths in it

_NATIVE = re.compile(
    r"^(?!to_).*(parquet|feather|arrow|polars|duckdb|h5py|hdf|netcdf|xarray|zarr|subprocess|ctypes|cv2|rasterio|fiona)"
    r"|^(scan_.*|read_(file|orc)|imread|load_model|from_pretrained|system|popen)$",
    re.IGNORECASE | re.MULTILINE,
)
_READS = re.compile("read|scan|load|open|file|dataset|parse|connect|stat$|getsize|getmtime", re.IGNORECASE | re.M)
_OPENS = re.compile(r"^((read|scan|open)_.*|open|load|loadtxt|genfromtxt|fromfile|imread)$", re.MULTILINE)
_TESTS = re.compile("^(l?exists|is_?file)$", re.MULTILINE)
_WRITES = re.compile(
    r"^(write_(?!text|bytes)|sink_|save(?!fig|txt)|export|imwrite|to_(parquet|feather|hdf|netcdf|zarr|orc|file|sql))"
    r"|Writer$|^(subprocess|system|popen|ctypes|h5py|duckdb|commit|executemany|executescript)$",
    re.MULTILINE,
)
_CHANGES_ROWS = re.compile(r"\s*(insert|update|delete|create|drop|alter|replace)\s", re.IGNORECASE)
_TOKEN = re.compile(r"""'([^'\n]+)'|"([^"\n]+)"|([^\s'"<>|;=(),]+)""")


class Mentions(NamedTuple):
    """What a function, its helpers and its arguments mention.

    Attributes:
        texts: Strings that may be paths.
        paths: Values of `Path` objects.
        sources: The files of its own code.
        native: It uses a library or a program whose reads cannot be observed.
        reads: It calls something that may read a file.
        opens: It calls a function that is known to read files.
        tests: It tests whether a file exists.
        writes: It may write files in a way that cannot be observed.
    """

    texts: frozenset[str] = frozenset()
    paths: frozenset[str] = frozenset()
    sources: frozenset[str] = frozenset()
    native: bool = False
    reads: bool = False
    opens: bool = False
    tests: bool = False
    writes: bool = False


def mentions_of(fn: Any, arguments: Mapping[str, Any]) -> Mentions:
    """What a function mentions when it is called with these arguments."""
    found = _of_function(fn) if type(fn) is FunctionType else _Search([fn]).mentions()
    given = [value for value in arguments.values() if found.reads or isinstance(value, PurePath)]
    if not given:
        return found
    more = _Search(given, deep=found.native).mentions(found)
    return more._replace(texts=found.texts | more.texts, paths=found.paths | more.paths, sources=found.sources)


_known: WeakKeyDictionary[FunctionType, Mentions] = WeakKeyDictionary()


def _of_function(fn: FunctionType) -> Mentions:
    if (found := _known.get(fn)) is None:
        found = _known[fn] = _Search([fn]).mentions()
    return found


class _Search:
    """Walks values, and the own code that they reach. With `deep`, also lists, dicts and objects."""

    def __init__(self, values: Iterable[Any], *, deep: bool = True) -> None:
        self._direct: list[str | PurePath] = []
        self._nested: list[str | PurePath] = []
        self._names: set[str] = set()
        self._sources: set[str] = set()
        self._deep = deep
        self._todo = [(value, False) for value in values]
        seen = set()
        for value, nested in islice(self._todo, MOST_VALUES):  # the list grows meanwhile, and keeps its values alive
            if issubclass(type(value), str | PurePath):
                (self._nested if nested else self._direct).append(value)
            elif type(value) not in (int, float, bool) and (key := id(value)) not in seen:
                seen.add(key)
                self._visit(value, nested)

    def mentions(self, of: Mentions | None = None) -> Mentions:
        """What was found. The values are arguments if `of`, the mentions of their function, is given."""
        if of is None:
            names = "\n".join(self._names)
            native, tests = bool(_NATIVE.search(names)), bool(_TESTS.search(names))
            sql = any(isinstance(text, str) and _CHANGES_ROWS.match(text) for text in self._direct)
            reads, writes = native or tests or bool(_READS.search(names)), sql or bool(_WRITES.search(names))
            opens, sources = bool(_OPENS.search(names)), frozenset(self._sources)
            of = Mentions(sources=sources, native=native, reads=reads, opens=opens, tests=tests, writes=writes)
            if not reads:
                return of
        # A dict of settings names the files of many nodes. Those that this one opens in Python are observed anyway.
        values = self._direct + self._nested if of.native else self._direct
        texts = {part for value in values if isinstance(value, str) for part in _parts(value, of.native)}
        paths = {str(value) for value in values if isinstance(value, PurePath)}
        return of._replace(texts=frozenset(texts), paths=frozenset(paths))

    def _add(self, values: Iterable[Any], nested: bool) -> None:
        self._todo += [(value, nested) for value in islice(values, max(0, MOST_VALUES - len(self._todo)) // 2)]

    def _visit(self, value: Any, nested: bool) -> None:
        kind = type(value)  # not `isinstance`, which can run the code of a proxy
        if kind is FunctionType:
            self._function(value)
        elif kind in (MethodType, staticmethod, classmethod):
            self._add([value.__func__], nested)
        elif kind is Node:
            self._add([value.__hexdag_fn__], nested)
        elif kind is partial:
            self._add([value.func, *value.args, *value.keywords.values()], nested)
        elif issubclass(kind, ModuleType):
            self._module(value)
        elif issubclass(kind, type):
            self._class(value)
        elif not self._deep:
            return
        elif issubclass(kind, dict):
            self._add(dict.values(value), True)
        elif kind in (list, set, frozenset) or issubclass(kind, tuple):
            self._add(value, True)
        elif _has_own_code(kind):
            self._add([kind, *getattr(value, "__dict__", {}).values()], True)

    def _function(self, fn: FunctionType) -> None:
        self._add([vars(fn).get("__wrapped__")], False)
        if is_library_file(fn.__code__.co_filename):
            self._names |= {fn.__name__, str(fn.__module__).partition(".")[0]}
            return
        self._sources.add(fn.__code__.co_filename)
        codes, names = [fn.__code__], set[str]()
        for code in codes:
            names.update(code.co_names)
            codes += [const for const in code.co_consts if isinstance(const, CodeType)]
            self._add(
                (const for const in code.co_consts if const is not fn.__doc__ and type(const) is not CodeType), False
            )
        self._names |= names
        used = [fn.__globals__[name] for name in sorted(names) if name in fn.__globals__ and name[:2] != "__"]
        modules = [vars(value) for value in used if type(value) is ModuleType and _is_own(value)]
        self._add([*used, *(module[name] for module in modules for name in sorted(names & module.keys()))], False)
        self._add([*(fn.__defaults__ or ()), *(fn.__kwdefaults__ or {}).values()], False)
        self._add((cell.cell_contents for cell in fn.__closure__ or () if cell != CellType()), False)

    def _module(self, module: ModuleType) -> None:
        self._names.add(str(vars(module).get("__name__")).partition(".")[0])

    def _class(self, cls: type) -> None:
        if _has_own_code(cls):
            self._add((value for name, value in vars(cls).items() if name[:2] != "__" or callable(value)), True)
        else:
            self._names |= {cls.__name__, str(cls.__module__).partition(".")[0]}


def _is_own(module: ModuleType) -> bool:
    return vars(module).get("__name__") not in sys.stdlib_module_names and not is_library_file(
        str(vars(module).get("__file__"))
    )


def _has_own_code(cls: type) -> bool:
    module = sys.modules.get(cls.__module__)
    return module is None or cls.__module__ == "__main__" or _is_own(module)


def _parts(text: str, split: bool) -> list[str]:
    """A text, if it can be a path. With `split`, also the paths in it, as in a query or a shell command."""
    if len(text) > LONGEST or "\0" in text:
        return []
    tokens = ["".join(groups) for groups in _TOKEN.findall(text)] if split and " " in text else []
    parts = [text, *(token for token in tokens if "." in token or "/" in token)]
    return [part for part in parts if part.strip("./*") and len(part) < 1024 and "\n" not in part and "://" not in part]
