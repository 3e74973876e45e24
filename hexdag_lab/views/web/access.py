"""Identifies the user of a session by a token, its cookie or a login, and configures logins in Panel's server.

With a file of names and passwords, the lab's owner has chosen who can log in, so a login counts as the agent of that
name. With OAuth, anybody who has an account elsewhere can log in, and names prove nothing. Then `logins` maps each
login to its agent, and nobody else may look.

Logins fail closed. Panel takes a `basic_auth` that names no file as the password of every user, and starts OAuth
without a key, so both are checked here first.
"""

from __future__ import annotations

import base64
import hmac
import json
import os
import secrets
from collections import Counter
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.encoding import composed
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.support.text_files import read_text
from hexdag_lab.views.session.user_session import Identity

GUEST = "guest"  #: Panel's user name for a session without a login
COOKIE = "hexdag-lab-"  #: begins the names of the cookies that stand for tokens
#: the credentials that an OAuth provider needs, if not both "key" and "secret"
CREDENTIALS = {"pam": (), "auth_code": ("key",), "password": ("key",)}
EXAMPLE = 'write names and passwords as JSON, such as {"marie": "a password"}'


class Access(NamedTuple):
    """The users who may act. `tokens`: token -> agent; `logins`: login -> agent, or None if a login is the agent's
    name; `open_logins`: whether anybody with an account elsewhere can log in."""

    tokens: Mapping[str, str]
    logins: Mapping[str, str] | None = None
    open_logins: bool = False

    def identity(
        self, arguments: Mapping[str, list[bytes]], user: str | None, cookies: Mapping[str, str] | None = None
    ) -> Identity | None:
        """The identity of a session, from its address's arguments, its login and its cookies; None if not signed in."""
        if token := self._token_in(arguments) or self._token_behind(cookies or {}, user):
            return Identity(self.tokens[token], "token")
        if not user or user == GUEST:
            return None
        if self.logins is not None:
            return Identity(self.logins[user], "login") if user in self.logins else None
        return None if self.open_logins else Identity(user, "login")

    def cookie(
        self, arguments: Mapping[str, list[bytes]], user: str | None, cookies: Mapping[str, str] | None = None
    ) -> str:
        """The value of the cookie that stands for a session's token; empty if it has no valid one."""
        token = self._token_in(arguments) or self._token_behind(cookies or {}, user)
        return _cookie_for(token, user) if token else ""

    def _token_in(self, arguments: Mapping[str, list[bytes]]) -> str:
        given = arguments.get("token", [])
        return next((token for token in self.tokens if _is_among(token, given)), "")

    def _token_behind(self, cookies: Mapping[str, str], user: str | None) -> str:
        given = [value.encode(errors="replace") for name, value in cookies.items() if name.startswith(COOKIE)]
        return next((token for token in self.tokens if _is_among(_cookie_for(token, user), given)), "")


def basic_user(header: str, passwords: Mapping[str, str]) -> str | None:
    """Return the user whose name and password an Authorization header has, as in RFC 7617; None if it has none."""
    try:
        name, _, password = base64.b64decode(header.removeprefix("Basic "), validate=True).decode().partition(":")
    except ValueError:
        return None
    name = composed(name)
    return name if name in passwords and _is_among(passwords[name], [password.encode()]) else None


def _is_among(secret: str, given: list[bytes]) -> bool:
    return any(secrets.compare_digest(secret.encode(), value) for value in given)


def _cookie_for(token: str, user: str | None) -> str:
    """A value that does not reveal the token, and that is void for the next person who logs in with this browser."""
    return hmac.new(token.encode(), (user or GUEST).encode(errors="replace"), "sha256").hexdigest()


def tokens_for(*agents: str) -> dict[str, str]:
    """A fresh token for each agent: token -> agent id."""
    return {secrets.token_urlsafe(24): agent for agent in agents}


def owners(you: str, starters: Iterable[str]) -> list[str]:
    """Choose who gets a token: you, or those who started the lab's runs if you started none and so could not vote."""
    theirs = set(starters)
    return [you] if you in theirs or not theirs else sorted(theirs)


