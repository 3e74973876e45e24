"""Gives the lab what the run of a file needs, through `lab/file_support.py`."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.lab.file_support import FileSupport

from .experiments.short_search import seconds_to_add
from .history.answers import answers_for, log_of, remember, remember_approval
from .history.old_runs import text_of_run
from .history.uses import find_uses_beside

if TYPE_CHECKING:
    from hexdag_lab.lab.pull.pull import Pulled


def present_uses(connection: Connection, run: RunState, known: HoldoutUses) -> HoldoutUses:
    """Return the uses of a study's test rows, with those that its file has had since the `known` ones."""
    log = log_of(connection, run)
    if log is None:
        return known
    return find_uses_beside(log, run.run, known)


def pull_file(connection: Connection, run: RunState, target: Path, check: bool) -> Pulled:
    """Write a run's changes into its file, as a version in that file's history. `check` writes nothing."""
    from .history.pulls import pull  # libcst is slow to load

    return pull(connection, run, target, check=check)


SUPPORT = FileSupport(answers_for, remember, remember_approval, present_uses, text_of_run, seconds_to_add, pull_file)
