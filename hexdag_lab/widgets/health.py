"""The widget that shows the health of a queue."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

from hexdag_lab.agents import Agent
from hexdag_lab.lab import Queue
from hexdag_lab.views.session.item_parts import HealthPart
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.user_session import UserSession
from hexdag_lab.views.session.workbench import SendToPage

from .base import RunComponent, check_type
from .deciding import WidgetVoter


class Health(RunComponent):
    """How a queue's cases have gone: charts by day, and each version with its outcome. A figure opens its cases.

    In a notebook it acts as the lab's owner. On a server without `by` or a login, it only shows.

    Args:
        queue: The queue to show.
        by: Who proposes a revert, or rates and retries a case, as in `Approvals`.
        logins: The agent of each login, as in `Approvals`.
        **params: Panel's parameters.

    Example:
        >>> widgets.Health(desk)
    """

    _constants: ClassVar = {"kind": "Health"}

    def __init__(
        self, queue: Queue, *, by: Agent | str | None = None, logins: Mapping[str, str] | None = None, **params: Any
    ) -> None:
        check_type(self, queue, Queue, "lab.queue(name)")
        self._voter = WidgetVoter(by, logins)
        super().__init__(queue, **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        identity = self._voter.identity(served=served, owner=self._lab.owner.id)
        return HealthPart(UserSession(self._lab, identity), self._run(), send, warning="")
