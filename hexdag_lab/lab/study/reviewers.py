"""Makes the functions of the reviewers that an owner names for a study callable."""

from __future__ import annotations

from hexdag_lab.agents import Agent
from hexdag_lab.core.studies.reviewers import BUILT_IN
from hexdag_lab.core.votes.advice import Reviewer
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.lab.agents.seats import stored_function
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.runtime.agents.agent_runner import AgentFunctions


def enlist_reviewer(connection: Connection, study: str, reviewer: Agent | str) -> Reviewer:
    """Return a reviewer for a study's terms. An agent is called in this process, and after its end by the leader."""
    if isinstance(reviewer, str):
        return next(rule for rule in BUILT_IN if rule.name == reviewer)
    # Under an id of its own, so that it shares neither functions nor limits with a member of the same name.
    id_ = f"{reviewer.id} (reviewer of {study})"
    votes = stored_function(reviewer.vote, reviewer.id, connection.shipping)
    connection.register(id_, AgentFunctions(vote=reviewer.vote, seconds=reviewer.seconds))
    seat = Seat(id_, votes=votes, seconds=reviewer.seconds, desk=connection.client.desk_id)
    return Reviewer(reviewer.id, float(reviewer.trust), seat)
