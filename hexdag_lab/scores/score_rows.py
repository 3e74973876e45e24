"""The rows that `hx.score` is given: checked, hashed, and cut. A metric gets the kind of container that was given."""

from __future__ import annotations

import sys
from collections.abc import Iterator, KeysView, Mapping, ValuesView
from functools import cached_property
from hashlib import sha256
from itertools import compress
from math import isfinite, isnan
from typing import Any

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.runs.result_metrics import as_number

from .row_hashes import MISSING, Hashes, mixed, row_hashes
from .row_marks import RowMarks, cells_of, hashes_of_texts

NO_ANSWER = "(no answer)"  #: what a metric gets in place of None, because scikit-learn cannot sort that among texts
MARKS_CALL = "hx.score([answer == label for answer, label in zip(answers, labels)], row=texts)"
_INPUTS = "inputs in row="
_NEVER_BY_ROW = ("labels", "classes", "multioutput")  # they can have the length of the rows by chance
_IF_MISSING = {
    "labels": "drop these rows from labels and predictions",
    "predictions": "make the model predict every row, for example by filling in its missing inputs",
    "groups": "give each row a group, or drop these rows",
}


class ScoredRows:
    """The arguments of a metric, and their groups.

    With `inputs`, rows are numbered and hashed in an order of their own, so that the given order does not matter.

    Attributes:
        count: The number of rows.
        units: For each row, the number of its group in order of appearance; without groups, its own number.
        unit_count: The number of groups, or else of rows.

    Raises:
        SchemaError: If the arguments do not have one value for each of the same rows.
    """

    def __init__(
        self, labels: Any, predictions: Any, groups: Any, keywords: Mapping[str, Any], inputs: Any = None
    ) -> None:
        self.labels = _container(labels, "labels")
        self.predictions = _container(predictions, "predictions")
        self.count = _length(self.labels)
        if not self.count:
            raise SchemaError("the labels are empty; check the split or filter that selects the rows")
        self.keywords = dict(keywords)
        self._by_row = {
            name: _container(value, name) for name, value in keywords.items() if _is_by_row(name, value, self.count)
        }
        self.keywords.update(self._by_row)

        columns = {"labels": self.labels, "predictions": self.predictions}
        if groups is not None:
            columns["groups"] = _container(groups, "groups")
        columns.update({f"values of {name}": self._by_row[name] for name in sorted(self._by_row)})
        self.has_inputs = inputs is not None
        identity = {_INPUTS: _container(inputs, _INPUTS)} if self.has_inputs else {}
        _check_aligned(columns | identity, "labels")

        self._answers = self.predictions
        self.predictions = columns["predictions"] = self._with_wrong_answers()
        self._hashes = {name: _hashed(column, name) for name, column in columns.items()}
        self._order = np.arange(self.count)
        if self.has_inputs:
            self._sort_by(_hashed_inputs(identity[_INPUTS]))

        self.grouped = "groups" in self._hashes
        self.units = np.empty(self.count, np.intp)
        self.units[self._order] = _numbered(self._sorted("groups")) if self.grouped else np.arange(self.count)
        self.unit_count = int(self.units.max()) + 1

    def _with_wrong_answers(self) -> Any:
        """Return the predictions with a wrong one in place of each None, which is how code marks an unparsed answer."""
        if not (self.has_texts or (self.has_inputs and _kinds_in(self.labels) <= {bool, int})):
            return self.predictions
        answers = cells_of(self.predictions)
        gaps = [position for position, answer in enumerate(answers) if _is_missing(answer)]
        has_fractions = any(isinstance(answer, float) and answer % 1 > 0 for answer in answers)
        if not gaps or has_fractions:  # a missing probability is no answer, but a fault
            return self.predictions
        _hashed(self.labels, "labels")  # raises if one is missing too
        wrong = [NO_ANSWER] * self.count if self.has_texts else _furthest_labels(cells_of(self.labels))
        for position in gaps:
            answers[position] = wrong[position]
        return _like(self.predictions, answers)

    def _sort_by(self, inputs: Hashes) -> None:
        if "groups" not in self._hashes and len(np.unique(inputs)) < self.count:
            self._hashes["groups"] = inputs  # to ask the same twice gives no second row
        self._hashes[_INPUTS] = inputs
        others = [hashes for name, hashes in self._hashes.items() if name != "predictions"]
        self._order = np.lexsort([self._hashes["predictions"], *others])

    def _sorted(self, name: str) -> Hashes:
        return self._hashes[name][self._order]

    @cached_property
    def has_texts(self) -> bool:
        """Whether the labels are texts."""
        return _kinds_in(self.labels) == {str}

    @cached_property
    def has_classes(self) -> bool:
        """Whether each prediction is a text, a whole number or a truth value, which is either right or wrong."""
        return _kinds_in(self.predictions) <= {str, bool, int}

    def hits(self) -> NDArray[np.bool_]:
        """Return whether each prediction is its label."""
        return np.equal(self._hashes["labels"], self._hashes["predictions"])

    def distances(self) -> NDArray[np.float64] | None:
        """Return how far each prediction is from its label; None unless both are single numbers."""
        if not _kinds_in(self.labels) | _kinds_in(self.predictions) <= {bool, int, float}:
            return None
        labels, predictions = (np.array(cells_of(column), np.float64) for column in (self.labels, self.predictions))
        distances: NDArray[np.float64] = np.abs(labels - predictions)
        return distances if np.isfinite(distances).all() else None

    def equal_rows(self) -> NDArray[np.intp]:
        """Return a number for each row, which those with the same label and prediction share."""
        return _numbered(mixed(self._hashes["labels"]) ^ self._hashes["predictions"])

    def with_marks(self, marks: NDArray[np.float64], *, has_labels: bool = True) -> RowMarks:
        """Return what a score keeps of these rows."""
        kept = RowMarks(marks, (self.units if self.grouped else self.units[:0]).astype(np.uint32))
        if self.has_inputs:
            kept = kept._replace(inputs=self._hashes[_INPUTS])
        if self.has_inputs and has_labels:
            labels, answers = (hashes_of_texts(cells_of(column)) for column in (self.labels, self._answers))
            kept = kept._replace(labels=labels, answers=answers)
        return kept

    def select(self, keep: NDArray[np.bool_], predictions: Any = None) -> tuple[Any, Any, dict[str, Any]]:
        """Return the labels, predictions and keywords of some rows. `predictions` replaces those of all rows."""
        if predictions is None:
            predictions = self.predictions
        keywords = self.keywords | {name: _select(value, keep) for name, value in self._by_row.items()}
        return _select(self.labels, keep), _select(predictions, keep), keywords

    def sole_rows(self, keep: NDArray[np.bool_]) -> NDArray[np.bool_]:
        """Return the rows of the classes that `keep` leaves out entirely; none if the labels are no classes."""
        labels = self._hashes["labels"]
        are_classes = len(np.unique(labels)) <= self.count / 2
        return ~np.isin(labels, labels[keep]) & are_classes

    def perfect_predictions(self, *, shift: int = 0) -> NDArray[Any]:
        """Return the labels in the form of the predictions. A `shift` of 1 gives each row the next class instead."""
        labels = np.asarray(self.labels)
        predictions = np.asarray(self.predictions)
        classes, numbers = np.unique(labels, return_inverse=True)
        numbers = (numbers.reshape(labels.shape) + shift) % len(classes)
        if predictions.size > labels.size:  # a column for each class
            return np.asarray(numbers.reshape(-1, 1) == np.arange(predictions.shape[1]), float)
        numbers = numbers.reshape(predictions.shape)
        if len(classes) == 2 and not np.isin(predictions, classes).all():  # the chance of the second class
            return np.asarray(numbers, float)
        perfect: NDArray[Any] = classes[numbers]
        return perfect

    def rarer_label(self) -> int | None:
        """Return how many rows have the rarer of two labels; None unless there are exactly two."""
        counts = np.unique(self._hashes["labels"], return_counts=True)[1]
        return int(counts.min()) if len(counts) == 2 else None

    def fingerprints(self) -> NDArray[np.uint32]:
        """Return a hash of the predictions of each row or group."""
        hashes = self._sorted("predictions")
        if self.grouped:
            in_place = mixed(hashes ^ mixed(np.arange(self.count)))  # so that the order within a group counts
            hashes = np.zeros(self.unit_count, np.uint64)
            np.add.at(hashes, self.units[self._order], in_place)
        return (hashes >> np.uint64(32)).astype(np.uint32)

    def digest(self) -> str:
        """Return the SHA-256 of everything that has a value for each row, except the predictions."""
        return rows_digest({name: self._sorted(name) for name in self._hashes if name != "predictions"})


