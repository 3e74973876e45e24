"""How a new version changes the state: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.dag.changeset import FROM_SCRATCH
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
from hexdag_lab.core.machine.execution.readiness import current_wave, recounted, with_downs
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.runs.inputs import inputs_after, readers
from hexdag_lab.core.runs.items import ItemRecord
from hexdag_lab.core.runs.model_calls import NO_CALLS, CallTotals
from hexdag_lab.core.runs.rank import rank_changes
from hexdag_lab.core.runs.reuse import UNUSED, Reuse, made_again
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState, Outcome
from hexdag_lab.core.runs.value import ValueRef


def version_committed(state: RunState, event: ev.VersionCommitted) -> RunState:
    """Return the state with a new version of the graph.

    First the records of the nodes follow the change, then the version is added, and last the scheduler's queue is
    brought up to date.
    """
    state = _with_applied_change(state, event)
    dag = state.dag.apply(event.changeset).numbered(event.version)
    nodes, gone, outstanding = state.nodes, state.gone, state.outstanding
    unsettled_count = state.left + len(event.changeset.added)
    for name in event.changeset.removed:
        record = nodes[name]
        outstanding -= record.submitted
        unsettled_count -= record.state not in SETTLED
        gone = gone.set(name, record._replace(state=NodeState.CANCELLED, submitted=False, why=f"removed by {event.by}"))
        nodes = nodes.delete(name)
    for name in event.changeset.added:
        # A name that comes back keeps its fence, the number of its latest submission. Fences may only rise, or a late
        # report about the removed node could count for the new one.
        earlier_record = state.gone.get(name) or NodeRecord(fence=state.fence)
        new_record = NodeRecord(
            version=event.version,
            fence=earlier_record.fence,
            begun=earlier_record.begun,
            earlier=earlier_record.earlier,
        )
        nodes = nodes.set(name, new_record)
        gone = gone.delete(name) if name in gone else gone
    # Nodes that restart or run again lose their attempt and their result.
    reopened_nodes = set(event.restarted) | set(event.rerun)
    for name in sorted(reopened_nodes):
        record = nodes[name]
        outstanding -= record.submitted
        unsettled_count += record.state in SETTLED
        new_record = untried(record)._replace(
            state=NodeState.WAITING, submitted=False, result=None, why=_why(name, event)
        )
        # A node that somebody asks to run again, with the same code and inputs, must not get its cached result back.
        is_rerun_on_request = (
            name in event.changeset.results and not record.why_stale and not dag.dependencies(name) & reopened_nodes
        )
        new_record = new_record._replace(
            reuse=made_again(record.reuse) if is_rerun_on_request else Reuse(made=record.reuse.made), place=""
        )
        new_record = new_record._replace(items=_items_kept(name, record, event, is_asked=is_rerun_on_request))
        new_record = new_record._replace(had_result=record.had_result or record.state is NodeState.SUCCEEDED)
        nodes = nodes.set(name, new_record._replace(saved=None, waits_for="", decision=None, failure=None))
    # A changed node that has not begun only forgets its failures.
    for name in event.changeset.changed:
        if name not in reopened_nodes and nodes[name].state in (NodeState.WAITING, NodeState.READY, NodeState.BLOCKED):
            nodes = nodes.set(name, untried(nodes[name])._replace(items=nodes[name].items.reopened().uncounted()))
    # An unfinished map whose notes change forgets its finished items.
    for name in event.changeset.notes:
        if name in dag and dag.nodes[name].each is not None and nodes[name].state not in SETTLED:
            nodes = nodes.set(name, nodes[name]._replace(items=nodes[name].items.forgotten()))
    # Results that a person has set, or that a revert restores.
    for name, outcome in event.changeset.results.items():
        if outcome is not None:
            record = nodes[name]
            outstanding -= record.submitted
            unsettled_count -= record.state not in SETTLED
            record = record._replace(
                items=_items_of_outcome(state, name, outcome), calls=_calls_of_outcome(state, name, outcome)
            )
            nodes = nodes.set(name, _with_outcome(record, outcome, event.version, dag.entries[name].spec.may_fail))
    for name, why in _made_stale(state, dag, event, reopened_nodes).items():
        if nodes[name].is_under_way or nodes[name].state is NodeState.SUCCEEDED:
            nodes = nodes.set(name, nodes[name]._replace(stale=why))
    inputs = inputs_after(state.inputs, event.changeset)
    version = Version(
        event.version,
        dag,
        event.by,
        event.reason,
        event.proposal,
        event.at,
        inputs=inputs,
        scored=event.scored,
        from_cells=_is_from_cells(state, event),
        reloads=event.changeset.reloads,
        subgraphs=remaining(state.versions[-1].subgraphs.updated(event.changeset.subgraphs), dag),
    )
    # The previous version keeps its nodes' records, so that a revert can restore their results.
    versions = (*state.versions[:-1], state.versions[-1]._replace(nodes=state.nodes), version)
    state = state._replace(
        dag=dag, nodes=nodes, gone=gone, outstanding=outstanding, left=unsettled_count, versions=versions
    )
    replaced_nodes = [
        name
        for name in (*event.changeset.removed, *reopened_nodes, *event.changeset.results)
        if name in versions[-2].nodes
    ]
    state = state._replace(unstored=_unstored(state, replaced_nodes), inputs=inputs)
    state = state._replace(operations=operations_after(state.operations, event.changeset.reloads))
    state = state._replace(cleanups=cleanups_after(state, event.changeset), ending=None)
    # Count the missing inputs again wherever the change may have altered them.
    nodes_to_recount = (
        {name for name in event.changeset.nodes if name in dag} | reopened_nodes | set(event.changeset.results)
    )
    nodes_to_recount |= {down for _, down in event.changeset.edges if down in dag}
    # A node's rank is the length of the longest chain below it. Nodes of a higher rank are submitted first.
    new_ranks = rank_changes(state.ranks, dag, {up for up, _ in event.changeset.edges}.union(event.changeset.nodes))
    state = state._replace(ranks=state.ranks.update(new_ranks))
    nodes_to_recount |= {name for name in new_ranks if name in dag}  # they have another place in the queue
    if state.schedule == "waves":
        nodes_to_recount = set(dag.entries)  # the frontier is in the order of waves, and any of them may have moved
    # Drop the scheduled retries of the old definitions.
    state = _forgotten(state, {*event.changeset.removed, *event.changeset.changed, *reopened_nodes})
    state = recounted(state, with_downs(dag, nodes_to_recount))
    # A changed node that stays in the pool may now count against another limit on concurrency.
    state = occupy_lanes(state, [name for name in event.changeset.changed if state.nodes[name].submitted])
    # The change may have put work into a wave that was done, so the count of finished waves may go back.
    return state._replace(wave=min(state.wave, current_wave(state._replace(wave=0)))) if state.wave else state


def _with_applied_change(state: RunState, event: ev.VersionCommitted) -> RunState:
    """Return the state in which the version's proposal has only the nodes and edges that were really changed.

    Another proposal may have added some of them first. The change that was voted on remains in `Proposal.first`.
    """
    proposal = state.proposals.get(event.proposal)
    if proposal is None:
        return state
    voted_change = proposal.changeset
    # The sizes tell whether the rebase has dropped any part.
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


def _unstored(state: RunState, replaced_nodes: list[str]) -> tuple[tuple[str, int, int], ...]:
    """Return (node, fence, bytes) for each replaced result that is still on its way to the blob store.

    The results of `replaced_nodes` that only the pool has are added to those that the state already lists.
    """
    previous_version, pending_results = state.versions[-2], dict.fromkeys(state.unstored)
    for name in replaced_nodes:
        record, is_durable = previous_version.nodes[name], previous_version.dag.entries[name].spec.durable is not False
        if (
            is_durable
            and record.state is NodeState.SUCCEEDED
            and record.result is not None
            and record.result.where == "pool"
        ):
            pending_results[name, record.fence, record.result.size] = None
    return tuple(pending_results)


def _with_outcome(record: NodeRecord, outcome: Outcome, version: int, optional: bool) -> NodeRecord:
    """The record of a node that gets its result from a change, or its outcome from an earlier version."""
    failed, skipped = outcome.state is NodeState.FAILED, outcome.state is NodeState.SKIPPED
    return untried(record)._replace(
        state=outcome.state, submitted=False, result=outcome.result, seconds=outcome.seconds, why=outcome.why,
        failure=outcome.failure, code=outcome.code, stale=outcome.stale, set_by=outcome.by, version=version,
        preview=outcome.preview, reuse=UNUSED, saved=None, waits_for="", place="", excused=failed and optional,
        declined=skipped, files=outcome.files, changed_file=outcome.changed_file, output=outcome.output,
    )  # fmt: skip


def _is_from_cells(state: RunState, event: ev.VersionCommitted) -> bool:
    proposal, seat = state.proposals.get(event.proposal), state.seats.get(event.by)
    return proposal is not None and bool(proposal.follows) and seat is not None and seat.human


def _made_stale(state: RunState, dag: Dag, event: ev.VersionCommitted, reopened: set[str]) -> dict[str, str]:
    """Return node -> reason, for the nodes whose results a new version makes older than their code or inputs.

    Nodes that run again, or that get a result from the change, are left out. A later reason replaces an earlier one.
    """
    change, reasons = event.changeset, dict[str, str]()
    for name in sorted({*reopened, *change.results}):
        outcome, dependents = change.results.get(name), sorted(dag.dependents(name))
        # Without an outcome the node runs again. An outcome was set by hand, or restored from its `version`.
        if outcome is None or not outcome.version:
            verb = "ran again" if outcome is None else f"was set by {outcome.by}"
            reasons |= dict.fromkeys(dependents, f"its input {name} {verb}")
        elif _result(state.nodes, name) != outcome.result:
            # A restored result outdates the dependents that do not have their result of that version.
            earlier_records = state.versions[outcome.version - 1].nodes
            mismatched_nodes = [
                down
                for down in dependents
                if _result(state.nodes, down) != _result(earlier_records, down)
                or (down in earlier_records and earlier_records[down].stale)
            ]
            reasons |= dict.fromkeys(mismatched_nodes, f"its input {name} is back at v{outcome.version}")
    rewired_nodes = sorted({down for up, down in change.edges if up in dag and down in dag})
    reasons |= dict.fromkeys(rewired_nodes, f"its inputs were changed in v{event.version}")
    changed_nodes = [name for name in change.changed if change.nodes[name].old != change.nodes[name].after]
    reasons |= {name: _cause(state, dag.entries[name].spec, event.version) for name in changed_nodes}
    reasons |= {name: f"the input {key} changed" for name, key in readers(dag, state.inputs, change).items()}
    reasons = {name: why for name, why in reasons.items() if name not in reopened and name not in change.results}
    return reasons | dict.fromkeys(event.outdated, "it has other inputs than when its restored result was made")


def _result(nodes: Mapping[str, NodeRecord], name: str) -> ValueRef | None:
    return nodes[name].result if name in nodes else None


def _cause(state: RunState, new: NodeSpec, version: int) -> str:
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


def _why(name: str, event: ev.VersionCommitted) -> str:
    verb = "re-run" if name in event.rerun else "restarted"
    if name in event.changeset.noted:
        return f"{verb}: a note came in v{event.version}"
    if name in event.changeset.results and name not in event.changeset.nodes:
        return f"{verb}: asked for in v{event.version}"
    return f"{verb}: changed in v{event.version}" if name in event.changeset.nodes else f"{verb}: an upstream changed"


def _forgotten(state: RunState, names: set[str]) -> RunState:
    """Drops the scheduled retries of `names`, and the early results of nodes that are no longer in the pool."""
    return state._replace(
        dues=state.dues.without(names),
        held=FrozenDict({name: item for name, item in state.held.items() if _in_pool(state, name)}),
    )


def _in_pool(state: RunState, name: str) -> bool:
    return name in state.nodes and state.nodes[name].submitted
