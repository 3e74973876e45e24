"""Finds labels among the parts of a split and in variables.

Cells encode, scale and convert their labels, so they are recognised by how they group or order the rows.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from types import FunctionType, ModuleType
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.dag.code.own_code import is_library_file

Array = NDArray[Any]
RowNumbers = NDArray[np.intp]

FIRST_ROWS = 200  #: are compared first, because nearly all columns differ there
DEPTH = 4  #: of the containers and objects in which labels are looked for
MOST_MEMBERS = 100
MIN_WIDE_COLUMNS = 20
MAX_LABEL_LENGTH = 100
MAX_HASHED_ROWS = 20_000  #: at a time, because hashing makes several copies of them
THREAD_TOLERANCE = 1e-4  #: the share by which predictions can differ with the number of threads


class LabelPlace(NamedTuple):
    """One of the arrays that were split, and its column; None for the whole array."""

    array: int
    column: int | None


def as_array(value: Any) -> Array:
    """Return labels or predictions as an array without objects. A single column loses its second axis."""
    if hasattr(value, "detach"):
        value = value.detach().cpu()
    try:
        array = np.array(value.toarray() if hasattr(value, "toarray") else value)
        if array.dtype.kind in "OT":
            array = np.array(array.tolist())
    except ValueError:  # lists of different lengths, such as tokens
        array = np.array([repr(row)[:MAX_LABEL_LENGTH] for row in getattr(value, "values", value)])
    if array.dtype.kind == "O":
        array = array.astype(str)
    return array[:, 0] if array.ndim == 2 and array.shape[1] == 1 else array


def length(value: Any) -> int:
    """Return the number of rows of an array, a table or a list; 0 for anything else."""
    if isinstance(value, list | tuple | range):
        return len(value)
    shape = getattr(value, "shape", None)
    return int(shape[0]) if isinstance(shape, tuple) and shape and isinstance(shape[0], int) else 0


def take(value: Any, rows: RowNumbers) -> Any:
    """Return some rows, in the kind of container that a split would give."""
    from sklearn.utils import _safe_indexing

    if type(value).__module__.startswith("pandas"):  # scikit-learn fails on its arrays of text
        return value.take(rows)
    return _safe_indexing(value, rows)


def column_of(value: Any, column: int | None, rows: int | None = None) -> Array:
    """Return the first `rows` of a column, or of the whole value."""
    value = value.iloc[:rows] if hasattr(value, "iloc") else value[:rows]
    if column is None:
        return as_array(value)
    return as_array(value.iloc[:, column] if hasattr(value, "iloc") else value[:, column])


def are_equal(one: Array, other: Array, tolerance: float = 1e-6) -> bool:
    """Return whether two arrays have the same values, by default up to the rounding of float32."""
    if one.shape != other.shape:
        return False
    if one.size and one.dtype.kind in "biuf" and other.dtype.kind in "biuf":
        rounding = (
            tolerance * float(np.abs(one.astype(float)).mean()) if "f" in one.dtype.kind + other.dtype.kind else 0
        )
        return bool(np.allclose(one, other, rtol=tolerance * bool(rounding), atol=rounding, equal_nan=True))
    return bool((one.astype(str) == other.astype(str)).all())


def codes_of(values: Array) -> RowNumbers:
    """Return the rank of each row among the distinct rows."""
    return np.unique(values, axis=0 if values.ndim > 1 else None, return_inverse=True)[1].ravel()


def determines(source: Array, labels: Array) -> bool:
    """Return whether labels can have been computed from some values, row by row."""
    if len(source) != len(labels) or not len(labels):
        return False
    ours, theirs = codes_of(source), codes_of(labels)
    if ours.max() < len(ours) / 2:  # classes
        return bool(len(np.unique(ours * (theirs.max() + 1) + theirs)) == ours.max() + 1)
    steps = np.diff(theirs[np.lexsort((theirs, ours))])
    falling = np.diff(theirs[np.lexsort((-theirs, ours))])
    return bool((steps >= 0).all() or (falling <= 0).all())


def are_alike(one: Array, other: Array) -> bool:
    """Return whether two arrays are the same labels, perhaps encoded or scaled otherwise."""
    if not determines(one, other):
        return False
    fewer, more = sorted((codes_of(one).max() + 1, codes_of(other).max() + 1))
    return bool(fewer >= 0.99 * more)


def columns_like(value: Any, labels: Array) -> list[int | None]:
    """Return the columns of a value that are these labels; None stands for the whole value."""
    if length(value) != len(labels):
        return []
    unlike = _surely_unlike(value, labels)
    return [column for column in _columns(value, labels) if column not in unlike and _is_like(value, column, labels)]


def _surely_unlike(value: Any, labels: Array) -> set[int]:
    """Rule out most columns of a wide table at once: labels repeat together, and numbers also rise or fall."""
    shape: tuple[int, ...] = getattr(value, "shape", ())
    if len(shape) != 2 or shape[1] < MIN_WIDE_COLUMNS or not (hasattr(value, "iloc") or isinstance(value, np.ndarray)):
        return set()
    dtypes = getattr(value, "dtypes", None)
    kinds = [value.dtype.kind] * shape[1] if dtypes is None else [dtype.kind for dtype in dtypes]
    numeric = np.flatnonzero([kind in "biuf" for kind in kinds])
    codes = codes_of(labels[:FIRST_ROWS])
    order = codes.argsort()
    part = getattr(value, "iloc", value)[: len(codes), numeric]
    numbers = part.to_numpy(float, na_value=np.nan) if hasattr(part, "iloc") else part.astype(float)
    with np.errstate(invalid="ignore"):
        steps = np.diff(numbers[order], axis=0)
    is_tie = np.diff(codes[order]) == 0
    is_unlike = ((np.abs(steps) > 0) == is_tie[:, None]).mean(axis=0) > 0.05
    if is_tie.mean() < 0.4:
        is_unlike |= (steps[~is_tie] > 0).any(axis=0) & (steps[~is_tie] < 0).any(axis=0)
    return set(numeric[is_unlike].tolist())


def _columns(value: Any, labels: Array) -> list[int | None]:
    """Return the positions of the columns that may be the labels. None stands for the whole table."""
    shape: tuple[int, ...] = getattr(value, "shape", (0,))
    if len(shape) > 2 or hasattr(value, "toarray"):
        return []
    if len(shape) == 1 or shape[1] == 1 or labels.ndim > 1:
        return [None]
    is_one_hot = shape[1] <= FIRST_ROWS and set(np.unique(column_of(value, None, FIRST_ROWS))) == {0, 1}
    return [*([None] if is_one_hot else []), *range(shape[1])]


def _is_like(value: Any, column: int | None, labels: Array) -> bool:
    with suppress(TypeError, ValueError, LookupError, RuntimeError):  # it is no table of plain values
        first = column_of(value, column, FIRST_ROWS)
        if first.dtype.kind != "M" and are_alike(first, labels[:FIRST_ROWS]):  # labels may rise with the date
            return are_alike(column_of(value, column), labels)
    return False


def places_of(parts: Sequence[Any], labels: Array) -> list[LabelPlace]:
    """Return where some labels are among the parts on one side of a split."""
    if not codes_of(labels).any():
        return []
    places = [LabelPlace(index, column) for index, part in enumerate(parts) for column in columns_like(part, labels)]
    if whole := [place for place in places if place.column is None]:
        return whole
    vectors = [index for index, part in enumerate(parts) if isinstance(part, list) or getattr(part, "ndim", 0) == 1]
    vectors = [index for index in vectors if has_plain_values(parts[index])]
    sources = [index for index in vectors if determines(as_array(parts[index]), labels)]  # as with `y_test > 6`
    return [LabelPlace(index, None) for index in sources] or places


def has_borrowed_name(labels: Any, tables: Sequence[Any]) -> bool:
    """Return whether pandas has named labels after a column that has other values, as with `X.dose + noise > 1`."""
    name = getattr(labels, "name", None)
    if name is None or not hasattr(labels, "iloc"):
        return False
    frames = (table for table in tables if hasattr(table, "iloc") and table.ndim == 2)
    namesakes = [frame[name] for frame in frames if name in frame.columns and frame.index.equals(labels.index)]
    values = as_array(labels)
    columns = [as_array(column) for column in namesakes if column.ndim == 1]
    is_source = (determines(column, values) or are_equal(np.sort(column), np.sort(values)) for column in columns)
    return bool(columns) and not any(is_source)


def source_column(table: Any, labels: Array) -> int | None:
    """Return the only column of which some labels can be a coarser class, as with `test["quality"] > 6`."""
    if length(table) != len(labels) or not hasattr(table, "iloc") or table.ndim != 2 or not codes_of(labels).any():
        return None
    plain = (column for column in range(table.shape[1]) if has_plain_values(table.iloc[:, column]))
    sources = [column for column in plain if determines(column_of(table, column), labels)]
    return sources[0] if len(sources) == 1 else None


def has_plain_values(vector: Any) -> bool:
    """Return whether a vector begins with numbers or short texts. An array of documents would take gigabytes."""
    values = islice(vector, FIRST_ROWS)
    return all(length(value) == 0 and len(str(value)) <= MAX_LABEL_LENGTH for value in values)


class TrueLabels(NamedTuple):
    """The labels that changed code must not get.

    Attributes:
        vectors: The scored labels, and those of each larger set of rows that has them, in their order.
        name: The name of their column; None if they have none.
    """

    vectors: list[Array]
    name: Any

    def are_in(self, value: Any) -> bool:
        """Return whether a value holds them, also inside a container or an object."""
        return any(map(self._are_in_table, _tables_in(value, DEPTH, set())))

    def _are_in_table(self, table: Any) -> bool:
        """Whether a table seems to have the labels: by their values, in any order, or by their column's name."""
        if any(columns_like(table, vector) for vector in self.vectors):
            return True
        everything = max(self.vectors, key=len)
        if length(table) < len(everything):
            return False
        names = list(table.columns) if hasattr(table, "columns") else [getattr(table, "name", None)]
        if self.name is not None and self.name in names:
            return True
        if length(table) > len(everything) or everything.ndim > 1:
            return False
        with suppress(TypeError, ValueError, LookupError, RuntimeError):  # in another order
            columns = (column_of(table, column) for column in _columns(table, everything))
            return any(_have_same_values(column, everything) for column in columns)
        return False


