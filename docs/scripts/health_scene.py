"""Two weeks of a desk with made-up invoices, on a clock that jumps, for the picture of a queue's health."""

from __future__ import annotations

import random
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any
from unittest.mock import patch

import hexdag_lab as hx

HOUR, DAY = 3600, 86_400
CASES_A_DAY = (28, 31, 25, 33, 30, 6, 4, 35, 32, 38, 29, 34, 5, 20)
CHANGES = {1: "Screen new suppliers", 4: "Escalate a duplicate", 13: "Use the mini model"}  #: by day


@hx.tool(approve=lambda amount: amount > 900)
def pay(amount: int) -> str:
    return "paid"


def settle(invoice: dict[str, Any], edition: str) -> bool:
    with suppress(hx.CallRejected):
        pay(invoice["amount"])
    return bool(invoice["number"] % 5 > 2 if "mini" in edition else invoice["number"] % 47)


def matches_order(settle: bool) -> bool:
    return settle


def make_dag(edition: str) -> hx.Dag:
    cost = 0.002 if "mini" in edition else 0.015
    return hx.Dag.of(hx.NodeSpec("settle", settle, each="invoices", params={"edition": edition}, cost=cost))


@contextmanager
def two_weeks() -> Iterator[hx.Lab]:
    draw = random.Random(3)
    real_time = time.time
    midnight = real_time() // DAY * DAY
    shift = midnight - len(CASES_A_DAY) * DAY - real_time()
    with patch("time.time", lambda: real_time() + shift), hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        desk = lab.queue("payables", make_dag(""), tests=[matches_order])
        for day, count in enumerate(CASES_A_DAY):
            shift = midnight + (day - len(CASES_A_DAY)) * DAY + 9 * HOUR - real_time()
            if reason := CHANGES.get(day):
                change = desk.propose(hx.Changeset.between(desk.dag, make_dag(reason)), reason=reason)
                change.vote("dana", "approve")
                change.wait()
            numbers = range(len(desk.cases) + 1, len(desk.cases) + count + 1)
            desk.add([{"number": number, "amount": draw.randrange(1000)} for number in numbers], key="number")
            requests = desk.wait_for_inbox()
            shift += draw.uniform(0.5, 6) * HOUR
            for request in requests:
                request.vote("dana", "approve" if draw.random() > 0.1 else "reject")
            desk.wait()
        yield lab
