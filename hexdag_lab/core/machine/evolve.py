"""`evolve(state, event) -> state`: how each event changes the state. Nothing is decided here, and nothing can fail.

An *evolver* is the function for one type of event. A node is *submitted* when it is handed to the pool of workers. Each
submission has a higher number, its *fence*, by which reports about older submissions are recognised. A node's `unmet`
counts its unfinished upstreams, and `unsent` those of them that are not even submitted: see `execution/readiness`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from functools import cache
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.lazy_modules import first_entry
from hexdag_lab.core.dag.reloads import operations_after
from hexdag_lab.core.proposals.turn import Discussion
from hexdag_lab.core.runs.attempt_kind import fence_for_trial
from hexdag_lab.core.runs.budget import begin_day, budget_of
from hexdag_lab.core.runs.inputs import LOGIN
from hexdag_lab.core.runs.question import Question
from hexdag_lab.core.runs.rank import ranked
from hexdag_lab.core.runs.reuse import UNUSED
from hexdag_lab.core.runs.run import SETTLED, NodeRecord, NodeState, RunStatus, Trial, Tried
from hexdag_lab.core.votes.policies.tool_vote import ToolVote

from . import events as ev
from . import evolve_rules, hiding
from .budget.item_costs import expected_cost
from .budget.limits import charge, update_clock
from .case_tests import evolve_tests
from .discussion.evolve_turns import TURNS
from .execution.cleanup import cleanups_in, run_ending, update_cleanup_nodes, without_rest
from .execution.concurrency import dequeue, enqueue
from .execution.evolve_execution import (
    items_reported,
    lease_awaited,
    lease_held,
    leases_claimed,
    node_checkpointed,
    node_moved,
    node_moving,
    shard_changed,
    with_preview,
    without_ended_claims,
    without_ended_moves,
)
from .execution.holds import HOLDS, enqueue_freed_nodes, with_new_time
from .execution.pruning import results_pruned
from .execution.readiness import lacks, non_cleanup_dependents, recount_upstreams, with_downs
from .execution.replaced_agents import runner_of
from .execution.skipped_inputs import outdate_dependents
from .model_calls.evolve_calls import CALL_FOLLOW_UPS, CALLS
from .model_calls.ledger import CallLedger
from .notes.evolve_notes import NOTE_FOLLOW_UPS, NOTES
from .proposals import evolve_proposals, evolve_versions
from .proposals.evolve_agents import AGENTS, seated
from .proposals.tool_ledger import ToolLedger, accounts_of
from .queues import evolve_polls, evolve_queue, evolve_watches
from .queues.state import QueueState
from .queues.table import is_source
from .reuse.evolve_reuse import (
    node_kept,
    node_reused,
    results_missed,
    results_sought,
    with_attempt_recipe,
    with_result_recipe,
)
from .state import NO_RULES, Rulebook, RunState, Version
from .steps import evolve_cases, evolve_repeats
from .steps.evolve_restarts import RESTARTS
from .steps.evolve_steps import STEPS, without_ended_waits
from .steps.record import StepRecord
from .studies import evolve_studies
from .trials import evolve_readings, evolve_record
from .trials.record import WHOLE_PROPOSAL, TrialRecord

REMEMBERED = 4  #: earlier submissions of a node whose executions may still be reported


def evolve(state: RunState, event: ev.AnyEvent) -> RunState:
    """Return the state after an event.

    The event's own evolver runs first. Then each feature updates its part of the state, if the event concerns it.
    """
    kind: type = type(event)
    new_state = _evolver_of(kind)(state, event)
    for follow_ups in _FOLLOW_UPS:  # a table each for model calls, restarts and notes
        if kind in follow_ups:
            new_state = follow_ups[kind](state, new_state, event)
    if kind in _FOR_RULES and (new_state.rulebook != NO_RULES or new_state.has_analyst):
        new_state = evolve_rules.RULE_FOLLOW_UPS[kind](state, new_state, event)
    if kind in _WITH_RESULTS and (kind is ev.VersionCommitted or new_state.hides_result(event.node or "")):
        new_state = hiding.follow_results(state, new_state)
    if new_state.queue is not None:
        new_state = _follow_up_queue(state, new_state, event)
    new_state = _follow_up_scheduling(state, new_state, event)
    # A time budget's clock runs only while attempts are in the pool, so that it does not count while people think.
    is_working = new_state.at_work > 0 and new_state.status is RunStatus.RUNNING
    is_clock_running = new_state.since is not None
    if is_working != is_clock_running:
        running_since = event.at if is_working else None
        new_state = update_clock(new_state, stopped=event.at, since=running_since)  # None leaves the clock stopped
    # The run cannot rest before the agents' `on_event` hooks have handled the last event that they get.
    last_for_agents = event.seq if is_hooked(new_state, event) else state.hookable
    # A proposal's estimate may be outdated by an event that tells how long nodes take, or how often they fail.
    last_measurement = event.at if kind in _MEASURING else state.measured
    return new_state._replace(seq=event.seq, at=event.at, hookable=last_for_agents, measured=last_measurement)


def _follow_up_queue(old_state: RunState, state: RunState, event: ev.AnyEvent) -> RunState:
    """Return `state` with a queue's records of cases, watched changes and polls brought up to date."""
    kind: type = type(event)
    if old_state.queue is not None:
        for follow_ups in (evolve_queue.QUEUE_FOLLOW_UPS, evolve_watches.WATCH_FOLLOW_UPS):
            if kind in follow_ups:
                state = follow_ups[kind](old_state, state, event)
    # A poll is a run of the source node, so the polls depend on that node and on the queue's terms.
    if state.nodes is not old_state.nodes or kind is ev.QueueTermsSet:
        state = evolve_polls.follow_source(state, event.at)
    return state


