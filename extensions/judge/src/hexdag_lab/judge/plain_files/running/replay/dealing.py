"""`Dealer`: in a later run, gives the readers the recorded tables with hidden labels, and the split the dealt rows."""

from __future__ import annotations

import copy
import re
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import PurePath
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.judge.plain_files.probes.false_labels import replace_labels
from hexdag_lab.judge.plain_files.probes.later_rows import reverse_rows
from hexdag_lab.judge.plain_files.probes.row_order import reorder_rows
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, length, take
from hexdag_lab.judge.plain_files.rows.tables import (
    ValuePath,
    column_names,
    digest_tables,
    is_table,
    member_at,
    read_column,
    select_instead,
    selected_rows,
    with_member,
    write_column,
)
from hexdag_lab.judge.plain_files.running.execution.generators import restore_some_generators, seed_unseeded
from hexdag_lab.judge.plain_files.running.tracing.following import (
    CodeFollower,
    OwnerCall,
    plain_options,
    user_variables,
)
from hexdag_lab.judge.plain_files.running.tracing.hooks import AnyFunction, CallSite, RawSite
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad
from hexdag_lab.judge.plain_files.running.tracing.readers import ClosedFile, ReadKey, path_of, read_key, source_of_call
from hexdag_lab.judge.plain_files.running.tracing.watching import Pair

from .backtest_replay import BacktestReplay
from .lags import LagCalls, LagKey, may_make_lag, restore_lags
from .program import ARGUMENTS, VARIABLES, DealtFit, FileProgram, Start

TRACKERS = ("mlflow", "wandb")
_TRACKING_CALL = re.compile(r"(auto)?log(_\w+)?|set_(tags?|tracking_uri|experiment)|(save|register)_model")


