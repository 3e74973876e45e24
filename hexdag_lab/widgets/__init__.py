"""Panel components that show a lab in your own app or in a cell.

Begin with `showing`, whose widgets only display. Those of `deciding` have buttons.

Example:
    >>> waves = widgets.Waves(run)
    >>> pn.Column(waves, widgets.NodeResult(run, waves.param.selected), widgets.Approvals(lab, by="dana")).servable()
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from hexdag_lab.support.judge_registry import has_judge, load_part
from hexdag_lab.views.component import Component

from .board import StudyBoard
from .conversation import Conversation
from .deciding import Approvals, RunPanel
from .health import Health
from .items import Items
from .showing import Calls, Findings, NodeResult, VersionDiff, Waves

__all__ = [
    "Approvals",
    "Calls",
    "CellWaves",
    "Conversation",
    "Findings",
    "Health",
    "History",
    "Items",
    "NodeResult",
    "RunPanel",
    "StudyBoard",
    "VersionDiff",
    "Waves",
]

# These two show a file, so they belong to the judge, which loads when one of them is first used.
if TYPE_CHECKING:
    CellWaves: Callable[..., Component]
    History: Callable[..., Component]
else:
    _JUDGE_NAMES = ("CellWaves", "History")
    if not has_judge():  # `import *` and `help` load every name that is listed
        __all__ = [name for name in __all__ if name not in _JUDGE_NAMES]

    def __getattr__(name: str) -> type[Component]:
        if name not in _JUDGE_NAMES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return load_part(name)

    def __dir__() -> list[str]:
        return sorted({*globals(), *__all__})