def _follow_up_scheduling(old_state: RunState, state: RunState, event: ev.AnyEvent) -> RunState:
    """Return `state` after cleaning up behind ended attempts, and queueing the nodes that need not wait any longer."""
    # Two sets list the nodes that wait for a person or for money: `parked` nodes keep their attempt, and `given_up`
    # nodes have none. A wait can only have ended if the event has changed some node's record.
    has_waits = state.steps.parked or state.steps.given_up
    if has_waits and state.nodes is not old_state.nodes:
        state = without_ended_waits(state)
    if state.moves:  # running nodes that are to move to another worker
        state = without_ended_moves(state)
    if state.claims:  # the locks that nodes with `exclusive=` hold or have asked for
        state = without_ended_claims(old_state, state)
    # Queue the nodes that were held back for an agent or for an approved change, and the clean-up nodes that are due.
    if old_state.holds or old_state.unapplied:
        state = enqueue_freed_nodes(old_state, state, event)
    if state.cleanups:
        state = update_cleanup_nodes(state)
    return state


def is_hooked(state: RunState, event: ev.AnyEvent) -> bool:
    """Return whether an event is passed to agents' `on_event` hooks."""
    if type(event) in _UNHOOKED:  # the lab's own bookkeeping
        return False
    # A queue's source node runs for each poll, and an agent would pay a model each time.
    if state.queue is not None and isinstance(event, ev.NodeStarted | ev.NodeSucceeded):
        return not is_source(state, event.node)
    # The events of a vote on a tool's call are left out, because the call has customers' data.
    if not state.tools.opened:  # the run has had no such vote
        return True
    proposal = event.proposal
    if isinstance(proposal, str):  # most events have only the proposal's id
        proposal = state.proposals.get(proposal)
    return proposal is None or proposal.call is None


def replayed(events: Iterable[ev.AnyEvent], state: RunState | None = None) -> RunState:
    """The state after some more events; without a `state`, after a run's first ones."""
    state = state or RunState()
    for event in events:
        state = evolve(state, event)
    return state


# -- the run


