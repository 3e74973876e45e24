"""`KeptStep`: what a built-in agent is told when a smaller proposal asks it to write one of its steps again."""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.dag.regions import RegionTexts
from hexdag_lab.core.runs.change_summary import ChangeSummary
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.lab.study.experiment import Experiment


class KeptStep(NamedTuple):
    """An experiment that stays in a proposal, although parts of it or steps before it are left out.

    Attributes:
        summary: What remains of its change.
        plan: The plan of the file.
        user_code: The code of the baseline.
        before: The code that the experiment was made from.
        after: The code of the experiment.
        search: The last look of its author before it; None if there was none.
    """

    summary: ChangeSummary
    plan: FilePlan
    user_code: RegionTexts
    before: RegionTexts
    after: RegionTexts
    search: Experiment | None
