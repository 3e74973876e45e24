"""The first line of a pull's commit message, and its authors."""

from __future__ import annotations

from collections.abc import Sequence

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.dag.forms import form_of
from hexdag_lab.core.machine.explain.title import MAX_TITLE_LENGTH, title_of
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.proposals.proposal import Proposal


def subject_of(old: Dag, new: Dag) -> str:
    """Return the most telling sentence about the change between two graphs that fits into a subject."""
    sentences = (text[:1].upper() + text[1:] for text in form_of(new).describe(old, new) if text)
    fitting = (text for text in sentences if len(text) <= MAX_TITLE_LENGTH and "\n" not in text)
    return next(fitting, "Change the graph")


def title_of_versions(state: RunState, versions: Sequence[Version]) -> str:
    """Return a study's title or a given one, the reason of another single change, or else what has changed."""
    first, last = versions[0], versions[-1]
    proposal = state.proposals.get(first.proposal or "") if len(versions) == 1 else None
    if proposal is not None and (proposal.evidence or proposal.fix or 0 < len(proposal.title) <= MAX_TITLE_LENGTH):
        return title_of(state, proposal)
    if proposal is not None and 0 < len(safe_line(first.reason)) <= MAX_TITLE_LENGTH:
        return first.reason
    return subject_of(state.versions[max(0, first.number - 2)].dag, last.dag)


def authors_of(state: RunState, version: Version) -> tuple[str, ...]:
    """Return who has made a version: the authors of a study's steps, the fix, or its proposer."""
    proposal = state.proposals.get(version.proposal or "")
    if proposal is None or proposal.follows:
        return (version.by,)
    # Who proposes the change of a study or a fix again has not written it.
    earlier = (other for other in state.proposals.values() if other.at <= proposal.at and _is_repeat(proposal, other))
    for original in (proposal, *earlier):
        if original.fix is not None:
            return (original.proposer,)
        if original.evidence is not None:
            return original.evidence.authors
    return (version.by,)


def _is_repeat(proposal: Proposal, other: Proposal) -> bool:
    return bool(proposal.changeset.nodes) and proposal.changeset.nodes == other.changeset.nodes
