"""Nodes that others have added, and whose code uses the notebook's functions and constants.

No cell defines them, yet they must not keep an old helper without a word.
"""

from __future__ import annotations

import inspect
from collections.abc import Container
from functools import cache, partial
from types import FunctionType
from typing import Any, NamedTuple

from ...core.dag.code.identity.function_code import Code, code_of
from ...core.dag.code.source.text_nodes import is_text
from ...core.dag.code_change import changed_names
from ...core.dag.node import CALLBACKS, MODELS, NodeSpec
from ...core.machine.state import RunState
from ...runtime.artifacts.shipping import Shipping
from .approved import edited_for, edited_since, reached_now, with_current_names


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
    current = cache(partial(reached_now, namespace=namespace))
    found = BorrowedCode({}, {})
    for name, spec in state.dag.nodes.items():
        code = spec.code
        if name not in cells and is_text(spec) and spec.source and edited_for(spec, namespace):
            found.renewed[name] = with_current_names(spec, namespace, shipping)
        if name in cells or code.module != "__main__" or not code.own or spec.version is not None:
            continue
        fn, now = function(code.name) or (None, code)
        shipped = {} if code.known else _shipped_with(state, name, state.version)
        if shipped and (fn is None or code.name in shipped):
            used = current(tuple(dict(code.reached)) if fn is None else (code.name,))
            names = tuple(key for key, digest in used.items() if shipped.get(key, digest) != digest)
            differs, same_function = bool(names), fn is None or code.name not in names
        else:
            names = edited(code.reached) if fn is None else changed_names(code, now)
            differs, same_function = now.digest != code.digest or bool(names), now.own == code.own
        if not differs or _added_by(state, name) == owner:
            continue
        if fn is not None and same_function and not any(getattr(spec, key) for key in (*CALLBACKS, *MODELS)):
            found.renewed[name] = spec.but(fn=fn)
        else:
            what = ", ".join(names if same_function else [code.name])
            fix = "define it in a cell, or rewrite it" if fn is None else f"run.reload({code.name}) updates it"
            found.behind[name] = f"{what} changed since it was added; {fix}"
    return found


def _added_by(state: RunState, name: str) -> str:
    return next(version.by for version in state.versions if name in version.dag)


def _shipped_with(state: RunState, name: str, version: int) -> dict[str, str]:
    """Return the short digests of what the node reached that has proposed a node's code; empty if no node did.

    A worker has no source of the cells, so its own digests cannot be compared with those of the notebook."""
    earlier = [one for one in state.versions if one.number <= version and name in one.dag]
    code = earlier[-1].dag.nodes[name].code
    proposal = state.proposals.get(next(one for one in earlier if one.dag.nodes[name].code == code).proposal or "")
    if proposal is None:
        return {}
    base = next((one.dag.nodes for one in state.versions if one.number == proposal.base), {})
    proposer = proposal.node
    if proposer is None:  # an earlier release has recorded it only in the id
        proposer = max((node for node in base if proposal.id.startswith(f"{state.run}/{node}-")), key=len, default="")
    if proposer not in base:
        return {}
    code = base[proposer].code
    return ({} if code.known else _shipped_with(state, proposer, proposal.base)) or dict(code.reached)
