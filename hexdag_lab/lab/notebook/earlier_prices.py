"""A run that begins to follow a notebook runs all its nodes. It asks first for those that were dear in another run."""

from __future__ import annotations

import time
from contextlib import suppress
from fractions import Fraction
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls.cost_guard import node_prices
from hexdag_lab.core.machine.proposals.proposals import refusal_to_steer
from hexdag_lab.lab.connection.connection import Connection

_followed = WeakKeyDictionary[Connection, list[str]]()  #: the runs of each lab that have followed cells, in order


def pass_on_prices(connection: Connection, run_id: str) -> None:
    """Call this before a run gets the notebook's nodes."""
    others = [other for other in _followed.get(connection, ()) if other != run_id]
    _followed[connection] = [*others, run_id]
    prices: dict[str, Fraction] = {}
    for other in others:
        with suppress(HexdagError):  # it may have been deleted
            state = connection.feed(other).state
            prices |= node_prices(state.ledger, set(state.dag))
    owner = connection.owner.id
    if prices and refusal_to_steer(connection.feed(run_id).state, owner) is None:
        connection.command(run_id, ms.ExpectSpending(time.time(), owner, FrozenDict(prices)))
