"""`Webhook`: tells people by a POST of JSON, signed, so that its receiver knows whose it is, and that it is no old one.

The signature is HMAC-SHA256 over "TIMESTAMP.BODY" in the header `Hexdag-Signature`, as "sha256=HEX"; the timestamp, in
whole unix seconds, is in `Hexdag-Timestamp`. Neither the secret nor the path of the address, which often is one, gets
into logs or texts.
"""

from __future__ import annotations

import asyncio
import hmac
import json
import logging
import os
import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from hashlib import sha256
from importlib.util import find_spec
from math import inf
from urllib.parse import urlsplit

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.support.own_traffic import own_traffic

from .notices import Notice
from .notifier import NotDelivered

SECONDS = 10.0
LATER = frozenset({408, 425, 429})  #: statuses below 500 after which the same request may do
_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


@dataclass(frozen=True)
class Webhook:
    """An address that receives each notice as a POST of JSON. Needs the extra `webhook`.

    The lab tries up to eight times if it gets no answer, 408, 425, 429 or 5xx. A notice has these fields:

    - `id` stays the same when the notice is sent again, even after a crash.
    - `type` is "needed" or "reminder". With `about=`, it can also be "failed", "rests" or "warning".
      A warning with the `kind` "approvals" also comes without that: a change touches the `approve=` of calls that
      `person` decides. If they are needed for that change, `approvals` says so instead.
    - `person`, `proposal` and `summary` say who is needed, and for what. A question has `question` and `options`
      instead of `proposal`.
    - `count` says how many calls of one tool, or questions of a map's items, wait. The other fields are those of the
      oldest, without its arguments.
    - `waited` is in the reminder of a queue's request that has waited for a day, and has its seconds. `count` then says
      how many have waited as long or longer.
    - `reason` is the proposer's text, cut to 500 characters.
    - `new_code` and `set_by_hand` name up to 20 nodes or inputs whose code or values need review.
    - `opened_at` and `deadline` are in Unix time.

    Args:
        url: The address, with "http" or "https".
        secret: The name of the environment variable that holds the secret for signing notices.
        seconds: The timeout for one whole request.

    Raises:
        HexdagError: If the extra is not installed.
        SchemaError: If an argument is invalid, or the variable is empty.

    Example:
        >>> lab.notify(hx.Webhook(url, secret="HOOK_SECRET"))
    """

    url: str = field(repr=False)
    secret: str
    seconds: float = SECONDS

    def __post_init__(self) -> None:
        if find_spec("httpx") is None:
            raise HexdagError("a webhook needs the package httpx; in a clone, run pip install '.[webhook]'")
        if not _VARIABLE.fullmatch(self.secret):
            raise SchemaError(
                "secret must be the name of an environment variable, not the secret: secret='HOOK_SECRET'"
            )
        object.__setattr__(self, "url", str(self.url))  # it may be a URL object, or a path by mistake
        try:
            parts = urlsplit(self.url)
            fits = parts.scheme in ("http", "https") and bool(parts.hostname) and parts.port != 0
        except ValueError:  # of a port or an address that is none
            fits = False
        if not fits:
            raise SchemaError("url must be the webhook's address: 'https://host/path'")
        if isinstance(self.seconds, bool) or not 0 < self.seconds < inf:
            raise SchemaError(f"seconds must be a number above 0, not {self.seconds!r}")
        self._key()

    @property
    def host(self) -> str:
        """The address, without the parts that may be secret."""
        parts = urlsplit(self.url)
        return f"{parts.scheme}://{parts.hostname}" + (f":{parts.port}" if parts.port else "")

    def deliver(self, notice: Notice) -> None:
        """Post a notice.

        Raises:
            NotDelivered: If the address does not accept it in time.
        """
        import httpx

        body = json.dumps(notice.body).encode()
        try:
            with _unlogged(), own_traffic():
                status = asyncio.run(self._status(body))
        except SchemaError as error:  # the variable existed when the webhook was created
            raise NotDelivered(str(error), again=True) from None
        except TimeoutError:
            raise NotDelivered(f"{self.host} did not respond within {self.seconds:g} s", again=True) from None
        except (httpx.HTTPError, httpx.InvalidURL, OSError) as error:
            again = not isinstance(error, httpx.InvalidURL)
            raise NotDelivered(f"{self.host} cannot be reached: {type(error).__name__}", again) from None
        if not 200 <= status < 300:
            raise NotDelivered(f"{self.host} answered {status}", again=status >= 500 or status in LATER)

    async def _status(self, body: bytes) -> int:
        import httpx

        now = int(time.time())
        headers = {
            "Content-Type": "application/json",
            "Hexdag-Timestamp": str(now),
            "Hexdag-Signature": f"sha256={signature(self._key(), now, body)}",
        }
        async with (
            asyncio.timeout(self.seconds),  # httpx has no limit for a whole request
            httpx.AsyncClient(timeout=self.seconds) as client,
            client.stream("POST", self.url, content=body, headers=headers) as response,
        ):
            return response.status_code  # the rest of the answer may have private data

    def _key(self) -> bytes:
        value = os.environ.get(self.secret, "")
        if not value:
            raise SchemaError(f"the environment variable {self.secret} is empty: set it to the secret of {self.host}")
        return value.encode()


class _OtherThreads(logging.Filter):
    """Lets messages of other threads pass."""

    def filter(self, record: logging.LogRecord) -> bool:
        return record.thread != threading.get_ident()


@contextmanager
def _unlogged() -> Iterator[None]:
    """httpx logs whole addresses, whose path may be a secret, so its messages are dropped in this thread."""
    log, others = logging.getLogger("httpx"), _OtherThreads()
    log.addFilter(others)
    try:
        yield
    finally:
        log.removeFilter(others)


def signature(secret: bytes, timestamp: int, body: bytes) -> str:
    """The value that a receiver compares: HMAC-SHA256 (hexadecimal) of the timestamp, a full stop and the received
    body."""
    return hmac.new(secret, f"{timestamp}.".encode() + body, sha256).hexdigest()
