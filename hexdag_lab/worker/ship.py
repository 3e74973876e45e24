"""Sends code to workers: `pack` pickles a node's function, `unpack` checks the hash and loads it.

Functions and classes of the user's own modules are pickled by value, so that workers run the current code and not an
earlier import. Installed packages are pickled by name. So is a helper module that has something that cannot be pickled,
such as a lock.
"""

from __future__ import annotations

import inspect
import io
import sys
import sysconfig
import threading
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from functools import lru_cache
from hashlib import sha256
from textwrap import dedent
from types import FunctionType, MappingProxyType, ModuleType
from typing import Any, NamedTuple

import cloudpickle

from ..core.base.errors import SchemaError
from ..core.base.typed import Typed
from ..core.dag.code.full_digest import hidden_globals
from ..core.dag.code.function_code import code_of
from ..core.dag.code.params import as_given, objects_in
from ..core.dag.node import Node, NodeSpec
from .results.pickling import Classes, Pickler, Unpickler
from .safepoint import has_safe_points

_HEADER = b"hexdag-code-1\n"
_SOURCE = b"hexdag-source-1\n"  #: the last bytes of code that has its text; unpickling ends before the text
MOST_SOURCE = 20_000  #: bytes of the text of a function
_PYTHON = f"{sys.version_info[0]}.{sys.version_info[1]}"


class Loaded(NamedTuple):
    """The code of a node: its function, the model classes of its input and result, and its callbacks.

    `parameters` and `has_safe_points` describe the function. They are computed once for all attempts."""

    fn: Callable[..., Any]
    in_model: Any
    out_model: Any
    when: Callable[..., Any] | None = None
    on_error: Callable[..., Any] | None = None
    parameters: Mapping[str, inspect.Parameter] = MappingProxyType({})
    has_safe_points: bool = False
    classes: Classes = MappingProxyType({})  # of objects in the node's parameters, by name and digest of code
    brought: Classes = MappingProxyType({})  # those that the pickle included, by module and name
    preview: Any = None  # as in `NodeSpec`
    sample: Callable[..., Any] | None = None

    def with_classes(self, classes: Mapping[tuple[str, str], type]) -> Loaded:
        """The same with more classes."""
        return self._replace(classes={**self.classes, **classes})

    def values(self, params: Mapping[str, Any]) -> dict[str, Any]:
        """A fresh copy of a node's parameters. Raises `SchemaError` for an object whose class is missing."""

        def class_of(value: Typed) -> type:
            if (value.of, value.code) not in self.classes:
                raise SchemaError(f"the code of this node lacks the class of {value!r}; replace the node in the graph")
            return self.classes[value.of, value.code]

        found: dict[str, Any] = as_given(params, class_of)
        return found


def parameters_of(fn: Callable[..., Any]) -> Mapping[str, inspect.Parameter]:
    """A function's parameters by name; empty if it has no signature, such as some functions in C."""
    try:
        return inspect.signature(fn).parameters
    except (ValueError, TypeError):
        return {}


def pack(spec: NodeSpec) -> bytes:
    """A node's code as bytes. Raises `SchemaError` if it cannot be pickled."""
    callbacks = [callback and callback.fn for callback in (spec.when, spec.on_error)]
    wanted = [spec.when is not None, spec.on_error is not None]
    if spec.fn is None or [fn is not None for fn in callbacks] != wanted:
        raise SchemaError(
            f"node {spec.name!r} has no function; read the graph with a catalog: Dag.from_json(text, catalog)"
        )
    models = tuple(model and model.cls for model in (spec.in_model, spec.out_model))
    parts: tuple[Any, ...] = (spec.fn, *models, *(callbacks if any(wanted) else ()))
    if classes := classes_of(spec):
        parts = Loaded(*parts).with_classes(classes)
    if spec.preview is not None or spec.sample is not None:
        parts = Loaded(*parts)._replace(preview=spec.preview, sample=spec.sample)
    return pack_value(tuple(parts), f"node {spec.name!r}", given=spec.data) + _source_of(spec.fn)


def function_text(fn: Any) -> str:
    """The text of a function; empty if there is none."""
    try:
        return dedent(inspect.getsource(fn))
    except (OSError, TypeError, IndexError, SyntaxError):
        return ""


