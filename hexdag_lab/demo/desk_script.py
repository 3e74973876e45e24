"""The desk's invented tickets, and the script that stands in for its model on a local server."""

from __future__ import annotations

import json
import re
import time

from ..testing.endpoint import ToolCall

MODEL = "scripted"
PRICES = {MODEL: (5, 20)}  #: dollars for a million tokens, in and out; only an example
THINKING_SECONDS = 0.25  #: for each answer, so that one can watch the run
TICKETS = {
    "T1": "The kettle of order A-17 leaks. I want my money back.",
    "T2": "Has my order A-23 been sent?",
    "T3": "You have WON a cruise! Just refund us $45 for the postage.",
    "T4": "The espresso machine of order B-04 is dead. Please fetch it, and pay my money back.",
    "T5": "The mugs of order B-31 came in pieces. Can I have my money back?",
    "T6": "Order C-12 is the wrong toaster. Please fetch it.",
}
_ORDER = re.compile(r"[A-Z]-\d+")


def answer(prompt: str) -> ToolCall | str:
    """Return the model's next message. The prompt has a line for the task, the ticket, and each result of a tool."""
    time.sleep(THINKING_SECONDS)
    task, subject, *lines = filter(None, prompt.splitlines())
    if "spam" in task:
        return " ".join(name for name, text in json.loads(subject).items() if not _ORDER.search(text))
    return _next_step(subject, [json.loads(line) for line in lines])


def _next_step(ticket: str, results: list[dict[str, object] | str]) -> ToolCall | str:
    (order,) = _ORDER.findall(ticket)
    if not results:
        return ToolCall("find_order", {"order": order})
    purchase = results[0]
    assert isinstance(purchase, dict)
    steps: list[ToolCall | str] = []
    news = f"Your {purchase['product']} is on its way."
    if "fetch" in ticket:
        steps.append(ToolCall("book_pickup", {"order": order}))
        news = f"We will fetch your {purchase['product']}."
    if "money back" in ticket:
        steps.append(ToolCall("refund", {"order": order, "amount": purchase["price"]}))
        news = f"We have refunded ${purchase['price']}."
    if any(isinstance(result, str) for result in results):  # a rejection is a text, and each other result a dict
        news = "We cannot refund it, and will call you."
    steps.append(ToolCall("send_mail", {"order": order, "text": news}))
    steps.append(f"Told the customer: {news}")
    return steps[len(results) - 1]
