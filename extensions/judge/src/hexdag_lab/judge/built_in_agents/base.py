"""`BuiltInExperiments`: the base class of the built-in agents, and all that the rest of the judge may know of one."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import ClassVar

from hexdag_lab.agents import Agent
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.regions import RegionTexts
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.lab.study.built_in_function import BuiltInFunction
from hexdag_lab.runtime.artifacts.shipping import Shipping

from .kept_step import KeptStep


@dataclass(frozen=True)
class BuiltInExperiments(BuiltInFunction):
    """The `experiment` function of an agent that needs no key of its own.

    It is stored with the run, and another process may call it next. So it keeps nothing between its turns.
    The command imports every such class, so slow libraries are imported where they are used.

    Attributes:
        name: The agent's name in a study, and after `--with`.
        title: What a sentence calls it, such as "the tuner".
        is_default: Whether it works if the owner names no agents.
        is_for_prompts: Whether it works on files that score a language model, and on no other files.
        seed: For its random choices, if it makes any.
    """

    name: ClassVar[str]
    title: ClassVar[str]
    is_default: ClassVar[bool] = True
    is_for_prompts: ClassVar[bool] = False

    seed: int = 0

    def why_unfit(self, plan: FilePlan | None) -> str:
        """Say why it cannot work on the file of a plan; "" if it can."""
        if plan is None or self.is_for_prompts == (plan.prompt is not None):
            return ""
        if self.is_for_prompts:
            return f"{self.title} needs a prompt, and {plan.file} scores no language model"
        return f"{self.title} changes code, and in {plan.file} only the prompt may change"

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