def _have_same_values(column: Array, labels: Array) -> bool:
    """Whether a column has the labels in any order. Amounts may also be in another unit."""
    column = np.sort(column)
    labels = np.sort(labels)
    if are_equal(column, labels):
        return True
    # Any two flags that are set equally often would pass for each other.
    are_amounts = column.dtype.kind in "iuf" and labels.dtype.kind in "iuf" and codes_of(labels).max() > len(labels) / 2
    if not are_amounts or column[0] == column[-1]:
        return False
    scaled = (column - column[0]) / (column[-1] - column[0])
    return are_equal(scaled, (labels - labels[0]) / (labels[-1] - labels[0]))


def _tables_in(value: Any, depth: int, seen: set[int]) -> Iterator[Any]:
    """Yield the tables in a value and in its items and attributes, down to `depth`."""
    if id(value) in seen or isinstance(value, str | bytes | FunctionType):
        return
    if isinstance(value, ModuleType) and is_library_file(getattr(value, "__file__", None) or "<frozen "):
        return
    seen.add(id(value))
    if not isinstance(value, type) and length(value):
        yield value
    members: Any = value
    if not isinstance(value, list | tuple):
        is_table = not isinstance(value, type) and length(value)
        members = value if isinstance(value, dict) else {} if is_table else getattr(value, "__dict__", {})
        members = [member for key, member in members.items() if not str(key).startswith("__")]
    for member in members[:MOST_MEMBERS] if depth else ():
        yield from _tables_in(member, depth - 1, seen)


def repeated_rows(parts: Sequence[Any], train: RowNumbers, test: RowNumbers) -> list[int]:
    """Return the positions of the test rows that equal a training row in all parts; none if that cannot be told."""
    from hexdag_lab.scores.row_hashes import mixed, row_hashes

    def hash_rows(rows: RowNumbers) -> Array:
        combined = np.zeros(len(rows), np.uint64)
        for part in parts:
            for block in _parts_of_one_type(take(part, rows)):
                combined = mixed(combined ^ row_hashes(block, with_gaps=True))
        return combined

    with suppress(Exception):  # the owner's objects
        count = length(parts[0])
        batches = np.array_split(np.arange(count), 1 + count // MAX_HASHED_ROWS)
        hashes = np.concatenate(list(map(hash_rows, batches)))
        return [int(row) for row in np.flatnonzero(np.isin(hashes[test], hashes[train]))]
    return []


def _parts_of_one_type(table: Any) -> list[Any]:
    """Split a frame of mixed types into its columns. As one array, it would have a Python object for each cell."""
    if not hasattr(table, "select_dtypes") or table.dtypes.nunique() <= 1:
        return [table]
    return [column for _, column in table.items()]
