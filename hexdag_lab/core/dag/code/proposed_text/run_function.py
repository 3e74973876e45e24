"""The parameters of the `run` that a `python_source` node defines, and whether the node's edges fit them.

The node's own function takes any keyword, so the graph's wiring cannot tell.
"""

from __future__ import annotations

import ast
from functools import lru_cache
from inspect import Parameter

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.node import SOURCE, TEXT_MODULE, TEXT_PARAMS, NodeSpec
from hexdag_lab.core.dag.structure.entry import Entry
from hexdag_lab.core.dag.wiring import MANY

from .parsing import ENTRY, TextParam, checked_tree, parameters_of


def is_python_source(spec: NodeSpec) -> bool:
    return (spec.code.module, spec.code.name) == (TEXT_MODULE, "python_source")


@lru_cache(maxsize=64)
def run_parameters(source: str) -> tuple[TextParam, ...] | None:
    """Return the parameters of `run`; None if only running the text can tell, as with a decorator."""
    try:
        tree = checked_tree(source)
    except SchemaError:
        return None
    functions = [part for part in tree.body if isinstance(part, ast.FunctionDef) and part.name == ENTRY]
    statements = (part for part in tree.body if not isinstance(part, ast.FunctionDef | ast.ClassDef))
    names = (node for part in statements for node in ast.walk(part) if isinstance(node, ast.Name))
    is_assigned = any(name.id == ENTRY and isinstance(name.ctx, ast.Store) for name in names)
    if not functions or functions[-1].decorator_list or is_assigned:
        return None
    return tuple(parameters_of(functions[-1].args))


def unfilled_parameters(entry: Entry) -> list[str]:
    """Return the required parameters of `run` that would get no value. Only a `python_source` has any."""
    parameters = _parameters(entry.spec)
    if parameters is None:
        return []
    arguments = _arguments(entry)
    required = (param for param in parameters if not param.has_default and param.kind != Parameter.VAR_KEYWORD)
    return [param.name for param in required if param.name not in arguments or param.kind == Parameter.POSITIONAL_ONLY]


def unexpected_arguments(entry: Entry) -> list[str]:
    """Return the names under which `run` would get values that it does not take. Only a `python_source` has any."""
    parameters = _parameters(entry.spec)
    if parameters is None or any(param.kind == Parameter.VAR_KEYWORD for param in parameters):
        return []
    return sorted(_arguments(entry) - {param.name for param in parameters})


def _parameters(spec: NodeSpec) -> tuple[TextParam, ...] | None:
    if not is_python_source(spec) or spec.each is not None:  # the lab chooses the parameter for a map's item
        return None
    return run_parameters(str(spec.params.get(SOURCE, "")))


def _arguments(entry: Entry) -> set[str]:
    collected = (wire.up for wire in entry.wires if wire.param == MANY)
    return {*collected, *entry.spec.further_inputs, *(entry.spec.params.keys() - TEXT_PARAMS)}
