"""Reads results for a person: waits for one node, raises its error, and warns of outdated values.

The result of a queue's source node is journaled as a *listing*: only the numbers of the cases that its last poll found.
In a notebook, a node is *behind* if the latest edit of its cell is not in the graph; `view.behind` says why, by node.
"""

from __future__ import annotations

import re
import sys
import time
import warnings
from ast import literal_eval
from collections.abc import Callable, Container, Iterable, Iterator
from contextlib import suppress
from functools import partial
from types import FrameType
from typing import Any

from hexdag_lab.core.base.errors import (
    GoalNotMet,
    HexdagError,
    NotFinished,
    Refused,
    RunFailed,
    StaleWarning,
    StoreUnavailable,
    UnknownNode,
)
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.discussion.goal_checks import can_reopen_check, has_check_failed
from hexdag_lab.core.machine.execution.lost_results import lost
from hexdag_lab.core.machine.execution.pruning import is_pruned
from hexdag_lab.core.machine.explain.forgotten_actions import action_warnings
from hexdag_lab.core.machine.explain.goal import has_missed_goal, unmet_goal
from hexdag_lab.core.machine.explain.lost_notes import lost_note_warnings
from hexdag_lab.core.machine.explain.notes import unread_notes
from hexdag_lab.core.machine.explain.outdated import why_outdated
from hexdag_lab.core.machine.explain.turns import failed_agents, lost_work, why_no_plan
from hexdag_lab.core.machine.queues.listing import has_only_count, is_listing
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import SETTLED, Failure, NodeRecord, NodeState, RunStatus
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.runtime.artifacts.poll_results import latest_listing
from hexdag_lab.runtime.artifacts.results import READ_TIMEOUT
from hexdag_lab.runtime.publish import results_shown
from hexdag_lab.runtime.publish.run_view import RunView

from . import tracebacks
from .agents.unread_inputs import unread_input_warnings
from .connection.connection import Connection
from .kernel import run_variable
from .lazy_results import LazyResults, Unread
from .spending import SpendingAnswers
from .waiting import people_only, wait

STORED_WITHIN = 10.0  #: seconds that going back waits for results which are being stored
LAZY = 2**20  #: bytes from which a result is loaded only when it is used
MAX_EAGER = 200  #: cases of a queue whose values and results are loaded at once
_NAMED = 6  #: nodes that a warning names
_PACKAGE = __name__.partition(".")[0]


def results_of(connection: Connection, view: RunView, *, readable: bool = False) -> dict[str, Any]:
    """Return the results of the nodes that have succeeded so far. A large result is only loaded when it is used.

    With `readable`, results that turn out to be unreadable are left out instead of raising an error.
    """
    results, state = {}, view.state
    ignored_errors = (HexdagError, OSError) if readable else ()
    for name, record in sorted(state.nodes.items()):
        if record.state is not NodeState.SUCCEEDED:
            continue
        # For a queue's source node, try the stored copy of what it has returned last. If that cannot be read, go on:
        # `view.result` rebuilds the value from the listed cases.
        if record.result is not None and is_listing(record.result):
            with suppress(HexdagError):
                results[name] = _read_latest_poll(connection, view.id, name, record.fence, record.result)
                continue
        # If a poll's cases were too scattered to be listed, only their count is known, and nothing can be rebuilt.
        if readable and has_only_count(record.result):
            continue
        if (read_later := _lazy_reader(connection, view, name, record)) is not None:
            results[name] = connection.unread.promise(read_later, view.id, state.version)
        else:
            with suppress(*ignored_errors):
                results[name] = view.result(name)
    return _wrap_if_needed(results, view)


def _read_latest_poll(connection: Connection, run_id: str, name: str, fence: int, listing: ValueRef) -> Any:
    """Return the stored copy of what a queue's source has returned last. A newer poll may have replaced `listing`."""
    newer_listing = latest_listing(connection.feed(run_id).state)
    read = connection.client.reader(run_id)
    return read(name, fence, newer_listing or listing)


def _wrap_if_needed(results: dict[str, Any], view: RunView) -> dict[str, Any]:
    """Return the results as `LazyResults` if some are not loaded yet, or if a `KeyError` needs an explanation."""
    lazy_results = LazyResults(results)
    # These nodes are missing only because their notebook cells are not in the graph.
    lazy_results.absent = {name: why for name, why in view.behind.items() if name not in view.state.nodes}
    has_unread_results = Unread in map(type, results.values())
    return lazy_results if lazy_results.absent or has_unread_results else results


