"""Runs that end before the model is fitted: to see what reaches it, which columns matter, and for `inspect`."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from typing import Any

from hexdag_lab.judge.plain_files.rows.tables import digest_tables
from hexdag_lab.judge.plain_files.running.execution.running import Names
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall, user_variables
from hexdag_lab.judge.plain_files.running.tracing.models import wrapped_by
from hexdag_lab.judge.plain_files.source.cells import CellStatement

from .program import DealtFit, EditedProgram, FileProgram, SideStatement, Start
from .replay import ProgramReplay


class InputProbe(ProgramReplay):
    """Ends at the model's `fit`.

    Attributes:
        call: That call.
        features: What the last step of the pipeline would get.
    """

    fit_number: int | None = None
    call: OwnerCall | None = None
    features: Any = None

    def fit_model(self, call: OwnerCall) -> Any:
        """End the run, if this is the scored model."""
        if len(self.fitted) != self.fit_number:
            return super().fit_model(call)
        self.call = call
        self.features = self.unheard(_transform, call.receiver, call.argument(0, "X"), call.argument(1, "y"))
        return self.end()

    def digest(self) -> str:
        """Run, and return a hash of what the model gets; of its predictions, if it has no `fit`."""
        self.run()
        if self.call is None:
            return digest_tables(self.predicted.predictions) if self.predicted else ""
        return digest_tables(self.features, self.call.args[1:], self.call.keywords)

    def release(self) -> None:
        """Free the run's memory, including what the model gets."""
        super().release()
        self.call = None
        self.features = None


def _transform(estimator: Any, features: Any, labels: Any) -> Any:
    """Return the features as the final estimator gets them, after fitting copies of its pipeline's steps."""
    from sklearn.base import clone

    while estimator is not None:
        if hasattr(type(estimator), "named_steps"):
            for _, step in estimator.steps[:-1]:
                if hasattr(step, "fit_transform"):
                    features = clone(step, safe=False).fit_transform(features, labels)
        estimator = wrapped_by(estimator)
    return features


class ColumnProbe:
    """Finds the columns that reach a model: a column does if shuffling it changes what the model gets."""

    def __init__(
        self, program: FileProgram, code: EditedProgram, start: Start, fit: DealtFit, root: str, fit_number: int | None
    ) -> None:
        def probe(columns: Sequence[str]) -> InputProbe:
            replay = InputProbe(program, code, start, fit._replace(shuffled=frozenset(columns)), root)
            replay.fit_number = fit_number
            return replay

        self._probe: Callable[[Sequence[str]], InputProbe] = probe
        self.unshuffled = probe(())
        self.digest = self.unshuffled.digest()

    def unused_among(self, columns: Sequence[str], deadline: float = float("inf")) -> list[str]:
        """Return the columns that surely do not matter. Halving finds a few among thousands."""
        if not columns or time.monotonic() > deadline:
            return []
        if not self._matter(columns):
            return list(columns)
        if len(columns) == 1:
            return []
        half = len(columns) // 2
        return self.unused_among(columns[:half], deadline) + self.unused_among(columns[half:], deadline)

    def _matter(self, columns: Sequence[str]) -> bool:
        """Whether shuffling these columns changes what the model gets, or breaks the code."""
        probe = self._probe(columns)
        try:
            return probe.digest() != self.digest
        except Exception:  # the code cannot do without their order
            return True
        finally:
            probe.release()


class Inspection(ProgramReplay):
    """Ends where the model's code begins, or at the first `fit` after a split in a function or loop."""

    _local_names: Names | None = None

    def variables(self) -> Names:
        """Run, and return what the code has there."""
        self.run()
        self.names.update(self._local_names or {})
        return self.names

    def execute(self, statement: CellStatement, side: SideStatement | None) -> None:
        """End at the model's first statement."""
        if self.index >= self.code.model and self.dealt_at is not None:
            self.end()
        super().execute(statement, side)

    def fit_model(self, call: OwnerCall) -> Any:
        """End at a fit on the dealt rows."""
        if self.dealt_at is None or self.index < self.code.model:
            return super().fit_model(call)
        dealt = {"X_train": call.argument(0, "X"), "y_train": call.argument(1, "y")}
        self._local_names = dealt | {name: value for (_, name), value in user_variables().items()}
        return self.end()
