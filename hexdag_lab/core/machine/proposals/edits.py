"""A person's edit of a proposal: the original is suspended until the edit is decided.

Otherwise agents could pass the original meanwhile, and a node that the person has unticked would run.
"""

from __future__ import annotations

from hexdag_lab.core.base.errors import AlreadyDecided, NotAllowed, Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import BY_EDIT, Ballot, Choice

from .electorate import may_join, may_vote


def may_edit(state: RunState, original: Proposal, name: str) -> bool:
    seat = state.seats.get(name)
    is_editable = original.changes_graph and not original.is_answer
    return seat is not None and seat.human and is_editable and may_vote(state, original, name)


def refusal_of_edit(state: RunState, m: ms.Propose) -> Refused | None:
    """Why a proposal cannot be the edit that it claims to be; None if it can."""
    original = state.proposals.get(m.edits)
    if original is None:
        return Refused(f"there is no proposal {m.edits!r} to edit", rule="unknown-proposal", fix="see run.proposals")
    if m.in_reply_to:
        return Refused("a proposal cannot both edit one and replace another", rule="edit", fix="leave out in_reply_to")
    if original.is_answer:
        text = f"{original.id} is an answer, whose words and result belong to its code, so it cannot be edited"
        return Refused(text, rule="edit", fix='ask for changes, as in p.vote("request_changes", reason="…")')
    if not may_edit(state, original, m.by):
        text = f"only a person who may vote on the change {original.id} can edit it, not {m.by}"
        return NotAllowed(text, rule="person", fix="make a proposal of your own")
    if original.terminal:
        text = f"{original.id} is {original.state}, so it can no longer be edited"
        return AlreadyDecided(text, rule="decided", fix="propose a change of the graph as it is now")
    return None


def object_to_original(step: Step, edit: ms.Propose, original: Proposal) -> None:
    """Cast the editor's no, which decides nothing until the edit has ended. The edit's signature stands for it."""
    if original.state is ProposalState.APPROVED:  # it waits for a node, so there is still time
        assert original.effect is not None
        step.emit(
            ev.ProposalRevised,
            proposal=original.id,
            changeset=original.changeset,
            effect=original.effect,
            why="",
            asks=(edit.by,),
            keeps_effect=True,
        )
    if may_join(original, seat := step.state.seats[edit.by]):
        step.emit(ev.VoterAdded, proposal=original.id, seat=seat)
    ballot = Ballot(Choice.REJECT, f"edited by {edit.by}: see {edit.id}", edit.by, step.at, BY_EDIT)
    step.emit(ev.BallotCast, proposal=original.id, ballot=ballot)