def _lazy_reader(connection: Connection, view: RunView, name: str, record: NodeRecord) -> Callable[[], Any] | None:
    """Return a function that loads a node's large result when it is used; None if the result is to be loaded now."""
    result = record.result
    # Loading can wait only if the result is stored, or soon will be. Otherwise, it is gone once a change replaces it.
    if result is not None and result.size >= LAZY and _stays_readable(connection, view.state, name, result):
        return partial(read_result, connection, view.id, name, record.fence, result)
    if is_listing(result) and len(view.cases) > MAX_EAGER:  # rebuilding it may read many pages of archived cases
        return partial(view.result, name)
    return None


def _stays_readable(connection: Connection, state: RunState, name: str, result: ValueRef) -> bool:
    """Whether a result is stored or about to be, so that it can still be read after a change has replaced it."""
    if result.where != "pool":
        return True
    return state.dag.nodes[name].durable is not False and name not in state.lost and connection.client.writes_results()


def read_result(connection: Connection, run_id: str, name: str, fence: int, result: ValueRef) -> Any:
    """Return a result, also one that a change has replaced since."""
    read = partial(connection.client.reader(run_id), name, fence, result)
    try:
        with suppress(NotFinished):
            return read()
    except StoreUnavailable:  # another process may have pruned it
        for version in connection.feed(run_id).state.versions:
            record = version.nodes.get(name)
            if record and record.result and record.result.sha256 == result.sha256 and is_pruned(record):
                return connection.shipping.read(record.result, f"the result of {name}")
        raise

    def written(state: RunState) -> bool:
        return (name, fence) not in (item[:2] for item in state.unstored)

    with suppress(TimeoutError):  # a change has replaced it, and its worker may still be writing it
        connection.feed(run_id).wait(written, READ_TIMEOUT)
    return read()


def has_all_results(state: RunState) -> bool:
    """Return whether a run that is still active has nothing left to compute, as while a proposal waits for its vote."""
    if state.lacks_plan:
        return False
    return not state.resting and state.ending is None and all(record.passed for record in state.nodes.values())


def results_or_raise(connection: Connection, view: RunView) -> dict[str, Any]:
    """Return the results of a run that has no work left, and warn of whatever the user may have missed.

    If the run has not succeeded, raise `RunFailed`, with the results that can be read. If it has missed its goal,
    raise `GoalNotMet`. If the check of its goal has failed, raise that error.
    """
    _warn_of_loose_ends(view)
    _warn_once(connection, view, lost_note_warnings(view.state))
    _warn_once(connection, view, action_warnings(view.state))
    _warn_once(connection, view, unread_input_warnings(view))
    # A run whose nodes all have results may still be active, because a proposal waits for its vote.
    has_succeeded = view.status is RunStatus.SUCCEEDED or has_all_results(view.state)
    if not has_succeeded:
        partial_results = results_of(connection, view, readable=True)
        warn_of_outdated(view, partial_results)
        raise _run_failed(view, partial_results)
    for name in view.state.cleanups:
        if (node := view.node(name)).state == "FAILED":
            warn_user(f"run {view.id}: its clean-up {name} failed: {node.failure}", UserWarning)
    results = results_of(connection, view)
    warn_of_outdated(view, results)
    _warn_of_missing_metrics(view, results)
    for text in unmet_goal(view.state):
        if (error := _goal_error(view.state, f"run {view.id}: {text}")) is not None:
            error.results = results  # set afterwards, so that lazy results are not loaded
            raise error
        warn_user(f"run {view.id}: {text}", UserWarning)  # the check has only a score, or a repair waits for its vote
    return results


def _goal_error(state: RunState, text: str) -> RunFailed | None:
    """Return the error for a goal that is not met, or whose check has failed; None if the results may be returned."""
    if has_missed_goal(state):
        return GoalNotMet(text, {})
    check = state.discussion.goal_check
    if check is None or not has_check_failed(state):
        return None
    if check.failure is None:  # it has hung, or could not be loaded
        return RunFailed(text, {})
    error = _with_details(_error(text, check.failure), check.failure)
    return tracebacks.caused_by(error, check.failure)


def reopen_goal_check(connection: Connection, state: RunState) -> bool:
    """Have a `done_when` that has failed called once more, since its model may be back. Returns whether it is."""
    if not can_reopen_check(state):
        return False
    with suppress(Refused):  # no process leads the run, so the error that is recorded stands
        return connection.command(state.run, ms.ReopenGoalCheck(time.time(), connection.owner.id)) is True
    return False


def _warn_of_loose_ends(view: RunView) -> None:
    """Warn of approved changes that were never applied, failed agents, holds that ran out, and unread notes."""
    state = view.state
    for text in (*lost_work(state), *failed_agents(state).values(), *unread_notes(state)):
        warn_user(f"run {view.id}: {text}", UserWarning)


