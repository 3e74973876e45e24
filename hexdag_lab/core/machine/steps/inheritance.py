"""Hands the actions of a run on to a fork or a study. A fork also gets people's noes. Other steps stay behind."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Sequence
from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.steps import EarlierSteps, StepOutcome

from .passes import short_digest
from .record import FailedRunAction, InheritedNo, StepEntry
from .replay_rules import RestartCounts

MAX_IN_EVENT = 20  #: actions, because a store limits the size of a row
STILL_RUNNING = StepOutcome("unknown", error="it was still running when this run was forked")


def actions_to_inherit(state: RunState, nodes: Container[str] | None = None) -> tuple[StepEntry, ...]:
    """Return the actions that have finished or may have, as steps from before the first pass of another run."""
    steps = state.steps
    actors = (node for node in steps.actors if nodes is None or node in nodes)
    scopes = (scope for node in actors for scope in steps.nodes[node].scopes.values())
    entries = (steps.last_action(id_) for scope in scopes for id_ in scope.tools.values())
    actions = sorted(filter(None, entries), key=lambda entry: entry.seq)
    keys = {(node, scope): key for node in steps.actors for key, scope in steps.nodes[node].renamed.items()}
    if keys:
        actions = [replace(entry, new_key=keys.get((entry.node, entry.intent.place.root), "")) for entry in actions]
    return tuple(_inherited(state, entry, seq) for seq, entry in enumerate(actions, -len(actions)))


def _inherited(state: RunState, entry: StepEntry, seq: int) -> StepEntry:
    """A copy of a recorded action for another run, without its links to this run's passes and requests."""
    outcome = entry.outcome or STILL_RUNNING
    if outcome.state == "raised":  # it runs again, and the actions inside it are replayed
        outcome = replace(outcome, value=None)
    # The other run counts from 0, and has to know of the clean-ups since.
    cleanups = entry.stamp.cleanups - state.steps.of_node(entry.node).stamp.cleanups
    return replace(
        entry,
        state=outcome.state,
        outcome=outcome,
        origin=entry.id if entry.action_key == entry.key else entry.origin,  # two wordings are one action
        request="",
        stamp=RestartCounts(cleanups=cleanups),
        pass_id=(0, 0, 0),
        before=(),
        asked_by="",
        previous="",
        version=1,
        seq=seq,
    )


def inherit(step: Step, actions: Sequence[StepEntry], noes: Sequence[InheritedNo] = ()) -> None:
    """Journal them in a run that has just started."""
    for start in range(0, len(actions), MAX_IN_EVENT):
        step.emit(ev.ActionsInherited, actions=tuple(actions[start : start + MAX_IN_EVENT]))
    for start in range(0, len(noes), MAX_IN_EVENT):
        step.emit(ev.ActionsInherited, actions=(), noes=tuple(noes[start : start + MAX_IN_EVENT]))
    renamed = defaultdict[str, dict[str, str]](dict)
    for entry in actions:
        if entry.new_key:
            root = entry.intent.place.root
            renamed[entry.node][entry.new_key] = root
            renamed[entry.node].setdefault(root, short_digest(root, entry.id))  # in case the old key comes back
    for node, scopes in renamed.items():
        step.emit(ev.KeysRenamed, node=node, version=step.state.version, scopes=tuple(scopes.items()), by="")


def actions_of_failed_runs(states: Sequence[RunState]) -> tuple[FailedRunAction, ...]:
    """Return what some failed runs have done, or may have. They are given the oldest first."""
    actions = {}
    for state in states:
        for entry in actions_to_inherit(state):
            if entry.may_have_acted and not entry.is_superseded:
                # A later run may have replayed it, or tried it again.
                actions[entry.node, entry.intent.place.root, entry.key] = FailedRunAction(state.run, entry)
    return tuple(actions.values())


def learn_of_failed_runs(step: Step, actions: Sequence[FailedRunAction]) -> None:
    """Journal their actions in a run that has just started."""
    for start in range(0, len(actions), MAX_IN_EVENT):
        step.emit(ev.ActionsInherited, actions=(), of_failed_runs=tuple(actions[start : start + MAX_IN_EVENT]))


def steps_for_sandbox(study: RunState, node: str) -> EarlierSteps | None:
    """Return what an experiment may replay. Its code is not approved, so it gets only that node's results."""
    recorded = []
    for entry in actions_to_inherit(study, {node}):
        is_undone = entry.is_superseded or entry.stamp.cleanups or entry.state == "unknown"
        is_inside_tool = entry.intent.place.scope != entry.intent.place.root
        if entry.outcome is not None and entry.outcome.value is not None and not (is_undone or is_inside_tool):
            recorded.append((replace(entry.intent, arguments="", injected=""), entry.outcome))
    return EarlierSteps(recorded=tuple(recorded)) if recorded else None
