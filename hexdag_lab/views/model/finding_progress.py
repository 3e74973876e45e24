"""Says in plain words why a node has no result yet. For the ids of proposals and their votes, see `run.why`."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed, natural
from hexdag_lab.core.dag.tasks import is_task
from hexdag_lab.core.machine.explain.needed import needed_for
from hexdag_lab.core.machine.explain.why import holds_by_node, why
from hexdag_lab.core.machine.proposals import answer_reviews
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.steps.record import StepEntry
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.run import SETTLED, RunStatus
from hexdag_lab.runtime.publish.run_view import RunView, step_reader

from .conversation_data import LatestStep
from .findings import node_title
from .steps import MAX_TEXT, latest_step

MAX_NAMED = 2  #: nodes in a sentence


def describe_wait(state: RunState, node: str) -> str:
    """Say why a node does not move; empty if it does."""
    rec = state.nodes[node]
    reason = why(state, node) or ""
    if not reason or rec.state in SETTLED or state.status is RunStatus.PAUSED or state.queue is not None:
        return reason
    requests = [(entry.request, entry.intent.name) for entry in state.steps.waiting_in(node)]
    for request, tool in (*requests, (rec.waits_for, "")):
        if (proposal := state.proposals.get(request)) is not None and not proposal.terminal:
            subject = f"a call of {tool}" if tool and proposal.call else "its proposal"
            return safe_line(f"waits for {needed_for(state, proposal).words() or 'voters'} to decide on {subject}")
    if not rec.submitted and (hold := holds_by_node(state).get(node)) is not None:
        if hold.question:
            return safe_line(f"waits for {state.owner}, because {hold.agent} has failed")
        if state.undecided(hold):
            return safe_line(f"waits for the vote on a change that {hold.agent} has proposed")
        task = f"looks at {_title(state, hold.node)}" if hold.node else "makes a plan"
        return safe_line(f"waits while {hold.agent} {task}")
    above = sorted((up for up in state.dag.dependencies(node) if state.nodes[up].state not in SETTLED), key=natural)
    if rec.unmet and above:
        return f"waits for {listed([_title(state, up) for up in above], most=MAX_NAMED)}"
    return reason


def _title(state: RunState, node: str) -> str:
    return f"“{node_title(state.dag, node)}”" if node in state.dag and is_task(state.dag.nodes[node]) else node


def sent_back_answer(state: RunState, node: str) -> Proposal | None:
    """Return a node's latest answer, if voters have sent it back."""
    answers = [other for other in map(state.proposals.get, state.nodes[node].decisions) if other and other.is_answer]
    return answers[-1] if answers and answer_reviews.objections_to(answers[-1]) else None


def current_step(view: RunView, node: str, *, most: int = MAX_TEXT, with_plots: bool = True) -> LatestStep:
    """Return the latest step, unless it belongs to an answer that was sent back since."""
    if (answer := sent_back_answer(view.state, node)) is not None:
        steps = (entry for entry in step_reader(view).passes(node).entries(None) if isinstance(entry, StepEntry))
        originals = (view.state.steps.entries.get(step.origin, step) for step in steps)  # a replay has a later time
        if all(step.at <= answer.at for step in originals):
            voters = [ballot.voter for ballot in answer_reviews.review_of(view.state, answer).objections]
            return {"doing": safe_line(f"is revising its answer, which {listed(voters)} sent back"), "step": None}
    return latest_step(view, node, most=most, with_plots=with_plots)
