"""What a notebook's change does to results: which come back from earlier versions, which are made again, which stay.

Pure, except that the caller says whether the files of an earlier result are still the same.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Set
from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.code_change import same_node
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.answers import has_gained_files
from hexdag_lab.core.machine.execution.pruning import is_pruned
from hexdag_lab.core.machine.proposals.other_results import restored
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.machine.volatile import (
    has_failed_on_earlier_result,
    has_same_result,
    is_being_renewed,
    is_volatile,
)
from hexdag_lab.core.runs.inputs import inputs_after, readers, taken
from hexdag_lab.core.runs.plan import plan
from hexdag_lab.core.runs.run import PASSED, NodeRecord, NodeState, Outcome, is_set_by_hand

_AT_WORK = frozenset({NodeState.RUNNING, NodeState.SUSPENDED})


class Refresh(NamedTuple):
    """A change with its effect on results.

    Attributes:
        change: What to propose.
        held: The nodes that are not run again without being asked, with the reason for each.
        deferred: Whether there is more to do when a running node has finished.
        seconds: The work that is not repeated because it is too much; 0 if there is none.
    """

    change: Changeset
    held: dict[str, str]
    deferred: bool = False
    seconds: float = 0.0


def refresh(
    state: RunState,
    change: Changeset,
    *,
    wanted: Set[str],
    edited: Set[str],
    retried: Collection[str],
    undefined: Set[str] = frozenset(),
    questions: Set[str] = frozenset(),
    expired: Mapping[str, int] = FrozenDict(),
    most_seconds: float,
    now: float,
    same_files: Callable[[NodeRecord], bool],
) -> Refresh:
    """Extend a change so that it refreshes what is outdated of some nodes, above them and below them.

    Args:
        state: The run.
        change: The notebook's nodes, edges and inputs.
        wanted: The nodes whose cells have run, or whose results are asked for.
        edited: The nodes that the change itself edits. They are wanted too, and give up a value that was set by hand.
        retried: The nodes that run again if they have failed.
        undefined: The nodes that no cell defines any more, as after a rename.
        questions: The nodes of cells with `%%ask`. They run again however long that takes.
        expired: The results that cells want renewed, as `expired_results` has returned them.
        most_seconds: Nothing else runs again if that would repeat this many seconds of work.
        now: The time, in unix seconds.
        same_files: Whether the files of a result are as they were.
    """
    dag = change.target
    assert dag is not None
    records = {name: state.nodes.get(name) or NodeRecord() for name in dag}
    replaced = {*change.changed, *(down for _, down in change.edges)} & records.keys()
    touched = replaced.union(readers(dag, state.inputs, change))
    skipped = {name for name in touched if records[name].state is NodeState.SKIPPED}  # they cannot be marked as stale
    scope = _around(dag, (wanted | edited | skipped) & records.keys())
    old = touched | {name for name in scope if records[name].why_stale}
    # The results below a volatile answer wait for its new one. If that is the same, they come back without running.
    due = {name for name in wanted & records.keys() if expired.get(name) == records[name].fence}
    due = {name for name in due if records[name].state is NodeState.SUCCEEDED}
    renewing = {name for name in scope - touched if name in due or is_being_renewed(state, name)}
    postponed = (dag.below(*renewing) & scope) - touched
    old -= postponed
    back = _restorable(state, change, old | set(change.added), same_files, due)
    other = {name for name, outcome in back.items() if outcome.result != records[name].result}
    old = (old | {down for name in other for down in dag.dependents(name)}) - back.keys()

    done = {name for name, rec in records.items() if name in back or rec.state in PASSED}
    running = {name for name, rec in records.items() if name not in back and rec.state in _AT_WORK}
    retried = {*retried, *touched, *(name for name in scope - postponed if has_failed_on_earlier_result(state, name))}
    failed = {name for name in retried if name in dag and records[name].state is NodeState.FAILED} - replaced - done
    roots = (old & scope & (done | (running & replaced))) | failed | due
    guarded = {name: why for name in scope if (why := _guard(state, dag, name, records[name], name in edited))}
    for name in questions & edited:  # its agent is told of the actions that it has taken
        guarded.pop(name, None)
    for name in (undefined & scope) - wanted:
        if state.ledger.account(name).totals.calls and dag.below(name) <= undefined:
            guarded[name] = "no cell defines it, and it calls a model"
    first = roots - guarded.keys()
    again = first | (dag.below(*first - renewing, without=guarded.keys()) & scope & done)
    reached = roots.union(*map(dag.dependents, again - renewing))
    held = {name: why for name, why in sorted(guarded.items()) if name in reached and name in done | running}
    work = {name: _seconds(records[name], now) for name in again - questions}
    for name in (again & replaced) - questions:
        work[name] = max(work[name], _seconds_for_all_items(state, name, records[name]))
    if state.dry_run:  # time spent waiting for a model is guarded by its price
        work = {name: took for name, took in work.items() if not state.ledger.account(name).totals.cost}
    seconds = sum(work.values())
    if seconds >= most_seconds:
        slow = again - questions
        again -= slow | dag.below(*slow)
        first |= {down for name in again for down in dag.dependents(name)} & slow
        held |= {name: _cost(dag, name, work) for name in sorted(first - failed - again)}

    # A node that waits now may have started with its old code by the time that the change is applied.
    unstarted = (edited | replaced if state.dry_run else edited) - done - running
    restart = {name for name in touched if name not in back and (name in again or name in unstarted)}
    handling = {
        name: Handling("restart", "rerun") if name in restart - done else Handling("finish_old", "stale")
        for name in (*replaced, *change.removed)
        if name in state.nodes
    }
    for name in {down for up in due | (back.keys() - other) for down in dag.dependents(up)} - replaced - again:
        if records[name].state is NodeState.FAILED:  # on the same input it would fail, pay and act once more
            handling[name] = Handling(finished="keep")
    results = {**back, **dict.fromkeys(sorted(name for name in again - running if name in state.nodes))}
    results = {name: outcome for name, outcome in results.items() if outcome or _is_settled(records[name])}
    change = replace(change, handling=FrozenDict(handling)).with_results(results)
    late = (old | dag.below(*again - renewing)) & scope & running - replaced  # they work on an old input
    for name in _started_anyway(state, dag, change):
        held.pop(name, None)
    return Refresh(change, held, deferred=bool(late or postponed), seconds=seconds if seconds >= most_seconds else 0.0)


def expired_results(state: RunState, names: Collection[str]) -> dict[str, int]:
    """Return the expired answers among the nodes whose cells have just run, each with the fence of its result."""
    volatile = (name for name in names if name in state.dag and is_volatile(state.dag, name, state.inputs))
    records = {name: state.nodes[name] for name in volatile}
    # A reply in words may say that a file was closed, so it expires once that is open.
    records |= {name: state.nodes[name] for name in names if name in state.dag and has_gained_files(state, name)}
    return {name: rec.fence for name, rec in records.items() if rec.state is NodeState.SUCCEEDED and not rec.set_by}


def is_decided_above(name: str, state: RunState) -> bool:
    """Whether a node's outcome no longer waits for a volatile answer above it."""
    has_ended = name in state.nodes and _is_settled(state.nodes[name])
    return not has_ended or not any(is_being_renewed(state, above) for above in state.dag.above(name))


