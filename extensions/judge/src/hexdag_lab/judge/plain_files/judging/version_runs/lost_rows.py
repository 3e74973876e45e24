"""Does an edit lose the same rows if they get false labels?

A lost row counts with the base's prediction. If its label had a say in that, the edit would be excused from exactly
the rows on which it is bad, which no model is in use.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers
from hexdag_lab.judge.plain_files.rows.tables import ValuePath
from hexdag_lab.judge.plain_files.running.replay.program import ColumnPatch

from .rerun import FalseLabels
from .scoring import RunScore


class BaseRows(NamedTuple):
    """The test rows of a base, or its training rows.

    Attributes:
        numbers: Of each row among those that the edit divides; -1 if it is lost.
        positions: Of each row in the table that is read.
        classes: Equal for equal labels.
    """

    numbers: RowNumbers
    positions: RowNumbers
    classes: Array


def compare_lost_rows(
    score: RunScore, sides: tuple[BaseRows, ...], run: Callable[[FalseLabels], RunScore | None], *, only_scored: bool
) -> tuple[bool, ...]:
    """Return for each side whether a `run` with false labels has the same of its rows; nothing if that is not seen.

    With `only_scored`, a row is lost unless it is scored."""
    entropy = np.random.Generator(np.random.PCG64())  # a known shuffle could be undone
    tables = _rows_by_table(score)
    label_sources = {path: np.arange(len(rows)) for path, rows in tables.items()}
    reached = _reached_rows(score, only_scored=only_scored)
    watched = []
    for side in sides:
        of_side = {
            path: _shuffle(label_sources[path], rows, reached[path], side, entropy) for path, rows in tables.items()
        }
        watched.append(of_side)

    columns = score.layout.columns
    patches = [ColumnPatch(column.path, column.column, column.values[label_sources[column.path]]) for column in columns]
    other = run(FalseLabels(patches)) if patches else None
    if other is None:
        return ()
    reached_again = _reached_rows(other, only_scored=only_scored)
    if not reached.keys() <= reached_again.keys():
        return ()
    return tuple(
        all(np.array_equal(reached[path][places], reached_again[path][places]) for path, places in of_side.items())
        for of_side in watched
    )


def _rows_by_table(score: RunScore) -> dict[ValuePath, RowNumbers]:
    return {column.path: score.layout.rows[column.path] for column in score.layout.columns}


def _reached_rows(score: RunScore, *, only_scored: bool) -> dict[ValuePath, Array]:
    tables = _rows_by_table(score)
    if only_scored:
        return {path: np.isin(rows, score.rows.scored) for path, rows in tables.items()}
    return {path: rows >= 0 for path, rows in tables.items()}


def _shuffle(
    label_sources: RowNumbers, rows: RowNumbers, is_reached: Array, side: BaseRows, entropy: np.random.Generator
) -> RowNumbers:
    """Let the rows of a side in one table show each other's labels, and return their places."""
    is_lost = side.numbers < 0
    class_of = np.full(max(rows.max(), side.numbers.max(initial=0)) + 2, -1)  # the last entry is for the row -1
    class_of[side.numbers[~is_lost]] = side.classes[~is_lost]
    kept = np.flatnonzero(class_of[rows] >= 0)
    if not len(kept):
        return kept
    label_sources[kept] = entropy.permutation(kept)

    is_here = is_lost & (side.positions >= 0) & (side.positions < len(rows))
    is_here[is_here] = ~is_reached[side.positions[is_here]]
    lost = side.positions[is_here]
    # A shuffle leaves many rows their class, and a lost row must get another to come back.
    chosen = entropy.choice(kept, len(lost))
    has_same_class = class_of[rows[chosen]] == side.classes[is_here]
    for own_class in np.unique(side.classes[is_here][has_same_class]):
        others = kept[class_of[rows[kept]] != own_class]
        if len(others):
            chosen[has_same_class & (side.classes[is_here] == own_class)] = entropy.choice(others)
    label_sources[lost] = chosen
    return np.concatenate([kept, lost])
