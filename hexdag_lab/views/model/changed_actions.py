"""Changed actions as screens list them: each with its arguments, and with both whole texts of those that differ."""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.runs.action_diff import ActionChange
from hexdag_lab.runtime.publish.action_changes import ActionChanges, ComparedItem
from hexdag_lab.serialization.item_keys import key_text

from .item_data import ChangedAction, ChangedActions
from .item_fields import cell_text, changed_fields, opened_fields

MAX_LISTED = 100  #: changes of a node


def changed_actions(changes: ActionChanges, most: int = MAX_LISTED) -> ChangedActions:
    rows = changes.rows
    return {
        "node": changes.node,
        "since": changes.before.name,
        "headline": changes.headline,
        "details": changes.details,
        "gaps": changes.gaps,
        "rows": [changed_action(key, change) for key, change in rows[:most]],
        "more": max(0, len(rows) - most),
    }


def changed_action(key: Any, change: ActionChange) -> ChangedAction:
    old, new = change.before, change.after
    differing = changed_fields(old, new) if old and new and old != new else {}
    return {
        "key": "" if key is None else cell_text(key_text(key)),
        "tool": safe_line(change.tool),
        "change": change.change,
        "fields": opened_fields(new or old, differing) if new or old else [],
    }


def change_text(item: ComparedItem) -> str:
    """Return an item's cell in a table: "refund dropped"."""
    if item.why_not_compared:
        return "not compared"
    if item.differs_only_in_text:
        return "only text"
    return ", ".join(dict.fromkeys(f"{tool} {change}" for tool, change, _, _ in item.changes if change != "text"))
