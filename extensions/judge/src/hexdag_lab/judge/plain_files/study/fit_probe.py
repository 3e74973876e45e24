"""`FitProbe`: runs other versions of the user's code on one fold, for the feature finder's search."""

from __future__ import annotations

import ast
from collections.abc import Sequence

import numpy as np
import pandas as pd

from hexdag_lab.core.dag.code.slicing import bound_by
from hexdag_lab.judge.built_in_agents.feature_finder.pipeline import FitInput
from hexdag_lab.judge.built_in_agents.feature_finder.reading import Regions
from hexdag_lab.judge.plain_files.rows.labels import Array
from hexdag_lab.judge.plain_files.running.replay.inputs import ProgramInput
from hexdag_lab.judge.plain_files.running.replay.partial_runs import InputProbe
from hexdag_lab.judge.plain_files.running.replay.program import DealtFit, EditedProgram
from hexdag_lab.judge.plain_files.running.replay.replay import ProgramReplay
from hexdag_lab.judge.plain_files.running.tracing.models import wrapped_by

from .rehearsal import Rehearsal


class FitProbe:
    """The `OwnerPipeline` of an experiment."""

    def __init__(self, given: ProgramInput, regions: Regions, fit: DealtFit, root: str) -> None:
        self._given = given
        self._fit = fit
        self._root = root
        code = self._edit(regions)
        nodes = [statement.node for statement in code.statements]
        self.regions = regions
        self.statements: Sequence[ast.stmt] = nodes[: code.end]
        self.later: Sequence[ast.stmt] = nodes[code.end :]
        self.rows = fit.deal.rows
        self.is_ordered = given.table.is_ordered

    def _edit(self, regions: Regions) -> EditedProgram:
        cells = {key: text for key, text in regions.items() if isinstance(key, int)}
        files = {key: text for key, text in regions.items() if isinstance(key, str)}
        return self._given.program.edit(cells, files)

    def run_to_fit(self, regions: Regions) -> FitInput | None:
        """Run other code until the model is fitted; None if it fails, or has no such call."""
        given = self._given
        if given.table.fit_number is None:
            return None
        try:
            probe = InputProbe(given.program, self._edit(regions), given.starts[0], self._fit, self._root)
            probe.fit_number = given.table.fit_number
            probe.run()
        except Exception:  # the user's code does not take the change
            return None
        if probe.call is None or probe.call.argument(1, "y") is None:
            return None
        estimator = probe.call.receiver
        while (inner := wrapped_by(estimator)) is not None:
            estimator = inner
        rows = probe.call.argument(0, "X")
        labels = probe.call.argument(1, "y")
        index = next((part.index for part in (labels, rows) if isinstance(part, pd.Series | pd.DataFrame)), None)
        return FitInput(rows, probe.features, np.asarray(labels), estimator, self._groups(len(labels)), index)

    def _groups(self, count: int) -> Array:
        table = self._given.table
        if table.groups is None:
            return np.arange(count)
        places = pd.Index(table.train).get_indexer(self._fit.deal.train)
        # A sliding window has other training rows in each fold, but in the same order of time.
        dealt = table.groups if table.is_ordered and (places < 0).any() else table.groups[places]
        # If the file leaves out some training rows, the others are still near their places.
        return np.asarray(dealt[np.arange(count) * len(dealt) // count])

    def reaches_score(self, regions: Regions) -> bool:
        """Return whether other code fits and predicts without an error."""
        given = self._given
        try:
            ProgramReplay(given.program, self._edit(regions), given.starts[0], self._fit, self._root).predict()
        except Exception:  # the user's code does not take the change
            return False
        return True

    def keeps_working(self, regions: Regions) -> bool:
        """Return whether every statement of the user's file that works today also does with other code."""
        try:
            code = self._edit(regions)
            changed = _bound_from_first_change(self.statements, [part.node for part in code.statements[: code.end]])
            failing = self._rehearse(code, changed)
            return not failing or failing <= self._rehearse(self._edit(self.regions), changed)
        except Exception:  # the user's code does not take the change
            return False

    def _rehearse(self, code: EditedProgram, changed: set[str]) -> set[str]:
        given = self._given
        return Rehearsal(given.program, code, given.starts[0], self._fit, self._root).failing_statements(changed)


def _bound_from_first_change(old: Sequence[ast.stmt], new: Sequence[ast.stmt]) -> set[str]:
    """Return the variables that may differ after an edit. If only a module has changed, all may."""
    pairs = enumerate(zip(old, new, strict=False))
    first = next((index for index, (before, after) in pairs if ast.dump(before) != ast.dump(after)), 0)
    return {name for node in new[first:] for name in bound_by(node)}
