"""The one registry through which the workbench reaches the judge of files.

The judge is a distribution of its own, `hexdag-lab-judge`, so no module imports it. Its entry point lists its parts. A
caller loads a part by its name when it needs that part, and asks `has_judge` first if it can do without.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from importlib.util import find_spec
from typing import Any, cast

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.lazy_modules import load_module

_JUDGE = "hexdag_lab.judge"
_ENTRY_POINTS = "hexdag_lab.extensions"
_NOT_INSTALLED = (
    "this needs the judge of notebooks and scripts, which is not installed; "
    "in a clone of hexdag-lab, run: pip install ./extensions/judge (for a git URL, add #subdirectory=extensions/judge "
    "to it), and then restart your kernel"
)
#: The names of its agents, as in `--with tuner`. Without the judge, they must not be taken for programs or models.
JUDGE_AGENTS = ("features", "tuner", "prompts")


@cache
def has_judge() -> bool:
    """Return whether this installation has the judge, without loading it."""
    spec = find_spec(_JUDGE)
    # An uninstaller may leave empty folders, which Python takes for a package without a file.
    return spec is not None and spec.origin is not None


def require_judge() -> None:
    """Raise `HexdagError` if the judge is not installed."""
    if not has_judge():
        raise HexdagError(_NOT_INSTALLED)


def load_part(name: str) -> Any:
    """Import one of the judge's parts and return it. Raises `HexdagError` if the judge is not installed."""
    require_judge()
    module, _, attribute = _parts()[name].partition(":")
    return getattr(load_module(f"{_JUDGE}.{module}"), attribute)


@cache
def _parts() -> Mapping[str, str]:
    from importlib.metadata import entry_points  # slow to import, and each command imports this module

    for entry_point in entry_points(group=_ENTRY_POINTS, name="judge"):
        return cast(Mapping[str, str], getattr(load_module(entry_point.module), entry_point.attr))
    raise HexdagError(_NOT_INSTALLED)