def _warn_once(connection: Connection, view: RunView, texts: Iterable[str]) -> None:
    """Give those warnings that this lab has not given yet. They are about the past, so no change would end them."""
    for warning in (f"run {view.id}: {text}" for text in texts):
        if warning not in connection.warnings_given:
            connection.warnings_given.add(warning)
            warn_user(warning, UserWarning)


def _run_failed(view: RunView, partial_results: dict[str, Any]) -> RunFailed:
    """Return the error for a run that has not succeeded. Its cause is the error of a failed node, if there is one."""
    state = view.state
    reasons = [f"{name}: {node.failure}" for name, node in view.nodes.items() if node.state == "FAILED"]
    if state.lacks_plan:
        reasons.append(why_no_plan(state))
    text = f"run {view.id} is {view.status}"
    if reasons:
        text += f" ({'; '.join(reasons)})"
    text += "".join(_finished_items(state, name) for name in view.nodes)
    error = RunFailed(text, {})
    error.results = partial_results  # set afterwards, so that lazy results are not loaded
    records = [record for _, record in sorted(state.nodes.items())]
    failed_records = [record for record in records if record.state is NodeState.FAILED and record.failure]
    # The failure of an optional node is `excused`, and is the cause only if no other node has failed.
    culprit = min(failed_records, key=lambda record: record.excused, default=None)
    if culprit is None or culprit.failure is None:
        return error
    return tracebacks.caused_by(error, culprit.failure)


def _finished_items(state: RunState, name: str) -> str:
    """Say how to read what a map has finished before it failed or was cancelled; empty for other nodes."""
    record = state.nodes[name]
    if record.state is NodeState.SUCCEEDED or not record.items.done:
        return ""
    return f"; run.items({name!r}).results() has {counted(record.items.done, 'finished item')}"


def remake_lost(connection: Connection, state: RunState) -> bool:
    """Ask for the results that were lost with their workers. Returns whether there are any."""
    gone = lost(state)
    if not gone or state.finished:
        return False
    return connection.command(state.run, ms.Want(time.time(), connection.owner.id, gone)) is True


def awaited_result(connection: Connection, run_id: str, name: str, timeout: float | None) -> Any:
    """Wait for one node, and return its result. Raises its error, or that of the node that blocks it."""
    feed = connection.feed(run_id)

    def settled(state: RunState) -> bool:
        return state.resting or name not in state.nodes or state.nodes[name].state in SETTLED

    state = SpendingAnswers(connection, run_id, name).wait(
        partial(wait, feed, awaited_people=people_only), settled, timeout
    )
    if name in lost(state) and remake_lost(connection, state):
        state = wait(feed, lambda state: settled(state) and name not in lost(state), timeout, people_only)
    connection.surroundings.warn(run_id)
    if name not in state.nodes and name not in state.gone:
        raise UnknownNode(f"there is no node {name!r} in run {run_id}; run its cell first")
    if name in state.nodes and state.nodes[name].state in (NodeState.FAILED, NodeState.BLOCKED):
        for node in (name, *sorted(state.dag.above(name))):
            record = state.nodes[node]
            if record.state is NodeState.FAILED and record.failure and (node == name or not record.excused):
                text = f"{node} failed" if node == name else f"{name} has no result, because {node} failed"
                if record.failure.message:
                    text = safe(f"{text}: {record.failure.message}")
                error = _error(text + _finished_items(state, node), record.failure)
                raise tracebacks.caused_by(_with_details(error, record.failure), record.failure)
    view = RunView(state, connection.client.reader(run_id))
    _warn_of_missing_metrics(view, [name] if name in state.nodes else [])
    return view.result(name)


def _warn_of_missing_metrics(view: RunView, names: Iterable[str]) -> None:
    """Warn if none of the nodes that name a metric in `metric=` has it in its result, as after a typo."""
    nodes_by_metric: dict[str, list[str]] = {}
    for name in names:
        if metric := view.dag.nodes[name].metric:
            nodes_by_metric.setdefault(metric, []).append(name)
    for nodes in nodes_by_metric.values():
        if all(results_shown.missing_metric(view, name) for name in nodes):
            explanation = results_shown.missing_metric(view, nodes[0])
            warn_user(safe(f"{nodes[0]}: {explanation}"), UserWarning)


def _error(text: str, failure: Failure) -> RunFailed:
    """Return a `RunFailed` that is also of the class that the node raised, if this process has that class."""
    members = {"__init__": Exception.__init__, "__str__": lambda self: text, "__module__": "builtins", "results": {}}
    members["__reduce__"] = lambda self: (RunFailed, (text, {}))
    for original in map(_loaded_class, failure.types):
        with suppress(Exception):  # not every class can be combined with ours, or made without its own arguments
            error: RunFailed = type(failure.kind, (RunFailed, NotFinished, *original), members)(text)
            if original:
                return error
    fallback: RunFailed = type(failure.kind, (RunFailed, NotFinished), members)(text)
    return fallback


