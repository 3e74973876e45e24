"""Decorators that keep large graphs and states fast, and change no result."""

from __future__ import annotations

import gc
from collections.abc import Callable
from functools import wraps
from operator import is_
from typing import Any, TypeVarTuple

Ts = TypeVarTuple("Ts")


def wide[Row: tuple[Any, ...]](cls: type[Row]) -> type[Row]:
    """Give a NamedTuple a `_replace` that only handles the changed fields.

    Python's own looks up every field in the changes, and with fifty fields takes four times as long."""
    places = {name: place for place, name in enumerate(cls._fields)}  # type: ignore[attr-defined]  # every NamedTuple has it
    new = tuple.__new__

    def _replace(self: Row, /, **changes: Any) -> Row:
        values = list(self)
        for name, value in changes.items():
            values[places[name]] = value
        return new(cls, values)

    cls._replace = _replace  # type: ignore[attr-defined]  # every NamedTuple has it
    return cls


# -- `last_answer` caches the last result of a function of one object.
#
# Screens ask about the same graph several times a second. `lru_cache` would compare graphs by content, and to hash a
# large graph takes longer than the functions that are cached here.


def last_answer[T, R](fn: Callable[[T], R]) -> Callable[[T], R]:
    """Cache the result for the last argument, which must be immutable. Arguments are compared with `is`."""
    last: list[tuple[T, R]] = []

    @wraps(fn)
    def ask(value: T) -> R:
        for known, answer in last:
            if known is value:
                return answer
        answer = fn(value)
        last[:] = [(value, answer)]
        return answer

    return ask


def last_answer_to_all[*Ts, R](fn: Callable[[*Ts], R]) -> Callable[[*Ts], R]:
    """Like `last_answer`, for several arguments."""
    last: list[tuple[tuple[*Ts], R]] = []

    def ask(*values: *Ts) -> R:
        for known, answer in last:
            if all(map(is_, known, values, strict=False)):
                return answer
        answer = fn(*values)
        last[:] = [(values, answer)]
        return answer

    return ask


# -- Pauses garbage collection while a large structure is built.
#
# CPython's cyclic collector runs each time that enough new objects exist. While a large graph is built it finds no
# garbage, yet takes half of the time for 100,000 nodes. Mercurial pauses it in the same way (`util.nogc`). The only
# cost is that cyclic garbage of other threads is freed a second later.


def in_bulk[**P, R](build: Callable[P, R]) -> Callable[P, R]:
    """Decorate a function to run with garbage collection paused. Afterwards it is enabled again if it was before."""

    @wraps(build)
    def built(*args: P.args, **kwargs: P.kwargs) -> R:
        if not gc.isenabled():
            return build(*args, **kwargs)
        gc.disable()
        try:
            return build(*args, **kwargs)
        finally:
            gc.enable()

    return built
