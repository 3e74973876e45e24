"""The life of a proposal: it is created, checked, voted on and decided.

Checks are facts and come first (`checks`); no vote can overrule them. `apply_proposal` carries out the decision. A
decision is recorded once.

Most proposals change the graph. One that `raises` the budget or `steers` the run (moves a node, ends the run, opens a
study or sets new rules) has an empty change. A member's *seat* has its role and limits. The *electorate* is the voters,
with the facts that policies use. A *turn* is a request to an agent, as for a plan or a revision; a proposal may answer
one. A proposal *wakes* a run if it gives new work to a run that had none left. A *trial* runs a proposal's nodes before
the vote. A *revision* is a proposal that replaces an earlier one, which it names in `in_reply_to`.
"""

from __future__ import annotations

from dataclasses import fields, replace

from hexdag_lab.core.base.errors import AlreadyDecided, NotAllowed, Refused, StaleBase
from hexdag_lab.core.base.limits import large_graph, long_reason, many_open
from hexdag_lab.core.base.titles import unfit_title
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.renaming import renamed
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.budget.limits import counts_dollars
from hexdag_lab.core.machine.case_tests.results import summary_of_change
from hexdag_lab.core.machine.case_tests.review import cases_shown_to
from hexdag_lab.core.machine.notes.checks import unfit_notes
from hexdag_lab.core.machine.queues.case_gate import refer_change
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.studies.opening import opened as opened_studies
from hexdag_lab.core.machine.studies.opening import terms_of
from hexdag_lab.core.machine.studies.requests import inform_study, proposals_of
from hexdag_lab.core.machine.trials import trials
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.rules import NewRules
from hexdag_lab.core.proposals.steer import End, Move
from hexdag_lab.core.proposals.tool_call import only_by_its_node, replaced_call
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.runs.run import Tried
from hexdag_lab.core.studies.terms import StudyExtension, StudyTerms
from hexdag_lab.core.votes.agent import LAB, Role, Seat, how_to_join
from hexdag_lab.core.votes.ballot import BY_DEFAULT, Ballot, Choice
from hexdag_lab.core.votes.policies.for_answers import is_asked
from hexdag_lab.core.votes.policies.people import deadline_of, opinion_of
from hexdag_lab.core.votes.policy import Electorate, Verdict

from . import answers, call_ballots, run_options, signatures
from .advice import may_advise, record_advice, with_reviews
from .agent_suspension import suspend
from .apply_proposal import (
    approve,
    deciders,
    end,
    end_in_conflict,
    message_with_fix,
    missing_votes,
    still_awaited_nodes,
    voters,
    voters_for,
    why_and_check,
)
from .checks import CHECKS, refusal_of_apply_from
from .conflicts import conflict_over_reused_name
from .deciders import rule_checks
from .edits import object_to_original, refusal_of_edit
from .electorate import may_join, may_vote
from .generated_names import free_names
from .holding import link_to_holds
from .kinds import rules_for, with_checks
from .lineage import came_too_late, turn_of
from .other_results import why_values_are_refused
from .param_merging import with_merged_params
from .precedence import winner
from .renewal import renewal, renewal_id, with_renewal
from .tool_voters import callers_of, latest_request, refer_call

REST = "the run rests"  #: the `cause` of proposals that an agent makes in answer to the end of a run
LOWEST_PRIORITY = -100
HIGHEST_PRIORITY = {Role.ORCHESTRATOR: 100, Role.EXECUTOR: 10}


def propose(step: Step, message: ms.Propose) -> None:
    """Handle a `Propose` command: record the proposal, check it, and open its vote.

    The reply is the proposal's id. A command that cannot be a proposal at all gets a `Refused` instead, and leaves
    nothing in the journal.
    """
    state = step.state
    if (refusal := _refusal_of_sender(state, message, step.at)) is not None:
        return step.reply(refusal)
    if message.id in state.proposals:  # the command is sent again after a lost reply, or the id is taken
        return step.reply(_reply_to_known_id(message, state.proposals[message.id]))
    # A run that rests still takes other proposals, such as a change of its graph. A finished run takes none.
    needs_active_run = isinstance(message.steers, Move | End) or (
        isinstance(message.steers, NewRules) and state.queue is not None
    )
    if state.finished or (needs_active_run and state.resting):
        return step.reply(at_rest(state))  # a refusal that says how to continue the run
    base_version = state.version_of(message.changeset.base)  # an older version is fine; the change is rebased later
    if base_version is None:
        return step.reply(_STALE)
    if (refusal := _refusal_of_content(state, message)) is not None:
        return step.reply(refusal)

    seat = state.seats[message.by]
    turn = state.discussion.open_turn(message.turn, message.by)
    proposal = _new_proposal(state, message, base_version.number, step.at)
    proposal = replace(proposal, changeset=_with_intent(state, proposal, seat, turn))
    _check_and_open(step, proposal, seat, _agent_wakes_run(state, message, proposal, turn), turn, message.tried)
    _update_what_it_answers(step, message, turn)
    return step.reply(message.id)


def _refusal_of_sender(state: RunState, message: ms.Propose, at: float) -> Refused | None:
    """Return a refusal if the sender may not make this kind of proposal, or has not signed it properly."""
    # Only an orchestrator may propose to end the run. Check that first, or a stranger would be told to join, in vain.
    if isinstance(message.steers, End) and (refusal := refusal_to_steer(state, message.by)) is not None:
        return refusal
    # Otherwise, each member who is not an observer may propose, even a move or new rules.
    seat = _acting_seat(state, message.by, "propose")
    if isinstance(seat, Refused):
        return seat
    # Only a person may open or extend a study, because agents then spend its budget without further votes.
    if isinstance(message.steers, StudyTerms | StudyExtension) and not seat.human:
        verb = "open" if isinstance(message.steers, StudyTerms) else "extend"
        text = f"only a person may {verb} a study, not {message.by}"
        return NotAllowed(text, rule="person", fix=f"ask {state.owner} to do it")
    return signatures.why_invalid(state, message, at)


