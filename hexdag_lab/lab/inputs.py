"""Checks what people give to a run: inputs at its start, values for nodes, and the name of a worker."""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from hexdag_lab.agents import Agent
from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import HexdagError, NotAllowed, Refused, SchemaError, UnboundParameter, UnknownNode
from hexdag_lab.core.base.limits import large_graph
from hexdag_lab.core.dag.answer import GOAL_TASK
from hexdag_lab.core.dag.dag import Dag, unbound_params
from hexdag_lab.core.dag.formats.untyped import argument, fitted
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import is_task, task, why_task_lacks
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.proposals.turn import MAX_MESSAGE
from hexdag_lab.core.runs.inputs import names_no_input
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.publish.run_view import RunView


def path_expressions(inputs: Mapping[str, ValueRef], read: Callable[[ValueRef], Any]) -> dict[str, str]:
    """Return the code of each input that is a path, or a list or a dict of paths. That code needs `pathlib`."""
    expressions = {}
    for name, stored in inputs.items():
        if b"pathlib" in (stored.inline or b""):  # no other input is loaded
            with suppress(HexdagError, ValueError):
                expressions[name] = _path_expression(read(stored))
    return expressions


def _path_expression(value: Any) -> str:
    if isinstance(value, Path):
        return f"pathlib.Path({str(value)!r})"
    if type(value) is list:
        return f"[{', '.join(map(_path_expression, value))}]"
    if type(value) is dict and all(type(key) in (str, int) for key in value):
        return f"{{{', '.join(f'{key!r}: {_path_expression(item)}' for key, item in value.items())}}}"
    raise ValueError("it has more than paths")


def checked_goal(goal: object) -> str:
    """The goal of a run; empty for None."""
    if goal is None:
        return ""
    if not isinstance(goal, str):
        raise TypeError(f"goal must be text, not {type(goal).__name__}")
    if not goal.strip():
        raise ValueError("the goal is empty; say in words what the run is for")
    if len(goal) > MAX_MESSAGE:
        raise ValueError(f"the goal has {len(goal):,} characters; the limit is {MAX_MESSAGE:,}. Pass data as inputs=")
    return goal.strip()


def graph_for_goal(goal: str, agents: Collection[Agent]) -> Dag:
    """Return the graph of a run that has only a goal: empty, or one task if a single agent computes and none plans."""
    analysts = _computing_agents(agents)
    if len(analysts) != 1 or any(agent.plans for agent in agents):
        return Dag.of()
    return Dag.of(task(analysts[0], checked_goal(goal), name=GOAL_TASK))


def has_task_for_all_inputs(dag: Dag, agents: Collection[Agent]) -> bool:
    """Whether a task gets all inputs of the run, so that none can be a typo."""
    analysts = _computing_agents(agents)
    return any(entry.spec.agent in analysts and names_no_input(entry) for entry in dag.entries.values())


def _computing_agents(agents: Iterable[Agent]) -> list[str]:
    return [agent.id for agent in agents if getattr(agent.run, "computes", False) is True]


def check_start(
    dag: Dag, given: Mapping[str, Any], schedule: str, agents: Container[str], *, is_planned: bool = False
) -> None:
    """Raise an error for invalid arguments of `lab.start`."""
    if schedule not in ("ready", "waves"):
        raise ValueError(f'schedule must be "ready" or "waves", not {schedule!r}')
    if (refused := large_graph(len(dag))) is not None:
        raise refused
    check_inputs(dag, given, is_planned=is_planned)
    for name, spec in dag.nodes.items():
        if spec.agent is not None and spec.agent not in agents:
            options = "does=…, run=…" if is_task(spec) else "role='executor'"
            fix = f"lab.add_agent(hx.Agent({spec.agent!r}, {options}))"
            text = f"node {name} is assigned to {spec.agent!r}, which is not in this lab"
            raise NotAllowed(text, rule="agent", fix=fix)


def check_inputs(dag: Dag, inputs: Mapping[str, Any], *, is_planned: bool = False) -> None:
    """Raise `UnboundParameter` for inputs that match nothing, and for required parameters that get no value."""
    missing = missing_inputs(dag, inputs)
    for name, source in missing:
        if is_task(dag.nodes[name]):  # it may as well be a misspelt node
            fix = f"correct the name, or pass inputs={{{source!r}: …}}"
            raise UnknownNode(f"{why_task_lacks(name, source, dag, inputs)}; {fix}")
    if inputs and not is_planned:  # else they may be for nodes that agents will add
        check_input_names(dag, inputs)
    if missing:
        name, param = missing[0]
        text = f"input {param!r} is missing: {name} needs it"
        raise UnboundParameter(f"{text}; start(dag, inputs={{{param!r}: …}})")


