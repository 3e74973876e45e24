"""The demo's incident: the nodes of an investigation, and a team that grows its graph while it runs."""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Any

from hexdag_lab.agents import Agent
from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.dag.catalog import Catalog
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import task
from hexdag_lab.core.machine.events import AnyEvent, NodeSucceeded
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.votes.ballot import Ballot
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.runtime.agents.agent_runner import Context
from hexdag_lab.worker import tool

from .chat import ask
from .outage import ALERT, Monitoring

GOAL = "Find out why checkouts fail"
POLICY = Majority()
TRUST = {"sre": 0.8, "dba": 0.8, "billing": 0.7, "skeptic": 0.4}  #: the person has 1
SERVICES = {"sre": "checkout", "dba": "database", "billing": "payments"}
REMEDIES = {"sre": "roll back", "dba": "add an index"}  #: these two clash
REPORT = "write_report"


# -- The nodes. A parameter gets the result of the node, or the input, with its name.


def alert() -> str:
    """Read the alert."""
    return ALERT


@tool(read_only=True)
def read_load(monitoring: Monitoring, service: str) -> float:
    """Ask the monitoring how busy a service is."""
    return monitoring.load_of(service)


def logs(alert: str, monitoring: Monitoring, service: str) -> str:
    """Fetch the error logs of a service."""
    return monitoring.logs_of(service)


async def diagnose(logs: str, model: Endpoint, monitoring: Monitoring, service: str) -> dict[str, Any]:
    """Let a model judge whether a service is the cause."""
    summary = await ask(model, f"Sum up these logs of {service}:\n{logs}")
    load = await asyncio.to_thread(read_load, monitoring, service)
    verdict = await ask(model, f"Is this service the cause? It has {summary}, and its load is {load:.0%}.")
    return {"service": service, "summary": summary, "is_cause": verdict == "yes"}


def root_cause(alert: str, **findings: dict[str, Any]) -> str:
    """Name the service that the findings blame."""
    causes = [finding for finding in findings.values() if finding["is_cause"]]
    return f"{causes[0]['service']}: {causes[0]['summary']}" if causes else "unknown service: nobody has found it"


def remedy(root_cause: str, action: str = "wait and see") -> str:
    """Say what to do about the cause."""
    return action


CATALOG = Catalog(alert, logs, diagnose, root_cause, remedy)


def gives_evidence(write_report: str) -> tuple[bool, str]:
    """Check the goal."""
    return "because" in write_report, "the report gives no evidence"


# -- The team follows fixed rules. With a real model, each member would be an `hx.LLMAgent`.


def team(model: Endpoint) -> list[Agent]:
    return [
        Agent("planner", role="executor", plans=True, reply=plan),
        Agent("writer", does="Writes reports", run=partial(write, model)),
        *map(specialist, SERVICES),
        Agent("skeptic", trust=TRUST["skeptic"], vote=doubt),
    ]


def plan(turn: AgentTurn, context: Context) -> Changeset | str:
    if turn.occasion == "unmet":
        report = context.dag.nodes[REPORT]
        repaired = report.but(params={**report.params, "task": "Write the report, with its evidence."})
        change = context.change().replace_node(REPORT, repaired, finished="rerun")
        return change.because(turn.text, title="Ask for the evidence")
    if context.dag.nodes:
        return "I follow a script, and have no other plan."
    report = task("writer", "Write the report.", title="Write report").after("root_cause", "remedy")
    change = context.change().add_node(alert).add_node(root_cause).add_node(remedy).add_node(report)
    return change.because("the specialists will add their findings", title="Find the cause, and report it")


async def write(model: Endpoint, inputs: dict[str, Any]) -> str:
    return await ask(model, "\n".join(f"{name}: {value}" for name, value in inputs.items()))


def specialist(name: str) -> Agent:
    """Return an agent that examines its own service. The nodes below the alert wait for its proposal."""
    return Agent(
        name,
        trust=TRUST[name],
        on_event=partial(watch, name),
        holds={"NodeSucceeded:alert", "NodeSucceeded:checkout_diagnose"},
        reply=partial(give_way, name),
        vote=partial(review, name),
    )


def watch(name: str, event: AnyEvent, context: Context) -> Changeset | None:
    if not isinstance(event, NodeSucceeded):
        return None
    if event.node == "alert":
        service = SERVICES[name]
        nodes = Dag.of(*(NodeSpec(work.__name__, work, params={"service": service}) for work in (logs, diagnose)))
        change = context.change().add_subgraph("alert", nodes, name=service)
        return change.add_edge(f"{service}_diagnose", "root_cause").because("it is mine", title=f"Examine {service}")
    if event.node == "checkout_diagnose" and name in REMEDIES:
        action = REMEDIES[name]
        change = context.change().replace_node("remedy", NodeSpec("remedy", remedy, params={"action": action}))
        return change.because("checkout times out on orders", title=action.capitalize())
    return None


def give_way(name: str, turn: AgentTurn, context: Context) -> Changeset | str:
    """After a conflict, keep the rival's remedy, and add one's own as a second."""
    if turn.occasion != "revision" or name not in REMEDIES:
        return "I follow a script, and have nothing to add."
    second = NodeSpec("plan_b", remedy, params={"action": REMEDIES[name]})
    return context.change().add_node(second).because("in case the first fails", title="Keep a plan B")


def review(name: str, context: Context) -> Ballot:
    if name in REMEDIES and _new_remedy(context):
        return Ballot("reject", f"we should {REMEDIES[name]} instead")
    return Ballot("approve", "it can only help")


def doubt(context: Context) -> Ballot:
    assert context.proposal is not None
    if _new_remedy(context) == REMEDIES["dba"] or "database_logs" in context.proposal.changeset.added:
        return Ballot("reject", "spare the database")
    return Ballot("approve", "it does no harm")


def _new_remedy(context: Context) -> str:
    assert context.proposal is not None
    spec = context.proposal.changeset.new_specs.get("remedy")
    return "" if spec is None else str(spec.params.get("action", ""))
