"""Applies an approved proposal when its time has come, or ends it in another way.

An approval is bound to the effect of the proposal: the net change, how much work it discards, and its likely cost. The
effect is computed again when the proposal is applied. If it is larger than what was approved, the proposal needs a new
vote. An approved proposal can also wait for a node or for the current wave.

To *rebase* a change is to fit it to the latest version, as in git. The *pool* is the workers with their queue. A node
is *submitted ahead* if the pool has it before it can start; the pool then starts it without asking again. A *reload*
is a change that gives new code to all nodes of a function. The *electorate* is the voters, with the facts that the
policy uses, as they were when the vote opened.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.structure.levels import reached
from hexdag_lab.core.machine import decisions
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.holds import held_for_changes
from hexdag_lab.core.machine.execution.readiness import current_wave
from hexdag_lab.core.machine.questions.questions import resume
from hexdag_lab.core.machine.queues.case_gate import why_person_decides
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.passes import may_be_outdated
from hexdag_lab.core.machine.studies.opening import reuse_study_results
from hexdag_lab.core.machine.studies.requests import inform_study
from hexdag_lab.core.machine.trials.trials import reuse_trial_results
from hexdag_lab.core.proposals.proposal import Check, Effect, NewVote, Proposal, ProposalState, vote_on_larger_effect
from hexdag_lab.core.runs.inputs import readers
from hexdag_lab.core.runs.plan import revived_nodes
from hexdag_lab.core.runs.run import SETTLED, NodeState, RunStatus
from hexdag_lab.core.votes.agent import LAB
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Electorate, Verdict

from .checks import CHECKS, examine
from .conflicts import cause_of, conflict_over_subgraph_name, next_step, rival_of
from .electorate import acting_tasks
from .generated_names import free_names
from .hidden_results import exposed_results
from .impact import busy, discards_unforeseen_work
from .late_inputs import with_rerun_risks
from .new_code import with_late_nodes, with_present_code
from .other_results import reruns_due_to_edits
from .outcomes import reaches_objective
from .param_merging import with_merged_params
from .restored_results import stale_restored_nodes

MOVED = LAB  #: named as the decider if the run has moved on: the graph has changed, or a budget was raised


def _nodes_to_await(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """Return the nodes that have to finish before a proposal that is approved now can be applied."""
    if proposal.apply_from == "now":
        return ()
    if proposal.apply_from == "wave":
        wave = current_wave(state)
        return _unfinished_nodes(state, sorted(name for name in state.nodes if state.dag.level(name) == wave))
    _, _, node = proposal.apply_from.partition(":")  # "after:NODE"
    return _unfinished_nodes(state, [node])


def _unfinished_nodes(state: RunState, names: Iterable[str]) -> tuple[str, ...]:
    """Return the named nodes that are still in the graph, and have not ended."""
    return tuple(name for name in names if name in state.nodes and state.nodes[name].state not in SETTLED)


def approve(step: Step, proposal: Proposal, why: str) -> None:
    """Record a proposal's approval.

    If the change has to wait for some nodes, the nodes that it touches are held back, so that they do not start with a
    definition that is about to change.
    """
    awaited_nodes = _nodes_to_await(step.state, proposal)
    held_nodes: tuple[str, ...] = ()
    if awaited_nodes:
        change = proposal.changeset
        existing_nodes = [name for name in change.touches if name in step.state.dag]
        # A node may start if the change says how to handle it once it has begun, as with `running="restart"`.
        held_nodes = tuple(name for name in existing_nodes if name not in change.handling)
    by = voters(proposal)
    step.emit(ev.ProposalApproved, proposal=proposal.id, why=why, by=by, waits=awaited_nodes, holds=held_nodes)
    if held_nodes:
        _take_back_held_nodes(step, held_nodes, why=f"{proposal.id} will change it")


def _take_back_held_nodes(step: Step, names: tuple[str, ...], why: str) -> None:
    """Take held nodes back from the pool if they were submitted ahead, since the pool would start them."""
    state = step.state
    # `held_for_changes` leaves out the nodes that have to run before the change can be applied.
    held_nodes = held_for_changes(state)
    queued_nodes = [name for name in names if name in held_nodes and _is_queued_in_pool(state, name)]
    # A node with side effects stays. It may have begun without a report so far, and must not begin twice.
    step.take_back([name for name in queued_nodes if not state.dag.nodes[name].effects], why)


def _is_queued_in_pool(state: RunState, name: str) -> bool:
    return state.nodes[name].submitted and not busy(state, name)


def still_awaited_nodes(state: RunState, proposal: Proposal) -> tuple[str, ...]:
    """Return the nodes that an approved proposal still waits for. If there are none, it can be applied."""
    # Say a node has asked to call a tool, and has since got new code or inputs. The node starts again, and may not want
    # that call any more. APPLIED would promise that the call runs, so the proposal waits until the node asks again.
    if proposal.call is not None and may_be_outdated(state, proposal.id):
        return (proposal.call.node,)
    # A node that waits for this very proposal does not count, or the two would wait for each other for ever.
    unfinished_nodes = _unfinished_nodes(state, proposal.waits)
    return tuple(name for name in unfinished_nodes if not _waits_for_proposal(state, proposal.id, name))


def _waits_for_proposal(state: RunState, id_: str, node: str) -> bool:
    """Whether a node, or an upstream that it still needs, is suspended until this proposal is decided."""
    dag, nodes = state.dag, state.nodes
    needed = reached([node], lambda name: (up for up in dag.dependencies(name) if nodes[up].state not in SETTLED))
    return any(nodes[name].state is NodeState.SUSPENDED and nodes[name].waits_for == id_ for name in (node, *needed))


def voters(proposal: Proposal) -> str:
    """Return the names of all who have voted on a proposal, or "the policy" if nobody has."""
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


def rebase_proposal(step: Step, proposal: Proposal, by: str) -> Changeset | None:
    """Return an open proposal's change, rebased on the latest version; None if the change cannot go on as it is.

    Before it returns None, it either ends the proposal, which conflicts or is already applied, or restarts the vote,
    because the change now has code or parameters that the voters have not seen. `by` is named as the decider.
    """
    # Another change may have taken a node name that the lab had generated for this one.
    if new_names := free_names(step.state, proposal):
        step.emit(ev.ProposalRenamed, proposal=proposal.id, names=FrozenDict(new_names))
        proposal = step.state.proposals[proposal.id]

    # Bring in the code that others have reloaded since, and the parameters that they have set.
    reloaded_change = with_present_code(step.state, proposal)
    if isinstance(reloaded_change, Conflict):
        end_in_conflict(step, proposal, reloaded_change, by)
        return None
    merged_change = with_merged_params(step.state, replace(proposal, changeset=reloaded_change), step.takes_params)

    rebased = merged_change.rebase(step.state.dag)
    if isinstance(rebased, Conflict):
        end_in_conflict(step, proposal, rebased, by)
        return None
    if (name_conflict := conflict_over_subgraph_name(step.state, rebased)) is not None:
        end_in_conflict(step, proposal, name_conflict, by)
        return None
    if rebased.empty:
        end(step, ev.ProposalSuperseded, proposal.id, "already applied", by)
        return None
    unseen_update = _describe_update(step.state.version, proposal.changeset, reloaded_change, merged_change)
    if unseen_update:
        _restart_vote(step, proposal, rebased, why=unseen_update, is_merged=True)
        return None
    return rebased


def _describe_update(
    version: int, voted_change: Changeset, reloaded_change: Changeset, merged_change: Changeset
) -> str:
    """Return a sentence on the code or parameters that a change has adopted from `version`; empty if there are none.

    The changesets are one change in three steps: as voted on, with others' reloaded code, and with their parameters.
    """
    # Reloading and merging each return the very same object if they have nothing to bring in.
    if reloaded_change is not voted_change:
        # If the change is itself a reload, it has its own code, and has taken over its nodes' newer parameters.
        if reloaded_change.reloads:
            return f"it now has the nodes of v{version}"
        return f"it now has the reloaded code of v{version}"
    if merged_change is not voted_change and merged_change.intent.choice is not None:
        return f"it now decides for the answers of v{version}"
    if merged_change is not voted_change:
        names = [name for name in merged_change.changed if merged_change.nodes[name] != voted_change.nodes[name]]
        return f"v{version} has other parameters for {', '.join(names)}, and it keeps them"
    return ""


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
    rebased = rebase_proposal(step, step.state.proposals[id_], by)
    if rebased is None:  # the proposal has just ended, or is up for a new vote
        return None
    proposal = step.state.proposals[id_]
    # The rebase drops the parts that another change has made already. The ballots stay valid, unless that other change
    # has left such a node with a stale result.
    are_ballots_valid = keeps_ballots(step.state, rebased, proposal.changeset)

    # A reload also takes in the nodes of its function that were added during the vote, which needs no new ballots.
    final_change = with_late_nodes(step.state, rebased, proposal) if rebased.reloads else rebased
    if isinstance(final_change, Conflict):
        return end_in_conflict(step, proposal, final_change, by)
    if any(seat.computes for seat in step.state.seats.values()):
        final_change = decisions.with_decisions(step.state, proposal, final_change)
    # `_needed_new_vote` asks for a new vote if the final change differs from the proposal's. So make the two equal.
    if are_ballots_valid:
        proposal = replace(proposal, changeset=final_change)

    effect, checks = examine(step.state, final_change, id_, step.at, proposal)
    failed_checks = [check for check in checks_that_bind(proposal, checks) if not check.ok]
    if failed_checks:
        return reject_since_vote(step, id_, failed_checks[0])
    if new_vote := _needed_new_vote(step, proposal, final_change, effect):
        return _restart_vote(step, proposal, final_change, new_vote.why, asks=new_vote.voters)
    return _commit_version(step, proposal, final_change, effect, by)


def checks_that_bind(proposal: Proposal, checks: tuple[Check, ...]) -> tuple[Check, ...]:
    """Leave out the budget's check for an answer. It looks like a second run of its node, but the work is paid."""
    return tuple(check for check in checks if not (proposal.is_answer and check.rule == "budget"))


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
        exposed=exposed_results(step.state, rebased, proposal.by),
    )
    step.effects += missing_votes(step.state.proposals[proposal.id])


