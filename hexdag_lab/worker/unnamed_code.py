"""Lets process pools and numba work with a node's helpers, which have neither a module to import nor a file."""

from __future__ import annotations

import inspect
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import cache, reduce
from types import FunctionType
from typing import Any
from weakref import WeakValueDictionary

import cloudpickle

from hexdag_lab.pickling.stored_pickles import load_stored
from hexdag_lab.support.import_hooks import on_import

_functions: WeakValueDictionary[int, FunctionType] = WeakValueDictionary()  # of nodes, by their ids


def offer_helpers(fn: Callable[..., Any]) -> None:
    """Let the processes that a node's function starts find the functions and classes that it sees."""
    _send_helpers_to_processes()
    with suppress(Exception):  # `unwrap` reads attributes of the user's objects
        if isinstance(function := inspect.unwrap(fn), FunctionType):
            _functions[id(function)] = function


@cache
def _send_helpers_to_processes() -> None:
    from multiprocessing.reduction import ForkingPickler

    ForkingPickler.reducer_override = _reduced  # type: ignore[method-assign]


def _reduced(_: object, obj: Any) -> Any:
    """A fork takes its own copy of a helper, so that helpers share their globals. Other processes get it by value."""
    if not isinstance(obj, FunctionType | type) or _has_name(obj):
        return NotImplemented
    owners = [ref() for ref in _functions.valuerefs()]
    owner = next((id(fn) for fn in owners if fn and fn.__globals__.get(obj.__name__) is obj), 0)
    try:
        by_value = cloudpickle.dumps(obj)
    except Exception:  # pickling runs users' code
        if not owner:
            return NotImplemented
        by_value = b""
    return _helper, (owner, obj.__name__, by_value)


def _has_name(obj: Any) -> bool:
    with suppress(AttributeError, KeyError):
        return reduce(getattr, obj.__qualname__.split("."), sys.modules[obj.__module__]) is obj
    return bool(obj.__module__ == "builtins")  # pickle knows NoneType and the like


def _helper(owner: int, name: str, by_value: bytes) -> Any:
    function = _functions.get(owner)
    if function is not None and name in function.__globals__:
        return function.__globals__[name]
    return load_stored(by_value)


@cache
def compile_without_files() -> None:
    """Let numba's `cache=True` go without a cache where it cannot read the function's file."""
    on_import("numba.core.caching", _make_cache_optional)


def _make_cache_optional(caching: Any) -> None:
    """Let numba compile without its cache, where it would raise because a function has no file to cache beside."""
    usual = caching.Cache.__init__

    def init(self: Any, function: Any) -> None:
        try:
            usual(self, function)
        except OSError, RuntimeError:
            self._cache_path = None  # numba's own `__init__` has failed before it could set this
            self.disable()

    caching.Cache.__init__ = init