def missing_inputs(dag: Dag, inputs: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return (node, name of the input) for each required parameter that gets no value, sorted."""
    entries = dag.entries.items()
    return sorted(
        (name, entry.spec.input_for(param)) for name, entry in entries for param in unbound_params(entry, inputs)
    )


def check_input_names(dag: Dag, inputs: Iterable[str]) -> None:
    """Raise `UnboundParameter` for inputs that match nothing."""
    free = {name: _free(dag, name) for name in dag}
    by_name = {
        dag.nodes[name].input_for(param)
        for name, params in free.items()
        for param in params
        if param not in dag.nodes[name].params
    }
    for key in inputs:
        node, dot, param = str(key).partition(".")
        if key not in by_name and not (dot and param in free.get(node, ())):
            known = ", ".join(sorted(by_name)) or "none"
            raise UnboundParameter(f"input {key!r} matches no free parameter; the graph takes {known}")


def read_inputs(dag: Dag, texts: Mapping[str, str]) -> dict[str, Any]:
    """Inputs out of texts, as the parameters that take them are annotated. Raises `SchemaError`."""
    return {key: _read_input(dag, composed(key), text) for key, text in texts.items()}


def _read_input(dag: Dag, key: str, text: str) -> Any:
    """The value of `--input key=text`, converted to the type that the nodes which take it declare."""
    node, dot, param = key.partition(".")
    takers = {name: free for name in dag for free in _free(dag, name) if dag.nodes[name].input_for(free) == key}
    if dot:
        takers = {node: param}
    value, param = argument(text), param if dot else key
    found = {name: _fitted_to(dag.nodes[name], free, value) for name, free in takers.items() if name in dag}
    first, *others = found.values() or fitted({param: value}, None, "no node").values()
    if any((type(other), other) != (type(first), first) for other in others):
        said = ", ".join(f"--input {name}.{param}=… ({type(value).__name__})" for name, value in found.items())
        raise SchemaError(f"{key}={text} is not the same for all nodes that take it; give it to each: {said}")
    return first


def _fitted_to(spec: NodeSpec, param: str, value: Any) -> Any:
    annotated = None if param == spec.each else spec.fn  # a map's annotation is that of one item
    return fitted({param: value}, annotated, spec.name)[param]


def _free(dag: Dag, node: str) -> set[str]:
    """The parameters of a node that no upstream fills."""
    return set(dag.nodes[node].wiring.names) - {wire.param for wire in dag.wires(node)}


def inputs_of(
    view: RunView, node: str, params: Callable[[NodeSpec], dict[str, Any]], read: Callable[[ValueRef], Any]
) -> dict[str, Any]:
    """The values that a node gets: its params, the run's inputs, and the results of its upstreams, as far as they are
    not skipped."""
    spec, wires = view.dag.nodes[node], view.dag.wires(node)
    there = [wire for wire in wires if not view.state.nodes[wire.up].void]
    values = params(spec)
    for param in _free(view.dag, node):
        given = view.state.inputs.get(f"{node}.{param}")
        if given is None and param not in values:
            given = view.state.inputs.get(view.dag.nodes[node].input_for(param))
        if given is not None:
            values[param] = read(given)
    if any(wire.param == MANY for wire in wires):
        many = {wire.up: view.result(wire.up) for wire in there if wire.param == MANY}
        values[str(spec.code.collector)] = dict(sorted(many.items()))
    one = {wire.param: view.result(wire.up) for wire in there if wire.param not in (MANY, None)}
    return dict(sorted({**values, **one}.items()))


def checked_place(workers: Iterable[Mapping[str, Any]], to: Any, spec: NodeSpec | None) -> str:
    """The id of a worker from an id or a row; empty for None. Raises `Refused` if it cannot run the node."""
    if to is None:
        return ""
    rows = {str(row["id"]): row for row in workers}
    id_ = str(to["id"]) if isinstance(to, Mapping) else str(to)
    if id_ not in rows:
        fix = f"choose one of {', '.join(sorted(rows))}" if rows else "wait until a worker has joined"
        raise Refused(f"there is no worker {id_!r}", rule="worker", fix=fix)
    lacks = sorted(set(spec.requires) - set(rows[id_].get("capabilities") or ())) if spec is not None else []
    if lacks:
        text = f"worker {id_} does not have {', '.join(lacks)}, which {spec.name if spec else 'the node'} needs"
        raise Refused(text, rule="capability", fix="choose another worker, or leave it out")
    return id_
