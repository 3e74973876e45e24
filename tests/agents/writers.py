"""A writer whose model is behind the strict provider, and the runs in which it writes, plans and votes."""

from __future__ import annotations

from typing import Any

import hexdag_lab as hx
from hexdag_lab.agents.models.config import EXAMPLE
from tests.agents.strict_provider import Asked, Say, StrictProvider

GPT, CLAUDE, GEMINI = EXAMPLE, "anthropic:claude-sonnet-5-6", "google:gemini-3.8-flash"
REPORT = hx.Dag.of(hx.task("writer", "Write the report.", title="Write"))
APPROVAL = {"reason": "fine", "decision": "approve"}
STEP = {"do": "add writer", "name": "new1", "params": {"title": "Write", "task": "Write the report."}}
PLAN = {"reason": "one task", "steps": [STEP]}


def writer(model: str = GPT, **options: Any) -> hx.LLMAgent:
    return hx.LLMAgent("writer", **{"model": model, "does": "Writes reports", "votes": False, **options})


def written(lab: hx.Lab, agent: hx.LLMAgent, **start: Any) -> Any:
    """Return the result of the writer's task."""
    lab.add_agent(agent)
    return lab.start(REPORT, **start).wait(90)["write"]


def decided(lab: hx.Lab, agent: hx.LLMAgent) -> Any:
    """Return a proposal on which the agent has voted."""
    lab.add_agent(agent)
    run = lab.start(hx.Dag.of(hx.NodeSpec("rows", lambda: 1000)), policy=hx.Majority())
    run.wait(90)
    proposal = run.propose(run.dag.add_node(hx.NodeSpec("audit", lambda rows: rows > 0)))
    proposal.wait(90)
    return proposal


def planned(lab: hx.Lab, planner: hx.LLMAgent, **start: Any) -> Any:
    """Return the result of the task that a planner gives to a writer without a model."""
    lab.add_agent(planner)
    lab.add_agent(hx.Agent("writer", does="Writes reports", run=lambda inputs: "The report."))
    lab.add_agent(hx.Agent("reviewer", trust=1, vote=lambda context: True))
    return lab.start(goal="Compare heat pumps", policy=hx.Majority(), **start).wait(90)["write"]


def team_member(asked: Asked) -> Say:
    """A model that plans one task, approves everything, and searches once if it can."""
    if "You plan" in asked.text:
        return Say(PLAN)
    if "You vote" in asked.text:
        return Say(APPROVAL)
    if "search" in asked.tools and not asked.results:
        return Say(calls=[("search", {"query": "pumps"})])
    return Say("The report.")


def in_order(*answers: Any) -> Any:
    """Return a script that gives these answers, and then repeats the last one."""
    remaining = list(answers)
    return lambda asked: remaining.pop(0) if len(remaining) > 1 else remaining[0]


def limits(provider: StrictProvider) -> list[int | None]:
    return [asked.limit for asked in provider.asked]


@hx.tool(read_only=True)
def search(query: str) -> str:
    """Search the web."""
    return "Nibe costs $9,000"
