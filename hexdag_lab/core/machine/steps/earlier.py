"""What a new attempt is told about the steps of earlier ones."""

from __future__ import annotations

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.steps import EarlierSteps, is_keyed_scope
from hexdag_lab.core.runs.value import ValueRef

from .record import ScopeRecord


def earlier_steps(state: RunState, node: str) -> EarlierSteps | None:
    """What a new attempt of `node` must know of the actions and questions of earlier ones; None if there is nothing."""
    steps = state.steps.of_node(node)
    own = state.steps.scope(node, "")
    acted_below = _acted_below(state, node) - steps.released
    has_news = steps.has_asked or steps.renamed or steps.released or acted_below
    if not (node in state.steps.actors or has_news or own.saved):
        return None
    return EarlierSteps(
        saved=frozenset(own.saved.seen if own.saved and own.tools else ()),
        acted=frozenset(steps.acted) - steps.released,
        asking=frozenset(entry.intent.place.root for entry in state.steps.waiting_in(node)),
        acted_below=acted_below,
        released=steps.released,
        contents=_contents(state, node),
        renamed=steps.renamed,
        former_rows=_former_rows(state, node, acted_below),
        replaced=steps.replaced,
    )


def later_stages(state: RunState, node: str) -> list[str]:
    """Return the maps whose items come from this node, also through others."""
    below = state.dag.below(node)
    stages = []
    for name in sorted(below):
        entry = state.dag.entries[name]
        sources = (wire.up for wire in entry.wires if wire.param == entry.spec.each)
        if entry.spec.each is not None and any(up == node or up in below for up in sources):
            stages.append(name)
    return stages


def _acted_below(state: RunState, node: str) -> frozenset[str]:
    if not state.steps.actors or node not in state.dag or state.dag.nodes[node].each is None:
        return frozenset()
    acted = (scope for stage in later_stages(state, node) for scope in state.steps.of_node(stage).acted)
    return frozenset(filter(is_keyed_scope, acted))


def _former_rows(state: RunState, node: str, acted_below: frozenset[str]) -> tuple[ValueRef, ...]:
    """Return the rows of the versions in which these items have acted, and of the last one with a result."""
    if not acted_below:
        return ()
    scopes = (state.steps.scope(stage, item) for stage in later_stages(state, node) for item in acted_below)
    numbers = {state.steps.entries[id_].version for scope in scopes for id_ in scope.tools.values()}
    records = {version.number: version.nodes[node] for version in state.versions if node in version.nodes}
    numbers.add(max((number for number, rec in records.items() if rec.result is not None), default=0))
    return tuple(batch for number, rec in records.items() if number in numbers for batch in rec.items.rows)


def _contents(state: RunState, node: str) -> tuple[tuple[str, str], ...]:
    items = [(name, scope) for name, scope in state.steps.of_node(node).scopes.items() if name and "/" not in name]
    items.sort(key=lambda item: item[1].pass_id)
    return tuple((name, _content_of(state, name, scope)) for name, scope in items)


def _content_of(state: RunState, name: str, scope: ScopeRecord) -> str:
    if scope.content:
        return scope.content
    if not is_keyed_scope(name):
        return name.partition(".")[0]
    inherited = (state.steps.entries[id_] for id_ in scope.tools.values())
    return next((entry.intent.place.content for entry in inherited), "")
