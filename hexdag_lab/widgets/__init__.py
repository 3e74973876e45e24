"""Panel components that show a lab in your own app or in a cell.

Begin with `showing`, whose widgets only display. Those of `deciding` have buttons.

Example:
    >>> waves = widgets.Waves(run)
    >>> pn.Column(waves, widgets.NodeResult(run, waves.param.selected), widgets.Approvals(lab, by="dana")).servable()
"""

from .board import StudyBoard
from .conversation import Conversation
from .deciding import Approvals, RunPanel
from .files import CellWaves, History
from .health import Health
from .items import Items
from .showing import Calls, NodeResult, VersionDiff, Waves

__all__ = [
    "Approvals",
    "Calls",
    "CellWaves",
    "Conversation",
    "Health",
    "History",
    "Items",
    "NodeResult",
    "RunPanel",
    "StudyBoard",
    "VersionDiff",
    "Waves",
]
