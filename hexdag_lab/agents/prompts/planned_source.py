"""Connects the parameters of a model's `python_source` to nodes and inputs.

A model calls its new nodes new1, new2 and so on, and so writes `def run(new1)`. The lab gives them other names, and
may change those again before the vote. So the node's `inputs` say which node fills which parameter.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Mapping
from inspect import Parameter

from hexdag_lab.core.dag.code.proposed_text.parsing import TextParam
from hexdag_lab.core.dag.code.proposed_text.run_function import run_parameters
from hexdag_lab.core.dag.node import SOURCE, NodeSpec


def parameter_names(source: str) -> list[str]:
    return [param.name for param in _parameters_in(source)]


def _parameters_in(source: str) -> list[TextParam]:
    """Return the parameters of a text's `run`, without its `**` parameter."""
    return [param for param in run_parameters(source) or () if param.kind != Parameter.VAR_KEYWORD]


def connect_source(
    spec: NodeSpec, after: Iterable[str], *, labels: Mapping[str, str], nodes: Container[str], inputs: Container[str]
) -> NodeSpec:
    """Return a `python_source` with a source for each parameter of its `run` that names param.

    Args:
        spec: The node, without upstreams. Those of its `inputs` that `run` still has stay.
        after: The nodes and inputs that it comes after.
        labels: The lab's names for new1, new2 and so on.
        nodes: The names of the other nodes.
        inputs: The names of the run's inputs.
    """
    reserved = {param.name for param in spec.code.params}
    parameters = [param for param in _parameters_in(spec.params[SOURCE]) if param.name not in reserved]
    sources = {param.name: spec.inputs[param.name] for param in parameters if param.name in spec.inputs}
    upstreams = list(after)
    unfilled = []
    for parameter in parameters:
        name = labels.get(parameter.name, parameter.name)
        if parameter.name in sources or (parameter.has_default and name not in upstreams):
            continue
        is_node = name in nodes and name != spec.name
        if is_node and name == parameter.name:  # an edge is enough, and a file can say it
            upstreams.append(name)
        elif is_node or name in inputs:
            sources[parameter.name] = name
        else:
            unfilled.append(parameter.name)
    named = {*sources.values(), *(param.name for param in parameters)}
    unused = [name for name in dict.fromkeys(upstreams) if name not in named]
    if len(unfilled) == len(unused) == 1:  # as for any function: see `wiring`
        sources[unfilled[0]] = unused[0]
    else:
        sources |= {name: name for name in unused if name not in nodes and name in inputs and name not in reserved}
    return spec.but(inputs=sources).after([name for name in upstreams if name not in sources.values()])
