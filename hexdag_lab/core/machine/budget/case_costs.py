"""The money of a queue's cases.

A stage's `cost=` is charged at its end, but set aside when its case begins. So a case that has begun can pay for it.
One that listens gives that money back, and goes on only once there is enough again.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from fractions import Fraction
from itertools import chain, islice

from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.machine.queues.table import graph_of, queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.cases import CaseRecord, CaseState
from hexdag_lab.core.runs.model_calls import FREE
from hexdag_lab.core.runs.run import RunStatus

MAX_SAMPLE = 1000  #: archived cases that an estimate reads
RECENT_CASES = 20  #: done ones, which tell what the next will cost
MIN_INCREASE = Fraction(1, 2)  #: of the budget; cases keep coming, and each would bring a request of its own
_OPEN: tuple[CaseState, ...] = ("waiting", "running", "asking")


def case_price(state: RunState) -> Fraction:
    """Return the `cost=` of all stages."""
    costs = (state.dag.nodes[stage].cost for stage in graph_of(state).stages)
    return sum(filter(None, costs), FREE)


def charge_stage(state: RunState, case: CaseRecord, stage: str, cost: Fraction) -> CaseRecord:
    """Return a case after a stage with a `cost=`. As in the budget, it pays that or its calls, whichever is more."""
    declared = case.declared.updated({stage: case.declared.get(stage, FREE) + cost})
    costs = defaultdict[str, Fraction](Fraction)
    for call in map(state.ledger.entries.__getitem__, case.calls):
        costs[call.source.node] += call.receipt.cost or FREE
    for name, amount in declared.items():
        costs[name] = max(costs[name], amount)
    return case._replace(declared=declared, cost=sum(costs.values(), FREE))


def promised_to_cases(state: RunState, *, except_stage: str = "") -> Fraction:
    """Return the `cost=` that the cases under way have yet to be charged, at the newest prices."""
    if state.queue is None or not case_price(state):
        return FREE
    total = FREE
    cases = 0
    for stage in graph_of(state).stages:
        cases += sum(state.queue.count(open_state, stage) for open_state in _OPEN)
        if stage != except_stage:
            total += cases * state.dag.nodes[stage].cost
    return total


def affordable_cases(state: RunState) -> int | None:
    """Return how many further cases may begin; None if the budget does not limit that."""
    if state.short is not None:
        return 0
    if (left := _unpromised_money(state)) is None:
        return None
    return max(0, min(left // case_price(state), queue_of(state).total))


def _unpromised_money(state: RunState) -> Fraction | None:
    """Return None if the budget does not limit the `cost=` of stages."""
    if state.budget is None or state.budget.cost is None or not case_price(state):
        return None
    return state.budget.cost - state.paid_of_budget - state.ledger.held - promised_to_cases(state)


def _unfunded_listeners(state: RunState) -> set[str]:
    """Return the woken cases whose money has gone to others while they listened. The oldest go on first."""
    queue = queue_of(state)
    if not queue.terms.group or not queue.resumed:
        return set()
    left = _unpromised_money(state)
    if left is None or left >= 0:
        return set()
    stages = graph_of(state).stages
    woken = (case for case in map(queue.cases.__getitem__, queue.resumed) if case.listeners and case.stage in stages)
    unfunded = set()
    for case in sorted(woken, key=lambda case: case.number, reverse=True):
        if left >= 0:
            break
        price = sum(state.dag.nodes[stage].cost for stage in stages[stages.index(case.stage) :])
        if price:
            unfunded.add(case.key)
            left += price
    return unfunded


def finishable_cases(state: RunState) -> int | None:
    """Return how many further cases the money is likely to finish; None if that is unknown, or no limit."""
    queue = queue_of(state)
    if state.budget is None or state.budget.cost is None or not any(queue.recent_costs):
        return None
    usual = sum(queue.recent_costs) / len(queue.recent_costs)
    # Even the last call needs room for its longest answer.
    left = float(state.budget.cost - state.paid_of_budget - queue.max_reserved)
    if left >= usual * _count_under_way(queue):
        return None
    begun = queue.resumed.union(*(walker.cases for walker in queue.walkers.values()))
    paying = (case for case in map(queue.cases.__getitem__, begun) if case.state != "listening")
    left -= sum(max(0.0, usual - float(case.cost)) for case in paying)
    at_least = 0 if queue.count("running") else 1  # it may be cheaper, and if not, the queue asks for money
    return max(at_least, int(left / usual))


def lower_limits(state: RunState, old: Budget | None, new: Budget | None) -> RunState:
    """Return a queue with the amounts of money that an edit of its `budget=` has lowered."""
    limits, day = state.budget, state.day
    if limits is None or old is None or new is None:
        return state
    if new.item is not None and new.item != old.item and (limits.item is None or new.item < limits.item):
        limits = replace(limits, item=new.item)
    cost = limits.cost if day is None else day.cost
    is_edited = (new.cost, new.per) != (old.cost, old.per)
    if is_edited and new.per == limits.per and new.cost is not None and cost is not None and new.cost < cost:
        limits = replace(limits, cost=new.cost + granted_today(state))
        day = None if day is None else day._replace(cost=new.cost)
    return state._replace(budget=limits, day=day)


def granted_today(state: RunState) -> Fraction:
    """Return what was approved for today only, on top of a daily budget."""
    if state.day is None or state.budget is None or state.budget.cost is None:
        return FREE
    return state.budget.cost - state.day.cost


def lacks_money_to_begin(state: RunState) -> bool:
    """Running cases may still give money back, by skipping a stage."""
    queue = state.queue
    if queue is None or queue.count("running"):
        return False
    if queue.fresh is not None and affordable_cases(state) == 0:
        return True
    return bool(_unfunded_listeners(state))


def money_for_next_case(state: RunState) -> Fraction:
    """Return the least that lets a queue go on, apart from refused calls."""
    promised = promised_to_cases(state)
    if state.queue is None or state.queue.fresh is None or not (price := case_price(state)):
        return promised
    return promised + price + state.ledger.held


def increase_for_queue(state: RunState, lacks: Fraction, limit: Fraction) -> Fraction:
    """Return what to ask for, so that one request is enough for the open cases."""
    open_cases = _count_under_way(queue_of(state))
    return max(lacks + open_cases * _mean_cost(state), limit * MIN_INCREASE)


def _count_under_way(queue: QueueState) -> int:
    """Count the open cases that will need money soon. One that listens may wait for weeks, and so may those behind."""
    return sum(map(queue.count, _OPEN)) - queue.behind


def _mean_cost(state: RunState) -> Fraction:
    """Cheap cases end first, so those under way count too, as half done."""
    queue = queue_of(state)
    cases = chain(queue.cases.values(), islice(queue.small_rows(), MAX_SAMPLE))
    paying = [case for case in cases if case.cost]
    ended = [case.cost for case in paying if not case.is_open]
    under_way = [2 * case.cost for case in paying if case.is_open]
    means = [sum(costs, FREE) / len(costs) for costs in (ended, ended + under_way) if costs]
    return max([case_price(state), *means])


# -- while the money is out


def lets_cases_go_on(state: RunState) -> bool:
    """Whether begun cases may continue."""
    # In a pause for money they go on until they need some, so that approved actions are carried out.
    if state.status is RunStatus.PAUSED:
        return state.short is not None and state.short.seconds is None
    return state.status is RunStatus.RUNNING


def unpaid_cases(state: RunState) -> frozenset[str]:
    """Return the cases that wait for more money. They take no room."""
    refused = frozenset[str]() if state.short is None else state.ledger.refused_cases
    return refused | _unfunded_listeners(state)


def count_working(state: RunState) -> int:
    """Count the running cases that do not wait for money."""
    queue = queue_of(state)
    unpaid = unpaid_cases(state)
    return queue.count("running") - sum(len(walker.running & unpaid) for walker in queue.walkers.values())


def works_without_money(state: RunState) -> bool:
    """Whether a queue is paused for money, and some case can still go on."""
    if state.short is None or not lets_cases_go_on(state):
        return False
    return bool(count_working(state)) or not queue_of(state).resumed <= unpaid_cases(state)
