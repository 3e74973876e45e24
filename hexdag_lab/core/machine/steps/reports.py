"""Answers an attempt's report. Outcomes always count; only the current attempt may start anything."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution import maps, shards
from hexdag_lab.core.machine.model_calls import grants
from hexdag_lab.core.machine.notes.looks import decide_look
from hexdag_lab.core.machine.proposals.apply_proposal import voters
from hexdag_lab.core.machine.proposals.kinds import rules_for
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.model_calls import CallGrant
from hexdag_lab.core.runs.run import NodeState
from hexdag_lab.core.runs.shards import ItemLease
from hexdag_lab.core.runs.steps import NO_STEPS, StepGrant, StepIntent, StepReport

from . import waits
from .announced import AGAIN, REPLACED, AnnouncedStep, drop, grant_for
from .asked_questions import AnnouncedQuestion
from .passes import may_be_outdated, pass_id_of
from .planned_calls import DryRunCall
from .receives import AnnouncedReceive
from .renamed_keys import AnnouncedKey
from .repeats import NO_REPEATS, Repeated, answer_repeats_of_node
from .replies import reply_to_report
from .skipped_calls import skip_if_outdated
from .tool_calls import AnnouncedCall
from .whole_numbers import match_whole_numbers


def on_report(step: Step, sent: ms.CallsReported) -> None:
    """Handles a worker's report: records the steps that have ended, answers the new ones, and notes what waits."""
    rec = step.state.nodes.get(sent.node)
    is_spread = rec is not None and rec.spread is not None
    m = shards.as_of_node(step, sent) if is_spread else sent
    report = m.report.steps
    _record_ends(step, m)
    repeated = _answer_repeats(step, m)
    of_models = _decide_calls(step, m, repeated.calls)
    of_steps = [repeated.steps.get(intent.id) or _decide(step, m, intent) for intent in report.intents]
    items = _decide_items(step, m)
    _follow_new_list(step)
    reply_to_report(step, m, of_models, of_steps, items, sent.fence, repeats=repeated.counts)
    if m is sent:
        counts = (report != NO_STEPS or m.node in step.state.steps.parked) and _is_running(step, m)
    else:  # also if the shard has ended with this report
        counts = step.current(m) is not None
    if counts:
        _end_passes(step, m.node, report)
        _apply_early_approvals(step)
        waits.wake_decided(step, report.waiting)
        waits.note_idle(step, m.node, is_idle=shards.note_idle(step, m))


def _answer_repeats(step: Step, m: ms.CallsReported) -> Repeated:
    if len(m.report.repeats) != 1:
        return NO_REPEATS
    (repeats,) = m.report.repeats
    # Most nodes never get a note, and their calls take the short way.
    may_repeat = repeats.count or repeats.looks or step.state.steps.of_node(m.node).stamp.notes
    if not may_repeat or not _is_running(step, m):
        return NO_REPEATS
    return answer_repeats_of_node(step, m.node, m.report)


def _decide_calls(step: Step, m: ms.CallsReported, repeated: dict[str, CallGrant]) -> list[CallGrant]:
    """Answers the model calls of a report, in their order. `repeated` has the answers that are known already."""
    if not repeated:
        return grants.decide_report(step, m)
    others = tuple(intent for intent in m.report.intents if intent.id not in repeated)
    granted = iter(grants.decide_report(step, replace(m, report=replace(m.report, intents=others))))
    return [repeated.get(intent.id) or next(granted) for intent in m.report.intents]


def _decide_items(step: Step, m: ms.CallsReported) -> int | ItemLease:
    of_map = m.report.of_map
    if of_map is None:
        return 1
    if of_map.shard is None:
        return maps.decide_items(step, m, of_map)
    return shards.decide_items(step, m, of_map, of_map.shard)


def _follow_new_list(step: Step) -> None:
    """Drops the requests of the items that a map's first report says have gone, and notes those that are back."""
    for e in [event for event in step.events if isinstance(event, ev.ItemsReported)]:
        if e.report.absent:
            waiting = step.state.steps.waiting_in(e.node)
            unused = [entry for entry in waiting if entry.intent.place.root in e.report.absent]
            drop(step, e.node, unused, f"its item has left {e.node}")
        if e.report.returned:
            step.emit(ev.ItemsReturned, node=e.node, version=e.version, items=e.report.returned)


