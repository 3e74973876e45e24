"""The text and paths that a function mentions, and what its names say about how it reads.

Libraries such as pyarrow and polars open files in native code, which no audit hook sees. So text that names an
existing file counts as a read of it.
"""

from __future__ import annotations

import ast
import os
import re
import sys
from collections.abc import Iterable, Mapping
from pathlib import PurePath
from types import FunctionType, ModuleType
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.dag.code.references import ReachedValue, is_own_code, names_in_code, reachable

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
#: Packages in which only the functions of `_NATIVE_READER` open a file unobserved.
_KNOWN_PACKAGES = {"matplotlib", "numpy", "pandas", "polars", "scipy", "seaborn", "sklearn", "statsmodels"}
_KNOWN_PACKAGES |= sys.stdlib_module_names - {"concurrent", "ctypes", "importlib", "multiprocessing", "subprocess"}
_NATIVE_READER = re.compile(r"(read|scan)_.*|sql|execute|collect|to_table|HDFStore|system|popen")
_READS_ENVIRONMENT = re.compile("^(environ|getenv|expandvars)$", re.MULTILINE)
_VARIABLE = re.compile(r"[A-Za-z_]\w{0,99}", re.ASCII)
_EXPANDED_VARIABLE = re.compile(rf"\$\{{?({_VARIABLE.pattern})", re.ASCII)  #: as in "$DATA/a.csv"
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
        variables: Strings that may name environment variables, if it reads any.
    """

    texts: frozenset[str] = frozenset()
    paths: frozenset[str] = frozenset()
    sources: frozenset[str] = frozenset()
    native: bool = False
    reads: bool = False
    opens: bool = False
    tests: bool = False
    writes: bool = False
    variables: frozenset[str] = frozenset()


def mentions_of(fn: Any, arguments: Mapping[str, Any]) -> Mentions:
    """Return what a function mentions when it is called with these arguments."""
    mentions = _of_function(fn) if type(fn) is FunctionType else _of_code(fn)
    given = [value for value in arguments.values() if mentions.reads or isinstance(value, PurePath)]
    opens = _is_searched if mentions.native else lambda value: False
    return _with_values(mentions, reachable(given, opens=opens, most=MOST_VALUES)) if given else mentions


def mentions_of_source(source: str, inputs: Mapping[str, Any]) -> Mentions:
    """Return what the text of an agent's code mentions, when it is called with these inputs."""
    tree = ast.parse(source)
    packages = _imported_packages(tree)
    names = {name for node in ast.walk(tree) if (name := _name_in(node))}
    own_names = "\n".join(names - packages)
    native = bool(_NATIVE.search("\n".join(names | packages)) or packages - _KNOWN_PACKAGES)
    mentions = Mentions(
        native=native,
        reads=native or bool(_READS.search(own_names)),
        opens=bool(_OPENS.search(own_names)),
        tests=bool(_TESTS.search(own_names)),
        writes=bool(_WRITES.search(own_names)),  # without packages, or each change would be the work of DuckDB
    )
    if not (mentions.reads or mentions.tests):
        return mentions
    constants = [node.value for node in ast.walk(tree) if isinstance(node, ast.Constant)]
    return _with_values(mentions, reachable([*constants, *inputs.values()], opens=_is_searched, most=MOST_VALUES))


def names_all_its_files(source: str) -> bool:
    """Whether some code spells out each file that it may read unobserved, as in `pl.read_csv("data/a.csv")`."""
    tree = ast.parse(source)
    readers = {node for node in ast.walk(tree) if _NATIVE_READER.fullmatch(_name_in(node))}
    for node in ast.walk(tree):
        match node:
            case ast.Call(reader, [ast.Constant(str(path)), *_]) if os.path.isfile(path):
                readers.discard(reader)
    return not readers and _imported_packages(tree) <= _KNOWN_PACKAGES


def _name_in(node: ast.AST) -> str:
    match node:
        case ast.Name(name) | ast.Attribute(_, name) | ast.alias(name):
            return name
    return ""


def _imported_packages(tree: ast.AST) -> set[str]:
    modules = [alias.name for node in ast.walk(tree) if isinstance(node, ast.Import) for alias in node.names]
    modules += [node.module or "" for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)]
    return set(map(package_of, modules))


_known: WeakKeyDictionary[FunctionType, Mentions] = WeakKeyDictionary()


def _of_function(fn: FunctionType) -> Mentions:
    if (found := _known.get(fn)) is None:
        found = _known[fn] = _of_code(fn)
    return found


def _of_code(fn: Any) -> Mentions:
    """Return what a callable mentions, with the own code and the values that it reaches."""
    reached = list(reachable([fn], opens=_is_searched, most=MOST_VALUES))
    values = {id(value): value for _, value, _ in reached}.values()
    names = "\n".join({name for value in values for name in _names_of(value)})
    native, tests = bool(_NATIVE.search(names)), bool(_TESTS.search(names))
    has_sql = any(type(value) is str and not nested and _CHANGES_ROWS.match(value) for _, value, nested in reached)
    own_functions = (value for value in values if type(value) is FunctionType and is_own_code(value))
    mentions = Mentions(
        sources=frozenset(function.__code__.co_filename for function in own_functions),
        native=native,
        reads=native or tests or bool(_READS.search(names)),
        opens=bool(_OPENS.search(names)),
        tests=tests,
        writes=has_sql or bool(_WRITES.search(names)),
        variables=_variables_among(values) if _READS_ENVIRONMENT.search(names) else frozenset(),
    )
    return _with_values(mentions, reached) if mentions.reads else mentions


def _variables_among(values: Iterable[Any]) -> frozenset[str]:
    texts = [value for value in values if type(value) is str]
    expanded_names = (name for text in texts for name in _EXPANDED_VARIABLE.findall(text))
    return frozenset(filter(_VARIABLE.fullmatch, texts)).union(expanded_names)


def _is_searched(value: Any) -> bool:
    return issubclass(type(value), dict | list | tuple | set | frozenset) or is_own_code(type(value))


def _names_of(value: Any) -> Iterable[str]:
    """Return the names in an own function. A library's function, class or module gives its name and its package."""
    if issubclass(type(value), ModuleType):
        return [package_of(str(vars(value).get("__name__")))]
    if not issubclass(type(value), FunctionType | type):
        return []
    if not is_own_code(value):
        return [value.__name__, package_of(str(value.__module__))]
    return names_in_code(value) if type(value) is FunctionType else []


def _with_values(mentions: Mentions, reached: Iterable[ReachedValue]) -> Mentions:
    """Add the strings and paths among some values."""
    # A dict of settings names the files of many nodes. Those that this one opens in Python are observed anyway.
    values = [value for _, value, nested in reached if mentions.native or not nested]
    texts = {part for value in values if issubclass(type(value), str) for part in _parts(value, mentions.native)}
    paths = {str(value) for value in values if issubclass(type(value), PurePath)}
    return mentions._replace(texts=mentions.texts | texts, paths=mentions.paths | paths)


def _parts(text: str, split: bool) -> list[str]:
    """A text, if it can be a path. With `split`, also the paths in it, as in a query or a shell command."""
    if len(text) > LONGEST or "\0" in text:
        return []
    tokens = ["".join(groups) for groups in _TOKEN.findall(text)] if split and " " in text else []
    parts = [text, *(token for token in tokens if "." in token or "/" in token)]
    return [part for part in parts if part.strip("./*") and len(part) < 1024 and "\n" not in part and "://" not in part]
