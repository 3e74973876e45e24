"""How events change a run's `CallLedger`: a part of `evolve`."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import replace
from fractions import Fraction
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.budget.item_limit import charge_item, forget_case, forget_maps
from hexdag_lab.core.machine.queues.table import leased_case
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps import unmarked_tools
from hexdag_lab.core.machine.steps.passes import ScopePass
from hexdag_lab.core.machine.trials import evolve_record
from hexdag_lab.core.runs.agent_calls import Usage, call_of_receipt, receipt_of_call
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.model_calls import FREE, NO_CALLS, CallReceipt, CallReservation, CallSource
from hexdag_lab.core.runs.steps import StepPlace

from . import amounts
from .cost_guard import COST_GUARD, guard_new_passes
from .ledger import CallAccount, CallEntry, RecordedAnswer


def _with_account(state: RunState, name: str, new: CallAccount) -> RunState:
    """Replace an account, and let the run's sums follow."""
    ledger = state.ledger
    old = ledger.account(name)
    held = _follow(ledger.held, old.held, new.held)
    ledger = ledger._replace(accounts=ledger.accounts.set(name, new), held=held)
    return state._replace(ledger=ledger, paid=_follow(state.paid, old.charged, new.charged))


def _follow(total: Fraction, old: Fraction, new: Fraction) -> Fraction:
    """Return a sum after one of its parts has changed. Fractions are slow, and often the part is the whole."""
    if new is old:
        return total
    return new if total is old else total + new - old


def _add_reserved(state: RunState, source: CallSource, amount: Fraction) -> RunState:
    if not amount:
        return state
    account = state.ledger.account(source.account)
    return _with_account(state, source.account, account._replace(reserved=account.reserved + amount))


def reserve(state: RunState, *reservations: CallReservation) -> RunState:
    """Return the state with some reservations, each in place of an earlier one of the same call."""
    by_id = {reservation.id: reservation for reservation in reservations}
    for id_, reservation in by_id.items():
        state = _add_reserved(_release(state, id_), reservation.source, reservation.amount or FREE)
    return state._replace(ledger=state.ledger._replace(open=state.ledger.open.updated(by_id)))


def held_with(state: RunState, reservation: CallReservation) -> Fraction:
    """Return all money that would be set aside after `reserve`."""
    return _add_reserved(_release(state, reservation.id), reservation.source, reservation.amount or FREE).ledger.held


def _release(state: RunState, id_: str) -> RunState:
    reservation = state.ledger.open.get(id_)
    if reservation is None:
        return state
    state = _add_reserved(state, reservation.source, -(reservation.amount or FREE))
    return state._replace(ledger=state.ledger._replace(open=state.ledger.open.without([id_])))


def _count(state: RunState, entry: CallEntry, times: int) -> RunState:
    account = state.ledger.account(entry.source.account)
    account = account._replace(totals=account.totals.plus(entry.receipt, times))
    if not entry.source.kind.is_real:
        account = account._replace(outside_pass=account.outside_pass.plus(entry.receipt, times))
    state = _with_account(state, entry.source.account, account)
    if entry.source.item is not None:
        state = charge_item(state, entry.source, entry.receipt.cost, times)
    return state._replace(ledger=state.ledger._replace(totals=state.ledger.totals.plus(entry.receipt, times)))


def _forget(state: RunState, id_: str) -> RunState:
    """Take back what a call was charged when it seemed lost, or what is set aside for it."""
    entry = state.ledger.entries.get(id_)
    if entry is None:
        return _release(state, id_)
    state = _count(state, entry, -1)
    return state._replace(ledger=state.ledger._replace(entries=state.ledger.entries.delete(id_)))


def _book(state: RunState, entry: CallEntry) -> RunState:
    state = _count(_forget(state, entry.receipt.id), entry, 1)
    ledger = state.ledger if entry.receipt.rates is None else amounts.learn_rates(state.ledger, entry.receipt)
    return state._replace(ledger=ledger._replace(entries=ledger.entries.set(entry.receipt.id, entry)))


