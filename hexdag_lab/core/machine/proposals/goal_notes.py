"""Tells the task `answer` why the goal is not met, in a run in which no agent plans.

The reason goes as a note, because an answered node's code would only return the same result again. The lab proposes
that note, and nobody votes on it: the owner has asked for the check, and has written its words.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.dag.answer import GOAL_TASK
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.notes import NodeNote, NoteChange
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.votes.agent import LAB

from .kinds import with_checks
from .proposals import open_vote


def send_note(step: Step, text: str) -> None:
    """Give the task `answer` a note from the check of the goal."""
    state = step.state
    notes = FrozenDict({GOAL_TASK: NoteChange((NodeNote(text),))})
    proposal = Proposal(
        id=f"{state.run}/goal.{state.seq}",
        by=LAB,
        changeset=replace(Changeset.on(state.dag), notes=notes),
        base=state.version,
        reason=masked_words(text),
        at=step.at,
        checked=state.version,
        notebook="",
        node="",
        is_goal_note=True,
    )
    checked_proposal = with_checks(state, proposal, None)
    assert isinstance(checked_proposal, Proposal)  # a new note on the latest version cannot conflict
    open_vote(step, checked_proposal)
