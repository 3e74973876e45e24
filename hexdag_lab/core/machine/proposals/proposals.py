"""The life of a proposal: it is created, checked, voted on and decided.

Checks are facts and come first (`checks`); no vote can overrule them. `apply_proposal` carries out the decision. A
decision is recorded once.
"""

from __future__ import annotations

from dataclasses import fields, replace

from hexdag_lab.core.base.errors import AlreadyDecided, NotAllowed, Refused, StaleBase
from hexdag_lab.core.base.limits import large_graph, long_reason, many_open
from hexdag_lab.core.base.titles import unfit_title
from hexdag_lab.core.dag.changeset import Changeset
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
from hexdag_lab.core.machine.studies.requests import pass_on_review, proposals_of
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.rules import NewRules
from hexdag_lab.core.proposals.steer import End, Move
from hexdag_lab.core.proposals.tool_call import only_by_its_node, replaced_call
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.studies.terms import StudyExtension, StudyTerms
from hexdag_lab.core.votes.agent import Role, Seat, how_to_join
from hexdag_lab.core.votes.ballot import BY_DEFAULT, Ballot, Choice
from hexdag_lab.core.votes.policies.people import deadline_of, opinion_of
from hexdag_lab.core.votes.policy import Electorate, Verdict

from . import call_ballots, signatures
from .advice import may_advise, record_advice, with_reviews
from .agent_suspension import suspend
from .apply_proposal import (
    MOVED,
    approve,
    conflict,
    deciders,
    end,
    missing_votes,
    said,
    voters,
    voters_for,
    waiting,
    why_and_check,
)
from .checks import CHECKS, landing_check
from .conflicts import reused_name
from .deciders import rule_checks
from .edits import object_to_original, refusal_of_edit
from .electorate import may_join, may_vote
from .generated_names import free_names
from .holding import note_answer
from .kinds import checked, rules_for
from .lineage import came_too_late, turn_of
from .other_results import forged
from .param_merging import with_merged_params
from .precedence import winner
from .renewal import renewal, renewal_id, with_renewal
from .tool_voters import callers_of, latest_request, refer_if_needed

REST = "the run rests"  #: the `cause` of proposals that an agent makes in answer to the end of a run
HIGHEST_PRIORITY = {Role.ORCHESTRATOR: 100, Role.EXECUTOR: 10}