def passwords_of(source: str | os.PathLike[str] | Mapping[str, str]) -> dict[str, str]:
    """Read and check the logins.

    Args:
        source: A JSON file, or a mapping, of names and passwords.

    Raises:
        ValueError: If the file is missing or malformed, or a login cannot work. No message contains a password.
    """
    if isinstance(source, Mapping):
        return _checked_logins(list(source.items()), "basic_auth")
    if not source:
        raise ValueError(f"--basic-auth is empty; name a file, and {EXAMPLE}")
    path = Path(source).expanduser().absolute()
    try:
        pairs = json.loads(read_text(path), object_pairs_hook=tuple)  # a dict would hide a name that occurs twice
    except OSError as error:
        raise ValueError(f"cannot read the logins in {path}: {error.strerror}; correct the path") from error
    except SchemaError as error:
        raise ValueError(f"cannot read the logins in {error}") from error
    except (ValueError, RecursionError) as error:
        raise ValueError(f"{path} is not valid JSON ({error}); {EXAMPLE}") from error
    if not isinstance(pairs, tuple):
        raise ValueError(f"{path} is not a JSON object; {EXAMPLE}")  # noqa: TRY004  # the fault is in the file
    return _checked_logins(list(pairs), str(path))


def _checked_logins(pairs: list[tuple[Any, Any]], where: str) -> dict[str, str]:
    if not pairs:
        raise ValueError(f"{where} has no logins; {EXAMPLE}")
    for name, password in pairs:
        for text, what in ((name, f"the name {name!r}"), (password, f"the password of {name!r}")):
            if not isinstance(text, str) or not text:
                raise ValueError(f"{where}: {what} must be text in quotes, and not empty; {EXAMPLE}")
            if text != text.strip() or min(text) < " ":  # the login form removes these from what people type
                raise ValueError(f"{where}: {what} begins or ends with a space, or has a control character; remove it")
    for name, count in Counter(composed(name) for name, _ in pairs).items():
        if count > 1:
            raise ValueError(f"{where} has {count} passwords for {name!r}; keep one")
    return {composed(name): password for name, password in pairs}


def logins_of(pairs: list[str]) -> dict[str, str] | None:
    """Logins from "LOGIN=AGENT" texts; None for none. Raises ValueError."""
    found = {}
    for pair in pairs:
        login, equals, agent = pair.rpartition("=")
        if not equals or not login or not agent:
            raise ValueError(f"--login is LOGIN=AGENT, such as marie@example.org=marie, not {pair!r}")
        found[login] = agent
    return found or None


def server_options(
    basic_auth: str | None = None, oauth_provider: str | None = None, cookie_secret: str | None = None, **oauth: Any
) -> dict[str, Any]:
    """Panel's server options for logins, see `checked_options`. `oauth`: key, secret, extra_params, … under Panel's
    names without "oauth_"."""
    options = {"basic_auth": basic_auth, "oauth_provider": oauth_provider, "cookie_secret": cookie_secret}
    options |= {f"oauth_{key}": value for key, value in oauth.items()}
    return checked_options({key: value for key, value in options.items() if value is not None})


def checked_options(options: Mapping[str, Any]) -> dict[str, Any]:
    """Check the logins in the options of Panel's server, read their file, and add a secret for cookies.

    Missing secrets come from Panel's environment variables (PANEL_OAUTH_KEY, …).

    Raises:
        ValueError: If logins are asked for but cannot work as intended.
    """
    basic_auth, provider = options.get("basic_auth"), options.get("oauth_provider")
    if basic_auth is not None and provider is not None:
        raise ValueError("--basic-auth and --oauth-provider cannot be combined; use one of them")
    if provider is not None or options.get("oauth_key") or options.get("oauth_secret"):
        _check_oauth(provider, options)
    elif basic_auth is None:
        return dict(options)
    secret = options.get("cookie_secret") or os.environ.get("PANEL_COOKIE_SECRET") or secrets.token_urlsafe(32)
    passwords = {} if basic_auth is None else {"basic_auth": passwords_of(basic_auth)}
    return {**options, **passwords, "cookie_secret": secret}


def _check_oauth(provider: str | None, options: Mapping[str, Any]) -> None:
    if not provider:
        raise ValueError("OAuth needs the name of its provider, as in --oauth-provider github")
    for name in CREDENTIALS.get(provider, ("key", "secret")):
        variable = f"PANEL_OAUTH_{name.upper()}"
        if not os.environ.get(variable, options.get(f"oauth_{name}") or "").strip():  # Panel prefers the variable
            raise ValueError(f"--oauth-provider {provider} needs its {name}; set {variable}, or pass --oauth-{name}")


def hub_prefix() -> str:
    """The path that leads to a server of this process through JupyterHub; empty without a hub."""
    prefix = os.environ.get("JUPYTERHUB_SERVICE_PREFIX", "")
    return f"{prefix.rstrip('/')}/proxy/" if prefix else ""
