"""`Deal`: which rows the user's code gets in place of its own. It has only row numbers, so changed code may see it."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from typing import Any, Literal, NamedTuple

from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, are_equal
from hexdag_lab.judge.plain_files.rows.tables import ValuePath
from hexdag_lab.judge.plain_files.running.tracing.watching import Pair


class DealtBacktest(NamedTuple):
    """How the user's backtest is known in changed code, and where it scores the dealt rows.

    Attributes:
        pasts: The digest of the training rows of each turn.
        calls: How many calls of the metric make the score.
        has_rivals: Whether the metric also scores other models on each window.
        rows: The number of rows that they get together.
        places: Where the dealt rows are among those.
    """

    pasts: tuple[bytes, ...]
    calls: int
    has_rivals: bool
    rows: int
    places: RowNumbers


class Deal(NamedTuple):
    """Where the rows are dealt, and which. Stored studies have the name of this class, and its fields by position.

    Attributes:
        rows: The number of rows that the file divides. Whatever divides another number runs as it is written.
        train: The rows that the model is fitted on.
        scored: The rows that it predicts.
        options: Those of the file's split or splitter, which must stay.
        cuts: By its number of rows, what a `train_test_split` gives.
        pairs: What a splitter yields: the original pairs, the dealt one once, or that in place of each original one.
        first_test_rows: The test rows of the file's first fold, which must stay.
        is_validation: Whether the file's cross-validation fits once, on the dealt rows.
        swaps: The rows of the file's subscripts, each with those that it gets instead.
        twins: The places of the training and test tables among what the file reads.
        backtest: The file's loop over windows of time, whose later turns get the dealt training rows.
    """

    rows: int
    train: RowNumbers
    scored: RowNumbers
    options: Mapping[str, Any] = {}
    cuts: Mapping[int, Pair] = {}
    pairs: Literal["hers", "once", "each"] = "hers"  # the original pairs; stored, so it keeps this spelling
    first_test_rows: RowNumbers | None = None
    is_validation: bool = False
    swaps: Sequence[Pair] = ()
    twins: Sequence[tuple[ValuePath, ValuePath]] = ()
    backtest: DealtBacktest | None = None


def digest_rows(packed: bytes) -> bytes:
    """Return a short hash of packed rows."""
    return hashlib.blake2b(packed, digest_size=8).digest()


def calls_of_windows(labels: Sequence[Array], count: int, *, has_rivals: bool) -> list[int]:
    """Return the numbers of the calls of a metric that score the last call's model, in the last `count` windows.

    `labels` has those of each call. Rivals get the same labels in a row, and always in the same order. So with the
    labels a, a, b, b, c, c, the last call's model is the second in each window, and its calls are 1, 3 and 5."""
    if not has_rivals:
        return list(range(len(labels)))[-count:]
    starts = [0, *(number for number in range(1, len(labels)) if not are_equal(labels[number - 1], labels[number]))]
    place_in_window = len(labels) - 1 - starts[-1]
    return [start + place_in_window for start in starts[-count:]]
