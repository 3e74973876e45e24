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
    "core.dag.code.annotations": "core.dag.code.signature.annotations",
    "core.dag.code.callback": "core.dag.code.signature.callback",
    "core.dag.code.class_values": "core.dag.code.identity.class_values",
    "core.dag.code.content_digest": "core.dag.code.identity.content_digest",
    "core.dag.code.defaults": "core.dag.code.identity.function_code",
    "core.dag.code.full_digest": "core.dag.code.identity.full_digest",
    "core.dag.code.function_code": "core.dag.code.identity.function_code",
    "core.dag.code.models": "core.dag.code.signature.models",
    "core.dag.code.module_text": "core.dag.code.identity.imported_modules",
    "core.dag.code.params": "core.dag.code.signature.params",
    "core.dag.code.reached_names": "core.dag.code.identity.reached_names",
    "core.dag.code.reading": "core.dag.code.identity.reading",
    "core.dag.code.source_text": "core.dag.code.identity.definition_source",
    "core.dag.code_text": "core.dag.code.source.text_nodes",
    "core.dag.source": "core.dag.code",
    "core.dag.source.capture": "core.dag.code.source.capture",
    "core.dag.source.definitions": "core.dag.code.source.definitions",
    "core.dag.source.literals": "core.dag.code.source.literals",
    "core.dag.source.module": "core.dag.code.display.export",
    "core.dag.source.names": "core.dag.code.proposed_text.names",
    "core.dag.source.node_call": "core.dag.code.source.literals",
    "core.dag.source.pieces": "core.dag.code.source.pieces",
    "core.dag.source.proposed": "core.dag.code.proposed_text.parsing",
    "core.dag.source.same_source": "core.dag.code.source.pieces",
    "core.dag.source.text_diff": "core.dag.code.display.text_diff",
    "core.dag.source.written": "core.dag.code.source.capture",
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
    "worker.module_files": "pickling.module_files",
    "worker.results.blobs": "blobs",
    "worker.results.pickling": "pickling.pickler",
    "worker.score": "worker.scores.score",
    "worker.sent_modules": "pickling.sent_modules",
    "worker.ship": "pickling.ship",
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
