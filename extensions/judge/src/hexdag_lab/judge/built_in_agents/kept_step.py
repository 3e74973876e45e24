"""How a smaller proposal asks the built-in agents to write one of its steps again."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple, Protocol

from hexdag_lab.core.dag.regions import RegionTexts
from hexdag_lab.core.runs.change_summary import ChangeSummary
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.support.judge_registry import load_part

from .experiment import Experiment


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


class StepWriter(Protocol):
    """The part of `BuiltInExperiments` that a smaller proposal uses."""

    def write_again(self, step: KeptStep, regions: RegionTexts) -> RegionTexts | None:
        """Return `regions` with the change of a step; None if it is not of this agent's kind, or no longer fits."""


def write_again(step: KeptStep, regions: RegionTexts) -> RegionTexts | None:
    """Return `regions` with the change of a step, from the first built-in agent that can write it; else None."""
    kinds: Sequence[type[StepWriter]] = load_part("built_in_agents")
    for kind in kinds:
        if (written := kind().write_again(step, regions)) is not None:
            return written
    return None
