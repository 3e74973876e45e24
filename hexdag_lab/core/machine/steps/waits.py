"""Keeps track of steps that wait or run while things happen around them: decisions, lost workers, ended nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempt_failures import of_current_attempt
from hexdag_lab.core.machine.execution.run_control import move_now
from hexdag_lab.core.machine.execution.shards import wake
from hexdag_lab.core.machine.notes.looks import has_missed_note, start_again
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.core.runs.steps import StepOutcome, Wake
from hexdag_lab.core.runs.worker import WorkerState

from . import announced as announced_steps
from . import kept_answers, noes, replies, skipped_calls
from .evolve_steps import has_ended
from .passes import has_caller, restart_ahead
from .record import StepEntry
from .replay_rules import RULES, UNCHANGED

_DECISIONS = (ev.ProposalApplied, ev.ProposalRejected, ev.ProposalExpired, ev.ProposalWithdrawn, ev.ProposalSuperseded)


def follow_up(step: Step, before: RunState, m: ms.Message) -> None:
    """Call this after each message."""
    if step.state.steps.running and isinstance(m, ms.Attach | ms.WorkerSeen | ms.Started | ms.Lost | ms.Unbegun):
        _end_lost_actions(step, before, m)
    _follow_cases(step)
    _restart_noted(step)
    if isinstance(m, ms.Attach):  # release 0.7 has left such votes open
        announced_steps.withdraw_unawaited(
            step, [id_ for id_ in step.state.open if step.state.proposals[id_].call is not None]
        )
    if not (step.state.steps.waits or before.ledger.refused or before.ledger.holds or before.steps.given_up):
        return
    events = [event for event in step.events if not isinstance(event, replies.ROUTINE)]
    if not events:
        return
    steps = step.state.steps
    # A case keeps its version, whatever becomes of its stage.
    nodes = sorted({steps.entries[id_].node for id_ in steps.node_waits})
    for event in events:
        if isinstance(event, ev.VersionCommitted):
            _restart_edited(step, event.changeset, {*nodes, *before.steps.parked, *before.steps.given_up})
    for node in nodes:  # also one that has just started again, and is blocked or skipped at once
        if has_ended(step.state, node):
            announced_steps.drop(step, node, steps.waiting_in(node), f"{node} has ended without it")
    if any(isinstance(event, ev.VersionCommitted | ev.NodeStarted) for event in events):
        for node in nodes:
            _drop_unusable(step, node)
    decided = {event.proposal for event in events if isinstance(event, _DECISIONS)}
    decided.update(event.question for event in events if isinstance(event, ev.QuestionAnswered))
    wake_decided(step, sorted(id_ for request in decided for id_ in step.state.steps.awaited.get(request, ())))
    for node in sorted(before.ledger.holds.keys() - step.state.ledger.holds.keys()):
        rec = step.record(node)
        if step.state.version != before.version and rec is not None and rec.is_under_way:
            _end_attempt(step, node, "its inputs have changed")  # or a later yes would pay for the old ones
        wake(step, node, Wake(has_resumed=True))
    if any(isinstance(event, ev.RunResumed) for event in events):
        for node in sorted({*nodes, *before.ledger.refused}):
            wake(step, node, Wake(has_resumed=True))


def _follow_cases(step: Step) -> None:
    """Carry out the rest of the answer "same cases"."""
    for event in list(step.events):
        if isinstance(event, ev.NodeSucceeded) and step.state.steps.of_node(event.node).match is not None:
            step.emit(ev.MatchClosed, node=event.node, version=step.state.version)
        if isinstance(event, ev.KeysRenamed) and step.state.nodes[event.node].is_under_way:
            _end_attempt(step, event.node, "its keys were renamed")
            step.emit(ev.NodeUnparked, node=event.node, version=step.state.version)


def _restart_noted(step: Step) -> None:
    """Restarts the nodes that wait for a person and have missed a note, or a yes would go to an outdated request.

    An `LLMAgent` that has begun an action goes on instead, without the calls that wait for a vote."""
    if step.state.waiters and any(isinstance(event, ev.VersionCommitted | ev.NodeSuspended) for event in step.events):
        for question in step.state.open_questions():  # some have ended their attempts
            rec = step.record(question.node)
            if rec is None or rec.waits_for != question.id or kept_answers.keeps_answer(step.state, question.node):
                continue
            if has_missed_note(step.state, question.node):
                start_again(step, question.node, "it was waiting for a person")
    steps = step.state.steps
    if not (step.events and steps.node_waits):
        return
    for node in sorted({steps.entries[id_].node for id_ in steps.node_waits}):
        if has_ended(step.state, node) or not has_missed_note(step.state, node):
            continue
        rec = step.state.nodes[node]
        waiting = steps.waiting_in(node)
        if not any(entry.pass_id[:2] == (rec.fence, rec.repeats) for entry in waiting):  # it is still replaying
            continue
        if kept_answers.keeps_answer(step.state, node):
            skipped_calls.skip_waiting_calls(step, node)
        elif node not in steps.running.values():  # that action would be left half done
            start_again(step, node, "it was waiting for a person")
            # A no stays, in case the node only replays that call.
            waiting = [entry for entry in waiting if not noes.is_rejected(step.state, entry)]
            is_of_agent = all(entry.intent.looks and entry.request in step.state.proposals for entry in waiting)
            announced_steps.drop(step, node, waiting, f"{node} starts again to read a note", is_skipped=is_of_agent)


def _drop_unusable(step: Step, node: str) -> None:
    unusable = [entry for entry in step.state.steps.waiting_in(node) if _is_unusable(step.state, entry)]
    announced_steps.drop(step, node, unusable, f"{node} starts afresh")
    if unusable and node in step.state.steps.given_up:
        step.emit(ev.NodeUnparked, node=node, version=step.state.version)


def _is_unusable(state: RunState, entry: StepEntry) -> bool:
    """Whether the attempt of a waiting step is over, and no later one could take its request over."""
    if has_caller(state, entry):
        return False
    is_map = state.dag.nodes[entry.node].each is not None
    return is_map != bool(entry.intent.place.root) or RULES[restart_ahead(state, entry)].votes == "none"


def wake_decided(step: Step, ids: Iterable[str]) -> None:
    """Tell those of some waiting steps to go on that need not wait any longer."""
    steps = step.state.steps
    by_node = defaultdict[str, list[str]](list)
    for entry in filter(None, map(steps.entries.get, ids)):
        if entry.id not in steps.waits or announced_steps.is_decided(step.state, entry.request):
            by_node[entry.node].append(entry.id)
    for node, decided in by_node.items():
        wake(step, node, Wake(tuple(decided)))


def note_idle(step: Step, node: str, *, is_idle: bool) -> None:
    """Parks a node whose attempt reports that all its work waits, and unparks it when that is over."""
    state = step.state
    is_parked = node in state.steps.parked
    if is_parked and not is_idle:
        step.emit(ev.NodeUnparked, node=node, version=state.version)
    if is_parked or not is_idle or not _has_to_wait(state, node):
        return
    _drop_passed(step, node)
    if node in state.moves:
        move_now(step, node, state.moves[node].to, "while it waits")
        return
    step.take_back_below(node, f"upstream {node} waits for a decision")
    actions = (state.steps.entries[id_].intent.name for id_, actor in state.steps.running.items() if actor == node)
    step.emit(ev.NodeParked, node=node, version=state.version, in_action=min(actions, default=""))


def _drop_passed(step: Step, node: str) -> None:
    """Drops the old requests that an edited scope has not repeated by the time that it waits again."""
    # By then it has made all the requests that it makes side by side.
    state = step.state
    waiting = state.steps.waiting_in(node)
    arrived = {entry.intent.place.scope for entry in waiting if has_caller(state, entry)}
    left = (entry for entry in waiting if entry.intent.place.scope in arrived and not has_caller(state, entry))
    passed = [entry for entry in left if restart_ahead(state, entry) not in UNCHANGED]
    announced_steps.drop(step, node, passed, "its code has taken other steps since")


def note_slot_kept(step: Step, m: ms.SlotKept) -> None:
    if step.current(m) is not None:
        step.emit(ev.SlotAwaited, node=m.node, version=step.state.version, fence=m.fence, why=m.why)


def _has_to_wait(state: RunState, node: str) -> bool:
    """Whether the attempt really has to wait. A decision may have crossed its report that it waits."""
    rec = state.nodes[node]
    own = [entry for entry in state.steps.waiting_in(node) if entry.pass_id[:2] == (rec.fence, rec.repeats)]
    if node in state.ledger.refused or node in state.ledger.holds:
        return True
    return bool(own) and not any(announced_steps.is_decided(state, entry.request) for entry in own)


@of_current_attempt
def give_up(step: Step, m: ms.Suspended, rec: NodeRecord) -> None:
    """Records the end of an attempt that was waiting for people or money. Its requests stay open."""
    has_to_wait = _has_to_wait(step.state, m.node)
    _end_attempt(step, m.node, m.gave_up)
    if not has_to_wait or m.node in step.state.ledger.refused:  # a pause keeps it from being submitted
        step.emit(ev.NodeUnparked, node=m.node, version=step.state.version)


def _end_attempt(step: Step, node: str, why: str) -> None:
    step.take_back_below(node, f"upstream {node} waits for a decision")
    step.recall([node])
    step.emit(ev.NodeParked, node=node, version=step.state.version, gave_up=why)


def _restart_edited(step: Step, change: Changeset, waiting: set[str]) -> None:
    """Restarts the waiting nodes whose code has changed. They would otherwise keep their old code for days."""
    # A node that is running may finish with its old code.
    for node in sorted(waiting.intersection(change.changed, step.state.nodes)):
        if change.nodes[node].old == change.nodes[node].after:
            continue
        if step.state.nodes[node].is_under_way:
            _end_attempt(step, node, "its code has changed")
        if node in step.state.steps.given_up:
            step.emit(ev.NodeUnparked, node=node, version=step.state.version)


# -- outcomes


def end_step(step: Step, entry: StepEntry, outcome: StepOutcome) -> None:
    """Journal the outcome of a tool. A late one answers the question whether it was done."""
    version = entry.version if entry.intent.place.stage else step.state.version
    step.emit(ev.StepEnded, node=entry.node, version=version, step=entry.id, tool=entry.intent.name, outcome=outcome)
    asking = step.state.steps.scope(entry.node, entry.intent.place.scope).requests.get(entry.key, "")
    if asking in step.state.steps.waits:
        wake(step, entry.node, Wake((asking,)))


def _end_lost_actions(step: Step, before: RunState, m: ms.Message) -> None:
    changes = (event for event in step.events if isinstance(event, ev.ShardChanged))
    lost_shards = {(event.node, event.worker): event.why for event in changes if event.change == "lost"}
    for id_ in step.state.steps.running:
        entry = step.state.steps.entries[id_]
        if why := _why_lost(entry, before, m) or lost_shards.get((entry.node, entry.worker)):
            end_step(step, entry, StepOutcome("unknown", error=why))


def _why_lost(entry: StepEntry, before: RunState, m: ms.Message) -> str:
    """Say why an action will report no outcome; empty if it may."""
    gone = f"its worker {entry.worker} is gone"
    fence, repeat, _ = entry.pass_id
    match m:
        case ms.Attach():
            return "the lab has stopped while it ran"
        case ms.WorkerSeen(state=WorkerState.FAILED | WorkerState.GONE) if m.worker == entry.worker:
            return gone
        case ms.Started() if (m.node, m.fence) == (entry.node, fence) and m.repeat > repeat:
            return gone
        case ms.Lost() | ms.Unbegun() if (m.node, m.fence) == (entry.node, fence):
            rec = before.nodes.get(m.node)
            return gone if rec is not None and rec.submitted and rec.fence == fence else ""
    return ""
