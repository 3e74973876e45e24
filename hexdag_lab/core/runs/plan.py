"""The impact of a graph change on work in progress: which nodes are kept, started, restarted, cancelled or re-run.

`plan` compares each changed node and edge with the state of the node in the run. By default, a change that would lose
work or alter finished nodes is refused. The change can allow it with `running=` and `finished=`. Each refusal names the
node, the rule and the fix.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset, Handling
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.keys import spec_key
from hexdag_lab.core.dag.notes import NoteChange, how_to_look

from .inputs import taken_by_parameter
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
    """Names of nodes, sorted. `losses` are the attempts (node, fence) whose work is lost."""

    start: tuple[str, ...] = ()
    restart: tuple[str, ...] = ()
    cancel: tuple[str, ...] = ()
    rerun: tuple[str, ...] = ()
    losses: tuple[tuple[str, int], ...] = ()
    refusals: tuple[Refusal, ...] = ()
    reopened: tuple[str, ...] = ()  #: see `reopened_for`


def reopened_for(changeset: Changeset, look: RecordOf) -> tuple[str, ...]:
    """Return the nodes that start again for a change, although its `running=` and `finished=` do not say so.

    - A node that only gets further inputs from an agent, if it has finished or runs again.
    - A node with `finished="rerun"` that runs again by now, as after another change of the same kind.
    """
    names = []
    for name in sorted({*changeset.changed, *(down for _, down in changeset.edges)}):
        record = look(name)
        if record is None or name in changeset.results or name in changeset.removed:
            continue
        runs_again = _at_work(record) and record.had_result
        handling = changeset.handling.get(name)
        if handling is None:
            # A node's first run is only interrupted if the change says so, as the revision of a late proposal does.
            is_interrupted = runs_again or (_at_work(record) and changeset.intent.interrupts_targets)
            is_reopened = (is_interrupted or record.state in PASSED) and only_gets_inputs(changeset, name)
        else:
            is_reopened = runs_again and (handling.running, handling.finished) == ("refuse", "rerun")
        if is_reopened:
            names.append(name)
    return tuple(names)


def only_gets_inputs(changeset: Changeset, name: str) -> bool:
    """Whether an agent's change gives a node further inputs, and does nothing else to it."""
    if not changeset.intent.reruns_targets or name in changeset.nodes:
        return False
    edges = [edge for (_, down), edge in changeset.edges.items() if down == name]
    are_new = all(edge.old is None for edge in edges)
    return are_new and any(edge.new is not None and edge.new.param is not None for edge in edges)


def plan(old: Dag, new: Dag, changeset: Changeset, look: RecordOf, cleanups: Iterable[str] = ()) -> Plan:
    """Return what `changeset`, which turns the graph `old` into `new`, does to the work in progress.

    `look(name)` returns a node's record. `cleanups` has the names of the run's clean-up nodes.
    """
    if implied_reruns := reopened_for(changeset, look):
        handlings = {**changeset.handling, **dict.fromkeys(implied_reruns, Handling("restart", "rerun"))}
        changeset = replace(changeset, handling=FrozenDict(handlings))
    planner = _Planner(new, changeset, look)
    # The order matters: notes and dependents are planned from what the steps before them have reopened.
    planner.plan_nodes()
    planner.plan_edges()
    planner.plan_results()
    planner.plan_notes()
    planner.plan_dependents(cleanups)
    planner.plan_checkpoints(old)
    return planner.finish(implied_reruns)


