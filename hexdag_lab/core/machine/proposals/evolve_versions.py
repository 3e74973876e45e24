"""How a new version changes the state: a part of `evolve`.

A node's *record* is its state in the run. A node is *reopened* if it loses its attempt or its result, and runs again.
Its *fence* is the number of its latest submission to the *pool*, the workers; only reports with that number count. An
*outcome* is a result that the change itself gives to a node: one that a person has set, or that a revert restores.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.changeset import FROM_SCRATCH, Changeset
from hexdag_lab.core.dag.code.source.pieces import changed_pieces
from hexdag_lab.core.dag.code.source.text_nodes import changed_definitions, is_text
from hexdag_lab.core.dag.code_change import changed_names
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.reloads import operations_after
from hexdag_lab.core.dag.subgraphs import remaining
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.cleanup import cleanups_after
from hexdag_lab.core.machine.execution.concurrency import occupy_lanes
from hexdag_lab.core.machine.execution.readiness import current_wave, recount_upstreams, with_downs
from hexdag_lab.core.machine.execution.skipped_inputs import remember_skips
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.runs.inputs import inputs_after, readers
from hexdag_lab.core.runs.items import ItemRecord
from hexdag_lab.core.runs.model_calls import NO_CALLS, CallTotals
from hexdag_lab.core.runs.rank import rank_changes
from hexdag_lab.core.runs.reuse import UNUSED, Reuse, made_again
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState, Outcome, is_set_by_hand
from hexdag_lab.core.runs.value import ValueRef


def version_committed(state: RunState, event: ev.VersionCommitted) -> RunState:
    """Return the state with a new version of the graph, and with the nodes and the scheduler adapted to it."""
    change = event.changeset
    state = _with_applied_change(state, event)
    dag = state.dag.apply(change).numbered(event.version)
    reopened_nodes = set(event.restarted) | set(event.rerun)

    records = _NodeRecords(state, dag, event)
    records.remove_nodes()
    records.add_nodes()
    records.reopen(reopened_nodes)
    records.clear_failures_of_changed_nodes(reopened_nodes)
    records.restart_maps_with_new_notes()
    records.set_outcomes()
    records.mark_stale(_reasons_for_staleness(state, dag, event, reopened_nodes))

    before = state
    state = records.written_to(_with_version(state, dag, event))
    state = state._replace(
        unstored=_results_still_to_store(state, (*change.removed, *reopened_nodes, *change.results)),
        operations=operations_after(state.operations, change.reloads),  # a reload also renews the catalog's code
        cleanups=cleanups_after(state, change),
        ending=None,  # a run that was about to end goes on
    )
    state = _update_scheduler(state, event, reopened_nodes)
    if not event.tracks_inputs:
        return state
    edited_nodes = (*change.changed, *(down for _, down in change.edges))
    return remember_skips(before, state, edited_nodes, renewed={*reopened_nodes, *change.results})


class _NodeRecords:
    """A working copy of a run's node records, to which a new version is applied step by step.

    Each step keeps the counts of submitted and of unsettled nodes in line. `gone` has the records of removed nodes.
    """

    def __init__(self, state: RunState, new_dag: Dag, event: ev.VersionCommitted) -> None:
        self.old_state, self.dag, self.event = state, new_dag, event
        self.nodes, self.gone = state.nodes, state.gone
        self.submitted_count, self.unsettled_count = state.outstanding, state.left

    def remove_nodes(self) -> None:
        """Cancel the nodes that the change removes, and move their records to `gone`."""
        why = f"removed by {self.event.by}"
        for name in self.event.changeset.removed:
            record = self.nodes[name]
            self.submitted_count -= record.submitted
            self.unsettled_count -= record.state not in SETTLED
            self.gone = self.gone.set(name, record._replace(state=NodeState.CANCELLED, submitted=False, why=why))
            self.nodes = self.nodes.delete(name)

    def add_nodes(self) -> None:
        """Create the records of the nodes that the change adds."""
        for name in self.event.changeset.added:
            # If a removed node had this name, the new node continues its fence and its counts of executions (`begun`,
            # `earlier`). Otherwise, a late report of the removed node could count for the new one. Any other node
            # starts at the run's fence, the number from which the run counts the submissions of each node.
            prior = self.gone.get(name) or NodeRecord(fence=self.old_state.fence)
            record = NodeRecord(version=self.event.version, fence=prior.fence, begun=prior.begun, earlier=prior.earlier)
            self.nodes = self.nodes.set(name, record)
            self.unsettled_count += 1
            if name in self.gone:
                self.gone = self.gone.delete(name)

    def reopen(self, reopened_nodes: set[str]) -> None:
        """Make these nodes wait again, without their attempts and results."""
        for name in sorted(reopened_nodes):
            record = self.nodes[name]
            self.submitted_count -= record.submitted
            self.unsettled_count += record.state in SETTLED
            # In a plain rerun, somebody asks for the same code on the same inputs again. The cache must not answer it.
            is_requested = name in self.event.changeset.results  # where None means "run it again"
            is_plain_rerun = is_requested and not self._has_new_code_or_inputs(name, reopened_nodes)
            # `untried` forgets earlier failures. `reuse` tells the cache how the last result was made, and `items` has
            # the items that a map need not run again.
            new_record = untried(record)._replace(
                state=NodeState.WAITING, submitted=False, result=None, place="", saved=None, waits_for="",
                decision=None, failure=None, was_skipped=False,
                why=_why_reopened(name, self.event),
                reuse=made_again(record.reuse) if is_plain_rerun else Reuse(made=record.reuse.made),
                items=_items_kept(name, record, self.event, is_asked=is_plain_rerun),
                had_result=record.had_result or record.state is NodeState.SUCCEEDED,
                reruns=record.reruns + is_plain_rerun,
            )  # fmt: skip
            self.nodes = self.nodes.set(name, new_record)

    def _has_new_code_or_inputs(self, name: str, reopened_nodes: set[str]) -> bool:
        return bool(self.nodes[name].why_stale or self.dag.dependencies(name) & reopened_nodes)

    def clear_failures_of_changed_nodes(self, reopened_nodes: set[str]) -> None:
        """Forget the failed attempts of changed nodes that wait to run, since those attempts had the old definition."""
        for name in self.event.changeset.changed:
            record = self.nodes[name]
            if name not in reopened_nodes and record.state in (NodeState.WAITING, NodeState.READY, NodeState.BLOCKED):
                # A map retries its failed items (`reopened`). It may get other items, so reset its count (`uncounted`).
                items = record.items.reopened().uncounted()
                self.nodes = self.nodes.set(name, untried(record)._replace(items=items))

    def restart_maps_with_new_notes(self) -> None:
        """Make an unfinished map repeat all its items if the change adds or takes back a person's note to the map."""
        for name in self.event.changeset.notes:
            is_map = name in self.dag and self.dag.nodes[name].each is not None
            if is_map and self.nodes[name].state not in SETTLED:
                record = self.nodes[name]
                self.nodes = self.nodes.set(name, record._replace(items=record.items.forgotten()))

    def set_outcomes(self) -> None:
        """Give nodes the results that a person has set, or that a revert restores."""
        for name, outcome in self.event.changeset.results.items():
            if outcome is None:  # a request to run again, which `reopen` has handled
                continue
            record = self.nodes[name]
            self.submitted_count -= record.submitted
            self.unsettled_count -= record.state not in SETTLED
            # A restored result comes with the map items and the model calls of the version that it is taken from.
            items = _items_of_outcome(self.old_state, name, outcome)
            record = record._replace(items=items, calls=_calls_of_outcome(self.old_state, name, outcome))
            may_fail = self.dag.entries[name].spec.may_fail
            self.nodes = self.nodes.set(name, _with_outcome(record, outcome, self.event.version, may_fail))

    def mark_stale(self, reasons: Mapping[str, str]) -> None:
        """Record why nodes are stale, if they have a result or are computing one."""
        for name, why in reasons.items():
            record = self.nodes[name]
            if record.is_under_way or record.state is NodeState.SUCCEEDED:
                self.nodes = self.nodes.set(name, record._replace(stale=why))

    def written_to(self, state: RunState) -> RunState:
        return state._replace(
            nodes=self.nodes, gone=self.gone, outstanding=self.submitted_count, left=self.unsettled_count
        )


