"""Looks for the labels of a graph's holdout in the results that changed code can take."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.machine.studies.scope import holdout_counts
from hexdag_lab.core.runs.inputs import taken
from hexdag_lab.core.runs.sandbox import Measure
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.publish.run_view import RunView

if TYPE_CHECKING:  # numpy is slow to load
    from hexdag_lab.scores.columns import Column

MAX_PATH_LENGTH = 120


def describe_leak(view: RunView, terms: StudyTerms, score: Measure | None, shipping: Shipping) -> str:
    """Return where changed code can read the holdout's labels, with the fix; "" if they are not found.

    `score` is the holdout's, if the run has it. The study of a file hides its labels by itself."""
    holdout = terms.holdout_node
    if terms.subject.holdout.is_managed or not holdout or not holdout_counts(view.dag, terms.may_change, holdout):
        return ""
    column = _LabelSearch(view, terms, shipping).readable_labels(score)
    if column is None:
        return ""
    return (
        f"The holdout {holdout} does not count, because changed code can read its labels in "
        f"{safe_line(column.path[:MAX_PATH_LENGTH])}. Let {listed(terms.may_change)} take only the features, "
        "and the labels of the training rows, from a node that drops all other labels."
    )


class _LabelSearch:
    """The columns on both sides: those that the holdout takes, and those that changed code takes."""

    def __init__(self, view: RunView, terms: StudyTerms, shipping: Shipping) -> None:
        self._shipping = shipping
        self._view = view
        self._terms = terms
        self._columns: dict[str, list[Column]] = {}

    def readable_labels(self, score: Measure | None) -> Column | None:
        """Return a column of changed code's inputs that gives away the labels."""
        for source, labels in self._candidates(score):
            first = self._find(source, labels[0])
            if first is not None and all(self._find(source, other) is not None for other in labels[1:]):
                return first
        return None

    def _candidates(self, score: Measure | None) -> Iterator[tuple[str, list[Column]]]:
        """Yield inputs of the holdout, each with the columns among which the labels would be."""
        from hexdag_lab.scores.label_search import class_count, is_row_numbers, scored_labels

        dag, may_change = self._view.dag, self._terms.may_change
        changed = dag.below(*may_change) | {*may_change}
        sources = [name for name in self._inputs_of([self._terms.holdout_node]) if name not in changed]
        columns = [column for name in sources for column in self._columns_of(name)]
        if score is not None and (labels := scored_labels(columns, score)) is not None:
            yield next(name for name in sources if labels.path in self._paths(name)), [labels]
            return

        groups = None if score is None else score.groups

        is_input = self._test_for_inputs()

        def may_be_labels(column: Column) -> bool:
            return class_count(column) not in (1, groups) and not is_row_numbers(column) and not is_input(column)

        possible = {name: own for name in sources if (own := list(filter(may_be_labels, self._columns_of(name))))}
        shared = dag.above(*may_change).union(self._inputs_of(may_change))
        private = {name: own for name, own in possible.items() if name not in shared}
        yield from (private or possible).items()

    def _test_for_inputs(self) -> Callable[[Column], bool]:
        """Return a test of whether a column holds the inputs of the holdout's rows."""
        # The holdout may take those only for `row=`, and changed code may read them.
        from hexdag_lab.scores.measure import numbers_of
        from hexdag_lab.scores.row_marks import hashes_of_texts
        from hexdag_lab.scores.score import Score

        inputs: set[int] = set()
        with suppress(HexdagError):
            score = numbers_of(self._view.result(self._terms.holdout_node), self._terms.holdout_metric).values
            if isinstance(score, Score) and score.by_row is not None:
                inputs = set(score.by_row.inputs.tolist())
        return lambda column: bool(inputs) and inputs.issubset(hashes_of_texts(column.values).tolist())

    def _find(self, source: str, labels: Column) -> Column | None:
        from hexdag_lab.scores.label_search import find_labels

        dag = self._view.dag
        origins = {source, *self._inputs_of(dag.above(source) | {source})} if source in dag else {source}
        for name in self._inputs_of(self._terms.may_change):
            if (column := find_labels(labels, self._columns_of(name), derived=name in origins)) is not None:
                return column
        return None

    def _inputs_of(self, nodes: Iterable[str]) -> list[str]:
        """Return the nodes and the inputs of the run whose values some nodes get."""
        state = self._view.state
        names: set[str] = set()
        for node in nodes:
            names.update(wire.up for wire in state.dag.wires(node))
            names.update(taken(state.dag.entries[node], state.inputs))
        return sorted(names)

    def _paths(self, name: str) -> set[str]:
        return {column.path for column in self._columns_of(name)}

    def _columns_of(self, name: str) -> list[Column]:
        from hexdag_lab.scores.columns import columns_in

        if name not in self._columns:
            self._columns[name] = []
            with suppress(HexdagError):  # it was skipped, or only the workers have its package
                self._columns[name] = columns_in(self._value(name), name)
        return self._columns[name]

    def _value(self, name: str) -> object:
        if name in self._view.dag:
            return self._view.result(name)
        return self._shipping.read(self._view.state.inputs[name])