def reservation_of(state: RunState, id_: str) -> CallReservation | None:
    """Return the reservation of a call that has no receipt yet."""
    entry = state.ledger.entries.get(id_)
    return state.ledger.open.get(id_) if entry is None else entry.lost


def _calls_reserved(state: RunState, e: ev.CallsReserved) -> RunState:
    """Updates the ledger's open model calls: releases and adds reservations, and notes queued calls and new routes."""
    for id_ in e.released:
        state = _forget(state, id_)
    state = reserve(state, *e.reservations)
    for id_ in (*e.queued, *e.dequeued):
        call = replace(state.ledger.open[id_], is_queued=id_ in e.queued, slot_request=e.slot_request)
        state = state._replace(ledger=state.ledger._replace(open=state.ledger.open.updated({id_: call})))
    if not e.routes:
        return state
    routes = state.ledger.routes.updated({route.name: route for route in e.routes})
    return state._replace(ledger=state.ledger._replace(routes=routes))


def _model_called(state: RunState, e: ev.ModelCalled) -> RunState:
    """Books a model call that has ended, or its later bill, and records its answer for replay."""
    if e.is_billed:
        return _book_bill(state, e.call)
    if e.call.response and not e.call.replayed:
        unbilled = state.ledger.unbilled.set(e.call.response, e.call.id)
        state = state._replace(ledger=state.ledger._replace(unbilled=unbilled))
    reservation = reservation_of(state, e.call.id)
    key = "" if reservation is None else reservation.key
    is_in_pass = reservation is not None and reservation.place is not None
    lost = reservation if e.is_lost else None
    may_be_repeated = e.source.is_walker or (is_in_pass and e.source.item is None)
    step = reservation.step if reservation is not None and may_be_repeated else ""
    if e.source.payer:
        state = _charge_payer(state, e)
    state = _book(state, CallEntry(e.seq, e.at, e.version, e.source, e.call, lost, key, is_in_pass, step))
    if reservation is not None and not e.is_lost:
        state = _record_answer(state, reservation, e)
    return add_to_pass(state, e.source, e.call)


def _charge_payer(state: RunState, e: ev.ModelCalled) -> RunState:
    """Adds a call to its agent's totals. One that seemed lost, and is reported after all, keeps its upper bound."""
    reservation = state.ledger.open.get(e.call.id)
    if reservation is None or e.call.replayed:
        return state
    call = call_of_receipt(e.call, e.source.node, reservation.tokens)
    usage = state.calls.get(e.source.payer, Usage()).plus(call)
    return state._replace(calls=state.calls.updated({e.source.payer: usage}))


def _book_bill(state: RunState, billed: CallReceipt) -> RunState:
    """Replaces a model call's figures with the billed ones. It keeps its place among the steps, and its answer."""
    entry = state.ledger.entries[billed.id]
    source, old = entry.source, entry.receipt
    state = _book(state, entry._replace(receipt=billed))
    state = state._replace(ledger=state.ledger._replace(unbilled=state.ledger.unbilled.delete(old.response)))
    rec = state.nodes.get(source.node)
    if rec is None or not (rec.calls.estimated or rec.calls.unpriced):  # a new pass has begun without it
        return state
    return add_to_pass(add_to_pass(state, source, old, -1), source, billed)


def _record_answer(state: RunState, reservation: CallReservation, e: ev.ModelCalled) -> RunState:
    """Remembers a model call's answer under its replay key, and notes the call as a step of its pass or trial."""
    answers = state.ledger.answers
    replayed = answers.get(reservation.key) if reservation.replays else None
    origin = e.call.id if replayed is None else replayed.origin
    if reservation.key and e.call.is_replayable:
        answer = RecordedAnswer(e.call.id, reservation.code, reservation.failures, origin)
        state = state._replace(ledger=state.ledger._replace(answers=answers.set(reservation.key, answer)))
    if reservation.source.kind is AttemptKind.TRIAL:
        return evolve_record.note_call_in_trial(state, reservation)
    return _note_step(state, reservation, e.call, origin, e.at)


