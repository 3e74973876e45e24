"""Lets a kernel handle clicks on widgets while a cell runs."""

from __future__ import annotations

from typing import Any

NEEDS_IPYKERNEL_7 = (
    "ipykernel 6 handles buttons only while no cell runs. Upgrade to ipykernel 7 to use them at any time."
)


def heard_beside_cells(widget: Any) -> None:
    """Handle clicks on a widget and its children on the subshell that the page has chosen.

    ipykernel 7.4 instead uses the shell that last updated the widget. That may be the main shell, which can be busy
    with a cell. The method replaced here is private, so it may be missing; other versions need no change."""
    if hasattr(widget.comm, "_reply_subshell_for"):
        widget.comm._reply_subshell_for = _as_sent
    for child in getattr(widget, "children", ()):
        heard_beside_cells(child)


def _as_sent(data: Any, subshell: str | None) -> str | None:
    return subshell
