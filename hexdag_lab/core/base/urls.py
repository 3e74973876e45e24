"""URLs without their passwords, for everything that people or other programs can read."""

from __future__ import annotations

import re

_HOST = r"(?:(?:[\w.-]+|\[[\w:.%]+\])(?::\d{1,5})?|:\d{1,5})"
HOSTS = re.compile(rf"{_HOST}(?:,{_HOST})*")  #: names or IP addresses, with or without ports

_SCHEME = re.compile(r"[\w+.-]+:/+")
_VALID = re.compile(rf"(?:[^/?#]*@)?({HOSTS.pattern}(?:/[\d/]*)?(?:\?lab=[^&#]*)?)")
_CLEAR_HOST = re.compile(rf"(?:[^?#=]*@)?({_HOST})(?:[/,;?#][^@]*)?")
_IN_TEXT = re.compile(r"""(?<=")[\w+.-]+://(?:[^"\\\n]|\\.)*(?=")|(?<![\w+.-])[\w+.-]+://\S*[^\s"',.;:)]""")
_SECRET = re.compile(r"@|(?:password|pwd|token|secret|key)=", re.IGNORECASE)
_PASSWORD_OR_QUERY = re.compile(r"://[^/:@]*:(.*)@|\?(.+)")  # the query of a signed link is a secret, too


def without_password(url: str) -> str:
    """Return a store's URL without its user, password and token.

    A valid URL still names the same lab. In a malformed one the password can be anywhere, so "…" replaces
    everything that is not clearly a host."""
    if url.startswith(("sqlite:///", "memory://")):
        return url
    scheme = found[0] if (found := _SCHEME.match(url)) else ""
    rest = url.removeprefix(scheme)
    if not re.search(r"[:@=?#]", rest) and not (scheme and "/" in rest):
        return url
    if valid := _VALID.fullmatch(rest):
        return scheme + valid[1]
    host = _CLEAR_HOST.fullmatch(rest)
    return f"{scheme}{host[1] if host else ''}…"


def without_secrets(text: str, url: str) -> str:
    """Return a text in which "***" stands for the password and the query of `url`.

    The URL's path stays, so this suits the place of blobs, where the path is what a reader needs to know."""
    for match in _PASSWORD_OR_QUERY.finditer(url):
        if secret := match[1] or match[2]:
            text = text.replace(f":{secret}@", ":***@").replace(f"?{secret}", "?***")
    return text


def has_password(url: str) -> bool:
    """Whether a URL of any kind has a login, or an option such as "token=…"."""
    return bool(_SECRET.search(url)) and without_password(url) != url


def hide_passwords(text: str) -> str:
    """Return a text in which "***" stands for the password of each URL."""

    def hidden(url: re.Match[str]) -> str:
        return without_password(url[0]).replace("://", "://***@", 1) if has_password(url[0]) else url[0]

    return _IN_TEXT.sub(hidden, text)
