"""Decides the calls that attempts and agents announce, and records those that have ended.

A call reserves the most that it is expected to cost. If that does not fit, it waits while other calls may give money
back, and is refused only when none can.
"""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.budget.case_costs import promised_to_cases
from hexdag_lab.core.machine.budget.item_limit import stop_for_item
from hexdag_lab.core.machine.budget.limits import Purse
from hexdag_lab.core.machine.proposals.advice import reviewer_seats
from hexdag_lab.core.machine.queues.retries import replay_in_order
from hexdag_lab.core.machine.queues.table import leased_case, version_at
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.changed_agents import as_first_asked, settled_calls, with_turn
from hexdag_lab.core.machine.steps.passes import ScopePass, code_of, short_digest, stamp_of
from hexdag_lab.core.machine.steps.replay_rules import RULES, RestartCounts, restart_between
from hexdag_lab.core.machine.trials.rewind import RewoundPass
from hexdag_lab.core.runs.model_calls import (
    AGAIN,
    FREE,
    AgentLimits,
    CallGrant,
    CallIntent,
    CallReceipt,
    CallReport,
    CallReservation,
    CallSource,
    ModelRoute,
    dollars,
)

from .amounts import amount_of, has_assumed_price, rest_for, unreserved_beside, with_assumed_price
from .cost_guard import question_for, why_held
from .evolve_calls import held_with, reservation_of, reserve
from .ledger import RecordedAnswer

MAX_CALL_SECONDS = 600.0  #: the timeout of the SDKs; an older call is probably a stream that nobody reads
AGENT_GRACE = 30.0  #: seconds for an agent's report to arrive
LOST = "its answer was lost"


class CallLimit(NamedTuple):
    """What the calls of a run or a study may cost in all.

    Attributes:
        name: The limit as a refusal names it.
        is_shared: Whether calls outside of this ledger may still give money back.
    """

    amount: Fraction
    name: str
    is_shared: bool = False


def limit_of(state: RunState, node: str = "") -> CallLimit | None:
    """Return the limit for a call in a run; None if there is none."""
    budget = state.budget
    if budget is None or budget.cost is None:
        return None
    if node in state.dag and state.dag.entries[node].spec.always:
        return None
    promised = Purse(state, budget).promised + promised_to_cases(state, except_stage=node)
    of_earlier_days = state.paid - state.paid_of_budget
    studies_hold = any(held for _, held in state.ledger.studies.values())
    return CallLimit(
        of_earlier_days + budget.cost - promised, f"the run's budget of {dollars(budget.cost)}", studies_hold
    )


def decide_report(step: Step, m: ms.CallsReported) -> list[CallGrant]:
    """Decide the report of an attempt in a run. Calls of one that no longer counts are still billed, so they count."""
    record_ends(step, m.report)
    _record_uncounted(step, m)
    if not (m.report.intents or m.report.routes):
        return []
    rec = step.record(m.node)
    source = CallSource(m.node, m.fence, 0 if rec is None else rec.started, m.worker)
    limit = limit_of(step.state, m.node)
    held = _held_back(step, m, source)
    free = replace(m.report, intents=tuple(intent for intent in m.report.intents if intent.id not in held))
    grants = grant_all(step, free, source, limit)
    if step.current(m) is not None:
        note_refusal(step, replace(m, report=free), grants)
    granted = iter(grants)
    return [held.get(intent.id) or next(granted) for intent in m.report.intents]


def _record_uncounted(step: Step, m: ms.CallsReported) -> None:
    for receipt in m.report.receipts:
        if receipt.is_uncounted and receipt.id not in step.state.ledger.entries:
            source = CallSource(m.node, m.fence, worker=m.worker)
            step.emit(ev.ModelCalled, node=m.node, version=step.state.version, source=source, call=receipt)


