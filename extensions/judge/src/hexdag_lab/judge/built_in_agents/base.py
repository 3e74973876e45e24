"""`BuiltInExperiments`: all that the rest of the package may know about a built-in agent."""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple

from hexdag_lab.agents import Agent
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.regions import RegionTexts
from hexdag_lab.core.machine.studies.evolve_studies import study_of
from hexdag_lab.core.machine.studies.pacing import allowed_seconds
from hexdag_lab.core.runs.model_calls import ModelRoute
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.runtime.artifacts.shipping import Shipping

from .step_writer import KeptStep
from .study import Study


class TimeBudget(NamedTuple):
    """The seconds that are `left` for the search, and those that a candidate is `allowed` before it is stopped."""

    left: float
    allowed: float


def time_budget(study: Study) -> TimeBudget:
    """Return the time for a candidate that is submitted now. The time for the verdict is already taken off."""
    state = study_of(study.feed.state)
    now = time.time()
    return TimeBudget(state.seconds_left(now), allowed_seconds(state, now))


@dataclass(frozen=True)
class BuiltInExperiments(ABC):
    """The `experiment` function of an agent that needs no key of its own.

    It is stored with the run, and another process may call it next. So it keeps nothing between its turns.
    The command imports every such class, so slow libraries are imported where they are used.

    Attributes:
        name: The agent's name in a study, and after `--with`.
        title: What a sentence calls it, such as "the tuner".
        is_default: Whether it works if the owner names no agents.
        is_for_prompts: Whether it works on files that score a language model, and on no other files.
        goes_second: Whether it lets the others submit first, because it builds on their best.
        works_one_at_a_time: Whether it waits for each result, so that the others can have the further workers.
        no_foreign_code: It sends only code of its own making. So it needs no sandbox, must beat the user's model by
            more than luck, and cannot read a request for changes. The core learns this from the agent's seat.
        seed: For its random choices, if it makes any.
    """

    name: ClassVar[str]
    title: ClassVar[str]
    is_default: ClassVar[bool] = True
    is_for_prompts: ClassVar[bool] = False
    goes_second: ClassVar[bool] = False
    works_one_at_a_time: ClassVar[bool] = False
    no_foreign_code: ClassVar[bool] = True

    seed: int = 0

    @abstractmethod
    def __call__(self, study: Study) -> dict[str, Any] | None:
        """Return the arguments of `Study.submit` for its next experiment, with a `summary`; None without an idea."""

    def why_unfit(self, plan: FilePlan | None) -> str:
        """Say why it cannot work on the file of a plan; "" if it can."""
        if plan is None or self.is_for_prompts == (plan.prompt is not None):
            return ""
        if self.is_for_prompts:
            return f"{self.title} needs a prompt, and {plan.file} scores no language model"
        return f"{self.title} changes code, and in {plan.file} only the prompt may change"

    def route(self, routes: Sequence[ModelRoute]) -> ModelRoute | None:
        """Return the model that it asks, given those that the user's code calls; None if it asks none."""
        return None

    def warnings(self, dag: Dag, terms: StudyTerms, shipping: Shipping) -> Iterator[str]:
        """Yield what the owner should know about its work, before a study opens."""
        return iter(())

    def warnings_for_file(self, plan: FilePlan, cells: Mapping[int, str]) -> Iterator[str]:
        """Yield those of its `warnings` that are known as soon as a file has its plan."""
        return iter(())

    def write_again(self, step: KeptStep, regions: RegionTexts) -> RegionTexts | None:
        """Return `regions` with the change of a step, for a smaller proposal; None if it cannot write that."""
        return None

    def as_agent(self) -> Agent:
        """Return the agent that has this function."""
        return Agent(self.name, role="executor", experiment=self)
