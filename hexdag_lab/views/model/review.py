"""A proposal at full length, for the page *Review*."""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from hexdag_lab.core.machine.explain.conversation import previous, rivals, thread, why_only_one
from hexdag_lab.core.machine.explain.markdown import pull_request
from hexdag_lab.core.machine.explain.standing import MOST_RIVALS, rival_notes
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from . import wording
from .answer_card import next_answer
from .boxes.pictures import proposal_picture
from .decision import MAX_REMARK_LENGTH, decision, expired
from .evidence import steps_data
from .review_data import CardData, RemarkData, ReviewData, RivalData
from .shown_diff import whole_diff
from .team import notes_data


def review_data(
    state: RunState,
    proposal: Proposal,
    now: float,
    viewer: str = "",
    *,
    renewal: Proposal | None = None,
    tried: Sequence[str] = (),
) -> ReviewData:
    """Return the review of a proposal as `viewer` may see it. `renewal`: its copy, if it has expired and still fits."""
    if proposal.call is not None:
        card = decision(state, proposal, now, viewer) | {"live": True}
        return {**no_review(""), "card": cast(CardData, card)}
    if renewal is None:
        card = decision(state, proposal, now, viewer, with_texts=True)
    else:
        card = expired(state, renewal, viewer)
    lines = whole_diff(state, proposal)
    markdown = pull_request(state, proposal, lines, card["unseen"], viewer, tried)
    shown_rivals = _rivals(state, proposal, now, viewer)
    notes_on_rivals = rival_notes(state, proposal)[: len(shown_rivals)]
    card["standing"] = [note for note in card["standing"] if note not in notes_on_rivals]
    return {
        "card": cast(CardData, card | {"live": True}),
        "error": "",
        "base": proposal.base,
        "steps": [] if proposal.evidence is None else steps_data(proposal.evidence),
        "notes": [] if proposal.evidence is None else notes_data(proposal.evidence.notes, proposal.evidence.study),
        "thread": _thread(state, proposal, viewer),
        "rivals": shown_rivals,
        "picture": proposal_picture(state, proposal, [state.proposals[rival["card"]["id"]] for rival in shown_rivals]),
        "next": _next(state, proposal, viewer),
        "markdown": (markdown.head, markdown.tail) if lines == card["source"] else (markdown.around(lines), ""),
        "may_request_review": viewer == state.owner and not proposal.terminal,
        "colleague": "" if viewer == state.owner else wording.clean(viewer, 40),
    }


def no_review(why: str) -> ReviewData:
    """Return the page for a proposal that cannot be shown."""
    return {
        "card": None,
        "error": why,
        "base": 0,
        "steps": [],
        "notes": [],
        "thread": [],
        "rivals": [],
        "picture": None,
        "next": "",
        "markdown": ("", ""),
        "may_request_review": False,
        "colleague": "",
    }


def _next(state: RunState, proposal: Proposal, viewer: str) -> str:
    """Return the proposal that has taken this one's place, or the viewer's own edit that suspends it."""
    if proposal.is_answer:
        return next_answer(state, proposal)
    if not proposal.terminal:
        edits = (id_ for id_ in reversed(proposal.edited_by) if id_ in state.open)
        return next((id_ for id_ in edits if state.proposals[id_].by == viewer), "")
    if proposal.other in proposal.edited_by:
        return proposal.other
    later = (other.id for other in state.proposals.values() if proposal.id in (other.in_reply_to, other.renews))
    return next(later, "")


def _rivals(state: RunState, proposal: Proposal, now: float, viewer: str) -> list[RivalData]:
    others = [state.proposals[rival.proposal] for rival in rivals(state, proposal, MOST_RIVALS)]
    return [
        {
            "card": cast(CardData, decision(state, other, now, viewer)),
            "why": wording.clean(why_only_one(state, proposal, other), 300),
        }
        for other in others
    ]


def _thread(state: RunState, proposal: Proposal, viewer: str) -> list[RemarkData]:
    earlier = previous(state, proposal)
    return [
        {
            "kind": remark.kind,
            "proposal": remark.proposal,
            "by": wording.clean(remark.by, 40),
            "text": wording.clean(remark.text, MAX_REMARK_LENGTH),
            "at": remark.at,
        }
        for remark in (() if earlier is None else thread(state, earlier, viewer))
    ]