def _needed_new_vote(step: Step, proposal: Proposal, rebased: Changeset, effect: Effect) -> NewVote | None:
    """Return the vote that an approved change needs, now that it has `effect`; None if its approval stands."""
    assert proposal.electorate is not None
    if proposal.is_answer:  # the attempt that it ends is the one that has proposed it, so no work is lost
        return None
    # The first test is for an unaltered change. `vote_on_larger_effect`, below, objects to one that differs.
    is_same_change = rebased.digest == proposal.changeset.digest
    if is_same_change and discards_unforeseen_work(step.state, proposal, effect.losses):
        return NewVote("it now throws away other work than was voted on")
    if why := _why_ballots_fall_short(step, proposal, rebased, effect):
        return NewVote(why)
    # If the change sends a note to a node at work, the voters were told that this node, and those below it, may have to
    # run again. So more lost work is no reason for a new vote, as long as the cost has not risen.
    sends_note = bool(rebased.noted)
    is_loss_foreseen = sends_note and effect.cost <= proposal.electorate.cost
    if not is_loss_foreseen and (new_vote := vote_on_larger_effect(proposal, rebased, effect)):
        return new_vote
    return _vote_on_new_risk(step.state, proposal, rebased, effect)


def _why_ballots_fall_short(step: Step, proposal: Proposal, rebased: Changeset, effect: Effect) -> str:
    """Return why the ballots that were cast no longer satisfy the policy; empty if they still do.

    Three facts may have changed since the vote opened. The policy is asked again with each fact that has changed.
    """
    state, electorate = step.state, proposal.electorate
    assert electorate is not None

    def passes(new_facts: Electorate) -> bool:
        opinion = opinion_of(state.policy_for(proposal), proposal.cast(), new_facts, step.at)
        return opinion.verdict in (Verdict.YES, Verdict.NONE)  # NONE: no rule applies, so none objects

    # The cost may have risen, and a policy such as `HumanApproval(above=10)` depends on the cost.
    if effect.cost > electorate.cost and not passes(replace(electorate, cost=effect.cost)):
        return f"it now costs {float(effect.cost):g}, and for that the policy needs other votes"
    # A reload now also covers the nodes that were added during the vote, and those may have other owners.
    has_late_nodes = bool(rebased.reloads) and rebased.touches != electorate.touches
    if has_late_nodes and not passes(replace(electorate, touches=rebased.touches)):
        return "it now reloads further nodes, and for those the policy needs other votes"
    # A queue's change may need a person by now, for example because its test on past cases has become outdated.
    why = why_person_decides(state, proposal)
    if why and not passes(replace(electorate, needs_person=why)):
        return why
    return ""


