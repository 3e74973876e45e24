"""Chooses the component that `pn.panel` returns for a value."""

from __future__ import annotations

from ..lab import Run
from ..views.component import Component
from .deciding import RunPanel


def panel_of(value: Run) -> Component:
    """Return the component of a run."""
    return RunPanel(value)
