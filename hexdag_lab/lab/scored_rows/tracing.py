"""Finds the input, the label and the answer of each row of a score. What the score does not confirm stays empty."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache, cached_property
from operator import contains, eq
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.runs.inputs import taken
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.scores.row_hashes import Hashes, row_hashes
from hexdag_lab.scores.row_marks import RowMarks, cells_of, text_of
from hexdag_lab.scores.score import Score
from hexdag_lab.scores.score_rows import one_mark, rows_digest

from .columns import RowColumn, columns_of

MAX_STEP = 5  #: of a slice such as `labels[::2]`
MIN_AGREEMENT = 0.8  #: between the rows with the best mark, and those whose answer has the label


class ScoredGraph(NamedTuple):
    """A score, with the graph that has computed it.

    Attributes:
        node: The one that returns the score.
        makers: The nodes that make the answers, such as those that call a model.
        read: Returns the result of a node or the value of an input; None if it cannot be read.
    """

    score: Score
    node: str
    dag: Dag
    inputs: Mapping[str, ValueRef]
    makers: Collection[str]
    read: Callable[[str], Any]

    def taken_by(self, name: str) -> list[str]:
        """Return the nodes and inputs whose values a node gets."""
        return [*sorted(self.dag.dependencies(name)), *taken(self.dag.entries[name], self.inputs)]


class _Places(NamedTuple):
    """Where the scored rows are in the columns that have `length` rows. A position is None if it is not known."""

    length: int
    positions: Sequence[int | None]

    def select(self, cells: Sequence[Any], otherwise: Any = "") -> list[Any]:
        return [otherwise if position is None else cells[position] for position in self.positions]


class TracedRows:
    """The rows of a score that has `by_row`, in its own order. Results are read when they are needed."""

    def __init__(self, graph: ScoredGraph) -> None:
        assert graph.score.by_row is not None
        self.graph, self.score = graph, graph.score
        self.by_row: RowMarks = graph.score.by_row
        dag = graph.dag
        made = dag.below(*graph.makers).union(graph.makers) & dag.above(graph.node)
        self._made = sorted(made, key=lambda name: (dag.level(name), name))
        sources = (source for name in (*self._made, graph.node) for source in graph.taken_by(name))
        self._given = [name for name in dict.fromkeys(sources) if name not in made]
        self._read = cache(graph.read)
        self._columns = cache(lambda name: columns_of(name, self._read(name)))

    # -- the texts

    @cached_property
    def inputs(self) -> list[str]:
        """The text of each row's input."""
        return self._handed_over("row") or self._by_hash(self.by_row.inputs, self._longest_texts)

    @cached_property
    def labels(self) -> list[str]:
        """The text of each row's label."""
        return self._handed_over("label") or self._by_hash(self.by_row.labels, self._label_texts)

    @cached_property
    def answers(self) -> list[str]:
        """The text of each row's answer."""
        return self._handed_over("answer") or self._by_hash(
            self.by_row.answers, lambda: self._texts(self._answer_column)
        )

    def _handed_over(self, key: str) -> list[str]:
        result = self._read(self.graph.node)
        column = result.get(key) if isinstance(result, Mapping) else None
        if not isinstance(column, list | tuple) and not getattr(column, "shape", None):
            return []
        cells = cells_of(column)
        return [text_of(cell) for cell in cells] if len(cells) == self.score.rows else []

    def _by_hash(self, hashes: Hashes, otherwise: Callable[[], list[str]]) -> list[str]:
        if not len(hashes):
            return otherwise()
        texts = [self._text_by_hash.get(number) for number in hashes.tolist()]
        fallback = otherwise() if None in texts else [""] * len(texts)
        return [other if text is None else text for text, other in zip(texts, fallback, strict=True)]

    @cached_property
    def _text_by_hash(self) -> dict[int, str]:
        columns = self._columns_in([*self._given, *self._made])
        return {number: text for one in columns for number, text in zip(one.hashes.tolist(), one.texts, strict=True)}

    def _texts(self, column: RowColumn | None) -> list[str]:
        if column is None or self._places is None:
            return [""] * self.score.rows
        return self._places.select(column.texts)

    def _longest_texts(self) -> list[str]:
        return self._texts(self._input_column)

    def _label_texts(self) -> list[str]:
        exact = next(iter(self._selections_of_labels.values()), None)
        return self._texts(self._label_column) if exact is None else exact

    # -- where the rows are

    def _columns_in(self, nodes: Iterable[str]) -> list[RowColumn]:
        return [column for name in nodes for column in self._columns(name)]

    def _aligned(self, nodes: Iterable[str]) -> list[RowColumn]:
        length = None if self._places is None else self._places.length
        return [column for column in self._columns_in(nodes) if len(column) == length]

    @cached_property
    def _places(self) -> _Places | None:
        """The positions of the scored rows among all rows, if inputs, answers or labels show them."""
        if (places := self._places_of_inputs()) is not None:
            return places
        by_answers, by_labels = self._selections_of_answers(), self._selections_of_labels.keys()
        for found in (by_answers & by_labels, by_answers, by_labels):
            if len(found) == 1:
                return next(iter(found))
        count = self.score.rows
        is_whole = any(len(column) == count for column in self._columns_in(self._made or self._given))
        return _Places(count, range(count)) if is_whole else None

    def _places_of_inputs(self) -> _Places | None:
        """Find the positions of the scored rows by their inputs; None if no column has those."""
        # What the first maker takes comes first, because its answers are in that order.
        if not len(self.by_row.inputs):
            return None
        lengths = {len(column) for column in self._columns_in(self._made)}
        columns = self._columns_in([*self._given, *self._made])
        for column in sorted(columns, key=lambda column: len(column) not in lengths):
            if (positions := _find_inputs(column.hashes, self.by_row.inputs)) is not None:
                return _Places(len(column), positions)
        return None

    def _selections_of_answers(self) -> set[_Places]:
        makers = [name for name in self._made if name in self.graph.makers]
        return {
            places
            for _, places, hashes in self._selections(makers)
            if np.array_equal(hashes >> np.uint64(32), self.score.fingerprints)
        }

    @cached_property
    def _selections_of_labels(self) -> dict[_Places, list[str]]:
        return {
            places: places.select(column.texts)
            for column, places, hashes in self._selections(self._given)
            if rows_digest({"labels": hashes}) == self.score.digest
        }

    def _selections(self, nodes: Iterable[str]) -> Iterator[tuple[RowColumn, _Places, Hashes]]:
        """Yield the usual slices of each column, with the hashes that `hx.score` would have given them."""
        for column in self._columns_in(nodes):
            for positions in _slices(len(column), self.score.rows) if column.is_flat else ():
                places = _Places(len(column), positions)
                with suppress(TypeError, ValueError):
                    yield column, places, row_hashes(places.select(column.cells))

    # -- which column is which

    @cached_property
    def _input_column(self) -> RowColumn | None:
        columns = self._aligned(self.graph.taken_by(self._made[0]) if self._made else self._given)
        texts = [column for column in columns if all(isinstance(cell, str) for cell in column.cells)]
        return max(texts, key=lambda column: sum(map(len, column.cells)), default=next(iter(columns), None))

    @cached_property
    def _possible_labels(self) -> list[RowColumn]:
        columns = (column for column in self._aligned(self._given) if column.is_flat)
        others = {tuple(column.texts): column for column in columns if self._texts(column) != self.inputs}
        if self._input_column is not None:
            others.pop(tuple(self._input_column.texts), None)
        return list(others.values())

    @cached_property
    def _graded(self) -> list[tuple[RowColumn, RowColumn]]:
        """The answers and the labels whose comparison explains the marks best. Parsed answers come last."""
        is_right = ~wrong_rows_of(self.score)
        pairs = [
            (answers, labels)
            for answers in self._aligned(self._made)
            for labels in self._possible_labels
            if answers.is_flat and (answers.texts != labels.texts or is_right.all())
        ]

        def agreement(pair: tuple[RowColumn, RowColumn]) -> tuple[float, float]:
            answers, labels = ([text.strip().casefold() for text in self._texts(column)] for column in pair)
            matches = (
                np.array([*map(test, answers, labels, strict=False)]) & [*map(bool, labels)] for test in (eq, contains)
            )
            exact, loose = ((match & is_right).sum() / max(1, (match | is_right).sum()) for match in matches)
            return max(exact, loose), exact

        agreements = list(map(agreement, pairs))
        best = max([*agreements, (MIN_AGREEMENT, 0.0)])
        return [pair for pair, found in zip(pairs, agreements, strict=True) if found == best]

    @cached_property
    def _answer_column(self) -> RowColumn | None:
        return self._graded[-1][0] if self._graded else next(iter(self._aligned(self._made)), None)

    @cached_property
    def _label_column(self) -> RowColumn | None:
        """The column of labels, or None if that is unclear."""
        # If no answer is right, or a judge grades them, the labels are the one column that is left.
        if self._graded:
            return self._graded[-1][1]
        columns = self._possible_labels
        if len(columns) > 1:  # without ids
            columns = [column for column in columns if len(set(column.texts)) < len(column)]
        return columns[0] if len(columns) == 1 else None

    # -- the nodes

    def items_of(self, name: str) -> list[Any] | None:
        """Return the item of a map that each row belongs to, or None for it; None if its items are not these rows."""
        each = self.graph.dag.nodes[name].each
        if each is None or self._places is None:
            return None
        sources = [wire.up for wire in self.graph.dag.wires(name) if wire.param == each]
        sources = sources or [self.graph.dag.nodes[name].input_for(each)]
        columns = (column for column in self._aligned([*sources, name]) if column.items is not None)
        return next((self._places.select(column.items or (), None) for column in columns), None)

    def has_rows(self, name: str) -> bool:
        """Return whether a result or an input has a value for each row."""
        return bool(self._aligned([name]))

    def graders(self) -> list[str]:
        """Return the nodes that turn answers into marks: those below the answers that also take the rows."""
        if not self._made:
            return []
        answering = self._graded[0][0].node if self._graded else self._made[0]
        after_answers = self.graph.dag.below(answering)
        below = [name for name in self._made[1:] if name in after_answers or self._has_marks(name)]
        given = {name for name in self._given if self.has_rows(name)}
        return [*(name for name in below if given.intersection(self.graph.taken_by(name))), self.graph.node]

    def _has_marks(self, name: str) -> bool:
        places, marks = self._places, self.by_row.marks.tolist()
        columns = (column for column in self._aligned([name]) if column.is_flat)
        return places is not None and any([*map(one_mark, places.select(one.cells))] == marks for one in columns)

    def settings_of(self, name: str) -> list[str]:
        """Return the nodes and inputs that a node takes, other than answers and rows."""
        return [source for source in self.graph.taken_by(name) if source in self._given and not self.has_rows(source)]


