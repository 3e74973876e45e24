"""A `Decimal` in `expect` matches by its value, and a text by its characters."""

from __future__ import annotations

from decimal import Decimal

import pytest

import hexdag_lab as hx
from tests.queues.walking import ME, PATIENCE

LONG = Decimal("0.12345678901234567890")
CASES = {  # what is paid, and what is expected
    "shorter": (Decimal("45.00"), Decimal(45)),
    "longer": (Decimal("45.1"), Decimal("45.10")),
    "int": (45, Decimal("45.00")),
    "long": (LONG, LONG),
    "other": (Decimal("45.01"), Decimal(45)),
    "text": ("3.10", "3.1"),
}


@hx.tool
def payout(amount: object) -> str:
    return "paid"


@hx.node(each="claims")
def handle(claim: object, is_fixed: bool = False) -> str:
    return payout(claim if is_fixed else 0)


@pytest.mark.slow
def test_a_decimal_is_met_by_an_equal_number():
    with hx.Lab(pool="inline", store="memory://", owner=ME) as lab:
        desk = lab.queue("desk", hx.Dag.of(handle))
        desk.add({key: paid for key, (paid, _) in CASES.items()})
        desk.wait(PATIENCE)
        for key, (_, expected) in CASES.items():
            desk.rate(key, "bad", expect={"payout": [{"amount": expected}]})
        test = desk.set_params("handle", {"is_fixed": True}).test()
        assert sorted(test.fixed) == ["int", "long", "longer", "shorter"]
