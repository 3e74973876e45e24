"""The base of all Panel components: it connects each rendering of a component to an `OpenScreen` of its own.

This module must stay next to static/, because Panel serves only bundles below a component's own folder.
"""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import Callable
from concurrent.futures import wait
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar

import panel as pn
from bokeh.document import Document
from bokeh.events import Event
from panel.auth import LogoutHandler
from panel.custom import JSComponent
from panel.io.notebook import push
from panel.io.state import set_curdoc
from panel.models.esm import DataEvent, ESMEvent
from tornado.web import RequestHandler

from .model.messages import GoMessage, ToPage, ToServer
from .render.module import STATIC
from .session.sign_out import SignedInScreen, Visit, sign_out
from .session.updates import OpenScreen, PageClosed
from .session.workbench import SendToPage

PATIENCE = 5.0  #: seconds between two checks whether the page of an unsent message is still open
LOGIN_COOKIE = "user"  #: Panel's
_USE_REPORT = "To share a run as a file, use <code>run.report(path)</code>."
_pushing = threading.Lock()  # the components of one output share a document


@dataclass
class _Rendering:
    """A component in one document. It gets its bench when the browser first speaks."""

    root: str
    document: Document
    send: SendToPage
    bench: OpenScreen | None = None


class Component(JSComponent):
    """A screen that draws into its own element. By default it is as wide as its container and as high as its content.

    `_constants["kind"]` names its view in static/widgets/views.js."""

    __abstract = True
    _bundle = STATIC / "bundles" / "workbench.js"
    _selection: ClassVar[tuple[str, ...]] = ()  # the parameters that `_asked` reads

    def __init__(self, **params: Any) -> None:
        if not {"width", "sizing_mode", "width_policy"} & params.keys() and pn.config.sizing_mode is None:
            params["sizing_mode"] = "stretch_width"
        self._renderings: dict[str, _Rendering] = {}  # by the id of the Bokeh model
        self._in_cells: list[OpenScreen] = []
        super().__init__(**params)
        if self._selection:
            self.param.watch(self._selected, list(self._selection))

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        """Create the server's side for one viewer: a visitor of Panel's current session, or a notebook's owner."""
        raise NotImplementedError

    def _visit(self, document: Document) -> Visit:
        """Return how the viewer of a served page is signed in."""
        return login_visit(document)

    def _asked(self) -> GoMessage | None:
        """Return the message that makes a bench show what the parameters select."""
        return None

    def _chosen(self, message: GoMessage) -> dict[str, Any]:
        """Return the values of the parameters that the viewer has set with a message."""
        return {}

    def _saved(self) -> str:
        """Return the HTML that stands for the component in a saved page."""
        return f"<p>{type(self).__name__} is live, so it needs a server or a notebook. {_USE_REPORT}</p>"

    def _selected(self, *_: Any) -> None:
        if (asked := self._asked()) is not None:
            for bench in [*(each.bench for each in list(self._renderings.values())), *self._in_cells]:
                if bench is not None:
                    bench.receive(asked)

    def _heard(self, bench: OpenScreen, message: ToServer) -> None:
        bench.receive(message)
        if message["t"] == "hello" and (asked := self._asked()) is not None:
            bench.receive(asked)
        elif message["t"] == "go" and (chosen := self._chosen(message)):
            self._process_events(chosen)  # unlike an assignment, it keeps references

    # -- in a Bokeh document

    def _get_model(self, doc: Document, root: Any = None, parent: Any = None, comm: Any = None) -> Any:
        if type(comm).__name__ == "Comm":  # `save` gives this base class, which connects to nothing
            return pn.pane.HTML(self._saved(), margin=self.margin)._get_model(doc, root, parent, comm)
        model = super()._get_model(doc, root, parent, comm)
        send = partial(_push, doc, comm, model) if comm else partial(_dispatch, doc, model)
        self._renderings[model.id] = _Rendering((root or model).ref["id"], doc, send)
        return model

    def _process_event(self, event: Event) -> None:
        if not isinstance(event, DataEvent) or event.model is None:
            return
        if (rendering := self._renderings.get(event.model.id)) is None:
            return
        if rendering.bench is None:
            with set_curdoc(rendering.document):
                rendering.bench = self._open_for(rendering)
        self._heard(rendering.bench, event.data)

    def _open_for(self, rendering: _Rendering) -> OpenScreen:
        if rendering.document.session_context is None:
            return self._open(rendering.send, served=False)
        return SignedInScreen(partial(self._open, served=True), rendering.send, self._visit(rendering.document))

    def _cleanup(self, root: Any = None) -> None:
        for id_, rendering in list(self._renderings.items()):
            if root is not None and rendering.root == root.ref["id"]:
                del self._renderings[id_]
                if rendering.bench is not None:
                    rendering.bench.stop()
        super()._cleanup(root)

    # -- alone in a cell

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> Any:
        """Show it as a Jupyter widget, which needs no `pn.extension()` and loads nothing from other hosts."""
        from .notebook.widget import BenchWidget

        fills = self.sizing_mode in ("stretch_width", "stretch_both")
        size = {"width": None if fills else self.width, "height": self.height}
        widget = BenchWidget(
            partial(self._open, served=False),
            heard=self._heard,
            kind=self._constants["kind"],
            layout={name: f"{pixels}px" for name, pixels in size.items() if pixels is not None},
        )
        self._in_cells.append(widget.bench)
        return widget._repr_mimebundle_()