class Dealer(CodeFollower):
    """Follows one fit.

    Args:
        root: The folder below which this process has the twins of the user's folders.
        seed: For the generators that the file has not seeded, from the split on; None to go on as in the first run.

    Attributes:
        dealt_at: The time at which the code has first got the rows; None until then.
        other_options: Those of a split of all rows that is not the original one.
        times_read: How often each read was asked for, unless it has found a file of this run.
        loaded: The names of the files that readers were asked for, apart from the recorded reads.
        backtest: Follows the user's loop over windows of time; None if there is none.
    """

    deals = True  #: False lets the original split run

    def __init__(self, program: FileProgram, start: Start, fit: DealtFit, root: str, seed: int | None = None) -> None:
        super().__init__()
        self.program = program
        self.start = start
        self.fit = fit
        self.root = root
        self.seed = seed
        self.dealt_at: float | None = None
        self.other_options: Mapping[str, Any] | None = None
        self.loaded: set[str] = set()
        self._deal = fit.deal
        self._patches = fit.patches.get(start.statement, ())
        self.times_read = Counter[ReadKey]()
        self._own_reads = {key.function: read for key, read in start.reads.items() if read.is_own}
        self.backtest = None if fit.deal.backtest is None else BacktestReplay(fit.deal.backtest, fit.deal.rows)
        self._lag_calls = LagCalls(self.on_lag)

    def wrap(self, site: RawSite, function: AnyFunction) -> AnyFunction:
        """Return what is called in place of a function."""
        if self.dealt_at is None and self.follows_lags() and may_make_lag(function):
            return lambda *args, **keywords: self._lag_calls.run(OwnerCall(CallSite(*site), function, args, keywords))
        return super().wrap(site, function)

    def library_handler(self, module: str, name: str) -> AnyFunction | None:
        """Return the method for a library's function; None if it needs none."""
        if is_tracking(module, name):
            return skip_unused_call
        if name == "open":
            return self._on_open
        if name == "connect" and "sqlite3" in module and self.start.reads:
            return self._on_database
        return super().library_handler(module, name)

    # -- tables

    def patch(self, root: object, value: Any) -> Any:
        """Give the tables in a value the labels of this fit, in place, and return it."""
        for path, column, values in self._patches:
            if path[0] == root:
                write_column(member_at(value, path[1:]), column, values)
        for path, rows in self.start.rows.items():
            if path[0] == root and (self.fit.order is not None or self.fit.shuffled or self.fit.future is not None):
                self._disturb(member_at(value, path[1:]), path, rows)
        return value

    def _disturb(self, table: Any, path: ValuePath, rows: RowNumbers) -> None:
        """Change a table in place as this run asks: reorder its scored rows, shuffle columns, or reverse later rows."""
        if self.fit.order is not None:
            reorder_rows(table, rows, self._deal.scored, self.fit.order)
            return
        training = np.flatnonzero(np.isin(rows, self._deal.train))
        columns: dict[int | None, str] = dict(enumerate(column_names(table)))
        if getattr(table, "ndim", 0) == 1:
            columns[None] = ""
        for column, name in columns.items():
            if name in self.fit.shuffled:
                values = read_column(table, column)
                values[training] = np.random.Generator(np.random.PCG64(column)).permutation(values[training])
                write_column(table, column, values)
        if self.fit.future is not None:
            labels = {patch.column for patch in self._patches if patch.path == path}
            reverse_rows(table, np.flatnonzero(np.isin(rows, self.fit.future)), labels)

    def follows_lags(self) -> bool:
        """Return whether `on_lag` is called."""
        return bool(self.fit.lags)

    def on_lag(self, key: LagKey, call: OwnerCall, table: Any) -> None:
        """Get the result of a call above the split that may have made a lag."""
        restore_lags(self.fit.lags, key, table)

    def _key(self, call: OwnerCall) -> ReadKey:
        return read_key(call.function, call.args, call.keywords, (self.root, self.program.copy_root))

    def on_read(self, call: OwnerCall) -> Any:
        """Replay a recorded read. Any other meets the sandbox."""
        key = self._key(call)
        read = self.start.reads.get(key)
        if read is not None and read.is_generated:
            with suppress(OSError, EOFError):  # a shell line has made it, or code above the start
                return call.run()
        self.times_read[key] += 1
        if read is not None and self.times_read[key] <= read.times:
            return self._replay(key)
        self.loaded.add(PurePath(path_of(source_of_call(call.function, call.args, call.keywords))).name)
        try:
            return call.run()
        except OSError as error:
            for other, read in self.start.reads.items():
                if other.function == key.function and not self.times_read[other]:
                    raise SchemaError(f"the data is read only as recorded; keep `{read.text}`") from error
            raise

    def on_own_function(self, call: OwnerCall) -> Any:
        """Replay the function that gives the table. If it ran, it could make the true labels again."""
        read = self._own_reads.get(call.function.__qualname__)
        if read is None:
            return call.run()
        if (key := self._key(call)) not in self.start.reads:
            raise SchemaError(f"`{read.text}` gives the table; keep that call and its arguments")
        return self._replay(key)

    def replay_load(self, load: SlowLoad) -> dict[str, Any]:
        """Return the variables of a slow load."""
        if load.values is not None:
            return dict(load.values.load())
        assert load.read is not None
        self.times_read[load.read] += 1
        return {load.name: self._replay(load.read)}

    def _replay(self, key: ReadKey) -> Any:
        """Return the recorded result of a read. If it is a side of a given split, it gets the rows of this fit."""
        if self.dealt_at is None:
            restore_some_generators(self.start.reads[key].generators, seeded=self.deals, unseeded=True)
        value = self._load(key)
        sides = {}
        for twins in self._deal.twins:
            for path, rows in zip(twins, (self._deal.train, self._deal.scored), strict=True):
                if path[0] == key:
                    sides[path] = self._given_rows(twins, rows, key, value)
        for path, table in sides.items():
            value = with_member(value, path[1:], table)
        if sides:
            self._note_dealt()
        return value

    def _load(self, key: ReadKey) -> Any:
        return self.patch(key, self.start.reads[key].value.load())

    def _given_rows(self, twins: tuple[ValuePath, ValuePath], rows: RowNumbers, key: ReadKey, value: Any) -> Any:
        """Return some rows of a given split, as if their file had only them."""
        path = next(path for path in twins if rows[0] in self.start.rows[path])
        table = member_at(value if path[0] == key else self._load(path[0]), path[1:])
        part = take(table, rows - self.start.rows[path][0])
        is_numbered = isinstance(getattr(table, "index", None), pd.RangeIndex)
        return part.reset_index(drop=True) if is_numbered else part

    def _on_open(self, call: OwnerCall) -> Any:
        """Run an `open`, but return a placeholder for a data file whose contents a recorded read will supply."""
        is_method = isinstance(call.receiver, PurePath)
        file = call.receiver if is_method else call.argument(0, "file")
        mode = str(call.argument(0 if is_method else 1, "mode") or "r")
        name = PurePath(path_of(file)).name
        waiting = (read for key, read in self.start.reads.items() if self.times_read[key] < read.times)
        reads = [read for read in waiting if name and read.opened == name]
        if not reads or "r" not in mode:
            return call.run()
        if reads[0].is_generated:
            with suppress(OSError):
                return call.run()
        return ClosedFile(file)

    def _on_database(self, call: OwnerCall) -> Any:
        """Connect to an empty database if queries were recorded, since these need a connection but no rows."""
        if any(key.function.startswith("read_sql") for key in self.start.reads):
            return call.function(":memory:")
        return call.run()

    # -- rows

    def meet(self, arrays: list[Any], options: Any) -> None:
        """Prepare for a division of all rows. `arrays` get the hidden labels, unless they have them from above."""
        options = plain_options(options)
        if options != self._deal.options:
            self.other_options = options
            return
        if not self._deal.swaps and self.backtest is None:
            restore_some_generators(self.program.generators, seeded=self.deals, unseeded=True)
        if self.start.split_digest:
            is_main_split = digest_tables(*arrays) == self.start.split_digest
        else:
            is_main_split = self.dealt_at is None
        if is_main_split:
            self.hide_at_split(arrays)
        if self.fit.in_table is not None:  # at each such split, since a notebook may repeat it for every model
            arrays[:] = map(copy.deepcopy, arrays)
            replace_labels(filter(is_table, arrays), self._deal.scored, self.fit.in_table, self.fit.labels)

    def hide_at_split(self, arrays: list[Any]) -> None:
        """Hide the labels in the arguments of the split, and in the variables that the code has there."""
        for number in {patch.path[1] for patch in self._patches if patch.path[0] == ARGUMENTS}:
            arrays[number] = copy.deepcopy(arrays[number])  # it may be a view of the features
        self.patch(ARGUMENTS, arrays)
        if self.start.split_digest:
            self.patch(VARIABLES, user_variables())

    def _note_dealt(self, options: Any = None) -> None:
        if options is not None and plain_options(options) != self._deal.options:
            return
        if self.seed is not None:
            seed_unseeded(self.seed)
        self.dealt_at = self.dealt_at or time.perf_counter()

    def on_split(self, arrays: list[Any], options: dict[str, Any], split: AnyFunction) -> Pair:
        """Return the dealt rows. The file's split runs too, so that the random generators move on as in a plain run."""
        rows = length(arrays[0]) or len(arrays[0])
        is_main_split = rows == self._deal.rows and rows in self._deal.cuts
        if is_main_split:
            self.meet(arrays, options)
        recorded = self.program.cuts if self.dealt_at is None else {}
        pair = {**recorded, **self._deal.cuts}.get(rows) if self.deals else None
        try:
            original: Pair = split()
        except ValueError:  # a fold is too small for the file's second split, or to stratify
            if pair is None:
                raise
        if is_main_split:
            self._note_dealt(options)
        return pair or original

    def on_splitter(self, call: OwnerCall) -> Any:
        """Let the file's splitter yield the dealt rows."""
        arrays = call.split_arrays()
        if self._deal.pairs == "hers" or length(arrays[0]) != self._deal.rows:
            return call.run()
        self.meet(arrays, call.receiver)
        return self._pairs(call)

    def _pairs(self, call: OwnerCall) -> Iterator[Pair]:
        for number, pair in enumerate(call.run()):
            if number == 0:
                self.note_first_fold(call.receiver, pair)
            elif self.deals and self._deal.pairs == "once":
                return
            yield (self._deal.train.copy(), self._deal.scored.copy()) if self.deals else pair

    def note_first_fold(self, splitter: Any, pair: Pair | None) -> None:
        """Note that the splitter has run. Hidden labels may change its folds, so only a plain run compares them."""
        first_test_rows = self._deal.first_test_rows
        if self.deals or first_test_rows is None or (pair is not None and np.array_equal(pair[1], first_test_rows)):
            self._note_dealt(splitter)

    def select(self, site: RawSite, source: Any, key: Any) -> Any:
        """Give a subscript of the training or test rows the dealt ones."""
        selected = selected_rows(source, key) if self._deal.swaps or self.backtest else None
        if selected is None or length(selected[0]) != self._deal.rows:
            return source[key]
        turn = None if self.backtest is None else self.backtest.turn_of(site, selected[1])
        if turn is not None:
            self.meet([selected[0]], {})
            self._note_dealt()
            # Code outside the loop may take the first past too, and that has no label of any fold.
            return select_instead(source, key, self._deal.train) if self.deals and turn else source[key]
        for original, dealt in self._deal.swaps:
            if np.array_equal(selected[1], original):
                self.meet([selected[0]], {})
                self._note_dealt()
                return select_instead(source, key, dealt) if self.deals else source[key]
        return source[key]

    def on_plot(self, call: OwnerCall) -> Any:
        """Draw nothing, unless the code uses the result."""
        return None if self.deals and self.start.skips and call.site.is_statement else call.run()


def is_tracking(module: str, name: str) -> bool:
    """Return whether a function logs to a tracker. Our scores must not reach the user's server, and logging is slow."""
    return package_of(module) in TRACKERS and _TRACKING_CALL.fullmatch(name) is not None


def skip_unused_call(call: OwnerCall) -> Any:
    """Make a call only if the code uses its result."""
    return None if call.site.is_statement else call.run()
