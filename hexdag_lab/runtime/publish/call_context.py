"""What a model may read when it votes on the call of a tool."""

from __future__ import annotations

from ...core.machine.model_calls.ledger import CallEntry
from ...core.machine.state import RunState
from ...core.proposals.proposal import Proposal
from ...model_calls.formats.format import ChatMessage
from .case_passes import was_stage
from .run_view import RunView, calls_for_reader, why_node_is_private


def why_call_is_private(view: RunView, proposal: Proposal) -> str:
    """Say which node with `preview=False` hides the arguments of a call from models; empty if none does."""
    assert proposal.call is not None
    return why_node_is_private(view, proposal.call.node, proposal.base, is_private=proposal.call.is_private)


def conversation_before(view: RunView, proposal: Proposal) -> list[ChatMessage]:
    """Return the messages of a call's node or item up to that call, each once."""
    assert proposal.call is not None
    if was_stage(view.state, proposal.call.node) and proposal.call.item in view.cases:
        view = view.cases[proposal.call.item].view  # a reviewer may vote after the case was archived
    conversation: list[ChatMessage] = []
    previous: list[ChatMessage] = []
    answer = ""
    for call in calls_for_reader(view, _model_calls_before(view.state, proposal)):
        messages = call.messages or []
        known = len(previous) if messages[: len(previous)] == previous else 0  # an agent repeats its history
        if answer and not known:
            conversation.append({"role": "assistant", "content": answer})
        conversation += messages[known:]
        previous, answer = messages, call.answer or ""
    if answer:
        conversation.append({"role": "assistant", "content": answer})
    return conversation


def _model_calls_before(state: RunState, proposal: Proposal) -> list[CallEntry]:
    """Later ones are left out, because they would show what a quicker person has decided."""
    call = proposal.call
    assert call is not None
    found = []
    for scope in {call.scope, call.scope.partition("/")[0]}:  # inside a tool, also that of its caller
        for id_ in state.steps.scope(call.node, scope).progress.steps:
            if (step := state.steps.entries.get(id_)) is not None and step.request == proposal.id:
                break
            if (entry := state.ledger.entries.get(id_)) is not None:
                found.append(entry)
    decided_at = proposal.decided_at
    return [entry for entry in found if decided_at is None or entry.at <= decided_at]
