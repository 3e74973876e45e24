"""The impact of a graph change on work in progress: which nodes are kept, started, restarted, cancelled or re-run.

`plan` compares each changed node and edge with the state of the node in the run. By default, a change that would lose
work or alter finished nodes is refused. The change can allow it with `running=` and `finished=`. Each refusal names the
node, the rule and the fix.

A node is *at work* if it runs or is suspended. To *restart* a node is to interrupt that attempt and begin another. To
*rerun* a node is to run it again after it has ended. Either way the node is *reopened*, and the work below it is
outdated. A change's *handling* of a node is its `running=` and `finished=`. A change's `results` set a node's result,
or discard it with None, as `run.rerun` does. `plan_results` plans those nodes, so most other steps skip them.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.answer import notes_digest
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.dag import Dag, Entry
from hexdag_lab.core.dag.keys import spec_key
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.notes import NoteChange, how_to_look
from hexdag_lab.core.dag.structure.levels import reached

from .inputs import possible_readers, taken_by_parameter
from .run import PASSED, SETTLED, NodeRecord, NodeState, is_set_by_hand

_DEFAULT_HANDLING = Handling()
_NOT_BEGUN = (NodeState.WAITING, NodeState.READY, NodeState.BLOCKED, NodeState.CANCELLED)


@dataclass(frozen=True, slots=True)
class Refusal:
    """Why a change is refused: the node, the rule, and what to do instead."""

    node: str
    rule: str
    message: str
    fix: str


@dataclass(frozen=True, slots=True)
class Plan:
    """What a change does to a run, as sorted names of nodes. `losses` has the lost attempts, as (node, fence)."""

    start: tuple[str, ...] = ()
    restart: tuple[str, ...] = ()
    cancel: tuple[str, ...] = ()
    rerun: tuple[str, ...] = ()
    losses: tuple[tuple[str, int], ...] = ()
    refusals: tuple[Refusal, ...] = ()
    reopened: tuple[str, ...] = ()  #: only the nodes that start again implicitly: see `implied_reruns_of`


def implied_reruns_of(changeset: Changeset, record_of: RecordOf) -> tuple[str, ...]:
    """Return the nodes that a change starts again, although its `running=` and `finished=` do not say so.

    For example, an agent adds the edge `new_search -> summary`, and the finished `summary` runs again to use it.
    """
    rewired_nodes = {down for _, down in changeset.edges}
    names = []
    for name in sorted({*changeset.changed, *rewired_nodes}):
        record = record_of(name)
        # A new or removed node cannot start again. If the change sets or discards the result, it has said what happens.
        if record is None or name in changeset.results or name in changeset.removed:
            continue
        if _is_rerun_implied(changeset, name, record):
            names.append(name)
    return tuple(names)


def _is_rerun_implied(changeset: Changeset, name: str, record: NodeRecord) -> bool:
    """Return whether a changed or rewired node starts again, where the change would otherwise be refused."""
    is_rerunning = _at_work(record) and record.had_result
    handling = changeset.handling.get(name)
    if handling is not None:
        # `finished="rerun"` also covers a node that had finished, and that another change has started again since.
        return is_rerunning and handling.finished == "rerun" and handling.running == "refuse"
    # An agent that gives a node a further input wants the node to use it.
    if not only_gets_inputs(changeset, name):
        return False
    if record.state in PASSED or is_rerunning:  # PASSED: it has succeeded or was skipped
        return True
    # A node's first run is only interrupted if the change says so, as the revision of a late proposal does.
    return _at_work(record) and changeset.intent.interrupts_targets


def only_gets_inputs(changeset: Changeset, name: str) -> bool:
    """Whether an agent's change gives a node further inputs, and does nothing else to it."""
    if not changeset.intent.reruns_targets or name in changeset.nodes:
        return False
    edges = [edge for (_, down), edge in changeset.edges.items() if down == name]
    are_new = all(edge.old is None for edge in edges)
    return are_new and any(edge.new is not None and edge.new.param is not None for edge in edges)


