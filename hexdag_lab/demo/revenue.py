"""The demo's question: invented tables, and the scripts of an analyst and a reviewer."""

from __future__ import annotations

import pandas as pd

from hexdag_lab.testing.endpoint import ScriptedEndpoint, ToolCall, in_turn

QUESTION = "What is our revenue after refunds?"
MARCH = {
    "orders": pd.DataFrame({"order": [1, 2, 3], "amount": [200, 500, 300]}),
    "refunds": pd.DataFrame({"order": [2, 2], "refund": [100, 50]}),
}
APRIL = {
    "orders": pd.DataFrame({"order": [4, 5, 6], "amount": [400, 250, 350]}),
    "refunds": pd.DataFrame({"order": [4, 4, 6], "refund": [30, 20, 40]}),
}
CARELESS_CODE = """\
def revenue(orders, refunds):
    rows = orders.merge(refunds, on="order", how="left")
    return int(rows["amount"].sum() - rows["refund"].sum())
"""
CODE = CARELESS_CODE.replace("    rows =", '    refunds = refunds.groupby("order", as_index=False).sum()\n    rows =')


def start_server() -> ScriptedEndpoint:
    """Start a server with the models "analyst" and "reviewer"."""
    analyst = in_turn(
        ToolCall("run_python", {"code": CARELESS_CODE}),
        "Our revenue after refunds is $1,350.",
        ToolCall("run_python", {"code": CODE}),
        "Our revenue after refunds is $850.",
    )
    reviewer = in_turn(
        {"reason": "Order 2 has two refunds, so the join counts it twice.", "decision": "request_changes"},
        {"reason": "Each order now counts once.", "decision": "approve"},
    )
    return ScriptedEndpoint(analyst, by_model={"reviewer": reviewer})
