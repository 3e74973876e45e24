"""Exchanges the token in a page's address for a cookie, so that the address can be shared.

The answer to the first visit is the page itself, not a redirect. So a program or a frame that keeps no cookies is still
signed in, and a proxy's prefix need not be known.
"""

from __future__ import annotations

import hashlib
import logging
from collections.abc import Mapping
from typing import Any
from urllib.parse import unquote_plus

import panel as pn
from bokeh.document import Document
from bokeh.models import CustomJS
from tornado.httputil import HTTPHeaders, HTTPServerRequest

from hexdag_lab.support.private_names import has_private_name
from hexdag_lab.views.session.user_session import Identity

from .access import COOKIE, Access, passwords_of

#: replaces the entry in the browser's history, so that Back does not show the token either
FORGET_TOKEN = """{
  const address = new URL(location.href);
  if (address.searchParams.has("token")) {
    address.searchParams.delete("token");
    history.replaceState(history.state, "", address);
  }
}"""


def request_of(document: Document) -> HTTPServerRequest | None:
    """Return the request that has opened a session; None while the server is warming up."""
    request = getattr(document.session_context, "request", None)
    return getattr(request, "_request", request)  # Bokeh's wrapper has the headers that the client claims


def cookies_of(document: Document) -> dict[str, str]:
    """Return the cookies that may sign a session in.

    None do if another site could have the session: a link can choose its id, and any page can embed `autoload.js`."""
    request = request_of(document)
    if request is None or request.path.endswith("/autoload.js"):
        return {}
    if "bokeh-session-id" in request.arguments or "bokeh-token" in request.arguments:
        return {}
    return dict(pn.state.cookies)


def exchange_token(document: Document, access: Access, user: str | None) -> None:
    """If the address of a session has a token, remove it from there, and give the browser its cookie."""
    request = request_of(document)
    if request is None or "token" not in pn.state.session_args:
        return
    if cookie := access.cookie(pn.state.session_args, user):
        _answer_with(request, _cookie_header(request, cookie))
    document.js_on_event("document_ready", CustomJS(code=FORGET_TOKEN))  # for pages with somebody else's template
    if (location := pn.state.location) is not None:  # Panel would write its copy of the address back

        def forget(*_: Any) -> None:
            location.search = _without_token(location.search)

        forget()
        location.param.watch(forget, "search")


def delete_cookie(document: Document) -> None:
    """Take the cookie of its token from a session's browser."""
    if (request := request_of(document)) is not None:
        _answer_with(request, f"{_cookie_header(request, '')}; Max-Age=0")


def _without_token(search: str) -> str:
    pairs = search.removeprefix("?").split("&")
    query = "&".join(pair for pair in pairs if unquote_plus(pair.partition("=")[0]) != "token")
    return f"?{query}" if query else ""


def _cookie_header(request: HTTPServerRequest, value: str) -> str:
    """Return a cookie for this dashboard alone. Without `Path`, the browser keeps it below a proxy's prefix."""
    place = hashlib.sha256(f"{request.host}{request.path}".encode()).hexdigest()[:12]  # all ports share their cookies
    header = f"{COOKIE}{place}={value}; HttpOnly; SameSite=Lax"  # Lax: a link from a chat arrives signed in
    if "https" in (request.protocol, request.headers.get("X-Forwarded-Proto")):
        return f"{header}; Secure"
    return header


def _answer_with(request: HTTPServerRequest, cookie: str) -> None:
    """Add a cookie to the answer. Panel shows a session the request, but not the handler that answers it."""
    connection: Any = request.connection  # each request has its own
    write_headers = connection.write_headers

    def with_cookie(start_line: Any, headers: HTTPHeaders, chunk: bytes | None = None) -> Any:
        headers.add("Set-Cookie", cookie)
        return write_headers(start_line, headers, chunk)

    connection.write_headers = with_cookie


# -- The login of Panel's current session.


_log = logging.getLogger(__name__)


def has_logins() -> bool:
    """Whether the server asks its visitors to log in."""
    return bool(pn.config.basic_auth or pn.config.oauth_provider or pn.state.user)


def logged_in(logins: Mapping[str, str] | None) -> Identity | None:
    """Return the identity of the session's login; None if it has none, or if its name proves nothing."""
    user = pn.state.user
    if pn.config.basic_auth and not pn.config.oauth_provider and user not in (passwords() or ()):
        return None
    return Access({}, logins, bool(pn.config.oauth_provider)).identity({}, user)


def passwords() -> dict[str, str] | None:
    """Return the logins of `panel serve --basic-auth`, which Panel does not check; None if they cannot be used."""
    try:
        found = passwords_of(pn.config.basic_auth)
    except ValueError as error:
        _log.error("nobody can log in: %s", error)
        return None
    # If the file is moved later, its name must not become a password. The public name is per session.
    has_private_name(pn.config, "_basic_auth_", "Panel", "the name of the logins' file is a password once it is moved")
    pn.config._basic_auth_ = found
    return found
