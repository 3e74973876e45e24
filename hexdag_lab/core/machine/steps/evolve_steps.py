"""How events change a run's `StepRecord`: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import Any

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.readiness import recount_upstreams, with_downs
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.runs.run import SETTLED, NodeState
from hexdag_lab.core.runs.steps import StepOutcome

from . import changed_agents, unmarked_tools
from . import reworded as reworded_calls
from .passes import ScopePass
from .record import MAX_EARLIER_ACTIONS, PassProgress, ScopeRecord, StepEntry, StepRecord

_NO_TOOLS = ("question", "receive", "refused")


def _step_reached(state: RunState, e: ev.StepReached) -> RunState:
    """Records a step that a pass has reached, and marks the earlier steps that it takes over or supersedes."""
    current = ScopePass.at(state, e.node, e.step.place, e.at)
    entry = _entry_of(current, e)
    steps = state.steps.with_entry(entry)
    taken_over = current.request(entry.key)
    if taken_over is not None and taken_over.id != entry.id and taken_over.state == "waiting":
        steps = steps.with_entry(replace(taken_over, state="dropped"))
    superseded = _in_all_wordings(current, e.supersedes)
    for each in superseded:
        steps = steps.with_entry(replace(each, is_superseded=True))
    if e.state == "raised" and e.replays and e.request:
        steps = _declared_failed(steps, steps.entries[e.replays])

    scope = scope_after(current, entry, is_new=entry.id not in state.steps.entries)
    if e.supersedes:
        scope = scope._replace(expected=())
    if entry.request and (superseded or entry.is_taken_as_done or scope.passed_over):
        scope = scope._replace(passed_over=_passed_over(current, entry, superseded))
    if entry.request in state.proposals and not entry.is_replay:
        scope = _with_vote(scope, entry)
        steps = steps.with_vote(entry)
    if e.step.kind not in _NO_TOOLS:
        steps = unmarked_tools.note_marked(steps, e.node, e.step.name)
    if e.diverges:
        scope = scope._replace(diverged_in=scope.pass_id)
    steps = steps.with_scope(e.node, e.step.place.scope, scope)
    if entry.request:
        steps = steps.with_node(e.node, has_asked=True)
    return state._replace(steps=note_actor(steps, entry))


def scope_after(current: ScopePass, entry: StepEntry, *, is_new: bool) -> ScopeRecord:
    """Return the record of a scope whose pass has reached a step."""
    scope = _with_step(_without_retried(current, entry), entry, is_new=is_new)
    if entry.intent.kind == "receive":
        return scope._replace(progress=unmarked_tools.after_receive(scope.progress))
    if entry.intent.kind in _NO_TOOLS:
        return scope
    if entry.state not in ("waiting", "running"):
        has_rivals = current.has_open_steps(besides=entry.id)
        if is_new:
            scope = scope.after_replay(entry.key, has_rivals=has_rivals)
        else:  # people have decided it
            scope = scope.after_result(entry.key, entry.at, 0.0, has_rivals=has_rivals)
    return scope._replace(progress=unmarked_tools.after_announcement(scope.progress, entry.intent.name))


def _with_vote(scope: ScopeRecord, entry: StepEntry) -> ScopeRecord:
    steps = dict.fromkeys((*scope.votes.get(entry.intent.digest, ()), entry.id))
    return scope._replace(votes=scope.votes.set(entry.intent.digest, tuple(steps)))


def _in_all_wordings(current: ScopePass, ids: Iterable[str]) -> list[StepEntry]:
    entries = {id_: current.state.steps.entries[id_] for id_ in ids}
    if keys := {entry.action_key for entry in entries.values()}:
        entries |= {entry.id: entry for entry in current.actions() if entry.action_key in keys}
    return list(entries.values())


def _passed_over(current: ScopePass, entry: StepEntry, superseded: list[StepEntry]) -> tuple[str, ...]:
    """The keys of the scope's passed-over actions after `entry`: those that were superseded, or taken as done."""
    keys = dict.fromkeys((*current.scope.passed_over, *(each.key for each in superseded)))
    if entry.is_taken_as_done:
        keys[entry.key] = None
    proposal = current.state.proposals.get(entry.request)
    if entry.state == "running" and proposal and proposal.call and proposal.call.earlier:
        earlier = current.state.steps.entries[proposal.call.earlier.step]
        if reworded_calls.may_repeat(entry.intent, earlier):  # otherwise its rewording may still come
            for replaced in _in_all_wordings(current, [earlier.id]):
                keys.pop(replaced.key, None)
    return tuple(keys)


