"""Recognises a cell that has taken an approved change, by `pull` or *Take this version*.

Such a cell differs from what the notebook last gave the run, but it is no edit, and must not undo a later approval.
"""

from __future__ import annotations

from ...core.dag.code_text import is_text, own_params
from ...core.dag.node import NodeSpec
from ...core.dag.options import SHARED
from ...core.dag.source.same_source import same_function
from .approved import History


def rebased(past: History, cell: NodeSpec) -> History:
    """Return a node's history as it is seen from the approved change that its cell has taken, if any."""
    given = past.given
    alike = [one for one in reversed(past.since) if one.code.own == cell.code.own or same_function(one, cell)]
    exact = (one for one in alike if own_params(one) == own_params(cell) and SHARED(one) == SHARED(cell))
    taken = next(exact, None)
    if taken is None and (given is None or given.code.own != cell.code.own):
        taken = next(iter(alike), None)
    if taken is None:
        return past
    if taken is past.approved and not (given is not None and given.digest == cell.digest):
        return History()  # what still differs is the owner's edit
    if is_text(taken):
        taken = cell.but(params={key: value for key, value in own_params(taken).items() if cell.code.accepts(key)})
    return past._replace(given=taken)
