"""How far a no reaches outside queues: to the equal calls of other nodes and of forks, and up to a later note."""

from __future__ import annotations

import json
from dataclasses import replace

from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.dag.notes import NodeNote
from hexdag_lab.core.machine.proposals.tool_votes import describe_objections, objections_to
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.steps import StepIntent
from hexdag_lab.core.votes.ballot import Ballot

from .record import InheritedNo, StepEntry


def noes_of_people(vote: Proposal) -> list[Ballot]:
    """Return the ballots with which people have rejected a call; none if it is open or approved."""
    if vote.state not in (ProposalState.REJECTED, ProposalState.EXPIRED):
        return []
    return [ballot for ballot in objections_to(vote) if ballot in vote.ballots_of_people]


def is_rejected(state: RunState, entry: StepEntry) -> bool:
    """Whether voters have said no to a step's call, even if its caller has not got that yet."""
    vote = state.proposals.get(entry.request)
    return vote is not None and vote.state is ProposalState.REJECTED


def rejections_elsewhere(state: RunState, node: str, intent: StepIntent) -> list[StepEntry]:
    """Return the steps of other nodes in which a person has rejected an equal call, the latest first.

    Nodes have different inputs, so only the arguments and the injected data count. A person's later yes overrules a
    no once its call may have acted."""
    steps_by_node = state.steps.voted.get(intent.digest)
    if intent.place.stage or steps_by_node is None:
        return []
    rejections = _equal_steps(state, intent, set(steps_by_node) - {node})
    rejections = [entry for entry in rejections if noes_of_people(state.proposals[entry.request])]
    if not rejections:
        return []
    approvals = (entry for entry in _equal_steps(state, intent, set(steps_by_node)) if entry.may_have_acted)
    by_people = (entry for entry in approvals if state.proposals[entry.request].ballots_of_people)
    last_yes = max((_decided_at(state, entry) for entry in by_people), default=0.0)
    standing = (entry for entry in rejections if _decided_at(state, entry) >= last_yes)
    return sorted(standing, key=lambda entry: entry.seq, reverse=True)


def noes_to_inherit(state: RunState) -> tuple[InheritedNo, ...]:
    """Return the noes of people that stand in a run, for its fork."""
    noes = [no for equal_noes in state.steps.inherited_noes.values() for no in equal_noes if _stands(state, no)]
    ids = (id_ for by_node in state.steps.voted.values() for of_node in by_node.values() for id_ in of_node)
    by_vote = {entry.request: entry for entry in map(state.steps.entries.__getitem__, ids)}
    for entry in sorted(by_vote.values(), key=lambda entry: entry.seq):
        vote = state.proposals.get(entry.request)
        if vote is not None and noes_of_people(vote):
            intent = replace(entry.intent, arguments="", injected="")
            no = InheritedNo(entry.node, intent, f"{describe_objections(vote)} (in run {state.run})")
            if _stands(state, no, since=_decided_at(state, entry)):
                noes.append(no)
    return tuple(noes)


def inherited_no(state: RunState, node: str, intent: StepIntent) -> str:
    """Return who has rejected an equal call before this run was forked, and why; empty if nobody has."""
    for no in reversed(state.steps.inherited_noes.get(intent.digest, ())):
        if _is_about(no, node, intent) and _stands(state, no):
            return no.text
    return ""


def _is_about(no: InheritedNo, node: str, intent: StepIntent) -> bool:
    is_other_item = no.node == node and no.intent.place.root != intent.place.root
    return not is_other_item and not _has_other_subject(no.intent, intent)


def _stands(state: RunState, no: InheritedNo, since: float = 0.0) -> bool:
    """Whether no person has approved that call since a time, so that it may have acted."""
    if (steps_by_node := state.steps.voted.get(no.intent.digest)) is None:
        return True
    entries = _equal_steps(state, no.intent, set(steps_by_node))
    tries = (entry for entry in entries if entry.may_have_acted and _is_about(no, entry.node, entry.intent))
    approvals = (entry for entry in tries if state.proposals[entry.request].ballots_of_people)
    return all(_decided_at(state, entry) < since for entry in approvals)


def _equal_steps(state: RunState, intent: StepIntent, nodes: set[str]) -> list[StepEntry]:
    """Return the steps of some nodes in which an equal call was put to the vote."""
    steps_by_node = state.steps.voted[intent.digest]
    entries = (state.steps.entries[id_] for node in sorted(nodes) for id_ in steps_by_node[node])
    voted = (entry for entry in entries if entry.request in state.proposals)
    return [entry for entry in voted if not _has_other_subject(entry.intent, intent)]


def _has_other_subject(one: StepIntent, other: StepIntent) -> bool:
    return bool(one.subject and other.subject) and not one.has_subject_of(other)


def _decided_at(state: RunState, entry: StepEntry) -> float:
    return state.proposals[entry.request].decided_at or 0.0


def describe_rejection(state: RunState, node: str, rejected: StepEntry) -> str:
    """Return an earlier no for the card of a call of `node`: "dana said no: wrong address (in send_offer)"."""
    text = describe_objections(state.proposals[rejected.request])
    if rejected.node == node or rejected.intent.place.stage:
        return text
    return f"{text} (in {rejected.node})"


def no_since_request(state: RunState, request: Proposal) -> str:
    """Return a person's no to another node's equal call, for a card that was open already; empty if there is none."""
    for id_ in state.steps.awaited.get(request.id, ()):
        waiting = state.steps.entries[id_]
        if rejections := rejections_elsewhere(state, waiting.node, waiting.intent):
            return describe_rejection(state, waiting.node, rejections[0])
    return ""


def rejected_forerunner(state: RunState, request: Proposal) -> Proposal | None:
    """Return the rejected call that an open one repeats with a change; None if there is none.

    That is the latest decided call of its tool in the same node or item that shares half of its arguments."""
    call = request.call
    if call is None or request.terminal or not call.arguments:
        return None
    arguments = json.loads(call.arguments)
    voted_ids = (id_ for ids in state.steps.scope(call.node, call.scope).votes.values() for id_ in ids)
    steps = (state.steps.entries[id_] for id_ in voted_ids)
    for step in sorted(steps, key=lambda step: step.seq, reverse=True):
        vote = state.proposals.get(step.request)
        if vote is None or vote.call is None or vote.call.name != call.name:
            continue
        if not vote.terminal or (vote.decided_at or 0.0) > request.at:  # calls that have waited side by side
            continue
        earlier_arguments = json.loads(vote.call.arguments or "{}")
        equal_count = sum(item in earlier_arguments.items() for item in arguments.items())
        if equal_count >= len(arguments) // 2:
            return vote if vote.state is ProposalState.REJECTED and objections_to(vote) else None
    return None


def has_read_note_since(state: RunState, rejected: StepEntry) -> bool:
    """Whether the present attempt of a step's node has read a note that came after the no to that step."""
    return bool(_notes_read_since(state, rejected))


def describe_later_note(state: RunState, node: str, rejected: StepEntry) -> str:
    """Return the note that has led `node` to ask again: "dana wrote: book it after all"; empty if there is none."""
    if rejected.node != node or rejected.intent.place.stage:
        return ""
    notes = _notes_read_since(state, rejected)
    return f"{notes[-1].by} wrote: {masked_text(notes[-1].text)}" if notes else ""


def _notes_read_since(state: RunState, rejected: StepEntry) -> list[NodeNote]:
    notes = state.nodes[rejected.node].notes
    decided_at = _decided_at(state, rejected)
    later_notes = (note for note in notes.given if state.versions[note.version - 1].at > decided_at)
    return list(filter(notes.step_of, later_notes))