def _reply_to_known_id(message: ms.Propose, proposal: Proposal) -> str | Refused:
    """Return the id again to a sender who repeats a command, as after a lost reply. Refuse any other use of the id."""
    if _is_said_again(message, proposal):
        return message.id
    return Refused(f"proposal {message.id} is another change", rule="id-taken", fix="choose another id")


def _new_proposal(state: RunState, message: ms.Propose, base: int, at: float) -> Proposal:
    """Return the proposal that a command asks for, before any check. `base` is the version that it was made on."""
    highest_priority = HIGHEST_PRIORITY[state.seats[message.by].role]
    return Proposal(
        id=message.id,
        by=message.by,
        changeset=message.changeset,
        base=base,
        reason=message.reason,
        priority=max(LOWEST_PRIORITY, min(message.priority, highest_priority)),
        apply_from=message.apply_from,
        at=at,
        raises=message.raises,
        in_reply_to=message.in_reply_to,
        depth=_length_of_chain(state, message),
        checked=state.version,
        proof=message.proof,
        steers=message.steers,
        idle_at=state.version if _is_idle(state) else 0,  # tells later whether the proposal wakes the run
        notebook=message.notebook,
        node=message.node,
        fix=message.fix,
        portable=message.portable,
        in_dollars=message.raises is not None and counts_dollars(state),  # a budget may be in the user's own units
        shown_cases=cases_shown_to(state, message.by),  # cases that an agent has seen are no fair test of it
        back_to=message.back_to,
        title=message.title,
        is_answer=message.tried is not None and answers.is_answer(state, message),
        # `edits` names the proposal of which this one is a person's corrected copy. A revision keeps that link.
        edits=state.proposals[message.in_reply_to].edits if message.in_reply_to else message.edits,
    )


def _update_what_it_answers(step: Step, message: ms.Propose, turn: AgentTurn | None) -> None:
    """Update what a new proposal answers: an agent's turn, holds, and the proposal that it edits or revises."""
    if turn is not None:
        step.emit(ev.TurnEnded, agent=message.by, turn=turn.id, state="proposed", proposed=message.id)
    link_to_holds(step, message)  # nodes that wait for this agent now wait until the proposal is decided
    if message.edits:  # a person who edits somebody's proposal thereby votes against the original
        object_to_original(step, message, step.state.proposals[message.edits])
    # A revision replaces the earlier proposal only if the revision itself has not failed.
    if message.in_reply_to and step.state.proposals[message.id].state in _NOT_FAILED:
        _supersede(step, message.in_reply_to, message.id, message.by)


def _agent_wakes_run(state: RunState, message: ms.Propose, proposal: Proposal, turn: AgentTurn | None) -> bool:
    """Return whether a proposal is an agent's, and would give new work to a run that had none left.

    A person has to approve such a proposal, because agents could otherwise keep a run going for ever.
    """
    if turn is not None:  # the agent was asked for this proposal, so the answer depends on why it was asked
        return _wakes_in_turn(state, turn)
    if state.seats[message.by].human or proposal.is_answer:  # an answer ends work, and brings none
        return False
    if message.cause == REST:  # the agent reacts to the end of the run
        return True
    was_idle = bool(proposal.idle_at)  # the run had no work left when the proposal was made
    is_ending = state.ending is not None
    return (was_idle or is_ending) and message.steers is None  # steering, such as ending the run, adds no node


def _wakes_in_turn(state: RunState, turn: AgentTurn) -> bool:
    """Return whether a proposal that an agent makes in this turn counts as waking the run.

    An agent that was asked does not wake the run on its own, unless it revises a proposal that did.
    """
    if turn.occasion == "unmet":  # the check must not undo what a person has done to a run at rest
        return bool(state.discussion.rested_at)
    earlier = state.proposals.get(turn.proposal)
    if earlier is None:
        return False
    if earlier.electorate is not None:
        return earlier.electorate.wakes
    earlier_turn = turn_of(state, earlier)  # it conflicted at once, so it never had voters
    return bool(earlier.idle_at) if earlier_turn is None else _wakes_in_turn(state, earlier_turn)


def _with_intent(state: RunState, proposal: Proposal, seat: Seat, turn: AgentTurn | None) -> Changeset:
    """Return a new proposal's change with the flags of its `intent` set. They depend on who proposes it, and why."""
    change = proposal.changeset
    revised_proposal = state.proposals.get(proposal.in_reply_to)
    # An agent's new edge into a finished node reruns that node. A person's edge does so only with `finished="rerun"`.
    if change.edges and not seat.human:
        change = change.with_intent(reruns_targets=True)
    # A revert restores the results below as well, and a notebook has worked out which of them may run unasked.
    if change.results and not (change.intent.is_revert or proposal.follows or proposal.is_answer):
        change = change.with_intent(reruns_below=True)
    # If a new edge was rejected because its target had started during the vote, the revision may interrupt the target.
    if came_too_late(revised_proposal):
        change = change.with_intent(interrupts_targets=True)
    # A node that a model adds (`generated`) is usually merged with an equal node of the graph, and so does not run.
    # `is_requested` makes it run all the same, because a person has asked for this work.
    answers_person = turn is not None and turn.occasion == "message"
    revises_request = revised_proposal is not None and revised_proposal.changeset.intent.is_requested
    if change.intent.generated and (answers_person or revises_request):
        change = change.with_intent(is_requested=True)
    return change