def plan(old: Dag, new: Dag, changeset: Changeset, record_of: RecordOf, cleanups: Iterable[str] = ()) -> Plan:
    """Return what `changeset`, which turns the graph `old` into `new`, does to the work in progress.

    `record_of(name)` returns a node's record in the run. `cleanups` names the run's clean-up nodes (`always=True`).
    """
    # Some nodes start again without the change saying so. Plan them as if it did.
    if implied_reruns := implied_reruns_of(changeset, record_of):
        handlings = dict(changeset.handling)
        for name in implied_reruns:
            handlings[name] = Handling(running="restart", finished="rerun")
        changeset = replace(changeset, handling=FrozenDict(handlings))
    planner = _Planner(new, changeset, record_of)
    # The order matters: notes and dependents are planned from what the steps before them have reopened.
    planner.plan_nodes()
    planner.plan_edges()
    planner.plan_results()
    planner.plan_followers()
    planner.plan_notes()
    planner.plan_dependents(cleanups)
    planner.plan_below_revived_nodes()
    planner.plan_checkpoints(old)
    return planner.finish(implied_reruns)


class _Planner:
    """A `Plan` in the making, with one method for each part of a changeset."""

    def __init__(self, new: Dag, changeset: Changeset, record_of: RecordOf) -> None:
        self.new = new
        self.changeset = changeset
        self.record_of = record_of
        self.start = set(changeset.added)  #: new or changed nodes that have not begun
        self.restart: set[str] = set()  #: nodes whose attempt is interrupted for a new one
        self.cancel: set[str] = set()  #: nodes that stop or never begin, because they are removed or get a result
        self.rerun: set[str] = set()  #: nodes that have ended, and run again
        self.reopened: set[str] = set()  #: nodes that lose their work, so that the nodes below them are outdated
        self.refusals: list[Refusal] = []

    def _restart(self, name: str) -> None:
        self.restart.add(name)
        self.reopened.add(name)

    def _rerun(self, name: str) -> None:
        self.rerun.add(name)
        self.reopened.add(name)

    def plan_nodes(self) -> None:
        """Plan each changed or removed node, unless the change sets or discards its result."""
        changeset = self.changeset
        for name in changeset.changed:
            if name not in changeset.results:
                self._plan_changed_node(name)
        for name in changeset.removed:
            if name not in changeset.results:
                self._plan_removed_node(name)

    def _plan_changed_node(self, name: str) -> None:
        """Plan a node that gets a new spec. With "finish_old", "keep" or "stale", nothing happens to its work."""
        record = self.record_of(name)
        handling = self.changeset.handling.get(name, _DEFAULT_HANDLING)
        if record is None or record.state in _NOT_BEGUN:
            self.start.add(name)
        elif _at_work(record):
            if handling.running == "refuse":
                self.refusals.append(_running(name, removed=False))
            elif handling.running == "restart":
                self._restart(name)
        elif _failed(record) or handling.finished == "rerun":  # a failed node has no work to lose
            self._rerun(name)
        elif handling.finished == "refuse":
            self.refusals.append(_finished(name, removed=False))

    def _plan_removed_node(self, name: str) -> None:
        """Plan a node that leaves the graph. A failed node has no work to lose, so it needs no permission."""
        record = self.record_of(name)
        handling = self.changeset.handling.get(name, _DEFAULT_HANDLING)
        if record is None or record.state in _NOT_BEGUN:
            self.cancel.add(name)
        elif _at_work(record):
            if handling.running == "refuse":
                self.refusals.append(_running(name, removed=True))
            elif handling.running == "restart":
                self.cancel.add(name)
                self.reopened.add(name)
        elif not _failed(record) and handling.finished == "refuse":
            self.refusals.append(_finished(name, removed=True))

    def plan_edges(self) -> None:
        """Rerun or restart the nodes whose incoming edges change, if they have failed or their handling asks for it."""
        changeset = self.changeset
        for _upstream, name in changeset.edges:
            record = self.record_of(name)
            # Skip a node that is new or removed, or whose result the change sets or discards: other steps plan those.
            if record is None or name not in self.new or name in changeset.results:  # `self.new` is the new graph
                continue
            handling = changeset.handling.get(name, _DEFAULT_HANDLING)
            if _failed(record) or (record.state in PASSED and handling.finished == "rerun"):
                self._rerun(name)
            elif _at_work(record) and handling.running == "restart":
                self._restart(name)

    def plan_results(self) -> None:
        """Plan the nodes whose result the change sets or discards, and the nodes directly below them.

        To discard a result asks for a rerun. That is refused if the node has not ended, or is blocked.
        """
        for name, new_result in self.changeset.results.items():
            record = self.record_of(name)
            if new_result is not None:  # the change sets the result, so a running attempt is of no use
                if _at_work(record):
                    self.cancel.add(name)
            elif _is_settled(record) and not is_blocked(record):  # a blocked node has never run
                self.rerun.add(name)
            else:
                self.refusals.append(_not_settled(name, record))
            if name in self.new:  # a removed node has no dependents
                self._plan_below_new_result(name)

    def _plan_below_new_result(self, name: str) -> None:
        """Plan the direct dependents of a node that gets another result, except those that have succeeded."""
        for dependent in self.new.dependents(name):
            record = self.record_of(dependent)
            if _failed(record) and self.changeset.handling.get(dependent, _DEFAULT_HANDLING).finished == "keep":
                continue
            if _at_work(record):  # its work rests on the result that is replaced
                self._restart(dependent)
            elif _lacked_input(record):  # it has failed or was skipped, and may succeed with the new result
                self.reopened.add(dependent)
                if dependent not in self.changeset.results:  # otherwise the change itself says what it gets
                    self.rerun.add(dependent)

    def plan_followers(self) -> None:
        """Start the nodes again whose work rests on a result that the change sets or discards."""
        if self.changeset.intent.reruns_below:
            self._start_again(followers_of(self.new, self.changeset.results.keys(), self.record_of))

    def plan_notes(self) -> None:
        """Restart or rerun the nodes that must read their changed notes. Refuse a note that would never be read."""
        changeset = self.changeset
        # Leave out the nodes that earlier steps have planned: they start again anyway, or will not run at all.
        unplanned_nodes = changeset.notes.keys() - changeset.results.keys() - self.reopened - self.cancel
        for name in unplanned_nodes:
            record = self.record_of(name)
            if record is None or name not in self.new:  # the node is new, or is removed
                continue
            spec = self.new.nodes[name]
            gets_new_note = name in changeset.noted  # otherwise a note is only taken back or restored
            if gets_new_note and (refusal := why_no_note(name, record, spec.agent)) is not None:
                self.refusals.append(refusal)
            elif _must_start_again_for_notes(record, changeset.notes[name], spec):
                if _at_work(record):
                    self._restart(name)
                else:
                    self._rerun(name)
            elif changeset.notes[name].added and _is_map_between_attempts(record, spec):
                self._restart(name)  # or its items would get the notes of the earlier attempt once more

    def plan_dependents(self, cleanups: Iterable[str]) -> None:
        """Restart or rerun the nodes below reopened nodes, and the nodes whose work a clean-up has undone.

        `cleanups` are the nodes with `always=True`. If one has stopped the cluster that an earlier node had started,
        then a node that runs again may need that cluster, so the earlier node has to run again too.
        """
        # A node that gets its result from the change does not run, whatever happens above it.
        nodes_with_set_result = {name for name, result in self.changeset.results.items() if result is not None}
        kept_nodes = set(nodes_with_set_result)
        if self.changeset.intent.spares_effects:
            kept_nodes.update(name for name, spec in self.new.nodes.items() if _stays(spec, self.record_of(name)))
        outdated_nodes = _outdated_nodes(self.new, self.reopened, self.record_of, kept_nodes)
        self._start_again(outdated_nodes)
        self.reopened |= outdated_nodes
        starting_nodes = self.start | self.restart | self.rerun
        repeated_nodes = _repeats_for_cleanup(self.new, starting_nodes, self.record_of, cleanups)
        self._start_again(repeated_nodes - nodes_with_set_result)

    def plan_below_revived_nodes(self) -> None:
        """Restart the nodes that are at work without a skipped upstream, if that upstream gets another chance.

        A node that has succeeded keeps its result, which becomes stale if the upstream does run.
        """
        for revived in revived_nodes(self.new, self.changeset, self.record_of, self.restart | self.rerun):
            for dependent in self.new.dependents(revived):
                if _at_work(self.record_of(dependent)) and dependent not in self.changeset.results:
                    self._restart(dependent)

    def _start_again(self, names: Iterable[str]) -> None:
        for name in names:
            if _is_settled(self.record_of(name)):
                self.rerun.add(name)
            else:
                self.restart.add(name)

    def plan_checkpoints(self, old: Dag) -> None:
        """Restart each node that would continue from a checkpoint made with other code, parameters or inputs.

        Such a node is between two attempts, as before a retry, so the other steps take it for one that has not begun.
        """
        changeset, new = self.changeset, self.new
        # `spec_key` is a hash of what a result depends on, such as the code and the parameters.
        outdated_nodes = {name for name in changeset.changed if spec_key(old.nodes[name]) != spec_key(new.nodes[name])}
        outdated_nodes |= self._nodes_with_other_inputs()
        for name in outdated_nodes - changeset.results.keys():
            if name in new and _waits_with_checkpoint(self.record_of(name)):
                self.start.discard(name)
                self.restart.add(name)

    def _nodes_with_other_inputs(self) -> set[str]:
        """Return the nodes that get other edges, another result of an upstream, or another input of the run."""
        changeset, new = self.changeset, self.new
        names = {down for _, down in changeset.edges}
        for upstream in self.restart | self.rerun | changeset.results.keys():
            if upstream in new:
                names.update(new.dependents(upstream))
        if changeset.inputs:
            entries = possible_readers(new, changeset.inputs)
            names.update(name for name, entry in entries.items() if taken_by_parameter(entry, changeset.inputs))
        return names

    def finish(self, implied_reruns: tuple[str, ...]) -> Plan:
        """Return the finished plan. This step lists the lost attempts, and refuses to rewire nodes that have begun."""
        # A node may get other inputs if it starts afresh, or if the change sets or discards its result.
        rewirable_nodes = self.reopened | self.start | self.changeset.results.keys()
        refusals = self.refusals + _edge_refusals(self.changeset, self.new, self.record_of, rewirable_nodes)
        losses = []  # each attempt whose work is lost, as (node, fence); the fence numbers a node's submissions
        for name in self.restart | self.cancel | self.rerun:
            record = self.record_of(name)
            if record and _has_started(record) and not _failed(record):  # a failed node has no work to lose
                losses.append((name, record.fence))
        return Plan(
            start=tuple(sorted(self.start)),
            restart=tuple(sorted(self.restart)),
            cancel=tuple(sorted(self.cancel)),
            rerun=tuple(sorted(self.rerun)),
            losses=tuple(sorted(losses)),
            refusals=tuple(refusals),
            reopened=implied_reruns,  # not `self.reopened`: this field lists only what the change did not ask for
        )


