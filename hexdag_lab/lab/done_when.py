"""Checks and stores the `done_when=` of `Lab.start`."""

from __future__ import annotations

import inspect
from textwrap import dedent
from typing import Any

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.dag.code.identity.function_code import code_of
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.proposals.goal_check import DoneWhen
from hexdag_lab.runtime.artifacts.shipping import Shipping

_TAKES = "it can take result (of the only last node), results (all, by name), or the names of nodes"


def ship_done_when(shipping: Shipping, function: Any) -> DoneWhen | None:
    if function is None:
        return None
    if not callable(function) or isinstance(function, NodeSpec | type):
        example = 'done_when=lambda result: "http" in result'
        raise SchemaError(f"done_when must be a plain function, as in {example}, not {brief(function)}")
    parameters = inspect.signature(function).parameters.values()
    for parameter in parameters:
        if parameter.kind not in (parameter.POSITIONAL_OR_KEYWORD, parameter.KEYWORD_ONLY):
            raise SchemaError(f"done_when gets its arguments by name, so it cannot have {parameter}; {_TAKES}")
    name = getattr(function, "__name__", "")
    return DoneWhen(
        name=name if name.isidentifier() else "done_when",
        code=shipping.function(function, "done_when"),
        digest=code_of(function).digest.hex(),
        parameters=tuple(parameter.name for parameter in parameters),
        optional=tuple(parameter.name for parameter in parameters if parameter.default is not parameter.empty),
        source=_source_of(function),
    )


def _source_of(function: Any) -> str:
    try:
        source = inspect.getsource(function)
    except OSError, TypeError:  # a `partial`, or a function that was typed at a prompt
        return ""
    return masked_code(dedent(source))