def _with_version(state: RunState, dag: Dag, event: ev.VersionCommitted) -> RunState:
    """Return the state with `dag` as its graph and its latest version."""
    # The previous version keeps its nodes' records, so that a revert can restore their results.
    previous_version = state.versions[-1]._replace(nodes=state.nodes)
    inputs = inputs_after(state.inputs, event.changeset)
    version = Version(
        event.version,
        dag,
        event.by,
        event.reason,
        event.proposal,
        event.at,
        inputs=inputs,
        scored=event.scored,  # whether the run's objective will show which voters were right
        from_cells=_is_from_cells(state, event),
        reloads=event.changeset.reloads,
        subgraphs=remaining(previous_version.subgraphs.updated(event.changeset.subgraphs), dag),  # minus removed nodes
    )
    return state._replace(dag=dag, inputs=inputs, versions=(*state.versions[:-1], previous_version, version))


def _update_scheduler(state: RunState, event: ev.VersionCommitted, reopened_nodes: set[str]) -> RunState:
    """Return the state in which the scheduler's ready nodes and counts fit the new graph."""
    dag, change = state.dag, event.changeset
    # A node's rank is the length of the longest chain below it. Nodes of a higher rank are submitted first.
    new_ranks = rank_changes(state.ranks, dag, {up for up, _ in change.edges}.union(change.nodes))
    state = state._replace(ranks=state.ranks.update(new_ranks))
    # A scheduled retry belongs to an attempt that no longer counts.
    state = _without_retries(state, {*change.removed, *change.changed, *reopened_nodes})

    # Work out again which nodes are ready, among those that the change affects and their direct dependents.
    rewired_nodes = {down for _, down in change.edges}
    nodes_to_recount = {name for name in (*change.nodes, *rewired_nodes, *new_ranks) if name in dag}
    nodes_to_recount.update(reopened_nodes, change.results)
    if state.schedule == "waves":  # ready nodes are ordered by wave, and any node may be in another wave now
        nodes_to_recount = set(dag.entries)
    state = recount_upstreams(state, with_downs(dag, nodes_to_recount), unblocks=event.unblocks)

    # A lane is a group of nodes with one limit on concurrency. A changed node in the pool may be in another lane now.
    state = occupy_lanes(state, [name for name in change.changed if state.nodes[name].submitted])
    if not state.wave:
        return state
    # `state.wave` counts the finished waves. The count goes down if the change has put work into one of those waves.
    first_unfinished_wave = current_wave(state._replace(wave=0))  # search from the first wave
    return state._replace(wave=min(state.wave, first_unfinished_wave))


