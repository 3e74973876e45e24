"""Answers the steps that a restarted case or node only repeats, without journaling each of them again.

A conversation starts again after every long wait, and a node after every note. So their journals would otherwise grow
with the square of their length.

As long as a new pass announces the very steps of the latest one, in their order, it gets their results, and nothing
is journaled: its worker keeps the count. Before any other step, one `StepsRepeated` gives it those steps. From there on
the usual rules decide. Nothing is ever run from here.

So these steps are not marked as replayed. From a case's first question on, a restart does record its steps again.

A node's worker answers the looks between those steps itself, except for the last one. That look ends the repeats, so a
node that ends as before has its record complete.
"""

from __future__ import annotations

from dataclasses import replace
from typing import NamedTuple

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.queues.table import leased_case, queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.model_calls import CallGrant, CallIntent, CallReport
from hexdag_lab.core.runs.steps import Repeats, StepGrant, StepIntent, StepPlace

from .announced import grant_for
from .passes import pass_id_of, short_digest, stamp_of
from .record import ScopeRecord, StepEntry


class Repeated(NamedTuple):
    """The answers to those intents of a report that need no decision.

    Attributes:
        steps: The grants of tools and of `receive`, by the ids of their intents. `calls` has those of models.
        counts: As in `Grants.repeats`.
    """

    steps: dict[str, StepGrant]
    calls: dict[str, CallGrant]
    counts: tuple[int | None, ...]


NO_REPEATS = Repeated({}, {}, ())


def answer_repeats(step: Step, report: CallReport) -> Repeated:
    """Call this before any intent of a walker's report is decided."""
    steps = dict[str, StepGrant]()
    calls = dict[str, CallGrant]()
    counts = list[int | None]()
    for repeats in report.repeats:
        place = repeats.place
        if (matched := _match(step.state, _latest_pass(step.state, place), repeats, report)) is not None:
            steps |= matched.steps
            calls |= matched.calls
            counts += matched.counts
            continue
        counts.append(None)
        if not _is_about_to_begin(step.state, place):
            calls |= _held_back(step.state, place, report)
        elif repeats.count and _latest_pass(step.state, place) is not None:
            step.emit(ev.StepsRepeated, node=place.stage, place=place, count=repeats.count)
    return Repeated(steps, calls, tuple(counts))


def answer_repeats_of_node(step: Step, node: str, report: CallReport) -> Repeated:
    """Call this before any intent of a running attempt's report is decided."""
    state = step.state
    (repeats,) = report.repeats
    scope = _latest_pass_of_node(state, node, repeats.place)
    has_only_looks = not report.intents and all(intent.kind == "look" for intent in report.steps.intents)
    if scope is not None and has_only_looks and not repeats.count:  # looks before the first step are decided as usual
        return NO_REPEATS._replace(counts=(0,))
    if (matched := _match(state, scope, repeats, report)) is not None:
        return matched
    if repeats.count and not _has_begun(state, node, repeats.place):
        step.emit(ev.StepsRepeated, node=node, place=repeats.place, count=repeats.count)
    looks = state.nodes[node].notes.own
    if repeats.looks > looks.reached:
        look = repeats.looks - 1
        step.emit(ev.NotesRead, node=node, version=state.version, look=look, count=looks.count_at(look))
    return NO_REPEATS


def _has_begun(state: RunState, node: str, place: StepPlace) -> bool:
    return state.steps.scope(node, place.scope).pass_id >= pass_id_of(state, node, place)


def _latest_pass_of_node(state: RunState, node: str, place: StepPlace) -> ScopeRecord | None:
    """Return the record of a node's own scope, if a pass may repeat it: only notes or a crash have come between."""
    scope = state.steps.scope(node, place.scope)
    if not state.steps.of_node(node).stamp.notes or scope.pass_id > pass_id_of(state, node, place):
        return None
    looks = state.nodes[node].notes.own
    if looks.reached >= looks.made and not _has_begun(state, node, place):  # no look would end the repeats
        return None
    # A checkpoint saves how far the journal says that the pass has come.
    if scope.saved is not None or place.is_resumed or state.nodes[node].saved is not None:
        return None
    stamp = stamp_of(state, node, place)
    return scope if replace(scope.stamp, notes=stamp.notes) == stamp else None


