"""The two agents of the demo's study: replayed from a recording, or with a language model."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator
from contextlib import suppress
from importlib.resources import files
from typing import NamedTuple

from ..agents import Agent
from ..agents.model_config import Endpoint
from ..core.base.errors import Refused
from ..core.runs.run import NodeState
from ..lab import Experiment, Study

GOALS = {
    "Modeller": "Find a better model and better parameters in predict.",
    "Engineer": "Make better training data in examples.",
}
TOKENS = 300_000  #: the most that each agent with a language model may use
ANSWER_SECONDS = 180.0  #: a small local model is slow
POLL_INTERVAL = 0.2  #: seconds


class RefusedExperiment(NamedTuple):
    """An experiment that the study did not accept."""

    by: str
    reason: str
    why: str


def recorded_agents() -> list[Agent]:
    """Return the agents in whose names `replay` submits."""
    return [Agent(name, role="executor") for name in GOALS]


def model_agents(model: Endpoint) -> list[Agent]:
    """Return agents that ask a language model. Raises if its package or key is missing."""
    from ..llm import LLMAgent

    return [
        LLMAgent(
            name,
            role="executor",
            model=model.model,
            url=model.url,
            key=model.key,
            goal=goal,
            votes=False,
            tokens=TOKENS,
            seconds=ANSWER_SECONDS,
        )
        for name, goal in GOALS.items()
    ]


def replay(study: Study) -> Iterator[Experiment | RefusedExperiment]:
    """Submit the recorded experiments round by round, and yield each when it has ended."""
    recording = tomllib.loads(files(__package__).joinpath("recording.toml").read_text("utf-8"))
    for round_ in recording["rounds"]:
        base = study.best
        submitted: list[Experiment | RefusedExperiment] = []
        for by, arguments in round_.items():
            try:
                submitted.append(study.submit(**arguments, base=base, by=by))
            except Refused as refused:
                submitted.append(RefusedExperiment(by, arguments["reason"], refused.message))
        for one in submitted:
            yield one.wait() if isinstance(one, Experiment) else one


def watch(study: Study) -> Iterator[Experiment]:
    """Yield the experiments that agents make by themselves, each when it has ended, until the study ends."""
    seen, going = set[str](), True
    while going:
        with suppress(TimeoutError):
            study.wait(POLL_INTERVAL)
        going = study.open
        for one in study.experiments:
            if one.id not in seen and one.state is not NodeState.RUNNING:
                seen.add(one.id)
                yield one