def _vote_on_new_risk(state: RunState, proposal: Proposal, rebased: Changeset, effect: Effect) -> NewVote | None:
    """Return a new vote among the human voters, if an agent's change has become risky since its vote opened."""
    old_electorate = proposal.electorate  # it lists the risks that the voters were shown
    assert old_electorate is not None
    new_electorate = with_rerun_risks(state, proposal, effect, old_electorate)
    people = tuple(seat.id for seat in old_electorate.seats if seat.human)

    # The change would now repeat side effects, or drop a result that a person has set. No earlier yes covers that.
    repeated_nodes = [name for name in new_electorate.repeated if name not in old_electorate.repeated]
    if repeated_nodes:
        why = f"{', '.join(repeated_nodes)} would now run again, and has side effects or was set by hand"
        return NewVote(why, people)
    exposed_nodes = [
        name for name in exposed_results(state, rebased, proposal.by) if name not in old_electorate.exposed
    ]
    if exposed_nodes:
        return NewVote(f"a model would now get the hidden result of {', '.join(exposed_nodes)}", people)
    # Two risks remain, and any person's yes covers both: an agent that keeps making a node run again, and a task for an
    # agent that can act without a vote.
    if any(ballot.choice is Choice.APPROVE for ballot in proposal.ballots_of_people):
        return None
    if new_electorate.often_rerun and not old_electorate.often_rerun:
        why = f"{proposal.proposer} has made {', '.join(new_electorate.often_rerun)} run again three times"
        return NewVote(why, people)
    risky_tasks = [name for name in acting_tasks(state, proposal) if name not in old_electorate.risky]
    if risky_tasks:
        return NewVote(f"the agent of {', '.join(risky_tasks)} can now act without a vote", people)
    return None


