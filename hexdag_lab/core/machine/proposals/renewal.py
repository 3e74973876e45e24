"""Renewing an expired proposal: a person's ballot opens a copy of it, and is the copy's first vote.

The copy keeps the proposer, so an agent's code still needs a person, and nobody votes on their own change. The proposer
does not sign again and may be absent: the copy is computed from the journal, and the voter signs for the copy.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.limits import many_open
from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.dag.renaming import renamed
from hexdag_lab.core.machine.execution.pruning import needs_pruned
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.proposals.tool_call import only_by_its_node
from hexdag_lab.core.votes.agent import Role

from .apply_proposal import MOVED
from .generated_names import free_names
from .kinds import rules_for, with_checks
from .new_code import rebased_with_code


def renewal_id(expired: str) -> str:
    """The id of the renewal of a proposal. It is fixed, so that two people who renew at once vote on one proposal."""
    return f"{expired}r"


def has_expired(state: RunState, proposal: Proposal, now: float) -> bool:
    """Whether the deadline has refused a proposal, also if no leader has recorded that yet."""
    if proposal.state is ProposalState.OPEN and not state.is_suspended(proposal):
        return proposal.tally(state.policy_for(proposal), now).opinion.expired
    return proposal.state is ProposalState.EXPIRED


def renewal(state: RunState, id_: str, now: float) -> Proposal | Refused:
    """Return a new proposal for an expired one, or a refusal if its change no longer fits the run."""
    old = state.proposals.get(id_)
    if old is not None and old.call is not None:
        return only_by_its_node(id_, "renewed")
    if old is None or old.electorate is None or not has_expired(state, old, now):
        text = f"{id_} is {'unknown' if old is None else old.state}, and only an expired proposal can be renewed"
        return Refused(text, rule="not-expired", fix="vote on it while it is open, or propose it again")
    state = state._replace(proposals=state.proposals.set(id_, replace(old, state=ProposalState.EXPIRED)))
    new = _obstacle(state, old) or _checked(state, _copy(state, old, now))
    if isinstance(new, str):
        return Refused(f"{id_} cannot be renewed: {new}", rule="no-longer-fits", fix="make a new proposal")
    seat = state.seats.get(old.by)
    wakes = old.electorate.wakes or (state.resting and seat is not None and not seat.human)
    electorate = replace(rules_for(new).electorate(state), wakes=wakes)
    return many_open(state.open_changes) or replace(new, electorate=electorate)


def renewable(state: RunState, now: float) -> list[Proposal]:
    """The renewals of all expired proposals of a run that still fit, the latest first."""
    changes = (p for p in state.proposals.values() if p.call is None)
    expired = sorted((p for p in changes if has_expired(state, p, now)), key=lambda p: -p.at)
    return [new for old in expired if isinstance(new := renewal(state, old.id, now), Proposal)]


def with_renewal(state: RunState, new: Proposal) -> RunState:
    """The state in which the ballot that renews is signed and checked: it has the renewal already."""
    return state._replace(proposals=state.proposals.set(new.id, new))


def is_copy(state: RunState, new: Proposal) -> bool:
    """Whether a proposal asks for the same as the expired one that it claims to renew."""
    old = state.proposals.get(new.renews)
    if old is None or old.state is not ProposalState.EXPIRED or new.id != renewal_id(old.id):
        return False
    change = rebased_with_code(state, _with_free_names(state, old)) if old.changes_graph else old.changeset
    asked = [
        (p.by, p.title, p.reason, p.apply_from, p.raises, p.steers, p.call, p.notebook, p.node) for p in (old, new)
    ]
    return asked[0] == asked[1] and not isinstance(change, Conflict) and change.digest == new.changeset.digest


def _with_free_names(state: RunState, old: Proposal) -> Proposal:
    """Others may have got the generated names of an expired proposal."""
    return replace(old, changeset=renamed(old.changeset, free_names(state, old)))


def _obstacle(state: RunState, old: Proposal) -> str:
    """What has happened since a proposal was made that rules out its renewal; empty if nothing has."""
    if state.finished or (old.kind in ("move", "cancel") and state.resting):
        return f"run {state.run} has ended"
    if pruned := needs_pruned(state, old.changeset):
        return pruned
    seat = state.seats.get(old.by)
    if old.by == MOVED:
        if state.short is None:
            return "the run no longer needs a larger budget"
    elif seat is None or seat.role is Role.OBSERVER:
        return f"{old.by} may no longer propose changes to this run"
    later = (p for p in state.proposals.values() if (p.at, p.id) > (old.at, old.id) and _replaces(p, old))
    if (other := state.proposals.get(renewal_id(old.id)) or next(later, None)) is not None:
        return f"{other.id} has taken its place"
    return ""


def _replaces(new: Proposal, old: Proposal) -> bool:
    if not new.ballots and new.state is ProposalState.REJECTED:  # a check has refused it, so nobody has seen it
        return False
    same = (new.changeset.digest, new.raises, new.steers) == (old.changeset.digest, old.raises, old.steers)
    return same or new.in_reply_to == old.id


def _copy(state: RunState, old: Proposal, now: float) -> Proposal:
    """A new proposal with the content of the expired `old`, without its ballots and checks."""
    return Proposal(
        id=renewal_id(old.id),
        by=old.by,
        changeset=_with_free_names(state, old).changeset,
        base=old.base,
        reason=old.reason,
        priority=old.priority,
        apply_from=old.apply_from,
        at=now,
        raises=old.raises,
        in_dollars=old.in_dollars,
        depth=old.depth,
        checked=state.version,
        steers=old.steers,
        idle_at=state.version if state.resting else 0,
        renews=old.id,
        notebook=old.notebook,
        node=old.node,
        title=old.title,
    )


def _checked(state: RunState, new: Proposal) -> Proposal | str:
    """The proposal with its effect and its checks, or what speaks against it."""
    found = with_checks(state, new, state.seats.get(new.by))
    if isinstance(found, Conflict):
        return f"it conflicts with v{state.version}: {found}"
    if found is None:
        return f"v{state.version} already has this change"
    return next((check.message for check in found.checks if not check.ok), found)
