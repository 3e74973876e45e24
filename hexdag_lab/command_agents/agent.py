"""`CommandAgent`: a program that the lab starts for a study, such as a coding assistant."""

from __future__ import annotations

import os
import shutil
from collections.abc import Sequence
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import ClassVar

from ..agents import Agent
from ..agents.model_config import MissingExtra
from ..core.base.errors import Refused
from ..core.dag.dag import Dag
from ..core.votes.study import StudyTerms
from ..lab.study.study import Study
from ..runtime.artifacts.shipping import Shipping
from .programs import PROGRAMS, AgentProgram

PATIENCE = 900.0  #: seconds without a call of a tool


class CommandAgent(Agent):
    """A program that experiments in the studies that name it, through their tools over MCP. It needs the extra `mcp`.

    The lab starts it in an empty folder, and again whenever it stops, until the study ends. Three starts in a row
    without an experiment end it. Its experiments run in the sandbox, but the program itself does not.

    Args:
        id: Its name. "claude" and "codex" need no command.
        command: The program and its arguments. `{prompt}` stands for the task, and `{mcp_config}` for a JSON file
            whose `mcpServers` has the server of the tools. Paths of existing files are made absolute.
        seconds: How long it may go without calling a tool, before it is started again. Defaults to 15 minutes.

    Raises:
        Refused: If the program is not installed.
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
    ) -> None:
        program = _program(id, command)
        if find_spec("mcp") is None:
            raise MissingExtra(f"{id} needs the extra mcp; in a clone, run pip install '.[mcp]'")
        remark = f"{id} is the program {program.command[0]}, outside the sandbox. It can reach {program.reach}."
        work = CommandExperiments(program.command, seconds, remark)
        super().__init__(id, "executor", family=id, capabilities={"llm"}, seconds=seconds, experiment=work)


@dataclass(frozen=True)
class CommandExperiments:
    """The `experiment` function of a `CommandAgent`."""

    command: tuple[str, ...]
    patience: float
    remark: str

    only_if_named: ClassVar[bool] = True  #: it may cost money

    def __call__(self, study: Study) -> None:
        from .starts import CommandStarts  # the package mcp is slow to import

        CommandStarts(self.command, self.patience, study).run()

    def warnings(self, dag: Dag, terms: StudyTerms, shipping: Shipping) -> list[str]:
        """Say in a study's terms what the program can reach."""
        return [self.remark]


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
