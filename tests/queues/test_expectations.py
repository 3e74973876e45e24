"""Whether a run of a case meets its rating, and which passes of a test count."""

from __future__ import annotations

import json
from dataclasses import dataclass
from decimal import Decimal

import pytest
from pydantic import BaseModel

from hexdag_lab.core.runs.cases import StageResult
from hexdag_lab.core.runs.model_calls import CallSettings
from hexdag_lab.core.runs.ratings import Rating
from hexdag_lab.worker.queues.finished import CaseCall, FinishedCase
from hexdag_lab.worker.queues.grading import GradingContext, grade
from hexdag_lab.worker.reporter.attempt_calls import LabLink

CONTEXT = GradingContext(lambda boxed: boxed[0], LabLink(*[print] * len(LabLink._fields)), CallSettings())
GOOD = Rating("good")
LOOK = CaseCall("solve", "find_order", {}, is_action=False)
PAY_BACK = CaseCall("solve", "pay_back", {"amount": 900})


@dataclass
class Invoice:
    vendor: str
    total: Decimal


class Receipt(BaseModel):
    invoice: Invoice


def refund(amount):
    return CaseCall("solve", "refund", {"order": "O1", "amount": amount})


def mail(text="we are sorry about order 17"):
    return CaseCall("reply", "mail", {"text": text})


def case(*calls, tools=(), **results):
    ends = {stage: StageResult("own", (value,)) for stage, value in (results or {"solve": "ok"}).items()}
    return FinishedCase("T1", "tickets", ("a lamp",), ends, calls, frozenset(tools))


def bad(**expect):
    return Rating("bad", "", json.dumps(expect), ("read",))


RECORDED = case(LOOK, refund(900), mail())


@pytest.mark.parametrize(
    ("rating", "run", "meets"),
    [
        (GOOD, case(refund(900), mail("our apologies for order 17")), True),
        (GOOD, case(refund(900), mail("we are sorry about order 18")), False),
        (GOOD, case(refund(900), refund(900), mail()), False),
        (GOOD, case(), False),
        (bad(refund=None), case(LOOK, mail()), True),
        (bad(refund=None), RECORDED, False),
        (bad(refund=None), case(LOOK), False),
        (bad(refund=None), case(mail()), False),
        (bad(refund=None), case(LOOK, PAY_BACK, mail()), None),
        (bad(refund=None), case(LOOK, CaseCall("solve", "escalate", {}), mail(), tools=["refund"]), True),
        (bad(refund={"amount": 450}), case(refund(450.0), mail()), True),
        (bad(refund={"amount": 450}), case(refund(450), refund(900), mail()), False),
        (bad(refund={"amount": 450}), case(LOOK, mail()), False),
        (bad(refund=[{"amount": 1}, {"amount": 2}]), case(refund(2), refund(1), mail()), True),
        (bad(refund=[{"amount": 1}, {"amount": 2}]), case(refund(1), refund(1), mail()), False),
        (bad(), case(LOOK, mail()), None),
    ],
)
def test_an_agent_that_acts(rating, run, meets):
    assert grade(run, RECORDED, rating, {}, CONTEXT).meets_rating is meets


@pytest.mark.parametrize(
    ("rating", "before", "after", "meets"),
    [
        (bad(read={"total": 4.5}), {"total": 45}, {"total": 4.5, "vendor": "Acme"}, True),
        (bad(read={"total": 4.5}), {"total": 45}, Invoice("Acme", Decimal("4.50")), True),
        (bad(read={"invoice": {"total": 4}}), None, Receipt(invoice=Invoice("Acme", Decimal(4))), True),
        (bad(read={"total": 4.5}), {"total": 45}, {"sum": 4.5}, False),
        (bad(read={"vat": None}), {"vat": 7, "total": 45}, {}, False),
        (bad(read={"vat": None}), {"vat": 7, "total": 45}, {"total": 45}, True),
        (bad(read={"vendor": "Bo Chan and Sons"}), {}, {"vendor": "Ann Lee and Sons"}, False),
        (bad(read="billing"), "bug", "billing", True),
        (GOOD, "bug", "billing", False),
        (GOOD, Invoice("Ann Lee", Decimal(1)), Invoice("Bo Chan", Decimal(1)), False),
        (GOOD, "the lamp broke after 3 days", "after 3 days it was broken", True),
        (GOOD, "the lamp broke after 3 days", "the lamp broke very soon", None),
        (GOOD, "the lamp broke after 3 days", "", False),
    ],
)
def test_an_agent_without_tools(rating, before, after, meets):
    assert grade(case(read=after), case(read=before), rating, {}, CONTEXT).meets_rating is meets


@pytest.mark.parametrize("rating", [GOOD, bad(read="bug")])
def test_a_renamed_stage_is_not_checked(rating):
    graded = grade(case(parse="bug"), case(read="bug"), rating, {"any": lambda read: True}, CONTEXT)
    assert (graded.outcome, graded.tests) == ("not_checked", {"any": None})


@pytest.mark.parametrize(
    ("run", "passed"),
    [(RECORDED, False), (case(LOOK, mail()), True), (case(mail()), None), (case(LOOK, PAY_BACK, mail()), None)],
)
def test_no_test_is_passed_by_doing_nothing_or_by_a_new_name(run, passed):
    tests = {"no_refund": lambda actions: all(action.name != "refund" for action in actions)}
    assert grade(run, RECORDED, None, tests, CONTEXT).tests == {"no_refund": passed}