def _run_started(state: RunState, event: ev.RunStarted) -> RunState:
    """Builds the first state of a run. Nodes whose results were handed over begin as succeeded."""
    dag = event.dag.numbered(1)
    first = Version(
        1,
        dag,
        event.by,
        "started",
        None,
        event.at,
        inputs=event.inputs,
        reloads=event.reloads,
        subgraphs=event.subgraphs,
    )
    state = RunState(
        run=event.run,
        owner=event.owner,
        policy=event.policy,
        schedule=event.schedule,
        budget=budget_of(event.budget),
        inputs=event.inputs,
        dag=dag,
        trust=event.trust,
        ranks=ranked(dag),
        operations=operations_after(event.operations, event.reloads),
        tools=ToolLedger(ToolVote.of(event.tool_policy, event.policy), accounts=accounts_of(event.tool_credits)),
        versions=(first,),
        slots=state.slots,
        lookahead=state.lookahead,
        capabilities=state.capabilities,
        cleanups=cleanups_in(dag),
        fence=event.fence,
        defined_in=event.defined_in,
        ledger=CallLedger(event.models),
        steps=StepRecord(earlier_actions=event.earlier_actions),
        discussion=Discussion(event.goal, done_when=event.done_when),
        dry_run=event.dry_run,
        queue=None if event.queue is None else QueueState(event.queue, event.fence),
        day=begin_day(budget_of(event.budget), event.at, state.paid),
        awaits_options=event.awaits_options,
        rulebook=NO_RULES if event.rules is None else Rulebook(event.rules.text, event.rules.path, event.is_fork),
    )
    for seat in event.seats:
        state = seated(state, seat, 0)
    records = {}
    for name, entry in dag.entries.items():
        kept = event.done.get(name)
        open_ups = sum(w.up not in event.done for w in entry.wires)
        node = NodeState.SUCCEEDED if kept else NodeState.WAITING if open_ups else NodeState.READY
        why = "taken over from the run it was forked from" if kept else ""
        records[name] = NodeRecord(node, why, event.fence, unmet=open_ups, unsent=open_ups, result=kept)
        if (known := event.known.get(name)) is not None:
            records[name] = records[name]._replace(
                why=known.why if known.by else why, seconds=known.seconds, code=known.code, stale=known.stale,
                set_by=known.by, preview=known.preview, files=known.files, changed_file=known.changed_file,
                output=known.output,
            )  # fmt: skip
    left = sum(record.state not in SETTLED for record in records.values())
    state = state._replace(nodes=type(state.nodes)(records), left=left)
    return enqueue(state, [name for name, record in records.items() if not record.unsent and not record.result])


def _run_attached(state: RunState, event: ev.RunAttached) -> RunState:
    """Everything in the old pool is lost: submitted attempts, and results that were only there."""
    state = _remaking(state, event.again)
    nodes, left = state.nodes, state.left
    for name, record in state.nodes.items():
        if record.reuse.asked:
            record = record._replace(reuse=record.reuse._replace(asked=""))
            nodes = nodes.set(name, record)
        if record.submitted:
            nodes = nodes.set(
                name, record._replace(submitted=False, state=NodeState.READY, why="the controller changed")
            )
        elif name in event.again:
            nodes = nodes.set(name, record._replace(state=NodeState.READY, result=None, why="its result was not kept"))
            left += 1
    hooks = state.hooks.without(event.absent)
    state = update_clock(state, state.at, None)  # the run made no progress in between
    state = state._replace(nodes=nodes, left=left, outstanding=0, frontier=None, lanes=FrozenDict(), hooks=hooks)
    state = state._replace(held=FrozenDict(), claims=FrozenDict(), unstored=())
    state = with_new_time(_cancel_trials(state, "the controller changed"), event.at)  # its agents are called again
    return _reopened(recount_upstreams(state, state.nodes), event.again)


def _results_lost(state: RunState, event: ev.ResultsLost) -> RunState:
    """Those that were replaced before they were stored will not be stored any more."""
    replaced = {item[:2] for item in state.unstored}
    lost = {name: fence for name, fence in event.nodes if (name, fence) not in replaced}
    unstored = tuple(item for item in state.unstored if item[:2] not in event.nodes)
    return state._replace(lost=FrozenDict({**state.lost, **lost}), unstored=unstored)


def _paused(state: RunState, event: ev.RunPaused) -> RunState:
    return state._replace(status=RunStatus.PAUSED, short=event.short)


def _resumed(state: RunState, event: ev.RunResumed | ev.RunWoken) -> RunState:
    return state._replace(status=RunStatus.RUNNING, short=None)


def _options_set(state: RunState, event: ev.OptionsSet) -> RunState:
    tool_policy = ToolVote.of(event.tool_policy, event.policy).policy
    if tool_policy != state.tool_policy:
        state = evolve_proposals.tool_policy_set(state, ev.ToolPolicySet(event.seq, event.at, tool_policy, event.by))
    state = state._replace(
        awaits_options=False,
        policy=event.policy,
        budget=event.budget,
        day=begin_day(event.budget, event.at, state.paid),
        discussion=state.discussion._replace(goal=event.goal, done_when=event.done_when),
    )
    if event.schedule == state.schedule:
        return state
    ready = [name for name, rec in state.nodes.items() if rec.state is NodeState.READY and not rec.submitted]
    return enqueue(state._replace(schedule=event.schedule), ready)  # each schedule has its own order


def _budget_raised(state: RunState, event: ev.BudgetRaised) -> RunState:
    day = state.day
    if day is not None and (increase := state.proposals[event.proposal].raises) is not None and increase.per:
        day = day._replace(cost=day.cost + (increase.cost or 0))
    return state._replace(budget=event.budget, day=day)


