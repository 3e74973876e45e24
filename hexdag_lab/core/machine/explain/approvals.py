"""The alert that a card begins with if its change bears on which calls need a vote."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, first_lines, listed
from hexdag_lab.core.evidence.case_summary import CasesSummary
from hexdag_lab.core.evidence.vote_changes import VotedCall, describe_sums
from hexdag_lab.core.machine.case_tests.review import ended_test
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.tool_changes import ApprovalChange

from .alert import Alert

MAX_NAMES = 5  #: of tools, or of what a rule reads
MAX_CALLS = 5  #: that are listed

_SHIFTS = {"loses": "loses its vote", "gains": "needs a vote now", "raises": "approve= raises"}


def approval_alert(state: RunState, proposal: Proposal) -> Alert | None:
    """Say that a change touches `approve=`. After its test, begin with the past calls that lose or gain a vote."""
    test = ended_test(state, proposal.id)
    shifted = [] if test is None else test.vote_changes
    if not proposal.touches_approve and not shifted:
        return None
    lines = [*_describe_shifts(shifted, is_partial=test is not None and bool(test.not_checked))]
    if not lines:
        tools = listed([change.tool for change in proposal.approval_changes], most=MAX_NAMES)
        lines.append(f"This changes which calls of {tools} need a vote.")
    lines += map(describe_change, proposal.approval_changes)
    if test is not None:
        lines += _describe_limits(test)
    elif state.queue is not None and not proposal.terminal:
        lines.append("A test counts the past calls that would lose or gain a vote.")
    headline, *details = map(safe_line, lines)
    return Alert(
        kind="approvals",
        tone="bad" if any(call.shift == "loses" for call in shifted) else "warn",
        headline=headline,
        details=details,
        cases=first_lines([safe_line(_describe_call(call)) for call in shifted], MAX_CALLS),
    )


def describe_change(change: ApprovalChange) -> str:
    """One sentence on how a proposal changes the `approve=` of a tool."""
    if change.kind == "removed":
        return f"The proposal removes the approve= of {change.tool}, or the whole tool."
    if change.kind == "added":
        return f"The proposal gives {change.tool} an approve=."
    if change.names:
        return (
            f"The proposal changes {listed(change.names, most=MAX_NAMES)}, which the approve= of {change.tool} reads."
        )
    return f"The proposal changes the approve= of {change.tool}, or what that reads."


def _describe_shifts(shifted: Sequence[VotedCall], *, is_partial: bool) -> Iterator[str]:
    """Yields sentences, tool by tool, on the past calls that would lose or gain a vote, or make `approve=` raise."""
    for shift, tool in dict.fromkeys((call.shift, call.tool) for call in shifted):
        calls = [call for call in shifted if (call.shift, call.tool) == (shift, tool)]
        subject = f"{counted(len(calls), 'past call')} of {tool}"
        sums = describe_sums(calls)
        in_all = f": {sums} in all" if sums else ""
        if is_partial and shift != "raises":  # the cases that could not be checked may have further ones
            subject = f"At least {subject}"
            in_all = f": {sums} or more" if sums else ""
        if shift == "loses":
            yield f"{subject} would lose {'its' if len(calls) == 1 else 'their'} vote{in_all}."
            if overruled := sum(call.was_overruled for call in calls):
                yield f"Voters have rejected or corrected {overruled:,} of them."
        elif shift == "gains":
            yield f"{subject} would gain a vote{in_all}."
        else:
            errors = listed(sorted({call.error for call in calls}), most=MAX_NAMES)
            yield f"approve= raises {errors} on {subject}{in_all}. Such a call waits for a vote; fix the rule."


def _describe_limits(test: CasesSummary) -> Iterator[str]:
    """Say what the counts rest on, so that none of zero reads as a pass."""
    shifted = {call.tool for call in test.vote_changes if call.shift != "raises"}
    if unexplained := sorted(shifted.difference(test.touched_tools)):
        tools = listed(unexplained, most=MAX_NAMES)
        yield f"The approve= of {tools} looks unchanged, so it may read a file, the environment or the clock."
    called = {call.tool for case in test.cases for run in case.proposed[:1] for call in run.votes}
    if unseen := [tool for tool in test.touched_tools if tool not in called]:
        yield f"Its test has seen no call of {listed(unseen, most=MAX_NAMES)} as proposed."
    elif not test.vote_changes:
        yield "No call in its test loses or gains a vote. Other calls may."
    unchecked = f", of which {len(test.not_checked):,} could not be checked" if test.not_checked else ""
    yield f"Counted in {counted(len(test.cases), 'tested case')}{unchecked}."


def _describe_call(call: VotedCall) -> str:
    return f"{call.key}: {call.tool}({describe_sums([call]) or '…'}), {_SHIFTS[call.shift]}"
