"""The agents around the demo's graph: a scout that proposes, and two voters whose goals differ."""

from __future__ import annotations

from functools import partial

from hexdag_lab.agents import Agent
from hexdag_lab.agents.models.config import Endpoint
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.machine.events import AnyEvent, NodeSucceeded
from hexdag_lab.core.votes.ballot import Ballot
from hexdag_lab.core.votes.policies.people import OwnerDecides
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.runtime.agents.agent_runner import Context

from .chat import ANSWER_SECONDS
from .research import advise

POLICY = Majority() & OwnerDecides()
SCOUT = "scout"
TRUST = {"critic": 0.8, "treasurer": 0.3}
AFTER_RESEARCH = frozenset({"NodeSucceeded:research"})


def scripted_team() -> list[Agent]:
    """Return agents that follow fixed rules."""
    return [
        Agent(SCOUT, role="executor", on_event=_propose_advice, holds=AFTER_RESEARCH),
        Agent("critic", trust=TRUST["critic"], vote=_vote_for_quality),
        Agent("treasurer", trust=TRUST["treasurer"], vote=_vote_for_thrift),
    ]


def live_team(model: Endpoint) -> list[Agent]:
    """Return agents that ask a language model. Raises if its package or its key is missing."""
    from hexdag_lab.agents.llm import LLMAgent

    agent = partial(LLMAgent, model=model.model, url=model.url, key=model.key, seconds=ANSWER_SECONDS)
    scout = agent(
        SCOUT,
        goal="The report should say once what the bank can do.",
        role="executor",
        votes=False,
        proposes=AFTER_RESEARCH,
        reads={"research"},
        holds=True,
    )
    critic = agent("critic", goal="Keep the report sound and useful.", trust=TRUST["critic"])
    treasurer = agent("treasurer", goal="Keep the cost low.", trust=TRUST["treasurer"])
    return [scout, critic, treasurer]


def _propose_advice(event: AnyEvent, context: Context) -> Changeset | None:
    if not isinstance(event, NodeSucceeded) or event.node != "research":
        return None
    if any(proposal.by == SCOUT for proposal in context.run.state.proposals.values()):
        return None
    change = context.change().add_node(advise).add_edge("advise", "report")
    return change.because("the findings say what customers want, but not what to do")


def _vote_for_quality(context: Context) -> Ballot:
    assert context.proposal is not None
    if context.proposal.changeset.removed:
        return Ballot("reject", "the report would lose a node")
    return Ballot("approve", "it can make the report more useful")


def _vote_for_thrift(context: Context) -> Ballot:
    assert context.proposal is not None
    if context.proposal.changeset.added:
        return Ballot("reject", "a further node costs money in every run")
    return Ballot("approve", "it adds no node")