def _budget_renewed(state: RunState, event: ev.BudgetRenewed) -> RunState:
    return state._replace(budget=event.budget, day=begin_day(event.budget, event.at, state.paid))


def _finished(state: RunState, event: ev.RunFinished) -> RunState:
    state = _cancel_trials(state, "the run rests")._replace(ending=None, holds=())
    if state.discussion.done_when is not None:
        discussion = state.discussion._replace(rested_at=event.seq, rested_before=state.discussion.rested_at)
        state = state._replace(discussion=discussion)
    if event.status is not RunStatus.CANCELLED:
        return state._replace(status=event.status)
    return without_rest(state._replace(status=event.status), event.by)._replace(frontier=None, lanes=FrozenDict())


def _closed(state: RunState, event: ev.RunClosed) -> RunState:
    return state._replace(finished=True)


def _pool_offered(state: RunState, event: ev.PoolOffered) -> RunState:
    state = state._replace(
        slots=event.slots, lookahead=event.lookahead, capabilities=event.capabilities, regions=event.regions
    )
    return enqueue(state, [name for name, record in state.nodes.items() if not record.submitted and not record.unsent])


# -- attempts


def _submitted(state: RunState, event: ev.AttemptsSubmitted) -> RunState:
    """Return the state with the event's nodes marked as submitted, and taken out of their queues.

    A dependent whose upstreams are now all done or submitted is queued. It can then wait for them in the pool.
    Clean-up nodes are left out, because they do not count their upstreams.
    """
    new_records: dict[str, NodeRecord] = {}
    submitted_upstreams = Counter[str]()  # dependent -> how many of its upstreams this event submits
    for name, fence in event.nodes:
        new_records[name] = _submitted_record(state, name, fence)
        submitted_upstreams.update(non_cleanup_dependents(state, name))
    for dependent, count in submitted_upstreams.items():
        record = new_records.get(dependent) or state.nodes[dependent]
        new_records[dependent] = record._replace(unsent=record.unsent - count)
    freed_nodes = [dependent for dependent in submitted_upstreams if not new_records[dependent].unsent]
    submitted_nodes = [name for name, _ in event.nodes]
    state = dequeue(state, from_frontier=event.taken, from_lanes=event.from_lanes, submitted=submitted_nodes)
    state = state._replace(nodes=state.nodes.update(new_records), outstanding=state.outstanding + len(event.nodes))
    return enqueue(state, freed_nodes)


def _submitted_record(state: RunState, name: str, fence: int) -> NodeRecord:
    """Return a node's record for its new submission `fence`."""
    record, spec = state.nodes[name], state.dag.entries[name].spec
    # Keep the number of starts of the last few submissions, so that a late report of a start is not counted twice.
    earlier_starts: tuple[int, ...] = ()
    if record.fence:  # with a fence of 0, the node was never submitted
        earlier_starts = (*record.earlier, record.begun)[-REMEMBERED:]
        if spec.each is None and record.items.total is not None:  # it was a map, which was edited while it ran
            record = record._replace(items=record.items.uncounted())
    return record._replace(
        submitted=True,
        fence=fence,
        earlier=earlier_starts,
        code=spec.code.digest.hex(),
        runner=runner_of(state, spec.agent),
        reuse=with_attempt_recipe(state, name),  # for the cache: the code and inputs of this attempt
        chained=record.unmet > 0,  # it waits in the pool for an upstream
        saw=record.sees or state.version,  # the version in its `ctx.dag`, which stays the same after a wait
        # What belonged to the last submission is reset.
        due=None, repeats=0, begun=0, movable=False, checkpoints=0, spread=None, stale="", set_by="",
    )  # fmt: skip


def _withdrawn(state: RunState, event: ev.AttemptsWithdrawn) -> RunState:
    nodes = state.nodes
    for name in event.nodes:
        nodes = nodes.set(name, nodes[name]._replace(submitted=False, state=NodeState.WAITING, why=event.why))
    held = state.held.without(event.nodes)
    state = state._replace(nodes=nodes, outstanding=state.outstanding - len(event.nodes), held=held)
    return recount_upstreams(state, with_downs(state.dag, event.nodes))


def _node_started(state: RunState, event: ev.NodeStarted) -> RunState:
    """Return the state with a node running, and with the cost of this attempt charged to the budget.

    `event.repeat` is above 0 if the pool has started the same submission again, as after the death of a worker.
    """
    record = state.nodes[event.node]
    new_record = record._replace(
        state=NodeState.RUNNING,
        worker=event.worker,
        why=event.why,
        version=event.version,
        began=event.at,
        started=record.started + 1,  # the node's starts in all its submissions
        begun=event.repeat + 1,  # its starts in this submission
        repeats=event.repeat,
    )
    charges = charge(state, event.node, record)  # the state's fields for the money and the nodes used
    return state._replace(nodes=state.nodes.set(event.node, new_record), **charges)


