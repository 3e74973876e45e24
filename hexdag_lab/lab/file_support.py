"""What the lab needs from the judge, with types: the support for the run of a file, and the built-in agents."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, cast

from hexdag_lab.agents import Agent
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.state import StudyState
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.support.judge_registry import has_judge, load_part

from .connection.connection import Connection

if TYPE_CHECKING:
    from .pull.pull import Pulled  # libcst is slow to load


class FileSupport(NamedTuple):
    """The functions of these names in `file_changes`."""

    answers_for: Callable[[Connection, RunState], dict[str, bool]]
    remember: Callable[[Connection, RunState, Iterable[str], bool, str], None]
    remember_approval: Callable[[Connection, RunState, str, str], None]
    present_uses: Callable[[Connection, RunState, HoldoutUses], HoldoutUses]
    text_of_run: Callable[[RunState, int], str]
    seconds_to_add: Callable[[StudyState, float], float]
    pull_file: Callable[[Connection, RunState, Path, bool], Pulled]


def file_support() -> FileSupport:
    """Return the support for files. The first call imports it, so the run of a graph should make none."""
    return cast(FileSupport, load_part("file_support"))


def built_in_names(plan: FilePlan | None = None) -> list[str]:
    """Return the names of the built-in agents; with a plan, of those that can work on its file."""
    if not has_judge():
        return []
    return cast(list[str], load_part("built_in_names")(plan))


def built_in_agent(name: str) -> Agent:
    """Return a new agent for one of `built_in_names`."""
    return cast(Agent, load_part("built_in_agent")(name))