def _started_anyway(state: RunState, dag: Dag, change: Changeset) -> set[str]:
    """Return the nodes that the lab starts again: also unfinished ones below a rerun, and edited ones that wait."""
    change_plan = plan(state.dag, dag, change, state.nodes.get, state.cleanups)
    steps = state.steps
    waiting = {*steps.parked, *steps.given_up, *(steps.entries[id_].node for id_ in steps.waits)}
    edited = {name for name in change.changed if change.nodes[name].old != change.nodes[name].after}
    return {*change_plan.restart, *change_plan.rerun, *(edited & waiting)}


def _around(dag: Dag, names: Set[str]) -> set[str]:
    """Return some nodes, all below them, and all that these need."""
    below = dag.below(*names) | names
    return {*below, *dag.above(*below)}


def _guard(state: RunState, dag: Dag, name: str, rec: NodeRecord, edited: bool) -> str:
    """Return why only a person may run a node again; "" if the notebook may."""
    if is_set_by_hand(rec) and not edited:
        return f"set by {rec.set_by}"
    runs_answer = dag.nodes[name].answer_code and not edited  # that code cannot call the agent's tools
    if name in state.steps.actors and not runs_answer:
        return "it has called an action"
    return "effects=True" if dag.nodes[name].effects and rec.started else ""


