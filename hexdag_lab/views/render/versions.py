"""Two versions of a run's graph in one picture."""

from __future__ import annotations

from hexdag_lab.core.machine.explain.pass_cost import versions_cost
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.views.model import outcomes
from hexdag_lab.views.model.boxes.pictures import versions_picture
from hexdag_lab.views.model.page_data import VersionPair, VersionSide


def version_pair(state: RunState, old: int, new: int) -> VersionPair:
    """Return who made two versions, and what differs between them."""
    sides = []
    for number in (old, new):
        row = outcomes.version_row(state, state.versions[number - 1])
        about = " · ".join(filter(None, (row.by, row.change, row.reason, row.votes)))
        sides.append(VersionSide(number=row.number, about=about))
    return {
        "sides": sides,
        "picture": versions_picture(state, old, new),
        "cost": str(versions_cost(state, old, new) or ""),
    }