def _node_repeated(state: RunState, event: ev.NodeRepeated) -> RunState:
    if event.node in state.gone:
        return state._replace(gone=state.gone.set(event.node, _begun_again(state.gone[event.node], event)))
    record = state.nodes[event.node]
    return state._replace(
        nodes=state.nodes.set(event.node, _begun_again(record, event)), **charge(state, event.node, record)
    )


def _begun_again(record: NodeRecord, event: ev.NodeRepeated) -> NodeRecord:
    record = record._replace(started=record.started + 1)
    if event.fence == record.fence:
        return record._replace(worker=event.worker, repeats=event.repeat, begun=event.repeat + 1)
    place = len(record.earlier) - (record.fence - event.fence)
    return record._replace(earlier=(*record.earlier[:place], event.repeat + 1, *record.earlier[place + 1 :]))


def _result_held(state: RunState, event: ev.ResultHeld) -> RunState:
    held = FrozenDict(
        {
            **state.held,
            event.node: (
                event.fence,
                event.seconds,
                event.result,
                event.worker,
                event.preview,
                event.files,
                event.output,
            ),
        }
    )
    return state._replace(held=held)


def _node_succeeded(state: RunState, event: ev.NodeSucceeded) -> RunState:
    """Return the state with a node's result, and queue the dependents that waited only for this node."""
    record = state.nodes[event.node]
    charges: dict[str, Any] = {}
    if not record.begun:  # the report of its start was lost, so the attempt is charged and counted now
        charges = charge(state, event.node, record)
        record = record._replace(started=record.started + 1, begun=1)
    new_records = {event.node: _succeeded_record(state, record, event)}
    ready_nodes = []
    for name in non_cleanup_dependents(state, event.node):  # clean-up nodes do not count their upstreams
        dependent = _after_upstream_succeeded(state.nodes[name])
        new_records[name] = dependent
        if not dependent.unmet and not dependent.submitted:
            ready_nodes.append(name)
    # A result that was reported before those of its upstreams has waited in `state.held`, and leaves it now.
    early_results = state.held
    if event.node in early_results:
        early_results = early_results.without([event.node])
    state = state._replace(
        nodes=state.nodes.update(new_records),
        outstanding=state.outstanding - 1,  # attempts in the pool
        left=state.left - 1,  # unsettled nodes
        held=early_results,
        produced=state.produced + event.result.size,  # the bytes of all results
        **charges,
    )
    return enqueue(outdate_dependents(state, event.node), ready_nodes)


def _after_upstream_succeeded(record: NodeRecord) -> NodeRecord:
    """Return a node's record with one unfinished upstream less. After the last one, a waiting node is ready."""
    unmet = record.unmet - 1
    if unmet == 0 and record.state is NodeState.WAITING:
        return record._replace(unmet=0, state=NodeState.READY, why="")
    return record._replace(unmet=unmet)


def _succeeded_record(state: RunState, record: NodeRecord, event: ev.NodeSucceeded) -> NodeRecord:
    """Return a node's record with the event's result."""
    return record._replace(
        state=NodeState.SUCCEEDED,
        result=event.result,
        preview=event.preview,
        seconds=event.seconds,
        files=event.files,
        output=event.output,
        worker=event.worker or record.worker,
        version=event.version,
        reuse=with_result_recipe(state, record.reuse, event.seq),  # for the cache: its code and inputs
        # The fields that describe an unfinished, failed or outdated attempt are reset.
        submitted=False, why="", failure=None, changed_file="", saved=None, waits_for="", place="",
    )  # fmt: skip


def _files_marked(state: RunState, event: ev.FilesMarked) -> RunState:
    marked = {name: state.nodes[name]._replace(changed_file=why) for name, why in event.why.items()}
    return state._replace(nodes=state.nodes.update(marked))


