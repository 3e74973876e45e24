"""Decisions about attempts: which nodes to submit, and what the pool's reports mean.

To *submit* a node is to hand a `Task` for it to the *pool*, the run's workers. The pool runs `slots` attempts at once,
and takes `lookahead` more, so that a free worker need not wait for the leader. A node may even be *chained*: submitted
before its upstreams have finished, so that the pool passes their results on. `unmet` counts such upstreams.
A *lease* is the lock that a node with `exclusive=` has to hold while it runs. Until it is submitted, a node waits in a
priority queue, its *lane* (see `concurrency`). A *portion* is the nodes that leave their lanes together, in one event.

Each submission of a node has a higher number, its *fence*. A report counts only for the latest fence of a node that is
still in the graph. Any other report changes nothing. Submissions that relied on a failed attempt are taken back.
"""

from __future__ import annotations

from collections.abc import Iterable
from hashlib import sha256
from typing import Any, Literal, NamedTuple

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.dag.dag import Entry
from hexdag_lab.core.dag.keys import item_key, reusable
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import memos, rule_checks, rules
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.answers import (
    answers_above,
    computation_of,
    computes,
    describe_cuts_above,
    run_inputs_for,
    takes_all_inputs,
)
from hexdag_lab.core.machine.budget.limits import Purse, purse
from hexdag_lab.core.machine.discussion import briefings
from hexdag_lab.core.machine.discussion.goal_checks import follow_goal, needs_call
from hexdag_lab.core.machine.notes import repeated_effects
from hexdag_lab.core.machine.notes.looks import has_missed_note, start_again
from hexdag_lab.core.machine.notes.older import dated_notes
from hexdag_lab.core.machine.questions.questions import answered, ask, resume
from hexdag_lab.core.machine.queues import retries as case_retries
from hexdag_lab.core.machine.queues.table import is_source, is_stage
from hexdag_lab.core.machine.reuse.cache_inputs import first_key
from hexdag_lab.core.machine.reuse.reuse import index, index_replaced, to_look_up
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.earlier import earlier_steps
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.attempt import Input, Task, content_of
from hexdag_lab.core.runs.computation import RUNS_ANSWER, TaskRules
from hexdag_lab.core.runs.inputs import LOGIN, taken_by_parameter
from hexdag_lab.core.runs.items import MapInstructions
from hexdag_lab.core.runs.model_calls import DEFAULT_MODELS, CallSettings
from hexdag_lab.core.runs.region import Reach, regions_of
from hexdag_lab.core.runs.run import NodeRecord, NodeState, RunStatus
from hexdag_lab.core.runs.shards import SHARD_FENCES, ShardRole
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import EXECUTOR

from .attempt_failures import FAULTS, could_act_twice, lost, of_current_attempt, premature
from .concurrency import MAIN, CandidateQueue, Taken, is_serial, lane_of
from .evolve_execution import with_preview
from .holds import HeldNodes, holders, may_hold_below
from .locks import to_claim
from .lost_results import lost as lost_results
from .lost_results import needed, recompute
from .readiness import current_wave

#: the stored form of None, which a clean-up node gets for a missing result
NOTHING = ValueRef("json", 4, sha256(b"null").hexdigest(), b"null")
POLL_TIMEOUT = 300.0  #: seconds, by default. A source that hangs would otherwise end all polls, unnoticed
_NOTHING_TAKEN = Taken()
_NO_RULES = TaskRules()
#: what a success reports, in the order of the tuples in `RunState.held`
_RESULT_FIELDS = ("fence", "seconds", "result", "worker", "preview", "files", "output")


def dispatch(step: Step, message: ms.Dispatch) -> None:
    """Submit as many nodes as the pool has room for, and let the run rest if nothing is left to do."""
    # Results that were only in the memory of lost workers are computed again, if they are still needed.
    if step.state.lost and step.state.status is RunStatus.RUNNING:
        lost_nodes = lost_results(step.state)
        needed_nodes = needed(step.state, lost_nodes)
        recompute(step, needed_nodes)
    _record_completed_waves(step)
    if step.state.status is RunStatus.RUNNING:
        if step.state.steps.note_restarts:
            repeated_effects.ask_before_repeats(step)
        _submit(step)
    if not _has_nothing_to_do(step.state):
        return
    # A run with a `done_when` stays awake until that function has answered, and while agents work on an unmet goal.
    if may_meet_goal(step.state):
        must_stay_awake = follow_goal(step)
        if must_stay_awake:
            return
    ended_by = step.state.ending.by if step.state.ending else ""  # set if somebody has ended the run early
    step.emit(ev.RunFinished, status=final_status(step.state), by=ended_by)


