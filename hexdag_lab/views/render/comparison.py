"""Changed actions and whole comparisons as tables that need no script, so that a saved notebook keeps them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from html import escape

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.base.word_diff import inline_changes
from hexdag_lab.core.base.wording import counted
from hexdag_lab.runtime.publish.results_shown import Change, Comparison, change_text
from hexdag_lab.views.model.changed_actions import changed_actions
from hexdag_lab.views.model.changed_items import ChangedItemLists
from hexdag_lab.views.model.item_data import ChangedAction, ChangedActions, ChangedItems, ItemField

from .pictures import NO_MATH

MAX_UNFOLDED = 6  #: changed actions of a node, so that its table of items stays in sight
#: The tints are transparent, and so suit both themes.
_STYLE = """<style>
div.hexdag-changes{font-size:var(--jp-ui-font-size1,13px);line-height:1.45}
div.hexdag-changes>div{margin-top:6px}
div.hexdag-changes table{margin:4px 0;table-layout:auto;font-size:inherit}
div.hexdag-changes table :is(td,th){text-align:left!important;vertical-align:top;padding:3px 10px;max-width:none}
div.hexdag-changes table td:last-child{white-space:pre-wrap;overflow-wrap:anywhere}
div.hexdag-changes small{font-size:inherit;opacity:.75}
div.hexdag-changes summary{cursor:pointer}
div.hexdag-changes del{background:#e5483a38}
div.hexdag-changes ins{background:#1a9c5b40;text-decoration:none}
div.hexdag-changes del+ins{margin-left:.25em}
</style>"""
_TINTS = {"added": "#1a9c5b40", "dropped": "#e5483a38", "changed": "#e69f0040", "text": "none"}


def actions_html(nodes: Iterable[ChangedActions]) -> str:
    return _frame_sections(map(_actions, nodes))


def comparison_html(found: Comparison) -> str:
    return _frame_sections(_sections(found))


def _frame_sections(sections: Iterable[str]) -> str:
    body = "".join(f"<div>{section}</div>" for section in sections if section)
    return f'{_STYLE}<div class="hexdag-changes {NO_MATH}">{body}</div>'


def _sections(found: Comparison) -> Iterator[str]:
    sides = " → ".join(found.names)
    yield f"<b>{_text(found.title.replace('->', '→'))}</b>"
    for changes in found.action_changes.values():
        yield _actions(changed_actions(changes))
    if found.shown_evidence is not None:
        yield _code_block("\n".join(found.shown_evidence.lines(with_texts=True)))
    for head, values in (("metric", found.metrics), ("parameter", found.settings)):
        rows = ([_text(entry.node), _text(entry.name), _value(entry)] for entry in values)
        yield _table(["node", head, sides], rows)
    maps = ChangedItemLists().of(found.item_changes)
    for items in maps:
        yield _items(items, sides, is_open=not found.action_changes)
    told = {change.node for change in found.metrics}
    told.update(items["node"] for items in maps if any(row["fields"] for row in items["rows"]))
    previews = ((node, *pair) for node, pair in found.previews.items() if node not in told)
    yield _table(["result of", sides], ([_text(node), _words(old.text, new.text)] for node, old, new in previews))
    yield _code_block(str(found.graph))


def _value(change: Change) -> str:
    if isinstance(change.before, str) and isinstance(change.after, str):
        return _words(change.before, change.after)
    return _text(change_text(change))


def _actions(actions: ChangedActions) -> str:
    facts = " · ".join([f"compared with {actions['since']}", *actions["details"]])
    parts = [f"<b>{_text(actions['node'])}: {_text(actions['headline'])}</b> <small>· {_text(facts)}</small>"]
    parts += [f"<div>⚠ {_text(gap)}</div>" for gap in actions["gaps"]]
    texts = [row for row in actions["rows"] if row["change"] == "text"]
    others = [row for row in actions["rows"] if row["change"] != "text"]
    parts.append(_action_table(others[:MAX_UNFOLDED]))
    for noun, rows in (("more change", others[MAX_UNFOLDED:]), ("text change", texts)):
        if rows:
            parts.append(_fold(counted(len(rows), noun), _action_table(rows)))
    if actions["more"]:
        parts.append(f"<small>{actions['more']:,} more are in run.compare(…).changed_actions()</small>")
    return "".join(parts)


def _action_table(rows: Sequence[ChangedAction]) -> str:
    first = 0 if any(row["key"] for row in rows) else 1  # a plain node has no items
    cells = []
    for row in rows:
        change = f'<span style="background:{_TINTS[row["change"]]};padding:0 4px">{row["change"]}</span>'
        cells.append([_text(row["key"]), _text(row["tool"]), change, _fields(row["fields"])][first:])
    return _table(["item", "tool", "change", "arguments"][first:], cells)


def _items(items: ChangedItems, sides: str, *, is_open: bool) -> str:
    title = f"Results of {items['node']}: {items['summary']}"
    if not items["rows"]:
        return _text(title)
    table = _table(["item", sides], ([_text(row["key"]), _fields(row["fields"])] for row in items["rows"]))
    if items["more"]:
        table += f"<small>{items['more']:,} more are in .changed_items({_text(repr(items['node']))})</small>"
    return _fold(title, table, is_open=is_open)


def _fields(fields: Iterable[ItemField]) -> str:
    shown = []
    for field in fields:
        name = f"<small>{_text(field['name'])}:</small> " if field["name"] else ""
        value = _text(field["text"]) if field["before"] is None else _words(field["before"], field["text"])
        shown.append(name + value)
    return "&emsp;".join(shown)


def _words(old: str, new: str) -> str:
    parts = []
    for kept, removed, added in inline_changes(old, new):
        parts.append(_text(kept))
        parts += [f"<{tag}>{_text(text)}</{tag}>" for tag, text in (("del", removed), ("ins", added)) if text]
    return "".join(parts)


def _table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """Return an HTML table, or "" without rows. The cells are HTML already."""
    body = "".join(f"<tr><td>{'</td><td>'.join(row)}</td></tr>" for row in rows)
    head = "".join(f"<th>{_text(name)}</th>" for name in heads)
    return body and f"<table><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>"


def _fold(title: str, html: str, *, is_open: bool = False) -> str:
    box = f'<div tabindex="0" style="max-height:400px;overflow:auto">{html}</div>'
    return f"<details{' open' if is_open else ''}><summary>{_text(title)}</summary>{box}</details>"


def _code_block(text: str) -> str:
    return text and f'<pre style="margin:0;white-space:pre-wrap">{_text(text)}</pre>'


def _text(text: str) -> str:
    return escape(safe(text))
