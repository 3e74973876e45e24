"""Calls of tools that are put to the vote, as plain data for cards and terminals."""

from __future__ import annotations

import json
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from hexdag_lab.core.base.safe_text import visible
from hexdag_lab.core.base.wording import counted, first_few
from hexdag_lab.core.dag.tasks import task_of
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.explain.cancelling import cancel_warning
from hexdag_lab.core.machine.explain.influence import Influence, influence_of
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.proposals.call_ballots import why_not_editable, why_not_for_all
from hexdag_lab.core.machine.proposals.electorate import may_vote
from hexdag_lab.core.machine.proposals.tool_voters import is_left_to_agents, visible_to
from hexdag_lab.core.machine.proposals.tool_votes import approvers, describe_objections
from hexdag_lab.core.machine.queues.table import is_stage
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.noes import no_since_request, rejected_forerunner
from hexdag_lab.core.machine.steps.shown_data import notes_on_changes
from hexdag_lab.core.proposals.corrections import editable_arguments
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.tool_call import (
    CALL_FAILED,
    CALL_NOT_RUN,
    EARLIER_NO,
    LATER_NOTE,
    NEW_MESSAGE,
    ProposedCall,
    caller_in,
)
from hexdag_lab.core.votes.ballot import OBJECTIONS, Choice
from hexdag_lab.core.votes.policies.people import OwnerDecides, deadline_of
from hexdag_lab.core.votes.policies.presets import solo
from hexdag_lab.runtime.publish.run_view import Read

from .call_fields import argument_data, injected_fields
from .call_messages import group_data, message_line, read_inline
from .due_votes import awaited
from .tool_data import ArgumentData, CallVote, DecidedCallsData, ToolCallRow, ToolCallsData
from .wording import NOT_SIGNED_IN, clean

MAX_ROWS = 100
FIRST_ROWS = 10  #: that a card shows unfolded
DECIDED_PAGE = 20  #: calls
MAX_CARD_TEXT = 300_000  #: characters of arguments on a card; a row is whole, or waits for its turn
MAX_NAME = 60
MAX_REASON = 500
MAX_DIFFERENCES = 3  #: arguments that are quoted from a rejected call
APPROVED_EARLY = "Approved. It runs if its node, which is starting again, makes the same call."
UNREADABLE = "You may not read the arguments of this call, so you cannot approve it. Leave it to a person."


def call_of(proposal: Proposal) -> ProposedCall:
    assert proposal.call is not None
    return proposal.call


def is_person(state: RunState, viewer: str) -> bool:
    return viewer in state.seats and state.seats[viewer].human


def shown_to(state: RunState, proposal: Proposal, viewer: str) -> Proposal:
    """Return a proposal without what a viewer may not read. `preview=False` leaves a call to the run's people."""
    if proposal.call is None or is_person(state, viewer):
        return proposal
    proposal = visible_to(state, proposal, viewer)
    call = call_of(proposal)
    if call.arguments and not _is_private(state, proposal):
        return proposal
    hidden = replace(call.without_text(), item=None)
    ballots = tuple(ballot.without_text() for ballot in proposal.ballots)
    return replace(proposal, call=hidden, ballots=ballots, why="", call_error=proposal.call_error.partition(":")[0])


def _is_private(state: RunState, proposal: Proposal) -> bool:
    call = call_of(proposal)
    dag = state.versions[proposal.base - 1].dag
    above = dag.above(call.node) if call.node in dag else ()
    return call.is_private or any(dag.nodes[name].preview is False for name in above)


def is_unreadable(state: RunState, id_: str, viewer: str) -> bool:
    """Whether a proposal is a call whose arguments one of its voters is not shown."""
    proposal = state.proposals[id_]
    call = shown_to(state, proposal, viewer).call
    return may_vote(state, proposal, viewer) and call is not None and not call.arguments


def grouped(state: RunState, proposals: Iterable[Proposal]) -> list[list[Proposal]]:
    """Return the open proposals of each card: a change alone, and the calls of one tool together."""
    groups: dict[str, list[Proposal]] = {}
    for proposal in proposals:
        if not is_left_to_agents(state, proposal):
            groups.setdefault(card_key(state, proposal), []).append(proposal)
    return list(groups.values())


def card_key(state: RunState, proposal: Proposal) -> str:
    call = proposal.call
    if call is None or proposal.terminal:
        return proposal.id
    kind = call.name if call.repeat is None else f"{call.name} again"  # no "Approve all" for new calls covers a repeat
    if call.item is not None or call.earlier is not None:  # items, and "All were done", belong to one node
        return f"{state.run} {call.node} {kind}"
    return f"{state.run} {kind}"