def reject_since_vote(step: Step, id_: str, broken: Check) -> None:
    end(step, ev.ProposalRejected, id_, f"since the vote, {message_with_fix(broken)}", CHECKS, broken=broken)


def relieve(step: Step, by: str, why: str) -> None:
    """Resume a run that was paused by its budget; this also answers the run's own request."""
    if step.state.status is RunStatus.PAUSED and step.state.short is not None:
        step.emit(ev.RunResumed, by=by)
    for id_ in step.state.open:
        request = step.state.proposals[id_]
        if request.raises is not None and request.by == MOVED:
            end(step, ev.ProposalSuperseded, id_, why, by)


def _commit_version(step: Step, proposal: Proposal, rebased: Changeset, effect: Effect, by: str) -> None:
    """Record an approved change as the next version of the graph, and resume whatever waited for the decision.

    `by` is named as the decider, whereas the version's author is the proposer, `proposal.by`.
    """
    assert proposal.effect is not None
    version = step.state.version + 1
    is_queue = step.state.queue is not None
    step.emit(
        ev.ProposalApplied,
        proposal=proposal.id,
        why=proposal.why,
        by=by,
        version=version,
        lost=effect.lost,
        effect=None if _affects_same_nodes(effect, proposal.effect) else effect,  # recorded only if it has changed
    )
    _withdraw_obsolete_attempts(step, rebased, effect)
    step.emit(
        ev.VersionCommitted,
        version=version,
        changeset=rebased,
        proposal=proposal.id,
        by=proposal.by,
        reason=proposal.reason,
        restarted=effect.restart,
        rerun=effect.rerun,
        # If the change can make the run's objective worse, the new score will show which voters were right.
        scored=bool(proposal.ballots) and reaches_objective(step.state, rebased, effect),
        # Nodes that run again only because of an edit keep the answers that models and people gave them.
        refreshed=reruns_due_to_edits(step.state, rebased),
        # A revert restores results, which are marked as stale if their inputs have changed during the vote.
        outdated=stale_restored_nodes(step.state, rebased),
        # Each of these flags turns on a rule that older journals lack, so that those give the same states as before.
        is_watched=is_queue,  # the queue's next cases give this version a verdict
        counts_groups=is_queue,  # only the first case of each group counts for that verdict
        unblocks=True,  # a blocked node that is now skipped frees the nodes below it
        tracks_inputs=True,  # a result is stale if its input is removed, or was skipped and runs after all
    )
    step.act(ef.Publish(version, rebased))  # sends the version to the workers
    # A study that has made the proposal, or a trial run before the vote, may have computed the new nodes already.
    reuse_study_results(step, proposal)
    inform_study(step, proposal.id)
    # A result from before the vote does not hold for an answer that has got another option since.
    tried_specs = step.state.proposals[proposal.id].changeset.new_specs
    if all(spec.answer_code == tried_specs.get(name, spec).answer_code for name, spec in rebased.new_specs.items()):
        reuse_trial_results(step, proposal.id)
    resume(step, proposal.id, ProposalState.APPLIED)


