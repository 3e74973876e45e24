"""Alerts on what an agent's plan would let a model read, do without a vote, or leave unread."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.tasks import is_task, taker_of
from hexdag_lab.core.machine.answers import takes_all_inputs
from hexdag_lab.core.machine.proposals.lineage import first_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.inputs import shared_inputs, taken

from .alert import Alert

MAX_NAMED = 5  #: nodes or tools in a sentence


def hidden_result_alert(state: RunState, proposal: Proposal) -> Alert | None:
    if proposal.terminal or proposal.electorate is None or not proposal.electorate.exposed:
        return None
    names = listed(proposal.electorate.exposed, most=MAX_NAMED)
    headline = safe_line(f"A language model would get the result of {names}, despite preview=False.")
    details = ["That sends it to the model's server, and the model's answer may show it."]
    return Alert(kind="hidden", tone="warn", headline=headline, details=details)


def unread_input_alert(state: RunState, proposal: Proposal) -> Alert | None:
    """Name the inputs that a plan leaves unread. Its tasks would answer without the data, and nothing would fail."""
    if proposal.terminal or not state.inputs or not is_plan(state, proposal):
        return None
    change = proposal.changeset.rebase(state.dag)
    if not isinstance(change, Changeset):  # a conflict, which the card explains
        return None
    names = unread_inputs(state, state.dag.apply(change))
    if not names:
        return None
    subject = "the input" if len(names) == 1 else "the inputs"
    headline = safe_line(f"No task gets {subject} {listed(names)}.")
    details = ["If the work needs that data, and no later plan is meant to use it, ask for changes."]
    return Alert(kind="unread", tone="warn", headline=headline, details=details)


def is_plan(state: RunState, proposal: Proposal) -> bool:
    """Whether a proposal has new tasks, and comes from a planner or is a person's edit of a planner's."""
    author = state.seats.get(first_of(state, proposal).by)
    if author is None or not author.plans or proposal.is_answer:
        return False
    return any(is_task(spec) for spec in proposal.changeset.new_specs.values())


def unread_inputs(state: RunState, dag: Dag) -> list[str]:
    """Return the run's inputs that no agent reads, and that no node of `dag` or of an earlier version gets."""
    unread = set(shared_inputs(state.dag, state.inputs))
    unread -= {name for seat in state.seats.values() for name in seat.reads}
    for graph in (dag, *(version.dag for version in reversed(state.versions))):
        if not unread:
            break
        for entry in graph.entries.values():
            if takes_all_inputs(state, entry):
                return []
            unread.difference_update(taken(entry, state.inputs))
    return sorted(unread)


def unasked_action_alert(state: RunState, proposal: Proposal) -> Alert | None:
    """Name the takers of an agent's tasks whose tools have a function as `approve=`. Such a plan needs no person."""
    proposer = state.seats.get(proposal.by)
    if proposal.terminal or (proposer is not None and proposer.human):
        return None
    names = {taker_of(spec) for spec in proposal.changeset.new_specs.values()}
    takers = [seat for name, seat in sorted(state.seats.items()) if name in names and seat.conditional_tools]
    if not takers:
        return None
    headline = safe_line(f"{listed([seat.id for seat in takers], most=MAX_NAMED)} can act without a vote.")
    details = [
        safe_line(f"A call of {tool} by {seat.id} is put to the vote only if its approve= function says so.")
        for seat in takers
        for tool in seat.conditional_tools
    ]
    return Alert(kind="unasked", tone="warn", headline=headline, details=details[:MAX_NAMED])
