"""Recognises a cell that has taken an approved change, by `pull` or *Take this version*.

Such a cell differs from what the notebook last gave the run, but it is no edit, and must not undo a later approval.
"""

from __future__ import annotations

from ...core.dag.code.source.same_source import same_function
from ...core.dag.code.source.text_nodes import own_params
from ...core.dag.code_change import same_node
from ...core.dag.node import NodeSpec
from ...core.dag.options import SHARED
from .approved import History


def rebased(past: History, cell: NodeSpec) -> History:
    """Return a node's history as it is seen from the approved change that its cell has taken, if any."""
    given = past.given
    if not past.since or (given is not None and same_node(given, cell)):
        return past
    if any(same_node(one, cell) for one in past.since):
        return past._replace(given=cell)
    alike = [one for one in reversed(past.since) if _has_function(one, cell)]
    if given is None or not _has_function(given, cell):
        taken = next((one for one in alike if _has_settings(one, cell)), next(iter(alike), None))
    else:
        taken = next((one for one in alike if _has_settings(one, cell) and not _has_settings(given, cell)), None)
    if taken is None:
        return past
    if taken is past.approved:
        return History()  # what still differs is the owner's edit
    if taken.code.own != cell.code.own:
        taken = cell.but(params={key: value for key, value in own_params(taken).items() if cell.code.accepts(key)})
    return past._replace(given=taken)


def _has_function(spec: NodeSpec, cell: NodeSpec) -> bool:
    return spec.code.own == cell.code.own or same_function(spec, cell)


def _has_settings(spec: NodeSpec, cell: NodeSpec) -> bool:
    return own_params(spec) == own_params(cell) and SHARED(spec) == SHARED(cell)
