"""Runs a node's `setup=` on a worker. It is pickled ahead of the node's other code, and shares its globals."""

from __future__ import annotations

import asyncio
import dis
import inspect
from collections.abc import Callable
from typing import Any

from hexdag_lab.core.dag.code.identity.assigned_globals import assignments
from hexdag_lab.core.dag.code.references import module_of

from .clients import ClientNotBuilt, give_to_recipes

Supervise = Callable[[Callable[[], None]], object]
"""Makes a call so that the node's timeout or a cancellation can stop it."""


class SetupFailed(ClientNotBuilt):
    """A node's `setup=` has raised an error, or has timed out."""


def run_setup(setup: Callable[[], Any], supervise: Supervise) -> None:
    """Call a node's `setup=`. Raises `SetupFailed`."""
    assigned = list(assignments(setup))
    for function, name in assigned:
        if any(step.opname == "LOAD_GLOBAL" and step.argval == name for step in dis.get_instructions(function)):
            function.__globals__.setdefault(name, None)  # for `if client is None: client = …`

    def call() -> None:
        if inspect.iscoroutine(result := setup()):
            asyncio.run(result)

    try:
        supervise(call)
    except Exception as error:  # the user's code may raise anything
        text = f"setup={getattr(setup, '__name__', '…')} has failed, so the node has not run"
        raise SetupFailed(f"{text} ({type(error).__name__}: {error})") from error
    for function, name in assigned:
        if name in function.__globals__:
            give_to_recipes(module_of(function), name, function.__globals__[name])


def declare_globals(setup: Callable[[], Any]) -> None:
    """Give code that is only inspected the names that `setup=` would assign, so that a proposed text may use them."""
    for function, name in assignments(setup):
        function.__globals__.setdefault(name, None)


def advise_setup(variable: str) -> str:
    """Return the advice for a global that cannot be copied."""
    declaration = f"`global {variable}`" if variable.isidentifier() else "`global`"
    return f"make it in a function with {declaration}, and name that on the node: @hx.node(setup=configure)"