def _node_retrying(state: RunState, event: ev.NodeRetrying) -> RunState:
    """Makes a failed or lost node ready for another attempt, at once or at the time `e.due`."""
    state, record = _remaking(state, [event.node]), state.nodes[event.node]
    again = record._replace(
        state=NodeState.READY, submitted=False, why=event.why, due=event.due, failure=event.failure or record.failure,
        failures=record.failures + (event.failure is not None), lost=record.lost + (event.failure is None), result=None,
        rescue=event.failure if event.rescue else record.rescue,
    )  # fmt: skip
    state = state._replace(
        nodes=state.nodes.set(event.node, again),
        outstanding=state.outstanding - record.submitted,
        left=state.left + (record.state in SETTLED),
    )
    if event.due is not None:
        state = state._replace(dues=FrozenDict({**state.dues, event.node: event.due}))
    return _reopened(recount_upstreams(state, with_downs(state.dag, [event.node])), [event.node])


def _remaking(state: RunState, names: Iterable[str]) -> RunState:
    """Remember how finished nodes ended before they run again, so that receipts stay as they are."""
    version = state.versions[-1]
    first = {n: state.nodes[n] for n in names if state.nodes[n].state in SETTLED and n not in version.remade}
    if not first:
        return state
    return state._replace(versions=(*state.versions[:-1], version._replace(remade=version.remade.update(first))))


def _reopened(state: RunState, names: Iterable[str]) -> RunState:
    """Moves the current wave back to the earliest of these nodes, which have to run again."""
    return state._replace(wave=min([state.wave, *map(state.dag.level, names)])) if state.wave else state


def _retry_due(state: RunState, event: ev.RetryDue) -> RunState:
    dues = state.dues.without([event.node])
    state = state._replace(dues=dues, nodes=state.nodes.set(event.node, state.nodes[event.node]._replace(due=None)))
    return enqueue(state, [event.node])


def _node_failed(state: RunState, event: ev.NodeFailed) -> RunState:
    record = state.nodes[event.node]
    failed = record._replace(
        state=NodeState.FAILED, submitted=False, failure=event.failure, seconds=event.seconds, why=str(event.failure),
        failures=record.failures + 1, version=event.version, excused=state.dag.entries[event.node].spec.may_fail,
    )  # fmt: skip
    nodes = state.nodes.set(event.node, failed)
    state = state._replace(outstanding=state.outstanding - record.submitted, left=state.left - 1)
    if failed.excused:
        return recount_upstreams(state._replace(nodes=nodes), state.dag.dependents(event.node))
    for down in non_cleanup_dependents(state, event.node):
        nodes = nodes.set(down, nodes[down]._replace(unsent=nodes[down].unsent + record.submitted))
    return state._replace(nodes=nodes)


def _node_skipped(state: RunState, event: ev.NodeSkipped) -> RunState:
    record = state.nodes[event.node]
    skipped = record._replace(
        state=NodeState.SKIPPED,
        submitted=False,
        why=event.why,
        seconds=event.seconds,
        version=event.version,
        result=None,
        failure=None,
        saved=None,
        waits_for="",
        declined=True,
        reuse=UNUSED,
    )
    nodes = state.nodes.set(event.node, skipped)
    state = state._replace(nodes=nodes, outstanding=state.outstanding - record.submitted, left=state.left - 1)
    return recount_upstreams(state, state.dag.dependents(event.node))


def _nodes_skipped(state: RunState, event: ev.NodesSkipped) -> RunState:
    nodes, left = state.nodes, state.left
    for name in event.nodes:  # wave by wave; most of them are skipped already, because an upstream was
        record = nodes[name]
        if record.state not in SETTLED:
            why = lacks(state.dag.entries[name], nodes)
            nodes = nodes.set(name, record._replace(state=NodeState.SKIPPED, due=None, waits_for="", why=why))
            left -= 1
    dues = state.dues.without(event.nodes)
    return recount_upstreams(state._replace(nodes=nodes, left=left, dues=dues), with_downs(state.dag, event.nodes))


def _nodes_blocked(state: RunState, event: ev.NodesBlocked) -> RunState:
    nodes, outstanding = state.nodes, state.outstanding
    for name in event.nodes:
        record = nodes[name]
        outstanding -= record.submitted
        nodes = nodes.set(
            name,
            record._replace(state=NodeState.BLOCKED, submitted=False, due=None, why=f"upstream {event.node} failed"),
        )
    dues = state.dues.without(event.nodes)
    state = state._replace(nodes=nodes, outstanding=outstanding, left=state.left - len(event.nodes), dues=dues)
    return recount_upstreams(state, with_downs(state.dag, event.nodes))


def _wave_completed(state: RunState, event: ev.WaveCompleted) -> RunState:
    return state._replace(wave=event.wave)


