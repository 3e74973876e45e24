"""What the calls of some nodes are expected to cost, going by their calls so far. An estimate rejects nothing."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from fractions import Fraction

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.model_calls import FREE, NO_CALLS, CallTotals
from hexdag_lab.core.runs.run import SETTLED, NodeRecord


def one_pass(records: Mapping[str, NodeRecord], names: Iterable[str]) -> CallTotals:
    """Return the calls behind the results of some nodes, as if none were replayed."""
    totals = [records[name].calls for name in names if name in records]
    return CallTotals._make(sum(column) for column in zip(NO_CALLS, *totals, strict=True))


def money_for_refused(state: RunState) -> Fraction:
    """Return the least that lets a node go on whose call was refused."""
    amounts = [state.ledger.refused[name] for name in _waiting(state)]
    if state.queue is not None:  # a case keeps a stage that a newer version lacks
        amounts += [amount for name, amount in state.ledger.refused.items() if name not in state.nodes]
    return state.ledger.held + max(amounts) if amounts else FREE


def money_for_remaining_items(state: RunState) -> Fraction:
    """Return what the remaining items of the maps that wait for money will cost, if they are like the finished ones."""
    total = FREE
    for name in _waiting(state):
        rec = state.nodes[name]
        items = rec.items
        if not items.total:
            continue
        paid_for = Fraction(items.done)
        if name in state.steps.actors:  # its items are long, and those under way have made about half of their calls
            paid_for += Fraction(max(0, items.total - items.unstarted - items.done - len(items.failed)), 2)
        if paid_for:
            total += rec.calls.cost * (items.total - paid_for) / paid_for
    return total


def _waiting(state: RunState) -> list[str]:
    return [name for name in state.ledger.refused if name in state.nodes and state.nodes[name].state not in SETTLED]
