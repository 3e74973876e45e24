"""`execute_watched`: runs an attempt with its run's copy of the code, and watches what the code changes."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from typing import Any

from ...core.machine.messages import Message, Succeeded
from ...core.runs.attempt import Task
from ...pickling.ship import Loaded, RunCode, run_code
from ..context import Say
from ..execute import AttemptOutcome, Services, execute
from .generators import DrawWatch, References
from .variables import VariableWatch, change_notice

MOST_KNOWN = 256  #: functions whose reach is remembered
_log = logging.getLogger(__name__)
_known: dict[
    int, tuple[Callable[..., Any], References]
] = {}  # keeps the functions alive, so that their ids are not reused


def execute_watched(
    task: Task,
    code: bytes,
    upstream: Mapping[str, AttemptOutcome],
    say: Say,
    world: Services,
    *,
    scope: str,
    alone: bool,
) -> AttemptOutcome:
    """Like `execute`. Runs with the same `scope` share globals. `alone`: no other code runs in this process.

    An attempt of a notebook that is alone leaves no changed globals to the next one."""
    draws, variables = DrawWatch(alone), VariableWatch()

    def watch(loaded: Loaded, data: bytes) -> None:
        draws.watch(_reach(loaded.fn, data))
        if alone and task.in_notebook:
            variables.watch(loaded)

    def say_notices_first(message: Message) -> None:
        if type(message) is Succeeded:
            for notice in draws.notices(task.node, task.label):
                say(notice)
            for name in variables.end():
                say(change_notice(task.node, task.label, name))
        say(message)

    token = run_code.set(RunCode(scope, watch))
    try:
        return execute(task, code, upstream, say_notices_first, world)
    finally:
        run_code.reset(token)
        variables.end()


def _reach(fn: Callable[..., Any], data: bytes) -> References:
    if (known := _known.get(id(fn))) is None:
        try:
            reach = References.of(fn) if b"andom" in data else References()
        except Exception as error:  # looking at users' objects runs their code
            _log.info("cannot search the code of a node for random generators: %r", error)
            reach = References()
        if len(_known) >= MOST_KNOWN:
            _known.clear()
        known = _known[id(fn)] = fn, reach
    return known[1]
