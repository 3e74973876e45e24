"""What the card of an answer has beside its finding: its code, why a person is asked, and how it has ended."""

from __future__ import annotations

from difflib import SequenceMatcher

from hexdag_lab.core.base.safe_text import clean, python_lines, safe, visible
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.answer import MAX_ANSWERS, CodeAnswer
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.machine.explain.answers import proposed_answer, why_owner_decides
from hexdag_lab.core.machine.explain.standing import progress_notes
from hexdag_lab.core.machine.proposals.answer_reviews import answer_in, earlier_answer, failed_reviewers, review_of
from hexdag_lab.core.machine.proposals.electorate import may_vote
from hexdag_lab.core.machine.proposals.proposals import refusal_to_steer
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import Ballot, Choice
from hexdag_lab.core.votes.policies.people import opinion_of
from hexdag_lab.core.votes.policy import Verdict

from .review_data import AnswerFacts

MAX_NAMES = 120  #: characters
OUTVOTED = "Your rejection counts as one vote. It ends the task unless others approve this answer."


def answer_facts(state: RunState, proposal: Proposal, viewer: str) -> AnswerFacts:
    shown, answer = proposed_answer(state, proposal), answer_in(proposal)
    assert shown is not None
    since, before = _answer_before(state, proposal)
    # A person may ask for changes more often than agents.
    limit = f" of at most {MAX_ANSWERS}" if answer.number <= MAX_ANSWERS else ""
    read_it = f"lab.proposal({proposal.id!r}).proposed_answer"
    return {
        "node": shown.node,
        "agent": clean(proposal.proposer, MAX_NAMES),
        "question": shown.question,
        "words": shown.words,
        "number": answer.number,
        "place": f"Answer {answer.number}{limit}",
        "since": since,
        "code": _marked_code(before or answer, answer),
        "is_sandboxed": answer.sandbox is not None,
        "earlier_words": "" if before is None or shown.is_hidden else safe(masked_words(before.words)),
        "inputs": "" if shown.is_hidden else safe(answer.inputs_text),
        "read_it": read_it if shown.is_hidden else "",
        "why_asked": _why_asked(state, proposal, viewer),
        "may_ask_again": bool(failed_reviewers(state, proposal)) and refusal_to_steer(state, viewer) is None,
        "notes": [] if proposal.terminal else progress_notes(state, proposal, viewer),
        "caveat": OUTVOTED if _may_be_outvoted(state, proposal, viewer) else "",
        "outcome": _outcome(state, proposal),
    }


def next_answer(state: RunState, proposal: Proposal) -> str:
    """Return the id of the answer that has followed one that was sent back; empty if there is none yet."""
    answers = (other for other in state.proposals.values() if other.is_answer and other.node == proposal.node)
    return next((other.id for other in answers if earlier_answer(state, other) is state.proposals[proposal.id]), "")


def _answer_before(state: RunState, proposal: Proposal) -> tuple[str, CodeAnswer | None]:
    """Return the answer that was sent back, or else the one that the node had, with a name for it."""
    if (earlier := earlier_answer(state, proposal)) is not None:
        return f"answer {answer_in(earlier).number}", answer_in(earlier)
    spec = state.versions[proposal.base - 1].dag.nodes.get(proposal.answered_node)
    if spec is None or spec.answer is None:
        return "", None
    return f"v{proposal.base}", spec.answer


def _marked_code(before: CodeAnswer, answer: CodeAnswer) -> list[str]:
    """Return all lines of the code as one hunk of a diff. A voter has to judge all of it, and not only its changes."""
    if not answer.source:
        return []
    before = before if before.source else answer
    old, new = (python_lines(masked_code(each.source).rstrip()) for each in (before, answer))
    lines = [f"@@ -1,{len(old)} +1,{len(new)} @@"]
    for change, old_start, old_end, new_start, new_end in SequenceMatcher(None, old, new).get_opcodes():
        if change == "equal":
            lines += (f" {line}" for line in new[new_start:new_end])
        else:
            lines += (f"-{line}" for line in old[old_start:old_end])
            lines += (f"+{line}" for line in new[new_start:new_end])
    return list(map(visible, lines))


def _why_asked(state: RunState, proposal: Proposal, viewer: str) -> str:
    if not (why := why_owner_decides(state, proposal, viewer)):
        return ""
    decider = "You decide" if viewer == state.owner else f"{clean(state.owner, MAX_NAMES)} decides"
    text = f"{decider}, because {why}."
    if proposal.asked_again and (agents := failed_reviewers(state, proposal)):
        text += f" {_names(agents)} failed again, on try {proposal.asked_again + 1}."
    return text


def _may_be_outvoted(state: RunState, proposal: Proposal, viewer: str) -> bool:
    """Whether the viewer's rejection would leave the vote open. With sealed ballots, it is not said that it won't."""
    if proposal.terminal or proposal.electorate is None or not may_vote(state, proposal, viewer):
        return False
    policy = state.policy_for(proposal)
    if proposal.sealed_to(viewer, policy):
        return True
    ballots = proposal.cast() | {viewer: Ballot(Choice.REJECT, voter=viewer, at=state.at)}
    return opinion_of(policy, ballots, proposal.electorate, state.at).verdict is not Verdict.NO


def _outcome(state: RunState, proposal: Proposal) -> str:
    """Say how the vote has ended; empty if it is open, or if something else has ended it."""
    review = review_of(state, proposal)
    if proposal.state is ProposalState.APPLIED:
        return f"✓ Approved by {_names(review.approvers)}" if review.approvers else "Passed, but not reviewed"
    if review.is_sent_back:
        return f"↩ Sent back by {_names(tuple(ballot.voter for ballot in review.objections))}"
    people = tuple(ballot.voter for ballot in proposal.ballots_of_people if ballot.choice is Choice.REJECT)
    if proposal.state is ProposalState.REJECTED and people:
        return f"✕ Rejected by {_names(people)}, which ended the task"
    return ""


def _names(names: tuple[str, ...]) -> str:
    return clean(listed(names), MAX_NAMES)