def _held_back(step: Step, m: ms.CallsReported, source: CallSource) -> dict[str, CallGrant]:
    """Return the refusals of the calls that need a person's yes, and ask for that."""
    state = step.state
    if not (state.ledger.holds or state.ledger.guarded):
        return {}
    if step.current(m) is None or (hold := state.ledger.holds.get(m.node) or question_for(state, m.node)) is None:
        return {}
    new = (intent for intent in m.report.intents if not intent.agent and intent.id not in state.ledger.open)
    paid = [intent.id for intent in new if _reservation_for(state, intent, source, step.at).amount != FREE]
    if paid and m.node not in state.ledger.holds:
        step.emit(ev.SpendingHeld, node=m.node, version=state.version, items=hold.items, cost=hold.cost)
    return dict.fromkeys(paid, CallGrant("refuse", why=f"{m.node} {why_held(hold)}"))


def on_agent_intent(step: Step, m: ms.ReserveCall) -> None:
    """Answer an agent that is about to ask its model for a vote, a proposal or an experiment."""
    state = step.state
    if m.intent.agent not in state.seats and m.intent.agent not in reviewer_seats(state):
        step.reply(Refused(f"{m.intent.agent} is no member of run {state.run}", rule="stranger"))
        return
    (grant,) = grant_all(step, CallReport((m.intent,)), CallSource(), limit_of(state))
    step.reply([grant.kind, grant.why])


def set_models(step: Step, m: ms.SetModels) -> None:
    if step.state.ledger.models != m.models and not step.state.finished:
        step.emit(ev.ModelsSet, models=m.models, by=m.by)
    step.reply(True)


def note_refusal(step: Step, m: ms.CallsReported, grants: list[CallGrant]) -> None:
    """Record that a node lacks money. Outside of a queue, its agent gives no answer instead, as it does for a vote."""
    pairs = zip(m.report.intents, grants, strict=True)
    refused = [intent for intent, grant in pairs if grant.kind == "refuse" and (intent.place or not intent.agent)]
    amounts = [amount_of(step.state, intent) or FREE for intent in refused]
    if not amounts:
        return
    state = step.state
    known = state.ledger.refused.get(m.node)
    amount = max(known or FREE, *amounts)
    leased = (leased_case(state, intent.place) for intent in refused if intent.place and intent.place.stage)
    cases = {case.key for case in leased if case and case.state == "running"} - state.ledger.refused_cases
    if amount != known or cases:
        unpriced = next((intent.model for intent in refused if has_assumed_price(state, intent)), "")
        about = {"node": m.node, "version": state.version, "cases": tuple(sorted(cases))}
        step.emit(ev.CallRefused, amount=amount, unpriced=unpriced, **about)


def record_ends(step: Step, report: CallReport) -> None:
    """Journal the calls that have ended. A report is repeated until it is answered, so known ones are skipped."""
    for receipt in report.receipts:
        if receipt.is_bill:
            _record_bill(step, receipt)
        elif (reservation := reservation_of(step.state, receipt.id)) is not None:
            priced_receipt = with_assumed_price(step.state, receipt) if receipt.price is None else receipt
            _record(step, reservation, _with_reserved_price(priced_receipt, reservation))
    if released := tuple(id_ for id_ in report.unsent if reservation_of(step.state, id_) is not None):
        step.emit(ev.CallsReserved, released=released)


def _record_bill(step: Step, bill: CallReceipt) -> None:
    """Any node may fetch a response, and any number of times. Only the first bill finds its call."""
    ledger = step.state.ledger
    entry = ledger.entries.get(ledger.unbilled.get(bill.response) or "")
    if entry is None:
        return
    receipt = entry.receipt.with_bill(bill, ledger.models)
    source = entry.source
    step.emit(ev.ModelCalled, node=source.node, version=entry.version, source=source, call=receipt, is_billed=True)


def _with_reserved_price(receipt: CallReceipt, reservation: CallReservation) -> CallReceipt:
    """A lost answer names no model, so only the ledger may know its price."""
    if receipt.price is not None or not reservation.amount:
        return receipt
    return replace(receipt, price=reservation.amount, is_estimate=True)


