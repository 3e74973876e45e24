"""A support desk. A fixed rule stands in for your agent, so that it runs without a key."""

from pathlib import Path

import hexdag_lab as hx

MAX_DAYS = 365
TICKETS = {
    "T1": {"order": "A-17", "price": 40, "days": 5},
    "T2": {"order": "B-04", "price": 900, "days": 12},
    "T3": {"order": "B-31", "price": 45, "days": 240},
}


@hx.tool(approve=lambda amount: amount > 50)
def refund(order: str, amount: int) -> str:
    """Pay dollars back to the customer."""
    with Path("ledger.txt").open("a") as ledger:  # call your payment service here
        print(order, amount, file=ledger)
    return f"Refunded ${amount}."


@hx.node(each="tickets")
def solve(ticket):
    """Settle one ticket. Call your agent here, and give it `refund` as a tool."""
    if ticket["days"] > MAX_DAYS:
        return "It is too late for a refund."
    return refund(ticket["order"], ticket["price"])


def no_late_refund(tickets, actions):
    """Test one case: `tickets` is its ticket, and `actions` is what it has done."""
    return tickets["days"] <= 30 or all(action.name != "refund" for action in actions)


dag = hx.Dag.of(solve)
