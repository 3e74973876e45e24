"""What an operation takes and returns: as text for a model, and as a check of the sources that the model names."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from types import GenericAlias
from typing import Any, get_args, get_origin

from hexdag_lab.core.dag.catalog import Operation
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.signature.annotations import UNKNOWN, demands, is_open, misfits, returned, shown
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.wiring import gives, needs_item_parameter

from .context import operation_doc

_NO_COLLECTIONS = (str, bytes, int, float, bool)


def item_parameter(spec: NodeSpec) -> str | None:
    """The parameter that gets the items of a map; None if only its sources can tell."""
    source: str | None = spec.each
    if source is None or not needs_item_parameter(spec):
        return source
    free = [param.name for param in spec.required() if param.name != source and param.name not in spec.inputs]
    if len(free) > 1:
        free = [name for name in free if source == f"{name}s"]
    return free[0] if len(free) == 1 else None


def input_names(operation: Operation) -> list[str]:
    """The parameters for which a step may name a source. Nothing may get past the owner's model of the others."""
    spec = operation.spec
    if is_text(spec):
        return []
    closed = {*spec.params, spec.code.collector}
    if needs_item_parameter(spec):
        closed.add(item_parameter(spec))
    if operation.params is not None:
        closed.update(operation.params.model_fields)
        closed.update(set(spec.wiring.names) - set(spec.wiring.required))
    return [name for name in spec.wiring.names if name not in closed]


def wanted_type(spec: NodeSpec, param: str) -> Any:
    """The type of a parameter, or `UNKNOWN`. For what a map goes over, it is a list of its items."""
    types = demands(spec.fn)
    if param != spec.each:
        return types.get(param, UNKNOWN)
    item = item_parameter(spec)
    return GenericAlias(list, types[item]) if item is not None and item in types else list


def result_type(spec: NodeSpec) -> Any:
    """The type of a node's result, or `UNKNOWN`. A map is taken to go over a list."""
    if spec.each is None:
        return gives(spec)
    one = returned(spec.fn)
    return list if is_open(one) else GenericAlias(list, one)


def type_of(value: Any) -> Any:
    """The type of a value, with that of its items if it is a list of one kind."""
    if type(value) is list and len(kinds := {type(item) for item in value}) == 1:
        return GenericAlias(list, kinds.pop())
    return type(value)


def fits(source: NodeSpec | Any, spec: NodeSpec, param: str) -> bool:
    """Whether the result of a node, or a value of a type, may fill a parameter. In doubt, it may."""
    given = result_type(source) if isinstance(source, NodeSpec) else source
    if param == spec.each:
        if get_origin(given) is not list or not get_args(given):  # a map also goes over dicts, tables and so on
            return given not in _NO_COLLECTIONS
    elif isinstance(source, NodeSpec):
        given = gives(source)
    return spec.in_model is not None or not misfits(given, wanted_type(spec, param))


def type_text(kind: Any) -> str:
    return "any" if is_open(kind) else shown(kind)


def operation_text(operation: Operation, ran: Mapping[str, str]) -> str:
    """An operation with its types, its description and its cost. `ran`: what operations have cost in this run."""
    spec = operation.spec
    head = f"- {operation.name}({', '.join(_parameters(operation))}) -> {type_text(result_type(spec))}"
    notes = [operation_doc(operation) or "No description."]
    if spec.each is not None:
        notes.append(f"Name the source of its list as `{spec.each}` in inputs; the source may have any name.")
    if spec.outputs:
        notes.append(f"Its parts become the nodes {', '.join(spec.outputs)}.")
    if spec.effects:
        notes.append("It has side effects.")
    cost = f"{float(spec.cost):g}" if spec.cost else "not declared"
    notes.append(f"(risk {operation.risk}; cost {cost}{ran.get(operation.name, '')})")
    return f"{head}\n  {' '.join(notes)}"


def _parameters(operation: Operation) -> Iterator[str]:
    spec, fields = operation.spec, operation.model.model_fields
    inputs = input_names(operation)
    for name in inputs:
        text = f"{name}: {type_text(wanted_type(spec, name))}"
        if name in fields and name not in spec.wiring.required:
            text += f" = {masked(name, fields[name].default)!r:.60}"
        yield text
    for name, field in fields.items():
        if name not in inputs and name != item_parameter(spec):
            yield f"{name}: {type_text(field.annotation)}"
    if spec.code.collector:
        yield f"**{spec.code.collector}"
