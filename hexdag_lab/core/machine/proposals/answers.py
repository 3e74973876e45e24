"""The proposal by which a node gives itself a `CodeAnswer`: what counts as one, who votes, and when it ends undecided.

It needs no person, since its code stays in its agent's sandbox. `core.votes.policies.for_answers` counts its ballots.
"""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.dag.tasks import question_digest
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Check, Proposal
from hexdag_lab.core.runs.run import SETTLED, NodeState
from hexdag_lab.core.runs.sandbox import Sandbox, arguments_of
from hexdag_lab.core.votes.agent import LAB, Role, Seat
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.for_answers import (
    counts_only_people,
    has_other_work,
    is_asked,
    is_solo,
    policy_for_answer,
)
from hexdag_lab.core.votes.policy import Electorate

from .answer_reviews import answer_in, hidden_nodes
from .apply_proposal import end
from .electorate import plain_electorate


def is_answer(state: RunState, message: ms.Propose) -> bool:
    """Whether a node of an agent that computes, or a memo, proposes an answer for itself, and nothing else.

    Only a message from one of the lab's own workers can have `tried`; see `runtime.leader.admission`."""
    change, seat = message.changeset, state.seats[message.by]
    base = state.version_of(change.base)
    if message.tried is None or base is None or change.nodes.keys() != {message.node}:
        return False
    if change.edges or change.results or change.inputs or change.notes or change.reloads:
        return False
    old, new = base.dag.nodes.get(message.node), change.new_specs.get(message.node)
    if old is None or new is None or new.answer is None or old.agent != seat.id:
        return False
    if not (seat.computes or (new.answer.is_memo and not new.answer.source)):
        return False
    has_agents_sandbox = new.answer.sandbox == arguments_of(seat.sandbox if seat.computes else Sandbox())
    return has_agents_sandbox and new.but(answer=old.answer) == old


def foreign_answer_checks(state: RunState, proposal: Proposal) -> list[Check]:
    """Return a failed check for each answer in an agent's ordinary change that its node has never had.

    Nobody has seen the result of such code, and it could bring its own sandbox, or none. An edit of the code alone
    keeps the node's sandbox, and needs a person like any code that an agent sends as text."""
    failures = []
    for name, spec in sorted(proposal.changeset.new_specs.items()):
        if spec.answer is None:
            continue
        earlier_specs = (version.dag.nodes[name] for version in reversed(state.versions) if name in version.dag)
        earlier_answers = (earlier.answer for earlier in earlier_specs if earlier.answer is not None)
        if all(earlier.with_source(spec.answer.source) != spec.answer for earlier in earlier_answers):
            text = f"{name} can get an answer only from its own agent, in that agent's sandbox"
            failures.append(Check("answer", False, text, name, "propose the task without an answer"))
    return failures


# -- the vote


def electorate_of_answer(state: RunState, proposal: Proposal) -> Electorate:
    """Return the voters on an answer. Each agent among them is called and paid, so there is none without a need."""
    electorate = plain_electorate(state, proposal)
    people = [seat for seat in electorate.seats if seat.human]
    agents = [seat for seat in electorate.seats if not seat.human]
    is_advice = counts_only_people(state.policy)
    if is_solo(state.policy):
        people = [replace(seat, implicit=True) for seat in people]  # they have no weight in the majority
        agents = _reviewers([seat for seat in agents if seat.role is Role.ORCHESTRATOR and seat.weight])
        is_advice = False
    elif is_advice:
        agents = [seat for seat in agents if not has_other_work(seat)]

    lacks_models = False
    if hidden_nodes(state, proposal.answered_node):
        lacks_models = not is_advice and any(_is_model(seat) and is_asked(seat) for seat in agents)
        # An agent that votes by hand may be an assistant, and so a model too.
        agents = [seat for seat in agents if is_asked(seat) and not _is_model(seat)]
    return replace(
        electorate,
        seats=tuple(sorted((*people, *agents), key=lambda seat: seat.id)),
        cost=Fraction(0),  # its result is there already
        touches=(proposal.answered_node,),
        answer_number=answer_in(proposal).number,
        lacks_models=lacks_models,
    )


def _reviewers(agents: list[Seat]) -> list[Seat]:
    """Leave out those that plan or take tasks, if any other agent can be asked."""
    reviewers = [seat for seat in agents if not has_other_work(seat)]
    return reviewers if any(map(is_asked, reviewers)) else agents


def _is_model(seat: Seat) -> bool:
    return "llm" in seat.capabilities


def ballots_at_deadline(state: RunState, proposal: Proposal, now: float) -> list[Ballot]:
    """Return an "absent" for each agent that is too late. An answer does not expire, so the others decide then."""
    assert proposal.electorate is not None
    late_agents = policy_for_answer(state.policy, proposal.cast()).late_agents(proposal.electorate, now)
    return [Ballot(Choice.ABSENT, "no vote by the deadline", name, now, "lab") for name in late_agents]


# -- while it is open


def supersede_earlier(step: Step, proposal: Proposal) -> None:
    """End the other open answers of the node that has just proposed one."""
    for other in step.state.open_answers():
        if other.node == proposal.node and other.id != proposal.id:
            why = f"{proposal.id} takes its place"
            end(step, ev.ProposalSuperseded, other.id, why, proposal.by, other=proposal.id)


def follow_nodes(step: Step) -> None:
    """End the open answers that no longer fit their nodes, and let the nodes of the others wait for the vote."""
    for proposal in step.state.open_answers():
        if why := _why_outdated(step.state, proposal):
            end(step, ev.ProposalSuperseded, proposal.id, why, LAB)
            continue
        # The node has new inputs, or has lost its attempt. The code still fits the question, so no model is asked.
        record = step.state.nodes[proposal.answered_node]
        if record.state is NodeState.READY and not record.submitted:
            step.emit(
                ev.NodeSuspended,
                node=proposal.answered_node,
                version=step.state.version,
                waits_for=proposal.id,
                saved=None,
                sees=record.saw,
            )


def _why_outdated(state: RunState, proposal: Proposal) -> str:
    name = proposal.answered_node
    if name not in state.dag:
        return f"{name} was removed"
    entry, record = state.dag.entries[name], state.nodes[name]
    if entry.spec.digest != proposal.changeset.nodes[name].old:
        return f"{name} was edited"
    if not answer_in(proposal).is_for(question_digest(entry), record.notes.texts):
        return f"{name} has other notes or upstreams now"
    if record.state in SETTLED:
        return f"{name} has ended without it, as {record.state}"
    return ""