def _record(step: Step, reservation: CallReservation, receipt: CallReceipt, *, is_lost: bool = False) -> None:
    source = reservation.source
    version = step.state.version
    if step.state.queue is not None:
        version = version_at(step.state, reservation.place)
    step.emit(ev.ModelCalled, node=source.node, version=version, source=source, call=receipt, is_lost=is_lost)


def grant_all(step: Step, report: CallReport, source: CallSource, limit: CallLimit | None) -> list[CallGrant]:
    """Return a grant for each intent of a report, and journal the reservations."""
    state = step.state
    is_limited = limit is not None or (state.budget is not None and state.budget.item is not None)
    grants = list[CallGrant]()
    reservations = list[CallReservation]()
    for intent in report.intents:
        if (late := _grant_for_booked(state, intent)) is not None:
            grants.append(late)
            continue
        reservation = _reservation_for(state, intent, source, step.at)
        known = state.ledger.open.get(intent.id)
        if known is not None and _is_repeat(known, reservation):
            grants.append(_grant_for_turn(state, intent, known, step.at))
            continue
        if (stop := _stop_for_caller(state, intent, reservation)) is not None:
            grants.append(stop)
            continue
        if is_limited and (stop := stop_for_item(state, intent, reservation, step.at)) is not None:
            grants.append(stop)
            continue
        fitted = reservation if limit is None else _fit(state, intent, reservation, limit, step.at)
        if isinstance(fitted, CallGrant):
            grants.append(fitted)
            continue
        has_own_limits = bool(intent.agent or intent.payer)
        if is_limited or has_own_limits or not source.kind.is_real or (source.is_walker and fitted.replays):
            # Otherwise no later intent depends on it.
            state = reserve(state, fitted)
        reservations.append(fitted)
        grants.append(_grant_for_turn(state, intent, fitted, step.at))
    routes = _new_routes(state, report.routes)
    if reservations or routes:
        step.emit(ev.CallsReserved, reservations=tuple(reservations), routes=routes)
    return list(map(_with_leeway, report.intents, grants, strict=False))


def _with_leeway(intent: CallIntent, grant: CallGrant) -> CallGrant:
    """An agent that would take a shorter answer must neither pause the run for money, nor fail its item."""
    if intent.leeway == "less" and grant.kind in ("refuse", "fail"):
        return CallGrant("limit", why=grant.why)
    return grant


def _grant_for_booked(state: RunState, intent: CallIntent) -> CallGrant | None:
    """The answer to a late copy of a call that is charged already, which must not be reserved again; else None."""
    # Nothing would release a second reservation.
    entry = state.ledger.entries.get(intent.id)
    if entry is None or intent.agent:
        return None
    if entry.lost is None:
        return CallGrant("wait")  # it has ended, and nobody reads this
    if intent.is_fresh and entry.lost.replays:
        return CallGrant("refuse", why="its attempt was replaced")
    return _grant_for(state, entry.lost)


def _is_repeat(known: CallReservation, new: CallReservation) -> bool:
    """An agent raises its reservation with each request, and an answer that cannot be read is asked for afresh."""
    if known.source.agent:
        return (known.amount, known.tokens) == (new.amount, new.tokens)
    return known.replays == new.replays


def _stop_for_caller(state: RunState, intent: CallIntent, reservation: CallReservation) -> CallGrant | None:
    """Return the grant for a call that its `LLMAgent` is not to send as it is; None for any other call."""
    agent = intent.agent or intent.payer
    if not agent or reservation.replays:
        return None
    # A task may have been submitted long before another one was cut off, and on another worker.
    if intent.leeway == "more" and agent in state.calls and state.calls[agent].was_cut_off:
        return CallGrant("grow")
    return _stop_for_agent(state, intent) if intent.agent else _stop_for_payer(state, intent)


def _stop_for_agent(state: RunState, intent: CallIntent) -> CallGrant | None:
    """Return the grant for a call that does not fit its agent's own limits; None if it does."""
    spending = state.spending(intent.agent)
    is_in_case = intent.place is not None
    if is_in_case:  # it waits for the queue's money like any other, but no wait renews an agent's own limits
        spending = spending._replace(budget=None)
    if why := spending.why_over(intent.limits, intent.tokens, intent.amount):
        return CallGrant("fail" if is_in_case else "refuse", why=why)
    return _wait_for_own_calls(state, intent.agent, intent)