def calls_data(state: RunState, proposals: Sequence[Proposal], viewer: str) -> ToolCallsData:
    """Return the card of a group. If not all calls are in sight, those on which the viewer has voted come last."""
    rows = []
    room = MAX_CARD_TEXT
    listed = list(proposals)
    if len(listed) > FIRST_ROWS or sum(len(call_of(request).arguments) for request in listed) > room:
        listed.sort(key=lambda proposal: viewer in proposal.cast())
    for proposal in listed[:MAX_ROWS]:
        room -= len(call_of(proposal).arguments)
        if room < 0:
            break
        row = call_row(state, shown_to(state, proposal, viewer), viewer)
        rows.append(row)
        if row["group"] is not None:
            room -= sum(len(message_line(message)) for message in row["group"]["unread"])
    call = call_of(proposals[0])
    return {
        "key": card_key(state, proposals[0]),
        "node": call.node,
        "speakers": _speakers_of(proposals),
        "caller": _caller_of(proposals),
        "wants": _wants(proposals),
        "needs": _needs(state, listed, viewer),
        "tool": clean(call.name, MAX_NAME),
        "rows": rows,
        "more": len(proposals) - len(rows),
        "trust": trust_line(state, proposals),
        "reworded": [
            request.id
            for request in proposals
            if _is_reworded(request) and why_not_for_all(state, request, viewer) is None
        ],
    }


def _needs(state: RunState, proposals: Sequence[Proposal], viewer: str) -> str:
    """Return whose vote is missing on the first call on which the viewer has not voted, or else on the first."""
    proposal = next((call for call in proposals if viewer not in call.cast()), proposals[0])
    needed = awaited(state, proposal, viewer)
    return needed.words(viewer) if needed.names else ""


def _is_reworded(proposal: Proposal) -> bool:
    earlier = call_of(proposal).earlier
    return not proposal.terminal and earlier is not None and earlier.is_reworded


def _is_decided_call(proposal: Proposal) -> bool:
    return proposal.call is not None and proposal.terminal and not proposal.replaced_by


def decided_calls(state: RunState, viewer: str, first: int) -> DecidedCallsData:
    found = [proposal for proposal in state.proposals.values() if _is_decided_call(proposal)]
    found.sort(key=lambda proposal: proposal.decided_at or proposal.at, reverse=True)
    first = max(0, first)
    calls = [(one.state.value, calls_data(state, [one], viewer)) for one in found[first : first + DECIDED_PAGE]]
    return {"first": first, "size": DECIDED_PAGE, "total": len(found), "calls": calls}


def heading_of(proposals: Sequence[Proposal]) -> str:
    """Return "solve wants to call refund, 3 times", or "agent Billing in solve wants to call refund"."""
    text = f"{_caller_of(proposals)} {_wants(proposals)} to call {clean(call_of(proposals[0]).name, MAX_NAME)}"
    return text if len(proposals) == 1 else f"{text}, {len(proposals):,} times"


def nodes_of(proposals: Sequence[Proposal]) -> list[str]:
    return list(dict.fromkeys(call_of(proposal).node for proposal in proposals))


def _caller_of(proposals: Sequence[Proposal]) -> str:
    nodes = nodes_of(proposals)
    if len(nodes) == 1:
        return caller_in(nodes[0], _speakers_of(proposals))
    place = counted(len(nodes), "node")
    # The calls are listed by their nodes, so an agent's name is enough.
    return caller_in(place, _speakers_of(proposals)).removesuffix(f" in {place}")


def _wants(proposals: Sequence[Proposal]) -> str:
    if proposals[0].terminal:
        return "asked"
    subjects = _speakers_of(proposals) or nodes_of(proposals)
    return "want" if len(subjects) > 1 else "wants"


def _speakers_of(proposals: Sequence[Proposal]) -> list[str]:
    """Return the agents that ask; none if any of the calls has no name, since a title speaks for all."""
    names = dict.fromkeys(clean(call_of(proposal).speaker, MAX_NAME) for proposal in proposals)
    return list(names) if all(names) else []


def item_noun(state: RunState, node: str) -> str:
    return "case" if is_stage(state, node) else "item"


def item_name(item: object) -> str:
    return "" if item is None else clean(str(item), MAX_NAME)


