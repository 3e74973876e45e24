"""`FileExperiment`: what changed code does in the process of an attempt. Only plain data comes out of it."""

from __future__ import annotations

import io
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext, redirect_stderr, redirect_stdout, suppress
from functools import cache, partial
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.code.slicing import read_by
from hexdag_lab.core.dag.regions import RegionKey
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.core.runs.early_stop import FirstFoldRule
from hexdag_lab.judge.file_changes.experiments.looks import FOLD_IS_HIDDEN, split_look
from hexdag_lab.judge.plain_files.probes.false_labels import other_level
from hexdag_lab.judge.plain_files.probes.probed_change import agree
from hexdag_lab.judge.plain_files.rows.labels import Array, length, take
from hexdag_lab.judge.plain_files.rows.tables import as_frame, member_at, tables_in
from hexdag_lab.judge.plain_files.running.confinement.private_files import private_files
from hexdag_lab.judge.plain_files.running.execution.namespace import reached
from hexdag_lab.judge.plain_files.running.execution.running import Names, evaluate
from hexdag_lab.judge.plain_files.running.replay.inputs import FitsInput, ProgramInput
from hexdag_lab.judge.plain_files.running.replay.partial_runs import ColumnProbe, Inspection
from hexdag_lab.judge.plain_files.running.replay.program import VERSION, DealtFit, EditedProgram, FileProgram, Start
from hexdag_lab.judge.plain_files.running.replay.replay import Predicted, ProgramReplay, prepare_process
from hexdag_lab.judge.plain_files.running.replay.scheduling import check_code, latest_start
from hexdag_lab.judge.plain_files.running.replay.whole_run import WholeRun
from hexdag_lab.judge.plain_files.source.cells import CellStatement, cell_statements

from .first_fold import is_reproduced, limit_first_fold, reference_predictions, stop_if_hopeless
from .fit_probe import FitProbe
from .other_evaluation import find_other_evaluation
from .tidied import tidy_program

PROBING_SECONDS = 60.0
Result = dict[str, Any]


