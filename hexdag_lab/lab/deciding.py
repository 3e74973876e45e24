"""`Run.decide`: a person's decision on an assumption, as a proposal."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.base.errors import HexdagError, NotAllowed, Refused
from hexdag_lab.core.dag import node as nodes
from hexdag_lab.core.machine.answers import computes
from hexdag_lab.core.machine.decisions import change_for, choice_of

from .connection.connection import Connection
from .kernel import in_cell
from .notebook.live_graph import live_graph_of
from .proposal import ProposalHandle, submit
from .results import awaited_result


def decide(
    connection: Connection,
    run_id: str,
    name: str,
    option: str | None,
    only: nodes.NodeRef | Iterable[nodes.NodeRef] | None = None,
    by: Agent | str | None = None,
    reason: str = "",
    in_reply_to: ProposalHandle | str = "",
) -> ProposalHandle:
    """Propose an option for an assumption, in all answers or in those of `only`."""
    state = connection.feed(run_id).state
    seat = state.seats.get(name_of(by or connection.owner))
    if seat is not None and not seat.human:
        text = f"only a person may decide an assumption, not {seat.id}"
        raise NotAllowed(text, rule="person", fix=f"ask {state.owner} to do it")
    if not isinstance(name, str):
        raise TypeError(f"name must be the name of an assumption, not {type(name).__name__}")
    named_nodes = None if only is None else nodes.names_of(only)
    if in_cell() and live_graph_of(connection, run_id) is not None:
        _await_answers(connection, run_id, name, option, named_nodes)
    state = connection.feed(run_id).state
    change = change_for(state, choice_of(state, name, option, named_nodes))
    return submit(connection, run_id, change, by=by, reason=reason, title=change.title, in_reply_to=in_reply_to)


def _await_answers(
    connection: Connection, run_id: str, name: str, option: str | None, only: Iterable[str] | None
) -> None:
    """Under *Run All*, the questions above a cell may have no answers yet. Wait until the decision is a valid one."""
    feed = connection.feed(run_id)
    for node in [node for node, spec in feed.state.dag.nodes.items() if computes(feed.state, spec) and not spec.answer]:
        with suppress(Refused):
            choice_of(feed.state, name, option, only)
            return
        with suppress(HexdagError):  # if it fails or needs a click, the refusal says what is missing
            awaited_result(connection, run_id, node, None)