def _stop_for_payer(state: RunState, intent: CallIntent) -> CallGrant | None:
    """The same for an agent's call that is a step of its node. The run's budget treats it like any call of a node."""
    if intent.limits == AgentLimits():
        return None
    if why := state.spending(intent.payer)._replace(budget=None).why_over(intent.limits, intent.tokens, intent.amount):
        return CallGrant("limit", why=why)
    return _wait_for_own_calls(state, intent.payer, intent)


def _wait_for_own_calls(state: RunState, agent: str, intent: CallIntent) -> CallGrant | None:
    """Return "wait" if a call fits its agent's limits only once the agent's other calls have ended; else None."""
    spending = state.spending(agent)
    under_way = (each for each in state.ledger.open.values() if each.id != intent.id and not each.replays)
    others = [each for each in under_way if agent in (each.source.agent, each.source.payer)]
    tokens = intent.tokens + sum(each.tokens for each in others)
    cost = sum((each.amount or FREE for each in others), intent.amount or FREE)
    return CallGrant("wait") if spending._replace(budget=None).why_over(intent.limits, tokens, cost) else None


def _fit(
    state: RunState, intent: CallIntent, wanted: CallReservation, limit: CallLimit, now: float
) -> CallReservation | CallGrant:
    """Return what a call reserves within a limit, or else the grant that holds it back."""
    held = held_with(state, wanted)
    unreserved = unreserved_beside(state.ledger, wanted, now)
    needs_nothing = held <= state.ledger.held  # a replay, a free model, or paid by the node's `cost=`
    if needs_nothing or state.paid + held + unreserved <= limit.amount:
        return wanted
    others = (each for each in state.ledger.open.values() if each.id != intent.id)
    if limit.is_shared or unreserved or any(each.amount and now < each.due for each in others):
        return CallGrant("wait")
    if rest := rest_for(state, intent, wanted.source, limit.amount):
        return replace(wanted, amount=rest)
    left = max(FREE, limit.amount - state.paid - state.ledger.held)
    why = f"{limit.name} has {dollars(left)} left, and a call of {intent.model} may cost {dollars(wanted.amount or 0)}"
    return CallGrant("refuse", why=why)


def _grant_for(state: RunState, reservation: CallReservation) -> CallGrant:
    if reservation.replays:
        arrival = state.steps.arrival(reservation.source.node, reservation.place, reservation.step)
        return CallGrant("replay", state.ledger.entries[reservation.replays].receipt, arrival=arrival)
    return CallGrant("send")


def _grant_for_turn(state: RunState, intent: CallIntent, reservation: CallReservation, now: float) -> CallGrant:
    """Like `_grant_for`, with the old keys if another version of the caller's agent has got the answer."""
    grant = _grant_for(state, reservation)
    if not reservation.replays or reservation.step == intent.step or as_first_asked(state, reservation) != reservation:
        return grant
    return grant._replace(step=reservation.step, settled_calls=settled_calls(state, reservation, now))