def propose_finding(step: Step, message: ms.ProposeFinding) -> None:
    """Put the experiment that a study has chosen to the vote. The study's opening has allowed this."""
    state, evidence = step.state, message.evidence
    if state.finished or message.id in state.proposals or evidence.study not in opened_studies(state):
        return
    terms = terms_of(state, evidence.study)
    # The history of a file has counted the run's own use, which is that of the baseline.
    if (holdout := terms.holdout_node) in state.nodes and terms.subject.holdout.uses is None:
        earlier_studies = [p.evidence.study for p in state.proposals.values() if p.evidence is not None]
        other_uses = sum(
            2 for study in earlier_studies if study != evidence.study and terms_of(state, study).holdout_node == holdout
        )
        uses = evidence.holdout_uses + other_uses + state.nodes[holdout].started
        evidence = replace(evidence, holdout_uses=uses)
    reason = terms.goal or f"{'lower' if terms.best == 'min' else 'raise'} {terms.label}"
    revised_ids = [p.id for p in proposals_of(state, terms.id)[-1:] if p.requests or not p.terminal]
    proposal = Proposal(
        id=message.id,
        by=message.by,
        changeset=message.changeset,
        base=terms.version,
        reason=reason,
        at=step.at,
        checked=state.version,
        idle_at=state.version if _is_idle(state) else 0,
        evidence=evidence,
        made=message.made,
        notebook="",
        node="",
        in_reply_to=revised_ids[0] if revised_ids else "",
        chosen_by=message.chosen_by,
    )
    proposal = with_reviews(state, proposal, terms.reviewers)
    _check_and_open(step, proposal, Seat(message.by, human=True), wakes=False)  # the study's limits stand in for caps
    revision = step.state.proposals[message.id]
    for older_proposal in [p for p in proposals_of(state, terms.id) if not p.terminal]:
        if revision.state in _NOT_FAILED:
            _supersede(step, older_proposal.id, revision.id, revision.proposer)
        else:
            answer = f"this proposal stands, because its revision {revision.id} is {revision.state}: {revision.why}"
            step.emit(ev.RequestAnswered, proposal=older_proposal.id, answer=answer)


_STALE = StaleBase(
    "this change is not based on a version of this run", rule="stale-base", fix="create it again: Changeset.on(run.dag)"
)
#: the states of a proposal that has not failed
_NOT_FAILED = (ProposalState.OPEN, ProposalState.APPROVED, ProposalState.APPLIED)


def _is_idle(state: RunState) -> bool:
    """Return whether the run has no work of its own: it rests, or only trials, turns and proposals keep it awake.

    An agent needs a person to wake an idle run, and must not get around that rule by keeping a proposal open.
    """
    if state.resting:
        return True
    if state.left:  # the number of unfinished nodes
        return False
    if _was_woken_for_trial_or_turn(state):
        return True
    # Open proposals do not count as work. But the run is only idle once the agents have reacted to the last nodes.
    if state.open and _have_agents_seen_all_events(state):
        return True
    # Once a proposal has found the run idle, the run stays idle until its next version.
    return any(proposal.idle_at == state.version for proposal in state.proposals.values())


def _was_woken_for_trial_or_turn(state: RunState) -> bool:
    """Return whether the run had come to rest on its present version before a trial or an agent's turn began."""
    if any(trial.was_resting and trial.version == state.version for trial in state.trial_records.values()):
        return True
    return state.discussion.woken_at == state.version


def _have_agents_seen_all_events(state: RunState) -> bool:
    """Return whether each agent's `on_event` hook has handled the latest event for which such hooks are called."""
    return all(handled_seq >= state.hookable for handled_seq in state.hooks.values())


def _refusal_of_content(state: RunState, message: ms.Propose) -> Refused | None:
    """Return a refusal if what a command says cannot become a proposal at all.

    Unlike a failed check, such a refusal goes only to the sender, and is not journaled.
    """
    change = message.changeset
    if message.turn and state.discussion.open_turn(message.turn, message.by) is None:
        return AlreadyDecided(f"the turn of {message.by} is over", rule="decided", fix="wait for the next one")
    node_count = len(state.dag) + len(change.added) - len(change.removed)
    # Each of these returns a refusal or None, and the first refusal counts.
    return (
        long_reason(message.reason)
        or unfit_title(message.title)
        or many_open(state.open_changes)
        or large_graph(node_count)
        or _refusal_of_values(state, change, message.by)
        or unfit_notes(state, change, message.by)
        or refusal_of_apply_from(state, message.apply_from)
        or (refusal_of_edit(state, message) if message.edits else None)
        or _refusal_of_revision(state, message)
        or _refusal_of_steering_or_budget(state, message)
    )


def _refusal_of_values(state: RunState, change: Changeset, by: str) -> Refused | None:
    """Refuse results and inputs that a change sets, unless a person sets them, or the run really had them before."""
    if (change.results or change.inputs) and (text := why_values_are_refused(state, change, by)):
        return NotAllowed(text, rule="result", fix="run.set_result(node, value) as a person, or run.revert(to=…)")
    return None


def _refusal_of_revision(state: RunState, message: ms.Propose) -> Refused | None:
    """Refuse a revision if the proposal to be replaced is unknown, is the call of a tool, or is another member's."""
    if not message.in_reply_to:
        return None
    original = state.proposals.get(message.in_reply_to)
    if original is None:
        return _unknown(message.in_reply_to)
    if original.call is not None:
        return only_by_its_node(original.id, "replaced")
    if original.by != message.by:
        text = f"{original.id} is a proposal of {original.by}, so {message.by} cannot replace it"
        return NotAllowed(text, rule="not-yours", fix="propose without in_reply_to")
    return None