def _latest_pass(state: RunState, place: StepPlace) -> ScopeRecord | None:
    """Return the record of a scope, if a pass may repeat it: only a crash or a wait has come between them."""
    case = leased_case(state, place)
    # Programs of 0.8 may read the replayed steps, but none of them calls `receive`.
    if case is None or case.stage != place.stage or not case.receives:
        return None
    scope = state.steps.scope(place.stage, place.scope)
    if scope.pass_id > pass_id_of(state, place.stage, place) or scope.stamp != stamp_of(state, place.stage, place):
        return None
    return scope


def _is_about_to_begin(state: RunState, place: StepPlace) -> bool:
    """Whether the pass at `place` has yet to begin. Reports repeat, so a copy may come during or after it."""
    case = leased_case(state, place)
    if case is None or case.stage != place.stage:
        return False
    return state.steps.scope(place.stage, place.scope).pass_id < pass_id_of(state, place.stage, place)


def _held_back(state: RunState, place: StepPlace, report: CallReport) -> dict[str, CallGrant]:
    """Tells unknown calls at `place` to wait, as a late copy's money would never be freed. Wanted ones come again."""
    if not queue_of(state).terms.group:
        return {}
    ids = (intent.id for intent in report.intents if intent.place == place and not intent.agent)
    return {id_: CallGrant("wait") for id_ in ids if id_ not in state.ledger.open and id_ not in state.ledger.entries}


def _match(state: RunState, scope: ScopeRecord | None, repeats: Repeats, report: CallReport) -> Repeated | None:
    """Return the answers to all intents of one pass; None unless they are the next steps of the latest one."""
    place = repeats.place
    if scope is None or not state.ledger.models.replay:
        return None
    of_steps = [intent for intent in report.steps.intents if intent.place == place]
    of_models = [intent for intent in report.intents if intent.place == place]
    steps = dict[str, StepGrant]()
    calls = dict[str, CallGrant]()
    count = repeats.count
    while of_steps or of_models:
        if count >= len(scope.progress.steps):
            return None
        id_ = scope.progress.steps[count]
        count += 1
        entry = state.steps.entries.get(id_)
        call = state.ledger.entries.get(id_)
        if call is not None and call.receipt.error:  # it has led to nothing
            continue
        if entry is not None and of_steps and _is_same_step(state, scope, entry, of_steps[0]):
            steps[of_steps.pop(0).id] = grant_for(state, entry)
        elif call is not None and of_models and _is_same_call(state, scope, id_, of_models[0]):
            calls[of_models.pop(0).id] = CallGrant("replay", call.receipt, arrival=scope.arrivals.get(call.step))
        else:
            return None
    return Repeated(steps, calls, (count,))


def _is_same_step(state: RunState, scope: ScopeRecord, entry: StepEntry, intent: StepIntent) -> bool:
    """Whether `intent` exactly repeats the settled step `entry`."""
    then = entry.intent
    if then.kind != intent.kind or intent.is_unreadable or not _is_settled(scope, entry):
        return False
    if intent.kind == "receive":
        case = queue_of(state).cases[intent.place.item]
        original = state.steps.entries.get(case.receive_at(case.receives_read + intent.number).step)
        return original is not None and original.key == entry.key
    if intent.changed_globals(then) and not intent.place.stage:
        return False
    is_same_call = (then.key, then.digest) == (intent.key, intent.digest)
    return is_same_call and (then.subject, then.injected_ids) == (intent.subject, intent.injected_ids)


def _is_settled(scope: ScopeRecord, entry: StepEntry) -> bool:
    """Whether a step is the last word under its key, and nobody has to be asked about it."""
    if entry.intent.kind == "question" or entry.is_superseded or entry.ran_as is not None or entry.outcome is None:
        return False
    latest = scope.tools.get(entry.key), scope.requests.get(entry.key)
    if entry.state == "rejected":
        return latest == (None, entry.id)
    has_value = entry.outcome.value is not None and not entry.outcome.doubt
    return entry.state in ("done", "raised") and has_value and latest == (entry.id, None)


def _is_same_call(state: RunState, scope: ScopeRecord, id_: str, intent: CallIntent) -> bool:
    call = state.ledger.entries[id_]
    if intent.is_fresh or intent.agent or not intent.digest or call.step != intent.step:
        return False
    answer = state.ledger.answers.get(short_digest(call.source.node, scope.stamp.sample, intent.digest))
    return answer is not None and answer.call == id_
