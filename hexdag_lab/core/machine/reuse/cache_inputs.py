"""The inputs of a node's next attempt as the run knows them now: the given values, and the recipe of its result."""

from __future__ import annotations

from collections.abc import Mapping
from hashlib import sha256

from hexdag_lab.core.dag.keys import KeyedInput, spec_key, under_first_scheme
from hexdag_lab.core.dag.wiring import Wire
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.inputs import taken_by_parameter
from hexdag_lab.core.runs.reuse import Part, Recipe, recipe
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.core.runs.value import ValueRef


def given(state: RunState, name: str) -> list[tuple[str, ValueRef]]:
    """The run's inputs that fill a node's parameters."""
    taken = taken_by_parameter(state.dag.entries[name], state.inputs)
    return [(param, state.inputs[key]) for param, key in taken.items()]


def recipe_of(state: RunState, name: str, *, first: bool = False) -> Recipe:
    """The recipe of a node's next attempt. With `first`, under the first scheme of digests."""
    entry = state.dag.entries[name]
    parts = [Part(KeyedInput(param, "", kept.sha256)) for param, kept in given(state, name)]
    wires = [w for w in entry.wires if not state.nodes[w.up].void]
    parts += [Part(KeyedInput(w.param or "", w.up, _digest(state, w, first)), state.nodes[w.up].fence) for w in wires]
    return recipe(under_first_scheme(entry.spec) if first else entry.spec, parts)


def first_key(state: RunState, name: str) -> str:
    """The action key that the first scheme gives a node; "" for a node that was itself stored under that scheme."""
    return recipe_of(state, name, first=True).key if state.dag.entries[name].spec.code.own else ""


def _digest(state: RunState, wire: Wire, first: bool) -> str:
    """The digest of the input from a wire; "" while there is none.

    For an edge without a value, it covers the work of the upstream: its code, files and result and, for a node with
    side effects, that it ran in this run."""
    up = state.nodes[wire.up]
    found = up.result.sha256 if up.result is not None else ""
    if wire.param is not None or not found:
        return found
    spec = state.dag.entries[wire.up].spec
    spec = under_first_scheme(spec) if first else spec
    done = f"{state.run}/{wire.up}#{up.fence}" if spec.effects else spec_key(spec).hex()
    read = "".join(f" {stamp.digest}" for stamp in up.files.stamps) if up.files and not first else ""
    read += "".join(f" {name}={digest}" for name, digest in up.files.variables) if up.files and not first else ""
    return sha256(f"{done} {found}{read}".encode()).hexdigest()


def completed(nodes: Mapping[str, NodeRecord], of: Recipe) -> Recipe:
    """A recipe with the digests that have become known since, except for upstreams that have run again."""
    parts = []
    for part in of.parts:
        param, up, digest = part.taken
        rec = nodes.get(up)
        if not digest and param and rec is not None and rec.fence == part.fence and rec.result is not None:
            part = part._replace(taken=part.taken._replace(digest=rec.result.sha256))
        parts.append(part)
    return of._replace(parts=tuple(sorted(parts)))
