"""The ledger of calls, message by message: whatever is repeated, lost or late, the budget and the bill hold."""

from __future__ import annotations

import random
from fractions import Fraction
from itertools import count

import pytest

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.model_calls import CallIntent, CallReceipt, CallReport, dollars
from hexdag_lab.core.runs.worker import WorkerState
from tests.core.machine.diary import Diary, graph
from tests.depth import either

RESERVED = Fraction(1, 10)


def started(nodes="a, b", budget=1, **options):
    lab = Diary(graph(nodes, **options), budget=budget and Budget(cost=budget))
    lab.start(slots=4)
    for node in lab.state.nodes:
        lab.begins(node, f"worker of {node}")
    return lab


def report(lab, node, fence=None, **news):
    """Send a report, and return the kinds of its grants."""
    lab.send(ms.CallsReported(lab.now, node, lab.fence(node, fence), -1, CallReport(**news), f"worker of {node}"))
    answer = next(effect for effect in reversed(lab.effects) if isinstance(effect, ef.Answer))
    return [grant.kind for grant in answer.grants]


def announce(lab, node, id_, amount=RESERVED):
    return report(lab, node, intents=(CallIntent(id_, "model", amount=amount),))[0]


def end(lab, node, id_, price, fence=None):
    report(lab, node, fence, receipts=(CallReceipt(id_, "model", price=price),))


def test_a_call_waits_for_others_and_is_refused_only_when_none_is_left():
    lab = started(budget=0.15)
    assert [announce(lab, "a", "1"), announce(lab, "b", "2")] == ["send", "wait"]
    end(lab, "a", "1", Fraction(1, 100))
    assert [announce(lab, "b", "2"), announce(lab, "a", "3")] == ["send", "wait"]
    end(lab, "b", "2", RESERVED)
    assert (announce(lab, "a", "3"), lab.state.status, lab.state.short) == ("refuse", "PAUSED", Budget(cost=0.06))


@pytest.mark.parametrize(
    ("host", "budget", "cost"),
    [
        ("models.example", 1, Fraction(9, 100)),
        ("8.8.8.8:8000", 1, Fraction(9, 100)),
        ("models.example", None, None),
        *((host, 1, None) for host in ("localhost:11434", "[::1]:8000", "10.0.0.7", "gpu-box", "host.docker.internal")),
    ],
)
def test_a_budget_assumes_a_price_for_a_hosted_model_that_has_none(host, budget, cost):
    lab = started(budget=budget)
    report(lab, "a", intents=(CallIntent("1", "new", host, most_tokens=(1000, 4000)),))
    report(lab, "a", receipts=(CallReceipt("1", "new", host, input_tokens=1000, output_tokens=1000),))
    receipt = lab.state.ledger.entries["1"].receipt
    assert (receipt.cost, receipt.is_estimate) == (cost, cost is not None)


def test_a_budget_that_stops_at_an_assumed_price_says_how_to_set_the_real_one():
    lab = started(budget=0.05)
    assert report(lab, "a", intents=(CallIntent("1", "new", "models.example", most_tokens=(10, 4000)),)) == ["refuse"]
    (request,) = lab.state.open_proposals()
    assert "hx.Models(prices={'new'" in request.reason


def test_nobody_waits_for_a_dead_worker_or_for_a_stream_that_was_left_open():
    lab = started(budget=0.15)
    announce(lab, "a", "1")
    lab.tick(601)
    assert announce(lab, "b", "2") == "refuse"
    lab.send(ms.WorkerSeen(lab.now, "worker of a", WorkerState.FAILED))
    assert (lab.state.paid, lab.state.ledger.held) == (RESERVED, 0)


def test_a_call_that_the_cost_of_its_node_has_paid_for_needs_no_more_money():
    lab = started("a", a={"cost": 1})
    assert [announce(lab, "a", id_, Fraction(1, 2)) for id_ in "123"] == ["send", "send", "wait"]
    assert (lab.state.paid, lab.state.ledger.held) == (1, 0)


def test_calls_that_were_sent_before_a_price_was_known_count_once_it_is():
    def announce_alias(id_):
        return report(lab, "a", intents=(CallIntent(id_, "alias", most_tokens=(0, 100)),))[0]

    lab = started(budget=0.25)
    assert [announce_alias("1"), announce_alias("2")] == ["send", "send"]
    report(lab, "a", receipts=(CallReceipt("1", "alias", price=RESERVED, rates=(Fraction(0), Fraction(1000))),))
    assert [announce_alias("2"), announce_alias("3")] == ["send", "wait"]
    end(lab, "a", "2", Fraction(0))
    assert announce_alias("3") == "send"
    end(lab, "a", "3", None)  # its answer was lost
    assert (lab.state.paid, announce_alias("4")) == (2 * RESERVED, "refuse")


def test_a_call_that_was_given_up_before_it_was_sent_costs_nothing():
    lab = started()
    announce(lab, "a", "1")
    lab.loses("a")
    report(lab, "a", 1, unsent=("1",))
    assert (lab.state.paid, lab.state.ledger.totals.calls) == (0, 0)


@pytest.mark.parametrize("seed", range(either(10, 300)))
def test_the_budget_is_never_passed_and_the_bill_is_never_below_the_servers(seed):
    rng, ids = random.Random(seed), map(str, count())
    lab = started("a, b, c", a={"retries": 99, "backoff": 0}, b={"cost": Fraction(1, 20)})
    in_flight, bill = {}, Fraction(0)
    for _ in range(120):
        node, roll = rng.choice("abc"), rng.random()
        rec = lab.state.nodes[node]
        if roll < 0.4 and rec.state == "RUNNING":
            id_ = next(ids)
            kinds = {announce(lab, node, id_) for _ in range(rng.randint(1, 2))}  # a report may arrive twice
            if kinds == {"send"}:
                in_flight[id_] = node, rec.fence, RESERVED * rng.randint(0, 10) / 10
                bill += in_flight[id_][2]
        elif roll < 0.8 and in_flight:
            id_ = rng.choice(sorted(in_flight))
            caller, fence, price = in_flight.pop(id_)
            for _ in range(rng.randint(1, 2)):
                end(lab, caller, id_, price, fence)
        elif roll < 0.83:
            lab.crash()
            lab.pool(4)
        elif rec.submitted:
            rng.choice([lab.begins, lab.begins, lab.loses, lab.fails])(node)
        assert lab.state.paid + lab.state.ledger.held <= 1
        assert lab.state.ledger.totals.cost + sum(each.amount for each in lab.state.ledger.open.values()) >= bill
    for id_, (caller, fence, price) in in_flight.items():
        end(lab, caller, id_, price, fence)
    assert (lab.state.ledger.totals.cost, lab.state.ledger.held) == (bill, 0)


@pytest.mark.parametrize(
    ("amount", "text"),
    [(0, "$0.00"), (1234.5, "$1,234.50"), (0.01, "$0.01"), (0.00999, "$0.01"), (0.0031, "$0.0031"), (6e-5, "$0.00006")],
)
def test_small_amounts_keep_their_digits(amount, text):
    assert dollars(amount) == text