def _node_suspended(state: RunState, event: ev.NodeSuspended) -> RunState:
    old = state.nodes[event.node]
    record = old._replace(
        state=NodeState.SUSPENDED, submitted=False, waits_for=event.waits_for, saved=event.saved,
        why=f"waits for {event.waits_for}", sees=old.sees or event.sees or old.version,
    )  # fmt: skip
    waiters = FrozenDict({**state.waiters, event.waits_for: (*state.waiters.get(event.waits_for, ()), event.node)})
    state = state._replace(
        nodes=state.nodes.set(event.node, record), outstanding=state.outstanding - old.submitted, waiters=waiters
    )
    return recount_upstreams(state, state.dag.dependents(event.node))


def _node_resumed(state: RunState, event: ev.NodeResumed) -> RunState:
    old = state.nodes[event.node]
    decisions = FrozenDict({**old.decisions, old.waits_for: event.decision})
    record = old._replace(
        state=NodeState.READY,
        decision=event.decision,
        decisions=decisions,
        waits_for="",
        why=f"{event.decision}: goes on",
    )
    if old.waits_for.startswith(LOGIN):  # nobody has decided anything, and the node's code has not begun
        record = record._replace(decision=old.decision, decisions=old.decisions)
    state = state._replace(nodes=state.nodes.set(event.node, record))
    return recount_upstreams(state, with_downs(state.dag, [event.node]))


# -- questions


def _asked(state: RunState, event: ev.QuestionAsked) -> RunState:
    due = None if event.ask.seconds is None else event.at + event.ask.seconds
    return _with_question(state, Question(event.question, event.node, event.ask, event.at, event.seq, due))


def _answered(state: RunState, event: ev.QuestionAnswered) -> RunState:
    state = evolve_proposals.signature_used(state, event.by, event.proof)
    old = state.questions[event.question]
    return _with_question(state, replace(old, value=event.value, by=event.by, via=event.via, answered_at=event.at))


def _missing(state: RunState, event: ev.AnswerMissing) -> RunState:
    old = state.questions[event.question]
    return _with_question(state, replace(old, silent=(*old.silent, (event.agent, event.why))))


def _with_question(state: RunState, question: Question) -> RunState:
    return state._replace(questions=state.questions.set(question.id, question))


# -- trials


def _trial_started(state: RunState, event: ev.TrialStarted) -> RunState:
    state = evolve_proposals.signature_used(state, event.by, event.proof)
    waiting = {
        name: Tried(NodeState.WAITING, fence_for_trial(event.seq, place)) for place, name in enumerate(event.nodes)
    }
    trial = Trial(event.by, event.at, event.change, event.sample, event.seq, FrozenDict(waiting))
    plan = event.plan or WHOLE_PROPOSAL
    change = state.proposals[event.proposal].changeset if plan.changeset is None else plan.changeset
    # The run may go on with the very answers of this trial, which would then seem to have changed nothing.
    going_on = [name for name in event.nodes if change.empty or name in state.ledger.holds]
    before = FrozenDict({name: state.nodes[name] for name in going_on if name in state.nodes})
    state = evolve_record.with_record(
        state, event.proposal, TrialRecord(plan, change, state.version, state.resting, before=before)
    )
    return state._replace(trials=FrozenDict({**state.trials, event.proposal: trial}))


def _node_tried(state: RunState, event: ev.NodeTried) -> RunState:
    trial = state.trials[event.proposal]
    trial = replace(trial, nodes=FrozenDict({**trial.nodes, event.node: event.tried}))
    if event.tried.state is NodeState.RUNNING:  # it counts on the budget as any attempt does
        record = state.trial_records[event.proposal]
        spec = record.changeset.new_specs.get(event.node) or state.dag.nodes[event.node]
        state = state._replace(
            paid=state.paid + record.plan.cost_of(spec, expected_cost(state, spec)), begun=state.begun + 1
        )
    return state._replace(trials=FrozenDict({**state.trials, event.proposal: trial}))


def _cancel_trials(state: RunState, why: str) -> RunState:
    """Return the state with the unfinished nodes of all trials cancelled, because the pool no longer has them.

    A trial runs the nodes of a proposal before the vote, so that voters see their results.
    """
    trials = {}
    for id_, trial in state.trials.items():
        nodes = dict(trial.nodes)
        for name, node in trial.nodes.items():
            if node.state not in SETTLED and id_ not in state.readings:  # those go on while the run rests
                nodes[name] = replace(node, state=NodeState.CANCELLED, why=why)
        trials[id_] = replace(trial, nodes=FrozenDict(nodes))
    return state._replace(trials=FrozenDict(trials))


Evolver = Callable[[RunState, Any], RunState]

