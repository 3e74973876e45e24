"""The thread and the rivals of a proposal, for an agent. What others wrote is marked as untrusted."""

from __future__ import annotations

from typing import Any

from ..agents.prompt_context import framed_lines
from ..core.dag.code.display.hidden import NOTHING_HIDDEN, Hidden
from ..core.machine.explain.conversation import previous, rivals, thread
from ..core.machine.explain.diffs import revision_diff
from ..core.machine.state import RunState
from ..core.votes.proposal import Proposal

MOST_RIVALS = 5
LEAST_TOKENS = 80  #: of one remark with its frame


def rivals_of(state: RunState, proposal: Proposal) -> dict[str, Any]:
    """Return the ids of a proposal's rivals as part of an answer; nothing if it has none."""
    found = [rival.proposal for rival in rivals(state, proposal, MOST_RIVALS)]
    return {"rivals": found} if found else {}


def thread_text(
    state: RunState, proposal: Proposal, viewer: str, tokens: int, *, values: bool, hidden: Hidden = NOTHING_HIDDEN
) -> str:
    """Return the earlier revisions with their requests, and the diff since the last one; empty for a first proposal."""
    if (old := previous(state, proposal)) is None:
        return ""
    remarks = thread(state, old, viewer)
    verbs, share = {"proposal": "proposed", "request": "requested changes to"}, tokens // 2
    each = max(share // len(remarks), LEAST_TOKENS)
    lines = [f"{one.by} {verbs[one.kind]} {one.proposal}: {framed_lines(one.text, one.by, each)}" for one in remarks]
    since = framed_lines(revision_diff(state, proposal, values=values, hidden=hidden).text, proposal.by, share)
    return "\n".join(["", f"It revises {old.id}. The review so far:", *lines, f"Changes since {old.id}:", since])
