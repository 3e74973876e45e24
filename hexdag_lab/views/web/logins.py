"""The login of Panel's current session."""

from __future__ import annotations

import logging
from collections.abc import Mapping

import panel as pn

from ..session.user_session import Identity
from .access import Access, passwords_of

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
    pn.config._basic_auth_ = found
    return found