def _with_details(error: RunFailed, failure: Failure) -> RunFailed:
    """Give an error the notes and the plain attributes of the one that the node raised."""
    for name, literal in failure.attributes:
        if name != "results":
            with suppress(Exception):  # not a literal, as `nan`, or a read-only attribute
                setattr(error, name, literal_eval(literal))
    for note in failure.notes:
        error.add_note(safe(note))
    return error


def _loaded_class(name: str) -> tuple[type[Exception], ...]:
    module, _, kind = name.rpartition(".")
    found = getattr(sys.modules.get(module or "builtins"), kind, None)
    return (found,) if isinstance(found, type) and issubclass(found, Exception) else ()


def warn_of_outdated(view: RunView, names: Iterable[str]) -> None:
    """Warn once, with the causes and the fix, if any of these nodes has an outdated result."""
    outdated_nodes = _outdated_among(view, list(names))
    if not outdated_nodes:
        return
    # A cause is an outdated node or one of its upstreams that is stale, or is behind its notebook cell.
    reasons = {**view.stale, **view.behind}
    candidates = {*outdated_nodes, *view.dag.above(*outdated_nodes)}
    causes = sorted(reasons.keys() & candidates)
    # If the only outdated node is itself the cause, its name is not repeated.
    explanations = [reasons[name] if outdated_nodes == [name] else f"{name}: {reasons[name]}" for name in causes]
    why = "; ".join(dict.fromkeys(explanations[:_NAMED]))  # the first few, each once
    verb = "is" if len(outdated_nodes) == 1 else "are"
    text = f"{listed(outdated_nodes)} {verb} outdated ({why})"
    if any(name not in view.behind for name in causes):  # a rerun only helps if some cause is a stale result
        text += f". {run_variable(view.state.run)}.run_stale() reruns the outdated nodes"
    warn_each_time(StaleWarning(safe(text)))


def _outdated_among(view: RunView, names: list[str]) -> list[str]:
    """Return the sorted names, among `names`, of the nodes that have succeeded and whose results are outdated."""
    outdated_nodes: Container[str]
    if len(names) > 1:
        outdated_nodes = view.outdated
    else:  # `view.outdated` examines the whole graph. For one node, it is quicker to examine only its upstreams
        outdated_nodes = [name for name in names if why_outdated(view.state, name, view.behind)]
    records = view.state.nodes
    return sorted(name for name in names if name in outdated_nodes and records[name].state is NodeState.SUCCEEDED)


def listed(names: list[str]) -> str:
    """Return the first of some names, and the number of the others."""
    return first_few(names, _NAMED)


def warn_user(text: str, category: type[Warning]) -> None:
    """Warn at the line of the user's code that has called this package."""
    _, level = _users_frame()
    warnings.warn(text, category, stacklevel=level)


def warn_each_time(warning: StaleWarning) -> None:
    """Show a warning each time, unless a filter names it or makes it an error.

    Many notebooks ignore all warnings to silence their libraries, and Python's default shows one only once for each
    line number, which cells share."""
    frame, _ = _users_frame()
    file, line, module = frame.f_code.co_filename, frame.f_lineno, frame.f_globals.get("__name__", "<string>")
    filters = list(_filters_for(warning, module, line))
    action, is_named = filters[0] if filters else ("default", False)
    by_name = next((action for action, is_named in filters if is_named), "")
    if is_named or action == "error":
        registry = frame.f_globals.setdefault("__warningregistry__", {})
        warnings.warn_explicit(warning, StaleWarning, file, line, module, registry)
    elif action != "ignore" or by_name != "ignore":
        warnings.showwarning(warning, StaleWarning, file, line)


def _filters_for(warning: StaleWarning, module: str, line: int) -> Iterator[tuple[str, bool]]:
    """Yield the action of each filter that matches a warning, and whether it names the warning's class or text."""
    for action, text, category, modules, number in warnings.filters:
        is_here = _matches(modules, module) and number in (0, line)
        if is_here and isinstance(warning, category) and _matches(text, str(warning)):
            yield action, category is StaleWarning or not _matches(text, "")


def _matches(pattern: re.Pattern[str] | str | None, text: str) -> bool:
    if isinstance(pattern, re.Pattern):
        return pattern.match(text) is not None
    return pattern in (None, text)


def _users_frame() -> tuple[FrameType, int]:
    """Return the frame that has called this package, and its `stacklevel` for the caller of this function."""
    frame, level = sys._getframe(1), 1
    while frame.f_back is not None and frame.f_globals.get("__name__", "").partition(".")[0] == _PACKAGE:
        frame, level = frame.f_back, level + 1
    return frame, level
