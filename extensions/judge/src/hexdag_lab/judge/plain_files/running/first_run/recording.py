"""Records the `Trace` of a first run."""

from __future__ import annotations

import inspect
import io
import re
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Literal

import numpy as np

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.runs.sandbox import MB
from hexdag_lab.judge.plain_files.rows.labels import RowNumbers, length
from hexdag_lab.judge.plain_files.rows.tables import is_table, keep, selected_rows, tables_in
from hexdag_lab.judge.plain_files.rows.time_order import as_times
from hexdag_lab.judge.plain_files.rows.units import Units
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue
from hexdag_lab.judge.plain_files.running.execution.waiting import EndlessWait, WaitKind
from hexdag_lab.judge.plain_files.running.tracing.assembling import LostScore
from hexdag_lab.judge.plain_files.running.tracing.cross_validation import CrossValidation
from hexdag_lab.judge.plain_files.running.tracing.following import (
    CodeFollower,
    OwnerCall,
    frames_above,
    plain_options,
    user_frames,
    user_variables,
)
from hexdag_lab.judge.plain_files.running.tracing.hooks import AnyFunction, CallSite, RawSite
from hexdag_lab.judge.plain_files.running.tracing.models import SAVES, ScoredModel, describe_input, is_search
from hexdag_lab.judge.plain_files.running.tracing.readers import (
    path_of,
    read_at_once,
    read_key,
    replayable,
    source_of_call,
)
from hexdag_lab.judge.plain_files.running.tracing.trace import (
    Division,
    Resampling,
    RowKey,
    RowSelection,
    RunMoment,
    SeenResult,
    SeenScore,
    Trace,
)
from hexdag_lab.judge.plain_files.running.tracing.turns import TurnRecorder
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall, Pair

from .flow_recording import FlowRecorder

# Loops repeat a call thousands of times, and each record holds data.
MAX_SELECTIONS_AT_SITE = 12
MAX_RESULTS_AT_SITE = 2
MAX_SCORES_AT_SITE = 200
MAX_KEYS = 200
MAX_WAITS = 100  #: of one statement; more are a loop that asks until it gets an answer
MAX_OWN_RESULT_BYTES = 1000 * MB
MIN_TABLE_ROWS = 20
SEARCH_FRAMEWORKS = frozenset({"bayes_opt", "hyperopt", "optuna", "skopt"})
_OWN_EVALUATION = re.compile(r"cv|evaluate|backtesting\w*|cross_validation|compare_models|leaderboard|fit_one_cycle")


