"""A vote as its bar shows it, the missing voters, and a proposal's risk."""

from __future__ import annotations

from typing import Literal, NamedTuple

from hexdag_lab.core.machine.explain.needed import Needed, as_seen_by, leaves, needed_for
from hexdag_lab.core.machine.explain.review import from_catalog, set_by_hand
from hexdag_lab.core.machine.explain.vote_words import (
    WeightedVote,
    rule_in_words,
    share_text,
    weight_text,
    weighted_vote,
)
from hexdag_lab.core.machine.proposals.answer_reviews import answer_in
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.studies.opening import study_terms_in
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.steer import End, Move
from hexdag_lab.core.runs.run import SETTLED
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.weights import Supermajority, count

from . import wording
from .review_data import ScaleData, VoteData, VoterData
from .shown_diff import review

LOW, MIDDLE, HIGH = "low", "middle", "high"
LEAST_LOSS = 1.0  #: seconds of finished work from which its loss is a high risk

VoteSide = Literal["yes", "you", "missing", "voted", "neither", "no"]
_SIDE_ORDER: tuple[VoteSide, ...] = ("yes", "voted", "you", "missing", "neither", "no")
_SIDES: dict[Choice, VoteSide] = {
    Choice.APPROVE: "yes",
    Choice.REJECT: "no",
    Choice.REQUEST_CHANGES: "no",
    Choice.SEALED: "voted",
}


class Share(NamedTuple):
    """Shares of the weight that counts, 0 to 1: for, against, and how much is needed."""

    yes: float
    no: float
    needed: float


def share(state: RunState, proposal: Proposal, viewer: str = "") -> Share | None:
    """The shares of a vote by weight; None if the policy has no weights, or the ballots are sealed to the viewer."""
    electorate = proposal.electorate
    if electorate is None or proposal.sealed_to(viewer, state.policy_for(proposal)):
        return None
    for leaf in leaves(state.policy_for(proposal)):
        if isinstance(leaf, Supermajority):
            c = count(proposal.cast(), electorate, leaf.voters)
            whole = c.all if leaf.base == "all" else c.yes + c.no + c.out_weight
            if whole:
                return Share(float(c.yes / whole), float(c.no / whole), float(leaf.q))
    return None


def needed(state: RunState, proposal: Proposal, viewer: str = "") -> tuple[str, ...]:
    """The voters whose yes it waits for; the viewer comes first, as "you"."""
    return tuple(as_seen_by(needed_for(state, proposal, viewer).names, viewer))


def vote_data(state: RunState, proposal: Proposal, viewer: str = "") -> VoteData | None:
    """Return the bar and the sentences of an open vote on a change."""
    if proposal.state is not ProposalState.OPEN or proposal.electorate is None or proposal.call is not None:
        return None
    missing = needed_for(state, proposal, viewer)
    weighted = weighted_vote(state, proposal, viewer)
    voters = _voters(state, proposal, weighted, missing, viewer)
    names = missing.words(viewer)
    return {
        "scale": None if weighted is None else _scale(weighted),
        "voters": sorted(voters, key=lambda voter: _SIDE_ORDER.index(voter["side"])),
        "rule": rule_in_words(state, proposal, besides=None if weighted is None else weighted.rule),
        "needs": names,
        "note": _note(state, proposal, missing, viewer),
    }


def _scale(vote: WeightedVote) -> ScaleData:
    return {
        "standing": vote.standing,
        "threshold": vote.threshold,
        "share": share_text(vote.rule),
        "mark": float(vote.rule.q),
    }


def _voters(
    state: RunState, proposal: Proposal, weighted: WeightedVote | None, missing: Needed, viewer: str
) -> list[VoterData]:
    """Return those who have weight, have voted, or are needed."""
    ballots = {ballot.voter: ballot for ballot in proposal.seen_by(viewer, state.policy_for(proposal))}
    weights = {}
    if weighted is not None:
        weights = weighted.weights
        # With those that delegates have cast. Weight beyond a delegate's limit has a ballot too, but is no voter.
        ballots |= {name: ballot for name, ballot in weighted.ballots.items() if name in weights or name in state.seats}
    total = sum(weights.values())
    voters: list[VoterData] = []
    for name in dict.fromkeys([*weights, *ballots, *missing.names]):
        weight = weights.get(name)
        voters.append(
            {
                "name": "you" if name == viewer else wording.clean(name, 40),
                "side": _side(ballots.get(name), is_viewer=name == viewer),
                "share": float(weight / total) if weight else 0.0,
                "weight": weight_text(weight) if weight else "",
            }
        )
    return voters


def _side(ballot: Ballot | None, *, is_viewer: bool) -> VoteSide:
    if ballot is not None:
        return _SIDES.get(ballot.choice, "neither")
    return "you" if is_viewer else "missing"


