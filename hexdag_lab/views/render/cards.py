"""A proposal's card as HTML, in parts that change at different rates: a head with a countdown, a body that stays the
same, and the votes. All untrusted text is escaped here.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from html import escape

from ...core.dag.conflict import Conflict
from ...core.dag.diff import diff
from ...core.machine.state import RunState
from ...core.votes.proposal import Proposal
from ..model import card_model, tally, wording
from . import pictures

_TIERS = {tally.LOW: "ok", tally.MIDDLE: "chg", tally.HIGH: "bad"}


def head(state: RunState, proposal: Proposal, now: float, viewer: str = "") -> str:
    """The proposer and the change, its risk, age and deadline, and notes on its progress."""
    c = card_model.card(state, proposal, now, viewer)
    danger = tally.risk(state, proposal)
    chip = f'<span class="chip {_TIERS[danger.tier]}" title="{escape(danger.why)}">{danger.tier} risk</span>'
    about = [escape(c.id), escape(c.kind), escape(c.state)]
    if not proposal.terminal:
        about += [wording.ago(now - proposal.at)]
    left = f" · <b>{escape(c.countdown)}</b>" if c.countdown else ""
    line = f'<div class="bar"><b>{escape(c.title)}</b>{chip}</div><div class="dim">{" · ".join(about)}{left}</div>'
    if c.objective is not None:
        line += f'<p class="{"bad" if c.objective.warns else "dim"}">{escape(c.objective.text)}</p>'
    return line + "".join(f"<p><b>{escape(text)}</b></p>" for text in c.standing + c.rivals)


def body(state: RunState, proposal: Proposal, now: float, viewer: str = "", *, diff_at: str = "") -> str:
    """The reason, the change as a picture and as a diff, its effect on the work, and the checks.

    `diff_at`: the id of an element that has the diff. The card then links to it."""
    c = card_model.card(state, proposal, now, viewer)
    parts = [f'<p class="dim">{escape(line)}</p>' for line in c.thread]
    if c.reason:
        author = f"— {escape(wording.clean(proposal.by, 40))}"
        parts.append(f'<p><q>{escape(c.reason)}</q> <span class="dim">{author}</span></p>')
    if c.since:
        parts.append(f"<details><summary>Changes since the last revision</summary>{source(c.since)}</details>")
    if proposal.why and proposal.terminal:
        parts.append(f'<p class="dim">{escape(wording.clean(proposal.why, 300))}</p>')
    drawn, lines = (
        picture(state, proposal),
        f'<pre tabindex="0">{"".join(map(changed, c.changes))}</pre>' if c.changes else "",
    )
    parts.append(
        f'<div class="sides change"><div class="wide">{drawn}</div><div>{lines}</div></div>' if drawn else lines
    )
    if not diff_at:
        parts.append(source(c.source, c.unseen))
    elif c.source or c.unseen:
        parts.append(f'<p><a href="#{escape(diff_at)}">The diff: {len(c.source):,} lines</a></p>{source((), c.unseen)}')
    checks = " ".join(
        f'<span class="{"ok" if ok else "bad"}">{"✓" if ok else "✕"} {escape(text)}</span>' for ok, text in c.checks
    )
    facts = {
        "Effect": escape(c.effect), "Estimate": escape(c.estimate), "Outlook": escape(c.outlook), "Checks": checks,
    }  # fmt: skip
    parts.append("<dl>" + "".join(f"<dt>{key}</dt><dd>{text}</dd>" for key, text in facts.items() if text) + "</dl>")
    return "".join(parts)


def votes(state: RunState, proposal: Proposal, now: float, viewer: str = "") -> str:
    """The ballots with their weights, and the voters who are still needed."""
    c = card_model.card(state, proposal, now, viewer)
    said = "; ".join(escape(vote) for vote in c.votes) or "no votes yet"
    you = ' <span class="chip chg">needs you</span>' if "you" in tally.needed(state, proposal, viewer) else ""
    return f"<div>{said} — <b>{escape(c.tally)}</b>{you}</div>{bar(tally.share(state, proposal, viewer))}"


def bar(found: tally.Share | None) -> str:
    """The weights for and against as a bar, with a tick at the threshold."""
    if found is None:
        return ""
    words = f"{found.yes:.2f} for, {found.no:.2f} against, {found.needed:.2f} needed"
    return (
        f'<div class="tally" role="img" aria-label="{words}" title="{words}">'
        f'<i class="yes" style="width:{found.yes:.2%}"></i><i class="no" style="width:{found.no:.2%}"></i>'
        f'<i class="tick" style="left:{found.needed:.2%}"></i></div>'
    )


def card(state: RunState, proposal: Proposal, now: float | None = None, viewer: str = "", *, diff_at: str = "") -> str:
    """The whole card, for places that do not update its parts separately."""
    at = time.time() if now is None else now
    about = state, proposal, at, viewer
    return head(*about) + body(*about, diff_at=diff_at) + votes(*about)


def picture(state: RunState, proposal: Proposal) -> str:
    """The change as a drawing; empty if it conflicts with the current graph, or is too large."""
    if proposal.version is not None and proposal.version <= len(state.versions):
        after, before = state.versions[proposal.version - 1].dag, state.versions[proposal.version - 2].dag
        return pictures.change_svg(diff(before, after))
    rebased = proposal.changeset.rebase(state.dag)
    if proposal.terminal or isinstance(rebased, Conflict) or rebased.target is None:
        return ""
    return pictures.change_svg(diff(state.dag, rebased.target))


def source(lines: Sequence[str], unseen: Sequence[str] = (), *, signs: bool = True) -> str:
    """A whole diff, and in red what it cannot show. Without `signs`, the lines are plain code."""
    kinds = {"+": ' class="add"', "-": ' class="del"', "@": ' class="hunk"'} if signs else {}
    rows = "\n".join(f"<span{kinds.get(line[:1], '')}>{escape(line, quote=False)}</span>" for line in lines)
    notes = "".join(f'<p class="bad">{escape(text)}</p>' for text in unseen)
    return (f'<div class="source">{rows}</div>' if lines else "") + notes


def changed(line: str) -> str:
    """A line of a diff, coloured by its sign."""
    kind = {"+": "add", "-": "del", "~": "chg"}.get(line[:1], "")
    return f'<div class="{kind}">{escape(line)}</div>'