def _with_applied_change(state: RunState, event: ev.VersionCommitted) -> RunState:
    """Return the state in which the version's proposal has only the nodes and edges that were really changed.

    Another proposal may have added some of them first. The change that was voted on remains in `Proposal.first`.
    """
    proposal = state.proposals.get(event.proposal)
    if proposal is None:  # a trial simulates a version, and its change need not belong to a proposal
        return state
    voted_change = proposal.changeset
    # A rebase drops the parts that the graph has already, so equal sizes mean that it has dropped none.
    if (len(voted_change.nodes), len(voted_change.edges)) == (len(event.changeset.nodes), len(event.changeset.edges)):
        return state
    proposal = replace(proposal, changeset=event.changeset, first=proposal.first or voted_change)
    return state._replace(proposals=state.proposals.set(proposal.id, proposal))


def _items_kept(name: str, record: NodeRecord, event: ev.VersionCommitted, *, is_asked: bool) -> ItemRecord:
    """What a map that runs again keeps of its items. `is_asked`: for its own sake, and not for new code or inputs."""
    handling = event.changeset.handling.get(name) if name in event.changeset.results else None
    if handling is not None and handling.items and not record.changed_file:
        remaining_items = record.items.without([item.content for item in handling.items])
        return remaining_items if is_asked else remaining_items.uncounted()
    is_rerun = handling is not None and (handling == FROM_SCRATCH or handling.actions)
    is_complete = record.state is NodeState.SUCCEEDED and not record.items.rescued
    if is_rerun or record.changed_file or (is_asked and is_complete):
        return record.items.forgotten()
    if is_asked:
        return record.items.reopened()
    return record.items.reopened().uncounted()


