"""The votes that are saved while no process leads their run."""

from __future__ import annotations

import time
from contextlib import suppress

from hexdag_lab.core.base.errors import LabInUse
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.signed import LIFETIME
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.runtime.leader.saved_commands import decide_saved, saved_commands


def count_saved_votes(connection: Connection, run: str, by: str) -> bool:
    """Count a run's saved votes now, if no process leads and nothing has to run. Returns whether they are counted."""
    if connection.led:
        return False
    with suppress(LabInUse):  # this process lacks the lab's key, or another one has taken the lead
        connection.run(connection.check_key())
        work = decide_saved(connection.store, connection.shipping, connection.keys, run, by=by)
        if connection.run(work):
            connection.read(run)
            return True
    return False


def pending_approvals(connection: Connection, state: RunState) -> list[str]:
    """Return a sentence for each approval whose change cannot be pulled yet, with what to do about it."""
    saved = connection.run(saved_commands(connection.store, connection.shipping, state.run)) if connection.open else []
    last = {(m.proposal, m.by): m for item in saved if isinstance(m := item.message, ms.CastBallot)}
    attach = f"`hexdag-lab attach {state.run}`"
    sentences = []
    for ballot in last.values():
        is_open = ballot.proposal in state.open or (ballot.renews and ballot.proposal not in state.proposals)
        if ballot.choice is not Choice.APPROVE or not is_open:
            continue
        if ballot.proposal in state.open and state.proposals[ballot.proposal].call is not None:
            continue  # it changes no file
        approval = f"the approval of {ballot.proposal} by {ballot.by}"
        if time.time() - ballot.at > LIFETIME:
            sentences.append(f"{approval} has expired, because no process led the run; vote again")
        else:
            sentences.append(f"{approval} is saved, but waits for a leader; {attach} counts it")
    for proposal in state.open_proposals():
        if proposal.state is ProposalState.APPROVED:
            sentences.append(f"{proposal.id} is approved, but not applied yet; {attach} waits for that")
    return [f"not pulled: {sentence}. Then pull again" for sentence in sentences]