def _is_settled(rec: NodeRecord) -> bool:
    return rec.state in PASSED or rec.state is NodeState.FAILED


def _seconds(rec: NodeRecord, now: float) -> float:
    if rec.state is NodeState.RUNNING:
        return max(0.0, now - rec.began)
    return rec.seconds if rec.state in (NodeState.SUCCEEDED, NodeState.FAILED) else 0.0


def _seconds_for_all_items(state: RunState, name: str, rec: NodeRecord) -> float:
    """Estimate how long a map takes for all its items, from earlier versions with the same code."""
    # The last pass may have kept its items, but an edit repeats them all. Calls of models may be replayed, so those are
    # guarded by their price instead.
    if not rec.items.total or state.ledger.account(name).totals.calls:
        return 0.0
    longest = 0.0
    for version in state.versions:
        earlier = version.nodes.get(name)
        if earlier is not None and earlier.code == rec.code and earlier.items.total:
            share = min(1.0, rec.items.total / earlier.items.total)
            longest = max(longest, earlier.seconds * share)
    return longest


def _cost(dag: Dag, name: str, work: dict[str, float]) -> str:
    return f"{sum(work.get(node, 0.0) for node in {name, *dag.below(name)}):.0f} s of work"


# -- results that come back


def _restorable(
    state: RunState, change: Changeset, old: Set[str], same_files: Callable[[NodeRecord], bool], due: Set[str]
) -> dict[str, Outcome]:
    """Return the results that earlier versions made of the same code, inputs and files, for these nodes and below."""
    dag, inputs = change.target, inputs_after(state.inputs, change)
    assert dag is not None
    values = {name: _value(rec) for name, rec in state.nodes.items()}
    back, needed = dict[str, Outcome](), set(old)

    def has_same_value(version: Version, name: str) -> bool:
        if _value(version.nodes[name]) == values.get(name):
            return True
        return name not in needed and has_same_result(state, version, name)

    def fits(version: Version, name: str) -> bool:
        """Whether the node's result in `version` can be reused: its code, inputs and files are the present ones."""
        entry, then, rec = dag.entries[name], version.dag.entries.get(name), version.nodes.get(name)
        if then is None or rec is None or rec.state not in PASSED or rec.stale or rec.in_pool or is_pruned(rec):
            return False
        if state.dry_run and state.steps.of_node(name).scopes and rec.fence != state.nodes.get(name, rec).fence:
            return False  # its conversations would stay those of the undone edit, and a replay is free
        if is_volatile(dag, name, inputs) and (name in due or rec.fence != state.nodes.get(name, NodeRecord()).fence):
            return False  # the clock or a server's data have moved on since
        has_effects = entry.spec.effects or name in state.steps.actors
        if (has_effects or rec.set_by or is_set_by_hand(state.nodes.get(name))) and _value(rec) != values.get(name):
            return False  # side effects and values set by hand stay until the user asks
        return (
            then.wires == entry.wires
            and same_node(then.spec, entry.spec)
            and then.spec.answer == entry.spec.answer
            and all(version.inputs.get(key) == inputs.get(key) for key in taken(entry, {**version.inputs, **inputs}))
            and all(has_same_value(version, wire.up) for wire in entry.wires)
            and same_files(rec)
        )

    for name in sorted(old | dag.below(*old), key=dag.level):
        if name not in needed and name in state.nodes and state.nodes[name].state in PASSED:
            continue
        version = next((version for version in reversed(state.versions) if fits(version, name)), None)
        if version is not None:
            back[name] = restored(version.nodes[name], version.number)
            if values.get(name) != _value(version.nodes[name]):
                values[name] = _value(version.nodes[name])
                needed |= dag.dependents(name)
    return back


def _value(rec: NodeRecord) -> object:
    """Return something that is equal for equal results."""
    if rec.state not in PASSED and not rec.excused:
        return object()
    return (rec.result, rec.fence) if rec.in_pool else rec.result
