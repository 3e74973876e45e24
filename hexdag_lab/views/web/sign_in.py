"""Exchanges the token in a page's address for a cookie, so that the address can be shared.

The answer to the first visit is the page itself, not a redirect. So a program or a frame that keeps no cookies is still
signed in, and a proxy's prefix need not be known.
"""

from __future__ import annotations

import hashlib
import hmac
import json
import logging
import math
import secrets
import time
from collections.abc import Callable, Mapping
from datetime import timedelta
from pathlib import Path
from typing import Any
from urllib.parse import unquote_plus

import panel as pn
import psutil
from bokeh.document import Document
from bokeh.models import CustomJS
from panel.auth import BasicLoginHandler
from tornado.httputil import HTTPHeaders, HTTPServerRequest
from tornado.web import decode_signed_value

from hexdag_lab.support.private_names import has_private_name
from hexdag_lab.views.component import LOGIN_COOKIE
from hexdag_lab.views.session.user_session import Identity

from .access import COOKIE, GUEST, Access, passwords_of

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
    if request is None or request.path.endswith("/autoload.js") or _is_chosen_by_link(document):
        return {}
    return dict(pn.state.cookies)


def _is_chosen_by_link(document: Document) -> bool:
    """Whoever has written such a link knows the session's id, and that is enough to join it by websocket."""
    request = request_of(document)
    return request is not None and ("bokeh-session-id" in request.arguments or "bokeh-token" in request.arguments)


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
    return _with_flags(request, f"{COOKIE}{place}={value}")


def _with_flags(request: HTTPServerRequest, cookie: str) -> str:
    header = f"{cookie}; HttpOnly; SameSite=Lax"  # Lax: a link from a chat arrives signed in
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
#
# Panel's cookie proves no password: `panel serve --basic-auth FILE` gives it for the name of a missing file,
# and it stays valid for as long as the cookie secret. So a second cookie stands for the password that was typed.

PROOF_COOKIE = "hexdag-login"
_log = logging.getLogger(__name__)
_set_current_user: Callable[[BasicLoginHandler, str], None] = BasicLoginHandler.set_current_user


class Passwords(dict[str, str]):
    """The password of each login, once they are checked.

    `panel serve` may let somebody log in before it loads the app. Such a login has no proof, and counts if it was made
    after `since`, from when on Panel has had these very passwords."""

    def __init__(self, logins: Mapping[str, str], since: float = math.inf) -> None:
        super().__init__(logins)
        self._since, self._until = since, time.time()

    def accepts(self, user: str | None, cookies: Mapping[str, str]) -> bool:
        """Return whether the browser with these cookies has given the password of its user."""
        if user is None or user not in self:
            return False
        given = cookies.get(PROOF_COOKIE, "").encode(errors="replace")
        return secrets.compare_digest(given, _proof(user, self[user]).encode()) or self.is_early(cookies)

    def is_early(self, cookies: Mapping[str, str]) -> bool:
        """Return whether a login was made with these passwords, but before the app was loaded."""
        cookie = cookies.get(LOGIN_COOKIE, "")
        return _is_made_since(cookie, self._since) and not _is_made_since(cookie, self._until)


def _is_made_since(login_cookie: str, moment: float) -> bool:
    secret = pn.config.cookie_secret
    return decode_signed_value(secret, LOGIN_COOKIE, login_cookie, max_age_days=0, clock=lambda: moment) is not None


def _proof(user: str, password: str) -> str:
    return hmac.new(pn.config.cookie_secret.encode(), json.dumps([user, password]).encode(), "sha256").hexdigest()


def _proof_header(request: HTTPServerRequest, user: str, password: str) -> str:
    """Return the cookie with the proof, which lasts as long as Panel's own."""
    seconds = int(timedelta(days=pn.config.oauth_expiry).total_seconds())
    cookie = f"{PROOF_COOKIE}={_proof(user, password)}; Path={pn.config.cookie_path}; Max-Age={seconds}"
    return _with_flags(request, cookie)


def give_proofs() -> None:
    """From now on, give each login with a password its proof. `panel serve` lets an app add no handler of its own."""
    BasicLoginHandler.set_current_user = _set_user_with_proof  # type: ignore[method-assign]


def _set_user_with_proof(self: BasicLoginHandler, user: str) -> None:
    _set_current_user(self, user)
    self.add_header("Set-Cookie", _proof_header(self.request, user, self.get_argument("password", "")))


def renew_login(document: Document, known: Passwords) -> None:
    """Give an early login its proof, so that it outlives a restart. End a void one, or its user could not log in."""
    request, user = request_of(document), pn.state.user
    if request is None or not user or user == GUEST:
        return
    if not known.accepts(user, pn.state.cookies):
        _answer_with(request, f"{LOGIN_COOKIE}=; Path={pn.config.cookie_path}; Max-Age=0")
    elif known.is_early(pn.state.cookies):
        _answer_with(request, _proof_header(request, user, known[user]))


def has_logins() -> bool:
    """Whether the server asks its visitors to log in."""
    return bool(pn.config.basic_auth or pn.config.oauth_provider or pn.state.user)


def has_password_file() -> bool:
    """Whether this is `panel serve --basic-auth`, which does not check its file."""
    return bool(pn.config.basic_auth) and not pn.config.oauth_provider


def logged_in(logins: Mapping[str, str] | None) -> Identity | None:
    """Return the identity of the session's login; None if it has none, or if its name proves nothing."""
    user = current_user(file_passwords() if has_password_file() else None)
    return Access({}, logins, bool(pn.config.oauth_provider)).identity({}, user)


def current_user(known: Passwords | None) -> str | None:
    """Return the session's login; None if it has no valid one. `known` is None on a server without passwords."""
    user, document = pn.state.user, pn.state.curdoc
    if user == GUEST or (document is not None and _is_chosen_by_link(document)):
        return None
    return user if known is None or known.accepts(user, pn.state.cookies) else None


def file_passwords() -> Passwords:
    """Return the logins of `panel serve --basic-auth`; there are none while its file cannot be used."""
    source = pn.config.basic_auth
    if isinstance(source, Passwords):
        return source
    give_proofs()
    try:
        passwords = Passwords(passwords_of(source), _unchanged_since(source))
    except (ValueError, OSError) as error:
        _log.error("nobody can log in: %s", error)
        return Passwords({})
    # If the file is moved later, its name must not become a password. The public name is per session.
    has_private_name(pn.config, "_basic_auth_", "Panel", "the name of the logins' file is a password once it is moved")
    pn.config._basic_auth_ = passwords
    return passwords


def _unchanged_since(source: str | Mapping[str, str]) -> float:
    """Return since when this server has had the present logins. An earlier server may have had another file."""
    started: float = psutil.Process().create_time()
    if not isinstance(source, str):
        return started
    file = Path(source)  # as Panel reads it, so without `~`
    if not file.is_file():
        return math.inf
    return max(started, file.stat().st_ctime, file.lstat().st_ctime)
