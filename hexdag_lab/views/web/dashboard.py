"""The dashboard as an application: a workbench for each session, served on an address of this machine."""

from __future__ import annotations

import argparse
import gc
import json
import logging
import signal
from collections.abc import Callable, Mapping, MutableMapping
from contextvars import Context
from functools import cache, partial
from pathlib import Path
from typing import Any, ClassVar
from urllib.parse import quote

import panel as pn
import param
from bokeh.document import Document
from panel.custom import AnyWidgetComponent
from panel.io.resources import BASE_TEMPLATE, get_dist_path
from tornado.ioloop import IOLoop

from hexdag_lab.lab import Lab
from hexdag_lab.lab.kernel import panel_serve_arguments
from hexdag_lab.views.component import Component, login_visit, on_loop, packed
from hexdag_lab.views.model.messages import ToPage
from hexdag_lab.views.render.module import bundle_text
from hexdag_lab.views.session.review_links import served_with
from hexdag_lab.views.session.sign_out import SignedInScreen, Visit, has_ended, sign_out
from hexdag_lab.views.session.updates import OpenScreen
from hexdag_lab.views.session.user_session import Identity
from hexdag_lab.views.session.workbench import START, PageAddress, SendToPage, Workbench

from . import api
from .access import Access, checked_options, tokens_for
from .sign_in import (
    FORGET_TOKEN,
    Passwords,
    cookies_of,
    current_user,
    delete_cookie,
    exchange_token,
    file_passwords,
    give_proofs,
    has_password_file,
    renew_login,
    request_of,
)

__all__ = ["TITLE", "address_of", "in_cell", "run", "serve", "session", "tokens_for"]

TITLE = "hexdag_lab"
PANEL_PORT = 5006  #: the default of `panel serve`
SIGN_IN = "This lab is not public. Open the address with the token that its server printed, or log in."
SIGNED_OUT = "You have signed out. To sign in again, open the address with the token that the server printed."
SIGN_OUT = "sign_out"  #: the argument of the address that ends a token's sessions
NO_LOGINS = "Nobody can log in, because the server cannot use its login file. The server's log says why."
LOG_IN_AGAIN = "Your login is no longer valid. Reload this page to log in again."
NOT_NAMED = "Your login may not see this lab. Its owner can add you with --login, or in HEXDAG_LOGINS."
REFUSAL = BASE_TEMPLATE.environment.from_string('<!DOCTYPE html><title>{{ title }}</title><p lang="en">{{ why }}</p>')
COLLECT_DELAY = 0.5  #: seconds; pages that close together are collected together
#: Panel's page without margins, and with the width of the screen; else a phone shows a desktop page with tiny buttons.
#: The workbench comes before Panel's scripts, which take a second to load.
#: Panel's spinner would then cover it and take its clicks, so that overlay only appears if it has an error to show.
PAGE = BASE_TEMPLATE.environment.from_string(
    '{% extends "base.html" %}{% block preamble %}{{ super() }}'
    '<meta name="viewport" content="width=device-width, initial-scale=1">'
    "<script>{{ forget_token }}</script>"
    "<style>:root { color-scheme: light dark } "
    "#loader:not(.error) { display: none !important } "
    "html, body { margin: 0 !important; padding: 0 !important; background: Canvas }"
    '{% if theme_name == "dark" %}:root { color-scheme: dark } html, body { background: #1e2024 !important }{% endif %}'
    "</style>{% endblock %}"
    "{% block js_resources %}{% endblock %}"
    '{% block inner_body %}<script type="application/json" id="first">{{ first }}</script>'
    '<template id="panel">{{ bokeh_js }}{{ super() }}</template><script>{{ workbench }}</script>{% endblock %}'
)
_log = logging.getLogger(__name__)


