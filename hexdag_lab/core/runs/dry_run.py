"""`DryRun`: the settings of a run that lists its actions, and does not run them."""

from __future__ import annotations

import re
from collections.abc import Iterable
from urllib.parse import unquote, urlsplit

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief

_HOST = re.compile(r"(?:https?://)?(?P<host>(?:[\w.-]+|\[[0-9a-f:]+\])(?::\d{1,5})?)(?P<path>/[^\s?#*]*)?", re.I)
_DEFAULT_PORTS = {"http": 80, "https": 443}


@record
class DryRun:
    """`allow` has the hosts to which any request may go. One without a port stands for all its ports.

    One with a path, such as "shop.example.com/search", stands for that path and those below it.
    """

    allow: tuple[str, ...] = ()

    def allows(self, url: str) -> bool:
        parts = urlsplit(url)
        host = parts.hostname or ""
        if ":" in host:  # IPv6
            host = f"[{host}]"
        port = parts.port or _DEFAULT_PORTS.get(parts.scheme)
        entries = (each.partition("/") for each in self.allow)
        return any(_is_below(parts.path, path) for name, _, path in entries if name in (host, f"{host}:{port}"))


def _is_below(path: str, allowed: str) -> bool:
    if not allowed:
        return True
    is_climbing = ".." in unquote(path).split("/")
    return not is_climbing and f"{path}/".startswith(f"/{allowed}/")


def dry_run_of(dry_run: object, allow: object) -> DryRun | None:
    """Return what the user's `dry_run=` and `allow=` ask for; None for a real run."""
    if not isinstance(dry_run, bool):
        raise SchemaError(f"dry_run= must be True or False, not {brief(dry_run)}")
    hosts = hosts_in(allow)
    if dry_run:
        return DryRun(hosts)
    if hosts:
        raise SchemaError("allow= is for a dry run, and a real run may reach any host; add dry_run=True, or remove it")
    return None


def hosts_in(allow: object) -> tuple[str, ...]:
    if allow is None:
        return ()
    if isinstance(allow, str | bytes) or not isinstance(allow, Iterable):
        raise SchemaError(f'allow= takes a list of hosts, as in allow=["search.example.com"], not {brief(allow)}')
    return tuple(sorted({_checked_host(each) for each in allow}))


def _checked_host(given: object) -> str:
    if isinstance(given, str) and (match := _HOST.fullmatch(given)):
        return match["host"].lower() + (match["path"] or "").rstrip("/")
    fix = 'name a whole host, such as "localhost:6333", or one with a path, such as "shop.example.com/search"'
    raise SchemaError(f"a dry run cannot allow {brief(given)}; {fix}")