def followers_of(dag: Dag, names: Collection[str], record_of: RecordOf) -> set[str]:
    """Return the started nodes that run again when some nodes above them get other results.

    A value set by hand stays, as does the result of a node with side effects, and whatever rests on those alone.
    """
    roots = [name for name in names if name in dag]
    kept_nodes = {name for name in dag.below(*roots) if _stays(dag.nodes[name], record_of(name))}
    below = dag.below(*roots, without=kept_nodes)
    return {name for name in below if name not in names and _has_started(record_of(name))}


def _stays(spec: NodeSpec, record: NodeRecord | None) -> bool:
    return is_set_by_hand(record) or (spec.effects and _has_result(record))


def revived_nodes(new: Dag, changeset: Changeset, record_of: RecordOf, renewed_nodes: Iterable[str]) -> set[str]:
    """Return the skipped nodes that get another chance, although the change does not ask to run them again.

    `renewed_nodes` are those that lose their result or attempt. For example, `when=` is evaluated again below them.
    """
    pending_nodes = {name for name in renewed_nodes if name in new and changeset.results.get(name) is None}
    edited_nodes = {*changeset.changed, *(down for _, down in changeset.edges if down in new)}

    def skipped_dependents(name: str) -> list[str]:
        return [down for down in new.dependents(name) if _is_skipped(record_of(down))]

    roots = pending_nodes | edited_nodes
    revived: set[str] = set()
    for name in sorted((edited_nodes | reached(roots, skipped_dependents)) - pending_nodes, key=new.level):
        if name not in changeset.results and _is_revived(new.entries[name], record_of, pending_nodes):
            revived.add(name)
            pending_nodes.add(name)
    return revived


