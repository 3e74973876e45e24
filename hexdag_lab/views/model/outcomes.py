"""The history of a run's graph as table rows: its versions, and the proposals that were not applied."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from typing import NamedTuple

from hexdag_lab.core.base.secrets import masked_words
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine.state import RunState, Version
from hexdag_lab.core.proposals.proposal import Proposal, ProposalState
from hexdag_lab.core.votes.ballot import Choice
from hexdag_lab.runtime.publish.receipts import VersionScore

from .wording import clean, number


class VersionRow(NamedTuple):
    """A version: who made it, what changed, why, and who voted how."""

    number: int
    by: str
    change: str
    reason: str
    votes: str


def versions(state: RunState) -> tuple[VersionRow, ...]:
    """All versions, oldest first."""
    return tuple(version_row(state, version) for version in state.versions)


def version_row(state: RunState, version: Version) -> VersionRow:
    proposal = state.proposals.get(version.proposal) if version.proposal else None
    change = proposal.summary if proposal else counted(len(version.dag), "node")
    if proposal and proposal.changeset.intent.choice is not None:  # "~2 nodes" would not say what was decided
        change = clean(proposal.changeset.title, 120)
    votes = _votes(proposal, state) if proposal else ""
    by = proposal.byline if proposal else version.by
    reason = clean(masked_words(version.reason), 80)
    return VersionRow(version.number, clean(by, 80), change, reason, votes)


def objective_column(scores: Mapping[int, VersionScore]) -> tuple[str, dict[int, str]]:
    """The heading of the column with the objective, and its text for each version. Empty if none has an objective."""
    heading = scores[max(scores)].metric if scores else ""
    texts = {
        version: number(score.value) + ("" if score.metric == heading else f" {clean(score.metric, 40)}")
        for version, score in scores.items()
        if score.value is not None
    }
    return clean(heading, 40), texts


def history_table(state: RunState, scores: Mapping[int, VersionScore]) -> tuple[list[str], list[list[str]]]:
    """The headings and rows of a table with all versions, then the proposals that were not applied."""
    objective, texts = objective_column(scores)
    heads = ["version", "by", "change", "reason", "votes", *filter(None, [objective])]
    rows = [[f"v{v.number}", v.by, v.change, v.reason, v.votes, texts.get(v.number, "")] for v in versions(state)]
    rows += [["–", p.by, p.change, p.reason_and_outcome, p.votes, ""] for p in unapplied(state)]
    rows += [["–", row.by, row.change, "", row.votes, ""] for row in tool_votes(state)]
    return heads, [row[: len(heads)] for row in rows]


class UnappliedRow(NamedTuple):
    """A proposal that was not applied, or not yet: who made it, what it changes, why, its votes and its outcome."""

    id: str
    by: str
    change: str
    reason: str
    votes: str
    state: str
    why: str

    @property
    def reason_and_outcome(self) -> str:
        """For example "one more look — REJECTED: not worth the time"."""
        outcome = f"{self.state}: {self.why}" if self.why else self.state
        return f"{self.reason} — {outcome}" if self.reason else outcome


def unapplied(state: RunState) -> tuple[UnappliedRow, ...]:
    """The proposals that are not applied, oldest first."""
    changes = (p for p in state.proposals.values() if p.version is None and p.call is None)
    found = sorted(changes, key=lambda p: (p.at, p.id))
    return tuple(
        UnappliedRow(
            p.id,
            clean(p.byline, 80),
            p.summary,
            clean(masked_words(p.reason), 80),
            _votes(p, state),
            p.state.value,
            clean(p.why, 120),
        )
        for p in found
    )


def tool_votes(state: RunState) -> list[UnappliedRow]:
    """One row for all votes on a node's calls of a tool, with the id of the latest."""
    by_tool = defaultdict[tuple[str, str], list[Proposal]](list)
    for proposal in state.proposals.values():
        if proposal.call is not None and not proposal.replaced_by:
            by_tool[proposal.call.node, proposal.call.name].append(proposal)
    rows = []
    for (node, tool), proposals in sorted(by_tool.items()):
        counts = Counter("approved" if p.state is ProposalState.APPLIED else p.state.lower() for p in proposals)
        votes = ", ".join(f"{count:,} {outcome}" for outcome, count in sorted(counts.items()))
        change = f"{counted(len(proposals), 'call')} of {clean(tool, 60)}"
        latest = max(proposals, key=lambda p: p.at)
        rows.append(UnappliedRow(latest.id, node, change, "", votes, "", ""))
    return rows


def _votes(proposal: Proposal, state: RunState) -> str:
    """Who voted how, without abstentions and absences."""
    ballots = [
        b for b in proposal.seen_by("", state.policy_for(proposal)) if b.choice not in (Choice.ABSTAIN, Choice.ABSENT)
    ]
    return ", ".join(f"{clean(b.voter, 40)} {b.choice.value.replace('_', ' ')}" for b in ballots)