def _is_current(state: RunState, source: CallSource, place: StepPlace) -> bool:
    if source.is_walker:
        return leased_case(state, place) is not None
    rec = state.nodes.get(source.node)
    if rec is None or rec.fence != source.fence:
        return False
    return rec.worker == source.worker if rec.spread is None else rec.runs_on(source.worker)


def _note_step(state: RunState, call: CallReservation, receipt: CallReceipt, origin: str, at: float) -> RunState:
    """Return the state with a model call that has ended among the steps of its pass."""
    source = call.source
    if call.place is None or not _is_current(state, source, call.place):
        return state
    current = ScopePass.at(state, source.node, call.place, at)
    if current.is_outdated:
        return state
    progress = current.scope.progress.after_call(receipt, call.step, origin)
    scope = current.scope._replace(progress=progress)
    if call.turn and receipt.is_replayable:
        scope = scope._replace(turns=scope.turns.set(call.turn, (call.key, call.step)))
    has_rivals = current.has_open_steps()
    if receipt.replayed:
        scope = scope.after_replay(call.step, has_rivals=has_rivals)
    elif not receipt.error:
        scope = scope.after_result(call.step, at, receipt.seconds, has_rivals=has_rivals)
    state = current.stored(scope)
    if receipt.sub_agents:
        state = state._replace(steps=unmarked_tools.note_sub_agents(state.steps, source.node, receipt.sub_agents))
    if asked := current.scope.progress.asked_tools:
        state = state._replace(steps=unmarked_tools.note_unmarked(state.steps, source.node, asked, state.seq + 1))
    return state


def add_to_pass(state: RunState, source: CallSource, receipt: CallReceipt, times: int = 1) -> RunState:
    """Count a call among those behind its node's result, unless it is of an earlier attempt."""
    rec = state.nodes.get(source.node)
    if rec is None or receipt.error or not (source.is_walker or rec.fence == source.fence):
        return state
    as_sent = replace(receipt, replayed=False) if receipt.replayed else receipt
    return state._replace(nodes=state.nodes.set(source.node, rec._replace(calls=rec.calls.plus(as_sent, times))))


def book_agent_call(state: RunState, e: ev.AgentCalled) -> RunState:
    """Charge the call of an agent, and list it with the others."""
    source = source_of(e)
    receipt = receipt_of(e)
    if source.node in state.nodes:
        source = replace(source, fence=state.nodes[source.node].fence)
    if not e.call.requests and not e.call.cost:  # its own limits have stopped it
        return _forget(state, receipt.id)
    state = _book(state, CallEntry(e.seq, e.at, state.version, source, receipt))
    return add_to_pass(state, source, receipt)


def source_of(e: ev.AgentCalled) -> CallSource:
    """Return who has made the call of an agent."""
    return CallSource(e.call.about if e.call.purpose == "run" else "", item=e.call.item, agent=e.agent)


def receipt_of(e: ev.AgentCalled) -> CallReceipt:
    """Return the call of an agent in the form of any other."""
    return receipt_of_call(e.call, e.call.reservation or f"agent-{e.seq}")


def _call_refused(state: RunState, e: ev.CallRefused) -> RunState:
    state = _with_account(state, e.node, state.ledger.account(e.node)._replace(was_refused=True))
    ledger = state.ledger._replace(refused=state.ledger.refused.updated({e.node: e.amount}), unpriced=e.unpriced)
    return state._replace(ledger=ledger._replace(refused_cases=ledger.refused_cases.union(e.cases)))


def _node_paced(state: RunState, e: ev.NodePaced) -> RunState:
    rec = state.nodes[e.node]
    return state._replace(nodes=state.nodes.set(e.node, rec._replace(items=rec.items._replace(pace=e.pace))))


def _study_charged(state: RunState, e: ev.StudyCharged) -> RunState:
    ledger = state.ledger
    paid, held = ledger.studies.get(e.study, (FREE, FREE))
    estimated = ledger.estimated_studies - {e.study}
    if e.is_estimate:
        estimated |= {e.study}
    studies = ledger.studies.updated({e.study: (e.paid, e.held)})
    ledger = ledger._replace(studies=studies, held=ledger.held + e.held - held, estimated_studies=estimated)
    return state._replace(ledger=ledger, paid=state.paid + e.paid - paid)


