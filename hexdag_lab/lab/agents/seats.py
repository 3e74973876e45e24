"""The seats of a lab's agents, with their shipped functions and public keys."""

from __future__ import annotations

import inspect
from collections.abc import Callable
from functools import partial
from tokenize import TokenError
from typing import Any

from hexdag_lab.agents import Agent, HumanAgent
from hexdag_lab.agents.agent import node_names
from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code.identity.full_digest import FullDigest
from hexdag_lab.core.dag.code.identity.reading import Reading
from hexdag_lab.core.votes.agent import EXECUTOR, Role, Seat, weight_of
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.kernel import keep_app_globals
from hexdag_lab.runtime.agents.agent_runner import AgentFunctions
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal.agent_keys import Keys

MAX_GOAL = 200  #: characters; each proposal's electorate repeats the seats


def seats_of(connection: Connection) -> tuple[Seat, ...]:
    """Return all seats by name: the owner's, the executor's, and those of the agents that were invited or added."""
    owner, keys, desk = connection.owner.id, connection.keys, connection.client.desk_id
    seats = {
        owner: Seat(owner, human=True, implicit=True, key=keys.public(owner)),
        EXECUTOR: Seat(EXECUTOR, Role.EXECUTOR, key=keys.public(EXECUTOR)),
    }
    seats |= {name: seat_of(guest, connection.shipping, keys) for name, guest in connection.guests.items()}
    seats |= {name: seat_of(agent, connection.shipping, keys, desk) for name, agent in connection.agents.items()}
    return tuple(seats[name] for name in sorted(seats))


def seated(connection: Connection, agent: Agent) -> Seat:
    """Make an agent one of a lab's, whose functions are called in this process. Returns its seat."""
    connection.must_be_led("add an agent")
    keep_app_globals()
    seat = seat_of(agent, connection.shipping, connection.keys, connection.client.desk_id)
    connection.agents[agent.id] = agent
    connection.register(agent.id, AgentFunctions(agent.vote, agent.on_event, agent.seconds, agent.answer, agent.reply))
    if agent.experiment is not None:
        connection.run(connection.client.presence())  # while this process lives, the leader does not call it
    return seat


def seat_of(agent: Agent, shipping: Shipping, keys: Keys, desk: str = "") -> Seat:
    """The seat of an agent that was added. `desk`: the process that calls its functions, see `Seat`."""
    is_called = agent.vote or agent.on_event or agent.answer or agent.experiment or agent.reply
    may_vote_by_hand = getattr(agent, "votes", True) and not agent.does  # a program may vote for a plain agent
    never_votes = agent.vote is None and not may_vote_by_hand
    computes = getattr(agent.run, "computes", False) is True
    verifies = getattr(agent.vote, "verifies", False) is True
    runs_code = agent.vote if verifies else None
    if computes:
        runs_code = agent.run
    weight = weight_of(0 if never_votes else agent.trust)
    return Seat(
        agent.id, Role(agent.role), weight, agent.family, frozenset(agent.capabilities), agent.human,
        votes=stored_function(agent.vote, agent.id, shipping),
        hooks=stored_function(agent.on_event, agent.id, shipping),
        key=agent.public_key or keys.public(agent.id), caps=agent.caps, runs=_shipped(agent.run, agent.id, shipping),
        seconds=agent.seconds, catalogued=agent.catalogued,
        answers=stored_function(agent.answer, agent.id, shipping), serial=getattr(agent.run, "serial", False) is True,
        experiments=stored_function(agent.experiment, agent.id, shipping),
        only_if_named=getattr(agent.experiment, "only_if_named", False) is True,
        no_foreign_code=getattr(agent.experiment, "no_foreign_code", False) is True,
        holds=agent.held_events, votes_by=_votes_by(agent.vote), goal=_goal_of(agent),
        replies=stored_function(agent.reply, agent.id, shipping), plans=agent.plans, reads=node_names(agent.reads),
        conditional_tools=tuple(getattr(agent.run, "conditional_tools", ())),
        desk=desk if is_called else "", never_votes=never_votes, **_silence(agent),
        does=encodable(masked_text(agent.does)), acts_unasked=getattr(agent.run, "acts_unasked", False) is True,
        runs_by=_runs_by(agent.run), computes=computes, verifies=verifies, sandbox=getattr(runs_code, "sandbox", None),
        tools=_tool_names(agent),
        instructions=encodable(masked_text(getattr(agent, "instructions", ""))) if computes else None,
    )  # fmt: skip


def _tool_names(agent: Agent) -> tuple[str, ...] | None:
    """Only the `run` function of an `LLMAgent` says which tools it has."""
    names = getattr(agent.run, "tool_names", None)
    return names if agent.does and isinstance(names, tuple) else None


def _goal_of(agent: Agent) -> str:
    return encodable(shortened(masked_text(str(getattr(agent, "goal", ""))), MAX_GOAL))


def _votes_by(vote: Callable[..., Any] | None) -> str:
    """Identify how an agent votes. Its pickle would not do, because that changes with all that it remembers."""
    if vote is None:
        return ""
    if isinstance(vote, partial):
        return _votes_by(vote.func)
    basis = getattr(vote, "votes_by", None)
    if not isinstance(basis, str):
        definition = vote if inspect.isroutine(vote) else type(vote)
        try:
            basis = inspect.getsource(definition)
        except OSError, TypeError, SyntaxError, TokenError:  # it has no file, or that was edited since
            basis = getattr(definition, "__qualname__", "")
    return hash_of(basis)[:8].hex()


def _runs_by(run: Callable[..., Any] | None) -> str:
    """Identify how an agent runs nodes. Its pickle would not do, because that differs each time that a cell has run."""
    if run is None:
        return ""
    return FullDigest(run, Reading()).digest()[:8].hex()


def _silence(agent: Agent) -> dict[str, Any]:
    """The default ballot and the reminder that a person has chosen."""
    if not isinstance(agent, HumanAgent):
        return {}
    return {"remind": float(agent.remind), "otherwise": agent.otherwise and Choice(agent.otherwise)}


def _shipped(function: Callable[..., Any] | None, agent: str, shipping: Shipping) -> str | None:
    """A function for workers, which cannot stay here. Raises `SchemaError` if it cannot be shipped."""
    return None if function is None else shipping.function(function, f"the run function of agent {agent}")


def stored_function(function: Any, agent: str, shipping: Shipping) -> str | None:
    """Store a function, and return the reference to it that a seat holds."""
    if function is None:
        return None
    try:
        return shipping.function(function, f"a function of agent {agent}")
    except SchemaError:
        return "here"  # it closes over something that lives here only: it answers while this process does
