"""Who votes on the call of a tool, when a person has to, and what agents get to see of it."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.base.canon import hash_of
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.agent import EXECUTOR, Role, Seat
from hexdag_lab.core.votes.policies.earned_trust import opinion_of_reviewers, reviewers_among
from hexdag_lab.core.votes.policy import Electorate, Verdict
from hexdag_lab.core.votes.trust import Earned

from .signatures import origin


def electorate_of_call(state: RunState, proposal: Proposal, call: ProposedCall) -> Electorate:
    """Return the voters on a call. This takes no longer after thousands of others."""
    seats = _voters(state, call)
    key = _credit_key(state, call, seats)
    account = state.tools.accounts.get(key)
    return Electorate(
        seats=seats,
        proposer=proposal.by,
        owner=state.owner,
        counts_owners_no=True,
        opened_at=proposal.at,
        additive=False,
        touches=(call.node,),
        earned=state.trust.earned(seats) if state.tools.vote.learns() else Earned(),
        needs_person=call.needs_person,
        credit_key=key,
        is_trusted=account is not None and account.current.is_trusted,
        rule_changes=len(state.earlier_rules),
        keeps_people=True,
        tool=call.name,
    )


def _voters(state: RunState, call: ProposedCall) -> tuple[Seat, ...]:
    members = [seat for seat in state.seats.values() if seat.role is not Role.OBSERVER]
    if call.needs_person or not state.tools.vote.asks_agents:
        return tuple(seat for seat in members if seat.human)
    callers = callers_of(state, call)
    asked = {seat.id for seat in members if state.tools.vote.asks(seat.id, call.node, state.owner, call.name)}
    return tuple(seat for seat in members if seat.human or (seat.id in asked and seat.id not in callers))


def people_who_decide_calls(state: RunState, node: str, tool: str) -> set[str]:
    """Return the people for whom a node's call of a tool would wait now, also after its reviewers have passed it on."""
    people = tuple(seat for seat in state.seats.values() if seat.human and seat.role is not Role.OBSERVER)
    electorate = Electorate(
        people, EXECUTOR, state.owner, state.at, additive=False, touches=(node,), keeps_people=True, tool=tool
    )
    needs = state.tools.vote.evaluate({}, electorate, state.at).needs
    names = {seat.id for seat in people}
    return names.intersection(needs) or names


def callers_of(state: RunState, call: ProposedCall) -> tuple[str, ...]:
    """Return the agents in whose name the node of a call can speak."""
    entry = state.dag.entries.get(call.node)
    is_member = EXECUTOR in state.seats and not state.seats[EXECUTOR].is_built_in  # the user has given it that name
    built_in = () if is_member else (EXECUTOR,)
    if entry is None or entry.spec.agent is None:
        return built_in
    return (*built_in, entry.spec.agent)


def _credit_key(state: RunState, call: ProposedCall, seats: tuple[Seat, ...]) -> str:
    """Credit starts again if any of these changes."""
    policy = state.tools.vote.earned_trust
    reviewers = [(seat.id, str(seat.weight), seat.family, seat.votes_by) for seat in reviewers_among(seats)]
    if policy is None or not reviewers:
        return ""
    return hash_of((call.name, call.code, reviewers, str(policy.risk)))[:16].hex()


def refer_call(step: Step, proposal: Proposal) -> None:
    """Pass a call that trusted agents have approved on to a person: as a spot check, or if they are trusted no more."""
    state, call, electorate = step.state, proposal.call, proposal.electorate
    if call is None or electorate is None or not electorate.is_trusted or proposal.terminal:
        return
    if opinion_of_reviewers(proposal.cast(), electorate).verdict is not Verdict.YES:
        return
    policy = state.tools.vote.earned_trust
    assert policy is not None
    current = electorate_of_call(state, proposal, call)
    if not current.is_trusted or current.credit_key != electorate.credit_key:
        step.emit(ev.CallReferred, proposal=proposal.id, why="its reviewers are no longer trusted")
    elif _secret_draw(step, proposal) < policy.spot_checks:
        step.emit(ev.CallReferred, proposal=proposal.id, why="a spot check", is_spot_check=True)


def _secret_draw(step: Step, proposal: Proposal) -> Fraction:
    """Return a number from 0 to below 1 that no ballot can change, and that takes the lab's key to foresee."""
    subject = hash_of(("spot check", origin(step.state), proposal.id)).hex()
    signed = step.sign(ValueRef("pickle", 0, subject))  # other codecs get no signature
    return Fraction(int.from_bytes(hash_of((subject, signed.mac))[:8]), 2**64)


def latest_request(state: RunState, proposal: Proposal) -> Proposal:
    """Return the request that stands for a call now: this one, unless messages have replaced it."""
    while proposal.replaced_by:
        proposal = state.proposals[proposal.replaced_by]
    return proposal


def late_votes(state: RunState) -> list[ef.AskVote]:
    """Return the requests to the agents that have yet to vote on calls which a person has decided."""
    waiting = (state.proposals[id_] for account in state.tools.accounts.values() for id_ in account.waiting)
    decided = (proposal for proposal in waiting if proposal.terminal)
    return [ef.AskVote(one.id, agent) for one in decided for agent in state.tools.awaited_reviewers(one)]


def is_left_to_agents(state: RunState, proposal: Proposal) -> bool:
    """Whether trusted agents are still voting on a call, so that no person needs to look at it yet."""
    electorate = proposal.electorate
    if electorate is None or not electorate.is_trusted:
        return False
    needs = proposal.tally(state.policy_for(proposal), state.at).needs
    return bool(needs) and not any(seat.human and seat.id in needs for seat in electorate.seats)


def visible_to(state: RunState, proposal: Proposal, viewer: str | None) -> Proposal:
    """Return a proposal as a member may see it.

    A call has customers' data, which an agent gets only if it votes on it. And it earns trust only if it votes without
    knowing what people have said."""
    seat = state.seats.get(viewer or "")
    if proposal.call is None or proposal.electorate is None or seat is None or seat.human:
        return proposal
    if all(voter.id != viewer for voter in proposal.electorate.seats):
        call = replace(proposal.call.without_text(), item=None, scope="")
        ballots = tuple(ballot.without_text() for ballot in proposal.ballots)
        return replace(proposal, call=call, ballots=ballots, judged=None, call_error="")
    if viewer not in state.tools.awaited_reviewers(proposal):
        return proposal
    return replace(
        proposal,
        state=ProposalState.OPEN,
        why="",
        ballots=(),
        decided_at=None,
        decided_by="",
        approved=0,
        judged=None,
        call_error="",
    )
