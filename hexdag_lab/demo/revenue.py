"""The questions of the demo and the quickstart: invented tables, and the scripts of an analyst and a reviewer."""

from __future__ import annotations

import pandas as pd

from hexdag_lab.testing.endpoint import Script, ScriptedEndpoint, ToolCall, in_turn

QUESTIONS = {"revenue": "What is our revenue after refunds?", "customers": "How many customers do we have?"}
MARCH = {
    "orders": pd.DataFrame(
        {"order": [1, 2, 3], "customer": ["Ada", "Bo", "Cy"], "amount": [200, 500, 300], "paid": [True, True, False]}
    ),
    "refunds": pd.DataFrame({"order": [2, 2], "refund": [100, 50]}),
}
APRIL = {
    "orders": pd.DataFrame(
        {"order": [4, 5, 6], "customer": ["Bo", "Di", "Bo"], "amount": [400, 250, 350], "paid": [True, False, True]}
    ),
    "refunds": pd.DataFrame({"order": [4, 4, 6], "refund": [30, 20, 40]}),
}
ASSUMPTION = """\
from typing import Annotated, Literal

Unpaid = Annotated[Literal["counted", "left out"], "Do unpaid orders count?"]

"""
CARELESS_CODE = f"""{ASSUMPTION}
def revenue(orders, refunds, unpaid: Unpaid = "counted"):
    if unpaid == "left out":
        orders = orders[orders["paid"]]
    rows = orders.merge(refunds, on="order", how="left")
    return int(rows["amount"].sum() - rows["refund"].sum())
"""
CODE = CARELESS_CODE.replace("    rows =", '    refunds = refunds.groupby("order", as_index=False).sum()\n    rows =')
CUSTOMERS_CODE = f"""{ASSUMPTION}
def customers(orders, unpaid: Unpaid = "counted"):
    if unpaid == "left out":
        orders = orders[orders["paid"]]
    return orders["customer"].nunique()
"""


def start_server() -> ScriptedEndpoint:
    """Start a server with the models "analyst" and "reviewer", which know only `QUESTIONS`."""
    analyst = _by_question(
        revenue=in_turn(
            _python(CARELESS_CODE),
            "Our revenue after refunds is $1,350.",
            _python(CODE),
            "Our revenue after refunds is $850.",
        ),
        customers=in_turn(_python(CUSTOMERS_CODE), "We have 3 customers."),
    )
    check = _python('print("off by", result - orders["amount"].sum() + refunds["refund"].sum())')
    reviewer = _by_question(
        revenue=in_turn(
            check,
            {"reason": "Order 2 has two refunds, so the join counts it twice.", "decision": "request_changes"},
            check,
            {"reason": "Each order now counts once.", "decision": "approve"},
        ),
        customers=in_turn(
            _python('print("off by", result - len(set(orders["customer"])))'),
            {"reason": "Each customer counts once.", "decision": "approve"},
        ),
    )
    return ScriptedEndpoint(analyst, by_model={"reviewer": reviewer})


def _python(code: str) -> ToolCall:
    return ToolCall("run_python", {"code": code})


def _by_question(*, revenue: Script, customers: Script) -> Script:
    """Keep two conversations apart, since they may run at once."""
    return lambda prompt: customers(prompt) if QUESTIONS["customers"] in prompt else revenue(prompt)
