"""The workbench in a notebook cell: that of one run, or of the whole lab.

A thread of its own sends the updates, so the view stays live while other cells run.
"""

from __future__ import annotations

from typing import Any

import anywidget
import traitlets

from ...lab import Lab, Run
from ...lab.kernel import deaf_in_cells
from ..model.messages import ToPage, ToServer
from ..render.module import workbench_module
from ..session.updates import Gone
from ..session.user_session import Identity, UserSession
from ..session.workbench import Workbench
from .kernel import NEEDS_IPYKERNEL_7, heard_beside_cells


class WorkbenchWidget(anywidget.AnyWidget):
    """The pages of a lab, or with `only` one run of it."""

    _esm = workbench_module()
    cell = traitlets.Bool(True).tag(sync=True)

    def __init__(self, lab: Lab, identity: Identity | None, only: Run | None = None) -> None:
        super().__init__()
        warning = NEEDS_IPYKERNEL_7 if deaf_in_cells() else ""
        self.bench = Workbench(lab, identity, self._put, only=only, warning=warning)
        self.on_msg(self._heard)
        heard_beside_cells(self)

    def _heard(self, _: Any, message: ToServer, __: Any) -> None:
        self.bench.receive(message)

    def _put(self, message: ToPage) -> None:
        if self.comm is None:
            raise Gone
        self.send(message)

    def close(self) -> None:
        """Stop the updates, and remove the widget."""
        self.bench.stop()
        super().close()


class RunWidget(WorkbenchWidget):
    """A run: its graph, the selected node, the open proposals, and what its nodes print."""

    def __init__(self, run: Run, user: UserSession) -> None:
        super().__init__(user.lab, user.identity, only=run)
