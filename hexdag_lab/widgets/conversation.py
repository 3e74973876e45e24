"""The widget that shows one conversation."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, ClassVar

import param

from hexdag_lab.agents import Agent
from hexdag_lab.lab import Run
from hexdag_lab.serialization.item_keys import key_text
from hexdag_lab.views.model.messages import GoMessage
from hexdag_lab.views.session.proposal_card import ConversationPart
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.user_session import UserSession
from hexdag_lab.views.session.workbench import SendToPage

from .base import RunComponent
from .deciding import WidgetVoter
from .showing import _name_or_reference


class Conversation(RunComponent):
    """The live conversation of a node or an item, with the buttons that decide a waiting call, or rewind.

    In a notebook it acts as the lab's owner. On a server without `by` or a login, it only shows.

    Args:
        run: The run to show.
        node: The node or its name, or a reference such as `waves.param.selected`.
        item: In a map, the item's position or its key in a dict, or a reference.
        by: Who acts, as in `Approvals`.
        logins: The agent of each login, as in `Approvals`.
        **params: Panel's parameters.

    Example:
        >>> widgets.Conversation(run, "solve", item=3)
    """

    node = param.String(None, allow_None=True, doc="The name of the node that is shown, or None.")
    item = param.Parameter(None, doc="The position or key of the item that is shown; None outside a map.")

    _constants: ClassVar = {"kind": "Conversation"}
    _rename: ClassVar = {"item": None}  # a key may be a value that Bokeh cannot send
    _selection = ("node", "item")

    def __init__(
        self,
        run: Run,
        node: Any = None,
        item: Any = None,
        *,
        by: Agent | str | None = None,
        logins: Mapping[str, str] | None = None,
        **params: Any,
    ) -> None:
        self._voter = WidgetVoter(by, logins)
        super().__init__(run, node=_name_or_reference(node), item=item, **params)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        identity = self._voter.identity(served=served, owner=self._lab.owner.id)
        return ConversationPart(UserSession(self._lab, identity), self._run(), send, warning="")

    def _asked(self) -> GoMessage:
        item = None if self.item is None else key_text(self.item)
        return {"t": "go", "conversation": {"node": self.node or "", "item": item}}
