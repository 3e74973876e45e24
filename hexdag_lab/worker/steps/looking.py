"""The worker's side of `ctx.notes`: it asks the lab which notes this look gets."""

from __future__ import annotations

from contextlib import suppress

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.notes import TakenAction
from hexdag_lab.model_calls.exchange import wait
from hexdag_lab.serialization import values
from hexdag_lab.worker.reporter.attempt_calls import CallScope

from .scope import StepScope, current_scope

LOOK = "look"
MAX_RESULT = 2000  #: characters of an earlier result that an agent is told


def look(scope: StepScope) -> list[str]:
    """Return the texts of the notes for the scope's node."""
    scope.raise_if_ended()
    task = scope.attempt.task
    calls = scope.calls
    if calls is None or calls.place is None or calls.place.stage or task.is_source or scope.root.is_over:
        return list(task.notes.texts)
    number = calls.take_count(LOOK, key_of=str)
    if not task.is_in_run:
        is_replay = task.is_rewind and scope.outer is None and number < task.notes.own.made
        count = task.notes.own.count_at(number) if is_replay else len(task.notes.given)
        return list(task.notes.texts[:count])
    if calls.attempt.map_notes is not None:  # a new note starts the map again, so one item asks for all
        return list(calls.attempt.map_notes)
    # While the lab journals no repeated step, it needs no look either. The last one makes it catch up.
    if calls.repeated and not task.notes.is_outdated and number < task.notes.own.made - 1:
        calls.repeated_looks = max(calls.repeated_looks, number + 1)
        return list(task.notes.texts[: task.notes.own.count_at(number)])

    handle = scope.announce(kind="look", name=LOOK, number=number)
    try:
        grant = wait(handle.decision)
        scope.obey(grant, "the notes cannot be read")
    except BaseException:
        scope.abandon(handle)
        raise
    scope.close(handle)
    if calls.attempt.of_map is not None:
        calls.attempt.map_notes = grant.notes
    return list(grant.notes)


def taken_actions(task: Task) -> list[str]:
    """Return a line for each action that the calling node or item had taken when a note ended its conversation."""
    scope = current_scope()
    calls = None if scope is None else scope.calls
    if calls is None or calls.place is None:
        return [action.call for action in task.notes.actions if not action.scope]
    own_actions = (action for action in task.notes.actions if action.scope == calls.place.root)
    return [_with_result(action, calls) for action in own_actions]


def _with_result(action: TakenAction, calls: CallScope) -> str:
    if (kept := action.result) is not None:
        with suppress(HexdagError, OSError):  # the action stands, even if its result is lost
            result = values.decode(kept, calls.attempt.link.fetch(kept) if kept.inline is None else kept.inline)
            return f"{action.call} returned {shortened(masked_text(str(result)), MAX_RESULT)}"
    return action.call