def _items_of_outcome(state: RunState, name: str, outcome: Outcome) -> ItemRecord:
    """The items of a node that gets its result from an earlier version, or from a person."""
    current_record = state.nodes.get(name) or NodeRecord()
    if not outcome.version:
        return current_record.items.reopened().uncounted()
    earlier_record = state.versions[outcome.version - 1].nodes.get(name) or current_record
    return earlier_record.items._replace(started=current_record.items.started)


def _calls_of_outcome(state: RunState, name: str, outcome: Outcome) -> CallTotals:
    then = state.versions[outcome.version - 1].nodes.get(name) if outcome.version else None
    return NO_CALLS if then is None else then.calls


def _results_still_to_store(state: RunState, replaced_nodes: Iterable[str]) -> tuple[tuple[str, int, int], ...]:
    """Return `state.unstored`, plus (node, fence, bytes) for each newly replaced result that only a worker has.

    Such a result is still on its way to the store, and a revert to the previous version will need it.
    """
    previous_version = state.versions[-2]
    pending_results = list(state.unstored)
    for name in replaced_nodes:
        record = previous_version.nodes.get(name)
        if record is None or record.state is not NodeState.SUCCEEDED or record.result is None:
            continue
        is_durable = previous_version.dag.entries[name].spec.durable is not False  # else it is never stored
        if is_durable and record.result.where == "pool":
            pending_results.append((name, record.fence, record.result.size))
    return tuple(dict.fromkeys(pending_results))  # without duplicates


def _with_outcome(record: NodeRecord, outcome: Outcome, version: int, optional: bool) -> NodeRecord:
    """The record of a node that gets its result from a change, or its outcome from an earlier version."""
    failed, skipped = outcome.state is NodeState.FAILED, outcome.state is NodeState.SKIPPED
    return untried(record)._replace(
        state=outcome.state, submitted=False, result=outcome.result, seconds=outcome.seconds, why=outcome.why,
        failure=outcome.failure, code=outcome.code, stale=outcome.stale, set_by=outcome.by, version=version,
        preview=outcome.preview, reuse=UNUSED, saved=None, waits_for="", place="", excused=failed and optional,
        declined=skipped, files=outcome.files, changed_file=outcome.changed_file, output=outcome.output,
        was_skipped=False,
    )  # fmt: skip


def _is_from_cells(state: RunState, event: ev.VersionCommitted) -> bool:
    proposal, seat = state.proposals.get(event.proposal), state.seats.get(event.by)
    return proposal is not None and bool(proposal.follows) and seat is not None and seat.human


def _reasons_for_staleness(state: RunState, dag: Dag, event: ev.VersionCommitted, reopened: set[str]) -> dict[str, str]:
    """Return node -> reason, for the nodes whose results become stale with the new graph `dag`.

    If a node has several reasons, the one that is found last counts.
    """
    change = event.changeset
    reasons: dict[str, str] = {}
    renewed_nodes = {*reopened, *change.results}  # they run again, or get a result from the change
    for name in sorted(renewed_nodes):
        reasons |= _stale_dependents(state, dag, name, change.results.get(name))
    if event.tracks_inputs:
        reasons |= _readers_of_removed_nodes(state, dag, change)
    for name in sorted({down for up, down in change.edges if up in dag and down in dag}):
        reasons[name] = f"its inputs were changed in v{event.version}"
    # A decision reopens the answers whose options it changes. The others only record it.
    for name in change.changed if change.intent.choice is None else ():
        if change.nodes[name].old != change.nodes[name].after:  # its digests before and after
            reasons[name] = _describe_edit(state, dag.entries[name].spec, event.version)
    for name, input_name in readers(dag, state.inputs, change).items():
        reasons[name] = f"the input {input_name} changed"
    # A renewed node is not stale, unless its restored result has become outdated during the vote.
    reasons = {name: why for name, why in reasons.items() if name not in renewed_nodes}
    return reasons | dict.fromkeys(event.outdated, "it has other inputs than when its restored result was made")