def _refusal_of_steering_or_budget(state: RunState, message: ms.Propose) -> Refused | None:
    """Refuse a command that asks for two kinds of things at once, or for rules or a budget that the run cannot take."""
    if message.steers is not None and (not message.changeset.empty or message.raises is not None):
        text = "one proposal cannot both steer a run and change its graph or budget"
        return Refused(text, rule="steer", fix="propose one after the other")
    if isinstance(message.steers, NewRules):
        return _unfit_rules(state, message.steers, message.by)
    if message.raises is not None:
        return _why_no_raise(state.budget or Budget(), message.raises, is_only_change=message.changeset.empty)
    return None


def _unfit_rules(state: RunState, rules: NewRules, by: str) -> Refused | None:
    if state.queue is None:
        return run_options.refusal_of(state, rules, by)
    if rules.has_run_options:
        fix = "propose only its policies or its catalog"
        return Refused("the goal, budget and hosts of a queue are not among its rules", rule="queue", fix=fix)
    refusals = (Refused(check.message, rule=check.rule, fix=check.fix) for check in rule_checks(state, rules))
    return next(refusals, None)


def refusal_to_steer(state: RunState, by: str) -> NotAllowed | None:
    """Return a refusal unless a member may pause, resume, cancel or finish a run."""
    seat = state.seats.get(by)
    if seat is None or seat.role is not Role.ORCHESTRATOR:
        return NotAllowed(f"{by!r} may not steer this run", rule="steer", fix="ask an orchestrator")
    return None


def at_rest(state: RunState) -> AlreadyDecided | None:
    """Why a run cannot be paused, moved or cancelled; None while it is active."""
    if state.finished:
        text, fix = (
            f"run {state.run} is finished, so it can no longer be changed",
            "to continue from it, use run.fork()",
        )
    else:
        text = f"run {state.run} is {state.status}"
        fix = "change something to continue it: run.reload(fn), run.retry(), run.propose(…)"
    return AlreadyDecided(text, rule="run-over", fix=fix) if state.resting else None


def _why_no_raise(limits: Budget, raises: Budget, is_only_change: bool) -> Refused | None:
    """Return why the budget `limits` cannot be increased by `raises`; None if it can."""
    if raises.per and not limits.per:
        return Refused("this run's budget is not renewed daily", rule="budget", fix="leave out per=")
    unlimited_parts = [f.name for f in fields(limits) if getattr(raises, f.name) and getattr(limits, f.name) is None]
    if is_only_change and not unlimited_parts and not raises.empty:
        return None
    text = f"this run has no limit of {' or '.join(unlimited_parts)}" if unlimited_parts else "the increase is zero"
    if not is_only_change:
        text = "one proposal cannot both change the graph and raise the budget"
    return Refused(text, rule="budget", fix="run.raise_budget(cost=…), for a limit set by start(…, budget=…)")


def _length_of_chain(state: RunState, message: ms.Propose) -> int:
    """Return how many proposals have led to this one, itself included. The proposal stores that as its `depth`.

    If p2 revises p1, and p3 reacts to a node that p2 has added, the length for p3 is 3. Agents have a cap on it, so
    that they cannot answer each other for ever.
    """
    # `message.cause` is what the proposer reacts to: a proposal's id, a node's name, or REST for the end of the run.
    causes = (
        state.proposals.get(message.in_reply_to),
        state.proposals.get(message.cause),
        _proposal_that_added(state, message.cause),
        _last_proposal(state) if message.cause == REST else None,
        _proposal_undone_by_agent(state, message),
    )
    return 1 + max((cause.depth for cause in causes if cause is not None), default=0)


def _proposal_that_added(state: RunState, node: str) -> Proposal | None:
    """Return the applied proposal that last added a node of this name, if any."""
    for version in reversed(state.versions):
        if version.proposal and _adds_node(state.proposals[version.proposal], node):
            return state.proposals[version.proposal]
    return None


def _last_proposal(state: RunState) -> Proposal | None:
    """Return the proposal that was made or decided last, apart from calls of tools."""
    proposals = [proposal for proposal in state.proposals.values() if proposal.call is None]
    return max(proposals, key=lambda proposal: proposal.decided_at or proposal.at, default=None)


def _proposal_undone_by_agent(state: RunState, message: ms.Propose) -> Proposal | None:
    """Return another member's change that an agent now proposes to undo, wholly or in part; None if there is none.

    Only the latest applied change of the same nodes counts. The undoing continues that change's chain of proposals,
    whose length is capped, so that two agents cannot undo each other's work for ever.
    """
    if state.seats[message.by].human:
        return None
    latest_change = _latest_change(state, message.changeset)
    if latest_change is None or latest_change.by == message.by:
        return None
    return latest_change if _undoes(message, latest_change) else None


def _latest_change(state: RunState, change: Changeset) -> Proposal | None:
    """The applied proposal that last touched one of the existing nodes which a change touches."""
    edited_nodes = {name for name in change.touches if name in state.dag}
    if not edited_nodes:
        return None
    applied_proposals = (state.proposals[version.proposal] for version in reversed(state.versions) if version.proposal)
    return next((other for other in applied_proposals if edited_nodes.intersection(other.changeset.touches)), None)


def _undoes(message: ms.Propose, other: Proposal) -> bool:
    """Whether a change takes back a part of another. Two agents could do that to each other for ever."""
    ours = message.changeset
    theirs = other.changeset
    nodes = ((ours.nodes[name], theirs.nodes[name]) for name in ours.nodes.keys() & theirs.nodes.keys())
    edges = ((ours.edges[edge], theirs.edges[edge]) for edge in ours.edges.keys() & theirs.edges.keys())
    return any(new.after == old.old for new, old in nodes) or any(new.new == old.old for new, old in edges)


def _adds_node(proposal: Proposal, node: str) -> bool:
    change = proposal.changeset.nodes.get(node)
    return change is not None and change.old is None