def _affects_same_nodes(effect: Effect, other: Effect) -> bool:
    return (effect.verbs(), effect.not_undone, effect.reopened) == (other.verbs(), other.not_undone, other.reopened)


def _withdraw_obsolete_attempts(step: Step, rebased: Changeset, effect: Effect) -> None:
    """Take back from the pool the attempts that the new version makes obsolete."""
    state = step.state
    # The voters have agreed that these nodes lose their work.
    discarded_nodes = [name for name in (*effect.restart, *effect.cancel, *effect.rerun) if name in state.nodes]
    # Other nodes were merely submitted too early, because the change alters them or a node above them.
    early_nodes = _submitted_too_early(state, rebased)
    # Also take back the submitted nodes below both kinds, and below a node whose result or notes the change alters.
    altered_nodes = [*discarded_nodes, *early_nodes, *rebased.results, *rebased.notes]
    # A skipped node that gets another chance no longer counts as finished, so the nodes below it have to wait again.
    altered_nodes += revived_nodes(state.dag.apply(rebased), rebased, state.nodes.get, discarded_nodes)
    dependent_nodes = step.submitted_below(altered_nodes)
    withdrawn_nodes = sorted({*early_nodes, *dependent_nodes} - set(discarded_nodes))
    # `recall` tells the pool, but does not change the state. `AttemptsWithdrawn` does so for the withdrawn nodes, and
    # the caller's `VersionCommitted` for the discarded ones.
    if withdrawn_nodes:
        step.recall(withdrawn_nodes)
        step.emit(ev.AttemptsWithdrawn, nodes=tuple(withdrawn_nodes), why=f"changed in v{state.version + 1}")
    step.recall(discarded_nodes)


def _submitted_too_early(state: RunState, change: Changeset) -> set[str]:
    """Return the nodes that were submitted ahead with a definition or an input that the change alters."""
    nodes = state.nodes
    rewired_nodes = {down for _, down in change.edges if down in nodes}
    input_readers = readers(state.dag, state.inputs, change)
    # A map (it has `each`) is submitted with its finished items. They no longer count if people's notes to it change.
    maps_with_new_notes = [name for name in change.notes if name in nodes and state.dag.nodes[name].each is not None]
    altered_nodes = {*rewired_nodes, *change.nodes, *change.results, *input_readers, *maps_with_new_notes}
    # An answer's notes decide whether its node is submitted to run the code, or to ask the agent.
    altered_nodes.update(name for name in change.notes if name in nodes and state.dag.nodes[name].answer is not None)
    # Take only the altered nodes that have not begun. For the others, the change's `running=` says what happens.
    queued_nodes = {name for name in altered_nodes if name in nodes and _is_queued_in_pool(state, name)}
    # The pool passes results on by itself, so a node may even be running while the lab still counts its upstreams as
    # unfinished (`unmet`). If such a node is rewired, it may be working on an input that it no longer has.
    chained_nodes = {name for name in rewired_nodes if nodes[name].submitted and nodes[name].unmet}
    return queued_nodes | chained_nodes


def end_in_conflict(step: Step, proposal: Proposal, clash: Conflict, by: str) -> None:
    """Ends a proposal that conflicts with the graph, and tells the authors of both changes."""
    rival = rival_of(step.state, proposal, clash)
    authors = {proposal.by} if rival is None else {proposal.by, rival.by}
    step.emit(
        ev.ProposalConflicted,
        proposal=proposal.id,
        why=f"{cause_of(proposal, clash, rival)}. {next_step(step.state, proposal, rival)}",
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
    excluded_ids = {proposal.electorate.proposer, *proposal.cast()}  # the proposer, and those who have voted
    # Only a member with a vote function (`seat.votes`) can be asked.
    agents = [seat.id for seat in proposal.electorate.seats if seat.votes is not None and seat.id not in excluded_ids]
    return [ef.AskVote(proposal.id, agent) for agent in (*agents, *proposal.awaited_reviewers)]


def message_with_fix(check: Check) -> str:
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