def may_meet_goal(state: RunState) -> bool:
    """Whether a run whose nodes are all settled has a `done_when`, and no failure."""
    return (
        state.discussion.done_when is not None and state.ending is None and final_status(state) is RunStatus.SUCCEEDED
    )


def awaits_goal_check(state: RunState) -> bool:
    """Whether the run waits for nothing but the answer of its `done_when`."""
    return _has_nothing_to_do(state) and may_meet_goal(state) and needs_call(state)


def final_status(state: RunState) -> RunStatus:
    """Return the status with which a run rests when it has no node left to run."""
    if state.ending is not None:  # it was ended early, and only its clean-up nodes had still to run
        return state.ending.status
    # The failure of an optional node is excused.
    bad_states = {record.state for record in state.nodes.values() if record.state in FAULTS and not record.excused}
    # A run also fails if it has a goal, but has got no plan for it.
    if NodeState.FAILED in bad_states or state.lacks_plan:
        return RunStatus.FAILED
    if bad_states:  # nodes were cancelled, or are blocked by cancelled ones
        return RunStatus.CANCELLED
    return RunStatus.SUCCEEDED


def _record_completed_waves(step: Step) -> None:
    """Report the waves that are newly done; a change can open one again."""
    if step.state.schedule != "waves" or step.state.resting:
        return
    for number in range(step.state.wave, current_wave(step.state)):
        waves = step.state.dag.waves
        step.emit(ev.WaveCompleted, wave=number + 1, waves=len(waves), nodes=len(waves[number]))