def call_row(state: RunState, proposal: Proposal, viewer: str, read: Read = read_inline) -> ToolCallRow:
    call = call_of(proposal)
    electorate = proposal.electorate
    policy = state.policy_for(proposal)
    votes = [
        CallVote(voter=clean(one.voter, MAX_NAME), choice=one.choice.value, reason=clean(one.reason, MAX_REASON))
        for one in proposal.seen_by(viewer, policy)
    ]
    influence = None
    why_no_edit = "You cannot vote on this call."
    if not proposal.terminal and may_vote(state, proposal, viewer):
        influence = influence_of(state, proposal, viewer)
        why_no_edit = visible(str(why_not_editable(state, proposal, viewer) or ""))
    why_person = call.needs_person if electorate is None else electorate.needs_person
    warnings = [f"Only a person may decide ({visible(why_person)})"] if why_person else []
    if call.repeat is not None and not proposal.terminal:
        warnings.insert(0, visible(call.repeat.warning))
    if cancel := cancel_warning(state, proposal):
        warnings.insert(0, cancel)
    if call.injected:
        warnings += notes_on_changes(state, proposal.id)
    if (correction := call.earlier_correction) is not None and not proposal.terminal:
        values = ", ".join(argument_lines(replace(call, arguments=correction.arguments)))
        warnings.append(f"That correction, {values}, no longer holds")
    if earlier_no := call.earlier_no or no_since_request(state, proposal):
        warnings.append(f"{EARLIER_NO}: {clean(earlier_no, MAX_REASON)}")
    elif similar_no := _similar_no(state, proposal, viewer):
        warnings.append(similar_no)
    if call.later_note:
        warnings.append(f"{LATER_NOTE}: {clean(call.later_note, MAX_REASON)}")
    if call.earlier_run:
        warnings.append(f"An equal call has run in {call.earlier_run}")
    return {
        "id": proposal.id,
        "node": call.node,
        "title": _title_of(state, call.node),
        "item": item_name(call.item),
        "noun": item_noun(state, call.node),
        "speaker": clean(call.speaker, MAX_NAME),
        "arguments": _arguments(proposal, may_edit=not why_no_edit),
        "injected": injected_fields(call.injected),
        "at": proposal.at,
        "why_person": ". ".join(warnings),
        "done_before": [visible(line) for line in call.done_before],
        "votes": votes,
        "status": _outcome(proposal) if proposal.terminal else _wait(state, proposal, viewer, influence),
        "has_failed": bool(proposal.call_error or proposal.why_not_run),
        "deadline": None if electorate is None or proposal.terminal else deadline_of(policy, electorate),
        "barred": _barred(state, proposal, viewer),
        "has_voted": viewer in proposal.cast(),
        "advice": _advice(state, proposal, viewer) if influence == "advice" else "",
        "is_repeat": call.earlier is not None and not proposal.terminal,
        "why_no_edit": why_no_edit,
        "tells_model": call.tells_model and not call.has_edited,
        "group": None if proposal.terminal else group_data(state, call, read),
    }


def _similar_no(state: RunState, proposal: Proposal, viewer: str) -> str:
    """Return "A similar call, with amount=99, was rejected before: dana said no"; empty if there is none."""
    rejected = rejected_forerunner(state, proposal)
    if rejected is None:
        return ""
    rejected = shown_to(state, rejected, viewer)
    present_lines = argument_lines(call_of(proposal))
    old_lines = [clean(line, MAX_NAME) for line in argument_lines(call_of(rejected)) if line not in present_lines]
    difference = f", with {first_few(old_lines, MAX_DIFFERENCES)}," if old_lines else ""
    return f"A similar call{difference} was rejected before: {clean(describe_objections(rejected), MAX_REASON)}"


def _title_of(state: RunState, node: str) -> str:
    task = task_of(state.dag.nodes[node]) if node in state.dag else None
    return clean(node if task is None else task.shown_title, MAX_NAME)


def _arguments(proposal: Proposal, *, may_edit: bool) -> list[ArgumentData] | None:
    call = call_of(proposal)
    if call.arguments and proposal.correction is not None:
        return argument_data(proposal.correction.applied_to(call.arguments), before=call.arguments)
    before = ""
    if call.earlier is not None and proposal.state is not ProposalState.APPLIED:  # it would pass for a correction
        before = call.earlier.arguments
    editable = editable_arguments(call) if may_edit else {}
    return argument_data(call.arguments, before=before, editable=editable)


def argument_lines(call: ProposedCall) -> list[str]:
    """Return each argument in full on one line, where no value can imitate another argument."""
    arguments = json.loads(call.arguments or "{}")
    return [visible(f"{name}={json.dumps(value, ensure_ascii=False)}") for name, value in arguments.items()]


