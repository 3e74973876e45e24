"""The rows that differ between two scores, with their texts, and who may read those."""

from __future__ import annotations

from collections.abc import Collection, Mapping

import numpy as np

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.evidence.row_changes import ChangedRow
from hexdag_lab.core.runs.metrics import Direction
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.runtime.publish.run_view import RunView, has_no_preview
from hexdag_lab.scores.row_gains import gains_of

from .tracing import TracedRows


def why_withheld(view: RunView, dag: Dag, records: Mapping[str, NodeRecord], node: str) -> str:
    """Say why nobody is shown the texts of the rows that a node scores; "" if they may be."""
    if not view.state.ledger.models.text:
        return "the lab has hx.Models(text=False)"
    names = (node, *sorted(dag.above(node)))
    hidden = (name for name in names if has_no_preview(view, dag.nodes[name], records.get(name)))
    return next((f"{name} has preview=False" for name in hidden), "")


def changed_rows(
    before: TracedRows, after: TracedRows, best: Direction, *, has_texts: bool, left_out: Collection[int] = ()
) -> list[ChangedRow]:
    """Return the rows whose marks differ. Their numbers, like those `left_out`, are their positions in `after`."""
    gains = gains_of(before.score, after.score, best)
    assert gains is not None
    numbers = [number for number in np.flatnonzero(gains).tolist() if number not in left_out]
    if not has_texts:
        return [ChangedRow(number, float(gains[number])) for number in numbers]
    earlier = after.by_row.positions_in(before.by_row)
    return [
        ChangedRow(
            number,
            float(gains[number]),
            row=before.inputs[earlier[number]] or after.inputs[number],
            label=before.labels[earlier[number]] or after.labels[number],
            before=before.answers[earlier[number]],
            after=after.answers[number],
        )
        for number in numbers
    ]