def wrong_rows_of(score: Score) -> NDArray[np.bool_]:
    """Return whether each row has less than the best mark: 1 or an error of 0, unless some row does better."""
    assert score.by_row is not None
    marks = score.by_row.marks
    if score.best == "min":
        return marks > min(marks.min(), 0.0)
    return marks < max(marks.max(), 1.0 if marks.min() >= 0 else 0.0)


def _slices(length: int, count: int) -> list[range]:
    """Return the usual ways to take `count` of `length` rows: the first, the last, or every n-th."""
    every = (range(start, length, step) for step in range(2, MAX_STEP + 1) for start in range(step))
    slices = dict.fromkeys([range(length)[:count], range(length)[-count:], *every])
    return [positions for positions in slices if len(positions) == count]


def _find_inputs(column: Hashes, inputs: Hashes) -> Sequence[int | None] | None:
    """Return the position of each input in a column; None unless it has them all."""
    if not np.isin(inputs, column).all():
        return None
    slices = [positions for positions in _slices(len(column), len(inputs)) if (column[positions] == inputs).all()]
    if len(slices) == 1:
        return slices[0]
    positions = defaultdict(list)
    for position, number in enumerate(column.tolist()):
        positions[number].append(position)
    # If only some copies of an input are scored, the others may be rows of a holdout.
    counts = Counter(inputs.tolist())
    known = {number: iter(found) for number, found in positions.items() if len(found) == counts[number]}
    return [next(known[number]) if number in known else None for number in inputs.tolist()]
