"""Applies an approved proposal when its time has come, or ends it in another way.

An approval is bound to the effect of the proposal: the net change, how much work it discards, and its likely cost. The
effect is computed again when the proposal is applied. If it is larger than what was approved, the proposal needs a new
vote. An approved proposal can also wait for a node or for the current wave.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.structure.levels import reached
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.holds import held_for_changes
from hexdag_lab.core.machine.execution.readiness import current_wave
from hexdag_lab.core.machine.questions.questions import resume
from hexdag_lab.core.machine.queues.case_gate import why_person_decides
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.passes import may_be_outdated
from hexdag_lab.core.machine.studies.opening import take_over
from hexdag_lab.core.machine.studies.requests import pass_on_review
from hexdag_lab.core.machine.trials.trials import use_results
from hexdag_lab.core.proposals.proposal import Check, Effect, Proposal, ProposalState, asked_again
from hexdag_lab.core.runs.inputs import readers
from hexdag_lab.core.runs.run import SETTLED, NodeState, RunStatus
from hexdag_lab.core.votes.agent import LAB
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Verdict

from .checks import CHECKS, examine
from .conflicts import cause_of, next_step, rival_of, taken_subgraph
from .electorate import acting_tasks
from .generated_names import free_names
from .impact import busy, reaches_further
from .late_inputs import with_rerun_risks
from .new_code import with_late_nodes, with_present_code
from .other_results import refreshed_by
from .outcomes import reaches_objective
from .param_merging import with_merged_params
from .restored_results import outdated_results

MOVED = LAB  #: who decided, if no person had to: the graph had changed, or a budget was raised


def waits_of(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """Return the unsettled nodes that have to finish before a proposal that is approved now can be applied."""
    if proposal.apply_from == "now":
        return ()
    if proposal.apply_from == "wave":
        wave = current_wave(state)
        names = sorted(name for name in state.nodes if state.dag.level(name) == wave)
    else:  # "after:NODE"
        names = [proposal.apply_from.partition(":")[2]]
    return tuple(node for node in names if node in state.nodes and state.nodes[node].state not in SETTLED)


def approve(step: Step, proposal: Proposal, why: str) -> None:
    """Record a proposal's approval.

    If the change has to wait for some nodes, the nodes that it touches are held back, so that they do not start with a
    definition that is about to change.
    """
    state = step.state
    awaited_nodes = waits_of(state, proposal)
    change = proposal.changeset
    # A node with `running=` or `finished=` may start, because the change says what then happens to its work.
    touched_nodes = (name for name in change.touches if name in state.dag and name not in change.handling)
    held_nodes = tuple(touched_nodes) if awaited_nodes else ()
    step.emit(
        ev.ProposalApproved, proposal=proposal.id, why=why, by=voters(proposal), waits=awaited_nodes, holds=held_nodes
    )
    if not held_nodes:
        return
    # Take back the held nodes that were submitted ahead, or the pool would start them. Those with side effects stay,
    # because they may have begun without a report so far, and must not begin twice.
    all_held_nodes = held_for_changes(step.state)
    unstarted_nodes = [
        name for name in held_nodes if name in all_held_nodes and state.nodes[name].submitted and not busy(state, name)
    ]
    step.take_back(
        [name for name in unstarted_nodes if not state.dag.nodes[name].effects], f"{proposal.id} will change it"
    )


def waiting(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """The nodes that a proposal still waits for. Removed nodes do not count, nor nodes that wait for this proposal
    themselves, directly or through an upstream."""
    # A tool's call waits if its node has got new code or inputs, and has not made that call again so far. The node may
    # never make it, and "applied" would promise that the call runs.
    if proposal.call is not None and may_be_outdated(state, proposal.id):
        return (proposal.call.node,)
    unsettled_nodes = [
        name for name in proposal.waits if name in state.nodes and state.nodes[name].state not in SETTLED
    ]
    return tuple(name for name in unsettled_nodes if not _waits_itself(state, proposal.id, name))


def _waits_itself(state: RunState, id_: str, node: str) -> bool:
    """Whether a node, or an upstream that it still needs, is suspended until this proposal is decided."""
    dag, nodes = state.dag, state.nodes
    needed = reached([node], lambda name: (up for up in dag.dependencies(name) if nodes[up].state not in SETTLED))
    return any(nodes[name].state is NodeState.SUSPENDED and nodes[name].waits_for == id_ for name in (node, *needed))


def voters(proposal: Proposal) -> str:
    """The agent or rule that decided it."""
    return ", ".join(ballot.voter for ballot in proposal.ballots if ballot.present) or "the policy"


def voters_for(proposal: Proposal, outcome: ProposalState) -> str:
    """The voters who wanted a proposal to be APPLIED, or REJECTED; the rule that decided it if none did."""
    if proposal.correction is not None:
        return proposal.correction.by
    wanted = (Choice.APPROVE,) if outcome is ProposalState.APPLIED else (Choice.REJECT, Choice.REQUEST_CHANGES)
    names = [ballot.voter for ballot in proposal.ballots if ballot.present and ballot.choice in wanted]
    return ", ".join(names) or "the policy"


def deciders(proposal: Proposal) -> str:
    """The names after "applied by" or "rejected by". The journal may name all who voted, also on the other side."""
    if proposal.state in (ProposalState.APPLIED, ProposalState.REJECTED) and proposal.decided_by == voters(proposal):
        return voters_for(proposal, proposal.state)
    return proposal.decided_by


def refit(step: Step, proposal: Proposal, by: str) -> Changeset | None:
    """Return an open proposal's change, rebased on the latest version; None if the change cannot go on as it is.

    In that case, this function has ended the proposal, because it conflicts or is already applied. Or it has restarted
    the vote, because the change now has code or parameters that the voters have not seen.
    """
    if new_names := free_names(step.state, proposal):
        step.emit(ev.ProposalRenamed, proposal=proposal.id, names=FrozenDict(new_names))
        proposal = step.state.proposals[proposal.id]
    reloaded_change = with_present_code(step.state, proposal)
    if isinstance(reloaded_change, Conflict):
        conflict(step, proposal, reloaded_change, by)
        return None
    merged_change = with_merged_params(step.state, replace(proposal, changeset=reloaded_change), step.takes_params)
    rebased = merged_change.rebase(step.state.dag)
    if isinstance(rebased, Conflict):
        conflict(step, proposal, rebased, by)
    elif (clash := taken_subgraph(step.state, rebased)) is not None:
        conflict(step, proposal, clash, by)
    elif rebased.empty:
        end(step, ev.ProposalSuperseded, proposal.id, "already applied", by)
    elif reloaded_change is not proposal.changeset:
        why = f"it now has the {'nodes' if reloaded_change.reloads else 'reloaded code'} of v{step.state.version}"
        _restart_vote(step, proposal, rebased, why, is_merged=True)
    elif merged_change is not proposal.changeset:
        nodes = ", ".join(
            name for name in merged_change.changed if merged_change.nodes[name] != proposal.changeset.nodes[name]
        )
        why = f"v{step.state.version} has other parameters for {nodes}, and it keeps them"
        _restart_vote(step, proposal, rebased, why, is_merged=True)
    else:
        return rebased
    return None


def keeps_ballots(state: RunState, rebased: Changeset, voted: Changeset) -> bool:
    """Whether the parts that a rebase has dropped are in the run as they were voted on, so that the ballots stand.

    They are not if another change has made the same edit, but has left the node its old result."""
    edited = {name for name in voted.changed if name not in rebased.nodes}
    edited.update(down for up, down in voted.edges if (up, down) not in rebased.edges and down not in voted.added)
    return not any(name in state.nodes and state.nodes[name].stale for name in edited)


def apply_change(step: Step, id_: str, by: str) -> None:
    """Make an approved change the next version of the graph, if its effect is still the one that was approved.

    The run may have moved on since the vote, so the change is rebased and checked again. A failed check rejects the
    proposal, and a larger effect restarts the vote.
    """
    rebased = refit(step, step.state.proposals[id_], by)
    if rebased is None:
        return None
    proposal = step.state.proposals[id_]
    # `_needs_new_vote` wants a new vote if `rebased` differs from `proposal.changeset`. Two differences are harmless,
    # so this local copy of the proposal takes them over. First, the rebase has dropped parts that the run already has.
    if keeps_ballots(step.state, rebased, proposal.changeset):
        proposal = replace(proposal, changeset=rebased)
    # Second, a reload also covers the nodes that were added with the old code during the vote.
    if rebased.reloads:
        widened_change = with_late_nodes(step.state, rebased, proposal)
        if isinstance(widened_change, Conflict):
            return conflict(step, proposal, widened_change, by)
        # If the two already differ in another way, that difference has to remain and cause a new vote.
        if rebased.digest == proposal.changeset.digest:
            proposal = replace(proposal, changeset=widened_change)
        rebased = widened_change
    effect, checks = examine(step.state, rebased, id_, step.at, proposal)
    failed_checks = [check for check in checks if not check.ok]
    if failed_checks:
        return reject_since_vote(step, id_, failed_checks[0])
    why, voters_to_ask = _needs_new_vote(step, proposal, rebased, effect)
    if why:
        return _restart_vote(step, proposal, rebased, why, asks=voters_to_ask)
    _commit_version(step, proposal, rebased, effect, by)
    return None


def _restart_vote(
    step: Step, proposal: Proposal, rebased: Changeset, why: str, *, asks: tuple[str, ...] = (), is_merged: bool = False
) -> None:
    """Put a change to the vote again, with the effect that it has now. `asks`: only these voters, if any are named."""
    assert proposal.effect is not None
    assert proposal.electorate is not None
    effect, _ = examine(step.state, rebased, proposal.id, step.at)
    electorate = with_rerun_risks(step.state, proposal, effect, proposal.electorate)
    step.emit(
        ev.ProposalRevised,
        proposal=proposal.id,
        changeset=rebased,
        effect=replace(effect, asked=proposal.effect.asked + 1),
        why=why,
        asks=asks,
        is_merged=is_merged,
        repeated=electorate.repeated,
        often_rerun=electorate.often_rerun,
        acting_tasks=acting_tasks(step.state, proposal),
    )
    step.effects += missing_votes(step.state.proposals[proposal.id])


def _needs_new_vote(step: Step, proposal: Proposal, rebased: Changeset, effect: Effect) -> tuple[str, tuple[str, ...]]:
    """Return why the approval does not cover the change's present effect, and which voters have to vote again.

    The reason is empty if the approval stands. A reason without names means that everybody votes again. Where a fact
    has changed, the policy is asked whether the same ballots would still pass: with a yes, or with no objection (NONE).
    """
    assert proposal.electorate is not None
    if rebased.digest == proposal.changeset.digest and reaches_further(step.state, proposal, effect.losses):
        return "it now throws away other work than was voted on", ()
    if effect.cost > proposal.electorate.cost:  # a policy may want a person from some cost on
        electorate_at_new_cost = replace(proposal.electorate, cost=effect.cost)
        opinion = opinion_of(step.state.policy_for(proposal), proposal.cast(), electorate_at_new_cost, step.at)
        if opinion.verdict not in (Verdict.YES, Verdict.NONE):
            return f"it now costs {float(effect.cost):g}, and for that the policy needs other votes", ()
    # A reload now also covers the nodes that were added during the vote, and those may have other owners.
    if rebased.reloads and rebased.touches != proposal.electorate.touches:
        electorate_with_late_nodes = replace(proposal.electorate, touches=rebased.touches)
        if opinion_of(step.state.policy, proposal.cast(), electorate_with_late_nodes, step.at).verdict not in (
            Verdict.YES,
            Verdict.NONE,
        ):
            return "it now reloads further nodes, and for those the policy needs other votes", ()
    # Agents alone may change a queue only after a valid test on its past cases, and that test may be outdated by now.
    if why := why_person_decides(step.state, proposal):
        electorate_with_person = replace(proposal.electorate, needs_person=why)
        if opinion_of(step.state.policy, proposal.cast(), electorate_with_person, step.at).verdict not in (
            Verdict.YES,
            Verdict.NONE,
        ):
            return why, ()
    # The voters on a note were told that its node, and the nodes below it, may have to run again. So more lost work is
    # no reason for a new vote, as long as the cost has not risen.
    if rebased.noted and effect.cost <= proposal.electorate.cost:
        return _needs_person_now(step, proposal, effect)
    why, voters_to_ask = asked_again(proposal, rebased, effect)
    return (why, voters_to_ask) if why else _needs_person_now(step, proposal, effect)


def _needs_person_now(step: Step, proposal: Proposal, effect: Effect) -> tuple[str, tuple[str, ...]]:
    """Return why people have to vote on a risk that has arisen since the vote, and the names of those people.

    The reason is empty if there is no new risk. The ballots of agents stand in either case.
    """
    old_electorate = proposal.electorate
    assert old_electorate is not None
    new_electorate = with_rerun_risks(step.state, proposal, effect, old_electorate)
    people = tuple(seat.id for seat in old_electorate.seats if seat.human)
    # A new risk is one that the electorate did not list when the vote opened.
    if new_repeats := [name for name in new_electorate.repeated if name not in old_electorate.repeated]:
        return f"{', '.join(new_repeats)} would now run again, and has side effects or was set by hand", people
    has_person_approved = any(ballot.choice is Choice.APPROVE for ballot in proposal.ballots_of_people)
    if new_electorate.often_rerun and not old_electorate.often_rerun and not has_person_approved:
        return f"{proposal.proposer} has made {', '.join(new_electorate.often_rerun)} run again three times", people
    if (
        tasks := [name for name in acting_tasks(step.state, proposal) if name not in old_electorate.risky]
    ) and not has_person_approved:
        return f"the agent of {', '.join(tasks)} can now act without a vote", people
    return "", ()


def reject_since_vote(step: Step, id_: str, broken: Check) -> None:
    end(step, ev.ProposalRejected, id_, f"since the vote, {said(broken)}", CHECKS, broken=broken)


def relieve(step: Step, by: str, why: str) -> None:
    """Resume a run that was paused by its budget; this also answers the run's own request."""
    if step.state.status is RunStatus.PAUSED and step.state.short is not None:
        step.emit(ev.RunResumed, by=by)
    for id_ in step.state.open:
        request = step.state.proposals[id_]
        if request.raises is not None and request.by == MOVED:
            end(step, ev.ProposalSuperseded, id_, why, by)


