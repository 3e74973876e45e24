"""What a model may read when it votes on the call of a tool, or looks at a case."""

from __future__ import annotations

from hexdag_lab.core.base.errors import AlreadyDecided
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.machine.explain.alert import Alert
from hexdag_lab.core.machine.model_calls.ledger import CallEntry
from hexdag_lab.core.machine.proposals.tool_voters import latest_request
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.tool_call import (
    CALL_FAILED,
    CALL_NOT_RUN,
    EARLIER_NO,
    LATER_NOTE,
    REPLACED,
    replaced_call,
)
from hexdag_lab.model_calls.formats.format import ChatMessage

from .call_list import ModelCall
from .call_messages import MessageText, describe_edits, edited_messages, message_alerts, message_keys, message_text
from .case_passes import was_stage
from .cases import Case
from .item_cells import shown_text
from .run_view import RunView, calls_for_reader, case_reader, case_view, why_node_is_private
from .step_list import RecordedStep

MAX_MESSAGES = 20  #: that a voting model reads; with more, it leaves the call to a person


def why_call_is_private(view: RunView, proposal: Proposal) -> str:
    """Say which node with `preview=False` hides the arguments of a call from models; empty if none does."""
    assert proposal.call is not None
    return why_node_is_private(view, proposal.call.node, proposal.base, is_private=proposal.call.is_private)


def unread_messages(view: RunView, proposal: Proposal) -> list[MessageText]:
    """Return the messages that a request shows, or the latest of too many, and then the edited ones."""
    call = proposal.call
    if call is None or view.state.queue is None:
        return []
    cases = view.cases
    unread = [message_text(cases[key], call) for key in message_keys(cases, call)[-MAX_MESSAGES - 1 :]]
    return [*unread, *edited_messages(cases, call).values()][-MAX_MESSAGES - 1 :]


def call_alerts(view: RunView, proposal: Proposal) -> list[Alert]:
    """Return what the text of a call begins with: its failure, an earlier no, and unread and edited messages."""
    call = proposal.call
    if call is None:
        return []
    alerts = [] if view.state.queue is None else message_alerts(view.cases, call)
    if proposal.call_error:
        alerts.append(Alert(kind="failed", tone="bad", headline=CALL_FAILED, details=[proposal.call_error]))
    if proposal.why_not_run:
        alerts.append(Alert(kind="failed", tone="warn", headline=CALL_NOT_RUN, details=[proposal.why_not_run]))
    if call.earlier_no:
        details = [call.earlier_no]
        if call.later_note:
            details.append(f"{LATER_NOTE}: {call.later_note}")
        alerts.append(Alert(kind="rejected", tone="warn", headline=EARLIER_NO, details=details))
    return alerts


def with_edits(refusal: AlreadyDecided, view: RunView, proposal: str, voter: str) -> AlreadyDecided:
    """Return the refusal of a late vote with the new values of edited fields, which only people may read."""
    seat = view.state.seats.get(voter)
    if refusal.rule != REPLACED or seat is None or not seat.human:
        return refusal
    latest = latest_request(view.state, view.state.proposals[proposal])
    assert latest.call is not None
    return replaced_call(proposal, latest.id, safe_line(describe_edits(view.cases, latest.call)))


def why_call_is_unreadable(view: RunView, proposal: Proposal) -> str:
    """Say why a model cannot read all that its yes would cover; empty if it can."""
    if why := why_call_is_private(view, proposal):
        return why
    messages = unread_messages(view, proposal)
    if len(messages) > MAX_MESSAGES:
        return f"more than {MAX_MESSAGES} messages wait in its group"
    return next((f"a message in its group is {each.why_hidden}" for each in messages if each.why_hidden), "")


def conversation_before(view: RunView, proposal: Proposal) -> list[ChatMessage]:
    """Return the messages of a call's node or item up to that call, each once."""
    assert proposal.call is not None
    if was_stage(view.state, proposal.call.node) and proposal.call.item in view.cases:
        view = case_view(view.cases[proposal.call.item])  # a reviewer may vote after the case was archived
    return _messages_of(view, model_calls_before(view.state, proposal))


def is_private_stage(case: Case, stage: str) -> bool:
    """Return whether `preview=False` hides a stage of a case from models, there or above it."""
    dag = case.run_state.versions[(case.version or 0) - 1].dag
    return stage in dag and any(map(case._is_private, (stage, *dag.above(stage))))


def conversation_in(case: Case, stage: str) -> list[ChatMessage]:
    """Return the messages of a case in one stage, each once."""
    entries = case.run_state.ledger.entries.values()
    return _messages_of(
        case_view(case), [call for call in entries if (call.source.node, call.source.item) == (stage, case.key)]
    )


def actions_in(case: Case, stage: str) -> list[RecordedStep]:
    """Return the actions of a case with their arguments, for an agent that has their stage in its `reads=`."""
    whole = Case(case.run_state, case.row, case_reader(RunView(case.run_state, case._reader.read)))
    return [action for action in whole.actions if action.node == stage and not action.why_no_text]


def _messages_of(view: RunView, entries: list[CallEntry]) -> list[ChatMessage]:
    """Merges model calls into one list of chat messages, without the history that each request repeats."""
    conversation: list[ChatMessage] = []
    previous: list[ChatMessage] = []
    answer = ""
    for call in calls_for_reader(view, entries):
        messages = call.messages or []
        known = len(previous) if messages[: len(previous)] == previous else 0  # an agent repeats its history
        if answer and not known:
            conversation.append({"role": "assistant", "content": answer})
        conversation += messages[known:]
        previous, answer = messages, _answer_of(call)
    if answer:
        conversation.append({"role": "assistant", "content": answer})
    return conversation


def _answer_of(call: ModelCall) -> str:
    """Return its text and the tools that it calls. An agent with an output type gives its result as such a call."""
    if call.why_no_text:
        return ""
    tools = [f"{tool['name']}({shown_text(tool['arguments'])})" for tool in call.tool_calls]
    return masked_words("\n".join(filter(None, [call.answer, *tools])))


def model_calls_before(state: RunState, proposal: Proposal) -> list[CallEntry]:
    """Return those that have led to a call. Later ones would show what a quicker person has decided."""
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