def one_mark(value: Any) -> float | None:
    """Return a number or a truth value as a float; None for anything else."""
    if getattr(value, "ndim", None) == 0 and hasattr(value, "item"):
        value = value.item()
    if isinstance(value, bool):
        return float(value)
    return None if hasattr(value, "__len__") else as_number(value)


def checked_marks(marks: Any, groups: Any, inputs: Any) -> NDArray[np.float64]:
    """Return a column of marks as numbers.

    Raises:
        SchemaError: If it has anything else, or other rows than `groups` or `inputs`.
    """
    given = {"marks": marks, "groups": groups, _INPUTS: inputs}
    columns = {name: _container(column, name) for name, column in given.items() if column is not None}
    if marks is None:
        raise SchemaError(f"the marks are None; pass a number or a truth value for each row, as in {MARKS_CALL}")
    if not _length(columns["marks"]):
        raise SchemaError("the marks are empty; check the split or filter that selects the rows")
    _check_aligned(columns, "marks")
    cells = cells_of(columns["marks"])
    return np.array([_checked_mark(cell, position) for position, cell in enumerate(cells)], np.float64)


def _checked_mark(cell: Any, position: int) -> float:
    if isinstance(cell, list | dict) and len(cell) == 1:  # a table with one column
        (cell,) = cell.values() if isinstance(cell, dict) else cell
    if _is_missing(cell):
        fix = "give a row without an answer the worst mark, such as False"
        raise SchemaError(f"the mark at position {position} is {brief(cell)}; {fix}")
    mark = one_mark(cell)
    if mark is None or not isfinite(mark):
        fix = f"pass a finite number or a truth value for each row, as in {MARKS_CALL}"
        raise SchemaError(f"the mark at position {position} is {brief(cell)}; {fix}")
    return mark


