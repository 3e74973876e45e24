"""The places at which the labels can be hidden: in the table that the file reads, in its variables, or at the split."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import bound_by, read_by
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, TrueLabels, length, places_of, take
from hexdag_lab.judge.plain_files.rows.tables import (
    digest_tables,
    has_opaque_rows,
    member_at,
    tables_in,
    with_member,
    write_column,
)
from hexdag_lab.judge.plain_files.running.confinement.private_copy import PrivateCopy
from hexdag_lab.judge.plain_files.running.execution.namespace import (
    PickledValue,
    freeze_namespace,
    is_helper,
    reached,
    without_data,
)
from hexdag_lab.judge.plain_files.running.first_run.first_record import FirstRun
from hexdag_lab.judge.plain_files.running.replay.lags import LagKey, LagPatch
from hexdag_lab.judge.plain_files.running.replay.program import (
    ARGUMENTS,
    NAMES,
    VARIABLES,
    ColumnPatch,
    RecordedRead,
    Start,
)
from hexdag_lab.judge.plain_files.running.tracing.readers import ReadKey
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenResult

from .hiding import HiddenColumn, LabelFinder, LabelLayout, Tables, argument_columns

MAX_OWN_TABLES = 3
MIN_OPAQUE_ROWS = 20


class RecordedLag(NamedTuple):
    """A lag of the label with its true values in all rows, the period of each row, and their index if they have one."""

    key: LagKey
    column: str | None
    periods: RowNumbers
    index_labels: Any
    values: Array

    def patch(self, scored_periods: RowNumbers) -> LagPatch:
        """Return its part in the scored periods. In later rows it stays false, so a shift forward finds no label."""
        places = np.flatnonzero((self.periods >= scored_periods.min()) & (self.periods <= scored_periods.max()))
        index = None if self.index_labels is None else self.index_labels[places]
        return LagPatch(self.key, self.column, len(self.values), places, index, self.values[places])


class HidingPoint(NamedTuple):
    """A start whose tables still have the true labels, and where these are.

    Attributes:
        table: The call that gives the table; None if the code above the split is frozen.
        is_complete: Whether the start has all that the user's own run would read.
        lags: The lags of the label that the code makes below the start.
    """

    start: Start
    tables: Tables
    layout: LabelLayout
    table: SeenResult | None = None
    is_complete: bool = True
    lags: Sequence[RecordedLag] = ()

    def start_with(self, patches: Sequence[ColumnPatch]) -> Start:
        """Return the start with other labels, so that it can be stored where changed code reads it."""
        start = self.start._replace(rows=self.layout.rows)
        reads = dict(start.reads)
        for key in reads.keys() & {patch.path[0] for patch in patches}:
            value = _apply_patches(key, reads[key].value.load(), patches)
            reads[key] = reads[key]._replace(value=PickledValue.of(value))
        names = start.names
        if names is not None and any(patch.path[0] == NAMES for patch in patches):
            variables = _apply_patches(NAMES, names.thawed(), patches)
            wanted = variables.keys() - {"__builtins__"}
            names = freeze_namespace(variables, wanted, names.generators)._replace(left_out=names.left_out)
        return start._replace(reads=reads, names=names)


def _apply_patches(root: object, value: Any, patches: Iterable[ColumnPatch]) -> Any:
    for path, column, values in patches:
        if path[0] == root:
            write_column(member_at(value, path[1:]), column, values)
    return value


class HidingPoints:
    """Makes the candidates. Only a run of the unchanged code tells whether one works."""

    def __init__(self, first: FirstRun, copy: PrivateCopy) -> None:
        self._first = first
        self._copy = copy
        self._splitter = splitter = first.splitter
        self.finder = LabelFinder(splitter.labels, splitter.holdout.scored, splitter.tables, splitter.given_rows())
        # What the file writes below the split, such as predictions, is of one fold only.
        self._reads = [
            result
            for result in first.results
            if not result.is_own and (result.written_by is None or result.written_by < first.split)
        ]

    def at_top(self, results: Iterable[SeenResult] | None = None) -> Start:
        """Return the start at the first statement, by default with all its reads as they were."""
        reads = _index_reads(self._reads if results is None else results)
        return Start(0, self._first.request.directory, None, reads, self._first.settings, loads=self._first.loads)

    def at_readers(self) -> Iterator[HidingPoint]:
        """Yield the points whose table comes from a reader."""
        start = self.at_top()
        point = self._with_table(start, self._reads)
        if point is None:
            return
        variants = [point]
        if any((hidden.rows is not None and (hidden.rows < 0).any()) for hidden in point.layout.columns):
            variants += filter(None, [self._without_dropped_rows(point)])
        # A duplicate that the file drops has the label of its twin.
        is_deduplicated = "duplicate" in self._first.request.file.text()
        yield from reversed(variants) if is_deduplicated else variants

    def _without_dropped_rows(self, point: HidingPoint) -> HidingPoint | None:
        """Return this hiding point without the table's rows that never reach the split, if it still works."""
        reads = dict(point.start.reads)
        keys = {hidden.path[0] for hidden in point.layout.columns}
        for path, rows in point.layout.rows.items():
            if path[0] in keys:
                kept = take(point.tables[path], np.flatnonzero(rows >= 0))
                value = with_member(reads[path[0]].value.view(), path[1:], kept)
                reads[path[0]] = reads[path[0]]._replace(value=PickledValue.of(value))
        shorter = self._with_table(point.start._replace(reads=reads), self._reads)
        return shorter and shorter._replace(is_complete=False)

    def at_functions(self) -> Iterator[HidingPoint]:
        """Yield the points whose table is the result of a user-defined function: the earliest ones, and the last."""
        above = [
            result
            for result in self._first.results
            if result.is_own and result.moment.clock < self._splitter.moment.clock
        ]
        calls = Counter(result.key.function for result in self._first.results)
        above = [result for result in above if calls[result.key.function] == 1]
        above = [result for result in above if self._with_table(self.at_top([result]), [result]) is not None]
        del above[MAX_OWN_TABLES - 1 : -1]
        for result in above:
            outside = [read for read in self._reads if not result.began < read.moment.clock < result.moment.clock]
            reads = [self._without_rows(read) if read.moment.clock < result.began else read for read in outside]
            point = self._with_table(self.at_top([*reads, result]), [result])
            if point is not None:
                yield point._replace(is_complete=False)

    def _without_rows(self, read: SeenResult) -> SeenResult:
        """Empty a read's long tables without labels, from which changed code could compute the labels again."""
        value = read.value.view()
        for path, table in list(tables_in(value)):
            if length(table) >= len(self._splitter.holdout.scored) and not self.finder.locate({path: table}).columns:
                value = with_member(value, path, table[:0])
        return read._replace(value=PickledValue.of(value))

    def _with_table(self, start: Start, candidates: list[SeenResult]) -> HidingPoint | None:
        """Return a hiding point in the first of these reads that has the labels, if all can be hidden there."""
        rows = max(MIN_OPAQUE_ROWS, len(self._splitter.holdout.scored))
        reads = {key: read for key, read in start.reads.items() if not has_opaque_rows(read.value.view(), rows)}
        start = start._replace(reads=reads)
        tables = _tables_of(reads)
        layout = self.finder.locate(tables, may_be_computed=True)
        keys = {hidden.path[0] for hidden in layout.columns if hidden.rows is not None}
        table = next((result for result in candidates if result.key in keys), None)
        point = HidingPoint(start, tables, layout, table)
        return None if table is None or self.unhidden_in(point) else point

    def unhidden_in(self, point: HidingPoint) -> list[Any]:
        """Return the paths of the tables that seem to have the labels in rows that could not be matched."""
        splitter = self._splitter
        columns = point.layout.columns
        name = next((hidden.name for hidden in columns if hidden.name and not hidden.name.isdigit()), None)
        labels = TrueLabels([splitter.labels[splitter.holdout.scored], splitter.labels], name)
        hidden = {hidden.path for hidden in columns}
        return [path for path, table in point.tables.items() if path not in hidden and labels.are_in(table)]

    def at_variables(self, end: int | None = None) -> Iterator[HidingPoint]:
        """Yield the points that start at the split, with the variables that the statements before `end` need."""
        first = self._first
        if first.snapshot is None or self._splitter.given_rows():
            return
        index = min(first.split, first.model)
        nodes = [statement.node for statement in first.statements[: end or first.end]]
        frozen = first.snapshot.names
        names = frozen.thawed()
        names.update({name: self._copy.with_original_paths(value) for name, value in names.items()})
        wanted = reached(read_by(nodes[index:]), names)
        dropped = self._names_to_drop(names, wanted, nodes)
        available = (wanted | without_data(names, wanted)) - dropped
        above = {name for node in nodes[:index] for name in bound_by(node)}
        reads = [
            read for read in self._reads if read.moment.statement >= index or self._is_import(read.moment.statement)
        ]
        start = Start(
            statement=index,
            directory=first.snapshot.directory,
            names=freeze_namespace(names, wanted, frozen.generators)._replace(left_out=frozen.left_out),
            reads=_index_reads(reads),
            files=first.settings,
            dropped=frozenset(dropped),
            lacking=frozenset(above - available - bound_by(nodes[first.split])),
            open_code=frozenset(self._open_code(index)),
            sklearn_config=first.snapshot.sklearn_config,
        )
        tables = {path: table for name in wanted for path, table in tables_in(names[name], (NAMES, name))}
        tables |= _tables_of(start.reads)
        arguments = [] if first.is_nested else self._argument_columns()
        layout = self.finder.locate(tables, may_be_computed=not arguments)
        if layout.columns:
            yield HidingPoint(start, tables, LabelLayout(layout.rows, layout.columns + arguments), None, False)
        if arguments:
            yield HidingPoint(start, tables, LabelLayout(layout.rows, arguments), None, False)

    def _is_import(self, index: int) -> bool:
        return isinstance(self._first.statements[index].node, ImportStatement)

    def _names_to_drop(self, names: dict[str, Any], wanted: set[str], nodes: list[ast.stmt]) -> set[str]:
        """The data that only the split needs, and the functions that have made data, which could do so again."""
        first = self._first
        if first.is_nested:
            return set()
        read_above = {name for facts in first.facts[: first.split + 1] for name in facts.reads}
        makers = {name for name in read_above & names.keys() if is_helper(names[name], names)}
        below = reached(read_by(nodes[first.split + 1 :]), names) | bound_by(nodes[first.split])
        return ((wanted - without_data(names)) | makers) - below

    def _open_code(self, index: int) -> Iterator[str]:
        """Yield the definitions and modules that nothing above the changeable code has used."""
        first = self._first
        frozen = range(index if first.is_nested else first.split + 1)
        nodes = {number: first.statements[number].node for number in frozen}
        definitions = {number for number, node in nodes.items() if isinstance(node, Function | ast.ClassDef)}
        used = {name for number in nodes.keys() - definitions for name in first.facts[number].reads}
        yield from (name for number in definitions for name in bound_by(nodes[number]) - used)
        used_imports = [node for node in nodes.values() if isinstance(node, ImportStatement) and bound_by(node) & used]
        words = set(" ".join(map(ast.unparse, used_imports)).replace(".", " ").replace(",", " ").split())
        ran = first.functions_between(0, first.clocks[len(frozen)])
        with_functions = {first.module_paths.get(file) for file, _ in first.functions}
        for path in with_functions.intersection(first.module_paths.values()) - {file for file, _ in ran}:
            if path and Path(path).stem not in words:
                yield path

    def _argument_columns(self) -> list[HiddenColumn]:
        deal = self._splitter.deal(self._splitter.holdout)
        if not (deal.cuts or deal.is_validation):
            return []
        arguments = self._first.arguments
        columns = argument_columns(ARGUMENTS, arguments, places_of(arguments, self._splitter.labels))
        return self.finder.without_borrowed_names(columns)

    def at_split(self) -> Start:
        """Return the start at the top from which the user's code has the true labels until its split."""
        return self.at_top()._replace(split_digest=digest_tables(*self._first.arguments))

    def within(self, variables: dict[tuple[str, str], Any]) -> HidingPoint:
        """Return the point for `at_split`, given the variables that the code has there."""
        tables = {path: table for key, value in variables.items() for path, table in tables_in(value, (VARIABLES, key))}
        layout = self.finder.locate(tables)
        return HidingPoint(self.at_split(), tables, LabelLayout(layout.rows, layout.columns + self._argument_columns()))


def _index_reads(results: Iterable[SeenResult]) -> dict[ReadKey, RecordedRead]:
    """Return the recorded reads by their key, each with the number of times that the file makes it."""
    reads: dict[ReadKey, RecordedRead] = {}
    for result in results:
        opened = Path(result.source).name if result.is_opened else ""
        is_generated = result.written_by is not None
        text = masked_code(result.moment.site.text)
        new = RecordedRead(result.value, text, 0, opened, result.is_own, is_generated, result.moment.generators)
        read = reads.get(result.key, new)
        reads[result.key] = read._replace(times=read.times + 1)
    return reads


def _tables_of(reads: Mapping[ReadKey, RecordedRead]) -> dict[Any, Any]:
    return {path: table for key, read in reads.items() for path, table in tables_in(read.value.view(), (key,))}
