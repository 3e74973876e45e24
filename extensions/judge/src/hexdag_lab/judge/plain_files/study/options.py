"""`StudyOptions`: what the owner of a file has said about its study. `FileRequest` has the same about the file."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import dataclass
from math import ceil, inf
from numbers import Real

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.terms import NIGHT, experiment_limit
from hexdag_lab.judge.built_in_agents.listing import built_in_agent, built_in_names, default_agents, prompt_agents
from hexdag_lab.judge.file_changes.experiments.short_search import short_search_seconds
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.judge.plain_files.source.run_all import digest_of, options_digest
from hexdag_lab.lab.study.terms import check_limits

DEFAULT_TIMEOUT = 600
TIMEOUT_IN_PASSES = 10


def check_cost(cost: object) -> None:
    """Raise `TypeError` or `ValueError` unless it is None or an amount of dollars."""
    if isinstance(cost, bool) or not isinstance(cost, Real | None):
        raise TypeError(f"cost must be a number of dollars, as in cost=0.5, not {cost!r}")
    if cost is not None and not 0 <= float(cost) < inf:
        raise ValueError(f"cost must be 0 or more dollars, as in 0.5, not {cost!r}")


@dataclass(frozen=True, kw_only=True)
class StudyOptions:
    """The arguments of `hx.improve` of the same names. They are checked at once, so before the file runs.

    Attributes:
        is_short_search: Whether somebody waits for the built-in agents, and has set no limit.
        as_typed: The options in the user's cell, if a button has changed them. *Run all* repeats those.
    """

    agents: tuple[Agent | str, ...] | None = None
    reviewers: tuple[Agent | str, ...] = ()
    goal: str = ""
    experiments: int | None = None
    seconds: float | None = None
    is_short_search: bool = False
    timeout: float = DEFAULT_TIMEOUT
    sandbox: Sandbox | bool = True
    repeats: int = 5
    by: Agent | str | None = None
    in_place: bool = False
    again: bool = False
    keep_model: bool = False
    change_inputs: bool = False
    cost: float | None = None
    as_typed: StudyOptions | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.sandbox, Sandbox | bool):
            raise TypeError(f"sandbox must be hx.Sandbox(…), True or False, not {self.sandbox!r}")
        switches: dict[str, object] = {"keep_model": self.keep_model, "change_inputs": self.change_inputs}
        for name, value in switches.items():
            if not isinstance(value, bool):
                raise TypeError(f"{name} must be True or False, not {value!r}")
        check_cost(self.cost)
        check_limits(self.max_experiments, self.time_limit(), self.timeout, self.repeats, self.goal)

    @property
    def allowed(self) -> Sandbox | None:
        """What changed code may access; None without a sandbox."""
        if isinstance(self.sandbox, Sandbox):
            return self.sandbox
        return Sandbox() if self.sandbox else None

    @property
    def max_experiments(self) -> int:
        """The number of experiments that the study may make."""
        return experiment_limit(self.experiments, self.seconds)

    def time_limit(self, baseline_seconds: float = 0.0, *, is_of_prompt: bool = False) -> float:
        """Return how long the study stays open, if an experiment with the unchanged code takes `baseline_seconds`."""
        if self.seconds is not None:
            return self.seconds
        return short_search_seconds(baseline_seconds, is_of_prompt=is_of_prompt) if self.is_short_search else NIGHT

    def time_limit_for(self, plan: FilePlan) -> float:
        """Return how long the study of a plan stays open."""
        return self.time_limit(plan.seconds, is_of_prompt=plan.prompt is not None)

    def timeout_for(self, plan: FilePlan) -> float:
        """Return the time for one experiment. The default is no reason to cut off a slow model's pass."""
        if plan.prompt is None or self.timeout != DEFAULT_TIMEOUT:
            return self.timeout
        return max(self.timeout, float(ceil(TIMEOUT_IN_PASSES * plan.seconds)))

    def team(self, members: Container[str] = (), plan: FilePlan | None = None) -> list[Agent | str]:
        """Return who experiments besides the owner. A name that is none of the lab's `members` may be built in."""
        if self.agents is None:
            return list(default_agents()) if plan is None or plan.prompt is None else list(prompt_agents())
        team: list[Agent | str] = []
        for agent in self.agents:
            if isinstance(agent, str) and agent in built_in_names() and agent not in members:
                team.append(built_in_agent(agent))
            else:
                team.append(agent)
        return team

    def digest(self, request: FileRequest) -> str:
        """Return a digest of all that the user has asked for, by which a call that repeats the last one is known."""
        if self.as_typed is not None:
            return self.as_typed.digest(request)
        of_file = (request.cell, request.metric, request.cells, request.folds, options_digest(request))
        limits = (self.max_experiments, float(self.time_limit()), float(self.timeout), self.repeats)
        agents = None if self.agents is None else list(map(name_of, self.agents))
        people = (self.by and name_of(self.by), list(map(name_of, self.reviewers)))
        asked = (of_file, limits, self.is_short_search, agents, people, self.goal, self.allowed, self.in_place)
        if self.cost is not None:
            return digest_of(*asked, self.keep_model, self.change_inputs, float(self.cost))
        if self.keep_model or self.change_inputs:  # otherwise the digest is that of release 0.4
            return digest_of(*asked, self.keep_model, self.change_inputs)
        return digest_of(*asked)
