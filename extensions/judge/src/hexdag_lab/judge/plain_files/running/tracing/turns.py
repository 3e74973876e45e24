"""Notes on which rows of a table each model is fitted, and which it then predicts. A backtest is a series of those."""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import RowNumbers

MAX_TURNS = 5_000
MAX_RECENT_SELECTIONS = 16
MAX_SELECTIONS_IN_TURN = 200  #: after that many without a prediction, the user's loop has ended


class Turn(NamedTuple):
    """One fit, and a prediction of other rows of the same table.

    Attributes:
        clock: The trace's clock at the prediction.
        rows: The length of the table.
        packed_train: The training rows as bits, since a daily backtest has hundreds of nearly equal sets.
    """

    clock: int
    statement: int
    rows: int
    packed_train: bytes
    test: RowNumbers

    @property
    def train(self) -> RowNumbers:
        """The training rows."""
        return np.flatnonzero(np.unpackbits(np.frombuffer(self.packed_train, np.uint8)))


class _Taken(NamedTuple):
    """The rows that a subscript has taken."""

    table_length: int
    rows: RowNumbers


def pack_rows(rows: RowNumbers, count: int) -> bytes:
    """Return a bit for each of `count` rows, which is set for the given ones."""
    is_taken = np.zeros(count, bool)
    is_taken[rows] = True
    return np.packbits(is_taken).tobytes()


class TurnRecorder:
    """Appends the turns of the user's code to a list.

    A model gets values, not row numbers. So we assume that it has the rows of the latest subscript of that length."""

    def __init__(self, turns: list[Turn]) -> None:
        self._turns = turns
        self._recent: deque[_Taken] = deque(maxlen=MAX_RECENT_SELECTIONS)
        self._fitted: _Taken | None = None
        self._since_turn = MAX_SELECTIONS_IN_TURN

    def wants_selection(self) -> bool:
        """Count a subscript, and return whether it may belong to a loop that fits and predicts."""
        self._since_turn += 1
        return self._since_turn < MAX_SELECTIONS_IN_TURN and len(self._turns) < MAX_TURNS

    def note_selection(self, count: int, rows: RowNumbers) -> None:
        """Note that a subscript has taken some of `count` rows."""
        self._recent.append(_Taken(count, rows))

    def note_fit(self, length: int) -> None:
        """Note a fit on as many rows."""
        self._fitted = next(iter(self._latest(length)), None)

    def note_prediction(self, length: int, clock: int, statement: int) -> None:
        """Note a prediction of as many rows."""
        sides = self._latest(length)[:2]
        if self._fitted is None or not sides or len(self._turns) >= MAX_TURNS:
            return
        train = self._fitted
        test = sides[0]
        # The file may train on one year and predict the next. The lengths are equal then, and the earlier rows train.
        if length == len(train.rows) and len(sides) == 2:
            train, test = sorted(sides, key=lambda side: side.rows.min())
        count = train.table_length
        if test.table_length != count or np.isin(test.rows, train.rows).any():
            return
        self._turns.append(Turn(clock, statement, count, pack_rows(train.rows, count), test.rows))
        self._since_turn = 0

    def _latest(self, length: int) -> list[_Taken]:
        """Return the different selections of a length, the latest first."""
        fitting = (taken for taken in reversed(self._recent) if len(taken.rows) == length)
        return list({(taken.table_length, taken.rows.tobytes()): taken for taken in fitting}.values())
