"""Renders models as HTML. All untrusted text is escaped in this package and nowhere else."""

from __future__ import annotations

from collections.abc import Sequence
from html import escape
from pathlib import Path
from textwrap import dedent

from ...core.machine.state import RunState
from ...core.runs.run import NodeState
from ...core.votes.proposal import Proposal
from ...runtime.publish.node_output import Line
from ..model import card_model, models, outcomes, wording
from . import cards

MOST_FAILURES = 5
MOST_VERSIONS = 6  #: in the line below the header
WIDEST = 24  #: characters of a node's name before its output
LONGEST_LINE, LONGEST_TRACE = 400, 6000  #: characters

_STATIC = Path(__file__).parents[1] / "static"
#: for all markup of this package
STYLE = "".join((_STATIC / name).read_text("utf-8") for name in ("style.css", "source.css"))


def wrap(body: str) -> str:
    """Markup to which `STYLE` applies; the caller adds the style to the page once."""
    return f'<div class="hx">{body}</div>'


def style() -> str:
    """The style as an element."""
    return f"<style>{STYLE}</style>"


def header(state: RunState) -> str:
    """The progress of a run in a line, with its versions below."""
    h = models.header(state)
    at, waves = models.wave(state)
    left = models.seconds_left(state)
    parts = [f"<b>{escape(h.run)}</b>", f'<b class="status">{escape(h.status)}</b>', f"v{h.version}"]
    parts += [f"wave {at} of {waves}"] if waves and not state.resting else []
    parts += [f"{h.done}/{h.nodes} nodes done"]
    parts += [f"{h.running} running"] if h.running else []
    parts += [f"about {wording.duration(left)} left"] if left is not None and left >= 1 else []
    parts += ["workers are starting"] if not state.slots and not state.resting and state.started else []
    parts += [f"<b>{h.open} open proposal{'s' * (h.open != 1)}</b>"] if h.open else []
    bar = f'<div class="bar">{"".join(f"<span>{part}</span>" for part in parts)}</div>'
    return wrap(bar + _progress(state, h) + _chain(state))


def _progress(state: RunState, h: models.Header) -> str:
    bad = sum(rec.state in (NodeState.FAILED, NodeState.BLOCKED) for rec in state.nodes.values())
    whole = max(1, h.nodes)
    shares = (("done", h.done - bad), ("failed", bad), ("running", h.running))
    parts = "".join(f'<i class="{kind}" style="width:{count / whole:.2%}"></i>' for kind, count in shares if count)
    return f'<div class="progress" role="img" aria-label="{h.done} of {h.nodes} nodes done">{parts}</div>'


def _chain(state: RunState) -> str:
    """The latest versions and the open proposals in a line."""
    rows = outcomes.versions(state)
    words = [
        f"● v{row.number}" + (f" {row.by} {row.change}" if row.number > 1 else "") for row in rows[-MOST_VERSIONS:]
    ]
    words = ["…", *words] if len(rows) > MOST_VERSIONS else words
    words += [f"◌ {card_model.title(p)}" for p in state.open_proposals()][:2]
    return f'<div class="chain">{"".join(f"<span>{escape(word)}</span>" for word in words)}</div>' if words else ""


def card(state: RunState, proposal: Proposal, now: float | None = None, viewer: str = "", *, diff_at: str = "") -> str:
    """A proposal's card. With `diff_at`, it links to the element of that id instead of showing the diff."""
    return wrap(cards.card(state, proposal, now, viewer, diff_at=diff_at))


def whole(state: RunState, proposal: Proposal, viewer: str = "") -> str:
    """The full text that a card had to shorten, collapsed. It is separate from the card, whose updates would close
    it."""
    text = card_model.whole(state, proposal, viewer)
    if not text:
        return ""
    return wrap(
        f"<details><summary>Show full text ({len(text):,} characters)</summary><pre>{escape(text)}</pre></details>"
    )


def output(state: RunState, lines: Sequence[Line]) -> str:
    """The failures of a run, and the last output of its nodes."""
    failed = [name for name, rec in sorted(state.nodes.items()) if rec.state is NodeState.FAILED]
    parts = [failure(state, name) for name in failed[:MOST_FAILURES]]
    if len(failed) > MOST_FAILURES:
        parts.append(f'<div class="dim">… and {len(failed) - MOST_FAILURES} more nodes have failed</div>')
    shown = models.tail(lines)
    if shown:
        parts.append(f'<div class="tail" tabindex="0"><pre>{_lines(shown)}</pre></div>')
    return wrap("".join(parts)) if parts else ""


def failure(state: RunState, name: str) -> str:
    """A node's failure: its name, the error, and the traceback through the user's code."""
    found = state.nodes[name].failure
    if found is None:
        return ""
    lines = dedent(found.trace[-LONGEST_TRACE:]).splitlines()
    trace = "\n".join(wording.plain(line) for line in lines)
    error = wording.clean(str(found), 1000)
    title = f'<b class="bad">{models.MARKS[NodeState.FAILED]} {escape(name)}</b>'
    return f"<div>{title} {escape(error)}</div>" + (f'<pre class="trace">{escape(trace)}</pre>' if trace else "")


def _lines(lines: Sequence[Line]) -> str:
    """Printed lines as markup, each after the name of its node, with the number of dropped lines where there are
    any."""
    width = min(WIDEST, max((len(line.node) for line in lines), default=0))
    rows = []
    for line in lines:
        before = f"{escape(wording.clean(line.node, WIDEST).rjust(width))} | "
        if line.left_out:
            rows.append(f'<span class="dim">{before}… {line.left_out:,} lines omitted</span>')
        text = wording.printed(line.text, LONGEST_LINE)
        kind = ' class="err"' if line.stream == "stderr" else ""
        rows.append(f'<span class="dim">{before}</span><span{kind}>{escape(text)}</span>')
    return "\n".join(rows)


def note(text: str) -> str:
    """An error or a warning."""
    return wrap(f'<span class="bad">{escape(wording.clean(text, 1000))}</span>')


def said(text: str) -> str:
    """A hint or a remark."""
    return wrap(f'<span class="dim">{escape(wording.clean(text, 1000))}</span>')
