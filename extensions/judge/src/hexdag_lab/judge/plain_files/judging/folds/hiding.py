"""Finds the split's rows and their labels in other tables, and makes the patches that hide those labels."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import chain, islice
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.judge.plain_files.rows.labels import (
    Array,
    RowNumbers,
    as_array,
    codes_of,
    column_of,
    columns_like,
    determines,
    has_borrowed_name,
    length,
    take,
)
from hexdag_lab.judge.plain_files.rows.tables import ValuePath, as_frame, column_names, hash_values, read_column
from hexdag_lab.judge.plain_files.running.replay.program import ColumnPatch
from hexdag_lab.scores.row_hashes import mixed

MIN_MATCHED_ROWS = 10
MIN_MATCHED_SHARE = 0.8  #: of the rows of a table that is one of several
MAX_SHARED_COLUMNS = 20
MAX_ID_COLUMNS = 3
ID_SAMPLE_ROWS = 200  #: in which most columns repeat a value, and so need not be read
Tables = Mapping[ValuePath, Any]


class HiddenColumn(NamedTuple):
    """A column that is hidden with the labels, and its true values. `rows` is None if its rows are not the split's."""

    path: ValuePath
    column: int | None
    name: str
    rows: RowNumbers | None
    values: Array


class LabelLayout(NamedTuple):
    """Where the split's rows and labels are in some tables.

    Attributes:
        rows: For each row of a table, its number among the rows that are split; -1 if it never reaches the split.
    """

    rows: dict[ValuePath, RowNumbers]
    columns: list[HiddenColumn]

    def with_columns(self, tables: Tables, names: Collection[str]) -> LabelLayout:
        """Return a layout that hides more columns."""
        more = [
            _hidden(path, tables[path], number, rows)
            for path, rows in self.rows.items()
            for number, name in enumerate(column_names(tables[path]))
            if name in names
        ]
        return self._replace(columns=[*self.columns, *more])

    def patches(self, label_sources: RowNumbers) -> list[ColumnPatch]:
        """Return the columns in which each row shows the value of its label source."""
        return [ColumnPatch(hidden.path, hidden.column, self._values(hidden, label_sources)) for hidden in self.columns]

    def _values(self, hidden: HiddenColumn, label_sources: RowNumbers) -> Array:
        """Return a hidden column's values, with each row showing the value of its label source."""
        if hidden.rows is None:
            is_true = (label_sources == np.arange(len(label_sources))).all()
            return hidden.values if is_true else np.random.Generator(np.random.PCG64()).permutation(hidden.values)
        # A label source may be in another file: that of the training rows, or one that the code concatenates.
        values = hidden.values
        position = _positions(hidden.rows, len(label_sources))
        for other in self.columns:
            is_sibling = (other.name, other.values.shape[1:]) == (hidden.name, values.shape[1:])
            if other.rows is not None and is_sibling and (position[other.rows[other.rows >= 0]] < 0).all():
                theirs = _positions(other.rows, len(label_sources))
                position = np.where(theirs >= 0, theirs + len(values), position)
                values = np.concatenate([values, other.values])
        shown = np.where(hidden.rows >= 0, position[label_sources[hidden.rows]], np.arange(len(hidden.rows)))
        return values[shown]


def _positions(rows: RowNumbers, count: int) -> RowNumbers:
    position = np.full(count, -1)
    position[rows[rows >= 0]] = np.flatnonzero(rows >= 0)
    return position


def _hidden(path: ValuePath, table: Any, column: int | None, rows: RowNumbers | None) -> HiddenColumn:
    names = column_names(table)
    if column is not None:
        name = names[column] if names else str(column)
    else:
        name = ", ".join(names) if hasattr(table, "columns") else getattr(table, "name", None) or ""
    return HiddenColumn(path, column, str(name), rows, read_column(table, column))