def _supersede(step: Step, old: str, new: str, by: str) -> None:
    if not step.state.proposals[old].terminal:
        end(step, ev.ProposalSuperseded, old, f"{new} takes its place", by, other=new)


def _is_said_again(message: ms.Propose, proposal: Proposal) -> bool:
    """Return whether a command repeats the one that created the proposal.

    The command may have more nodes and edges, because a proposal loses the parts that the graph already had.
    """
    sent_change, recorded_change = message.changeset, proposal.sent or proposal.changeset
    has_nodes = all(sent_change.nodes.get(name) == change for name, change in recorded_change.nodes.items())
    has_edges = all(sent_change.edges.get(edge) == change for edge, change in recorded_change.edges.items())
    has_same_options = (sent_change.handling, sent_change.notes) == (recorded_change.handling, recorded_change.notes)
    is_same_request = (message.by, message.raises, message.steers) == (proposal.by, proposal.raises, proposal.steers)
    return has_nodes and has_edges and has_same_options and is_same_request


def _acting_seat(state: RunState, member: str, verb: str) -> Seat | NotAllowed:
    """Return the seat of a member who may act, or the refusal for a stranger or an observer.

    `verb` names the act in the refusal's message, such as "propose".
    """
    seat = state.seats.get(member)
    if seat is None:
        text = f"{member!r} is not a member of this run, so may not {verb}"
        return NotAllowed(text, rule="stranger", fix=how_to_join(state.owner, member))
    if seat.role is Role.OBSERVER:
        return NotAllowed(f"{member} is an observer, so may not {verb}", rule="observer", fix="ask an orchestrator")
    return seat


def _check_and_open(
    step: Step, proposal: Proposal, seat: Seat, wakes: bool, turn: AgentTurn | None = None, tried: Tried | None = None
) -> None:
    """Check a new proposal against the latest version, and open its vote. `wakes` is passed on to `open_vote`.

    A proposal that conflicts with that version, or that would change nothing, is recorded and ends at once.
    """
    fitted_proposal = _fit_to_latest(step, proposal, turn)
    name_conflict = conflict_over_reused_name(step.state, fitted_proposal)
    outcome = name_conflict or with_checks(step.state, fitted_proposal, seat)
    match outcome:
        case Conflict() as conflict:
            step.emit(ev.ProposalMade, proposal=proposal)
            end_in_conflict(step, proposal, conflict, by=LAB)
        case None:  # the run already has all that the proposal asks for
            step.emit(ev.ProposalMade, proposal=proposal)
            end(step, ev.ProposalSuperseded, proposal.id, "already applied", by=LAB)
        case Proposal() as checked_proposal:
            # The rebase may have altered the change. `sent` then keeps the original, which the proposer has signed.
            sent_change = checked_proposal.sent or signatures.signed_original(proposal, checked_proposal.changeset)
            open_vote(step, replace(checked_proposal, sent=sent_change), wakes, tried)


def _fit_to_latest(step: Step, proposal: Proposal, turn: AgentTurn | None) -> Proposal:
    """Return a new proposal, fitted to what others have changed since the version that it was made on.

    If that alters the change, `sent` keeps the original, because the proposer has signed the original.
    """
    sent_change = proposal.changeset
    # Replace generated node names that are taken by now, and merge in the parameters that others have set. Each of the
    # two steps returns the very same object if it has nothing to do.
    renamed_change = renamed(sent_change, free_names(step.state, proposal, turn))
    merged_change = with_merged_params(step.state, replace(proposal, changeset=renamed_change), step.takes_params)
    if merged_change is not renamed_change:  # the merged edits start from the nodes of the latest version
        return replace(proposal, changeset=merged_change, sent=sent_change, base=step.state.version)
    if renamed_change is not sent_change:
        return replace(proposal, changeset=renamed_change, sent=sent_change)
    return proposal


def open_vote(step: Step, proposal: Proposal, wakes: bool = False, tried: Tried | None = None) -> None:
    """Record a proposal with its voters. Reject it if a check has failed, and otherwise ask for the votes.

    `wakes` says that an agent would give new work to a run that had none left, so that a person has to approve.
    `tried` is the result that came with an answer.
    """
    electorate = replace(rules_for(proposal).electorate(step.state), wakes=wakes)
    step.emit(ev.ProposalMade, proposal=replace(proposal, electorate=electorate))
    failed_checks = [check for check in proposal.checks if not check.ok]
    if failed_checks:
        return end(step, ev.ProposalRejected, proposal.id, message_with_fix(failed_checks[0]), CHECKS)
    step.emit(ev.ProposalOpened, proposal=proposal.id, by=proposal.by)
    if proposal.is_answer and tried is not None:
        answers.supersede_earlier(step, proposal)
        trials.record_answer_result(step, proposal, tried)
    # Ask the policy at once, since some proposals need no ballot, such as the owner's own under the default policy.
    settle(step, proposal.id)
    step.effects += missing_votes(step.state.proposals[proposal.id])
    return None


# -- voting


def cast_ballot(step: Step, message: ms.CastBallot) -> None:
    state = step.state
    seat = _acting_seat(state, message.by, "vote")
    if isinstance(seat, Refused):
        return step.reply(seat)
    if message.via == BY_DEFAULT:
        return step.reply(_ONLY_THE_DEADLINE)
    if message.renews and not _is_renewed(state, message):
        return _renew(step, message, seat)
    # A ballot cast in time counts, even if nobody led the lab at the deadline.
    _settle_late(step, message.proposal, message.at)
    proposal = step.state.proposals.get(message.proposal)
    if proposal is None:
        return step.reply(_unknown(message.proposal))
    if proposal.replaced_by:
        return step.reply(replaced_call(proposal.id, latest_request(step.state, proposal).id))
    earlier_ballot = proposal.cast().get(message.by)
    if _is_as_voted(step.state, proposal, message):
        return step.reply(True)  # as when somebody clicks Approve, and then also runs `p.approve()`
    if not takes_ballot(step.state, proposal, message.by):
        return step.reply(_already_decided(proposal))
    if (refusal := _invalid(step.state, message, step.at)) is not None:
        return step.reply(refusal)
    is_repeated = earlier_ballot is not None and _content_of(earlier_ballot) == _content_of(message)
    if message.arguments or not is_repeated:  # corrected arguments of a call are always recorded
        _count(step, message)
    step.reply(True)
    return None