def propose(step: Step, message: ms.Propose) -> None:
    """Handle a `Propose` command: record the proposal, check it, and open its vote.

    The reply is the proposal's id. A command that cannot be a proposal at all gets a `Refused` instead, and leaves
    nothing in the journal.
    """
    state = step.state
    seat = _acting_seat(state, message.by, "propose")
    # `steers` is what a proposal asks for instead of a change of the graph, such as the run's end or a study.
    if isinstance(message.steers, End) and (steer_refusal := may_steer(state, message.by)) is not None:
        return step.reply(steer_refusal)
    if isinstance(seat, Refused):
        return step.reply(seat)
    if isinstance(message.steers, StudyTerms | StudyExtension) and not seat.human:
        text = (
            f"only a person may {'open' if isinstance(message.steers, StudyTerms) else 'extend'} a study, "
            f"not {message.by}"
        )
        return step.reply(NotAllowed(text, rule="person", fix=f"ask {state.owner} to do it"))
    if (signature_refusal := signatures.refused(state, message, step.at)) is not None:
        return step.reply(signature_refusal)
    # A sender may repeat its command after a lost reply, and then gets the same id again.
    if message.id in state.proposals:
        id_taken = Refused(f"proposal {message.id} is another change", rule="id-taken", fix="choose another id")
        return step.reply(message.id if _is_said_again(message, state.proposals[message.id]) else id_taken)
    if state.finished or (isinstance(message.steers, Move | End | NewRules) and state.resting):
        return step.reply(at_rest(state))
    # The change has to be made on a version of this run, though not on the latest one.
    version = state.version_of(message.changeset.base)
    refusal = _why_no_proposal(state, message) if version is not None else _STALE
    if version is None or refusal is not None:
        return step.reply(refusal)
    priority = max(-100, min(message.priority, HIGHEST_PRIORITY[seat.role]))
    is_idle = _is_idle(state)
    proposal = Proposal(
        message.id,
        message.by,
        message.changeset,
        version.number,
        message.reason,
        priority,
        message.apply_from,
        step.at,
        ProposalState.CHECKING,
        raises=message.raises,
        in_reply_to=message.in_reply_to,
        depth=_depth(state, message),
        checked=state.version,
        proof=message.proof,
        steers=message.steers,
        idle_at=state.version if is_idle else 0,
        notebook=message.notebook,
        node=message.node,
        fix=message.fix,
        portable=message.portable,
        in_dollars=message.raises is not None and counts_dollars(state),
        shown_cases=cases_shown_to(state, message.by),
        back_to=message.back_to,
        title=message.title,
        edits=message.edits,
    )
    # An agent must not keep a run going by itself, so its proposal needs a person's vote if it would wake the run.
    is_after_end = message.steers is None and (is_idle or state.ending is not None)
    wakes_run = not seat.human and (is_after_end or message.cause == REST)
    if (turn := state.discussion.open_turn(message.turn, message.by)) is not None:
        wakes_run = _wakes_in_turn(state, turn)
    if message.in_reply_to:  # the revision of an edit is an edit too
        proposal = replace(proposal, edits=state.proposals[message.in_reply_to].edits)
    proposal = replace(proposal, changeset=_with_intent(state, proposal, seat, turn))
    _check_and_open(step, proposal, seat, wakes_run, turn)
    if turn is not None:
        step.emit(ev.TurnEnded, agent=message.by, turn=turn.id, state="proposed", proposed=message.id)
    note_answer(step, message)
    if message.edits:
        object_to_original(step, message, step.state.proposals[message.edits])
    # A revision replaces the earlier proposal only if the revision itself has not failed.
    if message.in_reply_to and step.state.proposals[message.id].state in _STANDS:
        _take_place(step, message.in_reply_to, message.id, message.by)
    step.reply(message.id)
    return None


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
    """Return a new proposal's change, marked with what follows from its proposer and its occasion.

    An agent's new edges rerun the nodes that they lead to. The revision of a proposal that came too late also
    interrupts those nodes. Nodes that a person has asked for in a message are marked as requested.
    """
    change = proposal.changeset
    if change.edges and not seat.human:
        change = change.with_intent(reruns_targets=True)
    earlier_proposal = state.proposals.get(proposal.in_reply_to)
    if came_too_late(earlier_proposal):
        change = change.with_intent(interrupts_targets=True)
    answers_message = turn is not None and turn.occasion == "message"
    # A requested node runs even if the graph has an equal one. `generated` has the nodes that the lab has named.
    if change.intent.generated and (
        answers_message or (earlier_proposal and earlier_proposal.changeset.intent.is_requested)
    ):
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
        if revision.state in _STANDS:
            _take_place(step, older_proposal.id, revision.id, revision.proposer)
        else:
            answer = f"this proposal stands, because its revision {revision.id} is {revision.state}: {revision.why}"
            step.emit(ev.RequestAnswered, proposal=older_proposal.id, answer=answer)


_STALE = StaleBase(
    "this change is not based on a version of this run", rule="stale-base", fix="create it again: Changeset.on(run.dag)"
)
_STANDS = (ProposalState.OPEN, ProposalState.APPROVED, ProposalState.APPLIED)


def _is_idle(state: RunState) -> bool:
    """Return whether the run has no work of its own: it rests, or only proposals and trials keep it awake.

    An agent needs a person to wake an idle run, and must not get around that rule by keeping a proposal open. A run is
    not idle until its agents have heard of its last nodes, so that they can still react.
    """
    if state.resting:
        return True
    if state.left:
        return False
    # The run was at rest on this version, and only a trial or a discussion has woken it.
    if any(trial.was_resting and trial.version == state.version for trial in state.trial_records.values()):
        return True
    if state.discussion.woken_at == state.version:
        return True
    # Or only open proposals keep it awake, or an earlier proposal has already found it idle on this version.
    have_agents_heard = all(hooked_seq >= state.hookable for hooked_seq in state.hooks.values())
    return (have_agents_heard and bool(state.open)) or any(
        proposal.idle_at == state.version for proposal in state.proposals.values()
    )


