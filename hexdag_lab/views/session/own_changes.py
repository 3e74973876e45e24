"""The changes that a person makes on a screen: add a step, or remove a node. Both become ordinary proposals."""

from __future__ import annotations

from collections.abc import Container
from contextlib import suppress
from itertools import count
from typing import Any

from pydantic import TypeAdapter, ValidationError

from hexdag_lab.core.base.errors import DagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.catalog import Catalog, Operation
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import TEXT, TITLE, is_task, task, task_name
from hexdag_lab.lab import Run
from hexdag_lab.lab.agents.invitation import shared_catalog
from hexdag_lab.lab.lab import connection_of, lab_of
from hexdag_lab.runtime.agents.stored_catalog import catalog_for
from hexdag_lab.support.typed_values import parse_value
from hexdag_lab.views.model import wording
from hexdag_lab.views.model.messages import DoAddStep
from hexdag_lab.views.model.node_panel import needed_by
from hexdag_lab.views.model.page_data import OperationData, StepChoices

MAX_OFFERED_NODES = 1000  #: names that the form suggests; any other can be typed
FROM = "from "  #: in a parameter's field, before the node whose result fills it


def step_choices(run: Run, viewer: str) -> StepChoices:
    """Return what the form *Add a step* offers."""
    dag = run.view.dag
    return {
        "operations": [_operation_data(operation, dag) for operation in _catalog(run, viewer).operations],
        "takers": {agent: wording.clean(does, 300) for agent, does in _takers(run).items()},
        "nodes": list(dag)[-MAX_OFFERED_NODES:],
    }


def _takers(run: Run) -> dict[str, str]:
    return {agent: seat.does for agent, seat in run.state.seats.items() if seat.does}


def _catalog(run: Run, viewer: str) -> Catalog:
    connection = connection_of(lab_of(run))
    return catalog_for(run.state, viewer, shared_catalog(connection), connection.shipping)


def _operation_data(operation: Operation, dag: Dag) -> OperationData:
    fields = operation.model.model_fields
    defaults = {name: field.default for name, field in fields.items() if not field.is_required()}
    defaults |= operation.spec.params
    required = [param.name for param in operation.spec.required() if param.name not in defaults | fields]
    presets = {name: f"the result of {name}" for name in fields if name in dag}
    presets |= {name: wording.clean(str(value), 60) for name, value in defaults.items() if value is not None}
    return {
        "name": operation.name,
        "doc": wording.clean(operation.doc, 300),
        "params": {name: presets.get(name, "") for name in fields},
        "inputs": required,
    }


def addition(run: Run, viewer: str, message: DoAddStep) -> Changeset:
    """Return the change that adds one node. Raises `DagError` or `SchemaError` if the form has a mistake."""
    dag = run.view.dag
    texts = {str(key): str(text) for key, text in message.get("params", {}).items()}
    taken = {*dag, *run.state.inputs}
    if "agent" in message:
        spec = _task(run, str(message["agent"]), texts, taken)
    else:
        operation = _catalog(run, viewer).operation(str(message.get("operation", "")))
        spec = _catalog_node(operation, texts, taken, _sources(dag, texts))
    name = spec.name
    run_inputs = run.state.inputs if is_task(spec) else ()
    after = tuple(up if up in run_inputs else _node(dag, up) for up in message.get("after", ()))
    inputs = {str(key): _node(dag, source) for key, source in message.get("inputs", {}).items() if source}
    change = Changeset.on(dag).add_node(spec.but(inputs={**spec.inputs, **inputs}).after(after))
    for target in message.get("before", ()):
        change = change.add_edge(name, _node(dag, target))
    return change.with_intent(generated=FrozenDict({name: name}), reruns_targets=True)


def _task(run: Run, agent: str, texts: dict[str, str], taken: Container[str]) -> NodeSpec:
    if agent not in (takers := _takers(run)):
        raise DagError(f"{agent} takes no tasks in this run; choose {listed(list(takers)) or 'an operation'}")
    spec = task(agent, texts.get(TEXT, ""), texts.get(TITLE))
    return spec.but(name=task_name(spec.params[TITLE], taken))


def _sources(dag: Dag, texts: dict[str, str]) -> dict[str, str]:
    """Return the node that fills each parameter whose field says "from NODE". A bare name could mean either thing."""
    sources = {}
    for param, typed in texts.items():
        text = typed.strip()
        if text in dag:
            fix = f'For its result, type: {FROM}{text}. For the text, use quotes: "{text}"'
            raise DagError(f"{param}: {text} is a node. {fix}")
        if (source := text.removeprefix(FROM).strip()) in dag:
            sources[param] = source
    return sources


def _catalog_node(
    operation: Operation, texts: dict[str, str], taken: Container[str], sources: dict[str, str]
) -> NodeSpec:
    name = next(name for number in count(1) if (name := f"{operation.name}_{number}") not in taken)
    params = {key: _value(operation, key, text) for key, text in texts.items() if text.strip() and key not in sources}
    spec = operation.node(name, params)
    return spec.but(inputs={**spec.inputs, **sources}).after(tuple(sources.values()))


def _value(operation: Operation, param: str, text: str) -> Any:
    """People type eu for the text "eu", and 3 for the number, unless the parameter takes only texts."""
    field = operation.model.model_fields.get(param)
    with suppress(ValueError, ValidationError):
        value = parse_value(text)
        if field is not None:
            TypeAdapter(field.annotation).validate_python(value)
        return value
    return text


def _node(dag: Dag, name: str) -> str:
    if name not in dag:
        raise DagError(f"the run has no node {name!r}; it has {listed(list(dag), most=8) or 'none'}")
    return name


def removal(run: Run, node: str, others: Container[str]) -> Changeset:
    """Return the change that removes a node and those that need it. Its card names the work that this throws away.

    `others` are those of which the person was told. The graph may have grown since."""
    state = run.view.state
    dependents = needed_by(state.dag, state.inputs, _node(state.dag, node))
    if untold := [name for name in dependents if name not in others]:
        raise DagError(f"{listed(untold, most=8)} cannot run without {node}; remove them together, or keep it")
    change = Changeset.on(state.dag)
    for name in reversed([node, *dependents]):  # else a node would take its outputs along, without `finished=`
        change = change.remove_node(name, running="restart", finished="keep")
    return change
