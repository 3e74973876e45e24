"""The connection of a served page that is all workbench, and has drawn it before Panel has loaded."""

from __future__ import annotations

from typing import Any

import panel as pn
import param
from bokeh.document import Document
from panel.custom import AnyWidgetComponent

from ..component import on_loop, packed
from ..model.messages import ToPage


class WorkbenchPane(AnyWidgetComponent):
    """The browser's side of a `Workbench`, whose messages `receive` gets."""

    #: the page has drawn the workbench already, see static/workbench/first.js
    _esm = "export default { render({ model }) { connectWorkbench(model); } };"

    cell = param.Boolean(default=False)
    said = param.Dict(default={}, doc="the latest messages from the browser")

    def __init__(self, **params: Any) -> None:
        super().__init__(**params)
        self.receive: Any = None
        self._received = 0  # the number of the last message
        self.param.watch(self._heard, "said")

    def _heard(self, event: Any) -> None:
        for message in event.new["latest"]:
            if message["number"] > self._received:
                self._received = message["number"]
                self.receive({key: value for key, value in message.items() if key != "number"})

    def put(self, document: Document, message: ToPage) -> None:
        """Send a message from another thread, and return when it is on its way. Raises `Gone` if the page is closed."""
        data = packed(message)

        def work() -> None:
            with pn.io.unlocked():
                self.send(data)

        on_loop(document, work)
