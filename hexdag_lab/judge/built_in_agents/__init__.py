"""Our own agents, a folder for each. `listing` has the list of them."""

from __future__ import annotations

from typing import Any

_LISTED_NAMES = ("BUILT_IN_AGENTS", "built_in_agent", "built_in_names", "default_agents", "default_titles")


def __getattr__(name: str) -> Any:
    # Loaded late: the sandbox imports parts of the agents, and the list would bring the whole lab along.
    if name not in _LISTED_NAMES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from . import listing

    return getattr(listing, name)
