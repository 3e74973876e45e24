"""Signed ballots and proposals: the text that an agent's signature covers.

The text is JSON in the canonical form of RFC 8785, with an Ed25519 signature (RFC 8032) over its UTF-8 bytes, so that
standard tools can create and verify it. It contains:

- the run, by its id and its `origin`, because two labs may both have a "run-1"
- the proposal and the digest of its content
- the signer and their role
- a counter, which rises with each signature of that signer in that run
- the time at which it expires

Signatures are created and verified in `runtime`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from functools import lru_cache
from types import MappingProxyType
from typing import Any

import rfc8785

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.errors import SchemaError

LIFETIME = 3600  #: seconds until a signature expires, by default
BALLOT = "hexdag-lab ballot 1"
PROPOSAL = "hexdag-lab proposal 1"
ANSWER = "hexdag-lab answer 1"
MESSAGE = "hexdag-lab message 1"
RATING = "hexdag-lab rating 1"
TRIAL = "hexdag-lab trial 1"
EXPERIMENT = "hexdag-lab experiment 1"

Claims = Mapping[str, str | int]
"""The content of a signed text: field -> text or whole number."""


@record
class Proof:
    """A signed text with its signature (128 hexadecimal digits) and the public key (64)."""

    text: str
    signature: str
    key: str

    @property
    def claims(self) -> Claims:
        """The content of the text; empty if it is not valid JSON."""
        return _claims_in(self.text)

    @property
    def counter(self) -> int:
        """The signer's counter; 0 if it is missing."""
        return whole(self.claims.get("counter"))

    @property
    def expires(self) -> int:
        """When the signature expires, in unix seconds; 0 if it is missing."""
        return whole(self.claims.get("expires"))


@lru_cache(maxsize=16)
def _claims_in(text: str) -> Claims:
    """Cached, because each text is read several times in a row."""
    try:
        found = json.loads(text)
    except ValueError, RecursionError:
        return {}
    return MappingProxyType(found) if isinstance(found, dict) else {}


def whole(value: Any) -> int:
    """`value` if it is an int, else 0."""
    return value if type(value) is int else 0


#: A fast path: for simple claims it gives the same text as `rfc8785`, which takes longer than the signature itself.
_PLAIN = json.JSONEncoder(separators=(",", ":"), sort_keys=True, ensure_ascii=False, check_circular=False)


def _is_plain(key: str, value: Any) -> bool:
    """Whether the fast path is correct for a claim: an ASCII key, and a text or an int that a float can hold."""
    return key.isascii() and (type(value) is str or (type(value) is int and -(2**53) < value < 2**53))


def canonical_text(claims: Claims) -> str:
    """Claims as JSON in the canonical form of RFC 8785. Raises `SchemaError` if they have none."""
    try:
        if all(map(_is_plain, claims, claims.values(), strict=False)):
            text = _PLAIN.encode(dict(claims))
            text.encode()  # raises for half of a surrogate pair
            return text
        return rfc8785.dumps(dict(claims)).decode()
    except (ValueError, RecursionError) as error:  # rfc8785's own errors are ValueErrors, as are those of UTF-8
        raise SchemaError(f"cannot sign this, because it has no canonical JSON form: {error}") from error


def is_canonical(text: str) -> bool:
    """Whether a text is an object in canonical form."""
    try:
        found = json.loads(text)
        return isinstance(found, dict) and rfc8785.dumps(found).decode() == text
    except ValueError, RecursionError:
        return False
