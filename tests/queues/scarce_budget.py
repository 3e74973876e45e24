"""A desk whose budget cannot pay for a whole test."""

from __future__ import annotations

import hexdag_lab as hx
from tests.model_calls.billing import PRICE
from tests.queues.past_cases import open_desk

FOR_TESTS = 22 * PRICE  # a call reserves ten times its price
SCARCE = 24 * PRICE + 2 * FOR_TESTS  # twelve cases have made two calls each


def poor_desk(lab, model, book, **options):
    open_desk(lab, model, book, cases=dict.fromkeys("abcdefghijkl", 1), budget=hx.Budget(cost=9, per="day"), **options)
    desk = lab.queue("desk", budget=hx.Budget(cost=SCARCE, per="day"))
    desk.rate("k", "bad", expect={"refund": None})
    return desk
