"""The inputs of a run: values for parameters that no node fills."""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Mapping

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.dag.tasks import is_task

from .value import ValueRef

LOGIN = (
    "a connection to "  #: with the name of a `QueryRoute`, what a node `waits_for`. No request has a space in its id
)


def taken(entry: Entry, inputs: Mapping[str, ValueRef]) -> list[str]:
    """Return the inputs that fill a node's parameters: "node.param", or "param" if nothing else fills it."""
    if entry.spec.answer is not None and names_no_input(entry):
        return list(inputs)
    return list(taken_by_parameter(entry, inputs).values())


def servers_of(dag: Dag, name: str, inputs: Mapping[str, ValueRef]) -> list[str]:
    """Return the addresses of the database servers among a node's inputs."""
    entry = dag.entries[name]
    keys = shared_inputs(dag, inputs) if names_no_input(entry) else taken_by_parameter(entry, inputs).values()
    return [address for key in keys for address in inputs[key].servers]


def names_no_input(entry: Entry) -> bool:
    """Whether a node is a task that names neither a node nor an input. If its agent computes, it gets all inputs."""
    return is_task(entry.spec) and not entry.wires and not entry.spec.inputs


def shared_inputs(nodes: Container[str], inputs: Iterable[str]) -> list[str]:
    """Return what a task that names no input gets: all but those of one node, such as a question's "drop.sales"."""
    return [key for key in inputs if "." not in key or key.partition(".")[0] not in nodes]


def taken_by_parameter(entry: Entry, inputs: Mapping[str, object]) -> dict[str, str]:
    """Return the name of the input for each parameter of a node that gets one."""
    if not inputs:
        return {}
    filled, found = {*entry.spec.params, *(wire.param for wire in entry.wires)}, {}
    for param in entry.spec.wiring.names:
        if (own := f"{entry.spec.name}.{param}") in inputs:
            found[param] = own
        elif (name := entry.spec.input_for(param)) in inputs and param not in filled:
            found[param] = name
    return found


def differing(old: Mapping[str, ValueRef], new: Mapping[str, ValueRef]) -> FrozenDict[ValueRef | None]:
    """Return the inputs that have another value in `new`; None for those that it lacks."""
    if old == new:  # as after most cells of a notebook
        return FrozenDict()
    return FrozenDict({name: new.get(name) for name in {*old, *new} if not _same(old.get(name), new.get(name))})


def _same(one: ValueRef | None, other: ValueRef | None) -> bool:
    """Whether two references are to one value. Earlier releases stored as one blob what now has several."""
    if one is None or other is None or one.parts == other.parts:
        return one == other
    return (one.codec, one.sha256) == (other.codec, other.sha256)


def inputs_after(inputs: FrozenDict[ValueRef], change: Changeset) -> FrozenDict[ValueRef]:
    """Return the inputs of a run after a change."""
    if not change.inputs:
        return inputs
    return FrozenDict({name: kept for name, kept in {**inputs, **change.inputs}.items() if kept is not None})


def possible_readers(dag: Dag, inputs: Collection[str]) -> dict[str, Entry]:
    """Return the nodes that may take one of some inputs. Few take that of one node, such as "drop.sales"."""
    if shared_inputs(dag, inputs):
        return dict(dag.entries.items())
    keys = set(inputs)
    owners = {key.partition(".")[0] for key in keys}
    entries = dag.entries.items()
    return {name: entry for name, entry in entries if name in owners or not keys.isdisjoint(entry.spec.inputs.values())}


def readers(dag: Dag, inputs: FrozenDict[ValueRef], change: Changeset) -> dict[str, str]:
    """Return the nodes that take an input which a change sets or drops, each with the name of that input."""
    if not change.inputs:
        return {}
    both = {**inputs, **inputs_after(inputs, change)}
    entries = possible_readers(dag, change.inputs)
    shared = both
    if any(map(names_no_input, entries.values())):
        shared = {key: both[key] for key in shared_inputs({*dag, *change.nodes}, both)}
    keys = {name: taken(entry, shared if names_no_input(entry) else both) for name, entry in entries.items()}
    return {name: key for name in keys for key in keys[name] if key in change.inputs}
