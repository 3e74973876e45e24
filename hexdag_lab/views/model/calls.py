"""Calls of language models as plain data: their sums in words, one page of a list, and the text of one call."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from fractions import Fraction
from operator import sub
from typing import Any, NamedTuple

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted, dollars, short_cost
from hexdag_lab.core.machine.budget.limits import counts_dollars
from hexdag_lab.core.machine.case_tests.results import paid_for_tests
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.model_calls import NO_CALLS, CallTotals, count_line
from hexdag_lab.model_calls.formats.format import ChatMessage
from hexdag_lab.runtime.publish.call_list import CallList, ModelCall

from . import wording
from .call_data import CallPage, CallRow, CallTextData, MessageData

PAGE = 20  #: calls
MAX_NAME, MAX_EXCERPT, MAX_NOTE = 60, 160, 400  #: characters
MAX_MESSAGES, MAX_TOOLS = 40, 20  #: of one call
MAX_PROMPT, MAX_ANSWER = 60_000, 30_000  #: characters of all messages, and of an answer or of all its tool calls


class CallsAsked(NamedTuple):
    """What a user looks at in a list: the page from `first` on, and the id of the opened call."""

    first: int = 0
    opened: str = ""
    only_failed: bool = False

    @classmethod
    def of(cls, sent: Any) -> CallsAsked:
        """Return what a page has asked for, with the right types."""
        first, opened, only_failed = sent
        return cls(int(first), str(opened), bool(only_failed))


# -- sums


def totals_by_node(state: RunState) -> dict[str, CallTotals]:
    """Return the sums of each node that has made calls in its latest pass, with that pass's retries."""
    ledger = state.ledger
    if not ledger.totals.calls:
        return {}
    found = {
        name: CallTotals._make(map(sub, account.totals, account.outside_pass, strict=False))
        for name, account in ledger.accounts.items()
        if account.totals.calls > account.outside_pass.calls
    }
    if found.pop("", None) is None:
        return found
    # Agents share an account, also for the nodes that they run.
    for entry in ledger.entries.values():
        node = entry.source.node
        if entry.source.agent and node in state.nodes and entry.version >= state.nodes[node].version:
            found[node] = found.get(node, NO_CALLS).plus(entry.receipt)
    return found


def box_labels(state: RunState) -> dict[str, tuple[str, str]]:
    """Return what the boxes of a graph say about calls, in little room: ("54 calls", "$0.38")."""
    found = totals_by_node(state).items()
    return {name: (short_count(totals), short_money(totals)) for name, totals in found if name in state.dag}


def short_count(totals: CallTotals) -> str:
    """Return the calls that were really sent: "54 calls", or "replayed" if none was."""
    sent = totals.calls - totals.replayed
    return counted(sent, "call") if sent else "replayed"


def paid_money(state: RunState) -> str:
    """Return what a run, its studies and its tests have paid for calls; empty if they have made none."""
    totals = _with_studies(state)
    tests = state.case_tests.total
    if tests:
        return f"{short_money(totals)} + {dollars(tests)} for tests"
    return short_money(totals) if totals.calls or totals.cost else ""


def _with_studies(state: RunState) -> CallTotals:
    ledger = state.ledger
    cost = ledger.totals.cost + sum(paid for paid, _ in ledger.studies.values())
    return ledger.totals._replace(cost=cost, estimated=ledger.totals.estimated + len(ledger.estimated_studies))


def short_money(totals: CallTotals) -> str:
    """Return the cost in few characters: "$0.41", "≤ $0.41" or "$0.41 + ?"."""
    known = short_cost(totals.cost, is_estimate=totals.estimated > 0)
    if totals.unpriced:
        return f"{known} + ?" if totals.cost else "$ ?"
    return known


def money_line(state: RunState) -> str:
    """Return "54 calls · $0.41 of $2.00". It is empty for a run that has neither calls nor a limit of money."""
    totals = _with_studies(state)
    limit = None if state.budget is None else state.budget.cost
    in_studies = totals.cost - state.ledger.totals.cost
    parts = [count_line(totals)] if totals.calls else []
    note = f" ({dollars(in_studies)} in studies)" if in_studies else ""
    if today := money_today(state):
        return " · ".join([*parts, f"today: {today}"])
    note += _for_tests(state.case_tests.total)
    if limit is not None and counts_dollars(state):
        return " · ".join([*parts, _money_within(totals, dollars(limit)) + note])
    if totals.calls or note:
        parts.append(totals.money + note)
    if limit is not None:
        parts.append(f"{float(state.spent()):g} of {float(limit):g} spent")
    return " · ".join(parts)


def money_today(state: RunState) -> str:
    """Return "$1.66 of $20.00"; empty without a daily budget."""
    limit = None if state.budget is None else state.budget.cost
    if limit is None or state.day is None:
        return ""
    note = _for_tests(paid_for_tests(state))
    paid_for_cases = state.paid_of_budget - state.tests_of_budget
    if not counts_dollars(state):
        return f"{float(paid_for_cases):g} of {float(limit):g} spent{note}"
    return _money_within(_with_studies(state)._replace(cost=paid_for_cases), dollars(limit)) + note