def record_outcomes(step: Step, report: StepReport) -> None:
    """Records the ends of steps, skipping known ones, because a report is repeated until it is answered."""
    for end in report.ends:
        entry = step.state.steps.entries.get(end.id)
        if entry is not None and entry.state in ("running", "unknown") and entry.outcome != end.outcome:
            waits.end_step(step, entry, end.outcome)


def _record_ends(step: Step, m: ms.CallsReported) -> None:
    """Records the outcomes in a report, and drops the steps that the user's code no longer waits for."""
    report = m.report.steps
    record_outcomes(step, report)
    if not report.dropped:
        return
    entries = filter(None, map(step.state.steps.entries.get, report.dropped))
    unused = [entry for entry in entries if entry.state in ("waiting", "running", "unknown")]
    if unused and not _is_running(step, m):  # its requests stay open for the next attempt
        unused = [entry for entry in unused if entry.state != "waiting"]
    drop(step, m.node, unused, "its caller no longer waits for it")


def _is_running(step: Step, m: ms.CallsReported) -> bool:
    """Whether a report is from the running attempt, and not from a copy that lives on in a cut-off worker."""
    # If a worker is cut off, the pool starts the same attempt on another one.
    rec = step.current(m)
    return rec is not None and rec.is_under_way and rec.runs_on(m.worker) and not rec.unmet


def _decide(step: Step, m: ms.CallsReported, intent: StepIntent) -> StepGrant:
    """Decides an announced step, if it comes from the node's current attempt. A replaced attempt may only read."""
    # An action that is left to finish may still read.
    replaced = StepGrant("run") if intent.kind == "read_only" else REPLACED
    rec = step.record(m.node)
    if rec is None or rec.fence != m.fence or step.state.resting:
        return replaced
    if rec.submitted and (rec.unmet or not rec.is_under_way):  # its start, or its input, is not in the journal yet
        return AGAIN
    if not rec.runs_on(m.worker) or not (rec.submitted or rec.state is NodeState.SUCCEEDED):
        return replaced
    is_new_action = intent.kind == "action" and intent.id not in step.state.steps.running
    if m.closing == "stop" and is_new_action and intent.place.scope == intent.place.root:
        return AGAIN  # until its process ends; the next attempt runs it
    return decide_step(step, m.node, intent, "" if m.worker == rec.worker else m.worker)


def decide_step(step: Step, node: str, intent: StepIntent, worker: str) -> StepGrant:
    """Decide a step of the current attempt, or of the current lease of a case."""
    if intent.kind == "look":
        return decide_look(step, node, intent)
    if (skip := skip_if_outdated(step, node, intent)) is not None:
        return skip
    known = step.state.steps.entries.get(intent.id)
    if known is not None and known.state != "waiting":
        return grant_for(step.state, known)
    announced = _kind_of(step, intent)(step, node, intent, worker)
    if announced.current.is_outdated:
        return StepGrant("refuse", why="its item has started again")
    announced.intent = match_whole_numbers(announced.current, intent)
    return announced.decide()


def _kind_of(step: Step, intent: StepIntent) -> type[AnnouncedStep]:
    if intent.renames:
        return AnnouncedKey
    if intent.kind == "question":
        return AnnouncedQuestion
    if intent.kind == "receive":
        return AnnouncedReceive
    return AnnouncedCall if step.state.dry_run is None else DryRunCall


def _apply_early_approvals(step: Step) -> None:
    """Applies the approvals that came while a node started again, now that it has made their calls again."""
    for id_ in step.state.approved:
        proposal = step.state.proposals[id_]
        if proposal.call is not None and not may_be_outdated(step.state, id_):
            rules_for(proposal).apply(step, voters(proposal))


def _end_passes(step: Step, node: str, report: StepReport) -> None:
    for place in report.ended_passes:
        ended = pass_id_of(step.state, node, place)
        waiting = step.state.steps.waiting_in(node)
        left = [entry for entry in waiting if entry.intent.place.root == place.root and entry.pass_id <= ended]
        drop(step, node, left, "its item has ended without it")
