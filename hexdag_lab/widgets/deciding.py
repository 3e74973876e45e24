"""The widgets with buttons, which act in the name of a login or of `by`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

import param

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.lab import Lab, Run
from hexdag_lab.views.component import Component
from hexdag_lab.views.model.messages import GoMessage
from hexdag_lab.views.render.svg import run_svg
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.user_session import Identity
from hexdag_lab.views.session.workbench import DECIDING, PageAddress, SendToPage, Workbench
from hexdag_lab.views.web.sign_in import has_logins, logged_in

from .base import RunComponent, check_type


class WidgetVoter:
    """Decides in whose name a widget acts. `by` and `logins` are no parameters, because a browser can set those."""

    def __init__(self, by: Agent | str | None, logins: Mapping[str, str] | None) -> None:
        if by is not None and not (by and isinstance(by, Agent | str)):
            raise TypeError(f"by must be an agent or its name, not {by!r}")
        self._by, self._logins = None if by is None else name_of(by), logins

    def identity(self, *, served: bool, owner: str | None = None) -> Identity | None:
        """Return the viewer's identity; None if they may only look. `owner` is the default in a notebook."""
        if not served:
            agent = self._by or owner
            return None if agent is None else Identity(agent, "notebook")
        if has_logins():
            return logged_in(self._logins)
        return None if self._by is None else Identity(self._by, "app")


class Approvals(Component):
    """The open proposals and questions of a lab, with the buttons that decide them.

    Without `by` or a login, it only shows them.

    On a card of tool calls, the box for all rows leaves out those on which you have voted. To turn your no into a yes,
    approve that call alone. Invisible characters in arguments are written out.

    Args:
        lab: The lab to show.
        by: The voter. Everybody who can open the page votes in this name. It is ignored on a server with logins.
        logins: The agent of each login. By default, a login with a password is the agent of that name, and one by OAuth
            can only look.
        **params: Panel's parameters.
    """

    _constants: ClassVar = {"kind": "Approvals"}

    def __init__(
        self, lab: Lab, *, by: Agent | str | None = None, logins: Mapping[str, str] | None = None, **params: Any
    ) -> None:
        check_type(self, lab, Lab, "hx.Lab()")
        self._lab, self._voter = lab, WidgetVoter(by, logins)
        super().__init__(**params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        identity = self._voter.identity(served=served)
        return Workbench(self._lab, identity, send, PageAddress(page="Decide"), scope=DECIDING)


class RunPanel(RunComponent):
    """A whole run, as a cell shows it. `pn.panel(run)` returns one.

    In a notebook it acts as the lab's owner. On a server without `by` or a login, it only shows.

    Args:
        run: The run to show.
        by: Who acts, as in `Approvals`.
        logins: The agent of each login, as in `Approvals`.
        **params: `selected`, and Panel's parameters.
    """

    selected = param.String(None, allow_None=True, doc="The name of the selected node, or None.")

    _constants: ClassVar = {"kind": "Run"}
    _selection = ("selected",)

    def __init__(
        self, run: Run, *, by: Agent | str | None = None, logins: Mapping[str, str] | None = None, **params: Any
    ) -> None:
        self._voter = WidgetVoter(by, logins)
        super().__init__(run, **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        identity = self._voter.identity(served=served, owner=self._lab.owner.id)
        return Workbench(self._lab, identity, send, only=self._run())

    def _saved(self) -> str:
        return run_svg(self._run().feed.state) + super()._saved()

    def _asked(self) -> GoMessage:
        return {"t": "go", "node": self.selected or ""}

    def _chosen(self, message: GoMessage) -> dict[str, Any]:
        return {"selected": message["node"] or None} if "node" in message else {}
