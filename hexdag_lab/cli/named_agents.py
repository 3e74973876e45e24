"""The agents that `improve --with` and `--reviewer` name."""

from __future__ import annotations

import argparse
import re
import shlex
import shutil
import sys
from pathlib import Path

from hexdag_lab.agents import Agent
from hexdag_lab.agents.assistants.command.agent import CommandAgent
from hexdag_lab.agents.assistants.command.programs import PROGRAMS
from hexdag_lab.agents.models.config import NoAnswer
from hexdag_lab.core.studies.reviewers import RULES
from hexdag_lab.lab.file_support import built_in_agent, built_in_names
from hexdag_lab.support.judge_registry import JUDGE_AGENTS

from .parser import CommandParser

REVIEW_GOAL = "a better score on new data, by code that is simple and has no leak"
_PROVIDERS_MODEL = re.compile(r"[\w-]+:\S+")
_MODEL_AT_URL = re.compile(r"\w\S*")


def add_options(command: CommandParser, group: argparse._ArgumentGroup) -> None:
    """Add `--with` and the options of its models to a group of the command."""
    choices = "claude[:MODEL], codex[:MODEL], openai:MODEL or './agent.sh {prompt}'"
    option = group.add_argument("--with", dest="named", action="append", default=[], metavar="AGENT", help=choices)

    def list_built_in_agents(_: argparse.ArgumentParser) -> None:
        option.help = f"repeatable: {_after_built_in(choices)}"

    command.complete = list_built_in_agents  # their names load the judge, which other commands do not need
    text = "adds a reviewer; none: without the built-in three"
    group.add_argument("--reviewer", action="append", default=[], metavar="MODEL", help=text)
    group.add_argument("--url", help="an OpenAI-compatible server that has the models")
    group.add_argument("--key", metavar="VARIABLE", help="the environment variable with the key for --url")
    group.add_argument("--cost", type=float, metavar="AMOUNT", help="the limit of each paid agent, and of experiments")


def _after_built_in(choices: str) -> str:
    return ", ".join([*built_in_names(), choices])


def named_agents(options: argparse.Namespace) -> list[Agent | str] | None:
    """Return the agents of `--agents` and `--with`; None if there are none.

    Raises for a missing program, key or extra."""
    texts = list(dict.fromkeys(text.strip() for text in options.named))
    flags = [name for name in ("url", "key", "cost") if getattr(options, name) is not None]
    if "cost" in flags and any(_is_program(text, options) for text in texts):
        flags.remove("cost")  # a program takes it, or says why it cannot
    if "cost" in flags and hasattr(options, "objective"):
        flags.remove("cost")  # a study has a limit of its own
    if flags and not any(_is_model(text, options) for text in (*texts, *_reviewing_models(options))):
        raise ValueError(f"--{flags[0]} is for a model; name one, as in --with openai:MODEL")
    if options.key and not options.url:
        raise ValueError("--key is for --url; a provider has its own variable, such as OPENAI_API_KEY")
    agents: list[Agent | str] = list(options.agents or ())
    for text in texts:
        agents.append(_agent(text, options, taken=[str(agent) for agent in agents]))
    return agents if texts else options.agents


def named_reviewers(options: argparse.Namespace) -> tuple[Agent | str, ...]:
    """Return the built-in reviewers, and the models of `--reviewer`. Raises for a missing key or extra."""
    named = options.reviewer
    reviewers: list[Agent | str] = [name for name in RULES if name in named or "none" not in named]
    for text in _reviewing_models(options):
        if not _is_model(text, options):
            raise ValueError(f"--reviewer {text} is not a model; use openai:MODEL, a model's name with --url, or none")
        reviewers.append(_model(text, options, taken=[*map(str, reviewers)], votes=True))
    return tuple(reviewers)


def _reviewing_models(options: argparse.Namespace) -> list[str]:
    return [text for text in dict.fromkeys(options.reviewer) if text not in ("none", *RULES)]


def _is_assistant(text: str) -> bool:
    return text.partition(":")[0] in PROGRAMS


def _is_program(text: str, options: argparse.Namespace) -> bool:
    return text not in built_in_names() and not _is_model(text, options)


def _is_model(text: str, options: argparse.Namespace) -> bool:
    if text in built_in_names() or _is_assistant(text):
        return False
    return bool((_MODEL_AT_URL if options.url else _PROVIDERS_MODEL).fullmatch(text))


def _agent(text: str, options: argparse.Namespace, taken: list[str]) -> Agent:
    if text in (*built_in_names(), *JUDGE_AGENTS):
        return built_in_agent(text)
    if _is_assistant(text):
        assistant = CommandAgent(text, cost=_cost_of_program(text, options))
        assistant.id = _free_name(assistant.id, taken)
        return assistant
    if _is_model(text, options):
        return _model(text, options, taken)
    if not (command := shlex.split(text)):
        raise ValueError(f"--with is empty; name {_after_built_in('claude')}, codex, a model or a command")
    if re.fullmatch(r"[\w-]+", text) and not shutil.which(text):
        fix = f"use {_after_built_in('claude')}, codex, a model such as openai:MODEL, or a model's name with --url"
        raise ValueError(f"--with {text} is not a program on PATH; install it, or {fix}")
    return CommandAgent(_free_name(Path(command[0]).stem, taken), command, cost=_cost_of_program(text, options))


def _cost_of_program(text: str, options: argparse.Namespace) -> float | None:
    """The cost limit for a program, or None with a warning if it cannot be limited and a model is named too."""
    # Beside a model, `--cost` has always been the model's.
    cost: float | None = options.cost
    can_be_limited = _is_assistant(text) and PROGRAMS[text.partition(":")[0]].cost_flag
    if cost is None or can_be_limited or not any(_is_model(other, options) for other in options.named):
        return cost
    print(f"hexdag-lab: --cost limits the models, but cannot limit {text}", file=sys.stderr)
    return None


def _model(text: str, options: argparse.Namespace, taken: list[str], *, votes: bool = False) -> Agent:
    from hexdag_lab.agents.llm import LLMAgent

    model = text.removeprefix("openai:") if options.url else text
    name = _free_name(model if options.url else model.partition(":")[2], taken)
    agent = LLMAgent(
        name,
        role="executor",
        model=model,
        url=options.url,
        key=options.key,
        cost=options.cost,
        votes=votes,
        runs=False,
        goal=(options.goal or REVIEW_GOAL) if votes else "",
    )
    try:
        agent.mind.endpoints[0].secret()
    except NoAnswer as error:
        raise ValueError(str(error)) from None
    return agent


def _free_name(text: str, taken: list[str]) -> str:
    name = re.sub(r"[^A-Za-z0-9_.-]+", "-", text.rpartition("/")[2]).strip("-_.")[:40] or "agent"
    candidates = (name, *(f"{name}-{number}" for number in range(2, len(taken) + 3)))
    return next(candidate for candidate in candidates if candidate not in taken)