_EVOLVERS: dict[type, Evolver] = {
    ev.RunStarted: _run_started,
    ev.OptionsSet: _options_set,
    ev.RunAttached: _run_attached,
    ev.RunPaused: _paused,
    ev.RunResumed: _resumed,
    ev.BudgetRaised: _budget_raised,
    ev.BudgetRenewed: _budget_renewed,
    ev.RunEnding: run_ending,
    ev.RunFinished: _finished,
    ev.RunWoken: _resumed,  # it may have been cancelled for lack of budget
    ev.RunClosed: _closed,
    ev.PoolOffered: _pool_offered,
    ev.WorkerChanged: lambda state, e: state,
    ev.AttemptsSubmitted: _submitted,
    ev.AttemptsWithdrawn: _withdrawn,
    ev.NodeStarted: _node_started,
    ev.NodeRepeated: _node_repeated,
    ev.ResultHeld: _result_held,
    ev.NodeSucceeded: _node_succeeded,
    ev.FilesMarked: _files_marked,
    ev.NodeKept: node_kept,
    ev.NodePreviewed: with_preview,
    ev.ResultsLost: _results_lost,
    ev.ResultsPruned: results_pruned,
    ev.JournalRepaired: lambda state, e: state,
    ev.ResultsSought: results_sought,
    ev.ResultsMissed: results_missed,
    ev.NodeReused: node_reused,
    ev.LeasesClaimed: leases_claimed,
    ev.LeaseHeld: lease_held,
    ev.LeaseAwaited: lease_awaited,
    ev.NodeRetrying: _node_retrying,
    ev.RetryDue: _retry_due,
    ev.NodeFailed: _node_failed,
    ev.NodesBlocked: _nodes_blocked,
    ev.NodeCheckpointed: node_checkpointed,
    ev.ItemsReported: items_reported,
    ev.ShardChanged: shard_changed,
    ev.NodeMoving: node_moving,
    ev.NodeMoved: node_moved,
    ev.NodeSkipped: _node_skipped,
    ev.NodesSkipped: _nodes_skipped,
    ev.WaveCompleted: _wave_completed,
    ev.NodeSuspended: _node_suspended,
    ev.NodeResumed: _node_resumed,
    **AGENTS,
    **CALLS,
    **STEPS,
    **NOTES,
    **HOLDS,
    **TURNS,
    ev.QuestionAsked: _asked,
    ev.QuestionAnswered: _answered,
    ev.AnswerMissing: _missing,
    ev.TrialStarted: _trial_started,
    ev.NodeTried: _node_tried,
}
#: these give nodes their results
_WITH_RESULTS = frozenset({ev.NodeSucceeded, ev.NodeReused, ev.VersionCommitted, ev.AnswerCheckEnded})
#: By type of event, what else it changes: the ledger of model calls, the counts of restarts, and the notes to nodes.
_FOLLOW_UPS = (CALL_FOLLOW_UPS, RESTARTS, NOTE_FOLLOW_UPS)
_FOR_RULES = frozenset(
    {ev.RunStarted, ev.SeatTaken, ev.AttemptsSubmitted, ev.NodeSucceeded, ev.VersionCommitted, ev.ProposalSuperseded}
)
_UNHOOKED = frozenset(ev.UNHOOKED)
_MEASURING = frozenset(
    {ev.NodeSucceeded, ev.NodeReused, ev.NodeFailed, ev.NodeRetrying, ev.VersionCommitted, ev.RunAttached}
)


def _evolver_tables() -> Iterator[Mapping[type, Evolver]]:
    """Yield the table of evolvers that every run needs, and then a table for each feature.

    The features' modules load on first use (see `lazy_modules`). As a generator, this loads none beyond the wanted one.
    """
    yield _EVOLVERS
    yield evolve_proposals.PROPOSALS
    yield {ev.VersionCommitted: evolve_versions.version_committed, ev.TrialProgressed: evolve_record.trial_progressed}
    yield {ev.StepsRepeated: evolve_repeats.steps_repeated, **evolve_cases.CASES}
    yield {ev.ResultsHidden: hiding.results_hidden}
    yield evolve_rules.RULE_EVOLVERS
    yield evolve_queue.QUEUES
    yield evolve_readings.READINGS
    yield dict.fromkeys((ev.ChangeWentWrong, ev.OutcomeRecorded), evolve_watches.verdict_reached)
    yield evolve_tests.CASE_TESTS
    yield evolve_studies.STUDIES


@cache
def _evolver_of(kind: type) -> Evolver:
    return first_entry(_evolver_tables(), kind)
