"""Adds a colleague to a run as a person who can vote, also from a process that does not lead the lab."""

from __future__ import annotations

import time
from collections.abc import Sequence
from contextlib import suppress

from hexdag_lab.agents import HumanAgent
from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.votes.agent import Role, Seat
from hexdag_lab.runtime.follower import sent
from hexdag_lab.runtime.journal.journal import Damaged
from hexdag_lab.runtime.publish.feed import Feed

from .admin.saved_votes import count_saved_votes
from .agents.invitation import invited
from .agents.seats import seat_of
from .connection.connection import Connection

MAX_NAME_LENGTH = 40


def add_reviewer(connection: Connection, run_id: str, name: str) -> None:
    """Give a person a seat in a run, unless they have one. Raises `Refused` for a name that cannot review."""
    if not 0 < len(name) <= MAX_NAME_LENGTH or not name.isprintable():
        text = f"a reviewer's name must have 1 to {MAX_NAME_LENGTH} printable characters"
        raise Refused(text, rule="name", fix='type one such as "marie"')
    state = connection.read(run_id)
    seat = state.seats.get(name)
    if name in invited(connection) or (seat is not None and not seat.human):
        raise NotAllowed(f"{name} is an agent, not a person", rule="name-taken", fix="choose another name")
    if seat is not None and seat.role is Role.OBSERVER:
        fix = f"lab.add_agent(hx.HumanAgent({name!r})) gives that person a vote"
        raise NotAllowed(f"{name} is an observer, who cannot vote", rule="role", fix=fix)
    if seat is None:
        _join(connection, run_id, seat_of(HumanAgent(name), connection.shipping, connection.keys))


def add_to_open_runs(connection: Connection, runs: Sequence[str], name: str) -> list[str]:
    """Give a person a seat in those of some runs where they have none, and return these.

    An agent gets none, nor does somebody whose role was limited in one of the runs."""
    feeds = {run_id: _feed_of(connection, run_id) for run_id in runs}
    seats = [seat for feed in feeds.values() if (seat := feed.state.seats.get(name))]
    if name in invited(connection) or any(not seat.human or seat.role is not Role.ORCHESTRATOR for seat in seats):
        return []
    new = [run_id for run_id, feed in feeds.items() if name not in feed.state.seats and feed.damage is None]
    for run_id in new:
        add_reviewer(connection, run_id, name)
    return new


def has_seat(connection: Connection, runs: Sequence[str], name: str) -> bool:
    """Return whether somebody is a member of one of some runs."""
    return any(name in _feed_of(connection, run_id).state.seats for run_id in runs)


def _feed_of(connection: Connection, run_id: str) -> Feed:
    """Read a run. A damaged one must not keep the dashboard of the others from starting."""
    with suppress(Damaged):
        connection.read(run_id)
    return connection.feed(run_id)


def _join(connection: Connection, run_id: str, seat: Seat) -> None:
    message = ms.Join(time.time(), seat)
    if connection.has_leader(run_id) or connection.leads:
        connection.run(connection.client.adopt(run_id, connection.owner.id), 60)  # the leader may have let it go
        connection.command(run_id, message)
    else:  # like a vote, it waits in the store if the run needs a real leader
        connection.run(sent(connection.store, run_id, message, connection.shipping.key))
        count_saved_votes(connection, run_id, connection.owner.id)
