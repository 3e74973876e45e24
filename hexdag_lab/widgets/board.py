"""The board of a study as a widget, and the choice of the component that `pn.panel` returns for a value."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

import param

from hexdag_lab.agents import Agent
from hexdag_lab.lab import Run, Study
from hexdag_lab.lab.lab import lab_of
from hexdag_lab.views.component import Component
from hexdag_lab.views.model.messages import GoMessage
from hexdag_lab.views.session.board import BoardSession
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.user_session import UserSession, study_named
from hexdag_lab.views.session.workbench import SendToPage

from .base import check_type
from .deciding import RunPanel, WidgetVoter


class StudyBoard(Component):
    """A live study: its limits, the best so far, its experiments, and the selected one with its diff and output.

    Without `by` or a login, nobody can stop the study or propose an experiment from it.

    Args:
        study: The study to show.
        by: Who acts, as in `Approvals`.
        logins: The agent of each login, as in `Approvals`.
        **params: `selected`, and Panel's parameters.
    """

    selected = param.String(None, allow_None=True, doc='The selected experiment, as "e3". It starts with the best.')

    _constants: ClassVar = {"kind": "StudyBoard"}
    _selection = ("selected",)
    _owner_acts_in_cells: ClassVar = False

    def __init__(
        self, study: Study, *, by: Agent | str | None = None, logins: Mapping[str, str] | None = None, **params: Any
    ) -> None:
        check_type(self, study, Study, "run.improve(…) or run.studies")
        self._lab, self._study = lab_of(study), study.id  # a handle would keep the study in memory
        self._voter = WidgetVoter(by, logins)
        self._followed: str | None = None  # the best experiment, while it is selected only for being the best
        super().__init__(**params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        owner = self._lab.owner.id if self._owner_acts_in_cells else None
        user = UserSession(self._lab, self._voter.identity(served=served, owner=owner))
        return BoardSession(user, study_named(self._lab, self._study), send)

    def _asked(self) -> GoMessage:
        if self.selected != self._followed:
            self._followed = None
        return {"t": "go", "experiment": "" if self._followed else self.selected or ""}

    def _chosen(self, message: GoMessage) -> dict[str, Any]:
        if "experiment" in message:
            self._followed = None
            return {"selected": message["experiment"] or None}
        if "best" in message and self.selected == self._followed:
            self._followed = str(message["best"])
            return {"selected": self._followed}
        return {}


class StudyPanel(StudyBoard):
    """The board that `pn.panel(study)` returns. In a notebook it acts as the lab's owner."""

    _owner_acts_in_cells: ClassVar = True


# -- Chooses the component that `pn.panel` returns for a value.


def panel_of(value: Run | Study) -> Component:
    """Return the component of a run or a study."""
    return StudyPanel(value) if isinstance(value, Study) else RunPanel(value)
