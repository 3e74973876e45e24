"""The widget that shows the items of a map."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

import param

from hexdag_lab.agents import Agent
from hexdag_lab.lab import Run
from hexdag_lab.views.model.messages import GoMessage
from hexdag_lab.views.session.item_parts import ItemsPart
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.user_session import UserSession
from hexdag_lab.views.session.workbench import SendToPage

from .base import RunComponent
from .deciding import WidgetVoter
from .showing import _name_or_reference


class Items(RunComponent):
    """The live table of a map's items, with search, sorting, filters and CSV. A row opens with its conversation.

    In a notebook it acts as the lab's owner. On a server without `by` or a login, it only shows.

    The column "actions" has the actions that were done, and "tools" has all other tools. Old results, which are shown
    until an item has a new one, are not exported. A `preview` option on the node that makes the list hides the items.
    Large maps have these limits:

    - If the values have over 200 MB, or this process cannot load them, the table has only their beginnings. It loads
      only pickles that are signed with the lab's key.
    - An opened item shows 200,000 characters and 500 fields. The search and the CSV file have all of it.
    - Above 2,000 items, changes are counted only on request, and missing values are not counted.
    - For a CSV file of over 50 MB, it names the command that writes the file.
    - A saved report has only the previews of the first 20 items.

    In a CSV file:

    - Secrets are masked, but plain words stay, as in `has_password="yes"` or `credentials="MD, PhD"`, except under a
      name such as `password` or `api_key`.
    - In a dry run, the column `actions` is named `planned_actions`, and the file also has `dry_run` and `refused`.

    Args:
        run: The run to show.
        node: A map or its name, or a reference such as `waves.param.selected`. By default, the run's first map.
        by: Who decides a waiting call or rewinds, as in `Approvals`.
        logins: The agent of each login, as in `Approvals`.
        **params: Panel's parameters.

    Example:
        >>> widgets.Items(run, "solve")
    """

    node = param.String(None, allow_None=True, doc="The name of the map; None for the first one.")

    _constants: ClassVar = {"kind": "Items"}
    _selection = ("node",)

    def __init__(
        self,
        run: Run,
        node: Any = None,
        *,
        by: Agent | str | None = None,
        logins: Mapping[str, str] | None = None,
        **params: Any,
    ) -> None:
        self._voter = WidgetVoter(by, logins)
        super().__init__(run, node=_name_or_reference(node), **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        identity = self._voter.identity(served=served, owner=self._lab.owner.id)
        return ItemsPart(UserSession(self._lab, identity), self._run(), send)

    def _asked(self) -> GoMessage:
        return {"t": "go", "node": self.node or ""}
