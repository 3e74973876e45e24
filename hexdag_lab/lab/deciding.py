"""`Run.decide`: a person's decision on an assumption, as a proposal."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.dag import node as nodes
from hexdag_lab.core.machine.decisions import change_for, choice_of

from .connection.connection import Connection
from .proposal import ProposalHandle, submit


def decide(
    connection: Connection,
    run_id: str,
    name: str,
    option: str | None,
    only: nodes.NodeRef | Iterable[nodes.NodeRef] | None = None,
    by: Agent | str | None = None,
    reason: str = "",
) -> ProposalHandle:
    """Propose an option for an assumption, in all answers or in those of `only`."""
    state = connection.feed(run_id).state
    seat = state.seats.get(name_of(by or connection.owner))
    if seat is not None and not seat.human:
        text = f"only a person may decide an assumption, not {seat.id}"
        raise NotAllowed(text, rule="person", fix=f"ask {state.owner} to do it")
    if not isinstance(name, str):
        raise TypeError(f"name must be the name of an assumption, not {type(name).__name__}")
    choice = choice_of(state, name, option, None if only is None else nodes.names_of(only))
    change = change_for(state, choice)
    return submit(connection, run_id, change, by=by, reason=reason, title=change.title)