def _commit_version(step: Step, proposal: Proposal, rebased: Changeset, effect: Effect, by: str) -> None:
    """Record an approved change as the next version of the graph, and resume whatever waited for the decision."""
    assert proposal.effect is not None
    # The event repeats the effect only if the effect differs from the one that the voters saw.
    has_moved_on = effect.verbs() != proposal.effect.verbs() or effect.not_undone != proposal.effect.not_undone
    has_moved_on = has_moved_on or effect.reopened != proposal.effect.reopened
    step.emit(
        ev.ProposalApplied,
        proposal=proposal.id,
        why=step.state.proposals[proposal.id].why,
        by=by,
        version=step.state.version + 1,
        lost=effect.lost,
        effect=effect if has_moved_on else None,
    )
    _make_room(step, rebased, effect)
    step.emit(
        ev.VersionCommitted, version=step.state.version + 1, changeset=rebased, proposal=proposal.id, by=proposal.by,
        reason=proposal.reason, restarted=effect.restart, rerun=effect.rerun,
        scored=bool(proposal.ballots) and reaches_objective(step.state, rebased, effect),
        refreshed=refreshed_by(step.state, rebased), is_watched=step.state.queue is not None,
        outdated=outdated_results(step.state, rebased), counts_groups=step.state.queue is not None,
    )  # fmt: skip
    step.act(ef.Publish(step.state.version, rebased))
    # If a study or a trial has already run the new nodes, use their results. A study also hears of the decision.
    take_over(step, proposal)
    pass_on_review(step, proposal.id)
    use_results(step, proposal.id)
    resume(step, proposal.id, ProposalState.APPLIED)


