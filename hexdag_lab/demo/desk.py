"""The demo's support desk: an agent with marked tools, a catalog of nodes, and the team that makes a graph of them."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from ..agents import Agent
from ..agents.model_config import Endpoint
from ..core.dag.catalog import Catalog
from ..core.dag.changeset import Changeset
from ..core.dag.node import node
from ..core.proposals.turn import AgentTurn
from ..core.votes.ballot import Ballot
from ..core.votes.policies.weights import Majority, Quorum
from ..runtime.agents.agent_runner import Context
from ..worker import tool
from .chat import ask, complete
from .shop import Shop

GOAL = "Settle today's support tickets"
REFUND_LIMIT = 50  #: dollars that the agent may refund by itself
MAX_TURNS = 10
TRUST = {"reviewer": 0.8, "treasurer": 0.3}
POLICY = Majority() & Quorum(voters=2)  #: a yes waits until both have voted


# -- The tools. A marked call acts once, however often its node starts again.


def tools_for(shop: Shop) -> list[Callable[..., Any]]:
    @tool(read_only=True)
    def find_order(order: str) -> dict[str, Any]:
        """Look up the product and the price of an order."""
        return shop.find(order)

    @tool
    def book_pickup(order: str) -> dict[str, Any]:
        """Send a courier to fetch the product."""
        return shop.write(order, "pickup")

    @tool(approve=lambda amount: amount > REFUND_LIMIT)
    def refund(order: str, amount: int) -> dict[str, Any]:
        """Pay dollars back to the customer."""
        return shop.write(order, "refund", f"${amount}")

    @tool
    def send_mail(order: str, text: str) -> dict[str, Any]:
        """Write to the customer."""
        return shop.write(order, "mail", json.dumps(text))

    return [find_order, book_pickup, refund, send_mail]


# -- The nodes. `solve` is an ordinary tool loop, with no code for approvals or crashes.


@node
async def triage(tickets: dict[str, str], model: Endpoint) -> dict[str, str]:
    """Leave out the spam."""
    spam = await ask(model, f"Which of these tickets are spam? Answer with their ids.\n{json.dumps(tickets)}")
    return {name: text for name, text in tickets.items() if name not in spam.split()}


@node(each="tickets")
async def solve(ticket: str, model: Endpoint, shop: Shop) -> str:
    """Let an agent settle one ticket."""
    tools = {function.__name__: function for function in tools_for(shop)}
    messages: list[dict[str, Any]] = [
        {"role": "system", "content": "Settle this ticket."},
        {"role": "user", "content": ticket},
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
    raise RuntimeError(f"the ticket is still open after {MAX_TURNS} turns")


@node
def report(solve: dict[str, str]) -> str:
    """List how each ticket has ended."""
    return "\n".join(f"{name}: {outcome}" for name, outcome in solve.items())


CATALOG = Catalog(triage, solve, report)


# -- The team follows fixed rules. With a model, each member would be an `hx.LLMAgent`.


def team() -> list[Agent]:
    return [
        Agent("planner", plans=True, reply=plan),
        Agent("reviewer", trust=TRUST["reviewer"], vote=review_safety),
        Agent("treasurer", trust=TRUST["treasurer"], vote=review_cost),
    ]


def plan(turn: AgentTurn, context: Context) -> Changeset | str:
    if turn.occasion == "plan":
        change = context.change().add_node(solve).add_node(report)
        return change.because("an agent for each ticket")
    if turn.occasion == "revision":
        change = context.change().add_node(triage).add_node(solve.spec.but(each="triage")).add_node(report)
        return change.because("drop the spam first")
    return "I follow a script, and have no other plan."


def review_safety(context: Context) -> Ballot:
    added = _new_nodes(context)
    if "solve" in added and "triage" not in added:
        return Ballot("request_changes", "spam would reach an agent that can pay")
    return Ballot("approve", "it sends no spam to an agent")


def review_cost(context: Context) -> Ballot:
    if "triage" in _new_nodes(context):
        return Ballot("reject", "a further step costs money in every run")
    return Ballot("approve", "it adds no step that we could spare")


def _new_nodes(context: Context) -> set[str]:
    assert context.proposal is not None
    return set(context.proposal.changeset.added)
