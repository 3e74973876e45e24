"""Chooses the component that `pn.panel` returns for a value."""

from __future__ import annotations

from ..lab import Run, Study
from ..views.component import Component
from .board import StudyPanel
from .deciding import RunPanel


def panel_of(value: Run | Study) -> Component:
    """Return the component of a run or a study."""
    return StudyPanel(value) if isinstance(value, Study) else RunPanel(value)