def _make_room(step: Step, rebased: Changeset, effect: Effect) -> None:
    """Take back from the pool the attempts that the new version makes obsolete.

    These are the attempts whose work the change discards, the attempts that were submitted ahead with a definition or
    an input that now changes, and the attempts that were chained below either kind.
    """
    nodes = step.state.nodes
    discarded_nodes = [node for node in (*effect.restart, *effect.cancel, *effect.rerun) if node in nodes]
    rewired_nodes = {down for _, down in rebased.edges if down in nodes}
    input_readers = readers(step.state.dag, step.state.inputs, rebased)
    touched_nodes = rewired_nodes.union(
        name for name in (*rebased.nodes, *rebased.results, *input_readers) if name in nodes
    )
    # A submitted map has been told which items it may leave out, and a change of its notes outdates that list.
    touched_nodes.update(
        name for name in rebased.notes if name in nodes and step.state.dag.nodes[name].each is not None
    )
    # Early nodes are in the pool, but have not begun.
    early_nodes = [node for node in touched_nodes if nodes[node].submitted and not busy(step.state, node)]
    # A node that runs before its upstream's result is accepted was chained to an input that it may lose here.
    early_nodes += [
        node for node in rewired_nodes if nodes[node].submitted and busy(step.state, node) and nodes[node].unmet
    ]
    withdrawn_nodes = {
        *step.submitted_below([*discarded_nodes, *early_nodes, *rebased.results, *rebased.notes]),
        *early_nodes,
    } - set(discarded_nodes)
    if withdrawn_nodes:
        step.recall(sorted(withdrawn_nodes))
        step.emit(
            ev.AttemptsWithdrawn, nodes=tuple(sorted(withdrawn_nodes)), why=f"changed in v{step.state.version + 1}"
        )
    step.recall(discarded_nodes)