class Recorder(CodeFollower):
    """Makes each call as it is written, and notes what matters.

    Args:
        root: The folder below which this process has the twins of the user's folders.
        before_split: Is called before rows are divided.
        writer_of: Returns the statement of this run that has written a path.

    Attributes:
        statement: The index of the statement that runs.
        only_shows: Whether that statement only displays something.
    """

    def __init__(self, root: str, before_split: Callable[[], None], writer_of: Callable[[str], int | None]) -> None:
        super().__init__()
        self.trace = Trace()
        self.statement = 0
        self.only_shows = False
        self._root = root
        self._before_split = before_split
        self._writer_of = writer_of
        self._database_writer: int | None = None
        self._clock = 0
        self._visits = Counter[object]()
        self._room = MAX_OWN_RESULT_BYTES
        self._flow = FlowRecorder(self.trace.flow, self._tick)
        self._turns = TurnRecorder(self.trace.turns)

    def begin_statement(self, index: int) -> None:
        """Note that the next statement begins."""
        self.statement = index
        self._clock += 1
        self.trace.clocks.append(self._clock)

    @contextmanager
    def following(self) -> Iterator[None]:
        """Record one statement."""
        with super().following():
            yield
        self._flow.end_statement()

    def _tick(self) -> tuple[int, int]:
        self._clock += 1
        return self._clock, self.statement

    def _now(self, site: RawSite | None = None) -> RunMoment:
        """Advance the clock, and return the present statement, call site, functions and random generators."""
        self._clock += 1
        frames = user_frames()
        functions = {
            (frame.f_code.co_filename, frame.f_code.co_qualname.replace(".<locals>", "")): frame.f_lineno
            for frame in frames[1:]
        }
        if site is None:
            unseen = ("a call", "", frames[-1].f_code.co_filename, frames[-1].f_lineno, (0, 0), False)
            site = self.calls[-1] if self.calls else unseen
        return RunMoment(self._clock, self.statement, CallSite(*site), functions, generator_states())

    def _has_room_at(self, site: object, limit: int) -> bool:
        self._visits[self.statement, site] += 1
        return self._visits[self.statement, site] <= limit

    def wrap(self, site: RawSite, function: AnyFunction) -> AnyFunction:
        """Return what is called in place of a function."""
        if inspect.ismethod(function) and function.__name__ == "query" and is_table(function.__self__):
            self.trace.evaluators.append((self._now(site), "query"))
        followed = super().wrap(site, function)
        if (handler := self._flow.handler(function)) is not None:
            # These are no calls that lead to a score, so they do not join `calls`.
            return lambda *args, **keywords: handler(OwnerCall(CallSite(*site), function, args, keywords))
        return followed

    def library_handler(self, module: str, name: str) -> AnyFunction | None:
        """Return the method for a library's function; None if it needs none."""
        if name in SAVES:
            return self._on_save
        if (module, name) in (("sklearn.base", "clone"), ("copy", "deepcopy")):
            return self._on_copy
        if name in ("to_sql", "write_database", "executemany"):
            return self._on_database_write
        if name in ("isin", "in1d"):
            return self._on_lookup
        if name in ("fit_resample", "resample", "sample") and package_of(module) != "scipy":
            return self._on_resampling
        if _OWN_EVALUATION.fullmatch(name) or (package_of(module), name) == ("hexdag_lab", "score"):
            return self._on_evaluator
        return super().library_handler(module, name)

    def on_function(self, file: str, name: str) -> None:
        """Note when a user-defined function starts."""
        self.trace.functions.setdefault((file, name), set()).add(self._clock)

    # -- waiting for a person

    def on_wait(self, wait: WaitKind, call: OwnerCall) -> Any:
        """Leave out a server or a window, unless the score is still to come and may need it."""
        if not self.trace.scores:
            return call.run()
        return self.note_wait(wait)

    def note_wait(self, wait: WaitKind) -> None:
        """Note that the statement waits in vain. Raises `EndlessWait` if it goes on doing so."""
        if self.trace.scores:
            self.trace.waits.setdefault(self.statement, wait)
        if not self._has_room_at("wait", MAX_WAITS):
            raise EndlessWait(wait)

    # -- tables

    def on_read(self, call: OwnerCall) -> Any:
        """Keep a copy of what a reader returns."""
        key = read_key(call.function, call.args, call.keywords, [self._root])
        began = time.perf_counter()
        result = read_at_once(call.function, call.run())
        source = source_of_call(call.function, call.args, call.keywords)
        with suppress(Exception):  # it cannot be pickled, so later runs start below it
            seen = SeenResult(
                key, self._now(), self._clock, PickledValue.of(replayable(result)), False, path_of(source)
            )
            is_opened = isinstance(source, io.IOBase)
            is_query = key.function.startswith(("read_sql", "read_database"))
            writer = self._database_writer if is_query else self._writer_of(seen.source)
            self.trace.results.append(seen._replace(is_opened=is_opened, written_by=writer))
        self.trace.reading_seconds += time.perf_counter() - began
        return result

    def on_own_function(self, call: OwnerCall) -> Any:
        """Note what a user-defined function saves, and keep a copy of a table that it returns."""
        return self.trace.models.calling_user_function(call, self.statement, partial(self._keep_result, call))

    def _keep_result(self, call: OwnerCall) -> Any:
        """Run a call. Above the first split, record a result that has tables, so that later runs can reuse it."""
        self._note_evaluation(call)
        if call.function.__name__ == "fit_resample":
            return self._on_resampling(call)
        if self.trace.divisions or self._room <= 0 or not self._has_room_at(call.site, MAX_RESULTS_AT_SITE):
            return call.run()
        self._clock += 1
        began = self._clock
        key = read_key(call.function, call.args, call.keywords, [self._root])
        result = call.run()
        tables = [table for _, table in tables_in(result) if length(table) >= MIN_TABLE_ROWS]
        if not self.trace.divisions and (
            len(tables) > 1 or any(getattr(table, "ndim", 1) > 1 or hasattr(table, "columns") for table in tables)
        ):
            with suppress(Exception):  # it cannot be pickled
                value = PickledValue.of(result)
                self._room -= value.size
                self.trace.results.append(SeenResult(key, self._now(), began, value, True))
        return result

    def _on_database_write(self, call: OwnerCall) -> Any:
        self._database_writer = self.statement
        return call.run()

    def _on_resampling(self, call: OwnerCall) -> Any:
        result = call.run()
        name = call.function.__name__
        may_repeat_rows = call.keywords.get("replace", name != "sample")  # only `sample` does not by default
        draws = self.trace.resamplings if may_repeat_rows else self.trace.samples
        if self._has_room_at(("draw", call.site), MAX_SCORES_AT_SITE):
            for _, table in list(tables_in(result))[:1]:
                draws.append(Resampling(self._now(), length(table), name))
        return result

    def _on_evaluator(self, call: OwnerCall) -> Any:
        self.trace.evaluators.append((self._now(), call.function.__name__))
        self._note_evaluation(call)
        return call.run()

    def _note_evaluation(self, call: OwnerCall) -> None:
        if call.function.__name__ == "evaluate" and hasattr(type(call.receiver), "predict"):
            self._flow.note_scoring(call)

    def on_hidden_evaluation(self, call: OwnerCall) -> None:
        """Note its rows, which the checks can still look at."""
        self.on_lost_score("evaluate", call.site)
        self._flow.note_scoring(call)

    # -- dividing rows

    def _divide(
        self, kind: Literal["call", "splitter", "validation"], name: str, arrays: list[Any], options: Any, groups: Any
    ) -> Division:
        """Record a call that divides rows, with copies of its tables, and return that record."""
        tables = [keep(array) for array in arrays if array is not None]
        rows = length(tables[0])
        self._before_split()
        division = Division(kind, name, self._now(), rows, tables, [], plain_options(options), groups, _nearby(rows))
        self.trace.divisions.append(division)
        return division

    def deal(self, division: Division, pairs: Iterable[Pair]) -> Iterable[Pair]:
        """Return the pairs of rows that the user's code gets: here, the original ones."""
        return pairs

    def on_split(self, arrays: list[Any], options: dict[str, Any], split: AnyFunction) -> Pair:
        """Note a `train_test_split`."""
        division = self._divide("call", "train_test_split", arrays, options, None)
        division.pairs.extend(self.deal(division, [split()]))
        return division.pairs[0]

    def on_splitter(self, call: OwnerCall) -> Any:
        """Note the pairs that the file takes from a splitter."""
        arrays = call.split_arrays()
        name = type(call.receiver).__name__
        division = self._divide("splitter", name, arrays, call.receiver, call.argument(2, "groups"))
        return _noting(self.deal(division, call.run()), division.pairs)

    def select(self, site: RawSite, source: Any, key: Any) -> Any:
        """Note a subscript that takes rows."""
        if self.only_shows:
            return source[key]
        has_room = self._has_room_at(site, MAX_SELECTIONS_AT_SITE)
        selected = selected_rows(source, key) if self._turns.wants_selection() or has_room else None
        if selected is not None and length(selected[0]) >= MIN_TABLE_ROWS:
            self._turns.note_selection(length(selected[0]), selected[1])
            if has_room:
                self._note_selection(site, *selected)
        return source[key]

    def _note_selection(self, site: RawSite, table: Any, rows: RowNumbers) -> None:
        """Record that a subscript takes these rows of a table, since it may be one side of a split."""
        count = length(table)
        is_head_or_tail = np.ptp(rows) + 1 == len(rows) and (rows.min() == 0 or rows.max() == count - 1)
        has_key = any(len(key.values) == count for key in self.trace.keys)
        splits = [division for division in self.trace.divisions if division.kind == "call"]
        has_numbers = any(division.rows == count for division in splits)
        # Freezing the user's variables takes time, and most subscripts only filter.
        has_split_table = any(getattr(split.arrays[0], "ndim", 1) > 1 and split.rows >= count for split in splits)
        nearby = []
        if (is_head_or_tail or has_key or has_numbers) and not has_split_table:
            self._before_split()
            nearby = _nearby(count)
        self.trace.selections.append(RowSelection(self._now(site), keep(table), rows, nearby))

    def on_comparison(self, left: Any, right: Any) -> None:
        """Note a column of times that is compared with a limit."""
        for values in (left, right):
            if self._may_be_key(values) and (times := as_times(values)) is not None:
                self.trace.keys.append(RowKey(str(getattr(values, "name", None) or ""), times, True))

    def _on_lookup(self, call: OwnerCall) -> Any:
        values = call.argument(0, "element") if call.receiver is None else call.receiver
        if self._may_be_key(values):
            self.on_comparison(values, None)
            self.trace.keys.append(RowKey(str(getattr(values, "name", None) or ""), np.array(values), False))
        return call.run()

    def _may_be_key(self, values: Any) -> bool:
        shape = getattr(values, "shape", ())  # a series of Polars has no `ndim`
        is_column = isinstance(shape, tuple) and len(shape) == 1 and len(values) >= MIN_TABLE_ROWS
        return is_column and not self.only_shows and len(self.trace.keys) < MAX_KEYS

    # -- models and scores

    def on_creation(self, call: OwnerCall) -> Any:
        """Note where a model is made."""
        created = call.run()
        if hasattr(type(created), "predict"):
            self.trace.models.of(created).site = call.site
        return created

    def _on_copy(self, call: OwnerCall) -> Any:
        copy = call.run()
        if hasattr(type(copy), "predict"):
            self.trace.models.note_copy(call.argument(0, "estimator"), copy)
        return copy

    def on_fit(self, call: OwnerCall) -> Any:
        """Note what a model is fitted on."""
        fitted_on = describe_input(call.argument(0, "X"), call.argument(1, "y"), call.keywords)
        self.trace.models.of(call.receiver).fitted_on = fitted_on
        self.trace.models.fitted_rows.add(length(call.argument(0, "X")))
        self._turns.note_fit(length(call.argument(0, "X")))
        if is_search(call.receiver):
            return self._flow.fitting(call, partial(self.on_cross_validation, call))
        return self._flow.fitting(call, partial(self.trace.models.fitting, call, call.run))

    def on_prediction(self, call: OwnerCall) -> Any:
        """Note what a model predicts."""
        self._turns.note_prediction(length(call.argument(0, "X")), self._clock, self.statement)
        if call.function.__name__ == "score":
            self.trace.models.note_prediction(call, self.statement, length(call.argument(0, "X")))
            self._flow.note_scoring(call)
            return call.run()
        result = self._flow.using(call)
        self.trace.models.note_prediction(call, self.statement, length(result), result)
        return result

    def on_forward(self, call: OwnerCall, output: Any) -> None:
        """Note what a network gets and returns."""
        latest = self.passes.latest
        self._flow.note_forward(call, output, None if latest is None else latest.sampling)

    def on_training_labels(self, labels: Any) -> None:
        """Note what a network is to learn."""
        self._flow.note_training_labels(labels)

    def on_backward(self) -> None:
        """Note that it learns."""
        self._flow.note_backward()

    def _on_save(self, call: OwnerCall) -> Any:
        self.trace.models.note_save(call, self.statement)
        return call.run()

    def on_cross_validation(self, call: OwnerCall) -> Any:
        """Note the folds and the scores of a cross-validation."""
        validation = CrossValidation.of(call)
        if validation.y is None:
            return call.run()
        models = self.trace.models
        splitter = validation.splitter()
        arrays = [validation.X, validation.y]
        division = self._divide("validation", type(splitter).__name__, arrays, splitter, validation.groups)
        run = partial(self.unheard, validation.run_with, call, splitter, division.pairs, partial(self.deal, division))
        result = models.fitting(call, run) if is_search(call.receiver) else run()
        state = models.state_after_validation(validation.estimator, validation.X, call)
        state.model.fitted_on = describe_input(validation.X, validation.y, validation.params)
        if call.function.__name__ == "cross_val_predict":
            models.note_out_of_fold(state, call, self.statement, result)
            self._flow.note_out_of_fold(call, validation.estimator, validation.X, result)
            return result
        model = ScoredModel(state, True)
        for metric, values, repeat in validation.scores(call, result):
            score = SeenScore(metric, self._now(), tuple(self.calls), self.route(), model, 0, _framework())
            score.validation = division
            score.fold_values = values
            score.repeat = repeat
            self.trace.scores.append(score)
        return result

    def on_metric(self, call: MetricCall) -> None:
        """Note a score."""
        scores = self.trace.scores
        sites = tuple(self.calls)
        if not self._has_room_at(sites, MAX_SCORES_AT_SITE):
            at_site = [score for score in scores if score.sites == sites]
            if len(at_site) >= MAX_SCORES_AT_SITE:  # unless some were retracted
                scores.remove(at_site[0])
        if self.loop_items:
            self.trace.scoring_loops.add(self.statement)
        models = self.trace.models
        model = models.behind(call.arguments, sites)
        predicted_rows = models.last_rows
        if (rows := self.rows_behind) is not None:
            self._flow.note_joined(rows)
            predicted_rows = len(rows.output)
            if rows.call.is_network:  # and not a baseline that has predicted before it
                model = None
        scores.append(SeenScore(call, self._now(), sites, self.route(), model, predicted_rows, _framework()))

    def on_retraction(self, call: MetricCall) -> None:
        """Forget a score."""
        self.trace.scores[:] = [score for score in self.trace.scores if score.call.arguments is not call.arguments]

    def on_lost_score(self, kind: LostScore, site: RawSite) -> None:
        """Note a place that gives no score."""
        self.trace.lost_scores[kind] = self.statement, CallSite(*site)

    def on_root(self, value: Any) -> None:
        """Let an error whose root the file takes, also in a later cell, be that root."""
        if not isinstance(value, float | np.floating | np.ndarray) or np.size(value) > MAX_SCORES_AT_SITE:
            return
        for score in self.trace.scores[-MAX_SCORES_AT_SITE:]:
            call = score.call
            if "squared" not in call.metric or call.own or call.units != Units():
                continue
            tolerance = 1e-6 if call.source in ("loss", "evaluate") else 1e-12  # networks compute in float32
            if np.ndim(value) == 0 and np.isclose(value, call.value, rtol=tolerance, atol=0):
                score.call = call._replace(units=Units(is_root=True), text=f"sqrt({call.text})")
            elif score.fold_values is not None and np.array_equal(value, score.fold_values):
                sign = "-" if call.is_negated else ""
                text = f"sqrt({sign}{score.sites[-1].text}).mean()"
                score.call = call._replace(units=Units(is_root=True), text=text, value=np.sqrt(value).mean() ** 2)


def _noting(pairs: Iterable[Pair], taken: list[Pair]) -> Iterator[Pair]:
    for pair in pairs:
        taken.append((np.array(pair[0]), np.array(pair[1])))
        yield pair


def _nearby(rows: int) -> list[Any]:
    variables = reversed(user_variables().values())
    tables = {id(value): value for value in variables if is_table(value) and length(value) == rows}
    return list(map(keep, tables.values()))


def _framework() -> str:
    packages = {package_of(frame.f_globals.get("__name__") or "") for frame in frames_above()}
    return min(packages & SEARCH_FRAMEWORKS, default="")
