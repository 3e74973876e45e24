"""How a pass takes over the first steps of the one before: a part of `evolve`. See `repeats`."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.model_calls.evolve_calls import add_to_pass
from hexdag_lab.core.machine.state import RunState

from .evolve_steps import scope_after
from .note_restarts import after_repeats
from .passes import ScopePass


def steps_repeated(state: RunState, e: ev.StepsRepeated) -> RunState:
    """The steps become those of the new pass, so that no other call of it can claim their results."""
    earlier = state.steps.scope(e.node, e.place.scope).progress
    current = ScopePass.at(state, e.node, e.place, e.at)
    taken = {}
    for id_ in earlier.steps[: e.count]:
        scope = current.scope
        if (entry := state.steps.entries.get(id_)) is not None:
            taken[id_] = replace(entry, pass_id=scope.pass_id)
            scope = scope_after(current, taken[id_], is_new=True)
        elif (call := state.ledger.entries.get(id_)) is not None:
            origin = earlier.seen.get(call.step, id_)
            scope = scope._replace(progress=scope.progress.after_call(call.receipt, call.step, origin))
        current = current._replace(scope=scope)
    steps = current.stored(current.scope).steps
    state = state._replace(steps=steps._replace(entries=steps.entries.update(taken)))
    if e.place.stage:
        return state
    return after_repeats(_with_calls_counted(state, e.node, earlier.steps[: e.count]), e.node, taken)


def _with_calls_counted(state: RunState, node: str, ids: tuple[str, ...]) -> RunState:
    """A node's figures have all the calls behind its result, as if none were replayed."""
    fence = state.nodes[node].fence
    for call in filter(None, map(state.ledger.entries.get, ids)):
        state = add_to_pass(state, replace(call.source, fence=fence), call.receipt)
    return state
