"""Sends a `ContextVar` of a notebook or script as a new one. As in a new thread, it has its default and no value."""

from __future__ import annotations

import sys
from contextvars import Context, ContextVar
from typing import Any

from hexdag_lab.core.dag.code.identity.clients.finding import variable_of


def reduced(value: Any) -> tuple[Any, ...] | None:
    """Return how to pickle such a variable; None for any other value."""
    if type(value) is not ContextVar or not variable_of(value).startswith("__main__.") or _is_imported(value):
        return None
    try:
        return new_variable, (value.name, {"default": Context().run(value.get)})
    except LookupError:
        return new_variable, (value.name, {})


def _is_imported(variable: ContextVar[Any]) -> bool:
    """Whether an imported module holds `variable`. Its code would go on using the original."""
    modules = (module for name, module in list(sys.modules.items()) if name not in ("__main__", "__mp_main__"))
    return any(value is variable for module in modules for value in list(getattr(module, "__dict__", {}).values()))


def new_variable(name: str, options: dict[str, Any]) -> ContextVar[Any]:
    """Stored code names this."""
    return ContextVar(name, **options)
