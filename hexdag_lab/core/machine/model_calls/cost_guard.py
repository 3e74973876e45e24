"""Holds a node back that a live cell has started again, before its new calls cost much, or when a person stops it.

Nobody knows beforehand whether an edit is replayed. So the node starts, and its first call that would really be sent
is refused, as at the end of a budget. It then waits in place if it may have acted, and else starts again after the yes.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from fractions import Fraction
from typing import Any

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.concurrency import enqueue
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.inputs import readers
from hexdag_lab.core.runs.model_calls import FREE, dollars
from hexdag_lab.core.runs.run import SETTLED

from .ledger import CallLedger, SpendingHold

MAX_UNASKED = 1  #: dollars for one pass of a node


def question_for(state: RunState, node: str) -> SpendingHold | None:
    """Return what people are asked before a node sends a call; None if it may send it."""
    price, items = state.ledger.guarded.get(node), state.nodes[node].items
    if price is None:
        return None
    left = 0 if items.total is None else items.total - items.done - len(items.failed)
    cost = price * max(1, left)
    return SpendingHold(left, cost) if cost > MAX_UNASKED else None


def open_holds(state: RunState) -> dict[str, SpendingHold]:
    """Return those of the nodes that have not ended since."""
    return {name: hold for name, hold in state.ledger.holds.items() if state.nodes[name].state not in SETTLED}


def describe_hold(hold: SpendingHold) -> str:
    if hold.stopped_by:
        return f"stopped by {hold.stopped_by}"
    return f"{counted(hold.items, 'item') if hold.items else 'new calls'}, about {dollars(hold.cost)}"


def why_held(hold: SpendingHold) -> str:
    if hold.stopped_by:
        return f"{describe_hold(hold)}; run.resume() continues it"
    return f"asks first: {describe_hold(hold)}; run.wait() runs all"


# -- a part of `evolve`


def _held(state: RunState, e: ev.SpendingHeld) -> RunState:
    holds = state.ledger.holds.updated({e.node: SpendingHold(e.items, e.cost, e.by)})
    return state._replace(ledger=state.ledger._replace(holds=holds))


def _allowed(state: RunState, e: ev.SpendingAllowed) -> RunState:
    state = _without_holds(state, e.nodes)
    return state._replace(ledger=state.ledger._replace(guarded=state.ledger.guarded.without(e.nodes)))


def _expected(state: RunState, e: ev.SpendingExpected) -> RunState:
    return state._replace(ledger=state.ledger._replace(earlier_prices=e.prices))


def _without_holds(state: RunState, nodes: Collection[str]) -> RunState:
    freed = [name for name in state.ledger.holds if name in nodes and name in state.nodes]
    state = state._replace(ledger=state.ledger._replace(holds=state.ledger.holds.without(nodes)))
    return enqueue(state, [name for name in freed if not state.nodes[name].submitted and not state.nodes[name].unsent])


def guard_new_passes(state: RunState, e: ev.VersionCommitted) -> RunState:
    """Return the state after a version, with guards for what a cell has started. Other changes are asked for."""
    if not (state.ledger.totals.calls or state.ledger.holds or state.ledger.earlier_prices):
        return state
    touched = {name for name in (*e.restarted, *e.rerun, *e.changeset.nodes, *e.changeset.results) if name in state.dag}
    touched.update(readers(state.dag, state.inputs, e.changeset))
    affected = touched | state.dag.below(*touched)
    state = _without_holds(state, {*affected, *e.changeset.removed})
    records = {name: state.nodes[name] for name in sorted(affected)}
    starting = [name for name, rec in records.items() if rec.state not in SETTLED and not rec.is_under_way]
    ledger = state.ledger
    guarded = ledger.guarded.without(starting)
    if state.versions[-1].from_cells:
        guarded = guarded.updated({name: price for name, price in ledger.earlier_prices.items() if name in starting})
        guarded = guarded.updated(node_prices(ledger, set(starting)))
        guarded = guarded.updated(_prices_of_renamed(state, set(starting).intersection(e.changeset.added)))
    accounts = {name: ledger.accounts[name] for name in starting if name in ledger.accounts}
    accounts = {name: account._replace(outside_pass=account.totals) for name, account in accounts.items()}
    return state._replace(ledger=ledger._replace(guarded=guarded, accounts=ledger.accounts.update(accounts)))


def _prices_of_renamed(state: RunState, added: set[str]) -> dict[str, Fraction]:
    """Return the price that new nodes had under another name. Their answers are not replayed under the new one."""
    if not added:
        return {}
    nodes = state.dag.nodes
    prices = node_prices(state.ledger, {name for name in state.ledger.accounts if name in nodes})
    by_text = {_text_without_name(nodes[name]): price for name, price in prices.items()}
    texts = {name: _text_without_name(nodes[name]) for name in sorted(added)}
    return {name: by_text[text] for name, text in texts.items() if text and text in by_text}


def _text_without_name(spec: NodeSpec) -> str:
    for part in spec.source.definitions if spec.source else ():
        if part.name == spec.name:
            return part.text.partition(f"def {spec.name}(")[2]
    return ""


def node_prices(ledger: CallLedger, nodes: set[str]) -> dict[str, Fraction]:
    """Return what an item of each node, or else an attempt, has cost on average, as if nothing was replayed."""
    costs: dict[str, Fraction] = {}
    passes: dict[str, set[tuple[int, str]]] = {}
    for entry in ledger.entries.values() if nodes else ():
        source, receipt = entry.source, entry.receipt
        if source.node in nodes and receipt.price and not receipt.error:
            costs[source.node] = costs.get(source.node, FREE) + receipt.price
            passes.setdefault(source.node, set()).add((source.fence, repr(source.item)))
    return {node: costs[node] / len(passes[node]) for node in sorted(costs)}


COST_GUARD: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.SpendingHeld: _held,
    ev.SpendingAllowed: _allowed,
    ev.SpendingExpected: _expected,
}