def _is_revived(entry: Entry, record_of: RecordOf, pending_nodes: set[str]) -> bool:
    """Return whether a skipped node waits again, given that `pending_nodes` have yet to finish."""
    record = record_of(entry.spec.name)
    if record is None or record.state is not NodeState.SKIPPED or entry.spec.always:
        return False
    upstreams = {up: None if up in pending_nodes else record_of(up) for up, _ in entry.wires}
    void_nodes = {up for up, upstream in upstreams.items() if upstream is not None and upstream.void}
    required_params = {param.name for param in entry.spec.required()}
    if any(up in void_nodes and param in required_params for up, param in entry.wires):
        return False
    # A condition is only evaluated again after an upstream has run.
    return not record.declined or any(upstream is None or not upstream.passed for upstream in upstreams.values())


def why_no_note(name: str, record: NodeRecord, agent: str | None) -> Refusal | None:
    """Why a node that has ended would not read a note if it ran again; None if it might."""
    if is_set_by_hand(record):
        fix = f"set another result, or call run.rerun({name!r}) before you send the note"
        return Refusal(name, "no-look", f"the result of {name} was set by hand, so it reads no note", fix)
    has_run = record.state is NodeState.SUCCEEDED and record.started > 0 and not record.reuse.origin
    if has_run and not record.notes.own.reached and not record.stale:
        fix = f"{how_to_look(name, agent)}, and send the note again"
        return Refusal(name, "no-look", f"{name} has ended, and has never looked at its notes", fix)
    return None


