"""Finds the globals that a node's `setup=` assigns. It reads only bytecode, because a worker has no source."""

from __future__ import annotations

import dis
import inspect
from collections.abc import Iterator
from functools import partial
from types import FunctionType
from typing import Any

from hexdag_lab.core.dag.code.references import is_own_code, module_of


def assigned_globals(setup: Any) -> frozenset[tuple[str, str]]:
    """Return the module and name of each global that a function assigns, itself or in a helper that it calls."""
    return frozenset((module_of(function), name) for function, name in assignments(setup))


def assignments(setup: Any) -> Iterator[tuple[FunctionType, str]]:
    """Yield each such name with the function that assigns it."""
    functions = [setup]
    for called in functions:  # grows during the loop
        function = _own_function(called)
        if function is None:
            continue
        for instruction in dis.get_instructions(function):
            if instruction.opname == "STORE_GLOBAL":
                yield function, instruction.argval
            # Python marks a global that is loaded for a call. A tool that is only handed to an agent does not run.
            elif instruction.opname == "LOAD_GLOBAL" and "NULL" in instruction.argrepr.split():
                helper = function.__globals__.get(instruction.argval)
                if not any(helper is known for known in functions):
                    functions.append(helper)


def _own_function(called: Any) -> FunctionType | None:
    if isinstance(called, partial):
        called = called.func
    function = inspect.unwrap(getattr(called, "__func__", called))
    return function if isinstance(function, FunctionType) and is_own_code(function) else None