def _note(state: RunState, proposal: Proposal, missing: Needed, viewer: str) -> str:
    if proposal.sealed_to(viewer, state.policy_for(proposal)):
        return "The votes are sealed, so you see only who has voted."
    if viewer not in state.seats or viewer == proposal.by or viewer in proposal.cast() or missing.passes is None:
        return ""
    agents = [name for name in missing.names if name != viewer and name in state.seats and not state.seats[name].human]
    if agents and missing.passes(agents):
        return "The agents can decide without you."
    return ""


class Risk(NamedTuple):
    """How carefully voters should look at a proposal, and why."""

    tier: str
    why: str


ONLY_ADDS, ONLY_COSTS = Risk(LOW, "only adds nodes"), Risk(MIDDLE, "costs money")


def risk(state: RunState, proposal: Proposal) -> Risk:
    """The most serious thing that a proposal does. It is low only if it adds nodes with code that the run has."""
    if proposal.is_answer:
        return _risk_of_answer(proposal)
    effect, change, electorate = proposal.effect, proposal.changeset, proposal.electorate
    reviewed, terms = review(state, proposal), study_terms_in(state, proposal)
    added = set(change.added)
    new_prompts = electorate.new_prompts if electorate else ()
    risky = set(electorate.risky if electorate else ()).difference(new_prompts)
    high = {
        "cancels the run": isinstance(proposal.steers, End),
        "lets agents run code without a sandbox": terms is not None and terms.sandbox is None,
        "repeats finished actions": change.repeats_actions,
        "changes the rules": proposal.new_rules is not None,
        "raises a limit": proposal.raises is not None,
        "has code or values that cannot be shown": reviewed.diff.unseen,
        "changes how the run is scored": reviewed.objective and reviewed.objective.warns,
        "sets a result by hand": set_by_hand(change),
        "gives a model a hidden result": electorate is not None and electorate.exposed,
        "runs code that an agent wrote": risky.intersection(reviewed.new_code),
        "runs a high-risk operation": risky and not reviewed.new_code and change.added,
        "scores worse than the run": proposal.evidence is not None and not proposal.evidence.good,
        "discards work": _discards(state, proposal),
    }
    middle = {
        "calls a tool": proposal.call is not None,
        "lets agents run code in a sandbox": terms is not None,
        "moves a node": proposal.steers is not None,
        "runs new code": set(reviewed.new_code).difference(new_prompts),
        "changes a prompt": new_prompts,
        "changes inputs": change.inputs,
        "changes what a node is told": change.notes,
        "removes existing nodes": change.removed,
        "changes existing nodes": change.changed or any(down not in added for _, down in change.edges),
        "runs nodes again, or restores their results": change.results,
        "comes from a study": proposal.evidence is not None,
    }
    found = (
        Risk(tier, why) for tier, facts in ((HIGH, high), (MIDDLE, middle)) for why, holds in facts.items() if holds
    )
    return next(found, ONLY_COSTS if effect and effect.cost else ONLY_ADDS)


def _risk_of_answer(proposal: Proposal) -> Risk:
    if answer_in(proposal).sandbox is None:
        return Risk(HIGH, "runs an agent's code without a sandbox")
    return Risk(MIDDLE, "runs an agent's code in a sandbox")


def _discards(state: RunState, proposal: Proposal) -> bool:
    """Whether work is lost. To replace finished results is the purpose of a study, so that is no loss."""
    if isinstance(proposal.steers, Move) and proposal.steers.restart:
        return True
    if (effect := proposal.effect) is None or state.queue is not None:
        return False
    lost = {name for name, _ in effect.losses if proposal.evidence is None or name not in effect.rerun}
    lost &= state.nodes.keys()
    if any(_is_precious(state, name) for name in lost):
        return True
    return sum(state.nodes[name].seconds for name in lost) >= LEAST_LOSS


def _is_precious(state: RunState, name: str) -> bool:
    """Whether a node's work is worth more than the seconds that it has taken so far."""
    rec, spec = state.nodes[name], state.dag.nodes.get(name)
    return rec.state not in SETTLED or bool(rec.set_by) or (spec is not None and bool(spec.cost or spec.effects))


def is_routine(state: RunState, proposal: Proposal) -> bool:
    """Whether a proposal only adds nodes with known code, so that the table of their parameters says it all."""
    return bool(proposal.changeset.added) and risk(state, proposal) in (ONLY_ADDS, ONLY_COSTS)


def is_opposed(state: RunState, proposal: Proposal, viewer: str) -> bool:
    """Whether `viewer` can see a rejection of a proposal, or a request for changes."""
    ballots = proposal.seen_by(viewer, state.policy_for(proposal))
    return any(ballot.choice in (Choice.REJECT, Choice.REQUEST_CHANGES) for ballot in ballots)


def may_approve_together(state: RunState, proposal: Proposal) -> bool:
    """Whether *Approve all* covers a proposal: it only adds nodes from the catalog, at no cost."""
    return risk(state, proposal).tier == LOW and from_catalog(state, proposal.changeset)
