"""Makes moved modules importable under their released names.

Users' programs import these names, and pickles in stores contain them.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

_HOME = __name__.partition(".")[0] + "."

MOVED = {
    "agents.llm": "llm",
    "agents.mcp": "mcp",
    "agents.mind": "agents.model_config",
    "agents.toolbox": "agent_tools.toolbox",
    "core.votes.delegate": "core.votes.policies.delegate",
    "core.votes.logodds": "core.votes.policies.log_odds",
    "core.votes.own": "core.votes.policies.custom",
    "core.votes.people": "core.votes.policies.people",
    "core.votes.presets": "core.votes.policies.presets",
    "core.votes.weighing": "core.votes.policies.weights",
    "lab.draft": "lab.drafts.draft",
    "lab.imports": "lab.tools.imports",
    "lab.magics": "views.notebook.magics",
    "lab.notebook.magics": "views.notebook.magics",
    "lab.rows": "lab.run_index",
    "runtime.view": "runtime.publish.run_view",
    "runtime.webhook": "runtime.agents.webhook",
    "views.access": "views.web.access",
    "views.dashboard": "views.web.dashboard",
    "views.report": "views.render.report",
    "views.session.actions": "views.session.user_session",
    "views.svg": "views.render.svg",
    "worker.given": "worker.agent_node",
}
_RELEASED = {_HOME + new: _HOME + old for old, new in MOVED.items()}


def released_name(module: str) -> str:
    """The name that a module was released under. Digests of users' code contain it, so they outlast a move."""
    return _RELEASED.get(module, module)


class _Finder:
    """Comes last in `sys.meta_path`, so imports of existing modules are not slowed down."""

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        loader: Any = self
        return ModuleSpec(fullname, loader) if fullname.removeprefix(_HOME) in MOVED else None

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = import_module(_HOME + MOVED[spec.name.removeprefix(_HOME)])
        spec.loader_state = module.__spec__  # the import system replaces it; `exec_module` puts it back
        return module

    def exec_module(self, module: ModuleType) -> None:
        spec = module.__spec__
        module.__spec__ = spec.loader_state if spec else None


sys.meta_path.append(_Finder())
