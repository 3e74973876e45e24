"""The list of the built-in agents. The defaults, the command, the demo and the screens all read it.

A new one is a subclass of `BuiltInExperiments` in a file or folder of this package, and an entry in `BUILT_IN_AGENTS`.
It joins every search, unless it sets `is_default = False`. `tuner` has helpers that find and edit estimators in code.
"""

from __future__ import annotations

from hexdag_lab.agents import Agent
from hexdag_lab.core.studies.file_plan import FilePlan

from .base import BuiltInExperiments
from .feature_finder.agent import FeatureFinding
from .prompt_writer.agent import PromptWriting
from .tuner.agent import Tuning

BUILT_IN_AGENTS: list[type[BuiltInExperiments]] = [
    FeatureFinding,
    Tuning,
    PromptWriting,
]


def built_in_names(plan: FilePlan | None = None) -> list[str]:
    """Return the names of the built-in agents; with a plan, of those that can work on its file."""
    return [kind.name for kind in BUILT_IN_AGENTS if not kind().why_unfit(plan)]


def built_in_agent(name: str) -> Agent:
    """Return a new agent for one of `built_in_names`."""
    kinds = {kind.name: kind for kind in BUILT_IN_AGENTS}
    return kinds[name]().as_agent()


def default_agents(seed: int = 0) -> list[Agent]:
    """Return who experiments on a file with a table and a model, if its owner names nobody."""
    return [kind(seed).as_agent() for kind in _default_kinds(for_prompts=False)]


def prompt_agents() -> list[Agent]:
    """Return the same for a file that scores a language model."""
    return [kind().as_agent() for kind in _default_kinds(for_prompts=True)]


def default_titles() -> list[str]:
    """Return what a sentence calls each of the `default_agents`."""
    return [kind.title for kind in _default_kinds(for_prompts=False)]


def _default_kinds(*, for_prompts: bool) -> list[type[BuiltInExperiments]]:
    return [kind for kind in BUILT_IN_AGENTS if kind.is_default and kind.is_for_prompts == for_prompts]
