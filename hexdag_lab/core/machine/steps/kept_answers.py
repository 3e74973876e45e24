"""Whether an `LLMAgent` keeps its model's latest answer when a note comes. `skipped_calls` has the whole rule."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.machine.state import RunState

from .record import ScopeRecord, StepEntry


def keeps_answer(state: RunState, node: str) -> bool:
    """Whether a node is an `LLMAgent` at work whose model has yet to learn how a call has ended."""
    calls = _calls_since_look(state, node)
    if not calls:
        return False
    is_in_doubt = any(call.request in state.questions for call in calls)
    return is_in_doubt or any(map(_must_be_told, calls)) or has_begun(state, state.steps.scope(node, ""))


def keeps_answer_at_restart(state: RunState, node: str) -> bool:
    """Like `keeps_answer`, but only once. A node that fails in each replay of that answer would never read its note."""
    if not keeps_answer(state, node):
        return False
    steps = state.steps
    originals = (steps.entries.get(call.origin, call) for call in _calls_since_look(state, node))
    return all(original.stamp.notes == steps.of_node(node).stamp.notes for original in originals)


def has_begun(state: RunState, scope: ScopeRecord) -> bool:
    """Whether the latest answer has several calls, and its model must be told of one from this pass or an earlier."""
    answer = scope.progress.asked_by
    if not answer:
        return False
    calls = (call for id_ in scope.tools.values() for call in tries_of(state, state.steps.entries.get(id_)))
    return any(call.asked_by == answer and _must_be_told(call) for call in calls)


def tries_of(state: RunState, latest: StepEntry | None) -> Iterator[StepEntry]:
    """Yield a call, and then those that had its key before, in any pass."""
    while latest is not None:
        yield latest
        latest = state.steps.entries.get(latest.previous)


def _must_be_told(call: StepEntry) -> bool:
    """An error counts too. A model that asked again without knowing of it would only get it replayed."""
    return call.may_have_acted or call.state == "raised"


def _calls_since_look(state: RunState, node: str) -> list[StepEntry]:
    """Return the calls that an `LLMAgent` has announced since its last look. Other code has none."""
    looks = state.nodes[node].notes.own.reached
    calls = []
    for id_ in reversed(state.steps.scope(node, "").progress.steps):
        entry = state.steps.entries.get(id_)
        if entry is None or not looks or entry.intent.looks != looks:  # a model's call, or a step before the look
            break
        calls.append(entry)
    return calls
