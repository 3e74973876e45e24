"""The dashboard as an application: a workbench for each session, served on an address of this machine."""

from __future__ import annotations

import gc
import json
import logging
import signal
from collections.abc import Callable, Mapping
from contextvars import Context
from functools import cache, partial
from typing import Any

import panel as pn
from bokeh.document import Document
from panel.io.resources import BASE_TEMPLATE, get_dist_path
from tornado.ioloop import IOLoop

from ...lab import Lab
from ..render.module import first_script
from ..session.user_session import Identity
from ..session.workbench import PageAddress, Workbench
from . import api
from .access import GUEST, Access, checked_options, is_local, passwords_of, tokens_for
from .pane import Page, WorkbenchPane

__all__ = ["TITLE", "in_cell", "run", "serve", "session", "tokens_for"]

_log = logging.getLogger(__name__)

TITLE = "hexdag_lab"
SIGN_IN = "This lab is not public. Open the address with the token that its server printed, or log in."
NO_LOGINS = "Nobody can log in, because the server cannot use its file of logins. The server's log says why."
REFUSAL = BASE_TEMPLATE.environment.from_string('<!DOCTYPE html><title>{{ title }}</title><p lang="en">{{ why }}</p>')
COLLECT_DELAY = 0.5  #: seconds; pages that close together are collected together
#: Panel's page without margins, and with the width of the screen; else a phone shows a desktop page with tiny buttons.
#: The workbench comes before Panel's scripts, which take a second to load.
PAGE = BASE_TEMPLATE.environment.from_string(
    '{% extends "base.html" %}{% block preamble %}{{ super() }}'
    '<meta name="viewport" content="width=device-width, initial-scale=1">'
    "<style>:root { color-scheme: light dark } "
    "html, body { margin: 0 !important; padding: 0 !important; background: Canvas }"
    '{% if theme_name == "dark" %}:root { color-scheme: dark } html, body { background: #1e2024 !important }{% endif %}'
    "</style>{% endblock %}"
    "{% block js_resources %}{% endblock %}"
    '{% block inner_body %}<script type="application/json" id="first">{{ first }}</script>'
    '<template id="panel">{{ bokeh_js }}{{ super() }}</template><script>{{ workbench }}</script>{% endblock %}'
)


def session(lab: Lab, tokens: Mapping[str, str], logins: Mapping[str, str] | None = None) -> Any:
    """Create the workbench for the session that Panel is opening.

    Without a token or a login, a visitor on this machine can only look, and one on another host sees nothing.

    Args:
        lab: The lab to show.
        tokens: The agent of each token.
        logins: The agent of each login. By default, a login with a password is the agent of that name.
    """
    arguments = pn.state.session_args
    given = {key: values[0].decode("utf-8", "replace") for key, values in arguments.items() if values}
    access = Access(tokens, logins, bool(pn.config.oauth_provider))
    document, location = pn.state.curdoc, pn.state.location
    pane = WorkbenchPane(sizing_mode="stretch_width", margin=0)
    if document is None:  # not in a server
        return pane
    user = pn.state.user
    if access.identity(arguments, None) is None and (refusal := _refusal(document, user)):
        document.template = REFUSAL
        document.template_variables.update(why=refusal)
        return pn.Spacer()
    identity = access.identity(arguments, user)
    document.template, page = PAGE, Page(document)

    def moved(place: PageAddress) -> None:
        if location is not None:
            page.do(partial(location.update_query, **place._asdict()))

    place = PageAddress(given.get("run", ""), given.get("page", ""), given.get("node", ""))
    bench = Workbench(lab, identity, partial(pane.put, page), place, moved)
    first = json.dumps(bench.first()).replace("<", "\\u003c")
    # Panel only sets `dist_url` when it renders a page. A page that reconnects after its session has expired gets a new
    # session without that, and would load its styles from Panel's CDN.
    document.template_variables.update(workbench=first_script(), first=first, dist_url=get_dist_path())
    pane.receive = bench.receive

    def destroyed(_: Any) -> None:
        bench.stop()
        GARBAGE.collect_soon()

    pn.state.on_session_destroyed(destroyed)
    return pane


def _refusal(document: Document, user: str | None) -> str:
    """Why a visitor without a token may not see the lab; empty if she may."""
    if pn.config.basic_auth and not pn.config.oauth_provider:  # `panel serve --basic-auth`, which checks nothing
        try:
            passwords = passwords_of(pn.config.basic_auth)
        except ValueError as error:
            _log.error("nobody can log in: %s", error)
            return NO_LOGINS
        # If the file is moved later, its name must not become a password. The public name is per session.
        pn.config._basic_auth_ = passwords
        return "" if user in passwords else SIGN_IN
    if user and user != GUEST:
        return ""
    request = getattr(document.session_context, "request", None)
    if request is None:  # the server is warming up
        return ""
    request = getattr(request, "_request", request)  # Bokeh's wrapper has the headers that the client claims
    return "" if is_local(request.remote_ip, request.host_name, request.headers) else SIGN_IN


def in_cell(lab: Lab, agent: str) -> Any:
    """Create the workbench as a widget for a notebook cell.

    Args:
        lab: The lab to show.
        agent: The notebook's owner, in whose name votes are cast.
    """
    from ..notebook.widget import WorkbenchWidget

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
        ValueError: If `basic_auth` is not a valid file of logins, or OAuth lacks its key or secret.
    """
    options = checked_options(options)
    server = pn.serve(
        lambda: session(lab, tokens, logins), port=port, address=address, show=False, threaded=False, start=False,
        title=TITLE, verbose=False, websocket_origin=options.pop("websocket_origin", None),
        extra_patterns=api.routes(lab, tokens), **options,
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
