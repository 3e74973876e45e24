"""Shows a voter what has led to a call: the results and actions of its case, and the last words of an agent."""

from __future__ import annotations

from itertools import islice
from typing import Any

from hexdag_lab.core.base.safe_text import safe, safe_line
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import counted, cut_with_count, shortened
from hexdag_lab.core.machine.explain.outline import CaseLine
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.steps import call_text

from .call_context import is_private_stage, model_calls_before, why_call_is_private
from .item_cells import leaves, shown_text
from .run_view import RunView, calls_for_reader, step_reader
from .shown_cases import shown_results
from .step_list import RecordedStep

MAX_FIELDS = 20  #: of one result
MAX_ACTIONS = 10  #: the latest of a case
MAX_FIELD, MAX_WORDS, MAX_NAME = 500, 2000, 60  #: characters
MAX_SILENT_CALLS = 10  #: that are read in search of words; each may have a long prompt


def case_so_far(view: RunView, proposal: Proposal) -> list[CaseLine]:
    """Return the lines of the earlier stages, the actions and the last words. Only a call that waits has any."""
    call = proposal.call
    if call is None or proposal.terminal or not call.arguments:
        return []
    return [*earlier_stages(view, proposal), *_earlier_actions(view, proposal), *_last_words(view, proposal)]


def earlier_stages(view: RunView, proposal: Proposal) -> list[CaseLine]:
    """Return what the stages that a call's case has passed came to. A skipped stage has no line."""
    call = proposal.call
    if call is None or not is_stage(view.state, call.node) or call.item not in view.cases:
        return []
    case = view.cases[call.item]
    results = shown_results(case)
    lines = []
    for stage in case.finished:
        if stage == call.node:  # a reviewer may vote after the case has gone on
            break
        if is_private_stage(case, stage):
            lines.append(CaseLine(kind="result", name=stage, text="hidden by preview=False"))
        elif stage in results:
            lines.append(CaseLine(kind="result", name=stage, text=_fields_text(results[stage])))
    return lines


def _fields_text(result: Any) -> str:
    """Return "total: 4097 · order: PO-97". Each field is cut by itself, so that a long one hides no other."""
    fields = []
    for path, cell in islice(leaves(result), MAX_FIELDS + 1):
        name = ".".join(map(str, path))
        text = cut_with_count(shown_text(cell, name), MAX_FIELD if path else MAX_WORDS)
        fields.append(f"{shortened(masked_text(name), MAX_NAME)}: {text}" if path else text)
    if len(fields) > MAX_FIELDS:
        fields[-1] = "and more fields"
    return safe(" · ".join(fields))


def _earlier_actions(view: RunView, proposal: Proposal) -> list[CaseLine]:
    """Return one line with what a call's case has done already, which a no cannot take back."""
    call = proposal.call
    assert call is not None
    if call.done_before:  # its card has a warning that lists them
        return []
    if not is_stage(view.state, call.node) or call.item not in view.cases:
        return []
    case = view.cases[call.item]
    actions = step_reader(view).actions(case.row.steps)
    if not actions:
        return []
    texts = [_action_text(action, is_private=is_private_stage(case, action.node)) for action in actions[-MAX_ACTIONS:]]
    if len(actions) > MAX_ACTIONS:
        texts.insert(0, counted(len(actions) - MAX_ACTIONS, "earlier action"))
    return [CaseLine(kind="actions", name="done so far", text=" · ".join(texts))]


def _action_text(action: RecordedStep, *, is_private: bool) -> str:
    title = call_text(action.name, "") if is_private else action.title
    return title if action.state == "done" else f"{title} [{action.state}]"


def _last_words(view: RunView, proposal: Proposal) -> list[CaseLine]:
    """Return those of the agent that asks. If it has called the tool without any, the latest other speaker's."""
    assert proposal.call is not None
    asker = proposal.call.speaker
    if why_call_is_private(view, proposal):
        return []
    entries = sorted(model_calls_before(view.state, proposal), key=lambda entry: entry.seq, reverse=True)
    latest = sorted(entries[:MAX_SILENT_CALLS], key=lambda entry: entry.receipt.speaker != asker)
    calls = calls_for_reader(view, latest)
    for call in map(calls.call_of, latest):  # the list itself has the oldest first
        words = (call.answer or "").strip()
        if words and words != asker:  # a group chat's manager only says who is next
            name = safe_line(shortened(call.speaker or "the model", MAX_NAME))
            return [CaseLine(kind="words", name=name, text=safe(cut_with_count(shown_text(words), MAX_WORDS)))]
    return []
