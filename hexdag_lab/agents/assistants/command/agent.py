"""`CommandAgent`: a program that the lab starts for a study, such as a coding assistant."""

from __future__ import annotations

import os
import re
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from math import inf
from pathlib import Path
from typing import ClassVar

from hexdag_lab.agents import Agent
from hexdag_lab.agents.models.config import MissingExtra
from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.studies.terms import StudyTerms
from hexdag_lab.lab.study.study import Study
from hexdag_lab.runtime.artifacts.shipping import Shipping

from .programs import PROGRAMS, AgentProgram, with_arguments, with_profile

PATIENCE = 900.0  #: seconds without a call of a tool
PROFILE = "profile="


class CommandAgent(Agent):
    """A program that experiments in the studies that name it, through their tools over MCP. It needs the extra `mcp`.

    The lab starts it in an empty folder, and again whenever it stops, until the study ends. Three starts in a row
    without an experiment end it, but a usage limit is waited out. Its experiments run in the sandbox, but the program
    itself does not.

    The flags come from each program's documentation and source:

    - Claude gets `--print`, only our MCP server, and no built-in tools. It can still reach its provider, and your hooks
      and instructions. `cost` also holds on a subscription. A start that is killed reports no cost, so it uses up the
      limit.
    - Codex gets `exec`, read-only, without shell, web search, connectors, plugins or further agents. Of your
      `config.toml` it keeps provider, model and login. It can reach its provider, and other built-in tools may read
      files.
    - Your own program can reach all that you can. It also finds its task and the file of servers in `HEXDAG_PROMPT` and
      `HEXDAG_MCP_CONFIG`.

    Args:
        id: Its name. "claude" and "codex" need no command; "claude:MODEL" and "codex:MODEL" choose the model, and
            "codex:profile=NAME" takes provider and model from that profile of Codex.
        command: The program and its arguments. `{prompt}` stands for the task, and `{mcp_config}` for a JSON file
            whose `mcpServers` has the server of the tools. Paths of existing files are made absolute.
        seconds: How long it may go without calling a tool, before it is started again. Defaults to 15 minutes.
        cost: The dollars that "claude" may spend in a study, over all its starts and by its own count.

    Raises:
        Refused: If the program is not installed.
        ValueError: If `cost` is given for a program that cannot be limited.
        ImportError: If the extra is not installed.

    Example:
        >>> agents = [hx.CommandAgent("claude"), hx.CommandAgent("mine", ["./agent.sh", "{prompt}"])]
    """

    def __init__(
        self,
        id: str,
        command: Sequence[str | os.PathLike[str]] | None = None,
        *,
        seconds: float = PATIENCE,
        cost: float | None = None,
    ) -> None:
        name, model = _name_and_model(id) if command is None else (id, "")
        assistant = name if command is None else ""
        _check_cost(name, assistant, cost)
        profile = ""
        if assistant == "codex" and model.startswith(PROFILE):
            profile = model.removeprefix(PROFILE)
            model = ""
        program = with_profile(_program(name, command), profile)
        if find_spec("mcp") is None:
            raise MissingExtra(f"{id} needs the extra mcp; in a clone, run pip install '.[mcp]'")
        remark = f"{id} is the program {program.command[0]}, outside the sandbox. It can reach {program.reach}."
        if program.find_provider is not None:
            remark += f" {program.find_provider().description}, {_describe_limit(program, cost)}."
        words = with_arguments(program.command, "--model", model) if model else program.command
        work = CommandExperiments(words, seconds, remark, assistant, cost, profile)
        super().__init__(name, "executor", family=name, capabilities={"llm"}, seconds=seconds, experiment=work)


@dataclass(frozen=True)
class CommandExperiments:
    """The `experiment` function of a `CommandAgent`."""

    command: tuple[str, ...]
    patience: float
    remark: str
    assistant: str = ""  #: its key in `PROGRAMS`; empty for a command of the user
    cost: float | None = None
    profile: str = ""  #: of Codex

    only_if_named: ClassVar[bool] = True  #: it may cost money

    def __call__(self, study: Study) -> None:
        from .starts import CommandStarts  # the package mcp is slow to import

        program = PROGRAMS.get(self.assistant, AgentProgram(()))._replace(command=self.command)
        CommandStarts(with_profile(program, self.profile), self.patience, study, self.cost).run()

    def warnings(self, dag: Dag, terms: StudyTerms, shipping: Shipping) -> list[str]:
        """Say in a study's terms what the program can reach."""
        return [self.remark]


def _name_and_model(text: str) -> tuple[str, str]:
    name, colon, model = text.partition(":")
    if colon and not re.fullmatch(r"\w\S*", model.removeprefix(PROFILE)):
        raise ValueError(f"{text!r} names no model; write {name}:MODEL, or {name} for its default")
    return name, model


def _check_cost(name: str, assistant: str, cost: object) -> None:
    if cost is None:
        return
    if assistant not in PROGRAMS or not PROGRAMS[assistant].cost_flag:
        raise ValueError(f"--cost is for a model or claude, and cannot limit {name}; use --seconds or --experiments")
    if isinstance(cost, bool) or not isinstance(cost, int | float) or not 0 < cost < inf:
        raise ValueError(f"{name}: cost must be a number of dollars above 0, not {cost!r}")


def _describe_limit(program: AgentProgram, cost: float | None) -> str:
    if cost is not None:
        return f"up to ${cost:g} over all its starts"
    return "without a limit; --cost sets one" if program.cost_flag else "without a limit"


def _program(name: str, command: Sequence[str | os.PathLike[str]] | None) -> AgentProgram:
    example = f'hx.CommandAgent({name!r}, ["./agent.sh", "{{prompt}}"])'
    if command is None and name not in PROGRAMS:
        raise ValueError(f"only {' and '.join(PROGRAMS)} need no command; pass one, as in {example}")
    if command is not None and (isinstance(command, str) or not command):
        raise ValueError(f"command must be a list of a program and its arguments, as in {example}")
    program = PROGRAMS[name] if command is None else AgentProgram(tuple(map(str, command)))
    first, *arguments = program.command
    path = shutil.which(os.path.expanduser(first))  # noqa: PTH111 (a Path drops "./")
    if path is None:
        fix = f"chmod +x {first}" if Path(first).is_file() else "install it, or add its folder to PATH"
        raise Refused(f"{name} needs the program {first}, which cannot be run here", rule="no-program", fix=fix)
    if command is not None:
        arguments = [_absolute(word) for word in arguments]
    return program._replace(command=(str(Path(path).absolute()), *arguments))


def _absolute(word: str) -> str:
    """The command runs in another folder."""
    return str(Path(word).absolute()) if os.path.isfile(word) else word  # noqa: PTH113 (a long word would raise)