def session(
    lab: Lab, tokens: Mapping[str, str], logins: Mapping[str, str] | None = None, *, passwords: Passwords | None = None
) -> Any:
    """Create the workbench for the session that Panel is opening.

    Without a token or a login, a visitor sees nothing, since other accounts of this machine can reach its port.
    A token in the address is exchanged for a cookie, and removed from the address.
    Served by itself, it fills the page. It can also be placed in a layout or a template.

    Args:
        lab: The lab to show.
        tokens: The agent of each token.
        logins: The agent of each login. By default, a login with a password is the agent of that name. With OAuth,
            nobody else may look.
        passwords: Those of the server. By default, they come from the file of `panel serve --basic-auth`.
    """
    arguments, document = pn.state.session_args, pn.state.curdoc
    if document is None:  # not in a server
        return Dashboard(lab, None, START, Visit())
    if passwords is None and has_password_file():
        passwords = file_passwords()
    if passwords is not None:
        renew_login(document, passwords)
    access, user = Access(tokens, logins, bool(pn.config.oauth_provider)), current_user(passwords)
    identity = access.identity(arguments, user, cookies_of(document))
    visit = login_visit(document)
    if cookie := access.cookie(arguments, user, cookies_of(document)):
        visit = visit._replace(token=cookie, exit=visit.exit or f"?{SIGN_OUT}=1")
    if SIGN_OUT in arguments:
        sign_out(token=cookie)
        delete_cookie(document)
        return RefusedPane(SIGNED_OUT)
    if has_ended(visit):
        return RefusedPane(SIGN_IN)
    if identity is None and (refusal := _refusal(access, user, passwords)):
        return RefusedPane(refusal)
    exchange_token(document, access, user)
    if isinstance(tokens, MutableMapping):
        served_with(lab, tokens)
    given = {key: values[0].decode("utf-8", "replace") for key, values in arguments.items() if values}
    place = PageAddress(**{key: given[key] for key in PageAddress._fields if key in given})
    return Dashboard(lab, identity, place, visit)


class Dashboard(Component):
    """The pages of a lab for one session. Served by itself, it fills the page and keeps its place in the address. In a
    layout or a template, it stays in its element."""

    _constants: ClassVar = {"kind": "Dashboard"}

    def __init__(self, lab: Lab, identity: Identity | None, place: PageAddress, visit: Visit) -> None:
        self._lab, self._identity, self._place = lab, identity, place
        self._own_visit = visit
        super().__init__(sizing_mode="stretch_width", height=760)

    def _open(self, send: SendToPage, *, served: bool) -> OpenScreen:
        return Workbench(self._lab, self._identity, send, self._place)

    def _visit(self, document: Document) -> Visit:
        return self._own_visit

    def server_doc(self, doc: Document | None = None, title: str | None = None, location: Any = True) -> Document:
        document = doc or pn.state.curdoc
        if document is None or document.session_context is None or document.roots:
            return super().server_doc(doc, title, location)
        page = _whole_page(document, self._lab, self._identity, self._place, self._own_visit)
        return page.server_doc(document, title, location)


class RefusedPane(pn.pane.Markdown):
    """Says why a visitor may not see the lab. Served by itself, it is a page without scripts."""

    def server_doc(self, doc: Document | None = None, title: str | None = None, location: Any = True) -> Document:
        document = super().server_doc(doc, title, location)
        document.template = REFUSAL
        document.template_variables.update(why=self.object)
        return document


def _whole_page(
    document: Document, lab: Lab, identity: Identity | None, place: PageAddress, visit: Visit
) -> WorkbenchPane:
    """Make a page that draws the workbench at once, and return the component that connects it later."""
    pane = WorkbenchPane(sizing_mode="stretch_width", margin=0)
    bench = SignedInScreen(partial(Workbench, lab, identity, place=place), partial(pane.put, document), visit)
    opening = bench.screen.first()
    for message in opening["messages"]:
        bench.add_exit(message)
    first = json.dumps(opening).replace("<", "\\u003c")
    document.template = PAGE
    # Panel only sets `dist_url` when it renders a page. A page that reconnects after its session has expired gets a new
    # session without that, and would load its styles from Panel's CDN.
    document.template_variables.update(
        workbench=bundle_text("first"), first=first, dist_url=get_dist_path(), forget_token=FORGET_TOKEN
    )
    pane.receive = bench.receive

    def destroyed(_: Any) -> None:
        bench.stop()
        GARBAGE.collect_soon()

    document.on_session_destroyed(destroyed)
    return pane


def _refusal(access: Access, user: str | None, passwords: Passwords | None) -> str:
    """Why a visitor who is no agent may not see the lab; empty if the visitor may."""
    if user is None:
        if passwords is None:
            return SIGN_IN
        return LOG_IN_AGAIN if passwords else NO_LOGINS
    if access.open_logins:
        _log.warning("%r has logged in, but is not among the logins of --login or HEXDAG_LOGINS", user)
        return NOT_NAMED
    return ""