def _declared_failed(steps: StepRecord, doubted: StepEntry) -> StepRecord:
    """Marks an action that a person says has failed, and its replays, so that none counts as an action any longer."""
    entry: StepEntry | None = doubted
    while entry is not None and entry.state != "done":
        if entry.outcome is not None and entry.may_have_acted and entry.call == doubted.call:
            outcome = replace(entry.outcome, state="raised", doubt="")
            steps = steps.with_entry(replace(entry, state="raised", outcome=outcome))
        entry = steps.entries.get(entry.previous)
    return steps


def _without_retried(current: ScopePass, entry: StepEntry) -> ScopeRecord:
    scope = current.scope
    if entry.state in ("waiting", "rejected") or (retried := current.failed_try(entry.intent)) is None:
        return scope
    failed = tuple(id_ for id_ in scope.progress.failed if id_ != retried.id)
    return scope._replace(progress=scope.progress._replace(failed=failed))


def _entry_of(current: ScopePass, e: ev.StepReached) -> StepEntry:
    """Builds the record of a reached step, with the steps that led to it. A replay takes the original's outcome."""
    scope, entries = current.scope, current.state.steps.entries
    key = e.request if e.step.kind == "question" else e.step.key
    before, asked_by = scope.progress.recent, scope.progress.asked_by
    if e.step.kind in ("read_only", "receive"):
        before = ()
    elif (waiting := entries.get(e.step.renews or e.step.id)) is not None:
        # What has ended during its wait has not led to it.
        before, asked_by = waiting.before, waiting.asked_by
    elif (reached := current.request(key) or current.tool(key)) is not None and current.owns(reached):
        others = (mark for mark in before if mark[0] != key)  # its code could not use the first outcome
        before = tuple(dict.fromkeys((*reached.before, *others)))
    entry = StepEntry(
        e.node,
        e.step,
        key,
        e.state,
        origin=e.step.id,
        outcome=e.outcome,
        request=e.request,
        call=e.call,
        approved_by=e.approved_by,
        stamp=scope.stamp,
        pass_id=scope.pass_id,
        before=before,
        asked_by=asked_by,
        previous=scope.tools.get(key, ""),
        worker=e.worker or current.state.nodes[e.node].worker,
        version=e.version,
        seq=e.seq,
        at=e.at,
        repeats=e.repeats,
        answer=changed_agents.latest_answer(current) if e.step.looks else "",
    )
    if not e.replays:
        return entry
    old = entries[e.replays]
    outcome = e.outcome or old.outcome
    ran = old.ran_as or old.intent
    if ran.correction is not None:
        entry = replace(entry, intent=replace(e.step, correction=ran.correction))
    is_voted = e.state == "done" and e.request in current.state.proposals
    if old.may_have_acted and (is_voted or old.ran_as or ran.digest != e.step.digest):
        entry = replace(entry, ran_as=ran)
    return replace(entry, origin=old.origin, outcome=outcome, call=old.call, approved_by=old.approved_by)


def _with_step(scope: ScopeRecord, entry: StepEntry, *, is_new: bool) -> ScopeRecord:
    """Files a step among the scope's requests or tool calls, and adds it to the progress of the current pass."""
    if entry.intent.kind == "question" or entry.state in ("waiting", "rejected"):
        scope = scope._replace(requests=scope.requests.set(entry.key, entry.id))
    else:
        scope = scope._replace(tools=scope.tools.set(entry.key, entry.id))
        if entry.key in scope.requests:  # a yes is used once
            scope = scope._replace(requests=scope.requests.delete(entry.key))
    progress = scope.progress
    if is_new:
        progress = progress._replace(steps=(*progress.steps, entry.id))
    if entry.state != "waiting":
        progress = progress._replace(seen=progress.seen.set(entry.key, entry.origin))
    if entry.action_key != entry.key:
        progress = progress._replace(reworded=progress.reworded.set(entry.action_key, entry.key))
    if entry.state == "rejected":
        rejected = progress.rejected.updated({entry.intent.whole_digest: entry.id})
        progress = progress._replace(rejected=rejected, rejected_in_a_row=progress.rejected_in_a_row + 1)
    elif entry.approved_by:
        progress = progress._replace(rejected_in_a_row=0)
    return scope._replace(progress=_after(progress, entry))


