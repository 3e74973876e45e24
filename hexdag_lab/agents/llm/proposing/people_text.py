"""What a planner reads of people's notes and noes, so that a repair neither undoes a note nor gets around a no.

No recording is keyed by this text, since a note or a no may come at any moment.
"""

from __future__ import annotations

from hexdag_lab.agents.prompts.context import framed
from hexdag_lab.agents.prompts.discussion import words_of
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.noes import noes_of_people
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.steps import call_text
from hexdag_lab.runtime.publish.call_context import why_call_is_unreadable
from hexdag_lab.runtime.publish.run_view import RunView

from .proposals_text import left_out

MAX_LISTED = 20  #: notes, and rejected calls
MAX_WORDS = 1000  #: characters of a note, a reason or a call, which every later prompt repeats


def notes_and_noes_text(run: RunView) -> list[str]:
    """The parts of a prompt with the notes for nodes, and with the calls that people have rejected."""
    if run.state.queue is not None:
        return []
    return [*_notes_text(run.state), *_noes_text(run)]


def _notes_text(state: RunState) -> list[str]:
    notes = [(node, note) for node, rec in state.nodes.items() for note in rec.notes.given]
    if not notes:
        return []
    notes.sort(key=lambda pair: pair[1].version)
    lines = ["Notes that people have sent to nodes, oldest first. A new node does not get them, so keep to them:"]
    lines += left_out(len(notes) - MAX_LISTED)
    lines += [f"- For {node}, from {_words(state, note.by, note.text)}" for node, note in notes[-MAX_LISTED:]]
    return ["\n".join(lines)]


def _noes_text(run: RunView) -> list[str]:
    state = run.state
    rejected = (vote for vote in state.proposals.values() if vote.call is not None and noes_of_people(vote))
    votes = [vote for vote in rejected if not why_call_is_unreadable(run, vote)]
    if not votes:
        return []
    votes.sort(key=lambda vote: (vote.at, vote.id))
    lines = ["Calls that people have rejected, oldest first. Do not plan another way to do the same:"]
    lines += left_out(len(votes) - MAX_LISTED)
    for vote in votes[-MAX_LISTED:]:
        lines += _lines_of_no(state, vote)
    return ["\n".join(lines)]


def _lines_of_no(state: RunState, vote: Proposal) -> list[str]:
    call = vote.call
    assert call is not None
    text = masked_words(call_text(call.name, call.arguments, MAX_WORDS))
    lines = [f"- {call.node} has asked for {framed(text, call.node, len(text))}"]
    for ballot in noes_of_people(vote):
        lines.append(f"  A no from {_words(state, ballot.voter, ballot.reason) if ballot.reason else ballot.voter}")
    return lines


def _words(state: RunState, by: str, text: str) -> str:
    return words_of(state, by, shortened(masked_words(text), MAX_WORDS))