def address_of(script: str) -> str:
    """Return the address at which `panel serve` shows a script; empty if that is not known yet.

    It comes from the command line. A token is added to it, so a visitor's request must not choose its host."""
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--port", type=int, default=PANEL_PORT)
    for option in ("--address", "--prefix", "--ssl-certfile"):
        parser.add_argument(option, default="")
    options, _ = parser.parse_known_args(panel_serve_arguments() or [])
    port = options.port or _port_of_session()
    if not port:
        return ""
    scheme = "https" if options.ssl_certfile else "http"
    host = "localhost" if options.address in ("", "0.0.0.0", "::") else options.address
    host = f"[{host}]" if ":" in host else host
    path = "/".join(filter(None, [options.prefix.strip("/"), quote(Path(script).stem)]))
    return f"{scheme}://{host}:{port}/{path}"


def _port_of_session() -> int:
    """Return the port on which the session's request has arrived; 0 while the server is warming up."""
    request: Any = pn.state.curdoc and request_of(pn.state.curdoc)
    return int(request.connection.stream.socket.getsockname()[1]) if request else 0


def in_cell(lab: Lab, agent: str) -> Any:
    """Create the workbench as a widget for a notebook cell.

    Args:
        lab: The lab to show.
        agent: The notebook's owner, in whose name votes are cast.
    """
    from hexdag_lab.views.notebook.widget import WorkbenchWidget

    return WorkbenchWidget(lab, Identity(agent, "notebook"))


class Garbage:
    """Collects the memory of closed pages. They contain reference cycles, which Python collects only after many
    allocations, so the server's memory would grow with each closed page. Use it on the server's event loop."""

    def __init__(self) -> None:
        self._due = False

    def collect_soon(self) -> None:
        """Collect after a short delay, once for all pages that close until then."""
        if not self._due:
            self._due = True
            IOLoop.current().call_later(COLLECT_DELAY, self._collect)

    def _collect(self) -> None:
        self._due = False
        gc.collect()


GARBAGE = Garbage()


def serve(
    lab: Lab,
    tokens: Mapping[str, str],
    port: int = 0,
    address: str = "127.0.0.1",
    logins: Mapping[str, str] | None = None,
    **options: Any,
) -> Any:
    """Create the dashboard's server. Its `run` method starts it.

    Args:
        lab: The lab to show.
        tokens: The agent of each token.
        port: The port. With 0, the server picks a free one and has it as `port`.
        address: The address to listen on. Only pages from there may connect, unless `websocket_origin` allows others.
        logins: The agent of each login.
        **options: Options of `panel.serve`.

    Raises:
        ValueError: If `basic_auth` is not a valid login file, or OAuth lacks its key or secret.
    """
    options = checked_options(options)
    access = Access(tokens, logins, bool(options.get("oauth_provider")))
    passwords = None
    if options.get("basic_auth") is not None:
        passwords = Passwords(options["basic_auth"])
        give_proofs()
    server = pn.serve(
        lambda: session(lab, tokens, logins, passwords=passwords), port=port, address=address, show=False,
        threaded=False, start=False, title=TITLE, verbose=False, websocket_origin=options.pop("websocket_origin", None),
        extra_patterns=api.routes(lab, tokens, access, passwords), **options,
    )  # fmt: skip
    server.io_loop.add_callback(Context().run, _tidy)
    server.io_loop.add_callback(Context().run, _warm)
    return server


def run(server: Any, *, ready: Callable[[], None] = lambda: None) -> None:
    """Run a server until Ctrl-C or SIGTERM. `ready` is called once these signals would stop it.

    Objects that exist now live as long as the server, so the garbage collector skips them; otherwise each collection
    blocks all pages for about 100 ms."""
    gc.collect()
    gc.freeze()
    server.start()
    for number in (signal.SIGINT, signal.SIGTERM):  # an exception would be lost if a request is being answered
        server.io_loop.asyncio_loop.add_signal_handler(number, server.io_loop.stop)
    ready()
    server.io_loop.start()


@cache
def _warm() -> None:
    """Make a page that nobody sees. The first one in a process takes half a second longer than those after it."""
    WorkbenchPane().server_doc(Document())


def _tidy() -> None:
    """Start Panel's cleanup task outside of any session. By default it starts with the first event of the first
    session, and keeps that session's document in memory until the server ends."""
    schedule = getattr(pn.state, "_schedule_busy_cleanup", None)  # private; versions without it have no such task
    if schedule is not None:
        schedule()


# -- The connection of a served page that is all workbench, and has drawn it before Panel has loaded.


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
        """Send a message from another thread, and return when it is on its way. Raises `PageClosed`."""
        data = packed(message)

        def work() -> None:
            with pn.io.unlocked():
                self.send(data)

        on_loop(document, work)