def _why_no_proposal(state: RunState, message: ms.Propose) -> Refused | None:
    """Return why a command cannot become a proposal at all; None if it can.

    Unlike a failed check, such a refusal goes only to the sender, and is not journaled.
    """
    if message.turn and state.discussion.open_turn(message.turn, message.by) is None:
        return AlreadyDecided(f"the turn of {message.by} is over", rule="decided", fix="wait for the next one")
    node_count = len(state.dag) + len(message.changeset.added) - len(message.changeset.removed)
    limit_refusal = (
        long_reason(message.reason)
        or unfit_title(message.title)
        or many_open(state.open_changes)
        or large_graph(node_count)
    )
    if limit_refusal is not None:
        return limit_refusal
    # Only a person may set a value by hand, and a restored value must be one that the run really had.
    if (message.changeset.results or message.changeset.inputs) and (
        text := forged(state, message.changeset, message.by)
    ):
        return NotAllowed(text, rule="result", fix="run.set_result(node, value) as a person, or run.revert(to=…)")
    if (refusal := unfit_notes(state, message.changeset, message.by)) is not None:
        return refusal
    timing_check = landing_check(state, message.apply_from)
    if timing_check is not None:
        return Refused(timing_check.message, rule=timing_check.rule, fix=timing_check.fix)
    if message.edits and (refusal := refusal_of_edit(state, message)) is not None:
        return refusal
    if message.in_reply_to:
        original = state.proposals.get(message.in_reply_to)
        if original is None:
            return _unknown(message.in_reply_to)
        if original.call is not None:
            return only_by_its_node(original.id, "replaced")
        if original.by != message.by:
            text = f"{original.id} is a proposal of {original.by}, so {message.by} cannot replace it"
            return NotAllowed(text, rule="not-yours", fix="propose without in_reply_to")
    if message.steers is not None and not (message.changeset.empty and message.raises is None):
        text = "one proposal cannot both steer a run and change its graph or budget"
        return Refused(text, rule="steer", fix="propose one after the other")
    if isinstance(message.steers, NewRules):
        return _unfit_rules(state, message.steers)
    return (
        None
        if message.raises is None
        else _why_no_raise(state.budget or Budget(), message.raises, message.changeset.empty)
    )


def _unfit_rules(state: RunState, rules: NewRules) -> Refused | None:
    if state.queue is None:
        return Refused("only the rules of a queue can change", rule="queue", fix="start another run with these rules")
    refusals = (Refused(check.message, rule=check.rule, fix=check.fix) for check in rule_checks(state, rules))
    return next(refusals, None)


def may_steer(state: RunState, by: str) -> NotAllowed | None:
    """Why an agent may not pause, resume, cancel or finish a run; None if it may."""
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


def _depth(state: RunState, message: ms.Propose) -> int:
    """Return the length of the chain of proposals that led to this one, which is 1 for a first proposal.

    Agents have a cap on this depth, so that they cannot answer each other for ever. A proposal is caused by the one
    that it revises, that came last before the run's rest, that added the node to which it reacts, or that it undoes.
    """
    causes = [message.in_reply_to, message.cause]
    # `message.cause` is a proposal, a node, or REST for the run's end. Only ids of proposals count at the end.
    if message.cause == REST and (
        changes := [proposal for proposal in state.proposals.values() if proposal.call is None]
    ):
        causes.append(max(changes, key=lambda proposal: proposal.decided_at or proposal.at).id)
    causes += [
        version.proposal
        for version in state.versions
        if version.proposal and _added(state.proposals[version.proposal], message.cause)
    ][-1:]
    latest_change = None if state.seats[message.by].human else _latest_change(state, message.changeset)
    if latest_change is not None and latest_change.by != message.by and _undoes(message, latest_change):
        causes.append(latest_change.id)
    return 1 + max(state.proposals[cause].depth if cause in state.proposals else 0 for cause in causes)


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