def login_visit(document: Document) -> Visit:
    """Return the login of Panel's current session, which ends when its user opens Panel's page for logging out."""
    address = getattr(document.session_context, "logout_url", None)
    if not address or LOGIN_COOKIE not in pn.state.cookies:
        return Visit()
    # Panel only deletes its cookies there, and `panel serve` lets an app add no handler of its own.
    LogoutHandler.prepare = _end_login  # type: ignore[method-assign]
    return Visit(login=pn.state.cookies[LOGIN_COOKIE], exit=address)


def _end_login(self: RequestHandler) -> None:
    if self.get_signed_cookie(LOGIN_COOKIE, max_age_days=pn.config.oauth_expiry):
        sign_out(login=self.cookies[LOGIN_COOKIE].value)


def _dispatch(document: Document, model: Any, message: ToPage) -> None:
    event = ESMEvent(model=model, data=packed(message))

    def work() -> None:
        with pn.io.unlocked():
            document.callbacks.send_event(event)

    on_loop(document, work)


def _push(document: Document, comm: Any, model: Any, message: ToPage) -> None:
    with _pushing:
        document.callbacks.send_event(ESMEvent(model=model, data=packed(message)))
        push(document, comm)


def on_loop(document: Any, work: Callable[[], None]) -> None:
    """Do something with a served document on its event loop, from another thread, and return when it is done.

    `add_next_tick_callback` would lose `work` now and then, when the loop is just sending other changes.

    Raises:
        PageClosed: If the page is closed.
    """
    context = document.session_context
    if context is None or context.destroyed:  # its session ends a little later
        raise PageClosed

    async def with_document(document: Any) -> None:
        with set_curdoc(document):
            work()

    locked = context.with_locked_document(with_document)
    try:
        done = asyncio.run_coroutine_threadsafe(locked, context.server_context.application_context.io_loop.asyncio_loop)
    except RuntimeError as error:  # the server has ended
        locked.close()
        raise PageClosed from error
    while not wait([done], PATIENCE).done and not context.destroyed:
        pass  # the loop may be busy, or the machine asleep
    if context.destroyed:
        raise PageClosed
    done.result()


def packed(message: ToPage) -> dict[str, Any]:
    """Return a message as JSON text. Bokeh would encode each list element apart, which is slow for a large graph."""
    try:
        return {"json": json.dumps(message, allow_nan=False, separators=(",", ":"))}
    except ValueError:  # NaN and infinity do not exist in JSON; Bokeh can send them
        return dict(message)
