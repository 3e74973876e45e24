"""Changes that give nodes another result, or run them again: `run.retry`, `rerun`, `set_result`, `revert` and
`run_stale` propose them.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.dag.changeset import FROM_SCRATCH, Changeset, Handling, RerunItem
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.notes import NoteChange
from hexdag_lab.core.dag.reloads import undoing
from hexdag_lab.core.machine import hiding
from hexdag_lab.core.machine.execution import old_inputs
from hexdag_lab.core.machine.execution.pruning import is_pruned, needs_pruned, to_make_again
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.inputs import differing, readers
from hexdag_lab.core.runs.plan import followers_of
from hexdag_lab.core.runs.run import NodeRecord, NodeState, Outcome, is_set_by_hand
from hexdag_lab.core.runs.value import ValueRef

from .new_code import reloads_since

_TO_RETRY = frozenset({NodeState.FAILED, NodeState.CANCELLED})
_HAS_RUN = _TO_RETRY | {NodeState.SUCCEEDED, NodeState.SKIPPED}
#: what a node may have come to that an earlier version can give back; all else follows from what is upstream
_RESTORED = frozenset({NodeState.SUCCEEDED, NodeState.FAILED, NodeState.SKIPPED, NodeState.CANCELLED})


def retried(state: RunState, node: str | None) -> Changeset:
    """The change by which a node that failed or was cancelled runs again; None: all of them. Raises `Refused`."""
    names = [name for name, rec in state.nodes.items() if rec.state in _TO_RETRY]
    rescued = {name for name, rec in state.nodes.items() if rec.state is NodeState.SUCCEEDED and rec.items.rescued}
    if node in rescued or (node is None and rescued and not names):  # maps in which `on_error` has stood in
        maps = rescued if node is None else {node}
        return rerun(state, maps | _resting_on(state, maps))
    if node is None and not names:
        text = f"no node of run {state.run} has failed"
        raise Refused(text, rule="nothing-failed", fix="run.rerun(node) reruns a node that has a result")
    if node is not None and node not in names and state.nodes[node].state is NodeState.SUCCEEDED:
        text = f"{node} has not failed: it has a result"
        raise Refused(text, rule="not-failed", fix=f"run.rerun({node!r}) reruns it anyway")
    return rerun(state, names if node is None else [node])


def rerun(state: RunState, names: Iterable[str]) -> Changeset:
    """The change by which some nodes run again, on the code that they have."""
    return Changeset.on(state.dag).with_results(dict.fromkeys(sorted(names)))


def rerun_from_scratch(
    state: RunState, name: str, items: tuple[RerunItem, ...] = (), *, actions: bool = False
) -> Changeset:
    """The change by which a node runs again. Unlike a retry, it keeps no finished item and no answer of a model."""
    change = rerun(state, [name])
    has_record = state.ledger.totals.calls or name in state.steps.nodes
    if state.dag.entries[name].spec.each is None and not has_record and not actions:
        return change
    return replace(change, handling=FrozenDict({name: replace(FROM_SCRATCH, items=items, actions=actions)}))


def run_again(state: RunState, names: Iterable[str], finished: bool) -> Changeset:
    """The change by which those nodes run again that have failed; with `finished`, those with a result as well, and all
    that depends on them, except for finished nodes with `effects=True`. It may be empty."""
    again = {name for name in names if state.nodes[name].state in (_HAS_RUN if finished else _TO_RETRY)}
    followers = followers_of(state.dag, again, state.nodes.get)
    return rerun(state, again | (_resting_on(state, again) & followers))


def reruns_due_to_edits(state: RunState, change: Changeset) -> tuple[str, ...]:
    """Return the nodes that a change asks to run again, and that are at or below a node which the same change edits.

    When a user edits a notebook's cell and runs it, one change has both the new code and the request to run. Such nodes
    keep the answers that models and people have given them. A node that `run.rerun` runs again unchanged does not.
    """
    # In `change.results`, None asks a node to run again, and any other entry sets the node's result.
    rerun_nodes = {name for name, outcome in change.results.items() if outcome is None}
    if not rerun_nodes:
        return ()
    dag = state.dag.apply(change)
    redefined_nodes = {name for name, node in change.nodes.items() if node.old != node.after}  # compares digests
    rewired_nodes = {down for _, down in change.edges}
    readers_of_new_inputs = readers(dag, state.inputs, change)
    nodes_with_set_results = change.results.keys() - rerun_nodes
    edited_nodes = {*redefined_nodes, *rewired_nodes, *readers_of_new_inputs, *nodes_with_set_results}
    edited_nodes = {name for name in edited_nodes if name in dag}  # without the removed ones
    affected_nodes = edited_nodes | dag.below(*edited_nodes)
    return tuple(sorted(rerun_nodes & affected_nodes))


def set_by_hand(
    state: RunState, node: str, result: ValueRef, by: str, reason: str, text: str = "", *, is_hidden: bool = False
) -> Changeset:
    """The change that sets the result of a node by hand. `text` shows the value."""
    why = f"set by {by}" + (f": {reason}" if reason else "")
    preview = hiding.NO_PREVIEW if is_hidden else None
    outcome = Outcome(NodeState.SUCCEEDED, result, why=why, by=by, preview=preview, text=text)
    return Changeset.on(state.dag).with_results({node: outcome})


def set_in_name_of(change: Changeset, by: str) -> Changeset:
    """The same change, with the results that somebody has set as those of another person, who proposes them now."""
    said = {
        name: replace(outcome, by=by, why=f"set by {by}{outcome.why.removeprefix(f'set by {outcome.by}')}")
        for name, outcome in change.results.items()
        if outcome is not None and not outcome.version
    }
    return change.with_results(said) if said else change


def with_late_reruns(state: RunState, change: Changeset) -> Changeset:
    """The same change, for a run that has gone on without it: the finished nodes that it alters run again.

    It stays as it is, and so is refused, if that would repeat a side effect."""
    altered = {*change.changed, *(down for _, down in change.edges)} - {*change.removed, *change.results}
    handling = {name: change.handling.get(name, Handling()) for name in altered if name in state.dag}
    late = {
        name: replace(how, finished="rerun")
        for name, how in sorted(handling.items())
        if how.finished == "refuse" and _has_run(state.nodes[name])
    }
    repeated = {*late, *state.dag.below(*late)}
    if not late or any(state.dag.nodes[name].effects or name in state.steps.actors for name in repeated):
        return change
    return replace(change, handling=FrozenDict({**change.handling, **late}))


def _has_run(rec: NodeRecord) -> bool:
    return rec.state is NodeState.SUCCEEDED or (rec.had_result and rec.is_under_way)


def stale(state: RunState) -> dict[str, str]:
    """The nodes whose results are older than their code, inputs or files, with the reason for each."""
    done = NodeState.SUCCEEDED
    return {name: why for name, rec in state.nodes.items() if rec.state is done and (why := rec.why_stale)}


def rerun_stale(state: RunState) -> Changeset:
    """The change that runs all stale nodes again, and the nodes that depend on their results. Raises `Refused`."""
    names = set(stale(state))
    if not names:
        raise Refused(f"nothing in run {state.run} is stale", rule="nothing-stale", fix="see run.stale")
    return rerun(state, names | _resting_on(state, names))


def has_renewed_all(state: RunState, proposal: Proposal) -> bool:
    """Whether an applied proposal has run nodes below its own again, so that `rerun_stale` has nothing left to do."""
    change, effect = proposal.changeset, proposal.effect
    has_followers = effect is not None and not change.results.keys() >= {*effect.rerun, *effect.restart}
    return change.intent.reruns_below and has_followers and not stale(state)


def _resting_on(state: RunState, names: set[str]) -> set[str]:
    """The nodes whose results were made from those of some others. A value that a person has set was not."""
    kept = {name for name, rec in state.nodes.items() if is_set_by_hand(rec)} - names
    below = state.dag.below(*names, without=kept)
    return {name for name in below if state.nodes[name].state is NodeState.SUCCEEDED}


def reverted(state: RunState, number: int) -> Changeset:
    """The change back to an earlier version: to its graph, its catalog, and its nodes' results. Raises `Refused`."""
    if type(number) is not int or not 1 <= number < state.version:
        there = f"it has versions 1 to {state.version}" if state.version > 1 else "it has only one version"
        raise Refused(f"run {state.run} cannot go back to v{number}: {there}", rule="version", fix="see run.versions")
    version = state.versions[number - 1]
    inputs = old_inputs.restored_inputs(state, version.inputs, f"go back to v{number}")
    change = replace(Changeset.between(state.dag, version.dag), inputs=differing(state.inputs, inputs))
    change = replace(change, notes=_notes_back_to(state, version))
    pruned = to_make_again(version.dag, version.nodes, (name for name, rec in version.nodes.items() if is_pruned(rec)))
    had = {name: rec for name, rec in version.nodes.items() if _can_be_had(rec) and name not in pruned}
    outcomes = {name: restored(rec, version.number) for name, rec in had.items()}
    touched = {*change.nodes, *(down for _, down in change.edges)}
    results = {
        name: outcome for name, outcome in outcomes.items()
        if name in touched or name in change.notes or _differs(state, name, outcome)
    }  # fmt: skip
    touched -= results.keys()
    again = {name for name, rec in version.nodes.items() if _is_gone(state.nodes.get(name), rec)} - touched
    again |= {name for name in pruned - touched if name in state.nodes and state.nodes[name].state in _HAS_RUN}
    # What has to run again, since its result is gone, takes nothing along that rests on the same as then.
    below = version.dag.below(*(name for name in touched | again if name in version.dag))
    results |= {name: outcomes[name] for name in below if name in outcomes}
    handling = {
        name: Handling("restart", "keep" if name in change.removed else "rerun")
        for name in touched
        if name in state.nodes
    }
    change = replace(change, handling=FrozenDict(handling)).with_results({**results, **dict.fromkeys(sorted(again))})
    reloads = undoing(reloads_since(state, number), state.operations)
    change = replace(change, reloads=reloads, subgraphs=version.subgraphs)
    return _without_old_poll(state, change).with_intent(is_revert=True)