def _readers_of_removed_nodes(state: RunState, dag: Dag, change: Changeset) -> dict[str, str]:
    """Return node -> reason, for the nodes that have received the value of a node which the change removes."""
    reasons = {}
    for (up, down), edge in sorted(change.edges.items()):
        if up in dag or down not in dag or edge.old is None or edge.old.param is None:  # None: it only orders them
            continue
        upstream = state.nodes[up]
        had_value = not upstream.void and not upstream.was_skipped
        if had_value and not is_set_by_hand(state.nodes[down]):
            reasons[down] = f"its input {up} was removed"
    return reasons


def _stale_dependents(state: RunState, dag: Dag, name: str, outcome: Outcome | None) -> dict[str, str]:
    """Return dependent -> reason, for a node that gets `outcome` as its result, or runs again if that is None."""
    dependents = sorted(dag.dependents(name))
    if outcome is None:
        return dict.fromkeys(dependents, f"its input {name} ran again")
    if not outcome.version:  # only a restored result has the version that it comes from
        return dict.fromkeys(dependents, f"its input {name} was set by {outcome.by}")
    if _result(state.nodes, name) == outcome.result:
        return {}
    # A dependent fits the restored result if it still has its own result of that version, and was not stale then.
    earlier_records = state.versions[outcome.version - 1].nodes
    reasons = {}
    for down in dependents:
        was_stale = down in earlier_records and earlier_records[down].stale
        if was_stale or _result(state.nodes, down) != _result(earlier_records, down):
            reasons[down] = f"its input {name} is back at v{outcome.version}"
    return reasons


def _result(nodes: Mapping[str, NodeRecord], name: str) -> ValueRef | None:
    return nodes[name].result if name in nodes else None


def _describe_edit(state: RunState, new: NodeSpec, version: int) -> str:
    """Name the helpers and constants that differ from the code of a node's result, if the node itself is the same."""
    made_with = state.nodes[new.name].code
    specs = [entry.spec for old in reversed(state.versions) if (entry := old.dag.entries.get(new.name))]
    first = next((place for place, spec in enumerate(specs) if spec.code.digest.hex() == made_with), 0)
    old, names = specs[first], tuple[str, ...]()
    if is_text(new):  # its helpers are named by the function that it replaced
        names = next(filter(None, (changed_names(spec.code, new.code) for spec in specs[first:])), ())
        names = names or changed_definitions(old, new)
    elif is_text(old) or old.params.keys() - new.params.keys():  # its text or values were pulled into the file
        names = changed_pieces(old, new)
    elif (old.code.own, old.data) == (new.code.own, new.data):
        names = changed_names(old.code, new.code)
    elif not old.code.known:  # a node has proposed it, and a worker's digests cannot be compared with the notebook's
        names = changed_pieces(old, new)
    return f"{first_few(names, 3)} changed" if names else f"it was changed in v{version}"


def untried(record: NodeRecord) -> NodeRecord:
    """Return a node's record without its failures and its backoff, because a new definition starts afresh."""
    return record._replace(
        failures=0, lost=0, due=None, sees=0, decisions=FrozenDict(), declined=False, excused=False, rescue=None
    )  # fmt: skip


def _why_reopened(name: str, event: ev.VersionCommitted) -> str:
    verb = "re-run" if name in event.rerun else "restarted"
    if name in event.changeset.noted:
        return f"{verb}: a note came in v{event.version}"
    if name in event.changeset.unnoted:
        return f"{verb}: a note was removed in v{event.version}"
    if name in event.changeset.results and name not in event.changeset.nodes:
        return f"{verb}: asked for in v{event.version}"
    return f"{verb}: changed in v{event.version}" if name in event.changeset.nodes else f"{verb}: an upstream changed"


def _without_retries(state: RunState, names: set[str]) -> RunState:
    """Drops the scheduled retries of `names`, and the early results of nodes that are no longer in the pool."""
    return state._replace(
        dues=state.dues.without(names),
        held=FrozenDict({name: item for name, item in state.held.items() if _in_pool(state, name)}),
    )


def _in_pool(state: RunState, name: str) -> bool:
    return name in state.nodes and state.nodes[name].submitted
