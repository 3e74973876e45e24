"""A voter's check: its own code runs on the inputs and the result of a proposed answer, as a trial on the pool.

The voter's conversation stays where its vote is called, which may have neither the data nor a sandbox. A check's
attempt is that of the answered node, so it gets the same inputs, files and databases, but it has the voter's sandbox.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import AlreadyDecided, NotAllowed, Refused
from hexdag_lab.core.dag.answer import CodeAnswer
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.answers import input_marks, result_digest, why_words_are_stale
from hexdag_lab.core.machine.execution.attempts import task_of
from hexdag_lab.core.machine.proposals import signatures
from hexdag_lab.core.machine.proposals.answer_reviews import answer_in, approved_answer, hidden_nodes
from hexdag_lab.core.machine.proposals.electorate import may_vote
from hexdag_lab.core.machine.proposals.vote_checks import has_checked
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.runs.attempt import CheckTask, Task
from hexdag_lab.core.runs.computation import RUNS_CHECK
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.run import NodeState, Tried
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.ballot import Choice

from . import trials
from .record import WHOLE_PROPOSAL, VoterCode


def result_variable(answer: CodeAnswer) -> str:
    """Return the name under which a check gets the proposed result. An input keeps its own name."""
    name = "result"
    while name in answer.inputs:
        name += "_"
    return name


def start_check(step: Step, message: ms.TryOut) -> None:
    """Run a voter's code. `message.proposal` is a new id for that trial."""
    state, id_, plan = step.state, message.proposal, message.plan
    assert plan is not None
    assert plan.check is not None
    if id_ in state.trials and state.trial_records[id_].plan.check == plan.check:  # its reply was lost
        return step.reply(True)
    if refusal := _refusal(state, message, plan.check) or signatures.why_invalid(state, message, step.at):
        return step.reply(refusal)
    proposal = state.proposals[plan.check.proposal]
    node, proposed = proposal.answered_node, _proposed_try(state, proposal)
    then = trials.state_if_applied(state, proposal.id, WHOLE_PROPOSAL)
    if proposed is None or proposed.result is None or then is None or not _has_same_inputs(then, proposal):
        text = f"the inputs of {node} are no longer those of its answer"
        return step.reply(Refused(text, rule="nothing-to-try", fix="judge the code"))
    if (lacking := trials.lacking_budget(state, then, (node,), plan)) is not None:
        text = f"the check needs {lacking} more than the budget of {state.budget}"
        return step.reply(Refused(text, rule="budget", fix="vote without it"))
    step.emit(
        ev.TrialStarted,
        proposal=id_,
        by=message.by,
        change=proposal.changeset.digest,
        sample=message.sample,
        nodes=(node,),
        via=message.via,
        proof=message.proof,
        plan=plan,
    )
    tried = step.state.trials[id_].nodes[node]
    trials.note_tried(step, id_, node, replace(tried, state=NodeState.RUNNING, is_check=True))
    check = CheckTask(plan.check.code, proposed.result, result_variable(answer_in(proposal)))
    task = _task_for(task_of(then, node), check, state.seats[message.by], plan.check.seconds, proposed.files)
    step.act(ef.Submit((task._replace(fence=tried.fence, version=state.version, sees=state.version),)))
    return step.reply(True)


def _refusal(state: RunState, message: ms.TryOut, voter_code: VoterCode) -> Refused | None:
    proposal, seat = state.proposals.get(voter_code.proposal), state.seats.get(message.by)
    if proposal is None or not proposal.is_answer or message.own_change is None or not message.own_change.empty:
        return Refused(f"{voter_code.proposal} is no answer to check", rule="no-answer", fix="see run.proposals")
    if seat is None or not seat.verifies or not may_vote(state, proposal, seat.id):
        text = f"{message.by} may not run code on the data of {proposal.id}"
        return NotAllowed(text, rule="person", fix="add that agent with verifies=True")
    if not awaits_vote(state, proposal, seat.id):
        text = f"the vote of {seat.id} on {proposal.id} is over"
        return AlreadyDecided(text, rule="decided", fix="see run.proposals")
    if hidden := hidden_nodes(state, proposal.answered_node):
        text = f"a model may not read this answer, because {hidden[0]} has preview=False"
        return NotAllowed(text, rule="hidden", fix="leave the decision to a person")
    if message.proposal in state.proposals or message.proposal in state.trials:
        return Refused(f"{message.proposal} is another check", rule="id-taken", fix="try it again")
    return None


def awaits_vote(state: RunState, proposal: Proposal, voter: str) -> bool:
    """Whether a voter's ballot is still to come."""
    is_open = proposal.state is ProposalState.OPEN and not state.resting
    return is_open and voter in state.seats and voter not in proposal.cast()


def _proposed_try(state: RunState, proposal: Proposal) -> Tried | None:
    trial = state.trials.get(proposal.id)
    return None if trial is None else trial.nodes[proposal.answered_node]


def _has_same_inputs(then: RunState, proposal: Proposal) -> bool:
    """On other data, a check would find fault with a result that was right."""
    node = proposal.answered_node
    return trials.is_ready(then, node) and answer_in(proposal).has_inputs(input_marks(then, node))


def _has_same_files(state: RunState, proposal: Proposal) -> bool:
    """Whether the files of an approved answer are still those that its voters could read."""
    record, proposed = state.nodes[proposal.answered_node], _proposed_try(state, proposal)
    if record.files is None or not record.files.stamps:
        return True
    return not record.changed_file and record.files.agrees_with(proposed.files if proposed else None)


def _task_for(task: Task, check: CheckTask, voter: Seat, seconds: float, files: Files | None) -> Task:
    """Return the attempt of an answered node as that of a check, with nothing of its agent's."""
    assert task.computation is not None
    seconds = min(seconds, task.computation.seconds)
    computation = task.computation._replace(sandbox=voter.sandbox, seconds=seconds, is_answered=False, refusal="")
    return task._replace(
        check=check,
        runs=RUNS_CHECK,
        computation=computation._replace(result_files=files),
        proposer=voter.id,
        saved=None,
        bookmark=None,
        steps=None,
        failure=None,
        shares=False,
        effects=False,
        is_exclusive=False,
    )


def end_checks(step: Step) -> None:
    """Take back the checks of voters whose votes are over."""
    state = step.state
    for id_, trial in state.trials.items():
        voter_code = None if trial.over else state.trial_records[id_].plan.check
        if voter_code is None or awaits_vote(state, state.proposals[voter_code.proposal], trial.by):
            continue
        ((node, tried),) = trial.nodes.items()
        step.act(ef.Recall(((node, tried.fence),)))
        trials.note_tried(step, id_, node, replace(tried, state=NodeState.CANCELLED, why="its vote has ended"))


def checkers_of(state: RunState, node: str) -> tuple[str, ...]:
    """Return the approvers who have checked a node's present result on its present data. The others have read it."""
    proposal = approved_answer(state, node)
    if proposal is None or state.nodes[node].result is None or why_words_are_stale(state, node):
        return ()
    if result_digest(state, node) != answer_in(proposal).result_digest or not _has_same_files(state, proposal):
        return ()
    approvals = (ballot for ballot in proposal.ballots if ballot.choice is Choice.APPROVE)
    return tuple(ballot.voter for ballot in approvals if has_checked(state, proposal, ballot))
