"""How the events about renamed keys and adopted actions change a run's `StepRecord`: a part of `evolve`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.state import RunState

from . import events as ev
from .evolve_steps import note_actor
from .passes import ScopePass
from .record import CaseMatch


def _with_node(state: RunState, node: str, **changes: Any) -> RunState:
    return state._replace(steps=state.steps.with_node(node, **changes))


def _keys_renamed(state: RunState, e: ev.KeysRenamed) -> RunState:
    return _with_node(state, e.node, renamed=state.steps.of_node(e.node).renamed.updated(dict(e.scopes)))


def _items_returned(state: RunState, e: ev.ItemsReturned) -> RunState:
    return _with_node(state, e.node, released=state.steps.of_node(e.node).released.difference(e.items))


def _cases_matched(state: RunState, e: ev.CasesMatched) -> RunState:
    """Records the answer "same cases": indexes the earlier actions that the node may adopt as its own."""
    match = state.steps.of_node(e.node).match or CaseMatch()
    entries = [state.steps.entries[id_] for id_ in e.actions]
    by_label = defaultdict[str, list[str]](list)
    for entry in entries:
        intent = entry.intent
        for label in (intent.place.root, repr(intent.place.item), intent.key, intent.digest, intent.name):
            by_label[label].append(entry.id)
    for label, ids in match.actions.items():
        by_label[label] += ids
    match = match._replace(
        causes=match.causes.union(e.causes),
        nodes=tuple(sorted({*match.nodes, *(entry.node for entry in entries)})),
        actions=FrozenDict({label: tuple(ids) for label, ids in by_label.items()}),
    )
    return _with_node(state, e.node, match=match)


def _action_adopted(state: RunState, e: ev.ActionAdopted) -> RunState:
    entry = e.action
    current = ScopePass.at(state, e.node, entry.intent.place, e.at)
    scope = current.scope
    scope = scope._replace(tools=scope.tools.set(entry.key, entry.id), expected=(*scope.expected, entry.key))
    steps = note_actor(current.stored(scope).steps.with_entry(entry), entry)
    if e.takes and (match := steps.of_node(e.node).match) is not None:
        steps = steps.with_node(e.node, match=match._replace(taken=match.taken.set(e.takes, entry.id)))
    if actions := steps.failed_run_actions.get(entry.intent.identity):
        untaken = tuple(action for action in actions if action.entry.id != e.takes)
        steps = steps._replace(failed_run_actions=steps.failed_run_actions.set(entry.intent.identity, untaken))
    return state._replace(steps=steps)


def _match_closed(state: RunState, e: ev.MatchClosed) -> RunState:
    own = state.steps.of_node(e.node)
    assert own.match is not None
    return _with_node(state, e.node, match=None, released=own.released | own.match.causes.intersection(own.acted))


CASES: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.KeysRenamed: _keys_renamed,
    ev.ItemsReturned: _items_returned,
    ev.CasesMatched: _cases_matched,
    ev.ActionAdopted: _action_adopted,
    ev.MatchClosed: _match_closed,
}