class LabelFinder:
    """Recognises the labels of a split by their values. The arguments are those that a `Splitter` has."""

    def __init__(
        self, labels: Array, scored: RowNumbers, tables: Sequence[Any], given: Mapping[ValuePath, RowNumbers]
    ) -> None:
        self._labels = labels
        self._scored = scored
        self._given = given
        self._tables = tables
        vectors = (table for table in tables if isinstance(table, pd.Series) and columns_like(table, labels))
        borrowing = [vector for vector in vectors if has_borrowed_name(vector, tables)]
        self._borrowed_names = {str(vector.name) for vector in borrowing}
        others = (table for table in tables if not any(table is vector for vector in borrowing))
        self._frames = [frame for frame in map(as_frame, others) if frame is not None]
        self._label_names = {
            name
            for frame in self._frames
            for column in self._label_columns(frame, np.arange(len(frame)))
            for name in (frame.columns if column is None else frame.columns[[column]])
        }

    def locate(self, tables: Tables, *, may_be_computed: bool = False) -> LabelLayout:
        """Return where the labels are. `may_be_computed`: if no column is like them, take one that rises with them."""
        layout = LabelLayout({}, [])
        for path, table in tables.items():
            for rows, is_sure in chain(self._row_matches(path, table), self._by_ids(table)):
                columns = self._label_columns(table, rows)
                if columns or (is_sure and path not in layout.rows):
                    layout.rows[path] = rows
                if columns:
                    layout.columns.extend(_hidden(path, table, column, rows) for column in columns)
                    break
        if may_be_computed and not layout.columns:
            for path, rows in layout.rows.items():
                layout.columns.extend(
                    _hidden(path, tables[path], column, rows) for column in self._rising(tables[path], rows)
                )
        layout.columns[:] = self.without_borrowed_names(layout.columns)
        layout.columns.extend(list(self._of_other_rows(tables, layout)))
        return layout

    def without_borrowed_names(self, columns: Iterable[HiddenColumn]) -> list[HiddenColumn]:
        """Return label columns without the names of features, which would be hidden with them."""
        return [
            hidden._replace(name="") if hidden.column is None and hidden.name in self._borrowed_names else hidden
            for hidden in columns
        ]

    def have_true_labels(self, tables: Tables) -> list[ValuePath]:
        """Return the tables in which the scored rows have their true labels."""
        return [path for path, table in tables.items() if self._has_true_labels(path, table)]

    def _has_true_labels(self, path: ValuePath, table: Any) -> bool:
        """Whether a table still has the true labels of the scored rows."""
        for rows, is_sure in self._row_matches(path, table):
            is_scored = np.isin(rows, self._scored)
            if is_scored.sum() < MIN_MATCHED_SHARE * len(self._scored):  # a few duplicates among other rows
                continue
            if self._label_columns(table, np.where(is_scored, rows, -1), sure_only=True):
                return True
            if is_sure:  # a match by values could follow a column that has moved with the labels
                break
        return False

    def _row_matches(self, path: ValuePath, table: Any) -> Iterator[tuple[RowNumbers, bool]]:
        """Yield ways to match the rows, the cheapest first, each with whether it holds without a label column."""
        if path in self._given:
            yield self._given[path], True
            return
        frame = as_frame(table)
        for rows in self._by_place(table, frame):
            yield rows, frame is None or self._agrees(frame, rows)
        if frame is not None and (by_values := self._by_values(frame)) is not None:
            yield by_values, True
        if length(table) == len(self._labels):
            yield np.arange(length(table)), True

    def _by_place(self, table: Any, frame: pd.DataFrame | None) -> Iterator[RowNumbers]:
        if length(table) == len(self._labels):
            yield np.arange(length(table))
        seen: list[Any] = []
        for known in self._frames if frame is not None and frame.index.is_unique else ():
            if known.index.is_unique and not any(map(known.index.equals, seen)):
                seen.append(known.index)
                with suppress(TypeError, ValueError, AssertionError):  # indexes of different kinds
                    yield known.index.get_indexer(table.index if hasattr(table, "iloc") else range(length(table)))

    def _by_ids(self, table: Any) -> Iterator[tuple[RowNumbers, bool]]:
        """Match rows by an id that has another name in the split's tables, or none. Only the labels confirm that."""
        if not hasattr(table, "columns"):
            return
        for ids in _ids_in(table):
            for known in self._known_ids:
                rows = known.get_indexer(ids)
                if np.isin(self._scored, rows).mean() >= MIN_MATCHED_SHARE:  # a small table could match by chance
                    yield rows, False

    @cached_property
    def _known_ids(self) -> list[pd.Index]:
        """The ids in the split's tables, except unique labels, which would match themselves in any order."""
        whole = (table for table in self._tables if length(table) == len(self._labels))
        all_ids = (ids for table in whole for ids in _ids_in(table))
        return [ids for ids in all_ids if not columns_like(ids.to_numpy(), self._labels)]

    def _shared_hashes(self, frame: pd.DataFrame, *, of_labels: bool = False) -> Iterator[tuple[Array, Array]]:
        """Yield the hashes of each column that a frame shares by name: its own, and those of the split's rows."""
        known = {name: other[name] for other in reversed(self._frames) for name in other if name in frame.columns}
        names = [name for name in known if (name in self._label_names) == of_labels]
        for name in names[:MAX_SHARED_COLUMNS]:
            yield hash_values(frame[name]), hash_values(known[name])

    def _agrees(self, frame: pd.DataFrame, rows: RowNumbers) -> bool:
        matched = rows >= 0
        if matched.sum() < MIN_MATCHED_ROWS:
            return False
        pairs = ((ours[matched], theirs[rows[matched]]) for ours, theirs in self._shared_hashes(frame))
        return any((ours == theirs).all() and (ours != ours[0]).any() for ours, theirs in pairs)

    def _by_values(self, frame: pd.DataFrame) -> RowNumbers | None:
        """Match rows by the columns that the file has not changed, beginning with the one that has the most values."""
        keys = np.zeros(len(frame), np.uint64), np.zeros(len(self._labels), np.uint64)
        keys = _refine(keys, sorted(self._shared_hashes(frame), key=lambda pair: -len(pd.unique(pair[1]))))
        if len(pd.unique(keys[1])) <= len(self._labels) / 4:  # columns with few values match any table
            return None
        # The labels only tell equal rows apart. Alone, they would match themselves in any order.
        return _match(_refine(keys, self._shared_hashes(frame, of_labels=True)))

    def _label_columns(self, table: Any, rows: RowNumbers, *, sure_only: bool = False) -> list[int | None]:
        """Return the columns that have the labels of `rows`. `[None]` means that the whole table does."""
        matched = np.flatnonzero(rows >= 0)
        if len(matched) < MIN_MATCHED_ROWS or hasattr(table, "toarray"):
            return []
        labels = self._labels[rows[matched]]
        others = len(labels) - np.bincount(codes_of(labels)).max()
        if others < (3 if sure_only else 1):
            return []
        part = table if len(matched) == length(table) else take(table, matched)
        columns = columns_like(part, labels)
        if None in columns:
            return [None]
        if labels.ndim > 1 and not columns:  # several targets
            columns = [column for target in labels.T for column in columns_like(part, target)]
        return list(dict.fromkeys(columns))

    def _rising(self, table: Any, rows: RowNumbers) -> Iterator[int | None]:
        """Yield the columns of which the labels are a clipped or rounded form, or a coarser class."""
        matched = np.flatnonzero(rows >= 0)
        labels = self._labels[rows[matched]]
        columns = [None] if np.ndim(table) == 1 else range(len(column_names(table)))
        for column in columns:
            values = as_array(read_column(table, column)[matched])
            if values.dtype.kind == "M" or not determines(values, labels):
                continue
            # A patient's id determines his label too, and so does the row number of a sorted table.
            codes = codes_of(values)
            changes = np.count_nonzero(np.diff(codes_of(labels)[codes.argsort()]))
            if codes.max() < 20 or (changes == codes_of(labels).max() and (np.diff(codes) < 0).any()):
                yield column

    def _of_other_rows(self, tables: Tables, layout: LabelLayout) -> Iterator[HiddenColumn]:
        """Yield the label's column in a table of patients or the like, which changed code could join."""
        names = {hidden.name for hidden in layout.columns}
        for path in tables.keys() - {hidden.path for hidden in layout.columns}:
            frame = as_frame(tables[path])
            if frame is None or not hasattr(tables[path], "columns") or names.isdisjoint(column_names(frame)):
                continue
            keys = ((ours, theirs) for ours, theirs in self._shared_hashes(frame) if len(pd.unique(ours)) == len(ours))
            if any(np.isin(theirs[self._scored], ours).mean() > 0.5 for ours, theirs in keys):
                numbers = (number for number, name in enumerate(column_names(tables[path])) if name in names)
                yield from (_hidden(path, tables[path], number, None) for number in numbers)