CALLS: dict[type, Callable[[RunState, Any], RunState]] = {
    **COST_GUARD,
    ev.CallsReserved: _calls_reserved,
    ev.ModelCalled: _model_called,
    ev.CallRefused: _call_refused,
    ev.NodePaced: _node_paced,
    ev.StudyCharged: _study_charged,
    ev.ModelsSet: lambda state, e: state._replace(ledger=state.ledger._replace(models=e.models)),
}


# -- What other events mean for calls. Each function gets the state before the event, and the state after it.


def _declare(before: RunState, state: RunState, e: Any) -> RunState:
    """Moves a node's newly charged `cost=` into its account, where its calls may have paid for that already."""
    if state.paid is before.paid or state.paid == before.paid:
        return state
    account = state.ledger.account(e.node)
    account = account._replace(declared=account.declared + state.paid - before.paid)
    return _with_account(state._replace(paid=before.paid), e.node, account)


def _begin_pass(state: RunState, node: str) -> RunState:
    rec = state.nodes[node]
    if not rec.calls.calls:
        return state
    return state._replace(nodes=state.nodes.set(node, rec._replace(calls=NO_CALLS)))


def _node_started(before: RunState, state: RunState, e: ev.NodeStarted) -> RunState:
    state = _declare(before, state, e)
    if not state.ledger.totals.calls:
        return state
    spec = state.dag.entries[e.node].spec
    account = state.ledger.account(e.node)
    if account.was_refused:
        state = _with_account(state, e.node, account._replace(was_refused=False))
    return state if spec.each is not None else _begin_pass(state, e.node)


def _items_reported(before: RunState, state: RunState, e: ev.ItemsReported) -> RunState:
    state = _declare(before, state, e)
    keeps_no_item = e.report.total is not None and not state.nodes[e.node].items.saved
    return _begin_pass(state, e.node) if keeps_no_item else state


def _version_committed(before: RunState, state: RunState, e: ev.VersionCommitted) -> RunState:
    if state.queue is not None:  # a change starts no case again, and those that lack money keep their code
        return state
    state = guard_new_passes(state, e)
    state = forget_maps(state, [*e.changeset.changed, *e.changeset.removed])
    if not state.ledger.refused:
        return state
    return _without_refusals(state, [*e.changeset.changed, *e.changeset.removed])  # new code may ask for less


def _without_refusals(state: RunState, nodes: Collection[str]) -> RunState:
    return state._replace(ledger=state.ledger._replace(refused=state.ledger.refused.without(nodes)))


def _resumed(before: RunState, state: RunState, e: Any) -> RunState:
    return state._replace(ledger=state.ledger._replace(refused=FrozenDict(), refused_cases=frozenset()))


def _cases_moved(before: RunState, state: RunState, e: ev.CasesMoved) -> RunState:
    """A case that asks has to go on after the answer, whether or not there is money by then."""
    if e.state not in ("asking", "listening") or not state.ledger.refused_cases:
        return state
    return state._replace(ledger=state.ledger._replace(refused_cases=state.ledger.refused_cases.difference(e.keys)))


CALL_FOLLOW_UPS: dict[type, Callable[[RunState, RunState, Any], RunState]] = {
    ev.NodeStarted: _node_started,
    ev.NodeRepeated: _declare,
    ev.NodeSucceeded: lambda before, state, e: forget_maps(_declare(before, state, e), [e.node]),
    ev.NodeFailed: lambda before, state, e: forget_maps(state, [e.node]),
    ev.CaseEnded: lambda before, state, e: forget_case(state, e.key),
    ev.CasesMoved: _cases_moved,
    ev.NodeTried: _declare,
    ev.StageEnded: _declare,
    ev.ItemsReported: _items_reported,
    ev.NodeReused: lambda before, state, e: _begin_pass(state, e.node),
    ev.VersionCommitted: _version_committed,
    ev.AnswerCheckEnded: lambda before, state, e: _without_refusals(state, [e.node]),
    ev.RunResumed: _resumed,
    ev.RunWoken: _resumed,
    ev.StudyExtended: _resumed,
}