def step_data(call: ProposedCall) -> dict[str, Any]:
    """Return a call for programs, with the names of `proposal.step`."""
    item = item_data(call.item)
    data = {"node": call.node, "item": item, "name": call.name, "arguments": json.loads(call.arguments or "null")}
    return data | {"speaker": call.speaker} if call.speaker else data


def item_data(item: object) -> int | str | None:
    return item if isinstance(item, int | str | None) else str(item)


def _wait(state: RunState, proposal: Proposal, viewer: str, influence: Influence | None) -> str:
    if proposal.state is ProposalState.APPROVED:
        return APPROVED_EARLY
    needed = awaited(state, proposal, viewer)
    if viewer not in needed.names:
        return f"Waits for {needed.words()}" if needed.names else ""
    if influence == "decides" or proposal.sealed_to(viewer, state.policy_for(proposal)):
        return ""
    return "Needs other votes besides yours"


def _outcome(proposal: Proposal) -> str:
    if proposal.replaced_by:
        return f"Replaced by {proposal.replaced_by}, because {NEW_MESSAGE}"
    if proposal.was_done:
        return clean(f"Marked as done by {proposal.decided_by}", MAX_REASON)
    failure = f". {CALL_FAILED}: {proposal.call_error}" if proposal.call_error else ""
    if proposal.why_not_run:
        failure = f". {CALL_NOT_RUN}: {proposal.why_not_run}"
    if proposal.correction is not None:
        return clean(f"Corrected and approved by {proposal.correction.by}{failure}", MAX_REASON)
    if proposal.state is ProposalState.APPLIED:
        return clean(f"Approved by {', '.join(approvers(proposal))}{failure}", MAX_REASON)
    against = [ballot.voter for ballot in proposal.ballots if ballot.choice in OBJECTIONS]
    if proposal.state is ProposalState.REJECTED and against:
        is_refused = any(ballot.choice is Choice.REJECT for ballot in proposal.ballots)
        outcome = "Rejected" if is_refused else "Sent back"
        return clean(f"{outcome} by {', '.join(against)}", MAX_REASON)
    return clean(f"Not run: {proposal.why or proposal.state.lower()}", MAX_REASON)


def _advice(state: RunState, proposal: Proposal, viewer: str) -> str:
    needed = needed_for(state, proposal, viewer)
    if len(needed.names) > 1:
        return f"Your vote is advice: the decision is up to {needed.words()}."
    text = f"Your vote is advice: only {needed.words()} decides."
    owner = clean(state.owner, MAX_NAME)
    if state.queue is not None:
        return f"{text} {owner} can change that with lab.queue({state.run!r}).propose_rules(tool_policy=…)."
    if state.tool_policy not in (OwnerDecides(), solo()):
        return text
    return (
        f"{text} To let you decide later calls, {owner} passes tool_policy=hx.HumanApproval() to lab.live or lab.start."
    )


def has_objected(proposal: Proposal, viewer: str) -> bool:
    ballot = proposal.cast().get(viewer)
    return ballot is not None and ballot.choice in OBJECTIONS


def _barred(state: RunState, proposal: Proposal, viewer: str) -> str:
    if not viewer:
        return NOT_SIGNED_IN.format("vote")
    if proposal.state is ProposalState.APPROVED:
        return "This call needs no more votes."
    if not may_vote(state, proposal, viewer):
        return f"You cannot vote, because {clean(viewer, MAX_NAME)} is not among the voters on this call."
    return "" if call_of(proposal).arguments else UNREADABLE


def trust_line(state: RunState, proposals: Sequence[Proposal]) -> str:
    """Return how the agents stand with the tool of some calls; empty unless they can earn trust."""
    policy = state.tools.vote.earned_trust
    credit = next(filter(None, map(state.tools.credit_for, reversed(proposals))), None)
    if policy is None or credit is None:
        return ""
    checks = f"check {float(policy.spot_checks * 100):.3g} % of the approvals"
    return f"{credit}. People {checks}." if credit.is_trusted else f"{credit}. After that, people {checks}."


def is_about_call(state: RunState, event: ev.AnyEvent) -> bool:
    """Whether an event is one of the several that each vote on a call makes."""
    if isinstance(event, ev.ProposalMade):
        return event.proposal.call is not None
    if isinstance(event, ev.NodeParked):
        return not event.gave_up
    if isinstance(event, ev.StepReached | ev.NodeUnparked):
        return True
    proposal = state.proposals.get(event.proposal) if isinstance(event.proposal, str) else None
    return proposal is not None and proposal.call is not None
