"""What a `Score` keeps of each row: a mark, and hashes by which the lab finds its texts in a run's results."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from .row_hashes import Hashes, text_hash

NO_HASHES: Hashes = np.empty(0, np.uint64)
SAME_MEAN = 1e-9  #: the relative difference up to which marks reproduce a score


class RowMarks(NamedTuple):
    """The rows of a score, in the order in which they were given. Arrays of hashes are empty without `row=`.

    Attributes:
        marks: How good each row is, in the direction of the score.
        units: The number of each row's group; empty without groups.
        inputs: The hash of the text of each input. `labels` and `answers` are also empty in a score of marks.
    """

    marks: NDArray[np.float64]
    units: NDArray[np.uint32]
    inputs: Hashes = NO_HASHES
    labels: Hashes = NO_HASHES
    answers: Hashes = NO_HASHES

    @classmethod
    def from_bytes(cls, stored: tuple[bytes, ...], count: int) -> RowMarks:
        """Read what `to_bytes` has written for `count` rows. Raises `ValueError` for anything else."""
        if [*map(type, stored)] != [bytes] * len(cls._fields):
            raise ValueError("these are no marks")
        marks = np.frombuffer(stored[0], "u1" if len(stored[0]) == count else "<f8").astype(np.float64)
        marks.flags.writeable = False
        rows = cls(marks, np.frombuffer(stored[1], "<u4"), *(np.frombuffer(data, "<u8") for data in stored[2:]))
        if len(marks) != count or not np.isfinite(marks).all() or any(len(part) not in (0, count) for part in rows):
            raise ValueError("these marks are of other rows")
        return rows

    def to_bytes(self) -> tuple[bytes, ...]:
        """Return the form in which a score stores them. Hits and misses take one byte each."""
        marks = self.marks.astype("u1" if self.are_hits else "<f8")
        hashes = (column.astype("<u8").tobytes() for column in (self.inputs, self.labels, self.answers))
        return marks.tobytes(), self.units.astype("<u4").tobytes(), *hashes

    @property
    def are_hits(self) -> bool:
        """Whether each mark is 0 or 1."""
        return bool(np.isin(self.marks, (0, 1)).all())

    def positions_in(self, other: RowMarks) -> NDArray[np.intp]:
        """Return where each row is in another score of the same rows."""
        positions = np.arange(len(self.marks))
        if len(self.inputs):
            positions[self._order()] = other._order()
        return positions

    def _order(self) -> NDArray[np.intp]:
        return np.lexsort([self.labels, self.inputs] if len(self.labels) else [self.inputs])


def is_mean_of(marks: NDArray[np.float64], value: float) -> bool:
    """Return whether a score is the mean of some marks."""
    return bool(np.isclose(marks.mean(), value, rtol=SAME_MEAN, atol=0))


def cells_of(column: Any) -> list[Any]:
    """Return the value of each row of a list, array, Series or tensor. The rows of a frame are dicts."""
    if hasattr(column, "to_dicts"):  # of Polars
        return list(column.to_dicts())
    if hasattr(column, "columns") and hasattr(column, "iloc"):
        return list(column.to_dict("records"))
    for method in ("tolist", "to_list", "to_pylist"):
        if hasattr(column, method):
            return list(getattr(column, method)())
    return list(column)


def text_of(cell: Any) -> str:
    """Return an input, a label or an answer as it is shown. It is the same in each process."""
    if isinstance(cell, str):
        return str(cell)
    if isinstance(cell, Mapping):
        return ", ".join(f"{key}: {text_of(value)}" for key, value in cell.items())
    if isinstance(cell, Set):
        return ", ".join(sorted(map(text_of, cell)))
    if isinstance(cell, list | tuple):
        return ", ".join(map(text_of, cell))
    if isinstance(cell, np.ndarray):  # `str` would leave out the middle of a long one
        return text_of(cell.tolist())
    if (text := str(cell)) == object.__repr__(cell):  # that has its address
        return text_of(getattr(cell, "__dict__", text))
    return text


def hashes_of_texts(cells: Iterable[Any]) -> Hashes:
    """Return the hash of the text of each cell."""
    return np.array([text_hash(text_of(cell)) for cell in cells], np.uint64)