def conflict(step: Step, proposal: Proposal, clash: Conflict, by: str) -> None:
    """Ends a proposal that conflicts with the graph, and tells the authors of both changes."""
    rival = rival_of(step.state, proposal, clash)
    authors = {proposal.by} if rival is None else {proposal.by, rival.by}
    step.emit(
        ev.ProposalConflicted,
        proposal=proposal.id,
        why=f"{cause_of(proposal, clash, rival)}. {next_step(step.state, proposal)}",
        by=by if rival is None else rival.proposer,
        conflict=clash,
        other="" if rival is None else rival.id,
        told=tuple(sorted(authors)),
    )
    resume(step, proposal.id, ProposalState.CONFLICTED)


def end(step: Step, kind: type, id_: str, why: str, by: str, **more: str | int | Check) -> None:
    """Record how a proposal ended, and resume the nodes that waited for it."""
    step.emit(kind, proposal=id_, why=why, by=by, **more)
    resume(step, id_, step.state.proposals[id_].state)


def missing_votes(proposal: Proposal) -> list[ef.AskVote]:
    """Return a request for each agent or reviewer that still has to vote; none unless the vote is open."""
    if proposal.state is not ProposalState.OPEN or proposal.electorate is None:
        return []
    excluded_ids = {proposal.electorate.proposer, *proposal.cast()}
    seats = (seat for seat in proposal.electorate.seats if seat.votes is not None and seat.id not in excluded_ids)
    agents = [*(seat.id for seat in seats), *proposal.awaited_reviewers]
    return [ef.AskVote(proposal.id, agent) for agent in agents]


def said(check: Check) -> str:
    """A failed check, with its fix."""
    return f"{check.message}; {check.fix}"


def why_and_check(proposal: Proposal) -> tuple[str, Check | None]:
    """A proposal's `why` without any fix, and the check that has rejected it, which has the fix."""
    if proposal.state is not ProposalState.REJECTED or proposal.decided_by != CHECKS:
        return proposal.why, None
    if proposal.broken is not None:
        return f"since the vote, {proposal.broken.message}", proposal.broken
    for check in proposal.checks:
        if not check.ok:
            return check.message, check
    return "since the vote, one of its checks fails", None  # release 0.4 and earlier did not record which