def to_run_after_revert(state: RunState, revert: Changeset) -> list[NodeSpec]:
    """Return the nodes that a revert brings back or runs again, except those whose outcomes it restores."""
    names = {*revert.nodes, *revert.handling, *revert.results}
    if state.queue is None:  # the stages of a queue run for each new case, whatever results they get back
        names -= {name for name, outcome in revert.results.items() if outcome is not None}
    specs = {**state.dag.nodes, **{name: change.new for name, change in revert.nodes.items()}}
    return [spec for name in sorted(names) if (spec := specs.get(name)) is not None]


def _notes_back_to(state: RunState, version: Version) -> FrozenDict[NoteChange]:
    changes = {}
    for name, then in version.nodes.items():
        now = state.nodes.get(name) or NodeRecord()
        if now.notes.given != then.notes.given:
            changes[name] = NoteChange.between(now.notes.given, then.notes.given)
    return FrozenDict(changes)


def _without_old_poll(state: RunState, change: Changeset) -> Changeset:
    """A queue's source has a new result with each poll. That belongs to no version, so a revert leaves it alone."""
    if state.queue is None:
        return change
    source = state.queue.terms.source
    if source in change.nodes or any(down == source for _, down in change.edges):
        return change
    results = {name: outcome for name, outcome in change.results.items() if name != source}
    rest = replace(change, results=FrozenDict(results))
    return change if rest.empty else rest  # an empty change would be refused