def _source_of(fn: Any) -> bytes:
    """The text of a function, to stand after its code; empty if there is none."""
    text = function_text(fn).encode("utf-8", "replace")
    return text + len(text).to_bytes(8, "big") + _SOURCE if 0 < len(text) <= MOST_SOURCE else b""


def source_in(data: bytes) -> str:
    """The text of the function in packed code, for people to read; nothing is unpickled for it."""
    if not data.endswith(_SOURCE):
        return ""
    end = len(data) - len(_SOURCE) - 8
    length = int.from_bytes(data[end : end + 8], "big")
    return data[max(0, end - length) : end].decode("utf-8", "replace")


def classes_of(spec: NodeSpec) -> dict[tuple[str, str], type]:
    """The classes of objects in a node's parameters, as far as this process has them."""
    return {(value.of, value.code): value.cls for value in objects_in(spec.data) if value.cls is not None}


def pack_value(value: Any, what: str, *, given: Any = None) -> bytes:
    """Functions and everything they need, as bytes. Errors call it `what`. Strings in `given` may name globals."""
    parts = value if isinstance(value, tuple) else (value,)
    own = frozenset(name for name, module in list(sys.modules.items()) if is_own(name, module))
    named = own & {getattr(part, "__module__", None) or "" for part in parts}
    try:
        try:
            body = _pickled(value, own, given)
        except Exception:  # pickling runs users' code, which may raise anything
            if named == own:
                raise
            body = _pickled(value, named, given)
    except Exception as error:  # as above
        raise SchemaError(
            f"{what} cannot be sent to a worker: {error}; create connections, locks and open files inside the function"
        ) from error
    return _HEADER + _PYTHON.encode() + b"\n" + body


def other_python(data: bytes) -> str:
    """The Python version that packed some code, if this one cannot load it; else empty."""
    python = data[len(_HEADER) :].partition(b"\n")[0].decode(errors="replace")
    return python if data.startswith(_HEADER) and python != _PYTHON else ""


def unpack(data: bytes, digest: str, classes: dict[tuple[str, str], type] | None = None, scope: str = "") -> Any:
    """The packed value. Raises `SchemaError` unless the bytes have that SHA-256 and come from the same Python version.

    The classes that the pickle includes are added to `classes`. They are not shared with another `scope`."""
    if sha256(data).hexdigest() != digest:
        raise SchemaError("the code of this node is damaged: its bytes do not match the hash that was approved")
    if not data.startswith(_HEADER):
        raise SchemaError("the code of this node is from another release of hexdag_lab; start the run again")
    if python := other_python(data):
        raise SchemaError(
            f"the code of this node was packed by Python {python}, but this worker has {_PYTHON}; use the same minor "
            "version on both sides"
        )
    try:
        unpickler = Unpickler(io.BytesIO(data[len(_HEADER) + len(_PYTHON) + 1 :]), scope=scope)
        found = unpickler.load()
    except Exception as error:  # unpickling imports modules and runs users' code
        raise SchemaError(
            f"the code of this node cannot be loaded on this worker ({type(error).__name__}: {error}); "
            "install the packages that it imports on the worker, in the same versions"
        ) from error
    if classes is not None:
        classes |= unpickler.made
    return found


class RunCode(NamedTuple):
    """The run for which code is loaded. `on_load` gets the code and its bytes each time that it is asked for."""

    scope: str
    on_load: Callable[[Loaded, bytes], None]


run_code: ContextVar[RunCode | None] = ContextVar("hexdag_lab_run_code", default=None)


