"""Which graphs a queue can run, and where their cases come from."""

from __future__ import annotations

from inspect import isasyncgenfunction, isgeneratorfunction

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.stages import QueueGraph, split_graph

RULE = "queue-graph"


def find_source(dag: Dag) -> str:
    """Return the input or node that the first maps go over. Raises `Refused` unless there is exactly one."""
    maps = {name for name, spec in dag.nodes.items() if spec.each is not None}
    sources = sorted({_goes_over(dag, name) for name in maps if maps.isdisjoint(dag.above(name))})
    if not sources:
        fix = 'give the function that handles one case @hx.node(each="tickets"), or run this graph with lab.start'
        raise Refused("a queue needs a map, and this graph has none", rule=RULE, fix=fix)
    if len(sources) > 1:
        text = f"the first maps go over {listed(sources)}, and a queue has one source of cases"
        raise Refused(text, rule=RULE, fix="name the input or node that holds them with source=")
    return sources[0]


def graph_problem(dag: Dag, source: str) -> Refused | None:
    """Return why the cases of a source cannot go through a graph one by one; None if they can."""
    graph = split_graph(dag, source)
    if not any(dag.nodes[name].each is not None for name in graph.stages):
        fix = f"give the first stage each={source!r}, or make a queue with another source="
        return Refused(f"no map goes over {source!r}, which is the source of the cases", rule=RULE, fix=fix)
    for name in graph.stages:
        if problem := _stage_problem(dag, graph, name):
            return Refused(f"{name} {problem[0]}", rule=RULE, fix=problem[1])
    return None


def _stage_problem(dag: Dag, graph: QueueGraph, name: str) -> tuple[str, str] | None:
    """Why the node `name` cannot be a stage of a queue, and the fix; None if it can."""
    spec = dag.nodes[name]
    if spec.always:
        return "has always=True, but a queue has no end to clean up after", "use try and finally inside the stage"
    if spec.exclusive:
        return "has exclusive=, which a stage of a queue cannot have", "give lab.queue concurrency=1 instead"
    if isgeneratorfunction(spec.fn) or isasyncgenfunction(spec.fn):
        return "is a generator, which a stage of a queue cannot be", "use return, or split it into several stages"
    if spec.each is None and not any(dag.nodes[below].each is not None for below in dag.below(name)):
        text = "has no map below it. In a queue it would run once for each case, and never see the others"
        return text, "give it each=, or leave it out and compute totals from the queue's cases.to_pandas()"
    if spec.each is not None and (items := _goes_over(dag, name)) not in (graph.source, *graph.stages):
        text = f"runs once for each case, so its each= cannot also map over {items}"
        return text, f"point each= at the cases, and loop over {items} inside its function"
    return None


def _goes_over(dag: Dag, name: str) -> str:
    spec = dag.nodes[name]
    return next((wire.up for wire in dag.wires(name) if wire.param == spec.each), spec.input_for(spec.each))
