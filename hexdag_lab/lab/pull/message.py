"""The commit message for a pull: what was changed and why, who proposed it, and who approved it."""

from __future__ import annotations

from collections.abc import Sequence

from ...core.base.safe_text import safe_line
from ...core.machine.state import RunState, Version
from ...core.machine.studies.opening import evidence_now
from ...core.votes.ballot import Choice

SUBJECT = 72  #: columns of the first line


def commit_message(state: RunState, numbers: Sequence[int]) -> str:
    """Return the message for the changes of some versions; "" for none."""
    versions = [version for version in state.versions if version.number in numbers]
    if not versions:
        return ""
    subject = safe_line(versions[0].reason) if len(versions) == 1 else ""
    if not subject or len(subject) > SUBJECT:
        subject = f"Pull {len(versions)} {'change' if len(versions) == 1 else 'changes'} from run {state.run}"
    proposers = dict.fromkeys(f"Proposed-by: {safe_line(name)}" for one in versions for name in _authors(state, one))
    approvers = dict.fromkeys(f"Approved-by: {name}" for version in versions for name in _approvers(state, version))
    paragraphs = ["\n".join(_paragraph(state, version)) for version in versions]
    return "\n\n".join([subject, *paragraphs, "\n".join([*proposers, *approvers])]) + "\n"


def _paragraph(state: RunState, version: Version) -> list[str]:
    """Return the lines about one version."""
    proposal = state.proposals.get(version.proposal or "")
    what = f"{proposal.action} ({proposal.id})" if proposal else f"the graph of run {state.run}"
    approvers = ", ".join(_approvers(state, version))
    lines = [f"v{version.number}: {what}", f"Reason: {version.reason}" if version.reason else ""]
    lines.append(
        f"Proposed by {', '.join(_authors(state, version))}" + (f", approved by {approvers}" if approvers else "")
    )
    if proposal is not None and (evidence := evidence_now(state, proposal)) is not None:
        lines += [f"Evidence of study {evidence.study}:", *evidence.lines()]
    return [safe_line(line) for line in lines if line]


def _authors(state: RunState, version: Version) -> tuple[str, ...]:
    proposal = state.proposals.get(version.proposal or "")
    return (version.by,) if proposal is None or proposal.evidence is None else proposal.evidence.authors


def _approvers(state: RunState, version: Version) -> list[str]:
    proposal = state.proposals.get(version.proposal or "")
    latest = {ballot.voter: ballot.choice for ballot in proposal.ballots} if proposal else {}
    return [safe_line(voter) for voter, choice in latest.items() if choice is Choice.APPROVE]
