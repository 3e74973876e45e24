"""The hash chain over a run's journal, which reveals later changes.

Each commit adds one link to the stream `chain/RUN`. It has the range of its rows, and a hash over the previous link and
these rows. The last link and its time are the head, which is signed with the lab's key and stored in the run's summary.
Rows, link and head are part of the same commit. The chain cannot reveal that the whole store was replaced by an older
copy. To detect that, save a head elsewhere with `hexdag-lab audit RUN --save FILE`.

There is one link for each commit, not for each row: the rows keep their format, and an audit finds the commit.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Sequence
from typing import Any, NamedTuple

from hexdag_lab.core.base.canon import digest
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.votes.signed import Claims, Proof, canonical_text
from hexdag_lab.ports import Store

from . import store_schema
from .agent_keys import good, sign
from .hmac_key import HmacKey
from .journal import rows_of

HEAD = "hexdag-lab head 1"
_log = logging.getLogger(__name__)


class Link(NamedTuple):
    """A commit with the rows from `after` + 1 to `seq`; `hash` (hexadecimal) covers these and all earlier ones."""

    after: int
    seq: int
    hash: str


def begin(run: str, after: int = 0) -> Link:
    """The start of a chain: at row 0, or after the rows of a journal from a release without chains."""
    return Link(after, after, digest(b"hexdag-lab chain 1", run.encode(), str(after).encode()).hex())


def linked(link: Link, rows: Sequence[bytes]) -> Link:
    """The link for new rows after another link."""
    return Link(link.seq, link.seq + len(rows), digest(bytes.fromhex(link.hash), *rows).hex())


def pack(link: Link) -> bytes:
    """A link as a row."""
    return json.dumps(link._asdict(), separators=(",", ":")).encode()


def unpack(row: bytes) -> Link:
    """The link in a row. Raises `SchemaError` if it is not valid."""
    try:
        link = Link(**json.loads(row))
        if not 0 <= link.after <= link.seq or len(bytes.fromhex(link.hash)) != 32:
            raise ValueError("it covers no rows, or has no hash")
    except (ValueError, TypeError, RecursionError) as error:
        raise SchemaError(f"this is not a link of a hash chain: {error}") from error
    return link


def signed_head(run: str, link: Link, at: float, hmac_key: HmacKey) -> Proof:
    """The head of a run's chain at a time (unix seconds), signed with the lab's key."""
    said: Claims = {"type": HEAD, "run": run, "seq": link.seq, "hash": link.hash, "at": round(at)}
    return sign(hmac_key.signer, canonical_text(said))


def packed_head(head: Proof) -> dict[str, str]:
    """A head as data for a run's summary, or for a file."""
    return {"text": head.text, "signature": head.signature, "key": head.key}


def unpacked_head(data: Any) -> Proof:
    """The inverse of `packed_head`. Raises `SchemaError` if the data or the signature is not valid."""
    if not isinstance(data, dict) or not all(isinstance(data.get(name), str) for name in ("text", "signature", "key")):
        raise SchemaError("this is not the head of a journal")
    head = Proof(data["text"], data["signature"], data["key"])
    if not good(head):
        raise SchemaError("the signature of this head does not match its text")
    if head.claims.get("type") != HEAD:
        raise SchemaError("the signed text is not the head of a journal")
    return head


async def last_link(store: Store, run: str, seq: int) -> Link:
    """The last stored link of a journal with `seq` rows. Pass it to `continued`."""
    rows = await rows_of(store, store_schema.chain(run))
    if not rows:
        return begin(run, seq)
    try:
        return unpack(rows[-1].data)
    except SchemaError:
        return begin(run, 0)


def continued(run: str, link: Link, seq: int) -> Link:
    """The link from which a journal with `seq` rows continues. A mismatch is logged, and an audit will find it."""
    if link.seq != seq:
        _log.warning("the journal of run %s was changed; to see where: hexdag-lab audit %s", run, run)
    return link._replace(seq=seq)
