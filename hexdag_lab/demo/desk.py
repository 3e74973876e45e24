"""The demo's support desk: two agents with marked tools, a catalog of nodes, and the team that improves its graph."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from hexdag_lab.agents import Agent
from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.node import node
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.votes.ballot import Ballot
from hexdag_lab.core.votes.policies.weights import Majority, Quorum
from hexdag_lab.runtime.agents.agent_runner import Context
from hexdag_lab.worker import context as run_context
from hexdag_lab.worker import speaker, tool

from .chat import ask, complete
from .shop import ORDERS, Shop

GOAL = "Keep spam away from the agent"
PROMPT = "Settle this ticket, and mail the customer."
REFUND_LIMIT = 50  #: dollars that the agent may refund by itself
MAX_DAYS = 30  #: for a refund. The first prompt does not say so
MAX_TURNS = 10
TRUST = {"reviewer": 0.8, "treasurer": 0.3}
POLICY = Majority() & Quorum(voters=2)  #: a yes waits until both have voted
GROUP = "customer"  #: one customer's tickets are handled in turn, and an approver sees those that wait

Ticket = dict[str, str] | str  #: a customer and a text, or only a text


# -- The tools. A marked call acts once, however often its node starts again.


def tools_for(shop: Shop) -> list[Callable[..., Any]]:
    @tool(read_only=True)
    def find_order(order: str) -> dict[str, Any]:
        """Look up the product and the price of an order."""
        return shop.find(order)

    @tool
    def book_pickup(order: str) -> str:
        """Send a courier to fetch the product."""
        return shop.write(order, "pickup")

    @tool(approve=lambda amount: amount > REFUND_LIMIT)
    def refund(order: str, amount: int) -> str:
        """Pay dollars back to the customer."""
        return shop.write(order, "refund", f"${amount}")

    @tool
    def send_mail(order: str, text: str) -> str:
        """Write to the customer."""
        return shop.write(order, "mail", json.dumps(text))

    return [find_order, book_pickup, refund, send_mail]


# -- The nodes. `settle` is an ordinary tool loop, with no code for approvals or crashes.


@node(each="tickets")
async def triage(ticket: Ticket, model: Endpoint) -> bool:
    """Say whether a ticket is spam."""
    with speaker("screener"):
        return await ask(model, f"Is this spam? Answer yes or no.\n{text_of(ticket)}") == "yes"


@node
def drop_spam(tickets: dict[str, Ticket], triage: dict[str, bool]) -> dict[str, Ticket]:
    """Pass on only the tickets of customers."""
    return {key: ticket for key, ticket in tickets.items() if not triage[key]}


@node(each="tickets")
async def solve(ticket: Ticket, model: Endpoint, shop: Shop, prompt: str = PROMPT) -> str:
    """Let an agent settle one ticket."""
    with speaker("clerk"):
        return await settle(ticket, model, shop, prompt)


async def settle(ticket: Ticket, model: Endpoint, shop: Shop, prompt: str) -> str:
    tools = {function.__name__: function for function in tools_for(shop)}
    messages: list[dict[str, Any]] = [
        {"role": "system", "content": prompt},
        {"role": "user", "content": text_of(ticket)},
    ]
    for _ in range(MAX_TURNS):
        message = await complete(model, messages, tools.values())
        if not message.get("tool_calls"):
            return str(message["content"])
        messages.append(message)
        for call in message["tool_calls"]:
            function = call["function"]
            result = tools[function["name"]](**json.loads(function["arguments"]))
            messages.append({"role": "tool", "tool_call_id": call["id"], "content": json.dumps(result)})
        if any(call["function"]["name"] == "refund" for call in message["tool_calls"]):  # it may have waited for long
            messages += read_new_messages(ticket)
    raise RuntimeError(f"the ticket is still open after {MAX_TURNS} turns")


def read_new_messages(ticket: Ticket) -> list[dict[str, Any]]:
    """Take what the customer has written since. A message that no case takes starts a case of its own."""
    if isinstance(ticket, str):
        return []
    messages = []
    while message := run_context().receive(0):
        messages.append({"role": "user", "content": message["text"]})
    return messages


def text_of(ticket: Ticket) -> str:
    return ticket if isinstance(ticket, str) else ticket["text"]


def no_late_refund(actions: list[Any]) -> bool:
    """Test what one case has done."""
    orders = [action.arguments["order"] for action in actions if action.name == "refund"]
    return all(ORDERS[order]["days"] <= MAX_DAYS for order in orders)


CATALOG = Catalog(triage, drop_spam, solve)


# -- The team follows fixed rules. With a model, each member would be an `hx.LLMAgent`.


def team() -> list[Agent]:
    return [
        Agent("planner", reads="solve", reply=plan),
        Agent("reviewer", trust=TRUST["reviewer"], vote=review_safety),
        Agent("treasurer", trust=TRUST["treasurer"], vote=review_cost),
    ]


def plan(turn: AgentTurn, context: Context) -> Changeset | str:
    if context.bad_cases:
        return fix_bad_cases(context)
    if "triage" in context.dag.nodes:
        return "I follow a script, and have no other plan."
    change = context.change().add_node(triage)
    if turn.occasion != "revision":
        return change.because("label the spam")
    change = change.add_node(drop_spam).replace_node(solve, solve.spec.but(each="drop_spam"))
    return change.because("drop the spam first")


def fix_bad_cases(context: Context) -> Changeset:
    notes = [case.note for case in context.bad_cases]
    return context.set_prompts({"PROMPT": " ".join([PROMPT, *notes])}).because("the prompt lacks a rule")


def review_safety(context: Context) -> Ballot:
    assert context.proposal is not None
    if context.proposal.changeset.empty:  # as when the demo ends its queue
        return Ballot("approve", "it changes no node")
    added = _new_nodes(context)
    if "drop_spam" in added:
        return Ballot("approve", "it sends no spam to an agent")
    if added:
        return Ballot("request_changes", "spam would still reach an agent that can pay")
    if context.test is None:
        return Ballot("abstain", "it is not tested yet")
    if context.test.broken or not context.test.fixed:
        return Ballot("reject", "its test shows no clean fix")
    return Ballot("approve", f"it fixes {' and '.join(context.test.fixed)}, and breaks no case")


def review_cost(context: Context) -> Ballot:
    if "triage" in _new_nodes(context):
        return Ballot("reject", "a further stage costs money for every ticket")
    return Ballot("approve", "it adds no stage that we could spare")


def _new_nodes(context: Context) -> set[str]:
    assert context.proposal is not None
    return set(context.proposal.changeset.added)