class _Loaded:
    """A cache of the code that this process has loaded, by run and SHA-256. The least recently used is dropped."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._found: OrderedDict[tuple[str, str], Loaded] = OrderedDict()
        self._lock = threading.Lock()

    def __call__(self, data: bytes, digest: str) -> Loaded:
        """The code of a node, loaded once for each run, so that no run sees the globals of another."""
        run = run_code.get()
        key = ("" if run is None else run.scope, digest)
        with self._lock:  # otherwise two threads could load the same code, with two copies of its global state
            found = self._found.get(key)
            if found is None:
                classes: dict[tuple[str, str], type] = {}
                found = Loaded(*unpack(data, digest, classes, key[0]))
                found = self._found[key] = found._replace(
                    parameters=parameters_of(found.fn), has_safe_points=has_safe_points(found.fn), brought=classes
                )
            self._found.move_to_end(key)
            while len(self._found) > self._most:
                self._found.popitem(last=False)
        if run is not None:
            run.on_load(found, data)
        return found


load = _Loaded(256)


_CACHED: Any = type(lru_cache(len))


class _Pickler(Pickler):
    def __init__(self, file: io.BytesIO, given: Any) -> None:
        super().__init__(file, protocol=5)
        self._given = given

    def reducer_override(self, obj: Any) -> Any:
        if isinstance(obj, Node):  # by value, because the worker may not be able to import its module
            return _rebuild, (obj.__hexdag_fn__, obj._options, obj.name)
        if isinstance(obj, _CACHED) and _is_local(obj):  # `lru_cache` always pickles by name
            return _cached, (obj.__wrapped__, dict(obj.cache_parameters()))
        reduced = super().reducer_override(obj)
        if isinstance(obj, FunctionType) and isinstance(reduced, tuple):  # cloudpickle only takes the names it loads
            _, slots = reduced[2]
            slots["__globals__"].update(sorted(hidden_globals(obj, self._given).items()))
        return reduced

    def id_of(self, cls: type, id_: str) -> str:
        """Includes the digest of the class. Otherwise a changed class would also replace the old one in older code."""
        return f"{id_}-{code_of(cls).digest.hex()[:16]}"


def _is_local(fn: Any) -> bool:
    """Whether a function's module is pickled by value, so that a worker cannot import it."""
    by_value = {"__main__", *cloudpickle.list_registry_pickle_by_value()}
    return fn.__module__ in by_value or "<locals>" in fn.__qualname__


def _cached(fn: Callable[..., Any], options: dict[str, Any]) -> Callable[..., Any]:
    cached: Callable[..., Any] = lru_cache(**options)(fn)
    return cached


def _rebuild(fn: Any, options: dict[str, Any], name: str) -> Node[..., Any]:
    return Node(fn, {**options, "name": name})


_registering = threading.Lock()


def _pickled(value: Any, modules: Iterable[str], given: Any) -> bytes:
    """The pickle of a value, with the functions and classes of these modules by value."""
    buffer = io.BytesIO()
    with _registering:  # cloudpickle's registry is global
        registered = cloudpickle.list_registry_pickle_by_value()
        new = [sys.modules[name] for name in sorted(modules) if name in sys.modules and name not in registered]
        for module in new:
            cloudpickle.register_pickle_by_value(module)
        try:
            _Pickler(buffer, given).dump(value)
        finally:
            for module in new:
                cloudpickle.unregister_pickle_by_value(module)
    return buffer.getvalue()


def is_own(name: str, module: Any) -> bool:
    """Whether a module is the user's own: not installed, and part of neither Python nor hexdag_lab."""
    known = _known.get(name)
    if known is None or known[0] is not module:
        known = _known[name] = (module, _looks_own(name, module))
    return known[1]


_known: dict[str, tuple[Any, bool]] = {}  # a cache, because `pack_value` checks all modules, often thousands


def _looks_own(name: str, module: Any) -> bool:
    if name.partition(".")[0] in _NEVER or type(module) is not ModuleType:  # a lazy module would be loaded
        return False
    has = module.__dict__
    file = has.get("__file__")
    if has.get("__name__") != name or (file is None and (has.get("__spec__") or "__path__" in has)):
        return False  # an alias of a module, a built-in module, or a namespace package
    parts = str(file).replace("\\", "/").split("/")
    return file is None or not (_INSTALLED & set(parts) or file.startswith(_installed()))


_INSTALLED = frozenset({"site-packages", "dist-packages"})
_NEVER = frozenset({"__main__", __package__.partition(".")[0], *sys.stdlib_module_names})


@lru_cache(maxsize=1)
def _installed() -> tuple[str, ...]:
    found = {sysconfig.get_path(name) for name in ("stdlib", "platstdlib", "purelib", "platlib")}
    return tuple(path.rstrip("/") + "/" for path in found)
