"""`VersionRun`: a run of a version in the sandbox, on rows that are dealt to it, and perhaps with false test labels."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun, StatementKey
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging.folds.hiding import Tables
from hexdag_lab.judge.plain_files.judging.later_process import ReplayingRecorder, VariantRun
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, length
from hexdag_lab.judge.plain_files.rows.tables import member_at, select_instead, selected_rows, tables_in, write_column
from hexdag_lab.judge.plain_files.running.execution.generators import (
    GeneratorStates,
    pin_generators,
    restore_some_generators,
    seed_unseeded,
)
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue
from hexdag_lab.judge.plain_files.running.execution.running import Names
from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun
from hexdag_lab.judge.plain_files.running.replay.program import ColumnPatch, statement_keys
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall, user_variables
from hexdag_lab.judge.plain_files.running.tracing.hooks import RawSite
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad
from hexdag_lab.judge.plain_files.running.tracing.readers import ReadKey
from hexdag_lab.judge.plain_files.running.tracing.trace import Division
from hexdag_lab.judge.plain_files.running.tracing.watching import Pair

DivisionKey = tuple[str, int, str]
Patcher = Callable[[Tables], Sequence[ColumnPatch]]


class RowSwap(NamedTuple):
    """A subscript that takes its `own` rows of a table with `n_rows` rows gets the `dealt` ones."""

    n_rows: int
    own: RowNumbers
    dealt: RowNumbers


class RowDraws(NamedTuple):
    """What has chosen the rows of a run, so that another run can get the same.

    Attributes:
        pairs: What each call of a kind of split has given, in their order.
        generators: Their states before each statement that has drawn without a seed, as `df.sample(frac=0.8)` does.
        swaps: What its subscripts get in place of their own training rows, and of their test rows.
    """

    pairs: Mapping[DivisionKey, Sequence[Sequence[Pair]]] = {}
    generators: Mapping[StatementKey, GeneratorStates] = {}
    swaps: Sequence[RowSwap] = ()

    @classmethod
    def of(cls, run: PlainRun, split: int, *, only_unseeded: bool) -> RowDraws:
        """Return those of a run down to the statement of its `split`."""
        pairs: dict[DivisionKey, list[Sequence[Pair]]] = {}
        for division in run.trace.divisions:
            if division.moment.statement <= split and (_is_unseeded(division) or not only_unseeded):
                pairs.setdefault(key_of(division), []).append(division.pairs)
        drawn = zip(statement_keys(run.statements[: split + 1]), run.facts, strict=False)
        generators = {key: facts.drawn_from for key, facts in drawn if facts.drawn_from is not None}
        return cls(pairs, generators, run.swaps if isinstance(run, VersionRun) else ())


def _is_unseeded(division: Division) -> bool:
    return "random_state" not in division.options and "numpy" not in division.moment.generators.seeded


def key_of(division: Division) -> DivisionKey:
    """Return what the same call has in another run."""
    options = sorted(division.options.items())
    return division.name, division.rows, repr((options, _is_unseeded(division)))


class FalseLabels(NamedTuple):
    """Where a run gets false labels: in what it reads, or in its variables.

    Attributes:
        in_reads: The columns that its readers return in place of the true ones.
        patch: Returns such columns for the file's variables.
        after: The statement after which those are patched, as soon as they have the labels.
        disturb: Changes anything else in what a reader returns, in place.
    """

    in_reads: Sequence[ColumnPatch] = ()
    patch: Patcher | None = None
    after: int = -1
    disturb: Callable[[ReadKey, Any], None] | None = None


class Conditions(NamedTuple):
    """How a run differs from the first.

    Attributes:
        split: The last statement that decides on the test rows.
        seed: For the generators that the file has not seeded, from there on; None to go on as in the first run.
        end: The last statement that runs; None for all.
    """

    draws: RowDraws = RowDraws()
    split: int = 0
    seed: int | None = None
    labels: FalseLabels = FalseLabels()
    end: int | None = None


class VersionRun(VariantRun):
    """A run that draws no plot. It still prints, since what the user reads as the score is compared too."""

    def __init__(self, recorded: RecordedRun, variant: Variant, root: str, conditions: Conditions) -> None:
        self._conditions = conditions
        self.swaps = conditions.draws.swaps
        super().__init__(recorded, variant, root)

    def _make_recorder(self, root: str) -> ReplayingRecorder:
        return _DealingRecorder(self._recorded, root, self, self._conditions)

    def _enter(self) -> None:
        pin_generators()  # an earlier run of this process may have seeded them
        super()._enter()

    def _skippable_statements(self) -> set[int]:
        if self._variant.purpose == "score":
            return super()._skippable_statements()
        shown = (index for index, key in enumerate(self._keys) if key in self._recorded.displays)
        return {index for index in shown if "print(" not in ast.unparse(self.statements[index].node)}

    def _has_ended(self, index: int) -> bool:
        return index == self._conditions.end

    def release(self) -> None:
        """Free the tables and models."""
        super().release()
        self.trace.scores.clear()


class _DealingRecorder(ReplayingRecorder):
    def __init__(self, recorded: RecordedRun, root: str, run: VersionRun, conditions: Conditions) -> None:
        super().__init__(recorded, root, run.writer_of, lambda site: None)
        self._run = run
        self._keys = statement_keys(run.statements)
        self._conditions = conditions
        self._times_dealt = Counter[DivisionKey]()
        self._seed = conditions.seed
        self._patch = conditions.labels.patch

    def begin_statement(self, index: int) -> None:
        super().begin_statement(index)
        conditions = self._conditions
        if (states := conditions.draws.generators.get(self._keys[index])) is not None:
            restore_some_generators(states, seeded=False, unseeded=True)
        if index > conditions.split:
            self._reseed()
        if index > conditions.labels.after:
            self._hide_in({("", name): value for name, value in self._run.variables.items()})

    def _before_model(self) -> None:
        """Reseed and hide the labels if that is due, since one statement may have both the split and the model."""
        if self.statement >= self._conditions.split:
            self._reseed()
        if self.statement >= self._conditions.labels.after and self._patch is not None:
            self._hide_in(user_variables())

    def _reseed(self) -> None:
        if self._seed is not None:
            seed_unseeded(self._seed)
        self._seed = None

    def _hide_in(self, variables: Mapping[Any, Any]) -> None:
        if self._patch is None:
            return
        tables = {path: table for key, value in variables.items() for path, table in tables_in(value, (key,))}
        for path, column, values in self._patch(tables):
            write_column(tables[path], column, values)
            self._patch = None

    def on_fit(self, call: OwnerCall) -> Any:
        self._before_model()
        return super().on_fit(call)

    def on_cross_validation(self, call: OwnerCall) -> Any:
        self._before_model()
        return super().on_cross_validation(call)

    def replay(self, key: ReadKey, call: OwnerCall) -> Any:
        return self._with_false_labels(key, super().replay(key, call))

    def may_replay(self, load: SlowLoad) -> bool:
        """Whether a load may be replayed. With false labels, it may itself leak, or supply the true ones."""
        labels = self._conditions.labels
        changes_reads = bool(labels.in_reads or labels.disturb)
        if load.read is not None or not (changes_reads or labels.patch):
            return True
        return load.is_only_source and self._patch is not None and not changes_reads

    def replay_load(self, load: SlowLoad) -> Names:
        """Replay a slow load with false labels, also in the trace, where the split's rows are looked up later."""
        labels = self._conditions.labels
        if load.read is None or not (labels.in_reads or labels.disturb):
            return super().replay_load(load)
        read = next(result for result in load.results if result.key == load.read)
        table = self._with_false_labels(load.read, read.value.load())
        false_read = read._replace(value=PickledValue.of(table))
        results = tuple(false_read if result is read else result for result in load.results)
        return super().replay_load(load._replace(results=results))

    def _with_false_labels(self, key: ReadKey, value: Any) -> Any:
        for path, column, values in self._conditions.labels.in_reads:
            if path[0] == key:
                write_column(member_at(value, path[1:]), column, values)
        if self._conditions.labels.disturb is not None:
            self._conditions.labels.disturb(key, value)
        return value

    def select(self, site: RawSite, source: Any, key: Any) -> Any:
        """Give a subscript of the training or the test rows the dealt ones."""
        swaps = self._conditions.draws.swaps
        selected = selected_rows(source, key) if swaps else None
        if selected is not None:
            table, rows = selected
            for swap in swaps:
                if length(table) == swap.n_rows and np.array_equal(rows, swap.own):
                    self._note_selection(site, table, swap.dealt)
                    return select_instead(source, key, swap.dealt)
        return super().select(site, source, key)

    def deal(self, division: Division, pairs: Iterable[Pair]) -> Iterator[Pair]:
        """Yield the imposed rows in place of the split's. That still runs, so the generators move on as usual."""
        key = key_of(division)
        calls = self._conditions.draws.pairs.get(key, ())
        dealt = calls[self._times_dealt[key]] if self._times_dealt[key] < len(calls) else ()
        self._times_dealt[key] += 1
        return (dealt[number] if number < len(dealt) else pair for number, pair in enumerate(pairs))
