"""`Rehearsal`: a quick run of the user's whole file on one fold, to see which statements a change breaks."""

from __future__ import annotations

import ast
from collections.abc import Collection
from contextlib import suppress
from typing import Any

import numpy as np

from hexdag_lab.core.dag.code.slicing import bound_by, read_by
from hexdag_lab.judge.plain_files.rows.labels import length, take
from hexdag_lab.judge.plain_files.running.replay.program import SideStatement
from hexdag_lab.judge.plain_files.running.replay.replay import ProgramReplay, RunEnded
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall
from hexdag_lab.judge.plain_files.running.tracing.watching import MetricCall
from hexdag_lab.judge.plain_files.source.cells import CellStatement

MAX_FITTED_ROWS = 300


class Rehearsal(ProgramReplay):
    """Fits each model on a few rows, and goes on after the score and after any failure."""

    def failing_statements(self, changed: Collection[str]) -> set[str]:
        """Run the file, and return the `ast.dump` of each statement that fails.

        `changed` are the variables that the change may affect."""
        self._failing: set[str] = set()
        self.run()
        with self.following():
            for statement in self.code.statements[self.code.end :]:
                if self._needs_to_run(statement.node, changed):
                    with suppress(RunEnded):
                        self.execute(statement, None)
        self.release()
        return self._failing

    def _needs_to_run(self, node: ast.stmt, changed: Collection[str]) -> bool:
        """Whether a statement below the score sets a variable or reads a changed one. Plots are slow to run."""
        if ast.dump(node) in self.program.omitted:
            return False
        return bool(bound_by(node)) or not read_by([node]).isdisjoint(changed)

    def statements_to_run(self, indexes: list[int]) -> set[int]:
        """Return all statements."""
        return set(indexes)

    def on_failure(self, statement: CellStatement, error: BaseException, side: SideStatement | None) -> None:
        """Note a failure."""
        self._failing.add(ast.dump(statement.node))

    def on_metric(self, call: MetricCall) -> None:
        """Go on, since a loop may have further models."""

    def fit_model(self, call: OwnerCall) -> Any:
        """Fit on a sample, or on all rows if that is too small for the model."""
        rows = length(call.argument(0, "X"))
        if rows > MAX_FITTED_ROWS and len(call.args) == 2 and not call.keywords:
            sample = np.linspace(0, rows - 1, MAX_FITTED_ROWS).astype(int)
            with suppress(ValueError, TypeError):
                fitted = call._replace(args=tuple(take(argument, sample) for argument in call.args)).run()
                self.fitted.append(call.receiver)
                return fitted
        return super().fit_model(call)
