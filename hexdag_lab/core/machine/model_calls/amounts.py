"""What a call reserves where its request does not tell: its name has no price, or it sets no token limit."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.machine.state import RunState, declares_cost
from hexdag_lab.core.runs.model_calls import (
    FREE,
    MILLION,
    CallIntent,
    CallReceipt,
    CallReservation,
    CallSource,
    CallTotals,
    assumed_price,
)

from .ledger import CallLedger


def learn_rates(ledger: CallLedger, receipt: CallReceipt) -> CallLedger:
    """Note what a name stands for. A router answers with several models, so the highest rates count."""
    assert receipt.rates is not None
    known = ledger.rates.get(_name_of(receipt), receipt.rates)
    highest = max(known[0], receipt.rates[0]), max(known[1], receipt.rates[1])
    return ledger._replace(rates=ledger.rates.updated({_name_of(receipt): highest}))


def amount_of(state: RunState, intent: CallIntent) -> Fraction | None:
    """Return the most that a call is expected to cost; None if that is unknown, and no budget has to assume it."""
    if has_assumed_price(state, intent):
        return assumed_price(intent.host, *intent.most_tokens)
    ledger = state.ledger
    rates = ledger.rates.get(_name_of(intent))
    if rates is None or intent.agent or intent.payer or ledger.models.price_of(intent.model) is not None:
        return intent.amount
    tokens_in, tokens_out = intent.most_tokens
    return max(intent.amount or FREE, (tokens_in * rates[0] + tokens_out * rates[1]) / MILLION)


def has_assumed_price(state: RunState, intent: CallIntent) -> bool:
    """Whether a budget needs a price for a call, and neither its name nor an earlier answer tells one."""
    return intent.amount is None and _needs_price(state, intent)


def with_assumed_price(state: RunState, receipt: CallReceipt) -> CallReceipt:
    """Return the receipt of a call, with an upper bound if a budget needs a price and the call has none."""
    if receipt.price is not None or receipt.input_tokens is None or not _needs_price(state, receipt):
        return receipt
    price = assumed_price(receipt.host, receipt.input_tokens, receipt.output_tokens or 0)
    return receipt if price is None else replace(receipt, price=price, is_estimate=True)


def _needs_price(state: RunState, call: CallIntent | CallReceipt) -> bool:
    if state.study is not None:  # its run has the budget
        has_budget = state.study.terms.calls.has_budget
    else:
        has_budget = state.budget is not None and (state.budget.cost is not None or state.budget.item is not None)
    return has_budget and _name_of(call) not in state.ledger.rates


def unreserved_beside(ledger: CallLedger, call: CallReservation, now: float) -> Fraction:
    """Return what the calls under way may cost that were sent before the price of this call's name was known."""
    if not call.amount or _name_of(call) not in ledger.rates:
        return FREE
    unpriced = (each for each in ledger.open.values() if each.amount is None and now < each.due)
    return call.amount * sum(_name_of(each) == _name_of(call) for each in unpriced)


def rest_for(state: RunState, intent: CallIntent, source: CallSource, limit: Fraction) -> Fraction | None:
    """Return all that is left, if a call without a token limit may go with that; else None.

    Its usual reservation is a guess of ours. That must not stop a run whose budget was chosen without it: by the
    `cost=` of its nodes, or for a name without a price.
    """
    if intent.least is None or state.study is not None:
        return None
    if intent.amount is not None and not declares_cost(state.dag):
        return None
    ledger = state.ledger
    account = ledger.account(source.account)
    prepaid = max(FREE, account.declared - account.totals.cost - account.reserved)
    rest = limit - state.paid - ledger.held + prepaid
    expected = max(intent.least, mean_cost(account.totals) or mean_cost(ledger.totals))
    return rest if rest > expected else None


def mean_cost(totals: CallTotals) -> Fraction:
    return totals.cost / max(1, totals.calls - totals.replayed - totals.failed - totals.unpriced)


def _name_of(call: CallIntent | CallReceipt | CallReservation) -> str:
    return f"{call.model} at {call.host}"
