"""Writes a node as the call that makes it: `hx.NodeSpec("fit", fit, params={"depth": 6}, deps=["load"])`."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from ...formats.spec_data import PLAIN_FIELDS
from ...node import CALLBACKS, DEFAULTS, MODELS, NodeSpec
from ...wiring import Wire
from ..source.literals import Literals, bracketed, quoted

_OPTIONS = tuple(name for name in (*PLAIN_FIELDS, "requires", "cost") if name != "blob")


def node_call(
    spec: NodeSpec,
    function: str,
    *,
    params: Mapping[str, Any],
    options: Mapping[str, str],
    wires: Iterable[Wire],
    writer: Literals,
    depth: int = 0,
) -> str:
    """Return the call. `function` and the values of `options` are expressions."""
    parts = [quoted(spec.name), function]
    parts += [f"params={writer.write(dict(params), depth + 1)}"] if params else []
    for name in _OPTIONS:
        if (value := getattr(spec, name)) != DEFAULTS[name]:
            parts.append(f"{name}={writer.write(_plain(name, value), depth + 1)}")
    unknown = {name: "..." for name in (*CALLBACKS, *MODELS) if getattr(spec, name) is not None}
    parts += [f"{name}={text}" for name, text in (unknown | dict(options)).items()]
    if ups := [wire.up for wire in wires]:
        parts.append(f"deps={writer.write(ups, depth + 1)}")
    return bracketed("hx.NodeSpec(", parts, ")", depth)


def _plain(name: str, value: Any) -> Any:
    if name == "cost":
        return int(value) if value == int(value) else float(value)
    return sorted(value) if isinstance(value, frozenset | tuple) else value
