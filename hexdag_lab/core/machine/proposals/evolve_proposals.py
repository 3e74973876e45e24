"""How the events about proposals and ballots change the state: a part of `evolve`."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import replace as _replace
from functools import partial
from typing import Any

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.renaming import renamed
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.discussion.evolve_turns import with_failure, without_failure
from hexdag_lab.core.machine.proposals import run_options
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import TERMINAL, Proposal, ProposalState
from hexdag_lab.core.proposals.rules import ReplacedRules
from hexdag_lab.core.proposals.turn import AgentFailure
from hexdag_lab.core.votes.ballot import OBJECTIONS, Ballot, Choice
from hexdag_lab.core.votes.policies.people import deadline_of
from hexdag_lab.core.votes.policies.tool_vote import ToolVote
from hexdag_lab.core.votes.signed import Proof

from .evolve_agents import voted

_NUMBERED = re.compile("(.+)-([1-9][0-9]{0,8})")


def proposal_made(state: RunState, event: ev.ProposalMade) -> RunState:
    """Return the state with a new, open proposal."""
    proposal = event.proposal
    state = signature_used(state, proposal.by, proposal.proof)  # so that nobody can use the signature again
    if proposal.changes_graph:
        # The state keeps an agent's last failure to propose, to show it to the user. A new proposal clears it. But if
        # the agent has reached a limit of its `hx.Caps`, that is recorded as the new failure.
        state = without_failure(state, proposal.by, "propose")
        if why := _why_caps_stop_agent(state, proposal):
            state = with_failure(state, proposal.by, AgentFailure("propose", why))
    state = _with_index_entries(state, proposal)
    if proposal.edits:  # it is a person's edit of another proposal, which links back to its edits
        edited_by = (*state.proposals[proposal.edits].edited_by, proposal.id)
        state = _with_proposal(state, proposal.edits, edited_by=edited_by)
    open_ids = tuple(sorted((*state.open, proposal.id)))
    return state._replace(proposals=state.proposals.set(proposal.id, proposal), open=open_ids)


def _with_index_entries(state: RunState, proposal: Proposal) -> RunState:
    """Return the state with a new proposal in the indexes that save a search through all proposals.

    `timed` has the proposals that may have a deadline, which each tick of the clock looks at. `numbered` finds the
    proposals of a node by the prefix of their ids. `arrivals` numbers the proposals in the order in which they came.
    """
    if proposal.call is not None:  # calls of tools have an index of their own
        state = state._replace(tools=state.tools.with_call(proposal))
        # A thousand calls may wait without a deadline, so those stay out of `timed`.
        if proposal.electorate is not None and deadline_of(state.policy_for(proposal), proposal.electorate) is None:
            return state
        return state._replace(timed=state.timed | {proposal.id})
    if match := _NUMBERED.fullmatch(proposal.id):  # "run-1/search-3" is listed under "run-1/search"
        prefix, number = match.groups()
        siblings = (*state.numbered.get(prefix, ()), (int(number), proposal.id))
        state = state._replace(numbered=state.numbered.set(prefix, siblings))
    arrival_number = state.arrived + 1
    arrivals = state.arrivals.set(proposal.id, arrival_number)
    return state._replace(arrivals=arrivals, arrived=arrival_number, timed=state.timed | {proposal.id})


def _why_caps_stop_agent(state: RunState, proposal: Proposal) -> str:
    """Return the failed check's message if a proposal exceeds its agent's cap on proposals or on depth; else empty.

    The depth is the length of a chain of proposals that cause one another. The caps on nodes and on cost do not stop an
    agent, because a smaller proposal could still pass.
    """
    failed_checks = [check for check in proposal.checks if check.rule == "caps" and not check.ok]
    if not failed_checks or proposal.by not in state.seats:
        return ""
    # The checks of all four caps have the same `rule`, so test the caps on proposals and on depth again here.
    caps = state.seats[proposal.by].limits
    earlier_count = sum(other.by == proposal.by and other.counts_for_caps for other in state.proposals.values())
    is_too_many = caps.proposals is not None and earlier_count >= caps.proposals
    is_too_deep = caps.depth is not None and proposal.depth > caps.depth
    if is_too_many or is_too_deep:
        return f"{failed_checks[0].message}; {failed_checks[0].fix}"
    return ""


def _move_proposal(to: ProposalState, state: RunState, event: ev._Moved) -> RunState:
    """Return the run's state after an event that moves a proposal into the state `to`, such as APPROVED or REJECTED."""
    id_ = event.proposal
    proposal = state.proposals[id_]
    changes = {"state": to, "why": event.why, **_fields_set_by(event, proposal)}
    if to in TERMINAL:
        changes |= {"decided_at": event.at, "decided_by": event.by}
    state = _with_proposal(state, id_, **changes)

    # `unapplied` lists each change of the graph from its first approval until it is applied. A change that fails
    # after its approval stays listed, so that `lost_proposals` can name the approved work that never came.
    if to is ProposalState.APPROVED and proposal.changes_graph and id_ not in state.unapplied:
        state = state._replace(unapplied=(*state.unapplied, id_))
    if to is ProposalState.APPLIED:
        state = state._replace(unapplied=tuple(other for other in state.unapplied if other != id_))
    if to not in TERMINAL:
        return state
    other_open_ids = tuple(filter(id_.__ne__, state.open))
    state = state._replace(open=other_open_ids, timed=state.timed - {id_})
    return _with_credit(state, id_, event.at)  # agents that have voted on a tool's call earn trust by its outcome


