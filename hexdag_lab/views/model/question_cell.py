"""What a question's cell shows besides its finding: the latest try, and what the question waits for."""

from __future__ import annotations

from typing import Literal

from hexdag_lab.core.machine.answers import standing_answer
from hexdag_lab.core.machine.explain.forgotten_actions import risks_of_note
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.model_calls.cost_guard import describe_hold, open_holds
from hexdag_lab.core.machine.proposals.answer_reviews import unpaid_reviewers
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.run import SETTLED, NodeState, RunStatus
from hexdag_lab.runtime.publish.run_view import RunView

from .finding import finding_of, reviews_of
from .finding_progress import current_step, describe_wait, sent_back_answer
from .question_data import QuestionCellData

RUNS_AGAIN = "The code runs again, without a model"


def why_not_asked(state: RunState, node: str) -> str:
    """Say why the run does not have a cell's question as it is now, so that no earlier answer is taken for its own."""
    proposals = (proposal for proposal in state.open_proposals() if not proposal.is_answer)
    if any(proposal.by == state.owner and node in proposal.changeset.new_specs for proposal in proposals):
        return f"The question {node} waits for a vote."
    return "" if node in state.dag else f"The question {node} is not in the run."


def concerns(state: RunState, proposal: Proposal, node: str) -> bool:
    """Whether a proposal changes a question, or asks for the budget that it lacks. Calls have cards of their own."""
    if proposal.raises is not None:
        return node in state.nodes and state.nodes[node].state not in (*SETTLED, NodeState.WAITING)
    return proposal.call is None and node in proposal.changeset.touches


def question_cell(view: RunView, node: str, viewer: str) -> QuestionCellData:
    state = view.state
    finding = finding_of(view, node)
    cell: QuestionCellData = {
        "finding": finding,
        "doing": "",
        "waits": "",
        "step": None,
        "objections": [],
        "note_risks": risks_of_note(state, node),
        "obstacle": "",
    }
    if state.nodes[node].state in SETTLED:
        return cell

    cell["obstacle"] = _obstacle(state, node)
    cell["waits"] = describe_wait(state, node)
    if hold := open_holds(state).get(node):
        cell["waits"] = f"asks before it goes on: {describe_hold(hold)}"
    if finding["state"] == "proposed":
        proposal = state.proposals[finding["proposal"]]
        voters = needed_for(state, proposal, viewer).words(viewer)
        cell["waits"] = f"The answer waits for {voters or 'its vote'}"
        if unpaid_reviewers(proposal):
            cell["waits"] = "The answer waits for its review, for which the budget has too little left"
    elif standing_answer(state, node) is not None:
        cell["waits"] = cell["waits"] or RUNS_AGAIN
    elif state.nodes[node].is_under_way:
        if (answer := sent_back_answer(state, node)) is not None:
            cell["objections"] = [review for review in reviews_of(view, answer) if not review["is_yes"]]
        latest = current_step(view, node)
        cell["step"] = latest["step"]
        cell["doing"] = "" if cell["waits"] else latest["doing"]
    return cell


def _obstacle(state: RunState, node: str) -> Literal["", "spending", "pause"]:
    hold = open_holds(state).get(node)
    if hold is not None and not hold.stopped_by:
        return "spending"
    is_paused = state.status is RunStatus.PAUSED and state.short is None  # a budget is raised by a vote
    return "pause" if is_paused or hold is not None else ""
