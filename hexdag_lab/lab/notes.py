"""`Run.steer` and `Run.remove_notes`: a person's notes for a node."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from hexdag_lab.core.base.errors import Refused, UnknownNode
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.notes import NodeNote, NoteChange
from hexdag_lab.core.machine.explain.notes import excerpt
from hexdag_lab.core.machine.explain.turns import why_no_plan
from hexdag_lab.core.machine.proposals.apply_proposal import missing_votes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.runtime.publish.feed import Feed

from .waiting import wait

MAX_WAIT = 600.0  #: seconds; a model's own timeout normally ends its turn much earlier


def with_note(dag: Dag, node: str, text: str, *, remember: bool = False) -> Changeset:
    """Return the change that gives a node a note."""
    if not isinstance(text, str):
        raise TypeError(f"the note must be text, not {type(text).__name__}")
    change = NoteChange((NodeNote(text),), is_remembered=bool(remember))
    return replace(Changeset.on(dag), notes=FrozenDict({node: change}))


def without_notes(state: RunState, node: str, text: str | None) -> Changeset:
    """Return the change that removes a node's notes with this text, or else all."""
    if not isinstance(text, str | None):
        raise TypeError(f"text must be the text of a note, not {type(text).__name__}")
    given = state.nodes[node].notes.given
    if not given:
        raise Refused(f"{node} has no notes", rule="no-note", fix="withdraw a note that still waits for its vote")
    notes = tuple(note for note in given if text is None or _as_shown(note.text) == _as_shown(text))
    if not notes:
        texts = listed([excerpt(note.text) for note in given])
        raise Refused(f"{node} has no such note, only {texts}", rule="no-note", fix="give the whole text of one")
    return replace(Changeset.on(state.dag), notes=FrozenDict({node: NoteChange(dropped=notes, is_removal=True)}))


def _as_shown(text: str) -> str:
    """A screen knows a note only without its keys."""
    return safe(masked_words(text)).strip()


def wait_for_plan(feed: Feed, node: str) -> None:
    """Wait while agents may be about to add a node. Raises `UnknownNode` if that is up to a person, or no plan came."""
    with suppress(TimeoutError):
        wait(feed, lambda state: node in state.dag or not _is_planning(state, node), MAX_WAIT, lambda _: "")
    for proposal in _adding(feed.state, node):
        problem = f"{node} is not in run {feed.state.run} yet, because {proposal.id} is still open"
        raise UnknownNode(f"{problem}; decide that first, as in run.proposal({proposal.id!r}).vote(…)")
    if why := why_no_plan(feed.state):
        raise UnknownNode(f"{node} is not in run {feed.state.run}, because {why}")


def wait_for_agents(feed: Feed, proposal: str) -> None:
    """Wait until the agents have voted on a note. They are only asked while a process leads the run."""
    with suppress(TimeoutError):
        wait(feed, lambda state: not missing_votes(state.proposals[proposal]), MAX_WAIT, lambda _: "")


def _adding(state: RunState, node: str) -> list[Proposal]:
    if node in state.dag:
        return []
    return [proposal for proposal in state.open_proposals() if node in proposal.changeset.added]


def _is_planning(state: RunState, node: str) -> bool:
    if any(state.seats[turn.agent].plans for turn in state.discussion.open if turn.agent in state.seats):
        return True
    return any(missing_votes(proposal) for proposal in _adding(state, node))
