"""The workbench as a Panel component, for served pages.

Cells use `views.notebook.widget`, because in notebooks Panel loads styles from another host.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable
from concurrent.futures import wait
from typing import Any

import panel as pn
import param
from panel.custom import AnyWidgetComponent
from panel.io.state import set_curdoc

from ..model.messages import ToPage
from ..session.updates import Gone

PATIENCE = 5.0  #: seconds between two checks whether the page of an unsent message is still open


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

    def put(self, page: Page, message: ToPage) -> None:
        """Send a message from another thread, and return when it is on its way. Raises `Gone` if the page is closed."""
        packed = _packed(message)

        def work() -> None:
            with pn.io.unlocked():
                self.send(packed)

        page.do(work)


class Page:
    """The document of an open page, for other threads. Make it on the server's event loop."""

    def __init__(self, document: Any) -> None:
        self._document, self._loop = document, asyncio.get_running_loop()

    def do(self, work: Callable[[], None]) -> None:
        """Do something with the document on its event loop, and return when it is done. Raises `Gone` if the page is
        closed.

        `add_next_tick_callback` would lose `work` now and then, when the loop is just sending other changes."""
        context = self._document.session_context
        if context is None or context.destroyed:  # its session ends a little later
            raise Gone

        async def with_document(document: Any) -> None:
            with set_curdoc(document):
                work()

        locked = context.with_locked_document(with_document)
        try:
            done = asyncio.run_coroutine_threadsafe(locked, self._loop)
        except RuntimeError as error:  # the server has ended
            locked.close()
            raise Gone from error
        while not wait([done], PATIENCE).done and not context.destroyed:
            pass  # the loop may be busy, or the machine asleep
        if context.destroyed:
            raise Gone
        done.result()


def _packed(message: ToPage) -> dict[str, Any]:
    """The message as JSON text. Bokeh would encode every list element separately, which is slow for a large graph."""
    try:
        return {"json": json.dumps(message, allow_nan=False, separators=(",", ":"))}
    except ValueError:  # NaN and infinity do not exist in JSON; Bokeh can send them
        return dict(message)
