"""Amazon's binary event stream. It is stored as lines of JSON, so keys can be masked, and framed again for a replay.

A frame has its length, that of its headers, a checksum, the headers, a payload and a second checksum.
botocore cannot write frames, and need not be installed where they are read, so both are done here.
"""

from __future__ import annotations

import json
import struct
from collections.abc import Iterator
from zlib import crc32

from .formats.format import Json, as_object

EVENT_STREAM = "application/vnd.amazon.eventstream"
_PRELUDE_BYTES, _CHECKSUM_BYTES = 12, 4
_TEXT = 7  #: a type of header
_FIXED_BYTES = {0: 0, 1: 0, 2: 1, 3: 2, 4: 4, 5: 8, 8: 8, 9: 16}  #: by type; any other value begins with its length


def is_stored_form(content: bytes) -> bool:
    """A frame that began with this byte would have 2 GB."""
    return content.startswith(b"{")


def take_events(unread: bytearray) -> Iterator[Json]:
    """Remove the whole frames, and yield them as boto3 does: {"messageStop": {…}}. Raises `ValueError` for damage."""
    while len(unread) >= _PRELUDE_BYTES:
        length, headers_length = struct.unpack_from(">II", unread)
        if len(unread) < length:
            return
        frame = bytes(unread[:length])
        if _with_checksum(frame[:-_CHECKSUM_BYTES]) != frame:
            raise ValueError("a frame has a wrong checksum")
        del unread[:length]
        content = frame[_PRELUDE_BYTES:-_CHECKSUM_BYTES]
        yield _event_of(_read_headers(content[:headers_length]), content[headers_length:])


def _read_headers(data: bytes) -> dict[str, str]:
    headers = {}
    while data:
        name = data[1 : 1 + data[0]]
        data = data[1 + data[0] :]
        kind = int.from_bytes(data[:1])
        data = data[1:]
        length = _FIXED_BYTES.get(kind)
        if length is None:
            length = int.from_bytes(data[:2])
            data = data[2:]
        headers[name.decode()] = data[:length].decode(errors="replace")
        data = data[length:]
    return headers


def _event_of(headers: dict[str, str], payload: bytes) -> Json:
    fields = as_object(json.loads(payload or b"{}"))
    if kind := headers.get(":exception-type") or headers.get(":error-code"):
        return {"error": {"type": kind, "message": headers.get(":error-message", kind), **fields}}
    return {headers.get(":event-type", ""): fields}


def frames_of(stored: bytes) -> bytes:
    """Return the stream of some stored events."""
    return b"".join(_frame(name, fields) for line in stored.splitlines() for name, fields in json.loads(line).items())


def _frame(event_type: str, fields: Json) -> bytes:
    named = {":event-type": event_type, ":message-type": "event"}
    if event_type == "error":
        named = {":exception-type": fields["type"], ":message-type": "exception"}
    named[":content-type"] = "application/json"
    headers = b"".join(_header(name.encode(), value.encode()) for name, value in named.items())
    content = headers + json.dumps(fields).encode()
    lengths = struct.pack(">II", _PRELUDE_BYTES + len(content) + _CHECKSUM_BYTES, len(headers))
    return _with_checksum(_with_checksum(lengths) + content)


def _header(name: bytes, value: bytes) -> bytes:
    return bytes([len(name)]) + name + struct.pack(">BH", _TEXT, len(value)) + value


def _with_checksum(data: bytes) -> bytes:
    return data + crc32(data).to_bytes(_CHECKSUM_BYTES)
