"""What the widgets of a run have in common."""

from __future__ import annotations

from typing import Any

from hexdag_lab.lab import Run
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.lab.run import reopener
from hexdag_lab.views.component import Component


class RunComponent(Component):
    """A widget of one run. It keeps the run in memory only while somebody looks at it."""

    __abstract = True

    def __init__(self, run: Run, **params: Any) -> None:
        check_type(self, run, Run, "lab.start(dag) or lab.open_run(id)")
        self._lab, self._run = lab_of(run), reopener(run)
        super().__init__(**params)


def check_type(widget: Component, given: object, wanted: type, source: str) -> None:
    """Raise `TypeError` unless a widget's first argument is of the type that it shows."""
    if not isinstance(given, wanted):
        name = type(widget).__name__
        raise TypeError(f"{name} shows a {wanted.__name__}, not {type(given).__name__}; get one with {source}")