def _content_of(ballot: Ballot | ms.CastBallot) -> tuple[object, ...]:
    return ballot.choice, ballot.reason, ballot.nodes, ballot.most_lost, ballot.most_cost


def _is_as_voted(state: RunState, proposal: Proposal, message: ms.CastBallot) -> bool:
    """Return whether a voter only repeats a ballot whose outcome has already come about."""
    if proposal.was_done:
        ballot = state.proposals[proposal.other or proposal.id].cast().get(message.by)
        return (
            ballot is not None
            and ballot.choice is message.choice is Choice.WAS_DONE
            and ballot.for_all >= message.for_all
        )
    earlier_ballot = proposal.cast().get(message.by)
    corrected_arguments = "" if proposal.correction is None else proposal.correction.arguments
    if earlier_ballot is None or (earlier_ballot.choice, corrected_arguments) != (message.choice, message.arguments):
        return False
    return (message.choice, proposal.state) in _AS_VOTED


def takes_ballot(state: RunState, proposal: Proposal, voter: str) -> bool:
    """Whether a vote is open, or is that on a call whose reviewers earn trust even if a person was quicker."""
    return proposal.state is ProposalState.OPEN or voter in state.tools.awaited_reviewers(proposal)


def _already_decided(proposal: Proposal) -> AlreadyDecided:
    """The error for a vote that comes too late. It says how the proposal ended, and what to do instead."""
    when = f"{proposal.state} by {deciders(proposal)}" if proposal.decided_by else proposal.state
    why, check = why_and_check(proposal)
    text = f"proposal {proposal.id} is {when}: {why}"
    if proposal.correction is not None:
        text = f"{text}, with corrected arguments"
    expired = proposal.state is ProposalState.EXPIRED
    fix = "propose it again" + ", or renew it: p.renew(…), hexdag-lab vote --renew" * expired
    if proposal.state is ProposalState.SUPERSEDED and proposal.other:
        fix = f"vote on {proposal.other}"
    if check is not None:
        fix = f"{check.fix}; {fix}"
    if proposal.call is not None:
        fix = _SEE_INBOX
    return AlreadyDecided(text, rule="decided", fix=fix)


def _barred_from_call(state: RunState, proposal: Proposal, message: ms.CastBallot) -> NotAllowed | None:
    """Why an agent's ballot on the call of a tool may not count; None if it may."""
    call, electorate = proposal.call, proposal.electorate
    if call is None or electorate is None or state.seats[message.by].human:
        return None
    fix = "leave the decision to a person"
    if message.by in callers_of(state, call):
        return NotAllowed(
            f"{message.by} acts for {call.node}, so may not vote on its call", rule="own-proposal", fix=fix
        )
    is_voter = any(seat.id == message.by for seat in electorate.seats)  # also under rules that were replaced since
    if call.needs_person or not (is_voter or state.tools.vote.asks_agents):
        return NotAllowed(f"only a person may decide {proposal.id}, not {message.by}", rule="person", fix=fix)
    if electorate.credit_key and message.by in proposal.cast():  # else it could take back a yes that is being checked
        return NotAllowed(f"{message.by} has answered on {proposal.id}, and cannot change that", rule="voted", fix=fix)
    return None


def _joins_by_ballot(state: RunState, proposal: Proposal, seat: Seat) -> bool:
    """Whether a ballot makes a member a voter: a person, or an agent whom `Owners` has not asked about a call."""
    if may_join(proposal, seat):
        return True
    if proposal.call is None or seat.role is Role.OBSERVER or may_vote(state, proposal, seat.id):
        return False
    return not state.tools.vote.asks(seat.id, proposal.call.node, state.owner, proposal.call.name)


def _invalid(state: RunState, message: ms.CastBallot, at: float) -> Refused | None:
    """Why a ballot on an open proposal may not count; None if it may."""
    proposal = state.proposals[message.proposal]
    if (call_refusal := _barred_from_call(state, proposal, message)) is not None:
        return call_refusal
    is_heard = _joins_by_ballot(state, proposal, state.seats[message.by]) or may_advise(state, proposal, message.by)
    outsider_refusal = None if is_heard else _not_in(proposal, message.by)
    refusal = long_reason(message.reason) or outsider_refusal or _looked_at_another(proposal, message.seen)
    return refusal or signatures.why_invalid(state, message, at) or call_ballots.why_invalid(state, proposal, message)


def _count(step: Step, message: ms.CastBallot) -> None:
    """Records a valid ballot, as a vote or as mere advice, and decides the proposal if that is now possible."""
    ballot = Ballot(
        message.choice,
        message.reason,
        message.by,
        step.at,
        message.via,
        message.nodes,
        message.proof,
        message.most_lost,
        message.most_cost,
        message.in_bulk,
        checks=message.checks,
        missed_pictures=message.missed_pictures,
    )
    if message.arguments or message.for_all:
        ballot = replace(ballot, arguments=message.arguments, for_all=message.for_all)
    proposal = step.state.proposals[message.proposal]
    if may_advise(step.state, proposal, message.by):
        record_advice(step, proposal, ballot)
        return
    if _joins_by_ballot(step.state, proposal, seat := step.state.seats[message.by]):
        step.emit(ev.VoterAdded, proposal=message.proposal, seat=seat)
    step.emit(ev.BallotCast, proposal=message.proposal, ballot=ballot)
    if message.choice is Choice.WAS_DONE:
        call_ballots.settle_as_done(step, message)
    settle(step, message.proposal, message.at)
    if message.choice is Choice.REQUEST_CHANGES and not step.state.proposals[message.proposal].terminal:
        inform_study(step, message.proposal)


