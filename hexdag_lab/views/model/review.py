"""A proposal at full length, for the page *Review*."""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from hexdag_lab.core.machine.explain.conversation import previous, thread
from hexdag_lab.core.machine.explain.markdown import pull_request
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from . import wording
from .decision import decision, expired
from .evidence import steps_data
from .review_data import CardData, RemarkData, ReviewData
from .team import notes_data

LONGEST_REMARK = 2000  #: characters; the card's full text has the rest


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
    later = (other.id for other in state.proposals.values() if proposal.id in (other.in_reply_to, other.renews))
    markdown = pull_request(state, proposal, card["source"], card["unseen"], viewer, tried)
    return {
        "card": cast(CardData, card | {"live": True}),
        "error": "",
        "base": proposal.base,
        "steps": [] if proposal.evidence is None else steps_data(proposal.evidence),
        "notes": [] if proposal.evidence is None else notes_data(proposal.evidence.notes, proposal.evidence.study),
        "thread": _thread(state, proposal, viewer),
        "next": next(later, "") if proposal.terminal else "",
        "markdown": (markdown.head, markdown.tail),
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
        "next": "",
        "markdown": ("", ""),
        "may_request_review": False,
        "colleague": "",
    }


def _thread(state: RunState, proposal: Proposal, viewer: str) -> list[RemarkData]:
    earlier = previous(state, proposal)
    return [
        {
            "kind": remark.kind,
            "proposal": remark.proposal,
            "by": wording.clean(remark.by, 40),
            "text": wording.clean(remark.text, LONGEST_REMARK),
            "at": remark.at,
        }
        for remark in (() if earlier is None else thread(state, earlier, viewer))
    ]