def _submit(step: Step) -> None:
    """Submit queued nodes until the pool is full, no node can go, or the cache has to answer first."""
    slots, lookahead = step.state.slots, step.state.lookahead
    # Wait until over half of the lookahead is free, so that nodes go in batches, and not one after each result.
    # With 4 slots and a lookahead of 8, the pool takes 12 attempts, and is refilled when 7 are left.
    refill_at = slots + max(0, lookahead // 2 - 1)
    if step.state.at_work > refill_at:
        return
    tasks: list[Task] = []
    remaining_budget = purse(step.state)  # None if neither money nor the number of nodes is limited
    last_wave = current_wave(step.state) if step.state.schedule == "waves" else None  # later waves have to wait
    # Submitting a portion may queue its dependents, which the next round can chain to it.
    while (room := slots + lookahead - step.state.at_work) > 0:
        portion = _take_portion(step, room, remaining_budget, last_wave)
        if portion.taken == _NOTHING_TAKEN:
            break
        if portion.cache_misses:  # record why these nodes cannot reuse a cached result
            step.emit(ev.ResultsMissed, why=FrozenDict(portion.cache_misses))
        step.emit(ev.AttemptsSubmitted, nodes=tuple(portion.fences.items()), **portion.taken._asdict())
        tasks += [_first_task(step, name) for name in portion.fences]
        if portion.leases:  # the runtime takes the leases, and reports them
            step.emit(ev.LeasesClaimed, nodes=tuple(portion.leases.items()))
        if portion.cache_keys:
            _ask_cache(step, portion.cache_keys)
            break  # the cache's answer is a message, after which the next dispatch goes on
    if tasks:
        step.act(ef.Submit(tuple(tasks)))


def _ask_cache(step: Step, cache_keys: dict[str, str]) -> None:
    """Record and request a look-up of the results of some nodes, each by its key."""
    step.emit(ev.ResultsSought, nodes=tuple(cache_keys.items()))
    first_keys = tuple(first_key(step.state, name) for name in cache_keys)
    step.act(ef.LookUp(tuple(cache_keys.items()), first_keys))


class _Portion(NamedTuple):
    """The nodes that leave the queues together, and what happens to them."""

    fences: dict[str, int]  #: node that is submitted -> its new fence
    cache_keys: dict[str, str]  #: node whose result is looked up first -> its key
    cache_misses: dict[str, str]  #: node that is submitted -> why it cannot reuse a cached result
    leases: dict[str, str]  #: node with `exclusive=` -> the lease that it has to claim first
    taken: Taken  #: how many entries came out of each queue


def _take_portion(step: Step, room: int, remaining_budget: Purse | None, last_wave: int | None) -> _Portion:
    """Take nodes from the queues until `room` of them can be submitted, and return what happens to each node.

    A node that cannot go yet leaves its queue too, and is queued again when it can. Only a node that the budget cannot
    pay for stays in its queue, and ends the portion.
    """
    state = step.state
    portion = _Portion(fences={}, cache_keys={}, cache_misses={}, leases={}, taken=_NOTHING_TAKEN)
    queue = CandidateQueue(state, last_wave)
    held_nodes = HeldNodes(state)  # they wait for an agent, an approved change, or a person's permission to spend
    while len(portion.fences) < room and (head := queue.head()) is not None:
        name, lane = head
        is_duplicate = name in portion.fences or name in portion.cache_keys  # a node may have been queued twice
        if is_duplicate or not _may_submit(state, name, lane, last_wave) or name in held_nodes:
            queue.take(lane, submitted=False)
            continue
        outcome = _add_to_portion(portion, state, name, remaining_budget)
        if outcome == "over budget":
            step.exceeds_budget = True
            break
        queue.take(lane, submitted=outcome == "submitted")
    return portion._replace(taken=queue.taken)


def _add_to_portion(
    portion: _Portion, state: RunState, name: str, remaining_budget: Purse | None
) -> Literal["submitted", "waits", "over budget"]:
    """Add a node to `portion`, and return whether it is submitted, has to wait, or costs more than is left.

    A node that needs a look-up in the cache or a lease waits, and `portion` gets that request instead.
    """
    record, spec = state.nodes[name], state.dag.entries[name].spec
    cache_key, why_missed = to_look_up(state, name)
    if cache_key:  # the cache may have its result
        if cache_key != record.reuse.asked:  # otherwise that look-up is already under way
            portion.cache_keys[name] = cache_key
        return "waits"
    if not capable(state, spec.requires):  # no worker has what it requires
        return "waits"
    has_lease, lease_to_claim = to_claim(state, name)  # only a node with `exclusive=` can lack one
    if not has_lease:
        if lease_to_claim:  # otherwise the claim is already under way
            portion.leases[name] = lease_to_claim
        return "waits"
    # `takes` reserves the node's cost if it fits. The budget does not limit clean-up nodes (`always`).
    if remaining_budget and not spec.always and not remaining_budget.takes(spec, record):
        return "over budget"
    portion.fences[name] = _next_fence(state, spec, record)
    if why_missed != record.reuse.why:  # only a new reason is recorded
        portion.cache_misses[name] = why_missed
    return "submitted"


def _may_submit(state: RunState, name: str, lane: str, last_wave: int | None) -> bool:
    """Return whether a node that comes out of `lane` may be submitted now.

    `last_wave` is the last wave that may run. It is None unless the run has schedule="waves".
    """
    record = state.nodes.get(name)
    if record is None or record.submitted:  # the node was removed, or is in the pool already
        return False
    if record.unsent or record.due is not None:  # it waits for an upstream to be submitted, or for its next retry
        return False
    if record.state not in (NodeState.WAITING, NodeState.READY):  # it is suspended or settled
        return False
    if is_stage(state, name):  # a stage of `lab.queue` runs once for each case, and is never submitted itself
        return False
    spec = state.dag.entries[name].spec
    if lane_of(state, spec) != lane:  # the node has changed since it was queued
        return False
    if last_wave is not None:  # with waves, nothing is chained
        return not record.unmet and state.dag.level(name) <= last_wave
    if not record.unmet:
        return True
    # Some upstreams are still in the pool, so the node would be chained to them. That needs a pool that takes nodes
    # ahead, and no risky upstream, such as one that has side effects or has failed before.
    return bool(state.lookahead) and not _needs_finished_upstreams(state, spec) and not _has_risky_upstream(state, name)


def _needs_finished_upstreams(state: RunState, spec: NodeSpec) -> bool:
    """Return whether a node cannot be chained, and is only submitted when all its upstreams are done.

    Such a node saves items, acts on the world, or may have a cached result. Or it would hold a lease, or a place in
    its lane, that others could use while it waits.
    """
    if spec.each is not None or is_source(state, spec.name) or computes(state, spec) or _is_memo(state, spec.name):
        return True
    if spec.agent and any(state.dag.nodes[node].agent for node in state.dag.above(spec.name)):
        return True  # its model is told if one of those results rests on a cut result
    return spec.effects or reusable(spec) or spec.exclusive is not None or lane_of(state, spec) != MAIN


def _has_risky_upstream(state: RunState, name: str) -> bool:
    """Return whether a node has an unfinished upstream to which nothing may be chained in the pool.

    An upstream with side effects would be repeated when a worker dies. One that has failed before may fail again, and
    everything below would be taken back. A map may stop halfway, and needs the budget for its items. If an agent holds
    the nodes below the upstream, the pool would start them before the hold begins. An upstream with a note may have its
    result discarded.
    """
    entries, nodes = state.dag.entries, state.nodes
    upstreams = [wire.up for wire in entries[name].wires if not nodes[wire.up].passed]
    if any(may_hold_below(seat, entries[up].spec) for seat in holders(state) for up in upstreams):
        return True
    if any(up in state.steps.actors or up in state.steps.parked or nodes[up].notes.given for up in upstreams):
        return True
    if any(computes(state, entries[up].spec) or _is_memo(state, up) for up in upstreams):
        return True  # its attempt may end to wait for a vote
    return any(entries[up].spec.effects or entries[up].spec.each or nodes[up].failures for up in upstreams)


def _is_memo(state: RunState, name: str) -> bool:
    return state.dag.nodes[name].agent is not None and memos.is_memo(state, name)  # a run without agents never loads it


def capable(state: RunState, requires: Iterable[str]) -> bool:
    """Whether some worker has everything that a node requires; True until the pool has reported its workers."""
    wanted = frozenset(requires)
    return not wanted or state.capabilities is None or any(wanted <= has for has in state.capabilities)


def cut_off(state: RunState, requires: Iterable[str]) -> Reach | None:
    """The region that a node asks for, if it is cut off: it is waited for."""
    wanted = regions_of(requires)
    return next((reach for reach in state.regions if reach.since is not None and (reach.name,) == wanted), None)


def task_of(state: RunState, name: str) -> Task:
    """Return the `Task` for a node's latest submission: all that a worker needs, since a worker has no state.

    The fields are copied from the node's spec, its record and the run. `Task` explains each of them.
    """
    entry, record = state.dag.entries[name], state.nodes[name]
    spec = entry.spec
    map_instructions = _map_instructions(state, spec, record)
    timeout = None if map_instructions else _timeout_of(state, spec)  # a map's timeout is for each item
    durable = spec.durable if state.queue is None else True  # a queue's cases need a result long after it was made
    computation = computation_of(state, name)
    runs = _runner(state, spec.agent)  # the agent's function, which runs instead of the node's
    memo = memos.number_sources(state, name) if _is_memo(state, name) else None
    if computation is not None:
        timeout = timeout if memo else None  # otherwise it holds for each run of the code
        durable = True  # only a stored result has a digest, which tells whether the answer's words still fit
        runs = RUNS_ANSWER if computation.is_answered else runs
    questions = answered(state, name) if record.decisions else ()  # a node that has never waited has asked none
    answers = FrozenDict({question.id: question.value for question in questions}) if questions else None
    # A node that starts again recognises its earlier proposals by their content, unless it has given them a key.
    proposals = _unkeyed_proposals(state, name) if record.fence > 1 else ()  # a first submission has made none
    is_queue_source = is_source(state, name)
    return Task(
        # Which attempt it is
        run=state.run,
        first_fence=state.fence,  # tells this run from a deleted one with the same id
        node=name,
        fence=record.fence,
        attempt=record.started + 1,
        version=state.version,
        sees=record.sees or state.version,  # after a wait for a decision, `ctx.dag` shows the version from before
        # What it runs
        code=spec.blob or "",
        params=spec.data,
        inputs=(*_run_inputs(state, name), *_upstream_inputs(state, entry)),
        positional=tuple(param.name for param in spec.code.params if param.kind == "positional"),
        collector=spec.code.collector,
        files=spec.files,
        each=map_instructions,
        timeout=timeout,
        failure=record.rescue,  # if set, the node's `on_error` runs instead of its function
        retries_left=max(spec.retries - record.failures, 0),
        retry_on=spec.retry_on,
        reruns=record.reruns,
        failures=record.failures,
        durable=durable,  # whether the result is stored
        calls=_call_settings(state),
        dry_run=state.dry_run,
        is_hidden=name in state.hidden or spec.hides_result,
        in_notebook=_has_cells(state.versions),
        notes=dated_notes(state, name),
        # Where and when the pool runs it
        requires=frozenset(spec.requires),
        priority=state.ranks.get(name, 0),
        label=spec.code.name,
        worker=record.place,  # the worker that it was moved to
        leaves=record.leaves,  # the worker that it was moved from
        shares=_may_bundle(spec, record),
        effects=spec.effects,
        is_exclusive=spec.exclusive is not None,
        # What its earlier attempts have left
        saved=record.saved,  # its checkpoint
        bookmark=None if record.saved is None else record.bookmark,  # the answers and proposals before the checkpoint
        decision=record.decision,
        decisions=record.decisions,
        questions=questions,
        answers=answers,
        proposals=proposals,
        steps=earlier_steps(state, name),  # its recorded actions and questions, for replay
        # For the node that fetches the cases of a queue
        is_source=is_queue_source,
        group="" if state.queue is None else state.queue.terms.group,
        flagged=case_retries.flagged_keys(state) if is_queue_source else frozenset(),  # keys that take no new value
        # For a node that is assigned to an agent
        proposer=spec.agent or EXECUTOR,
        runs=runs,
        computation=computation,
        memo=memo,
        answers_above=answers_above(state, name) if spec.agent else (),
        cuts_above=describe_cuts_above(state, name) if spec.agent else (),
        rules=rules.rules_of_task(state, name) if spec.agent else _NO_RULES,
        spending=state.spending(spec.agent) if spec.agent else None,
        goal=state.discussion.goal if spec.agent else "",
        briefing=briefings.briefing_for(state, name) if spec.agent and state.discussion.turns else None,
    )


def _timeout_of(state: RunState, spec: NodeSpec) -> float | None:
    if spec.timeout is None and is_source(state, spec.name):
        return POLL_TIMEOUT
    return spec.timeout


def _may_spread(state: RunState, spec: NodeSpec) -> bool:
    """Whether a map may use several workers, which it may not if it runs one item at a time."""
    is_one_by_one = spec.concurrency == 1 or (spec.concurrency is None and spec.exclusive is not None)
    return not is_one_by_one and not is_serial(state, spec)


def _is_spread(state: RunState, spec: NodeSpec) -> bool:
    return spec.workers not in (None, 1) and _may_spread(state, spec)


def _next_fence(state: RunState, spec: NodeSpec, record: NodeRecord) -> int:
    if _is_spread(state, spec):
        return record.fence + SHARD_FENCES + 1
    return record.fence + 1


def _first_task(step: Step, name: str) -> Task:
    if _is_spread(step.state, step.state.dag.entries[name].spec):
        return submit_shard(step, name, step.state.nodes[name].fence - SHARD_FENCES)
    task = task_of(step.state, name)
    return rule_checks.as_check(step.state, task) if name in step.state.rulebook.checks else task


def submit_shard(step: Step, name: str, fence: int) -> Task:
    """Journal a further task of a spread map, and return it. With the attempt's own fence, it gathers the results."""
    step.emit(ev.ShardChanged, node=name, version=step.state.version, fence=fence, change="submitted")
    state, record = step.state, step.state.nodes[name]
    spread = record.spread
    assert spread is not None
    if spread.version != state.version:  # an attempt may finish with the code and the inputs that it began with
        first_version = state.versions[spread.version - 1]
        state = state._replace(
            dag=first_version.dag, inputs=first_version.inputs, nodes=first_version.nodes.set(name, record)
        )
    task = task_of(state, name)._replace(fence=fence, version=spread.version, sees=record.saw)
    assert task.each is not None
    plan = None if spread.plan is None else spread.plan.listed
    role = ShardRole(plan, spread.first_pass, gathers=fence == record.fence)
    each = task.each._replace(shard=role, saved=record.items.saved if plan is None or role.gathers else ())
    if not record.is_under_way:  # the first one goes where the node would go
        return task._replace(each=each)
    avoids = spread.unfit.union(spread.shards, filter(None, [record.leaves]))
    return task._replace(each=each, attempt=record.started, worker="", leaves="", avoids=avoids)


def _call_settings(state: RunState) -> CallSettings | None:
    has_budget = state.budget is not None and (state.budget.cost is not None or state.budget.item is not None)
    if not has_budget and state.ledger.models is DEFAULT_MODELS:  # most tasks need not carry any
        return None
    return CallSettings(state.ledger.models, has_budget)


def _map_instructions(state: RunState, spec: NodeSpec, record: NodeRecord) -> MapInstructions | None:
    """Return the instructions with which a worker runs the items of a map; None for a node that is no map."""
    if spec.each is None:
        return None
    concurrency = spec.concurrency
    # Items run one at a time if the node's agent is `serial`, and by default if it needs a capability or a lease.
    needs_resource = spec.requires or spec.exclusive
    if is_serial(state, spec) or (concurrency is None and needs_resource):
        concurrency = 1
    # If the map could use several workers, the worker watches its CPU, and suggests `workers=` if one core is too few.
    could_spread = spec.workers is None and state.slots > 1 and _may_spread(state, spec)
    return MapInstructions(
        source=spec.each,  # the argument that has the items
        code=item_key(spec),  # the digest of the code that their results depend on
        concurrency=concurrency,
        retries=spec.retries,
        backoff=spec.backoff,
        retry_on=spec.retry_on,
        timeout=spec.timeout,
        is_costly=bool(spec.cost or spec.effects),  # then the worker asks the leader before it starts an item
        could_spread=could_spread,
        # What earlier attempts have left, so that finished items need not run again
        scope=record.items.scope,
        saved=record.items.saved,
        reopened_at=record.items.reopened_at,
        rerun_at=record.items.rerun_at,
        old_rows=record.items.old_rows,
    )


@last_answer
def _has_cells(versions: tuple[Version, ...]) -> bool:
    """Whether a notebook's cells have changed the graph, so that there is a place for the output of nodes."""
    return any(version.from_cells for version in versions)


def _unkeyed_proposals(state: RunState, name: str) -> tuple[tuple[int, bytes], ...]:
    """The number and content of each proposal that a node has made without a key."""
    own = [(number, state.proposals[id_]) for number, id_ in state.numbered.get(f"{state.run}/{name}", ())]
    return tuple(sorted((number, content_of(proposal.sent or proposal.changeset)) for number, proposal in own))


def _may_bundle(spec: NodeSpec, record: NodeRecord) -> bool:
    """Return whether the pool may bundle an attempt with others in one Dask task.

    A bundle saves Dask's overhead for each task, but its attempts share one worker, and wait for each other. So only
    the first attempt of a node without special options is bundled.
    """
    needs_certain_worker = spec.requires or record.place  # by its capabilities, or because the node was moved there
    has_limits = spec.exclusive or spec.concurrency or spec.timeout is not None
    does_more_than_compute = spec.effects or spec.durable or spec.each  # it acts, or stores its result or its items
    is_plain = not (needs_certain_worker or has_limits or does_more_than_compute)
    is_first_attempt = not (record.started or record.lost or record.saved)  # no start, lost attempt or checkpoint
    return is_plain and is_first_attempt


def _runner(state: RunState, agent: str | None) -> str | None:
    """The function of the agent that a node is given to, if that agent runs its nodes itself."""
    seat = state.seats.get(agent) if agent is not None else None
    return None if seat is None else seat.runs


def _upstream_inputs(state: RunState, entry: Entry) -> list[Input]:
    """Return the inputs that a node gets from its upstreams."""
    inputs = []
    is_cleanup = entry.spec.always
    for wire in entry.wires:
        upstream = state.nodes[wire.up]
        # A clean-up node also runs after a failure. Its parameter then keeps its default, or gets None if it has none.
        if is_cleanup and upstream.state is not NodeState.SUCCEEDED:
            is_required = any(param.name == wire.param for param in entry.spec.required())
            if is_required:
                inputs.append(Input(wire.param, up="", fence=0, kept=NOTHING))  # `NOTHING` is a stored None
        # An upstream is void if it was skipped, or is optional and has failed. It gives no input.
        elif not upstream.void:
            # If the upstream has not finished, the pool will pass its result on, and finds it by name and fence.
            has_finished = upstream.passed
            result = upstream.result if has_finished else None
            inputs.append(Input(wire.param, wire.up, upstream.fence, result))
    return inputs


def _run_inputs(state: RunState, name: str) -> list[Input]:
    if takes_all_inputs(state, state.dag.entries[name]):  # a task has no parameters for them, so it collects them
        return [Input(MANY, key, 0, state.inputs[key], key) for key in run_inputs_for(state, name)]
    keys = taken_by_parameter(state.dag.entries[name], state.inputs)
    return [Input(param, "", 0, state.inputs[key], key) for param, key in keys.items()]


def _has_nothing_to_do(state: RunState) -> bool:
    if state.left or state.open or state.holds or not state.started or state.status is not RunStatus.RUNNING:
        return False
    if state.is_trying or state.discussion.open or state.queue is not None:
        return False
    return all(upto >= state.hookable for upto in state.hooks.values())


# -- reports


def started(step: Step, message: ms.Started) -> None:
    """Record that an attempt has begun on a worker, or that the pool has started it again on another.

    Dask repeats an attempt by itself when a worker dies. `message.repeat` counts these repeats.
    """
    record = step.current(message)
    # The attempt was taken back, or its result is already accepted. It runs all the same, so the journal records that.
    if record is None:
        return _record_uncounted_start(step, message)
    why = message.why
    if record.is_under_way:  # this is not the first report of a start
        if not _is_restart(message, record):
            return None  # a duplicate or late report
        worker_gone = f"its worker {record.worker} is gone"
        # A movable attempt saves checkpoints, but Dask would repeat it from its start. So it counts as lost, and the
        # next submission continues from the latest checkpoint. A node with effects may not be repeated at all.
        if record.movable or could_act_twice(step.state, message.node):
            return lost(step, ms.Lost(message.at, message.node, message.fence, worker_gone))
        why = why or f"{worker_gone}; the pool ran it again"
    has_effects = step.state.dag.entries[message.node].spec.effects
    return step.emit(
        ev.NodeStarted,
        node=message.node,
        version=step.state.version,
        fence=message.fence,
        worker=message.worker,
        why=why,
        repeat=message.repeat,
        # A node with effects gets its recorded answers from models again. In journals up to release 0.6 it did not.
        replays=has_effects,
    )


def _is_restart(message: ms.Started, record: NodeRecord) -> bool:
    """Return whether a report about a running attempt tells of a new start, and not of one that is known."""
    if message.repeat > record.repeats:
        return True
    # While no repeat has been counted, a start on another worker is one too.
    return record.repeats == 0 and message.worker != record.worker


def _record_uncounted_start(step: Step, message: ms.Started) -> None:
    """The pool runs an attempt that does not count: it was taken back, or its result is already accepted. In the second
    case the pool has lost that result with a worker, and another task needs it."""
    record = step.state.nodes.get(message.node) or step.state.gone.get(message.node)
    if record is None or not record.is_new(message.fence, message.repeat) or step.state.resting:
        return
    is_held = message.node in step.state.held
    has_result = record.fence == message.fence and (record.state is NodeState.SUCCEEDED or is_held)
    if has_result and (is_held or not _comparable(step.state, message.node)):
        # What is chained to it would get its second result, which may be another one.
        step.take_back_chained(
            message.node, f"{message.node} runs again, and its downstreams must get its first result"
        )
    attempt_fields = {
        "node": message.node,
        "version": step.state.version,
        "fence": message.fence,
        "worker": message.worker,
    }
    step.emit(ev.NodeRepeated, **attempt_fields, why=message.why, repeat=message.repeat, in_vain=not has_result)


def _comparable(state: RunState, node: str) -> bool:
    """Whether a second result can be told from the first as soon as it is made: see `ended_again`. A large one has no
    digest before it is kept."""
    result = state.nodes[node].result
    return result is None or result.where != "blob" or state.dag.entries[node].spec.durable is True


@of_current_attempt
def succeeded(step: Step, message: ms.Succeeded, record: NodeRecord) -> None:
    """Accept the result of an attempt, or hold it until the results of the node's upstreams are accepted.

    A node that has ended without reading a person's note starts again instead, and its result is discarded.
    """
    if has_missed_note(step.state, message.node):
        return start_again(step, message.node, "it had ended", message.result)
    report = {name: getattr(message, name) for name in _RESULT_FIELDS}
    if record.spread is not None:  # a map that has run on several workers: their time counts too
        report["seconds"] += record.spread.seconds
    if record.unmet:  # it was chained to an upstream whose own report is still on the way
        return step.emit(ev.ResultHeld, node=message.node, version=step.state.version, **report)
    return _accept(step, message.node, report)


def _accept(step: Step, node: str, report: dict[str, Any]) -> None:
    """Record a node's success, and then that of the downstream nodes whose reports had arrived before its own."""
    pending_reports = [(node, report)]
    while pending_reports:
        node, report = pending_reports.pop()
        step.emit(ev.NodeSucceeded, node=node, version=step.state.version, **report)
        is_stored = report["result"].where != "pool"
        if is_stored:
            attempt = (node, report["fence"])
            step.act(ef.Forget((attempt,)))  # the pool can drop its copy
            index(step, [node])  # later runs can find the result in the cache
        if not step.state.held:  # no report has come early
            continue
        for dependent in sorted(step.state.dag.dependents(node)):
            held_values = step.state.held.get(dependent)
            if held_values is not None and not step.state.nodes[dependent].unmet:
                held_report = dict(zip(_RESULT_FIELDS, held_values, strict=True))
                pending_reports.append((dependent, held_report))


def result_kept(step: Step, message: ms.ResultKept) -> None:
    """Records that a result which was only in the pool is now stored, and indexes it for reuse."""
    before = step.state
    if any(message.node == name and message.fence == fence for name, fence, _ in before.unstored):
        step.emit(ev.NodeKept, node=message.node, version=before.version, result=message.result, fence=message.fence)
        return index_replaced(step, before, message.node)
    record = step.record(message.node)
    if (
        record is None
        or record.fence != message.fence
        or record.state is not NodeState.SUCCEEDED
        or record.result == message.result
    ):
        return None
    if record.in_pool:
        step.emit(ev.NodeKept, node=message.node, version=step.state.version, result=message.result)
        index_replaced(step, before, message.node)
        index(step, [message.node, *sorted(step.state.dag.dependents(message.node))])
    return None


def preview_made(step: Step, message: ms.PreviewMade) -> None:
    before = step.state
    if with_preview(before, message) is before:  # a repeated report, or one of an attempt that does not count
        return
    step.emit(
        ev.NodePreviewed,
        node=message.node,
        version=before.version,
        replaces=message.replaces,
        preview=message.preview,
        output=message.output,
    )
    if step.state.nodes is not before.nodes:
        index(step, [message.node])


@of_current_attempt
def suspended(step: Step, message: ms.Suspended, record: NodeRecord) -> None:
    """Handles an attempt that has stopped to wait for money, an answer or a vote. Resumes it if that vote is over."""
    if message.lacks_money:  # the run is paused by now, and submits it again when it resumes
        step.take_back_below(message.node, f"upstream {message.node} waits for money")
        step.recall([message.node])
        step.emit(
            ev.AttemptsWithdrawn,
            nodes=(message.node,),
            why=f"{message.node} has stopped, because {message.lacks_money}",
        )
        return
    step.take_back_below(message.node, f"upstream {message.node} waits for a decision")
    if premature(step, message.node, record, "it suspended"):
        return
    waits_for = LOGIN + message.lacks_login if message.lacks_login else message.proposal
    if message.asks is not None:
        waits_for = ask(
            step, message.node, message.proposal, message.asks, None if message.step is None else message.step.place
        )
    if message.step is not None:
        version = step.state.version
        step.emit(
            ev.StepReached, node=message.node, version=version, step=message.step, state="waiting", request=waits_for
        )
    step.emit(
        ev.NodeSuspended,
        node=message.node,
        version=step.state.version,
        waits_for=waits_for,
        saved=message.saved,
        sees=record.saw,
    )
    if message.asks is not None or message.lacks_login:
        return
    proposal = step.state.proposals.get(message.proposal)
    if proposal is None:
        resume(step, message.proposal, ProposalState.REJECTED)
    elif proposal.terminal:
        resume(step, message.proposal, proposal.state)


def login_given(step: Step, message: ms.LoginGiven) -> None:
    resume(step, LOGIN + message.address, "connected")


def pool_changed(step: Step, message: ms.PoolChanged) -> None:
    """Record the pool's capacity if it has changed, unless the run rests."""
    state = step.state
    if state.resting:  # when the run wakes, the leader reports the latest capacity again
        return
    old_capacity = (state.slots, state.lookahead, state.capabilities, state.regions)
    new_capacity = (message.slots, message.lookahead, message.capabilities, message.regions)
    # A pool adapts if it starts workers on demand. Only a queue records that, so that its status does not report such a
    # pool's lack of workers as a problem.
    did_adapt = state.queue is not None and state.queue.pool_adapts
    adapts = state.queue is not None and message.adapts
    if new_capacity != old_capacity or adapts != did_adapt:
        step.emit(
            ev.PoolOffered,
            slots=message.slots,
            lookahead=message.lookahead,
            capabilities=message.capabilities,
            regions=message.regions,
            adapts=adapts,
        )


def worker_seen(step: Step, message: ms.WorkerSeen) -> None:
    if not step.state.resting:
        step.emit(ev.WorkerChanged, worker=message.worker, state=message.state, why=message.why)


def retries_due(step: Step) -> None:
    for name, due in step.state.dues.items():
        if due <= step.at:
            step.emit(ev.RetryDue, node=name, version=step.state.version)