def _must_start_again_for_notes(record: NodeRecord, change: NoteChange, spec: NodeSpec) -> bool:
    """Return whether a node must start again, because it has read a dropped note, or would miss a new one."""
    if record.notes.has_read_any(change.dropped) or (change.is_removal and _may_follow_notes(record, spec)):
        return _has_started(record) or _waits_with_checkpoint(record)
    if not change.added:
        return False
    if _at_work(record):  # any other node finds the new note when it next looks at its notes
        return spec.each is not None or _begins_to_run_answer(record, spec)
    return record.state in (NodeState.SUCCEEDED, NodeState.FAILED) or (record.declined and record.notes.own.reached > 0)


def _is_map_between_attempts(record: NodeRecord, spec: NodeSpec) -> bool:
    """Whether a map has looked at its notes, and waits to go on, as after a pause, a crash or before a retry."""
    if spec.each is None or record.state not in (NodeState.WAITING, NodeState.READY):
        return False
    return record.notes.own.made > 0 and not record.notes.is_outdated


def _begins_to_run_answer(record: NodeRecord, spec: NodeSpec) -> bool:
    """Whether a node is about to look at its notes, and to run an answer's code, which would ignore a new one."""
    follows_notes = spec.answer is not None and spec.answer.notes == notes_digest(record.notes.texts)
    return follows_notes and record.state is NodeState.RUNNING and not record.notes.own.reached


