"""Checks the reviewers that an owner names for a study, and makes their functions callable."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.studies.reviewers import BUILT_IN, RULES
from hexdag_lab.core.votes.advice import Reviewer
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.lab.agents.seats import stored_function
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.runtime.agents.agent_runner import AgentFunctions


def check_reviewers(given: Iterable[Agent | str] | Agent | None) -> tuple[Agent | str, ...]:
    """Return the reviewers of a file's study, by default the built-in ones. Raises if one of them cannot review."""
    if given is None:
        return tuple(RULES)
    if isinstance(given, Agent | str):
        given = [given]
    if not isinstance(given, Iterable):
        raise TypeError(f"reviewers must be a list, not {given!r}; reviewers=[] leaves them out")
    reviewers = tuple(given)
    for reviewer in reviewers:
        can_review = reviewer.vote is not None if isinstance(reviewer, Agent) else reviewer in tuple(RULES)
        if not can_review:
            choices = ", ".join(map(repr, RULES))
            raise ValueError(f"reviewers: {reviewer} cannot review; pass {choices}, an LLMAgent or an Agent with vote=")
        if reviewers.count(reviewer) > 1:
            raise ValueError(f"reviewers has {name_of(reviewer)} twice; give each a name of its own")
    return reviewers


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