class FileExperiment:
    """The user's program with some other cells and modules. Raises `SchemaError` if they change what must stay.

    Args:
        seed: For the generators that the file has not seeded; None to go on as in the first run.
        tidying: What is done to those cells and to others before they run.
    """

    def __init__(
        self,
        given: ProgramInput,
        texts: Mapping[int, str],
        files: Mapping[str, str],
        seed: int | None,
        tidying: Tidying | None = None,
    ) -> None:
        if given.version > VERSION:
            raise SchemaError("a later release of hexdag-lab has opened this study; upgrade it on this machine")
        self._given = given
        self._program = given.program
        self._dumps: dict[str, str] = {}
        self._untidied: EditedProgram | None = None
        if tidying is not None and tidying.edits:
            self._untidied = given.program.edit(texts, files)
            self._program, texts, files, self._dumps = tidy_program(given.program, texts, files, tidying)
        self._keeps_user_model = tidying is not None and tidying.keeps_user_model
        self._seed = seed
        self._root = prepare_process(given.program.packages, given.program.directory)
        code = self._program.edit(texts, files)
        check_code(self._program, code)
        self._latest = latest_start(self._program, given.starts, code)
        self._code = code
        self._regions: dict[RegionKey, str] = dict([*texts.items(), *files.items()])
        self._loaded: set[str] = set()

    def _predict(self, start: Start, fit: DealtFit, number: int = 0) -> Predicted:
        """Run the changed code for one fit and return its predictions. Raise if it has changed the user's metric."""
        seed = None if self._seed is None else self._seed + number
        replay = ProgramReplay(self._program, self._code, start, fit, self._root, seed)
        predicted = replay.predict()
        self._loaded |= replay.loaded
        if predicted.own_value is not None:
            frozen = self._given.scorer.load()(predicted.labels, predicted.predictions)
            if not np.isclose(predicted.own_value, frozen, equal_nan=True):
                raise SchemaError(f"{self._given.scorer.name} is the metric, and may not change; keep what it uses")
        return predicted

    def predict(self, rows: FitsInput, first: int = 0, rule: FirstFoldRule | None = None) -> Result:
        """Return the predictions of each fit. `first` is the number of the first one among all folds."""
        began = time.perf_counter()
        with silence() if first else nullcontext(), limit_first_fold(rows, rule):
            predictions = [self._predict(self._latest, rows.fits[0], first).predictions]
        if rule is not None and len(rows.fits) > 1:
            earlier = reference_predictions(rule, rows)
            if rule.kind == "race":
                stop_if_hopeless(self._given, rows, rule, predictions[0], time.perf_counter() - began)
            elif is_reproduced(earlier[0], predictions[0]):  # then the other folds would come out the same too
                return {"predictions": [*predictions, *earlier[1:]]}
        with silence():
            for number, fit in enumerate(rows.fits[1:], first + 1):
                predictions.append(self._predict(self._latest, fit, number).predictions)
        return {"predictions": predictions}

    def predict_again(self, rows: FitsInput) -> Result:
        """Return the predictions from the earliest start, the sources that were opened, and the newly used columns."""
        start = self._given.starts[0]
        with silence():
            fits = [self._predict(start, fit) for fit in rows.fits]
            new_columns = self._new_columns(start, rows.fits[0], fits[0].fit_number)
            reordered = self._predict_reordered(start, rows, fits[0].predictions)
            at_other_level = self._predict_at_other_level(start, rows.fits[0])
        return {
            "predictions": [fit.predictions for fit in fits],
            "loaded": sorted(self._loaded),
            "new": new_columns,
            **reordered,
            **at_other_level,
        }

    def _predict_at_other_level(self, start: Start, fit: DealtFit) -> Result:
        """Return what the change predicts if the split gives test labels with another mean, or that this fails."""
        if not fit.deal.cuts or self._given.table.is_ordered:  # there, the hidden labels have another mean anyway
            return {}
        label_sources = other_level(fit.labels, np.random.Generator(np.random.PCG64()))
        fit = fit._replace(labels=fit.labels[label_sources], in_table=fit.labels)
        try:
            changed = self._predict(start, fit).predictions
        except Exception:  # the code fails, or those labels do not reach its metric
            return {"lacks_other_level": True}
        return {"at_other_level": [changed]}

    def _predict_reordered(self, start: Start, rows: FitsInput, in_place: Array) -> Result:
        """Return what the original and the changed code predict if the test rows change places; nothing if the same."""
        if rows.order is None:
            return {"lacks_other_order": not self._given.table.is_ordered}
        fit = rows.fits[0]._replace(order=rows.order, labels=rows.fits[0].labels[rows.order])
        back = rows.order.argsort()
        with suppress(Exception):  # the user's code sorts the rows, or they come from several files
            changed = self._predict(start, fit).predictions[back]
            if agree(in_place, [changed]):
                return {}
            unchanged = self._given.program
            of_base = ProgramReplay(unchanged, unchanged.edit({}, {}), start, fit, self._root).predict()
            return {"reordered": [of_base.predictions[back], changed]}
        return {"lacks_other_order": True}

    def _new_columns(self, start: Start, fit: DealtFit, fit_number: int | None) -> list[str]:
        """Return the unused or hidden columns that reach the model in the changed code."""
        columns = [*self._given.table.unused, *self._given.table.hidden]
        if not columns:
            return []
        probe = ColumnProbe(self._program, self._code, start, fit, self._root, fit_number)
        probe.unshuffled.release()
        unused = set(probe.unused_among(columns, time.monotonic() + PROBING_SECONDS))
        return [name for name in columns if name not in unused]

    def run_whole(self, rows: FitsInput) -> Result:
        """Return what the file predicts when it runs as the user will run it, and which of its other cells break."""
        [fit] = rows.fits
        start = rows.start or self._given.starts[0]
        run_unchanged = cache(partial(self._run_unchanged, start, rows))
        with silence():
            # The file's own cross-validation shows no predictions of the holdout.
            predicted = self._predict(start, fit) if fit.deal.first_test_rows is not None else None
            run = self._run_all(self._program, self._code, start, rows)
            predicted = predicted or run.predicted
            has_own_failure = not all(failure.is_of_sandbox for failure in run.failures)
            if has_own_failure and (unchanged := run_unchanged()) is not None:
                run.excuse(unchanged, self._dumps)
            other_evaluation = find_other_evaluation(run, run_unchanged, self._given.scorer)
            is_broken_by_tidying = self._is_broken_by_tidying(run, start, rows)
        if predicted is None or run.dealt_at is None:
            blocker = "When the changed file runs as it is, its split gives other rows or labels. Leave both alone."
            return {"predictions": [], "blocker": blocker}
        loaded = sorted(self._loaded | run.loaded)
        is_saved = any(saved.is_scored for saved in self._program.saved_models)
        # An original model that stays keeps its settings. A requirement holds for the new one too.
        dropped = [argument for argument in run.dropped if argument.is_requirement or not self._keeps_user_model]
        return {
            "predictions": [predicted.predictions],
            "loaded": loaded,
            "failures": run.failures_as_data(),
            "why_not_saved": run.why_not_saved if is_saved else None,
            "changed_inputs": run.changed_inputs if is_saved else "",
            "dropped": [list(argument) for argument in dropped],
            "is_broken_by_tidying": is_broken_by_tidying,
            "other_evaluation": other_evaluation,
            "has_other_draws": run.has_other_draws,
        }

    def _run_unchanged(self, start: Start, rows: FitsInput) -> WholeRun | None:
        user_code = self._given.program
        with suppress(Exception):  # it does not run twice in one folder
            return self._run_all(user_code, user_code.edit({}, {}), start, rows)
        return None

    def _is_broken_by_tidying(self, tidied: WholeRun, start: Start, rows: FitsInput) -> bool:
        """Return whether less fails without the tidying. A cell that needs the old model fails either way."""
        has_own_failure = any(not failure.is_of_sandbox for failure in tidied.failures)
        if self._untidied is None or not (has_own_failure or tidied.why_not_saved):
            return False
        with suppress(Exception):  # the user's code does not run twice in one folder
            untidied = self._run_all(self._given.program, self._untidied, start, rows)
            return _count_faults(untidied) < _count_faults(tidied)
        return False

    def _run_all(self, program: FileProgram, code: EditedProgram, start: Start, rows: FitsInput) -> WholeRun:
        run = WholeRun(program, code, start, rows.fits[0], self._root, self._seed)
        later_files = {twin: data for path, data in rows.files.items() for twin in (path, self._root + path)}
        with redirect_stdout(run.printed):
            run.run()
            private_files().add(later_files)
            run.run_later_cells()
        run.release()
        return run

    def inspect(self, rows: FitsInput, text: str) -> Any:
        """Run a cell where the model's code begins, on the first fold, and return the value of its last line."""
        is_owners, text = split_look(text)
        statements = cell_statements("inspect", 1, text)
        unhidden = rows.unhidden if is_owners else None
        fit = unhidden or rows.fits[0]
        inspection = Inspection(self._program, self._code, self._given.starts[0], fit, self._root)
        with silence():
            names = inspection.variables()
        if unhidden is None:
            print(FOLD_IS_HIDDEN)
        elif whole := self._with_test_rows(statements, names):
            print(f"Note: the labels of your test rows are hidden, so they are not the true ones in {listed(whole)}.")
        if self._given.table.key is not None and "table" in text:
            names.setdefault("table", self.training_table())
        names["_pipeline"] = FitProbe(self._given, self._regions, rows.fits[0], self._root)  # for the feature finder
        value = None
        for statement in statements:
            value = evaluate(statement, names)
        return value

    def _with_test_rows(self, statements: list[CellStatement], names: Names) -> list[str]:
        """Return the variables that a cell reads, and that have more than the training rows."""
        read = reached(read_by(statement.node for statement in statements), names)
        most = len(self._given.table.train)
        return [name for name in sorted(read) if any(length(table) > most for _, table in tables_in(names[name]))]

    def training_table(self) -> pd.DataFrame:
        """Return the training rows of the table, without the hidden columns."""
        view = self._given.table
        start = self._given.starts[0]
        parts = []
        for path, rows in start.rows.items():
            training = np.flatnonzero(np.isin(rows, view.train))
            if len(training) and (path[0] == view.key or len(training) == len(view.train)):
                part = take(member_at(start.reads[path[0]].value.load(), path[1:]), training)
                frame = as_frame(part)
                if frame is None and np.ndim(part) in (1, 2):
                    frame = pd.DataFrame(part, columns=["label"] if np.ndim(part) == 1 else None)
                if frame is not None:
                    parts.append((frame, rows[training]))
        table, order = parts[0]
        for frame, rows in parts[1:]:
            new = frame.iloc[pd.Index(rows).get_indexer(order)].drop(columns=table.columns, errors="ignore")
            table = pd.concat([table, new.set_axis(table.index)], axis=1)
        return table.drop(columns=[name for name in table.columns if str(name) in view.hidden])


def _count_faults(run: WholeRun) -> int:
    return len(run.failures) + bool(run.why_not_saved)


@contextmanager
def silence() -> Iterator[None]:
    """Drop what the user's code prints in this block."""
    with redirect_stdout(io.StringIO()), redirect_stderr(io.StringIO()):
        yield