def _ids_in(table: Any) -> list[pd.Index]:
    """Return the first columns of whole numbers or texts that never repeat."""
    numbers = range(len(column_names(table)))
    likely = (number for number in numbers if _may_be_ids(column_of(table, number, ID_SAMPLE_ROWS)))
    columns = (read_column(table, number) for number in islice(likely, MAX_ID_COLUMNS))
    return [pd.Index(values) for values in columns if _may_be_ids(values)]


def _may_be_ids(values: Array) -> bool:
    if values.dtype.kind == "f":  # as in an array that also has measures
        is_discrete = bool((values == np.floor(values)).all())
    else:
        is_discrete = pd.api.types.infer_dtype(values) in ("integer", "string")
    return is_discrete and values.ndim == 1 and len(pd.unique(values)) == len(values)


def _refine(keys: tuple[Array, Array], columns: Iterable[tuple[Array, Array]]) -> tuple[Array, Array]:
    """Add each column to the keys of two tables with which their rows still match."""
    ours, theirs = map(len, keys)
    wanted = theirs if ours >= theirs else MIN_MATCHED_SHARE * ours
    unique_match: RowNumbers | None = None
    for our_column, their_column in columns:
        finer = mixed(keys[0] ^ our_column), mixed(keys[1] ^ their_column)
        if unique_match is None:
            rows = _match(finer)
        else:  # a further column can only part a pair, and matching a large table again is slow
            rows = np.where(our_column == their_column[unique_match], unique_match, -1)
        matched = int((rows >= 0).sum())
        if matched >= wanted:
            keys = finer
            wanted = matched
            if unique_match is not None or all(pd.Index(side).is_unique for side in keys):
                unique_match = rows
    return keys


def _match(keys: tuple[Array, Array]) -> RowNumbers:
    rows: RowNumbers = pd.Index(_number_repeats(keys[1])).get_indexer(_number_repeats(keys[0]))
    return rows


def _number_repeats(keys: Array) -> Array:
    """Tell equal rows apart by their order."""
    repeats = np.zeros(len(keys), np.int64)
    is_repeated = pd.Index(keys).duplicated(keep=False)
    repeated = keys[is_repeated]
    repeats[is_repeated] = pd.Series(repeated).groupby(repeated, sort=False).cumcount()
    return keys ^ mixed(repeats)


def argument_columns(root: str, arrays: Iterable[Any], places: Iterable[Any]) -> list[HiddenColumn]:
    """Return the columns at some places among the arguments of a split."""
    tables = list(arrays)
    rows = np.arange(length(tables[0]))
    return [_hidden((root, array), tables[array], column, rows) for array, column in places]
