"""Nodes that others have added, and whose code uses the notebook's functions and constants.

No cell defines them, yet they must not keep an old helper without a word.
"""

from __future__ import annotations

import inspect
from collections.abc import Container
from functools import cache, partial
from types import FunctionType
from typing import Any, NamedTuple

from ...core.dag.code.function_code import Code, code_of
from ...core.dag.code_change import changed_names
from ...core.dag.code_text import is_text
from ...core.dag.node import CALLBACKS, MODELS, NodeSpec
from ...core.machine.state import RunState
from ...runtime.artifacts.shipping import Shipping
from .approved import edited_for, edited_since, with_current_names


class BorrowedCode(NamedTuple):
    """What edits of the notebook mean for such nodes.

    Attributes:
        renewed: The nodes whose function the notebook has, now with its current helpers.
        behind: The other nodes that use something edited, with the reason for each.
    """

    renewed: dict[str, NodeSpec]
    behind: dict[str, str]


def borrowed(
    state: RunState, cells: Container[str], namespace: dict[str, Any], owner: str, shipping: Shipping
) -> BorrowedCode:
    """Compare the nodes that others have added with the notebook's names."""

    @cache
    def function(name: str) -> tuple[FunctionType, Code] | None:
        fn = inspect.getattr_static(namespace.get(name), "__hexdag_fn__", namespace.get(name))
        return (fn, code_of(fn)) if isinstance(fn, FunctionType) else None

    edited = cache(partial(edited_since, namespace=namespace))
    found = BorrowedCode({}, {})
    for name, spec in state.dag.nodes.items():
        code = spec.code
        if name not in cells and is_text(spec) and spec.source and edited_for(spec, namespace):
            found.renewed[name] = with_current_names(spec, namespace, shipping)
        if name in cells or code.module != "__main__" or not code.own or spec.version is not None:
            continue
        fn, now = function(code.name) or (None, code)
        names = edited(code.reached) if fn is None else changed_names(code, now)
        if (now.digest == code.digest and not names) or _added_by(state, name) == owner:
            continue
        if fn is not None and now.own == code.own and not any(getattr(spec, key) for key in (*CALLBACKS, *MODELS)):
            found.renewed[name] = spec.but(fn=fn)
        else:
            what = ", ".join(names if now.own == code.own else [code.name])
            fix = "define it in a cell, or rewrite it" if fn is None else f"run.reload({code.name}) updates it"
            found.behind[name] = f"{what} changed since it was added; {fix}"
    return found


def _added_by(state: RunState, name: str) -> str:
    return next(version.by for version in state.versions if name in version.dag)
