"""Tells which of the user's variables a worker was loading when that failed, and what to do about it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Any

from hexdag_lab.core.dag.code.own_code import package_of

_loading: ContextVar[list[str]] = ContextVar("hexdag_lab_loading_variables")


@dataclass(eq=False)
class NamedVariable:
    """Is loaded as its value. Meanwhile, its name is in the list of `tracking`."""

    name: str
    value: Any

    def __reduce__(self) -> tuple[Any, ...]:
        return _end, (_Beginning(self.name), self.value)  # pickle loads arguments in their order


@dataclass(eq=False)
class _Beginning:
    name: str

    def __reduce__(self) -> tuple[Any, ...]:
        return _begin, (self.name,)


def _begin(name: str) -> None:
    """Stored code names this."""
    _loading.get([]).append(name)


def _end(_beginning: None, value: Any) -> Any:
    """Stored code names this."""
    del _loading.get([])[-1:]
    return value


@contextmanager
def tracking(names: list[str]) -> Iterator[None]:
    """Keep the variables that are being loaded in a list, the innermost last. After an error, they stay in it."""
    token = _loading.set(names)
    try:
        yield
    finally:
        _loading.reset(token)


def describe_failure(error: Exception, loading: Sequence[str]) -> str:
    """Return why a node's code cannot be loaded, with the fix."""
    text = "the code of this node cannot be loaded on this worker"
    if loading:
        text += f", because of the variable `{loading[-1]}`"
    return f"{text} ({type(error).__name__}: {error}); {_advice(error, loading[-1] if loading else '')}"


def _advice(error: Exception, variable: str) -> str:
    module = (error.name or "") if isinstance(error, ModuleNotFoundError) else ""
    if module and module == package_of(module):
        return f"install the package that has `{module}` on the worker, or put its folder on the worker's sys.path"
    fix = "make or import what it needs inside the function"
    if variable:
        fix = f"make or import `{variable}` inside the function that uses it"
    # This is how pickle reports a class that the worker's release of a library lacks.
    if module or isinstance(error, ImportError) or "Can't get attribute" in str(error):
        return f"check that the worker has the same versions of your packages, or {fix}"
    return fix
