"""The list of the built-in agents. The defaults, the command, the demo and the screens all read it.

A new one is a subclass of `BuiltInExperiments` in a file or folder of this package, and an entry in `BUILT_IN_AGENTS`.
It joins every search, unless it sets `is_default = False`. `tuner` has helpers that find and edit estimators in code.
"""

from __future__ import annotations

from ..agents import Agent
from ..lab.study.built_in import BuiltInExperiments
from .feature_finder.agent import FeatureFinding
from .tuner.agent import Tuning

BUILT_IN_AGENTS: list[type[BuiltInExperiments]] = [
    FeatureFinding,
    Tuning,
]


def built_in_names() -> list[str]:
    """Return the names of the built-in agents."""
    return [kind.name for kind in BUILT_IN_AGENTS]


def built_in_agent(name: str) -> Agent:
    """Return a new agent for one of `built_in_names`."""
    kinds = {kind.name: kind for kind in BUILT_IN_AGENTS}
    return kinds[name]().as_agent()


def default_agents(seed: int = 0) -> list[Agent]:
    """Return who experiments on a file if its owner names nobody."""
    return [kind(seed).as_agent() for kind in BUILT_IN_AGENTS if kind.is_default]


def default_titles() -> list[str]:
    """Return what a sentence calls each of the `default_agents`."""
    return [kind.title for kind in BUILT_IN_AGENTS if kind.is_default]
