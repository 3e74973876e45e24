"""The one registry through which the rest of the package reaches the judge of files.

The judge is optional: its folder may be deleted, and graphs and queues never load it. So no module imports it. A caller
loads a part by its name when it needs that part, and asks `has_judge` first if it can do without.
"""

from __future__ import annotations

from functools import cache
from importlib.util import find_spec
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.lazy_modules import load_module

_JUDGE = "hexdag_lab.judge"
#: Each part as "module:name", below `judge`.
PARTS = {
    # commands
    "check": "cli.check_file:check_file",
    "history": "cli.file_history:run_command",
    "improve": "cli.improve_file:improve_file",
    "demo notebook": "cli.demo_story:run_demo",
    "warm_parent": "plain_files.running.confinement.warm_parent:warm_parent",
    "file_histories": "file_changes.histories:file_histories",
    # screens, pages and widgets
    "render": "views.screens:render",
    "study_widget": "views.screens:study_widget",
    "FilePages": "views.session.file_pages:FilePages",
    "CellWaves": "widgets:CellWaves",
    "History": "widgets:History",
    # for the lab and its magics
    "built_in_agents": "built_in_agents.listing:BUILT_IN_AGENTS",
    "built_in_agent": "built_in_agents.listing:built_in_agent",
    "built_in_names": "built_in_agents.listing:built_in_names",
    "file_support": "file_changes.support:SUPPORT",
    "record_calls_of": "plain_files.prompts.kernel_calls:record_calls_of",
}


@cache
def has_judge() -> bool:
    """Return whether this installation has the judge, without loading it."""
    spec = find_spec(_JUDGE)
    # An uninstaller may leave empty folders, which Python takes for a package without a file.
    return spec is not None and spec.origin is not None


def require_judge() -> None:
    """Raise `HexdagError` if the judge is not installed."""
    if not has_judge():
        raise HexdagError(
            "this needs the judge of notebooks and scripts, but the folder hexdag_lab/judge is missing; "
            "install hexdag-lab again"
        )


def load_part(name: str) -> Any:
    """Import one of the `PARTS` and return it. Raises `HexdagError` if the judge is not installed."""
    require_judge()
    module, _, attribute = PARTS[name].partition(":")
    return getattr(load_module(f"{_JUDGE}.{module}"), attribute)
