"""Agents with tools and scripted models: a buyer and a researcher."""

from pydantic import BaseModel

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall
from tests.runtime.kit import ran

TASK = hx.Dag.of(hx.task("researcher", "Find the price, and order one.", "Order"))


def shop(folder, *, crash=None):
    """The tools of a researcher. `crash` is called once, after the order."""
    witness, crashed = str(folder / "witness"), folder / "crashed"

    @hx.tool(read_only=True)
    def search(query: str) -> str:
        """Search the web."""
        ran(witness, "search")
        return "found $9,000"

    @hx.tool
    def order(count: int) -> str:
        """Order heat pumps."""
        ran(witness, "order")
        return "ordered"

    @hx.tool(read_only=True)
    async def track() -> str:
        """Track the order."""
        if crash is not None and not crashed.exists():
            crashed.touch()
            crash()
        return "shipped"

    return [search, order, track]


def buyer(prompt):
    if "shipped" in prompt:
        return "It is on its way."
    if "ordered" in prompt:
        return ToolCall("track")
    return ToolCall("order", {"count": 1}) if "found" in prompt else ToolCall("search", {"query": "price"})


def searching(prompt):
    return ToolCall("search", {"query": "more"})


def researcher(endpoint, tools, **options):
    options = {"model": "scripted", "url": endpoint.url, "votes": False, **options}
    return hx.LLMAgent("researcher", does="Finds facts", tools=tools, **options)


def started(lab, agent, dag=TASK, **options):
    lab.add_agent(agent)
    return lab.start(dag, **options)


class Offer(BaseModel):
    price: int
