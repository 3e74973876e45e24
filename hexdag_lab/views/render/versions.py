"""The versions of a run's graph as HTML: a table, and two versions side by side."""

from __future__ import annotations

from collections.abc import Mapping
from html import escape

from ...core.dag.diff import diff
from ...core.machine.state import RunState
from ...runtime.publish.receipts import Score
from ..model import outcomes
from . import cards, html, lists, pictures


def versions(state: RunState, scores: Mapping[int, Score] | None = None) -> str:
    """All versions with their `scores`, then the proposals that were not applied."""
    heads, rows = outcomes.history_table(state, scores or {})
    return html.wrap(lists.table(heads, [[escape(text) for text in row] for row in rows]))


def side_by_side(state: RunState, old: int, new: int) -> str:
    """Pictures of two versions, in which common nodes have the same place, and their diff line by line."""
    by_number = {row.number: row for row in outcomes.versions(state)}
    found = diff(state.versions[old - 1].dag, state.versions[new - 1].dag)
    sides = []
    for number, picture in zip((old, new), pictures.side_by_side(found), strict=True):
        row = by_number[number]
        votes = f" · {escape(row.votes)}" if row.votes else ""
        about = f'<span class="dim">{escape(row.by)} · {escape(row.change)} · {escape(row.reason)}{votes}</span>'
        drawn = picture or '<p class="dim">Too large to draw; see the diff below.</p>'
        sides.append(f'<div><h3>v{number}</h3>{about}<div class="pic" tabindex="0">{drawn}</div></div>')
    lines = "".join(map(cards.changed, str(found).splitlines()))
    return html.wrap(f'<div class="sides">{"".join(sides)}</div><pre class="log" tabindex="0">{lines}</pre>')