def _after(progress: PassProgress, entry: StepEntry) -> PassProgress:
    """A step that has ended leads to the next ones. An action or an answer stands for all that has led to it."""
    if entry.state not in ("done", "raised", "rejected"):
        return progress
    if entry.state == "raised" and entry.intent.kind == "action":
        progress = progress._replace(failed=(*progress.failed, entry.id))
    covered = set() if entry.state == "raised" else set(entry.before)
    recent = (mark for mark in progress.recent if mark not in covered and mark[0] != entry.key)
    return progress._replace(recent=(*recent, (entry.key, entry.origin)))


def note_actor(steps: StepRecord, entry: StepEntry) -> StepRecord:
    """Return the record that knows that a node or an item has acted, if this step says so."""
    acted, root = steps.of_node(entry.node).acted, entry.intent.place.root
    if not entry.may_have_acted or root in acted:
        return steps
    if entry.node not in steps.actors:
        steps = steps._replace(actors=steps.actors.updated({entry.node: entry.version}))
    return steps.with_node(entry.node, acted=acted.set(root, entry.version))


def _actions_inherited(state: RunState, e: ev.ActionsInherited) -> RunState:
    steps = state.steps
    for entry in e.actions:
        place = entry.intent.place
        scope = steps.scope(entry.node, place.scope)
        scope = scope._replace(item=place.item, tools=scope.tools.set(entry.key, entry.id))
        steps = steps.with_entry(entry).with_scope(entry.node, place.scope, scope)
        steps = note_actor(steps, replace(entry, version=0))  # the first version may have renamed its node
    for no in e.noes:
        equal_noes = (*steps.inherited_noes.get(no.intent.digest, ()), no)
        steps = steps._replace(inherited_noes=steps.inherited_noes.updated({no.intent.digest: equal_noes}))
    by_identity = steps.failed_run_actions
    for action in e.of_failed_runs:
        identity = action.entry.intent.identity
        by_identity = by_identity.set(identity, (*by_identity.get(identity, ()), action))
    return state._replace(steps=steps._replace(failed_run_actions=by_identity))


def _step_ended(state: RunState, e: ev.StepEnded) -> RunState:
    entry = replace(state.steps.entries[e.step], state=e.outcome.state, outcome=e.outcome)
    steps = state.steps.with_entry(entry)
    if entry.may_have_acted:
        steps = steps._replace(latest_actions=(*steps.latest_actions[1 - MAX_EARLIER_ACTIONS :], entry.intent.digest))
    name = entry.intent.place.scope
    scope = steps.scope(entry.node, name)
    if scope.pass_id == entry.pass_id:
        has_rivals = ScopePass(state, entry.node, entry.intent.place, scope).has_open_steps(besides=entry.id)
        scope = scope.after_result(entry.key, e.at, e.outcome.seconds, has_rivals=has_rivals)
        steps = steps.with_scope(entry.node, name, scope._replace(progress=_after(scope.progress, entry)))
    rec = state.nodes.get(entry.node)
    if rec is not None and rec.lost and entry.state == "done" and entry.intent.kind == "action":
        state = state._replace(nodes=state.nodes.set(entry.node, rec._replace(lost=0)))  # it makes progress
    return _with_call_error(state._replace(steps=steps), entry, e.outcome)


def _with_call_error(state: RunState, ended: StepEntry, outcome: StepOutcome) -> RunState:
    """Notes in its request how an approved call has ended. A framework may hand the error to a model, and go on."""
    entry: StepEntry | None = ended
    while entry is not None and entry.request not in state.proposals:  # a repeat may have no vote of its own
        entry = state.steps.entries.get(entry.repeats or entry.previous)
    if entry is None or outcome.state not in ("done", "raised"):
        return state
    request = state.proposals[entry.request]
    error = outcome.error if outcome.state == "raised" else ""
    if error and outcome.doubt:
        error += " (it may have acted all the same)"
    if error == request.call_error:
        return state
    return state._replace(proposals=state.proposals.set(request.id, replace(request, call_error=error)))


def _drop(state: RunState, ids: Iterable[str]) -> RunState:
    """Marks steps as dropped. One that was allowed to start gives its key back to the call before it."""
    steps = state.steps
    for id_ in ids:
        entry = steps.entries[id_]
        steps = steps.with_entry(replace(entry, state="dropped"))
        name = entry.intent.place.scope
        scope = steps.scope(entry.node, name)
        if scope.tools.get(entry.key) == id_:  # it was allowed to start, and has not
            tools = scope.tools.update({entry.key: entry.previous or None})
            steps = steps.with_scope(entry.node, name, scope._replace(tools=tools))
    return state._replace(steps=steps)


