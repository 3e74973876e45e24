"""The voters of a proposal, and the facts that policies use. Both are fixed when voting opens, but people can join.

Together they are the `Electorate`, whose docstring explains each fact. A *seat* is a member with its role and limits.
"""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.dag.catalog import HIGH, operation_of
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.tasks import is_task, taker_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import extended_terms
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.run import SETTLED
from hexdag_lab.core.studies.node_prompts import has_only_new_prompts
from hexdag_lab.core.votes.agent import EXECUTOR, Role, Seat
from hexdag_lab.core.votes.policies.for_answers import has_other_work, is_asked, is_pure_reviewer, is_solo
from hexdag_lab.core.votes.policies.people import needs_owner
from hexdag_lab.core.votes.policy import Electorate, Verdict
from hexdag_lab.core.votes.trust import Earned

from .deciders import rule_keepers
from .hidden_results import exposed_results
from .late_inputs import has_side_effects, with_rerun_risks
from .other_results import reverted
from .outcomes import trust_now


def plain_electorate(state: RunState, proposal: Proposal) -> Electorate:
    """Return the voters on a proposal, without the facts that depend on its kind.

    All members vote, except observers and the proposer. A study's agents do not vote on that study's proposal, and an
    agent does not vote on a note that a person sends to its node.
    """
    proposer = proposing_member(state, proposal)
    readers = (seat.id for seat in state.readers_of_note(proposal))
    excluded_ids = {proposer, *agents_of_study(state, proposal), *readers}
    members = [seat for _, seat in sorted(state.seats.items())]
    seats = tuple(seat for seat in members if seat.role is not Role.OBSERVER and seat.id not in excluded_ids)
    # Some policies learn the weight of each voter from how often that voter was right.
    earned_trust = trust_now(state).earned(seats) if state.policy.learns() else Earned()
    return Electorate(
        seats,
        proposer,
        state.owner,
        opened_at=proposal.at,
        additive=False,  # "it only adds nodes", which `electorate_of_change` sets for a change of the graph
        earned=earned_trust,
        rule_changes=len(state.earlier_rules),  # how often a queue's rules had changed when this vote opened
        counts_owners_no=True,  # an owner who is no member can vote no; up to release 0.9, that had no weight
    )


def proposing_member(state: RunState, proposal: Proposal) -> str:
    """Return the member who may not vote on a proposal because it is their own; empty if there is none.

    That is `proposal.by`, except after a clash of names. The lab uses the name "executor" for proposals that no member
    has made: those of a node without an agent, and the fixes of `hx.check`. If a user calls an agent "executor" too,
    that agent may still vote on such proposals.
    """
    seat = state.seats.get(proposal.by)
    has_name_clash = proposal.by == EXECUTOR and seat is not None and not seat.is_built_in
    is_from_node_or_fix = bool(proposal.node or proposal.fix)
    if not (has_name_clash and is_from_node_or_fix):
        return proposal.by
    # The user's agent is the author only if the proposing node is assigned to it.
    spec = state.dag.nodes.get(proposal.node or "")
    return EXECUTOR if spec is not None and spec.agent == EXECUTOR else ""


def electorate_of_rules(state: RunState, proposal: Proposal) -> Electorate:
    """The voters on new rules: those on a change of every node. A person's proposal counts as their yes."""
    keepers = rule_keepers(state)
    electorate = replace(
        plain_electorate(state, proposal),
        touches=tuple(sorted(state.dag.nodes)),
        changes_queue=True,
        rule_keepers=() if proposal.by in keepers else keepers,
    )
    return _confirmed_by_owner(state, electorate)


def electorate_of_increase(state: RunState, proposal: Proposal, cost: Fraction) -> Electorate:
    """The voters on a higher budget. `cost` is the money that it adds."""
    proposer = state.seats.get(proposal.by)
    return replace(
        plain_electorate(state, proposal),
        cost=cost,
        raises_cost=cost > 0,
        funds_queue=state.queue is not None,
        needs_yes=proposer is None or not proposer.human,
    )


