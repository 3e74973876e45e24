"""Ends all screens of a browser when its user signs out.

A page is signed in once, when it opens. To delete a cookie would only keep the next page out.
"""

from __future__ import annotations

import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from hexdag_lab.views.model.messages import ToPage, ToServer

from .updates import OpenScreen, PageClosed
from .workbench import SendToPage


class Visit(NamedTuple):
    """How a page is signed in. A page that is not, such as a notebook's, has the defaults."""

    login: str = ""  #: the value of the login's cookie, which is new at each login
    token: str = ""  #: the value of the token's cookie
    exit: str = ""  #: the address that signs out


_screens: weakref.WeakSet[SignedInScreen[Any]] = weakref.WeakSet()
_ended_logins: set[str] = set()  # a page that was asleep connects again with the cookies that it had


def sign_out(*, login: str = "", token: str = "") -> None:
    """End the screens that a cookie has signed in."""
    if login:
        _ended_logins.add(login)
    for screen in list(_screens):
        if has_ended(screen.visit) or (token and screen.visit.token == token):
            screen.end()


def has_ended(visit: Visit) -> bool:
    """Whether the user has signed out of this login."""
    return visit.login in _ended_logins


class SignedInScreen[Screen: OpenScreen]:
    """A screen that offers to sign out, and afterwards shows and does nothing."""

    def __init__(self, open_screen: Callable[[SendToPage], Screen], send: SendToPage, visit: Visit) -> None:
        self.visit = visit
        self._send = send
        self._has_ended = False
        self.screen = open_screen(self._send_with_exit)
        _screens.add(self)
        if has_ended(visit):
            self.end()

    def receive(self, message: ToServer) -> None:
        """Pass on a message of the page."""
        if not self._has_ended:
            self.screen.receive(message)
        elif message.get("t") == "hello":
            self.end()

    def stop(self) -> None:
        """End the updates, because the page is closed."""
        _screens.discard(self)
        self.screen.stop()

    def end(self) -> None:
        """Stop the screen, and empty its page."""
        self._has_ended = True
        self.stop()
        # Sending waits for the server's loop, on which this is called.
        threading.Thread(target=self._tell_of_end, name="hexdag-sign-out", daemon=True).start()

    def _tell_of_end(self) -> None:
        with suppress(PageClosed):
            self._send({"t": "show", "parts": {"is_signed_out": True}})

    def add_exit(self, message: ToPage) -> None:
        """Let the message that tells a page who its viewer is also say how to sign out."""
        if message["t"] == "show" and "me" in message["parts"]:
            message["parts"]["sign_out"] = self.visit.exit

    def _send_with_exit(self, message: ToPage) -> None:
        self.add_exit(message)
        self._send(message)
