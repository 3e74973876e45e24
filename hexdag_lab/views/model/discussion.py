"""A run's discussion as a thread: proposals with their revisions, reviews, messages and answers."""

from __future__ import annotations

from collections.abc import Iterator

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.discussion.turns import is_revisable, may_tell, repliers
from hexdag_lab.core.machine.explain.forgotten_actions import risks_of_note
from hexdag_lab.core.machine.explain.notes import unfinished_nodes
from hexdag_lab.core.machine.explain.standing import revision_number
from hexdag_lab.core.machine.explain.turns import thinking_agents
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.proposals.turn import AgentTurn
from hexdag_lab.core.votes.ballot import Choice

from . import card_model, wording
from .boxes.pictures import diff_picture
from .discussion_data import DiscussionData, PostData, RevisionData

MAX_POSTS = 100
MAX_OFFERED = 3  #: nodes to which the message box offers a note
MAX_TEXT = 8000  #: characters of a post

_REVIEWS = {
    Choice.APPROVE: ("approved", "ok"),
    Choice.REJECT: ("rejected it", "bad"),
    Choice.REQUEST_CHANGES: ("asked for changes", "warn"),
    Choice.ABSTAIN: ("abstained", ""),
    Choice.ABSENT: ("failed to vote", "bad"),
}


class Thread:
    """The discussion of one run for one viewer. Each revision is drawn once."""

    def __init__(self, viewer: str) -> None:
        self._viewer = viewer
        self._revisions: dict[str, RevisionData | None] = {}

    def data(self, state: RunState) -> DiscussionData | None:
        """None for a run in which no agent can be talked to. The thread begins with the first turn."""
        turns = state.discussion.turns
        agents = repliers(state.seats)
        if not agents and not turns:
            return None
        posts = [post for turn in turns for post in _posts_of_turn(state, turn)]
        speakers = {turn.agent for turn in turns}
        for proposal in state.proposals.values() if turns else ():
            if proposal.by in speakers and is_revisable(proposal):
                posts += self._posts_of_proposal(state, proposal)
        # A limit is reached in the same instant as the ballot that asks for more.
        posts.sort(key=lambda post: (post["at"], post["key"].startswith("end ")))
        shown = posts[-MAX_POSTS:]
        for post in shown:
            if post["key"] in state.proposals:
                post["revision"] = self._revision(state, state.proposals[post["key"]])
        unfinished = {agent: unfinished_nodes(state, agent)[:MAX_OFFERED] for agent in agents}
        return {
            "posts": shown,
            "earlier": len(posts) - len(shown),
            "thinking": thinking_agents(state),
            "to": list(agents) if may_tell(state, self._viewer) and not state.finished else [],
            "unfinished": unfinished,
            "note_risks": {node: risks_of_note(state, node) for nodes in unfinished.values() for node in nodes},
        }

    def _posts_of_proposal(self, state: RunState, proposal: Proposal) -> Iterator[PostData]:
        number = revision_number(state, proposal)
        did = "proposed" if number == 1 else f"proposed revision {number}"
        yield _post(state, proposal.id, proposal.at, proposal.by, did, proposal.reason)
        for ballot in proposal.seen_by(self._viewer, state.policy_for(proposal)):
            did, tone = _REVIEWS.get(ballot.choice, ("voted", ""))
            reason = card_model.shown_reason(ballot, proposal)
            post = _post(state, f"{proposal.id} {ballot.voter}", ballot.at, ballot.voter, did, reason, tone)
            yield {**post, "is_review": True}

    def _revision(self, state: RunState, proposal: Proposal) -> RevisionData | None:
        if proposal.id not in self._revisions:
            self._revisions[proposal.id] = _revision(state, proposal)
        return self._revisions[proposal.id]


def _post(state: RunState, key: str, at: float, by: str, did: str, text: str = "", tone: str = "") -> PostData:
    return {
        "key": key,
        "at": at,
        "by": wording.clean(by, 40),
        "is_person": by in state.seats and state.seats[by].human,
        "is_review": False,
        "did": wording.clean(did, 300),
        "tone": tone,
        "text": shortened(safe(masked_words(text[: 2 * MAX_TEXT])), MAX_TEXT),
        "revision": None,
    }


def _posts_of_turn(state: RunState, turn: AgentTurn) -> Iterator[PostData]:
    if turn.occasion == "message":
        yield _post(state, f"turn {turn.id}", turn.at, turn.by, f"told {turn.agent}", turn.text)
    if turn.occasion == "repair":
        yield _post(state, f"turn {turn.id}", turn.at, turn.node, "failed", turn.text, "bad")
    if turn.occasion == "unmet":
        yield _post(
            state, f"turn {turn.id}", turn.at, "The check", f"asked {turn.agent} for a repair", turn.text, "bad"
        )
    endings = {
        "answered": ("answered" if turn.answer else "proposed no change", turn.answer, ""),
        "failed": ("failed to answer", turn.why, "bad"),
        "dropped": (f"stopped, because {turn.why}", "", ""),
        "over limit": (f"stopped, because {turn.why}. Send it a message to go on", "", "warn"),
    }
    if turn.state in endings:
        yield _post(state, f"end {turn.id}", turn.ended_at, turn.agent, *endings[turn.state])


def _graph_after(proposal: Proposal, base: Dag) -> Dag | None:
    change = (proposal.sent or proposal.first or proposal.changeset).rebase(base)
    return change.target if isinstance(change, Changeset) else None


def _revision(state: RunState, proposal: Proposal) -> RevisionData | None:
    """What a proposal changes against its previous revision or its base, as lines and a small graph."""
    if state.queue is not None and not proposal.changeset.edges:  # the picture would push the test out of sight
        return None
    old = state.versions[proposal.base - 1].dag
    new = _graph_after(proposal, old)
    if new is None:
        return None
    since = f"v{proposal.base}" if len(old) else ""
    earlier = state.proposals.get(proposal.in_reply_to)
    if earlier is not None and (revised := _graph_after(earlier, old)) is not None:
        old = revised
        since = f"revision {revision_number(state, earlier)}"
    change = Changeset.between(old, new)
    again = sorted(name for name in proposal.changeset.results if name not in change.nodes)
    lines = [*card_model.changes(change, old, compare=True), *(f"~ {name} runs again" for name in again)]
    return {"proposal": proposal.id, "since": since, "changes": lines, "picture": diff_picture(old, new, reruns=again)}
