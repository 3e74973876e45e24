"""`ValueRef`: a reference to a stored value."""

from __future__ import annotations

from typing import Any, NamedTuple

from hexdag_lab.core.base.codec import decode, encode, register

DATA_CODECS = ("json", "json+zlib", "plain")  #: reading these runs no code, so they need no signature
_ALWAYS_STORED = 6  #: fields of a `ValueRef`, up to `where`


class ValueRef(NamedTuple):
    """A reference to an encoded result or input.

    codec    "json", "json+zlib", "plain" or "pickle";  size in bytes;  sha256 of the bytes, hexadecimal
    inline   the bytes themselves, if there are few
    mac      HMAC of codec, hash and parts with the lab's key, hexadecimal; a pickle without a valid one is never loaded
    where    "inline", "blob" (stored under its hash) or "pool" (only in workers' memory, not saved yet)
    metrics  of a preview that is a blob: its metrics as JSON, so that the core can read the objective
    parts    of a value that is stored as several blobs: their names. `sha256` then identifies it, but names no blob.
             Of a poll: see `core.machine.queues.listing`
    fields   of a pickle in a queue, or of a tool: what readers are shown of it, see `serialization.shown_fields`
    unordered  of an answer's result: a digest that ignores the order of its rows, see `serialization.row_order`
    is_database  of an input: it is or holds an `hx.Database`;  servers  the keys of those that are on servers
    """

    codec: str
    size: int
    sha256: str
    inline: bytes | None = None
    mac: str = ""
    where: str = "inline"
    metrics: bytes = b""
    parts: tuple[str, ...] = ()
    fields: bytes = b""
    unordered: str = ""
    is_database: bool = False
    servers: tuple[str, ...] = ()

    @property
    def blobs(self) -> tuple[str, ...]:
        """The names of all blobs that this value needs. Other values may need some of them too."""
        return (self.parts or (self.sha256,)) if self.where == "blob" else ()

    def __repr__(self) -> str:
        return f"<ValueRef {self.sha256[:12]}: {self.size:,} bytes of {self.codec}, {self.where}>"


def _to_data(ref: ValueRef) -> dict[str, Any]:
    """Empty later fields are left out, because signatures cover the form that earlier releases wrote."""
    length = len(ref)
    while length > _ALWAYS_STORED and not ref[length - 1]:
        length -= 1
    return {"v": encode(ref[:length])}


# Journals keep the tag that it was released with.
register(ValueRef, "Kept", _to_data, lambda data: ValueRef(*decode(data["v"])))