def _for_tests(paid: Fraction) -> str:
    """The calls of tests are not among the queue's own, but they are on the same bill."""
    return f", plus {dollars(paid)} for tests" if paid else ""


def _money_within(totals: CallTotals, limit: str) -> str:
    if totals.unpriced and not totals.cost:
        return f"{totals.money}, so not limited to {limit}"
    return f"{totals.money} of {limit}"


def remarks_on(totals: CallTotals) -> list[str]:
    """Return what the sum of some calls does not say by itself."""
    return [f"{totals.estimated:,} counted with an upper bound"] if totals.estimated else []


# -- a list


def call_page(name: str, calls: CallList, asked: CallsAsked, excerpt: Callable[[ModelCall], str]) -> CallPage:
    """Return one page of a list. `name` is that under which a screen asks for another."""
    totals = calls.totals
    only_failed = asked.only_failed and totals.failed > 0
    listed = calls.where(lambda entry: bool(entry.receipt.error)) if only_failed else calls
    first = max(0, min(asked.first, len(listed) - 1)) // PAGE * PAGE
    return {
        "name": name,
        "summary": " · ".join([str(totals), *remarks_on(totals)]),
        "advice": wording.clean(calls.price_advice, MAX_NOTE) if totals.unpriced else "",
        "failed": totals.failed,
        "only_failed": only_failed,
        "first": first,
        "size": PAGE,
        "total": len(listed),
        "opened": asked.opened,
        "rows": [call_row(call, excerpt(call)) for call in listed[first : first + PAGE]],
    }


def call_row(call: ModelCall, excerpt: str = "") -> CallRow:
    """Return the figures of a call."""
    return {
        "id": call.id,
        "caller": wording.clean(call.caller, MAX_NAME),
        "model": wording.clean(call.model, MAX_NAME),
        "version": call.version,
        "tokens": "" if call.input_tokens is None else f"{call.input_tokens:,} in, {call.output_tokens or 0:,} out",
        "money": call.money,
        "seconds": round(call.seconds, 3),
        "fault": wording.clean(call.fault, MAX_EXCERPT),
        "is_cut": call.is_cut,
        "excerpt": excerpt,
    }


def excerpt_of(call: ModelCall) -> str:
    """Return the beginning of what came back. The prompts of one node mostly begin alike."""
    tools = ", ".join(f"{tool['name']}(…)" for tool in call.tool_calls)
    return wording.clean(masked_words(call.answer or tools), MAX_EXCERPT)


# -- one call


def call_text(call: ModelCall) -> CallTextData:
    """Return the prompt and the answer of a call, in a size that a page can take."""
    messages = _first_and_last(call.messages or [])
    tools = call.tool_calls
    room = _room_for_each([len(message["content"]) for message in messages], MAX_PROMPT)
    shown_tools = tools[:MAX_TOOLS]
    return {
        "why_none": wording.clean(call.why_no_text, MAX_NOTE),
        "messages": [_message(each["role"], each["content"], room) for each in messages],
        "answer": _within(masked_words(call.answer or ""), MAX_ANSWER),
        "tools": [_message(each["name"], arguments_of(each), MAX_ANSWER // len(shown_tools)) for each in shown_tools],
        "more_tools": len(tools) - len(shown_tools),
        "error": safe(call.error or ""),
    }


def arguments_of(tool: dict[str, Any]) -> str:
    """Return the arguments of a tool call as text."""
    arguments = tool["arguments"]
    text = arguments if isinstance(arguments, str) else json.dumps(arguments, indent=2, ensure_ascii=False)
    return masked_words(text)


def _first_and_last(messages: list[ChatMessage]) -> list[ChatMessage]:
    """Cut the middle out of a long conversation. It begins with its task, and ends with what this call answers."""
    omitted = len(messages) - MAX_MESSAGES
    if omitted <= 0:
        return messages
    gap = {"role": "…", "content": f"{counted(omitted, 'message')} omitted; call.messages has all"}
    return [*messages[:2], gap, *messages[2 + omitted :]]


def _room_for_each(lengths: Sequence[int], room: int) -> int:
    """Return the length to which texts are cut so that all fit. Short ones leave their room to the others."""
    for done, length in enumerate(sorted(lengths)):
        share = room // (len(lengths) - done)
        if length > share:
            return share
        room -= length
    return max(lengths, default=0)


def _message(role: str, text: str, most: int) -> MessageData:
    return {"role": wording.clean(role, MAX_NAME), "text": _within(text, most)}


def _within(text: str, most: int) -> str:
    if len(text) <= most:
        return safe(text)
    half = most // 2
    return safe(f"{text[:half]}\n… {len(text) - 2 * half:,} characters omitted; run.calls has all …\n{text[-half:]}")
