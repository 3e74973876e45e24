"""The code that reviewers have run on a node's answers, as turns of its conversation."""

from __future__ import annotations

from hexdag_lab.core.machine.proposals.answer_reviews import answer_in, earlier_answer
from hexdag_lab.core.machine.proposals.vote_checks import VoteCheck, checks_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.computation import TRY_TOOL, TryOutput

from .conversation import ConversationTurn


def check_turns(state: RunState, node: str) -> list[ConversationTurn]:
    """Return the checks of a node's latest answer, after those of the answers that were sent back before it."""
    checks = ((state.trials[id_], record.plan.check) for id_, record in state.trial_records.items())
    voters = sorted({trial.by for trial, check in checks if check is not None and node in trial.nodes})
    if not voters:
        return []
    answers = (proposal for proposal in state.proposals.values() if proposal.is_answer and proposal.node == node)
    proposal = max(answers, key=lambda proposal: state.arrivals[proposal.id], default=None)
    turns: list[ConversationTurn] = []
    while proposal is not None:
        for voter in reversed(voters):
            if own_checks := checks_of(state, proposal, voter):
                notes = [f"checks answer {answer_in(proposal).number}"]
                heading = ConversationTurn(role="speaker", name=voter, speaker=voter, notes=notes)
                turns[:0] = [heading, *map(as_turn, own_checks)]
        proposal = earlier_answer(state, proposal)
    return turns


def as_turn(check: VoteCheck) -> ConversationTurn:
    turn = ConversationTurn(role="tool", name=TRY_TOOL, arguments={"code": check.code}, speaker=check.voter)
    if check.is_running:
        turn.state, turn.notes = "running", ["running"]
        return turn
    turn.state = "raised" if check.error else "done"
    turn.result, turn.error = check.printed or None, check.error
    turn.output = TryOutput(
        printed=check.printed, value="", error=check.error, seconds=check.seconds, is_sandboxed=check.is_sandboxed
    )
    return turn