def _reservation_for(state: RunState, intent: CallIntent, source: CallSource, now: float) -> CallReservation:
    """Builds the reservation for an announced model call: its expected cost, or the recorded answer to replay."""
    source = replace(source, item=intent.item, agent=intent.agent, payer=intent.payer)
    seconds = intent.seconds + AGENT_GRACE if intent.agent else MAX_CALL_SECONDS
    has_plain_price = intent.amount is not None and not state.ledger.rates  # as nearly all calls have
    amount = intent.amount if has_plain_price else amount_of(state, intent)
    reservation = CallReservation(
        intent.id, source, intent.model, intent.host, amount, now + seconds, place=intent.place, step=intent.step
    )
    if intent.tokens:
        reservation = replace(reservation, tokens=intent.tokens)
    if not intent.digest:
        return reservation
    reservation = _with_key(state, reservation, intent)
    if intent.turn:  # only the requests of a task have one
        reservation = with_turn(state, reservation, intent)
    if intent.old_step and not source.is_walker and reservation.key not in state.ledger.answers:
        reservation = _with_old_key(state, reservation, intent) or reservation
    rewound = RewoundPass.of(state, source.node, source.fence, intent.id) if state.trials else None
    if rewound is not None:
        return rewound.reservation_for(reservation)
    if source.is_walker and not intent.is_fresh and (replayed := replay_in_order(state, reservation, now)) is not None:
        return replayed
    if intent.is_fresh or not state.ledger.models.replay:
        return reservation
    first_request = as_first_asked(state, reservation) if reservation.turn else None
    for call in filter(None, (first_request, reservation)):
        recorded = state.ledger.answers.get(call.key)
        if recorded is not None and _is_replayed(state, recorded, call, now):
            return replace(call, amount=FREE, replays=recorded.call)
    return reservation


def _is_replayed(state: RunState, recorded: RecordedAnswer, call: CallReservation, now: float) -> bool:
    """Whether a recorded answer is still valid for `call`. Those before a rerun have other keys, so never get here."""
    restart = restart_between(RestartCounts(recorded.code, recorded.failures), RestartCounts(call.code, call.failures))
    if RULES[restart].results == "all":
        return True
    if call.place is None or not (call.place.stage or call.source.node in state.nodes):
        return False
    return recorded.origin in ScopePass.at(state, call.source.node, call.place, now).scope.pinned


def _with_key(state: RunState, reservation: CallReservation, intent: CallIntent) -> CallReservation:
    """Adds the key under which the call's answer is recorded and found again for replay."""
    source = reservation.source
    if source.experiment:
        # Each key is answered once, so that changed code cannot ask until it likes the answer that others will get.
        fit = source.fit.removesuffix(AGAIN)
        return replace(reservation, key=short_digest(source.node, fit, intent.item_failures, intent.digest))
    if intent.place is not None and intent.place.stage:
        stamp = stamp_of(state, source.node, intent.place)
        return replace(reservation, key=short_digest(source.node, stamp.sample, intent.digest), failures=stamp.failures)
    steps = state.steps.of_node(source.node)
    code = ""
    if source.node in state.dag:
        code = code_of(state, source.node)
    key = short_digest(source.node, steps.stamp.sample, intent.digest)
    if steps.item_reruns and intent.place is not None and (own := steps.item_reruns.get(intent.place.root)):
        key = short_digest(key, own.sample)
    return replace(reservation, key=key, code=code, failures=(steps.stamp.failures[0], intent.item_failures))


def _with_old_key(state: RunState, reservation: CallReservation, intent: CallIntent) -> CallReservation | None:
    """Find an answer that an earlier release has filed under the item's value, unless it was for another key."""
    digest = intent.old_step + intent.digest.removeprefix(intent.step)
    old = _with_key(state, reservation, replace(intent, digest=digest))
    answer = state.ledger.answers.get(old.key)
    if answer is None or state.ledger.entries[answer.call].source.item != intent.item:
        return None
    return replace(old, step=intent.old_step)


def _new_routes(state: RunState, used: tuple[ModelRoute, ...]) -> tuple[ModelRoute, ...]:
    new: dict[str, ModelRoute] = {}
    for route in used:
        known = new.get(route.name) or state.ledger.routes.get(route.name)
        merged = (known or route).merge(route)
        if merged != known:
            new[route.name] = merged
    return tuple(new.values())


# -- lost answers


def record_lost(step: Step, reservation: CallReservation) -> None:
    """Charge a call that nobody will report with what it has reserved, unless it was never sent."""
    if reservation.is_queued:
        step.emit(ev.CallsReserved, released=(reservation.id,))
    else:
        price = reservation.amount
        receipt = CallReceipt(reservation.id, reservation.model, reservation.host, price=price, error=LOST)
        receipt = replace(receipt, is_estimate=bool(price), replayed=bool(reservation.replays))
        _record(step, reservation, receipt, is_lost=True)