class _Planner:
    """A `Plan` in the making, with one method for each part of a changeset."""

    def __init__(self, new: Dag, changeset: Changeset, look: RecordOf) -> None:
        self.new = new
        self.changeset = changeset
        self.look = look
        self.start = set(changeset.added)
        self.restart: set[str] = set()
        self.cancel: set[str] = set()
        self.rerun: set[str] = set()
        self.reopened: set[str] = set()  #: nodes that lose their work, so that the nodes below them are outdated
        self.refusals: list[Refusal] = []

    def _restart(self, name: str) -> None:
        self.restart.add(name)
        self.reopened.add(name)

    def _rerun(self, name: str) -> None:
        self.rerun.add(name)
        self.reopened.add(name)

    def plan_nodes(self) -> None:
        """Plan each changed or removed node by its state, and by the change's `running=` and `finished=`."""
        changeset = self.changeset
        for name in (*changeset.changed, *changeset.removed):
            if name in changeset.results:  # `plan_results` deals with it
                continue
            record = self.look(name)
            is_removed = name in changeset.removed
            handling = changeset.handling.get(name, _DEFAULT_HANDLING)
            if record is None or record.state in _NOT_BEGUN:
                (self.cancel if is_removed else self.start).add(name)
            elif _at_work(record):
                if handling.running == "refuse":
                    self.refusals.append(_running(name, is_removed))
                elif handling.running == "restart":
                    (self.cancel if is_removed else self.restart).add(name)
                    self.reopened.add(name)
            elif _failed(record):  # a failed node has no work to lose, so it needs no permission
                if not is_removed:
                    self._rerun(name)
            elif handling.finished == "refuse":
                self.refusals.append(_finished(name, is_removed))
            elif handling.finished == "rerun" and not is_removed:
                self._rerun(name)

    def plan_edges(self) -> None:
        """Start each node again whose inputs change, if the node has failed or the change allows that."""
        changeset = self.changeset
        for _, name in changeset.edges:
            record = self.look(name)
            if record is None or name not in self.new or name in changeset.results:
                continue
            handling = changeset.handling.get(name, _DEFAULT_HANDLING)
            if _failed(record) or (record.state in PASSED and handling.finished == "rerun"):
                self._rerun(name)
            elif _at_work(record) and handling.running == "restart":
                self._restart(name)

    def plan_results(self) -> None:
        """Plan the nodes whose result the change sets or discards, and the nodes directly below them."""
        for name, outcome in self.changeset.results.items():
            record = self.look(name)
            if outcome is not None:  # the change sets the result, so a running attempt is of no use
                if _at_work(record):
                    self.cancel.add(name)
            elif record is not None and record.state in SETTLED and record.state is not NodeState.BLOCKED:
                self.rerun.add(name)
            else:
                self.refusals.append(_not_settled(name, record))
            if name not in self.new:
                continue
            for dependent in self.new.dependents(name):
                dependent_record = self.look(dependent)
                if _at_work(dependent_record):  # its work rests on the result that is replaced
                    self._restart(dependent)
                # It has failed, or was skipped for want of this input, and may succeed with the new result.
                elif _lacked_input(dependent_record):
                    self.reopened.add(dependent)
                    if dependent not in self.changeset.results:
                        self.rerun.add(dependent)

    def plan_notes(self) -> None:
        """Start each node again that has to read its changed notes. Refuse a note that its node would never read."""
        changeset = self.changeset
        for name in changeset.notes.keys() - changeset.results.keys() - self.reopened - self.cancel:
            record = self.look(name)
            if record is None or name not in self.new:
                continue
            spec = self.new.nodes[name]
            if name in changeset.noted and (refusal := why_no_note(name, record, spec.agent)) is not None:
                self.refusals.append(refusal)
            elif _starts_again(record, changeset.notes[name], is_map=spec.each is not None):
                (self.restart if _at_work(record) else self.rerun).add(name)
                self.reopened.add(name)

    def plan_dependents(self, cleanups: Iterable[str]) -> None:
        """Start the nodes again that are below reopened nodes, and the nodes whose work a clean-up has undone."""
        look = self.look
        set_results = {name for name, outcome in self.changeset.results.items() if outcome is not None}
        for name in _stale(self.new, self.reopened, look, set_results):
            (self.rerun if _finished_state(look(name)) else self.restart).add(name)
            self.reopened.add(name)
        starting_nodes = self.start | self.restart | self.rerun
        for name in brought_back(self.new, starting_nodes, look, cleanups) - set_results:
            (self.rerun if _finished_state(look(name)) else self.restart).add(name)

    def plan_checkpoints(self, old: Dag) -> None:
        """Restart each node that would continue from a checkpoint made with other code, parameters or inputs.

        Such a node is between two attempts, as before a retry, so the other steps take it for one that has not begun.
        """
        changeset, new = self.changeset, self.new
        outdated_nodes = {name for name in changeset.changed if spec_key(old.nodes[name]) != spec_key(new.nodes[name])}
        outdated_nodes.update(down for _, down in changeset.edges)
        for name in self.restart | self.rerun | changeset.results.keys():
            if name in new:
                outdated_nodes.update(new.dependents(name))
        if changeset.inputs:
            readers = {name for name, entry in new.entries.items() if taken_by_parameter(entry, changeset.inputs)}
            outdated_nodes.update(readers)
        for name in outdated_nodes - changeset.results.keys():
            if name in new and _waits_with_checkpoint(self.look(name)):
                self.start.discard(name)
                self.restart.add(name)

    def finish(self, implied_reruns: tuple[str, ...]) -> Plan:
        """Return the plan, with the attempts that are lost, and with a refusal for each input that cannot change."""
        # A node may get other inputs if it starts afresh, or if the change sets or discards its result.
        rewirable_nodes = self.reopened | self.start | self.changeset.results.keys()
        refusals = self.refusals + _edge_refusals(self.changeset, self.new, self.look, rewirable_nodes)
        losses = []
        for name in self.restart | self.cancel | self.rerun:
            record = self.look(name)
            if record and _has_started(record) and not _failed(record):
                losses.append((name, record.fence))
        return Plan(
            tuple(sorted(self.start)),
            tuple(sorted(self.restart)),
            tuple(sorted(self.cancel)),
            tuple(sorted(self.rerun)),
            tuple(sorted(losses)),
            tuple(refusals),
            implied_reruns,
        )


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


