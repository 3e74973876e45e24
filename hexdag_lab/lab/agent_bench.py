"""Lets an agent that was added to a lab act by its own methods, such as `agent.propose_node_addition(…)`."""

from __future__ import annotations

from collections.abc import Callable

from hexdag_lab.agents.agent import AgentCallbacks
from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.runtime.agents.agent_runner import Context

from .connection.connection import Connection
from .proposal import ProposalHandle
from .run import Run


def bench_of(connection: Connection, agent: str) -> AgentCallbacks:
    """Return the functions that act in an agent's name. Both default to the lab's latest run."""

    def propose(change: Callable[[Dag], Changeset], reason: str) -> ProposalHandle:
        run = _latest(connection)
        return run.propose(change(run.dag), by=agent, reason=reason)

    def context(given: object) -> Context:
        run = _latest(connection) if given is None else given
        if not isinstance(run, Run):
            raise TypeError(f"run must be a Run, as returned by lab.attach(run_id), not {run!r}")
        if agent not in run.agents:
            raise NotAllowed(f"{agent} is not a member of run {run.id}", rule="no-seat", fix="lab.add_agent(agent)")
        return connection.client.desk.context(run.id, agent, run.view.seen_by(agent))

    return AgentCallbacks(propose=propose, context=context)


def _latest(connection: Connection) -> Run:
    runs = connection.held.unfinished()
    if not runs:
        raise Refused("no run is active", rule="no-run", fix="lab.start(dag)")
    return Run(connection, runs[-1])