def _steps_dropped(state: RunState, e: ev.StepsDropped) -> RunState:
    for id_ in e.steps if e.is_skipped else ():
        vote = state.proposals[state.steps.entries[id_].request]
        if vote.state is ProposalState.APPLIED:  # an open one is withdrawn, which says as much
            state = state._replace(proposals=state.proposals.set(vote.id, replace(vote, why_not_run=e.why)))
    return _drop(state, e.steps)


def _call_skipped(state: RunState, e: ev.CallSkipped) -> RunState:
    # Otherwise a tool that has taken no step would pass for unmarked.
    steps = unmarked_tools.note_marked(state.steps, e.node, e.tool)
    scope = steps.scope(e.node, e.place.scope)
    scope = scope._replace(progress=scope.progress._replace(skipped=scope.progress.skipped.updated({e.step: e.cause})))
    if e.cause == "failure":
        scope = scope._replace(unrun=scope.unrun.updated({scope.name_of_call(e.key): scope.stamp}))
    return state._replace(steps=steps.with_scope(e.node, e.place.scope, scope))


def _actions_released(state: RunState, e: ev.ActionsReleased) -> RunState:
    released = state.steps.of_node(e.node).released.union(e.released)
    return state._replace(steps=state.steps.with_node(e.node, released=released))


# -- waiting in place


def _node_parked(state: RunState, e: ev.NodeParked) -> RunState:
    steps = state.steps
    rec = state.nodes[e.node]._replace(state=NodeState.SUSPENDED, submitted=not e.gave_up)
    state = state._replace(nodes=state.nodes.set(e.node, rec))
    if not e.gave_up:
        return state._replace(steps=steps._replace(parked=steps.parked | {e.node}))
    state = state._replace(steps=steps._replace(given_up=steps.given_up | {e.node}), outstanding=state.outstanding - 1)
    return recount_upstreams(state, state.dag.dependents(e.node))


def _node_unparked(state: RunState, e: ev.NodeUnparked) -> RunState:
    rec = state.nodes[e.node]
    if rec.submitted:
        return state._replace(nodes=state.nodes.set(e.node, rec._replace(state=NodeState.RUNNING)))
    if state.dag.nodes[e.node].each is None:  # it may have waited as a map
        rec = rec._replace(items=rec.items.reopened().uncounted())
    state = state._replace(nodes=state.nodes.set(e.node, rec._replace(state=NodeState.READY)))
    return recount_upstreams(state, with_downs(state.dag, [e.node]))


def _slot_awaited(state: RunState, e: ev.SlotAwaited) -> RunState:
    without_slot = state.steps.without_slot.updated({e.node: (e.fence, e.why)})
    return state._replace(steps=state.steps._replace(without_slot=without_slot))


def without_ended_waits(state: RunState) -> RunState:
    """Return the state in which only those nodes are listed as waiting that still do. Many events end a wait."""

    def waiting(names: frozenset[str], *, is_submitted: bool) -> frozenset[str]:
        records = ((name, state.nodes.get(name)) for name in names)
        wanted = NodeState.SUSPENDED, is_submitted
        return frozenset(name for name, rec in records if rec is not None and (rec.state, rec.submitted) == wanted)

    parked = waiting(state.steps.parked, is_submitted=True)
    given_up = waiting(state.steps.given_up, is_submitted=False)
    return state._replace(steps=state.steps._replace(parked=parked, given_up=given_up))


STEPS: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.StepReached: _step_reached,
    ev.StepEnded: _step_ended,
    ev.StepsDropped: _steps_dropped,
    ev.CallSkipped: _call_skipped,
    ev.ActionsInherited: _actions_inherited,
    ev.ActionsReleased: _actions_released,
    ev.NodeParked: _node_parked,
    ev.NodeUnparked: _node_unparked,
    ev.SlotAwaited: _slot_awaited,
}


def drop_waits_of_ended(state: RunState) -> RunState:
    """A run that ends has withdrawn its proposals. That is no rejection of their calls."""
    entries = (state.steps.entries[id_] for id_ in state.steps.waits)
    return _drop(state, [entry.id for entry in entries if has_ended(state, entry.node)])


def has_ended(state: RunState, node: str) -> bool:
    """Whether a node will reach no further step."""
    return node not in state.nodes or state.nodes[node].state in SETTLED
