"""Finds the function that the user wrote, under its decorators and `partial`."""

from functools import partial
from types import FunctionType
from typing import Any

from hexdag_lab.core.dag.code.references import cells_of, plain_function

from .definition_source import source_of

_MAX_WRAPPERS = 20


def as_written(fn: Any) -> Any:
    """Return the function that the user wrote, under its decorators."""
    if type(fn) is FunctionType and not fn.__closure__ and not fn.__dict__:  # it holds nothing, so it wraps nothing
        return fn
    for _ in range(_MAX_WRAPPERS):
        if (inner := _wrapped_by(fn)) is None:
            break
        fn = plain_function(inner)
    return fn


def _wrapped_by(fn: Any) -> Any:
    """Return the callable directly inside a `partial` or a decorator's wrapper; None if `fn` is neither."""
    if isinstance(fn, partial):
        return fn.func
    if hasattr(fn, "__wrapped__"):
        return fn.__wrapped__
    if not isinstance(fn, FunctionType) or not fn.__closure__:
        return None
    if decorators_of(fn):  # it has `@…` above its `def`, so it is the decorated function itself
        return None
    # A wrapper without `functools.wraps` holds the decorated function in a closure variable.
    closure_values = cells_of(fn).values()
    return next((value for value in closure_values if decorators_of(value)), None)


def decorators_of(fn: Any) -> bytes:
    """Return the syntax trees of the decorators above a function's `def`; empty if it has none, or no source."""
    source = source_of(fn) if isinstance(fn, FunctionType) else None
    return source.decorators if source else b""
