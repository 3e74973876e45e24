"""Keeps the surroundings of a run in the store, encrypted with the lab's key, and the notices for its holder.

The holder is the process whose run it is. It writes the surroundings, and the leader reads them. They go through the
store, so that they also reach a leader in another process, and the next leader after a crash.
"""

from __future__ import annotations

import json
import pickle
import secrets
import zlib
from collections.abc import Iterable
from typing import NamedTuple

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from ...core.runs.surroundings import RunNotice, Surroundings
from ...ports import Store
from ..journal import store_schema
from ..journal.hmac_key import HmacKey

NONCE = 12  #: bytes


class Holder(NamedTuple):
    """The process whose run it is, the lease that it holds while its lab is open, and its surroundings."""

    process: str
    lease: str
    surroundings: Surroundings

    async def is_alive(self, store: Store) -> bool:
        """Return whether its lab is still open."""
        return (await store.holder(self.lease) or "").startswith(self.process)

    def encrypted(self, run: str, hmac_key: HmacKey) -> bytes:
        """Return it as the store keeps it."""
        nonce = secrets.token_bytes(NONCE)
        return nonce + _cipher(hmac_key).encrypt(nonce, zlib.compress(pickle.dumps(tuple(self)), 1), run.encode())


async def holder_of(store: Store, run: str, hmac_key: HmacKey) -> tuple[Holder | None, int]:
    """Return the holder of a run, and the revision of its key. None if there is none that this lab can read."""
    value = await store.get(store_schema.surroundings(run))
    if value is None:
        return None, 0
    try:
        data = _cipher(hmac_key).decrypt(value.data[:NONCE], value.data[NONCE:], run.encode())
        return Holder(*pickle.loads(zlib.decompress(data))), value.rev  # only the lab's key can have written it
    except (InvalidTag, ValueError, TypeError):
        return None, value.rev


def _cipher(hmac_key: HmacKey) -> AESGCM:
    return AESGCM(bytes.fromhex(hmac_key.mac("aes-gcm", "surroundings")))


def pack_notices(process: str, notices: Iterable[RunNotice]) -> bytes:
    """Return the notices for a process as the store keeps them."""
    return json.dumps({process: [(notice.key, notice.text, notice.if_seeded) for notice in notices]}).encode()


async def notices_for(store: Store, run: str, process: str) -> list[RunNotice]:
    """Return the notices of a run for a process."""
    value = await store.get(store_schema.notices(run))
    try:
        return [] if value is None else [RunNotice(*row) for row in json.loads(value.data).get(process, ())]
    except (ValueError, TypeError, AttributeError):  # nothing depends on them
        return []
