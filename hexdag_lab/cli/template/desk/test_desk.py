"""Tests of the desk: `python -m pytest`."""

from pathlib import Path

import pytest
from desk import TICKETS, dag

import hexdag_lab as hx


@pytest.fixture
def lab(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with hx.Lab(pool="inline", store="memory://") as lab:
        yield lab


def planned_refunds(lab, ticket):
    """Use a dry run, so that these tests pay nothing once `refund` is real."""
    run = lab.start(dag, inputs={"tickets": {"T": ticket}}, dry_run=True)
    run.wait()
    assert not Path("ledger.txt").exists()
    return [(action.arguments["amount"], action.needs_vote) for action in run.planned_actions]


def test_only_a_large_refund_needs_approval(lab):
    assert planned_refunds(lab, TICKETS["T1"]) == [(40, False)]
    assert planned_refunds(lab, TICKETS["T2"]) == [(900, True)]


def test_an_old_order_gets_no_refund(lab):
    assert planned_refunds(lab, {"order": "C-12", "price": 29, "days": 400}) == []
