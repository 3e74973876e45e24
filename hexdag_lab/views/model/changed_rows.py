"""The rows that a change of a prompt has mended and broken, as the card shows them."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.evidence.row_changes import RowChanges
from hexdag_lab.core.evidence.row_text import count_line, has_texts, limits_of, number_lines, room_for, rows_in_view
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import connection_of, lab_of

from .review_data import ChangedRowsData, ShownRow

MAX_ROWS = 200  #: that a page gets; Python has the others
MAX_TEXT_LENGTH = 500  #: characters of an input, a label or an answer


def add_row_texts(run: Run, proposal: Proposal) -> Proposal:
    """Return a proposal for a live screen or a terminal. In the journal, its changed rows have no texts."""
    if proposal.evidence is None or proposal.evidence.row_changes is None:
        return proposal
    from hexdag_lab.lab.scored_rows.of_studies import with_row_texts  # NumPy is slow to load

    return replace(proposal, evidence=with_row_texts(connection_of(lab_of(run)), proposal.evidence))


def changed_rows(changes: RowChanges | None, *, with_texts: bool) -> ChangedRowsData | None:
    """Return the rows of a card; None if no rows were compared. Only a live screen gets them `with_texts`."""
    if changes is None or not changes.compared:
        return None
    rows = _shown_rows(changes) if with_texts and has_texts(changes) else []
    missing = changes.mended + changes.broken - len(rows)
    return {
        "count": count_line(changes),
        "limits": limits_of(changes),
        "numbers": number_lines(changes),
        "rows": rows,
        "rest": f"{counted(missing, 'more row')}: see `evidence.changed_rows`" if rows and missing else "",
    }


def _shown_rows(changes: RowChanges) -> list[ShownRow]:
    in_view = {row.number for row in rows_in_view(changes, room_for(changes), MAX_TEXT_LENGTH)}
    return [
        {
            "number": row.number,
            "is_mended": row.is_mended,
            "is_in_view": row.number in in_view,
            "row": row.row,
            "label": row.label,
            "before": row.before,
            "after": row.after,
        }
        for row in rows_in_view(changes, MAX_ROWS, MAX_TEXT_LENGTH)
    ]