def _fields_set_by(event: ev._Moved, proposal: Proposal) -> dict[str, Any]:
    """Return the fields of a proposal that only this kind of event sets, with their new values."""
    match event:
        case ev.ProposalApplied():
            fields: dict[str, Any] = {"version": event.version or None}  # only a change of the graph has a version
            effect = event.effect or proposal.effect  # the event has an effect only if that has changed since the vote
            if effect is not None and event.lost is not None:
                fields["effect"] = _replace(effect, lost=event.lost)  # the seconds of work that were discarded
            return fields
        case ev.ProposalApproved():  # its place in the journal, the nodes that it waits for, and those held back
            return {"approved": event.seq, "waits": event.waits, "holds": event.holds}
        case ev.ProposalRejected():  # a check that has failed since the vote, and how many past cases it broke
            return {"broken": event.broken, "broken_cases": event.broken_cases}
        case ev.ProposalConflicted():  # `other`, here and below, is the proposal that has prevailed
            return {"conflict": event.conflict, "other": event.other}
        case ev.ProposalSuperseded():
            return {"other": event.other}
    return {}


def revised(state: RunState, event: ev.ProposalRevised) -> RunState:
    """Another effect is another question: all ballots are cast again, and the deadline starts again."""
    old = state.proposals[event.proposal]
    if event.keeps_effect:
        return _with_proposal(state, event.proposal, state=ProposalState.OPEN, why=event.why, approved=0, waits=())
    electorate = old.electorate and _replace(
        old.electorate,
        opened_at=event.at,
        cost=event.effect.cost,
        touches=event.changeset.touches,
        rule_changes=len(state.earlier_rules),
        repeated=event.repeated,
        often_rerun=event.often_rerun,
        risky=tuple(dict.fromkeys((*old.electorate.risky, *event.acting_tasks))),
        acting_tasks=tuple(dict.fromkeys((*old.electorate.acting_tasks, *event.acting_tasks))),
        exposed=tuple(dict.fromkeys((*old.electorate.exposed, *event.exposed))),
    )
    kept = tuple(ballot for ballot in old.ballots if event.asks and ballot.voter not in event.asks)
    voided = tuple(ballot.voter for ballot in old.ballots if ballot.present and ballot not in kept)
    state = _with_proposal(
        state,
        event.proposal,
        changeset=event.changeset,
        effect=event.effect,
        why=event.why,
        ballots=kept,
        state=ProposalState.OPEN,
        electorate=electorate,
        checked=state.version,
        approved=0,
        waits=(),
        first=old.first or old.changeset,
        voided=old.voided + voided,
    )
    if not event.is_merged:
        return state
    return _with_outdated_trial(_with_proposal(state, event.proposal, base=state.version, first=None), event.proposal)


def _with_outdated_trial(state: RunState, id_: str) -> RunState:
    """A trial's results go by the names of nodes, so they must not reach a node that is another one by now."""
    if id_ not in state.trials:
        return state
    return state._replace(trials=state.trials.updated({id_: _replace(state.trials[id_], is_outdated=True)}))