def _may_follow_notes(record: NodeRecord, spec: NodeSpec) -> bool:
    """Whether a node's work may rest on notes that it has not looked at: through an answer's code, or in a fork."""
    is_taken_over = record.state is NodeState.SUCCEEDED and not record.started
    return not is_set_by_hand(record) and (spec.answer is not None or is_taken_over)


def _has_started(record: NodeRecord | None) -> bool:
    return record is not None and record.state in (NodeState.RUNNING, NodeState.SUSPENDED, *PASSED, NodeState.FAILED)


def _waits_with_checkpoint(record: NodeRecord | None) -> bool:
    return record is not None and record.saved is not None and record.state in (NodeState.WAITING, NodeState.READY)


def _failed(record: NodeRecord | None) -> bool:
    return record is not None and record.state is NodeState.FAILED


def _is_skipped(record: NodeRecord | None) -> bool:
    return record is not None and record.state is NodeState.SKIPPED


def _lacked_input(record: NodeRecord | None) -> bool:
    """Whether a node may run now that an upstream has another result: it has failed, or was skipped for want of it."""
    return _failed(record) or (record is not None and record.state is NodeState.SKIPPED and not record.declined)


def _at_work(record: NodeRecord | None) -> bool:
    return record is not None and record.state in (NodeState.RUNNING, NodeState.SUSPENDED)


def _not_settled(name: str, record: NodeRecord | None) -> Refusal:
    """Why a node cannot run again."""
    if record is not None and record.state is NodeState.BLOCKED:
        return Refusal(name, "blocked", f"{name} has not run: {record.why}", "run that one again")
    if _at_work(record):
        return Refusal(name, "running", f"{name} runs already", "wait until it has ended")
    return Refusal(name, "not-run", f"{name} has not run yet", "it runs when its turn comes")


def _is_settled(record: NodeRecord | None) -> bool:
    return record is not None and record.state in SETTLED


def _outdated_nodes(new: Dag, reopened: set[str], record_of: RecordOf, kept_nodes: set[str]) -> set[str]:
    """Return the started nodes below the reopened ones, since their inputs are no longer valid.

    The results of `kept_nodes` stay, as do those that a person has set, and whatever depends on these alone.
    """
    roots = [name for name in reopened if name in new]
    dependents = new.below(*roots) - reopened
    fixed_nodes = {name for name in dependents if name in kept_nodes or is_set_by_hand(record_of(name))}
    if fixed_nodes:
        dependents = new.below(*roots, without=fixed_nodes) - reopened
    return {name for name in dependents if _has_started(record_of(name))}


def _edge_refusals(changeset: Changeset, new: Dag, record_of: RecordOf, rewirable_nodes: set[str]) -> list[Refusal]:
    """Return a refusal for each changed edge into a running or finished node, except into `rewirable_nodes`."""
    refusals = []
    for (up, down), change in changeset.edges.items():
        record = record_of(down)
        if down not in new or down in rewirable_nodes or not _has_started(record):
            continue
        if change.new is None and up not in new:
            continue  # the upstream is removed, which `plan_nodes` has allowed or refused
        if changeset.handling.get(down, _DEFAULT_HANDLING).finished == "stale":
            continue  # the change asks to keep the result, although the inputs change
        verb = "runs" if _at_work(record) else "has finished"
        refusals.append(
            Refusal(
                down,
                "frozen-input",
                f"{down} {verb}, so its inputs cannot change (edge {up} -> {down})",
                f'add a new node after {up} instead, or replace {down} with finished="rerun" or running="restart"',
            )
        )
    return refusals


