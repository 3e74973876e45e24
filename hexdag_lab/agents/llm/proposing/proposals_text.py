"""What a model that may propose reads about proposals: the open ones, and what has become of its own."""

from __future__ import annotations

import re
from collections.abc import Iterator

from hexdag_lab.agents.prompts.context import diff_text, framed, framed_whole
from hexdag_lab.agents.prompts.discussion import words_of
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.machine.explain.title import title_of
from hexdag_lab.core.machine.proposals.apply_proposal import why_and_check
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import Choice

MAX_OPEN = 20  #: open changes in a prompt, and own proposals on which a person has given a reason
MAX_EARLIER = 5  #: of an agent's other proposals, and of the requests for changes to them
MAX_REASON = 4000  #: characters of a person's reason, which every later prompt repeats
REPLACED = "replaced by your next revision"
_FRAME = re.compile(r'<untrusted from="[^"<>]*">|</untrusted>')


def open_changes_text(state: RunState, replaced: str = "") -> list[str]:
    """The part of a prompt with the latest open changes, without the one that the answer would replace."""
    changes = [proposal for proposal in state.open_proposals() if proposal.changes_graph and proposal.id != replaced]
    if not changes:
        return []
    changes.sort(key=lambda proposal: (proposal.at, proposal.id))
    parts = ["Changes that are proposed already, and not yet in the graph. Do not repeat them, or use their nodes:"]
    parts += left_out(len(changes) - MAX_OPEN)
    for proposal in changes[-MAX_OPEN:]:
        lines = [f"{proposal.id} by {proposal.byline}: {title_of(state, proposal)}", *_diff_lines(state, proposal)]
        parts.append(framed_whole("\n".join(lines), proposal.proposer))
    return ["\n".join(parts)]


def own_proposals_text(state: RunState, agent: str, replaced: str = "") -> str:
    """The part of a prompt with an agent's latest proposals, and the earlier ones that a person has spoken about."""
    own = [proposal for proposal in state.proposals.values() if proposal.by == agent]
    if not own:
        return "Your proposals so far: none"
    own.sort(key=lambda proposal: (proposal.at, proposal.id))
    revised = {proposal.in_reply_to for proposal in own}
    reasons = {proposal.id: list(_reasons_of_people(state, proposal)) for proposal in own}
    commented = [proposal for proposal in own[:-MAX_EARLIER] if reasons[proposal.id]]
    shown = [*commented[-MAX_OPEN:], *own[-MAX_EARLIER:]]
    lines = ["Your proposals so far, oldest first:", *left_out(len(own) - len(shown))]
    for proposal in shown:
        outcome = _outcome(proposal, revised)
        is_told_elsewhere = outcome == REPLACED or proposal.id == replaced
        what = [title_of(state, proposal), *([] if is_told_elsewhere else _diff_lines(state, proposal))]
        lines.append(f"- {proposal.summary}: {outcome}. {proposal.id}: {framed_whole('; '.join(what), agent)}")
        lines += reasons[proposal.id]
    return "\n".join(lines)


def latest(texts: list[str]) -> list[str]:
    """The last few texts, after a count of the others."""
    return [*left_out(len(texts) - MAX_EARLIER), *texts[-MAX_EARLIER:]]


def left_out(count: int) -> list[str]:
    return [f"({count} earlier ones are left out)"] if count > 0 else []


def _diff_lines(state: RunState, proposal: Proposal) -> list[str]:
    """The lines of a change, without the frames of its values, because the whole of it gets one."""
    base = state.versions[proposal.base - 1].dag
    return _FRAME.sub("", diff_text(proposal.changeset, base)).splitlines()


def _outcome(proposal: Proposal, revised: set[str]) -> str:
    """A request for changes can end a vote as rejected, but is no rejection of the idea."""
    if proposal.version is None and proposal.id in revised:
        return REPLACED
    is_refused = any(ballot.choice is Choice.REJECT for ballot in proposal.ballots)
    if proposal.state is ProposalState.REJECTED and proposal.requests and not is_refused:
        return "changes were requested"
    outcome = proposal.state.value.lower()
    if not proposal.terminal or proposal.state is ProposalState.APPLIED:
        return outcome
    why, _ = why_and_check(proposal)
    return f"{outcome} ({framed(why, 'the lab')})"


def _reasons_of_people(state: RunState, proposal: Proposal) -> Iterator[str]:
    """A line for each reason that a person has given, unless the ballot is still sealed."""
    policy = state.policy_for(proposal)
    for ballot in state.discussion.reasons.get(proposal.id, ()):
        if reason := proposal.shown_to(proposal.by, ballot, policy).reason:
            choice = ballot.choice.replace("_", " ")
            yield f'  A vote "{choice}" from {words_of(state, ballot.voter, shortened(reason, MAX_REASON))}'
    if (judged := proposal.judged) is not None and judged.reason:
        words = words_of(state, judged.by, shortened(judged.reason, MAX_REASON))
        yield f"  Judged {'good' if judged.good else 'bad'} by {words}"
