"""Writes values to a blob store, and reads them. Each blob is checked against its name, once, before it is used."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from hexdag_lab.blobs import FileBlobs
from hexdag_lab.core.runs.value import ValueRef

from . import values
from .changed_classes import with_new_defaults
from .original import Original, UncopiedValue, original

ReadBlob = Callable[[str], bytes]
WriteBlob = Callable[[bytes], str]
_LENGTH = 8  #: bytes that give the length of a part which travels inline


def keep(value: Any, put: WriteBlob) -> ValueRef:
    """Encode a value. A large one is written to the blob store. Raises `SchemaError` if it cannot be encoded."""
    made = original(value)
    return made.kept() if made.size <= values.INLINE else write(made, put)


def write(made: Original | UncopiedValue, put: WriteBlob) -> ValueRef:
    """Write a value to the blob store, and return the reference to it."""
    if isinstance(made, UncopiedValue) or not made.buffers:
        return as_blob(made.kept(), put)
    from . import parts  # loads numpy, which is slow

    names = parts.write(made.data, made.buffers, made.layouts, put)
    # A value has the hash of its whole pickle however it is stored, so cached results of earlier releases are found.
    size, digest = values.measured(made.as_written())
    return ValueRef(made.codec, size, digest, where="blob", parts=tuple(names))


def as_blob(ref: ValueRef, put: WriteBlob) -> ValueRef:
    """Move the inline bytes of a value to the blob store."""
    put(ref.inline or b"")
    return ref._replace(inline=None, where="blob")


def read(ref: ValueRef, fetch: ReadBlob) -> Any:
    """Return a stored value. Raises `SchemaError` if it is damaged, or cannot be read in this process."""
    if ref.inline is not None and not ref.parts:
        return values.decode(ref, ref.inline)
    return fetched(ref, fetch).itself()


def read_for_case(ref: ValueRef, fetch: ReadBlob) -> Any:
    """Like `read`, for a value or a result of a case, which may be older than some fields of its classes."""
    value = read(ref, fetch)
    return with_new_defaults(value) if ref.codec == "pickle" else value


def fetched(ref: ValueRef, fetch: ReadBlob) -> Original:
    """Return the checked bytes of a value in the blob store, in memory of their own."""
    if not ref.parts:
        return Original(ref.codec, _blob(ref.sha256, fetch))
    from . import parts

    if ref.inline is None:
        data, buffers = parts.read(_blob(name, fetch) for name in ref.parts)
    else:
        data, buffers = parts.read(map(values.checked, ref.parts, _unpacked(ref.inline), strict=False))
    return Original(ref.codec, data, tuple(buffers))


def carried(ref: ValueRef, fetch: ReadBlob) -> ValueRef:
    """Return a reference with all its bytes inline, for a reader without the blob store. Nothing is unpickled."""
    if ref.inline is not None:
        return ref
    if not ref.parts:
        return ref._replace(inline=fetch(ref.sha256))
    blobs = map(fetch, ref.parts)
    return ref._replace(inline=b"".join(part for blob in blobs for part in (len(blob).to_bytes(_LENGTH), blob)))


def _unpacked(inline: bytes) -> Iterator[bytes]:
    end = 0
    while True:
        start = end + _LENGTH
        end = start + int.from_bytes(inline[end:start])
        yield inline[start:end]


def _blob(name: str, fetch: ReadBlob) -> bytes:
    checks_itself = getattr(fetch, "__func__", None) is FileBlobs.get
    return fetch(name) if checks_itself else values.checked(name, fetch(name))
