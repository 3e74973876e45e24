"""The built-in agents, which propose edits in a study: the tuner, the feature finder, the prompt writer.

Each has a folder, in which `agent.py` is the place to begin. `listing.py` has the list of them, which the defaults, the
command and the screens all read.
"""

from __future__ import annotations

from typing import Any

from hexdag_lab.core.base.lazy_modules import load_module

_LISTED_NAMES = ("BUILT_IN_AGENTS", "built_in_agent", "built_in_names", "default_agents", "default_titles")


def __getattr__(name: str) -> Any:
    # Loaded late: the sandbox imports parts of the agents, and the list would bring the whole lab along.
    if name not in _LISTED_NAMES:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(load_module(".listing", __name__), name)