def _running(name: str, removed: bool) -> Refusal:
    if removed:
        return Refusal(name, "running", f"{name} runs", 'remove_node(…, running="restart") cancels it')
    return Refusal(
        name, "running", f"{name} runs", 'replace_node(…, running="finish_old") lets it end, "restart" starts it again'
    )


def _finished(name: str, removed: bool) -> Refusal:
    fix = 'pass finished="keep" to drop it from the graph' if removed else 'pass finished="keep" or finished="rerun"'
    return Refusal(name, "finished", f"{name} has finished", fix)


# -- What has to run again because it was cleaned up

RecordOf = Callable[[str], NodeRecord | None]


def _repeats_for_cleanup(dag: Dag, planned_nodes: set[str], record_of: RecordOf, cleanups: Iterable[str]) -> set[str]:
    """Return the further nodes that must run again with `planned_nodes`, because a clean-up node has already begun.

    Take `start_db -> query -> stop_db`, where `start_db` has `effects=True` and `stop_db` is a clean-up node. If
    `query` runs again after `stop_db`, the database is gone. So `start_db` runs again first, and `stop_db` afterwards.
    """
    begun_cleanups = [name for name in cleanups if name in dag and _has_begun(record_of(name))]
    if not begun_cleanups:
        return set()
    ancestors_of = {cleanup: dag.above(cleanup) for cleanup in begun_cleanups}
    # A clean-up undoes the side effects of the finished nodes above it.
    undone_by = {
        cleanup: {name for name in ancestors if dag.entries[name].spec.effects and _has_result(record_of(name))}
        for cleanup, ancestors in ancestors_of.items()
    }
    starting_nodes = {name for name in planned_nodes if name in dag}  # a removed node does not run
    # Blocked nodes below the starting ones will now get to run too.
    starting_nodes |= {name for name in dag.below(*starting_nodes) if is_blocked(record_of(name))}
    # Walk up from the starting nodes, and collect the upstreams that they need again.
    repeated_upstreams = reached(starting_nodes, lambda name: _upstreams_to_repeat(dag, name, undone_by, record_of))
    nodes_to_run = starting_nodes | repeated_upstreams
    # Each clean-up below a node that runs has to follow that node once more.
    repeated_cleanups = {cleanup for cleanup in begun_cleanups if ancestors_of[cleanup] & nodes_to_run}
    return (nodes_to_run | repeated_cleanups) - starting_nodes


def _upstreams_to_repeat(dag: Dag, node: str, undone_by: Mapping[str, set[str]], record_of: RecordOf) -> set[str]:
    """Return the direct upstreams that must run again before `node` can, because a clean-up has undone their work.

    `undone_by` has, for each clean-up that has begun, the nodes whose side effects it undoes.
    """
    ancestors, upstreams = dag.above(node), dag.dependencies(node)
    undone_ancestors: set[str] = set()
    for cleanup, undone_nodes in undone_by.items():
        # A node that is this clean-up, or comes after it, does not expect the effects to be there.
        if cleanup != node and cleanup not in ancestors:
            undone_ancestors |= undone_nodes & ancestors
    # An upstream that leads to an undone node further up runs again too, since its result may hold what is gone.
    undone_further_up = undone_ancestors - upstreams
    leading_upstreams = {up for up in upstreams if _has_result(record_of(up)) and dag.above(up) & undone_further_up}
    return (undone_ancestors & upstreams) | leading_upstreams


def _has_begun(record: NodeRecord | None) -> bool:
    """Return whether a node has begun, or may have: a submitted one starts before its report arrives."""
    if record is None:
        return False
    return record.submitted or _at_work(record) or record.state in (NodeState.SUCCEEDED, NodeState.FAILED)


def _has_result(record: NodeRecord | None) -> bool:
    return record is not None and record.state is NodeState.SUCCEEDED and not is_set_by_hand(record)


def is_blocked(record: NodeRecord | None) -> bool:
    return record is not None and record.state is NodeState.BLOCKED