def add_reviewer(step: Step, seat: Seat) -> None:
    """Make a new person a voter on calls of tools, on fixes and on the proposals of studies, which can wait for days.

    Other votes do not wait for this person, who joins one only by casting a ballot."""
    for proposal in step.state.open_proposals():
        can_wait = proposal.evidence or proposal.fix or proposal.call
        if can_wait and proposal.state is ProposalState.OPEN and may_join(proposal, seat):
            step.emit(ev.VoterAdded, proposal=proposal.id, seat=seat)


def _is_renewed(state: RunState, message: ms.CastBallot) -> bool:
    return message.proposal in state.proposals and state.proposals[message.proposal].renews == message.renews


def _renew(step: Step, message: ms.CastBallot, seat: Seat) -> None:
    """Open the renewal of an expired proposal with its first ballot. If the ballot is refused, nothing is opened."""
    if not seat.human:
        text = f"only a person may renew {message.renews}, not {message.by}"
        return step.reply(NotAllowed(text, rule="person", fix="ask a person who may vote on it"))
    if message.proposal != renewal_id(message.renews):
        return step.reply(_unknown(message.proposal))
    _settle_late(step, message.renews, step.at)
    new_proposal = renewal(step.state, message.renews, step.at)
    if isinstance(new_proposal, Refused):
        return step.reply(new_proposal)
    if message.by == new_proposal.by:
        text = f"{message.by} made {message.renews}, so may not vote on it"
        return step.reply(NotAllowed(text, rule="own-proposal", fix="propose it again"))
    if (refusal := _invalid(with_renewal(step.state, new_proposal), message, step.at)) is not None:
        return step.reply(refusal)
    step.emit(ev.ProposalMade, proposal=new_proposal)
    step.emit(ev.ProposalOpened, proposal=new_proposal.id, by=message.by)
    _count(step, message)
    if (opened_proposal := step.state.proposals[new_proposal.id]).effect == new_proposal.effect:
        step.effects += missing_votes(opened_proposal)  # a revised proposal has asked already
    return step.reply(True)


#: the vote of somebody who got what they voted for
_AS_VOTED = {
    (Choice.APPROVE, ProposalState.APPROVED), (Choice.APPROVE, ProposalState.APPLIED),
    (Choice.REJECT, ProposalState.REJECTED),
}  # fmt: skip
_SEE_INBOX = "see lab.inbox() for the calls that still wait"
_ONLY_THE_DEADLINE = NotAllowed(
    f"a ballot via {BY_DEFAULT!r} is cast by the deadline only",
    rule="by-default",
    fix="say how the vote was cast: via=…",
)


def _unknown(id_: str) -> Refused:
    return Refused(f"there is no proposal {id_!r} in this run", rule="unknown-proposal", fix="see run.proposals")


def _not_in(proposal: Proposal, who: str) -> NotAllowed | None:
    """The refusal for someone who is not among the voters on `proposal`; None for a voter."""
    electorate = proposal.electorate
    if electorate is None or all(seat.id != who for seat in electorate.seats):
        if who == proposal.by:
            return NotAllowed(f"{who} made this proposal, so may not vote on it", rule="own-proposal", fix="withdraw()")
        if proposal.evidence is not None and who in proposal.evidence.authors:
            text = f"{who} wrote a part of this proposal, so may not vote on it"
            return NotAllowed(text, rule="own-proposal", fix="leave the decision to a person")
        text = f"{who} joined after voting on {proposal.id} opened"
        return NotAllowed(text, rule="late-voter", fix="only a person can join an open vote")
    return None


def _looked_at_another(proposal: Proposal, seen: str) -> Refused | None:
    if not seen or seen == proposal.seen:
        return None
    return signatures.moved_on(proposal, "vote")


def voter_absent(step: Step, message: ms.VoterAbsent) -> None:
    """Records that an agent has failed to vote. If that suspends it, it is absent from all open votes on tool calls."""
    was_suspended = message.agent in step.state.suspended
    _record_absence(step, message)
    if was_suspended or message.agent not in step.state.suspended:
        return
    # A hundred calls may be queued for a reviewer that hangs. They go to a person now, not after a timeout each.
    why = f"suspended: {step.state.suspended[message.agent]}"
    for proposal in step.state.open_proposals():
        if proposal.call is not None:
            _record_absence(step, replace(message, proposal=proposal.id, why=why))


def _record_absence(step: Step, message: ms.VoterAbsent) -> None:
    """Casts an "absent" ballot for an agent that still owes its vote, and decides the proposal if it can."""
    proposal = step.state.proposals.get(message.proposal)
    if (
        proposal is None
        or not takes_ballot(step.state, proposal, message.agent)
        or message.agent in proposal.cast()
        or _not_in(proposal, message.agent)
    ):
        return
    ballot = Ballot(Choice.ABSENT, message.why, message.agent, step.at, "lab")
    if proposal.is_answer:
        ballot = replace(ballot, is_missed_review=True, needed_money=message.needed_money)
    step.emit(ev.BallotCast, proposal=message.proposal, ballot=ballot, overlaps=message.overlaps)
    suspend(step, message.agent, message.why)
    settle(step, message.proposal)