def proposal_renamed(state: RunState, event: ev.ProposalRenamed) -> RunState:
    old = state.proposals[event.proposal]
    assert old.effect is not None
    assert old.electorate is not None

    def new_names(names: tuple[str, ...]) -> tuple[str, ...]:
        return tuple(sorted(event.names.get(name, name) for name in names))

    return _with_proposal(
        _with_outdated_trial(state, event.proposal),
        event.proposal,
        changeset=renamed(old.changeset, event.names),
        sent=old.sent or old.changeset,
        effect=_replace(old.effect, start=new_names(old.effect.start)),
        electorate=_replace(
            old.electorate,
            touches=new_names(old.electorate.touches),
            risky=new_names(old.electorate.risky),
            acting_tasks=new_names(old.electorate.acting_tasks),
            exposed=new_names(old.electorate.exposed),
        ),
    )


def ballot_cast(state: RunState, event: ev.BallotCast) -> RunState:
    old = state.proposals[event.proposal]
    state = voted(signature_used(state, event.ballot.voter, event.ballot.proof), event)
    others = [ballot for ballot in old.ballots if ballot.voter != event.ballot.voter]
    ballots: tuple[Ballot, ...] = tuple(sorted((*others, event.ballot), key=lambda ballot: ballot.voter))
    answer = "" if event.ballot.choice is Choice.REQUEST_CHANGES else old.answer
    state = _with_proposal(state, event.proposal, ballots=ballots, answer=answer)
    if event.ballot.for_all:
        state = state._replace(tools=state.tools.with_answer_for_all(state.version, old))
    return _with_credit(state, event.proposal, event.at)


def _with_credit(state: RunState, id_: str, at: float) -> RunState:
    if not state.tools.accounts:
        return state
    return state._replace(tools=state.tools.with_votes(state.proposals[id_], at))


def referred(state: RunState, event: ev.CallReferred | ev.ChangeReferred) -> RunState:
    electorate = state.proposals[event.proposal].electorate
    assert electorate is not None
    return _with_proposal(
        state, event.proposal, electorate=_replace(electorate, is_trusted=False, needs_person=event.why)
    )


def request_replaced(state: RunState, event: ev.RequestReplaced) -> RunState:
    """Points the waiting steps at the request that replaces theirs. Only objections carry over to the new vote."""
    electorate = state.proposals[event.other].electorate
    assert electorate is not None
    voters = {seat.id for seat in electorate.seats}
    cast = (ballot for ballot in state.proposals[event.proposal].ballots if ballot.present and ballot.voter in voters)
    # A signature names its proposal, so it stays with the old one.
    objections = tuple(_replace(ballot, proof=None) for ballot in cast if ballot.choice in OBJECTIONS)
    state = _with_proposal(state, event.other, ballots=objections)
    state = _with_proposal(state, event.proposal, replaced_by=event.other, other=event.other)
    steps = state.steps
    for id_ in sorted(steps.awaited[event.proposal]):
        steps = steps.with_entry(_replace(steps.entries[id_], request=event.other))
    return _with_credit(state._replace(steps=steps), event.proposal, event.at)


def advice_given(state: RunState, event: ev.AdviceGiven) -> RunState:
    old = state.proposals[event.proposal]
    new = event.advice
    if event.ballot is not None:
        state = signature_used(state, new.by, event.ballot.proof)
    others = [advice for advice in old.advice if (advice.by, advice.is_member) != (new.by, new.is_member)]
    reviewing = tuple(reviewer for reviewer in old.reviewing if new.is_member or reviewer.name != new.by)
    return _with_proposal(state, event.proposal, advice=(*others, new), reviewing=reviewing)


def voter_added(state: RunState, event: ev.VoterAdded) -> RunState:
    electorate = state.proposals[event.proposal].electorate
    assert electorate is not None
    seats = tuple(sorted((*electorate.seats, event.seat), key=lambda seat: seat.id))
    return _with_proposal(state, event.proposal, electorate=_replace(electorate, seats=seats))


def voters_asked_again(state: RunState, event: ev.VotersAskedAgain) -> RunState:
    old = state.proposals[event.proposal]
    assert old.electorate is not None
    ballots = tuple(ballot for ballot in old.ballots if ballot.voter not in event.agents)
    electorate = _replace(old.electorate, opened_at=event.at)
    return _with_proposal(state, old.id, ballots=ballots, electorate=electorate, asked_again=old.asked_again + 1)


def request_answered(state: RunState, event: ev.RequestAnswered) -> RunState:
    return _with_proposal(state, event.proposal, answer=event.answer)