def as_column(value: Any) -> Any:
    """Return the values of a generator, or of the dict that a map has made, as a list; else the value itself."""
    if isinstance(value, Mapping):
        return list(value.values())
    return list(value) if isinstance(value, Iterator | ValuesView | KeysView) else value


def is_column_beside(value: Any, labels: Any) -> bool:
    """Return whether a value has an entry for each label."""
    try:
        return _length(_container(value, _INPUTS)) == _length(_container(labels, "labels"))
    except SchemaError:
        return False


def rows_digest(columns: Mapping[str, Hashes]) -> str:
    """Return the `Score.digest` of the hashes of "labels", and of "groups" and weights if there are any."""
    digest = sha256()
    for name, hashes in columns.items():
        digest.update(name.encode() + hashes.astype("<u8").tobytes())
    return digest.hexdigest()


def _is(value: Any, library: str, *names: str) -> bool:
    module = sys.modules.get(library)  # loaded if there is such a value
    return any(isinstance(value, getattr(module, name, ())) for name in names)


def _is_pandas(value: Any) -> bool:
    return _is(value, "pandas", "Series", "DataFrame")


def _container(value: Any, name: str) -> Any:
    """The value itself if `_select` can cut it, else its array."""
    if isinstance(value, list | tuple) or _is_pandas(value) or _is(value, "polars", "Series", "DataFrame"):
        return value
    if isinstance(value, range):
        return list(value)
    if _is(value, "scipy.sparse", "sparray", "spmatrix"):
        return value.tocsr()
    if _is(value, "torch", "Tensor") and value.ndim:
        return value.detach().cpu()
    if hasattr(value, "predict"):
        raise SchemaError(f"the {name} are a model; pass what it predicts: hx.score(metric, labels, model.predict(X))")
    try:
        array = np.asanyarray(value)
    except Exception as error:  # such as a tensor on a GPU
        raise SchemaError(f"the {name} cannot be read as an array ({error}); pass a NumPy array") from error
    if not array.ndim:
        raise SchemaError(f"the {name} are {brief(value)}; pass a list, array or Series with one value for each row")
    return array


