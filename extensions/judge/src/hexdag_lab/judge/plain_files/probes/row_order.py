"""Does the gain survive if the test rows change places?

If they cannot, as in a file that sorts them, the verdict stands, and a finding says that this was not checked.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.evidence.finding import Finding, failed, not_run
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, codes_of
from hexdag_lab.judge.plain_files.rows.tables import column_names, read_column, write_column

from .probed_change import ProbedChange

USES_ORDER = (
    "Most of the gain is lost if the test rows change places, so the changed code uses the row number or the order of "
    "the rows, which a new row does not have. Use the column by which the table is sorted."
)
NO_OTHER_ORDER = "A gain from the order of the rows is not ruled out, because no run in another order could be compared"


def row_order(change: ProbedChange) -> Iterator[Finding]:
    """Yield a finding if most of the gain comes from the places of the rows, or if that cannot be told."""
    if not change.may_gain_by_order:
        return
    runs = list(change.predict("row_order"))
    if not any(run.is_stable or run.of_base is not None for run in runs):
        yield not_run("row_order", NO_OTHER_ORDER, "look in the diff for a use of the row number")
    for run in runs:
        if run.of_base is None or change.gain <= 0:
            continue
        if change.gain_between(run.of_base, run.disturbed) < change.gain / 2:
            yield failed("row_order", USES_ORDER)


def other_order(count: int, groups: Array | None) -> RowNumbers:
    """Return another order of the scored rows, which keeps that within each group."""
    ranks = np.random.Generator(np.random.PCG64(0)).permutation(count)
    return ranks if groups is None else ranks[codes_of(groups)].argsort(kind="stable")


def reorder_rows(table: Any, rows: RowNumbers, scored: RowNumbers, order: RowNumbers) -> None:
    """Let the scored rows of a table change places. `rows` has the number of each of its rows among the split ones."""
    if not np.isin(scored, rows).any():
        return
    matched = np.flatnonzero(rows >= 0)
    places = pd.Series(matched, rows[matched])[scored].to_numpy()
    moved = np.arange(len(rows))
    moved[places] = places[order]
    for column in range(len(column_names(table))) or [None]:
        write_column(table, column, read_column(table, column)[moved])
    if hasattr(table, "iloc") and (table.index.name or table.index.dtype.kind != "i"):  # it holds data
        table.index = table.index[moved]