def _starts_again(record: NodeRecord, change: NoteChange, *, is_map: bool) -> bool:
    """Whether a change of its notes starts a node again. One that runs finds a new note at its next look."""
    if record.notes.has_read_any(change.dropped):
        return _has_started(record) or _waits_with_checkpoint(record)
    if not change.added:
        return False
    if _at_work(record):
        return is_map
    return record.state in (NodeState.SUCCEEDED, NodeState.FAILED) or (record.declined and record.notes.own.reached > 0)


def _has_started(record: NodeRecord) -> bool:
    return record.state in (NodeState.RUNNING, NodeState.SUSPENDED, *PASSED, NodeState.FAILED)


def _waits_with_checkpoint(record: NodeRecord | None) -> bool:
    return record is not None and record.saved is not None and record.state in (NodeState.WAITING, NodeState.READY)


def _failed(record: NodeRecord | None) -> bool:
    return record is not None and record.state is NodeState.FAILED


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


def _finished_state(record: NodeRecord | None) -> bool:
    return record is not None and record.state in SETTLED


def _stale(new: Dag, reopened: set[str], look: RecordOf, set_results: set[str]) -> set[str]:
    """Return the started nodes below the reopened ones, since their inputs are no longer valid.

    A result that a person or the change itself has set stays, and so does whatever depends on that result alone.
    """
    roots = [name for name in reopened if name in new]
    dependents = new.below(*roots) - reopened
    if fixed_nodes := {name for name in dependents if name in set_results or is_set_by_hand(look(name))}:
        dependents = new.below(*roots, without=fixed_nodes) - reopened
    return {n for n in dependents if (record := look(n)) is not None and _has_started(record)}


def _edge_refusals(changeset: Changeset, new: Dag, look: RecordOf, rewirable_nodes: set[str]) -> list[Refusal]:
    """Return a refusal for each changed edge into a running or finished node, unless the change handles that node."""
    refusals = []
    for (up, down), change in changeset.edges.items():
        record = look(down)
        if down not in new or down in rewirable_nodes or record is None or not _has_started(record):
            continue
        if change.new is None and up not in new:
            continue  # the upstream is removed, and `plan` has checked that
        if changeset.handling.get(down, Handling()).finished == "stale":
            continue  # its result is known to be made from other inputs
        verb = "runs" if record.state in (NodeState.RUNNING, NodeState.SUSPENDED) else "has finished"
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


# -- What has to run again because it was cleaned up: see `brought_back`.

RecordOf = Callable[[str], NodeRecord | None]


def brought_back(dag: Dag, starting_nodes: Iterable[str], look: RecordOf, cleanups: Iterable[str]) -> set[str]:
    """Return the further nodes that have to run again because of clean-up, if `starting_nodes` run now.

    `cleanups` has all clean-up nodes of the graph. A clean-up that has begun below a starting node follows that node
    once more. An ancestor with `effects=True` runs again if its clean-up has begun, because what the ancestor made is
    gone. So does a node that passes such an ancestor's result on, because it may hold what is gone.
    """
    cleanups = {name for name in cleanups if name in dag and _has_begun(look(name))}
    if not cleanups:
        return set()
    ancestors_of = {name: dag.above(name) for name in cleanups}
    undone_nodes = {
        up
        for ancestors in ancestors_of.values()
        for up in ancestors
        if dag.entries[up].spec.effects and _has_result(look(up))
    }
    starting_nodes = {name for name in starting_nodes if name in dag}
    # Blocked nodes below the starting ones will now get to run too.
    starting_nodes |= {name for name in dag.below(*starting_nodes) if is_blocked(look(name))}
    repeated_nodes, todo = set[str](), sorted(starting_nodes)
    while todo:
        node = todo.pop()
        ancestors, upstreams = dag.above(node), dag.dependencies(node)
        # The ancestors whose effects were undone by a clean-up that is not itself above this node.
        undone_ancestors = {
            up for name in cleanups - ancestors - {node} for up in undone_nodes & ancestors & ancestors_of[name]
        }
        # Go up one level: to those ancestors, or to the upstreams that lead to them.
        needed_nodes = undone_ancestors & upstreams
        needed_nodes |= {
            up for up in upstreams if _has_result(look(up)) and dag.above(up) & (undone_ancestors - upstreams)
        }
        todo += sorted(needed_nodes - repeated_nodes - starting_nodes)
        repeated_nodes |= needed_nodes
    repeated_nodes |= {name for name in cleanups if ancestors_of[name] & (starting_nodes | repeated_nodes)}
    return repeated_nodes - starting_nodes


def _has_begun(record: NodeRecord | None) -> bool:
    """Return whether a node has begun, or may have: a submitted one starts before its report arrives."""
    if record is None:
        return False
    return record.submitted or _at_work(record) or record.state in (NodeState.SUCCEEDED, NodeState.FAILED)


def _has_result(record: NodeRecord | None) -> bool:
    return record is not None and record.state is NodeState.SUCCEEDED and not is_set_by_hand(record)


def is_blocked(record: NodeRecord | None) -> bool:
    return record is not None and record.state is NodeState.BLOCKED