def _length(rows: Any) -> int:
    return int(rows.shape[0] if hasattr(rows, "shape") else len(rows))


def _is_by_row(name: str, value: Any, count: int) -> bool:
    if name == "sample_weight":
        return value is not None
    if name in _NEVER_BY_ROW:
        return False
    is_sequence = isinstance(value, list | tuple | range) or len(getattr(value, "shape", ())) > 0
    return is_sequence and _length(value) == count


def _kinds_in(column: Any) -> set[type]:
    """Return the types of the cells of a column. A large array of numbers is not taken apart for that."""
    kind = getattr(getattr(column, "dtype", None), "kind", "O")
    if len(getattr(column, "shape", ())) > 1:
        return {list}
    if kind in "biuf":
        return {{"b": bool, "f": float}.get(kind, int)}
    kinds = {type(cell.item() if isinstance(cell, np.generic) else cell) for cell in cells_of(column)}
    return {str if issubclass(kind, str) else kind for kind in kinds}


def _is_missing(cell: Any) -> bool:
    if isinstance(cell, float):
        return isnan(cell)
    return cell is None or cell is getattr(sys.modules.get("pandas"), "NA", None)


def _furthest_labels(labels: list[int]) -> list[int]:
    """Return a wrong number for each label. It is another label, since a new one would be a third class for F1."""
    lowest, highest = min(labels), max(labels)
    if lowest == highest:
        return [int(not lowest)] * len(labels)
    return [highest if 2 * label < lowest + highest else lowest for label in labels]


def _like(column: Any, cells: list[Any]) -> Any:
    """Return other cells in the same kind of container."""
    if _is_pandas(column):
        return type(column)(cells, index=column.index)
    if _is(column, "polars", "Series"):
        return type(column)(column.name, cells)
    return cells if isinstance(column, list | tuple) else np.array(cells)


def _hashed_inputs(column: Any) -> Hashes:
    cells = cells_of(column)
    if gaps := [position for position, cell in enumerate(cells) if _is_missing(cell)]:
        raise SchemaError(
            f"the {_INPUTS} are NaN or missing in {len(gaps):,} of {len(cells):,} rows, first at position {gaps[0]}; "
            "give each row its text or an id, or drop these rows"
        )
    return hashes_of_texts(cells)


def _check_aligned(columns: Mapping[str, Any], first: str) -> None:
    count = _length(columns[first])
    for name, column in columns.items():
        if _length(column) != count:
            raise SchemaError(
                f"the {first} have {count:,} rows, but the {name} have {_length(column):,}; "
                "take both from the same rows, in the same order"
            )
    indexed = [name for name, column in columns.items() if _is_pandas(column)]
    for name in indexed[1:]:
        if not columns[name].index.equals(columns[indexed[0]].index):
            raise SchemaError(
                f"the {indexed[0]} and the {name} have different indexes; align them with .loc, "
                f"or pass the {name} with .to_numpy() if the rows are already in the same order"
            )


def _hashed(column: Any, name: str) -> Hashes:
    try:
        hashes = row_hashes(column)
    except (TypeError, ValueError, RuntimeError) as error:  # such as a tensor of bfloat16
        raise SchemaError(f"the {name} cannot be read as an array ({error}); pass a NumPy array") from error
    missing = np.flatnonzero(hashes == MISSING)
    if len(missing) and name in _IF_MISSING:
        raise SchemaError(
            f"the {name} are NaN or missing in {len(missing):,} of {len(hashes):,} rows, "
            f"first at position {missing[0]}; {_IF_MISSING[name]}"
        )
    return hashes


def _numbered(groups: Hashes) -> NDArray[np.intp]:
    """Number groups in order of appearance, so that their names do not matter."""
    _, first_rows, numbers = np.unique(groups, return_index=True, return_inverse=True)
    return first_rows.argsort().argsort()[numbers]


def _select(rows: Any, keep: NDArray[np.bool_]) -> Any:
    if isinstance(rows, list | tuple):
        return list(compress(rows, keep.tolist()))
    positions = np.flatnonzero(keep)
    return rows.iloc[positions] if _is_pandas(rows) else rows[positions]