def _added(proposal: Proposal, node: str) -> bool:
    change = proposal.changeset.nodes.get(node)
    return change is not None and change.old is None


def _take_place(step: Step, old: str, new: str, by: str) -> None:
    if not step.state.proposals[old].terminal:
        end(step, ev.ProposalSuperseded, old, f"{new} takes its place", by, other=new)


def _is_said_again(message: ms.Propose, proposal: Proposal) -> bool:
    """Return whether a command repeats the one that created the proposal.

    The command may have more nodes and edges, because a proposal loses the parts that the graph already had.
    """
    sent_change, recorded_change = message.changeset, proposal.sent or proposal.changeset
    has_nodes = all(sent_change.nodes.get(name) == change for name, change in recorded_change.nodes.items())
    has_edges = all(sent_change.edges.get(edge) == change for edge, change in recorded_change.edges.items())
    is_same_change = (
        has_nodes
        and has_edges
        and (sent_change.handling, sent_change.notes) == (recorded_change.handling, recorded_change.notes)
    )
    return is_same_change and (message.by, message.raises, message.steers) == (
        proposal.by,
        proposal.raises,
        proposal.steers,
    )


def _acting_seat(state: RunState, member: str, verb: str) -> Seat | NotAllowed:
    """Return the seat of a member who may act, or the refusal for a stranger or an observer.

    `verb` names the act in the refusal's message, such as "propose".
    """
    seat = state.seats.get(member)
    if seat is None:
        return NotAllowed(
            f"{member!r} is not a member of this run, so may not {verb}",
            rule="stranger",
            fix=how_to_join(state.owner, member),
        )
    if seat.role is Role.OBSERVER:
        return NotAllowed(f"{member} is an observer, so may not {verb}", rule="observer", fix="ask an orchestrator")
    return seat


def _check_and_open(step: Step, proposal: Proposal, seat: Seat, wakes: bool, turn: AgentTurn | None = None) -> None:
    """Check a new proposal against the latest version, and open its vote.

    A proposal that conflicts with that version, or that would change nothing, is recorded and ends at once.
    """
    fitted_proposal = _fit_to_latest(step, proposal, turn)
    outcome = reused_name(step.state, fitted_proposal) or checked(step.state, fitted_proposal, seat)
    if isinstance(outcome, Proposal):
        return open_vote(
            step, replace(outcome, sent=outcome.sent or signatures.sent(proposal, outcome.changeset)), wakes
        )
    step.emit(ev.ProposalMade, proposal=proposal)
    # Nothing is left of the change: the graph already has all of it.
    if outcome is None:
        return end(step, ev.ProposalSuperseded, proposal.id, "already applied", MOVED)
    return conflict(step, proposal, outcome, MOVED)


def _fit_to_latest(step: Step, proposal: Proposal, turn: AgentTurn | None) -> Proposal:
    """Return a new proposal, fitted to what has changed in the graph since the proposal's base.

    Generated names that are taken by now are replaced, and the parameters that others have set are merged in. If that
    alters the change, `sent` keeps the original, because the proposer has signed the original.
    """
    sent_change = proposal.changeset
    renamed_proposal = replace(proposal, changeset=renamed(sent_change, free_names(step.state, proposal, turn)))
    merged_change = with_merged_params(step.state, renamed_proposal, step.takes_params)
    if merged_change is not renamed_proposal.changeset:
        return replace(proposal, changeset=merged_change, sent=sent_change, base=step.state.version)
    return proposal if merged_change is sent_change else replace(renamed_proposal, sent=sent_change)


