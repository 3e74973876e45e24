"""Keeps the functions of a Panel app usable after the session that defined them has ended.

`panel serve` runs the app's file once for each visitor, and empties that copy's globals when the visitor has left. A
lab that is shared with `pn.state.as_cached` still calls the agents and policies of that copy.
"""

from __future__ import annotations

import sys


def keep_app_globals() -> None:
    """Let the globals of the current Panel session live for as long as something refers to them."""
    state = getattr(sys.modules.get("panel"), "state", None)
    document = None if state is None else state.curdoc
    if document is None or document.session_context is None:
        return
    modules = getattr(document.modules, "_modules", [])  # Bokeh has no public way to give a module back
    names = [module.__name__ for module in modules]
    if not names:
        return
    modules.clear()

    def forget(_context: object) -> None:
        for name in names:
            sys.modules.pop(name, None)

    document.on_session_destroyed(forget)
