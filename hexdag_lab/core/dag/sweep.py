"""The names and parameters of the nodes of a sweep."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from enum import Enum
from itertools import product
from math import prod
from typing import Any

from hexdag_lab.core.base.errors import DuplicateNode, InvalidName, SchemaError
from hexdag_lab.core.base.limits import large_graph

from .options import check_name

_BY_HAND = "name the nodes yourself: [{0}.as_node(f'{0}_{{i}}', …) for i, value in enumerate(values)]"


def grid(node: str, values: Mapping[str, Any]) -> dict[str, dict[str, Any]]:
    """Return the parameters of each combination of values, by the name of its node: "forest_2", "forest_4", …"""
    if not values:
        raise SchemaError(f"{node}.sweep needs a parameter with its values, as in {node}.sweep(depth=[2, 4, 8])")
    axes = [_axis(node, param, given) for param, given in values.items()]
    if (refused := large_graph(prod(map(len, axes)))) is not None:
        raise refused
    found: dict[str, dict[str, Any]] = {}
    for point in product(*axes):
        name, params = _name(node, point), dict(zip(values, point, strict=True))
        if name in found:
            text = f"{node}.sweep: {found[name]} and {params} would both be named {name!r}"
            raise DuplicateNode(f"{text}; leave one out, or {_BY_HAND.format(node)}")
        found[name] = params
    return found


def _axis(node: str, param: str, given: Any) -> list[Any]:
    listed = isinstance(given, Iterable) and not isinstance(given, str | bytes | Mapping)
    values = (given.tolist() if hasattr(given, "tolist") else list(given)) if listed else []
    if not values:
        raise SchemaError(f"{node}.sweep: {param} must be a list with at least one value, not {given!r}")
    return values


def _name(node: str, point: tuple[Any, ...]) -> str:
    """The name of the sweep's node for one combination of values, such as `fit_3_linear`. Raises if it is invalid."""
    texts = [value.name if isinstance(value, Enum) else _text(value) for value in point]
    words = [re.sub(r"[^\w-]+", "_", text).strip("_") for text in texts]
    name = "_".join([node, *words])
    try:
        check_name(name if all(words) else "")
    except InvalidName:
        text = f"{node}.sweep: the values {str(point)[:80]} do not make a valid node name"
        raise InvalidName(f"{text}; {_BY_HAND.format(node)}") from None
    return name


def _text(value: Any) -> str:
    return f"{value:g}" if isinstance(value, float) else str(value)