def signature_used(state: RunState, who: str, proof: Proof | None) -> RunState:
    """Records a signature's counter, so that it is used only once: the signer's next needs a higher one."""
    return state if proof is None else state._replace(counters=FrozenDict({**state.counters, who: proof.counter}))


def judged(state: RunState, event: ev.ProposalJudged) -> RunState:
    if not event.judged.good:
        state = state._replace(tools=state.tools.with_mistake(state.proposals[event.proposal], event.at))
    return _with_proposal(state, event.proposal, judged=event.judged)


def tool_policy_set(state: RunState, event: ev.ToolPolicySet) -> RunState:
    calls = (proposal for proposal in state.proposals.values() if proposal.call is not None)
    earlier = FrozenDict({call.id: state.tools.vote_on(call) for call in calls})
    return state._replace(
        tools=state.tools._replace(vote=ToolVote(event.tool_policy), earlier_votes=earlier, done_for_all=FrozenDict())
    )


def rules_changed(state: RunState, event: ev.RulesChanged) -> RunState:
    new = state.proposals[event.proposal].new_rules
    assert new is not None
    rules = state.rules.after(new)
    tools = state.tools
    if rules.tool_policy != state.tool_policy:  # an answer for all calls was given by an earlier decider
        tools = tools._replace(vote=ToolVote(rules.tool_policy), done_for_all=FrozenDict())
    return run_options.with_options(state, new, event.at)._replace(
        policy=rules.policy,
        tools=tools,
        operations=rules.operations,
        catalog=state.catalog if new.operations is None else new.catalog,
        earlier_rules=(*state.earlier_rules, ReplacedRules(state.rules, event.proposal, event.at, event.lost_say)),
    )


def vote_handed_over(state: RunState, event: ev.VoteHandedOver) -> RunState:
    old = state.proposals[event.proposal]
    voided = tuple(ballot.voter for ballot in old.ballots if ballot.present)
    state = _with_proposal(state, old.id, electorate=event.electorate, ballots=(), voided=old.voided + voided)
    if old.call is None:
        return state
    new = state.proposals[old.id]
    state = state._replace(tools=state.tools.handed_over(old, new, event.at))
    if deadline_of(state.policy_for(new), event.electorate) is None:
        return state
    return state._replace(timed=state.timed | {old.id})


def _with_proposal(run: RunState, id_: str, /, **changes: Any) -> RunState:
    """Return the run's state with some fields of a proposal changed."""
    old_proposal = run.proposals[id_]
    new_proposal: Proposal = _replace(old_proposal, **changes)
    run = run._replace(proposals=run.proposals.set(id_, new_proposal))
    if new_proposal.state is old_proposal.state:
        return run
    # `run.approved` lists the proposals that are in the state APPROVED, so it has to follow.
    approved_ids = set(run.approved) - {id_}
    if new_proposal.state is ProposalState.APPROVED:
        approved_ids.add(id_)
    return run._replace(approved=tuple(sorted(approved_ids)))


PROPOSALS: dict[type, Callable[[RunState, Any], RunState]] = {
    ev.ProposalMade: proposal_made,
    ev.ProposalOpened: partial(_move_proposal, ProposalState.OPEN),
    ev.ProposalApproved: partial(_move_proposal, ProposalState.APPROVED),
    ev.ProposalApplied: partial(_move_proposal, ProposalState.APPLIED),
    ev.ProposalRejected: partial(_move_proposal, ProposalState.REJECTED),
    ev.ProposalExpired: partial(_move_proposal, ProposalState.EXPIRED),
    ev.ProposalWithdrawn: partial(_move_proposal, ProposalState.WITHDRAWN),
    ev.ProposalConflicted: partial(_move_proposal, ProposalState.CONFLICTED),
    ev.ProposalSuperseded: partial(_move_proposal, ProposalState.SUPERSEDED),
    ev.ProposalRevised: revised,
    ev.ProposalRenamed: proposal_renamed,
    ev.BallotCast: ballot_cast,
    ev.AdviceGiven: advice_given,
    ev.VoterAdded: voter_added,
    ev.VotersAskedAgain: voters_asked_again,
    ev.ToolPolicySet: tool_policy_set,
    ev.RulesChanged: rules_changed,
    ev.VoteHandedOver: vote_handed_over,
    ev.CallReferred: referred,
    ev.ChangeReferred: referred,
    ev.RequestReplaced: request_replaced,
    ev.RequestAnswered: request_answered,
    ev.ProposalJudged: judged,
}