def unstored(state: RunState, number: int) -> bool:
    """Whether a result that a version had is still being stored."""
    nodes = state.versions[number - 1].nodes if type(number) is int and 1 <= number < state.version else LayeredMap({})
    waits = {item[:2] for item in state.unstored}
    return any((name, rec.fence) in waits and rec.in_pool for name, rec in nodes.items())


def _can_be_had(rec: NodeRecord) -> bool:
    """Whether a node had come to something that can be given back to it."""
    return rec.state in _RESTORED and not rec.in_pool


def _is_gone(now: NodeRecord | None, then: NodeRecord) -> bool:
    """Whether a node has something else now, and what it had then was only in the memory of workers."""
    same = now is not None and (now.fence, now.result, now.set_by) == (then.fence, then.result, then.set_by)
    return then.in_pool and now is not None and not same and now.state in _HAS_RUN


def _differs(state: RunState, name: str, then: Outcome) -> bool:
    """Whether a node has another outcome now than it had in an earlier version."""
    now = state.nodes.get(name)
    if now is None:
        return True
    # In a dry run, another attempt may have planned other actions, although its result is the same.
    has_planned_actions = state.dry_run is not None and state.steps.of_node(name).marked
    if has_planned_actions and now.seconds != then.seconds:
        return True
    return (now.state, now.result, now.failure, now.stale) != (then.state, then.result, then.failure, then.stale)


def restored(rec: NodeRecord, version: int) -> Outcome:
    """The outcomes of nodes when a version was replaced, to be restored later."""
    return Outcome(
        rec.state, rec.result, rec.seconds, rec.why, rec.failure, rec.code, rec.stale, rec.set_by, version,
        rec.preview, rec.files, rec.changed_file, rec.output,
    )  # fmt: skip


def why_values_are_refused(state: RunState, change: Changeset, by: str) -> str:
    """Why a change may not set these results; empty if it may. Only a person may set a value that no code has returned,
    and a restored result must be the one of that version."""
    seat = state.seats.get(by)
    if pruned := needs_pruned(state, change):
        return pruned
    for name, kept in change.inputs.items():
        earlier = any(version.inputs.get(name) == kept for version in state.versions)
        if not earlier and (not isinstance(kept, ValueRef | None) or seat is None or not seat.human):
            return f"only a person can change the input {name}"
    for name, outcome in change.results.items():
        if outcome is None:
            continue
        if not outcome.version:
            if outcome.by != by or outcome.state is not NodeState.SUCCEEDED or seat is None or not seat.human:
                return f"only a person can set the result of {name}, in their own name"
        elif not 1 <= outcome.version <= len(state.versions):
            return f"there is no v{outcome.version} that could have had this result of {name}"
        else:
            then = state.versions[outcome.version - 1].nodes.get(name)
            if then is None or restored(then, outcome.version) != outcome:
                return f"this is not the result that {name} had in v{outcome.version}"
    return ""
