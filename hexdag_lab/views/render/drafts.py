"""Drafts as text and HTML: their copies, conflicts and latest changes. All untrusted text is escaped here."""

from __future__ import annotations

import time
from collections.abc import Sequence
from html import escape
from typing import Any

from ...core.dag.changeset import Changeset, NodeChange
from ...core.dag.dag import Dag
from ...core.dag.node import NodeSpec
from ...core.dag.source.text_diff import Differ
from ...core.replica.conflicts import Intent, Resolution
from ...core.replica.copies import Copy
from ...core.replica.view import Held, named
from ...lab import SharedDraft
from ..model import wording
from ..model.shown_diff import shown
from . import cards, lists
from .html import wrap
from .svg import dag_svg

MOST_CHANGES = 12  #: changes that are listed, the latest ones
MOST_DRAWN = 60  #: nodes; larger graphs are not drawn
NONE = "No drafts yet. Create one with lab.draft(name, of=run)."
#: kinds of conflicts as labels
KINDS = {
    "both-changed": "changed by several", "remove-vs-change": "removed and changed", "dangling": "node is missing",
    "taken": "parameter taken", "type": "types do not match", "cycle": "creates a cycle", "started": "already started",
}  # fmt: skip


def summary(draft: SharedDraft, held: Sequence[Held]) -> str:
    """A line with the size of a draft, its conflicts, and what the store does not have yet."""
    count = len(draft.dag)
    parts = [f"{count} node{'s' * (count != 1)}"]
    parts += [f"{len(held)} open conflict{'s' * (len(held) != 1)}"] if held else []
    parts += [f"{draft.unsent} local change{'s' * (draft.unsent != 1)} not saved yet"] if draft.unsent else []
    parts += ["the store does not answer, so this is the local copy"] if draft.offline else []
    return ", ".join(parts)


def behind(copy: Copy, now: float) -> str:
    """How far behind a copy is: "2 changes behind for 3 min"."""
    if not copy.behind:
        return "up to date"
    since = f" for {wording.duration(now - copy.since / 1000)}" if copy.since is not None else ""
    return f"{copy.behind} change{'s' * (copy.behind != 1)} behind{since}"


def ago(at: int, now: float) -> str:
    """How long ago a time in unix milliseconds was; empty for 0."""
    return wording.ago(now - at / 1000) if at else ""


def draft_text(draft: SharedDraft, now: float | None = None) -> str:
    """A draft as plain text, for front ends that show no HTML."""
    at, held = time.time() if now is None else now, draft.conflicts
    lines = [f"draft {draft.name}: {summary(draft, held)}"]
    lines += [f"  {_who(copy)}: {behind(copy, at)}" for copy in draft.copies()]
    for conflict in held:
        lines.append(f"  conflict: {wording.clean(str(conflict), 300)}")
        lines += [f"    {_side(intent)}" for intent in draft.intents(conflict)]
    return "\n".join(lines)


def _who(copy: Copy) -> str:
    return wording.clean(copy.by, 40) + (" (here)" if copy.here else "")


def _side(intent: Intent) -> str:
    mark = " (shown)" if intent.shown else ""
    return f"{wording.clean(intent.by, 40)} {wording.clean(intent.text, 120)}{mark}"


# -- as HTML


def head(draft: SharedDraft, held: Sequence[Held]) -> str:
    """The name and the summary of a draft."""
    return wrap(f"<h3>{escape(draft.name)}</h3><div>{escape(summary(draft, held))}</div>")


def who(copies: Sequence[Copy], now: float) -> str:
    """The copies of a draft, and how far behind they are."""
    rows = [
        (
            f"<b>{escape(_who(copy))}</b>", escape(wording.clean(copy.last or "nothing yet", 80)), str(copy.edits),
            f'<span class="{"chg" if copy.behind else "ok"}">{escape(behind(copy, now))}</span>',
            escape(ago(copy.at, now)), f'<span class="dim">{escape(wording.clean(copy.id, 40))}</span>',
        )
        for copy in copies
    ]  # fmt: skip
    return wrap(lists.table(("copy of", "last change", "edits", "status", "last contact", "id"), rows))


def conflict(held: Held, intents: Sequence[Intent], now: float) -> str:
    """A conflict, with what each side wants."""
    chip = f'<span class="chip chg">{escape(KINDS.get(held.kind, held.kind))}</span>'
    sides = "".join(
        f"<dt>{escape(wording.clean(intent.by, 40))}</dt><dd>{escape(wording.clean(intent.text, 200))}"
        f"{' <b>(shown)</b>' if intent.shown else ''} "
        f'<span class="dim">{escape(ago(intent.at, now))}</span></dd>'
        for intent in intents
    )
    title = f'<div class="bar"><b>{escape(named(held.key))}</b>{chip}</div>'
    return wrap(f"{title}<p>{escape(wording.clean(str(held), 400))}</p><dl>{sides}</dl>")


def choices(dag: Dag, found: Sequence[Resolution]) -> str:
    """For each way to settle a conflict, the diff of the node that it would put into the draft."""
    parts = []
    for choice in found:
        differ = Differ(("shown", "chosen"), is_owners=lambda name, value: True)
        specs = {name: spec for name, spec in choice.values.items() if isinstance(spec, NodeSpec)}
        differ.graph(dag, Changeset(dag.digest, {name: NodeChange(None, spec) for name, spec in specs.items()}))
        if (diff := shown(differ.result())).lines:
            parts.append(f"<p>{escape(wording.clean(choice.label, 80))}:</p>{cards.source(diff.lines, diff.unseen)}")
    return wrap("".join(parts)) if parts else ""


def changes(found: Sequence[Any], now: float) -> str:
    """The latest changes, newest first."""
    rows = [
        (escape(ago(int(edit.at * 1000), now)), *(escape(wording.clean(words, 160)) for words in (edit.by, edit.text)))
        for edit in reversed(found[-MOST_CHANGES:])
    ]
    return wrap(lists.table(("when", "who", "what"), rows)) if rows else ""


def picture(dag: Dag) -> str:
    """The graph as a drawing; empty if it is too large."""
    if not 0 < len(dag) <= MOST_DRAWN:
        return ""
    return wrap(f'<div class="wide" tabindex="0" role="img" aria-label="the graph of the draft">{dag_svg(dag)}</div>')