def electorate_of_change(state: RunState, proposal: Proposal) -> Electorate:
    """Return the voters on a change of the graph, with the facts that policies use, such as its cost and risks."""
    effect = proposal.effect
    study_evidence = proposal.evidence  # None unless a study has made the proposal
    risky_nodes = _nodes_needing_person(state, proposal)
    electorate = replace(
        plain_electorate(state, proposal),
        cost=effect.cost if effect is not None else Fraction(0),
        additive=_only_adds_nodes(proposal.changeset),
        touches=proposal.changeset.touches,
        risky=risky_nodes,
        # `new_prompts` and `acting_tasks` are subsets of `risky`. They tell the voters why a node is risky.
        new_prompts=tuple(name for name in risky_nodes if _gets_only_prompts(state, proposal, name)),
        acting_tasks=acting_tasks(state, proposal),
        exposed=exposed_results(state, proposal.changeset, proposal.by),
        measured=study_evidence is not None,
        fixes_file=proposal.fix is not None,
    )
    if proposal.by in state.seats and state.seats[proposal.by].plans and is_solo(state.policy):
        electorate = _with_reviewers_as_advisers(electorate)
    if effect is not None:
        electorate = with_rerun_risks(state, proposal, effect, electorate)
    if state.queue is not None:
        electorate = _for_queue(state, proposal, electorate)
    if study_evidence is not None:  # people who have contributed to a study should not decide on it
        electorate = _with_authors(state, electorate, study_evidence.authors)
    return electorate


def _with_reviewers_as_advisers(electorate: Electorate) -> Electorate:
    """Only the owner can pass this plan, so agents with other work are not paid for advice that a reviewer gives."""
    if not any(map(is_pure_reviewer, electorate.seats)):
        return electorate
    seats = tuple(seat for seat in electorate.seats if not (is_asked(seat) and has_other_work(seat)))
    return replace(electorate, seats=seats)


def _only_adds_nodes(change: Changeset) -> bool:
    """Return whether a change only adds nodes and edges into them, so that no existing node is affected."""
    if change.results or change.inputs or change.reloads or change.notes:
        return False
    added_nodes = set(change.added)
    return added_nodes.issuperset(change.nodes) and all(down in added_nodes for _, down in change.edges)


def _for_queue(state: RunState, proposal: Proposal, electorate: Electorate) -> Electorate:
    """Return the electorate for a queue's change, in which the owner may have to confirm their own proposal.

    Otherwise, running a notebook's cell again would change real cases unseen. A revert or a rerun brings nothing new.
    """
    electorate = replace(electorate, changes_queue=True)
    change = proposal.changeset
    is_rerun = not (change.nodes or change.edges or change.inputs or change.reloads or any(change.results.values()))
    confirmed = _confirmed_by_owner(state, electorate)
    if not confirmed.owner_confirms or is_rerun or _is_revert(state, proposal):
        return electorate
    return confirmed


def _confirmed_by_owner(state: RunState, electorate: Electorate) -> Electorate:
    """Make the owner a voter on their own proposal, if the policy would let it pass unseen."""
    if electorate.proposer != state.owner or not needs_owner(state.policy):
        return electorate
    seats = sorted((*electorate.seats, state.seats[state.owner]), key=lambda seat: seat.id)
    return replace(electorate, seats=tuple(seats), owner_confirms=True)


def _is_revert(state: RunState, proposal: Proposal) -> bool:
    change = proposal.changeset
    if proposal.back_to:  # the lab has suggested it, so it stays open for a test
        return False
    if proposal.follows or any(outcome and not outcome.version for outcome in change.results.values()):
        return False
    reverts = (reverted(state, old.number) for old in state.versions[:-1] if old.dag == change.target)
    return any((revert.handling, revert.inputs) == (change.handling, change.inputs) for revert in reverts)


def may_join(proposal: Proposal, seat: Seat) -> bool:
    """Whether a member who is not among a proposal's voters may become one: people may, agents may not."""
    if proposal.electorate is None or any(voter.id == seat.id for voter in proposal.electorate.seats):
        return False
    return seat.human and seat.role is not Role.OBSERVER and seat.id != proposal.by


def may_vote(state: RunState, proposal: Proposal, name: str) -> bool:
    """Whether somebody is among a proposal's voters, or would be after casting a ballot."""
    if name in state.seats and may_join(proposal, state.seats[name]):
        return True
    return proposal.electorate is not None and any(voter.id == name for voter in proposal.electorate.seats)


