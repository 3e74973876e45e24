"""The stored copy of what a queue's source has returned: a line with the codec and the queue, and then the value.

The leader deletes a copy after the next poll. Because of that first line, no other queue or value shares its blob.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from hexdag_lab.core.base.errors import SchemaError

from . import values


def pack_copy(queue: str, result: Mapping[Any, Any]) -> bytes:
    """Return the blob for a source's result. A case that cannot be stored has failed, and is left out."""
    try:
        codec, data = values.serialize(result)
    except SchemaError:
        codec, data = values.serialize({key: value for key, value in result.items() if _can_store((key, value))})
    header = json.dumps({"codec": codec, "poll_of": queue})
    return b"\n".join([header.encode(), data])


def unpack_copy(blob: bytes) -> tuple[str, bytes]:
    """Return the codec and the bytes of the result."""
    header, _, data = blob.partition(b"\n")
    return json.loads(header)["codec"], data


def _can_store(value: Any) -> bool:
    try:
        values.serialize(value)
    except SchemaError:
        return False
    return True