def settle(step: Step, id_: str, at: float | None = None) -> None:
    """Ask the policy whether an open proposal is decided, and if so, apply, expire or reject the proposal.

    The policy is asked as of the time `at`, which defaults to now. After a ballot, `at` is the time when it was cast.
    That matters if two ballots were cast in time, but arrive after the deadline: if the policy were asked as of now,
    the vote would expire after the first ballot, and the second would never count.
    """
    at = step.at if at is None else min(at, step.at)
    # A tool's call or a queue's change may need a person's vote by now, say because an agent has lost its trust.
    refer_call(step, step.state.proposals[id_])
    refer_change(step, step.state.proposals[id_])
    proposal = step.state.proposals[id_]
    electorate = proposal.electorate
    if proposal.state is not ProposalState.OPEN or electorate is None:
        return
    if step.state.is_suspended(proposal):  # a person's edit of the proposal is decided first
        return
    for ballot in _default_ballots(step, proposal, electorate, at):
        step.emit(ev.BallotCast, proposal=id_, ballot=ballot)
    proposal = step.state.proposals[id_]
    opinion = opinion_of(step.state.policy_for(proposal), proposal.cast(), electorate, at)
    if opinion.verdict in (Verdict.YES, Verdict.NONE):  # NONE: no rule of the policy applies, so none objects
        approve(step, proposal, opinion.text)
        approved_proposal = step.state.proposals[id_]
        # With `apply_from=`, it first waits for some nodes to end, and is applied by a later step.
        if not still_awaited_nodes(step.state, approved_proposal):
            proposal_kind = rules_for(approved_proposal)  # a change of the graph, a call of a tool, and so on
            proposal_kind.apply(step, voters(approved_proposal))
    elif opinion.verdict is Verdict.NO and opinion.expired:
        end(step, ev.ProposalExpired, id_, opinion.text, "the deadline")
    elif opinion.verdict is Verdict.NO:
        _reject(step, proposal, opinion.text)


def _reject(step: Step, proposal: Proposal, why: str) -> None:
    """Record the voters' no, with the number of a queue's past cases that broke in the proposal's test."""
    test_summary = summary_of_change(step.state, proposal.id)
    broken_count = 0 if test_summary is None else len(test_summary.broken)
    rejecters = voters_for(proposal, ProposalState.REJECTED)
    end(step, ev.ProposalRejected, proposal.id, why, rejecters, broken_cases=broken_count)
    inform_study(step, proposal.id)  # if a study has made the proposal


def _settle_late(step: Step, id_: str, at: float) -> None:
    """Decides a proposal whose deadline had passed by the time `at`, so that later ballots do not count."""
    proposal = step.state.proposals.get(id_)
    if proposal is None or proposal.electorate is None:
        return
    due = deadline_of(step.state.policy_for(proposal), proposal.electorate)
    if due is not None and due <= at:
        settle(step, id_)


def _default_ballots(step: Step, proposal: Proposal, electorate: Electorate, at: float) -> list[Ballot]:
    """Return the default ballots of the agents that have not voted by the deadline; none before the deadline.

    An agent's default is its `otherwise=`. The caller casts these ballots before it asks the policy, so they may
    still decide the proposal. `at` is the time for which the vote is evaluated.
    """
    deadline = deadline_of(step.state.policy_for(proposal), electorate)
    if deadline is None or at < deadline:
        return []
    ballots = proposal.cast()
    silent_seats = [seat for seat in electorate.seats if seat.id not in ballots]
    default_ballots = [
        Ballot(seat.otherwise, "no vote by the deadline", seat.id, step.at, BY_DEFAULT)
        for seat in silent_seats
        if seat.otherwise is not None and not (seat.human and proposal.is_answer)  # an answer waits for a person
    ]
    if proposal.is_answer:
        proposal = replace(proposal, ballots=(*proposal.ballots, *default_ballots))
        default_ballots += answers.ballots_at_deadline(step.state, proposal, step.at)
        asked_ids = {seat.id for seat in silent_seats if is_asked(seat)}  # others vote by hand, if at all
        return [replace(ballot, is_missed_review=ballot.voter in asked_ids) for ballot in default_ballots]
    return default_ballots


def withdraw(step: Step, message: ms.Withdraw) -> None:
    _settle_late(step, message.proposal, step.at)
    proposal = step.state.proposals.get(message.proposal)
    if proposal is None:
        return step.reply(_unknown(message.proposal))
    if message.by not in (proposal.by, step.state.owner):
        return step.reply(
            NotAllowed(f"{message.by} did not make {proposal.id}", rule="not-yours", fix="vote against it")
        )
    if proposal.terminal:
        fix = "propose it again" if proposal.call is None else _SEE_INBOX
        return step.reply(AlreadyDecided(f"proposal {proposal.id} is {proposal.state}", rule="decided", fix=fix))
    if refused := long_reason(message.reason):
        return step.reply(refused)
    end(step, ev.ProposalWithdrawn, message.proposal, message.reason or f"withdrawn by {message.by}", message.by)
    step.reply(True)
    return None


def deadlines(step: Step) -> None:
    """Decide the proposals whose deadline has passed."""
    changes = [id_ for id_ in sorted(step.state.timed) if _is_due_change(step, step.state.proposals[id_])]
    for id_ in sorted(step.state.timed):
        while id_ in changes:
            due_proposals = [step.state.proposals[other] for other in changes]
            first_proposal = winner(step.state, step.state.proposals[id_], due_proposals)
            changes.remove(first_proposal.id)
            if first_proposal.id != id_:
                settle(step, first_proposal.id)
        if id_ in step.state.timed:
            settle(step, id_)


def _is_due_change(step: Step, proposal: Proposal) -> bool:
    if not proposal.changes_graph or proposal.state is not ProposalState.OPEN or proposal.electorate is None:
        return False
    deadline = deadline_of(step.state.policy_for(proposal), proposal.electorate)
    return deadline is not None and deadline <= step.at
