"""Runs a version of a queue in the user's own process, whose settings the lab must not change."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial
from types import ModuleType
from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.machine.messages import Failed, Started
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.surroundings import MOST_NAMES, Surroundings
from hexdag_lab.pickling import module_files
from hexdag_lab.pickling.sent_modules import SentModules, sent_modules
from hexdag_lab.worker.context import SendMessage
from hexdag_lab.worker.execute import NOTHING, AttemptOutcome
from hexdag_lab.worker.failures import failure_of
from hexdag_lab.worker.services import WorkerServices

from . import drift
from .applied import prepare_sent, snapshot
from .attempt import execute_watched
from .process import here


class ProcessFit(NamedTuple):
    """`problem`: why the version cannot run here. `needs_copies`: whether it needs its own copy of the modules."""

    problem: str
    needs_copies: bool


def execute_pinned(
    task: Task,
    code: bytes,
    upstream: Mapping[str, AttemptOutcome],
    send: SendMessage,
    world: WorkerServices,
    pinned: Surroundings,
) -> AttemptOutcome:
    """Like `execute_watched`. It uses the program's own modules for as long as they are those of the version."""
    compare = partial(fit_of, pinned, (code, *task.stage_codes))
    fit = compare()
    if fit.problem:
        send(Started(time.time(), task.node, task.fence, world.worker))
        send(Failed(time.time(), task.node, task.fence, 0.0, failure_of(HexdagError(fit.problem)), world.worker))
        return NOTHING
    world = world._replace(is_outdated=lambda: compare() != fit)
    if not fit.needs_copies:
        return execute_watched(task, code, upstream, send, world, scope="", alone=False)
    own = tuple(setting for setting in pinned.assigned if setting.is_own)
    scope = f"{task.run}/{hash((pinned.modules, own))}"
    assigned_on_import = [setting for setting in pinned.assigned if setting.importers and not setting.is_own]
    restores = {
        setting: snapshot(sys.modules[setting.place.module], setting)
        for setting in assigned_on_import
        if setting.place.module in sys.modules
    }

    def prepare(sent: SentModules, module: ModuleType, is_last: bool) -> None:
        prepare_sent(own, sent, module, is_last)
        for setting, restore in restores.items():
            if module.__name__ in setting.importers:  # a second import must not change the program's libraries
                restore()

    with sent_modules(scope, pinned.modules or b"", prepare, is_whole=True):
        return execute_watched(task, code, upstream, send, world, scope=scope, alone=False)


def fit_of(pinned: Surroundings, codes: Iterable[bytes]) -> ProcessFit:
    """Compare this process with the surroundings of a version."""
    now = here(of_main_thread=False, known=pinned.assigned)
    files = module_files.loads(pinned.modules or b"")
    changes = list(drift.process_changes(_shared_part(pinned), _shared_part(now), drift.searchable(codes, files)))
    if changes:
        return ProcessFit(
            f"the inline pool shares its settings with this program, where {first_few(changes, MOST_NAMES)}, unlike "
            "in this version of the queue; undo that, call lab.queue again to propose it, or use the default pool",
            needs_copies=False,
        )
    edits = drift.module_changes(files, drift.files_now(files, now), now, only_assigned=True)
    return ProcessFit("", any(edits) or any(drift.process_changes(_threadless(pinned), _threadless(now), b"")))


def _threadless(surroundings: Surroundings) -> Surroundings:
    """Leave out the settings that each thread has for itself."""
    return replace(surroundings, settings={**surroundings.settings, "sklearn": {}})


def _shared_part(surroundings: Surroundings) -> Surroundings:
    return replace(
        _threadless(surroundings), assigned=tuple(setting for setting in surroundings.assigned if not setting.is_own)
    )