def _with_authors(state: RunState, electorate: Electorate, authors: tuple[str, ...]) -> Electorate:
    """Bars a study's authors from its vote if they could not make the change alone, and another person can vote."""
    people = {seat.id for seat in electorate.seats if seat.human}

    def decides_alone(name: str) -> bool:
        own = replace(electorate, proposer=name, risky=(), exposed=(), measured=False)
        return state.policy.evaluate({}, own, own.opened_at).verdict in (Verdict.YES, Verdict.NONE)

    found = tuple(name for name in authors if name in people and not decides_alone(name))
    return replace(electorate, authors=found) if people.difference(found) else electorate


def agents_of_study(state: RunState, proposal: Proposal) -> list[str]:
    """The proposal of a study belongs to all its agents. People among them still decide on it."""
    names = () if proposal.evidence is None else extended_terms(state, proposal.evidence.study).agents
    return [name for name in names if name in state.seats and not state.seats[name].human]


def _nodes_needing_person(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """Return the nodes of an agent's proposal that are too risky for agents alone to approve; none for a person's."""
    proposer = state.seats.get(proposal.by)
    if proposer is not None and proposer.human:
        return ()
    risky_operations = {name: operation for name, operation in state.operations.items() if operation.risk == HIGH}
    risky_nodes = set()
    for name, spec in proposal.changeset.new_specs.items():
        is_source_text = is_text(spec) or _gets_other_answer(state, spec)  # the agent has sent code as text
        is_risky_operation = operation_of(risky_operations, spec) is not None
        # A new prompt may come from a prompt injection, since its author has read text from outsiders.
        if is_source_text or is_risky_operation or spec.code.has_new_prompt:
            risky_nodes.add(name)
    risky_nodes.update(acting_tasks(state, proposal))  # tasks for agents that can act without a vote
    risky_nodes.update(proposal.changeset.repeats_actions)  # reruns with `actions=True`, which repeat finished actions
    # A planner needs a person whenever a node with side effects may run a second time. For other agents, see the
    # narrower rule of `with_rerun_risks`.
    if proposer is not None and proposer.plans:
        risky_nodes.update(_repeated_effects(state, proposal))
    return tuple(sorted(risky_nodes))


def _gets_other_answer(state: RunState, spec: NodeSpec) -> bool:
    """An earlier answer may have been replaced for a good reason, or may have a wider sandbox."""
    old = state.dag.nodes.get(spec.name)
    return spec.answer is not None and (old is None or old.answer != spec.answer)


def acting_tasks(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """An agent's new and changed tasks whose takers can act without a vote. Their words may come from a stranger."""
    proposer = state.seats.get(proposal.by)
    if proposal.is_answer or (proposer is not None and proposer.human):
        return ()
    takers = {name for name, seat in state.seats.items() if seat.acts_unasked}
    return tuple(sorted(name for name, spec in proposal.changeset.new_specs.items() if taker_of(spec) in takers))


def _gets_only_prompts(state: RunState, proposal: Proposal, name: str) -> bool:
    change = proposal.changeset
    if name not in change.new_specs or name in change.repeats_actions:
        return False
    return has_only_new_prompts(state.dag.nodes.get(name), change.new_specs[name])


def _repeated_effects(state: RunState, proposal: Proposal) -> set[str]:
    """The nodes with side effects or a high risk that a change may run for a second time."""
    change = proposal.changeset
    acting = {name for name in state.dag.entries if has_side_effects(state, name)}
    begun = {name for name in acting if state.nodes[name].started or state.nodes[name].result is not None}
    verbs = {} if proposal.effect is None else proposal.effect.verbs()
    again = {name for name in begun if verbs.get(name, "cancel") != "cancel"}

    # These have not run yet, but may have when the vote ends.
    redone = [name for name in change.handling if name in state.dag]
    again |= {name for name in acting & {*redone, *state.dag.below(*redone)} if state.nodes[name].state not in SETTLED}

    # The same operation under a new name.
    operations = {_operation_key(state.dag.nodes[name]) for name in begun}
    return again | {name for name, spec in change.new_specs.items() if _operation_key(spec) in operations}


def _operation_key(spec: NodeSpec) -> tuple[bytes, str | None]:
    """All tasks have the same code, so their agents tell them apart."""
    return spec.code.digest, spec.agent if is_task(spec) else None