def open_vote(step: Step, proposal: Proposal, wakes: bool = False) -> None:
    """Record a proposal with its voters. Reject it if a check has failed, and otherwise ask for the votes.

    `wakes` says that an agent wants to wake a run that rests.
    """
    electorate = replace(rules_for(proposal).electorate(step.state), wakes=wakes)
    step.emit(ev.ProposalMade, proposal=replace(proposal, electorate=electorate))
    failed_checks = [check for check in proposal.checks if not check.ok]
    if failed_checks:
        return end(step, ev.ProposalRejected, proposal.id, said(failed_checks[0]), CHECKS)
    step.emit(ev.ProposalOpened, proposal=proposal.id, by=proposal.by)
    # Some proposals need no ballot, such as the owner's own under the default policy.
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
        return step.reply(True)  # a button and then a cell say the same
    if not takes_ballot(step.state, proposal, message.by):
        return step.reply(_already_decided(proposal))
    if (refusal := _invalid(step.state, message, step.at)) is not None:
        return step.reply(refusal)
    ballot_content = (message.choice, message.reason, message.nodes, message.most_lost, message.most_cost)
    if (
        earlier_ballot is None
        or message.arguments
        or (
            earlier_ballot.choice,
            earlier_ballot.reason,
            earlier_ballot.nodes,
            earlier_ballot.most_lost,
            earlier_ballot.most_cost,
        )
        != ballot_content
    ):
        _count(step, message)
    step.reply(True)
    return None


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
    return refusal or signatures.refused(state, message, at) or call_ballots.why_invalid(state, proposal, message)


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
        pass_on_review(step, message.proposal)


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
    step.emit(ev.BallotCast, proposal=message.proposal, ballot=ballot, overlaps=message.overlaps)
    suspend(step, message.agent, message.why)
    settle(step, message.proposal)


def settle(step: Step, id_: str, at: float | None = None) -> None:
    """Ask the policy whether an open proposal is decided, and if so, approve, expire or reject the proposal.

    `at` is the time at which a ballot was cast, and defaults to now. A ballot may arrive after the deadline although it
    was cast in time. More such ballots may follow, so the deadline then waits for the next tick.
    """
    at = step.at if at is None else min(at, step.at)
    # First see whether a person is needed by now: for a tool's call, or for a change of a queue.
    refer_if_needed(step, step.state.proposals[id_])
    refer_change(step, step.state.proposals[id_])
    proposal = step.state.proposals[id_]
    if proposal.state is not ProposalState.OPEN or proposal.electorate is None or step.state.is_suspended(proposal):
        return
    electorate = proposal.electorate
    for ballot in _default_ballots(step, proposal, electorate, at):
        step.emit(ev.BallotCast, proposal=id_, ballot=ballot)
    proposal = step.state.proposals[id_]
    opinion = opinion_of(step.state.policy_for(proposal), proposal.cast(), electorate, at)
    if opinion.verdict in (Verdict.YES, Verdict.NONE):  # NONE: no rule of the policy applies, so none objects
        approve(step, proposal, opinion.text)
        if not waiting(step.state, step.state.proposals[id_]):
            rules_for(step.state.proposals[id_]).apply(step, voters(proposal))
    elif opinion.verdict is Verdict.NO and opinion.expired:
        end(step, ev.ProposalExpired, id_, opinion.text, "the deadline")
    elif opinion.verdict is Verdict.NO:
        test_summary = summary_of_change(step.state, id_)
        rejecters = voters_for(proposal, ProposalState.REJECTED)
        end(
            step,
            ev.ProposalRejected,
            id_,
            opinion.text,
            rejecters,
            broken_cases=0 if test_summary is None else len(test_summary.broken),
        )
        pass_on_review(step, id_)  # if a study has made the proposal, it hears of the rejection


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

    These ballots count before the deadline itself decides a proposal that is still pending.
    """
    deadline = deadline_of(step.state.policy_for(proposal), electorate)
    if deadline is None or at < deadline:
        return []
    ballots = proposal.cast()
    default_choices = {seat.id: seat.otherwise for seat in electorate.seats if seat.id not in ballots}
    return [
        Ballot(choice, "no vote by the deadline", name, step.at, BY_DEFAULT)
        for name, choice in default_choices.items()
        if choice is not None
    ]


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
