"""Values as bytes: JSON if that preserves the types, else a pickle.

A pickle is only read after a check of its origin (see `runtime.journal.hmac_key`). The third codec, `plain`, is for
results of a study, and for values that would be JSON if they held no `hx.Score` or `hx.Picture`. How a worker holds a
result in its memory is in the module `original`.
"""

from __future__ import annotations

import io
import json
import zlib
from collections.abc import Iterable
from contextlib import suppress
from hashlib import sha256
from math import isfinite
from pickle import PickleBuffer
from typing import Any

from pydantic_core import from_json

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import DirectedNumber
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.pickler import Pickler, loads
from hexdag_lab.support.open_figures import figures_closed

from .changed_classes import describe_lost_class
from .columns import LARGE, BufferPickler
from .picture import Picture

INLINE = 64 * 1024  #: bytes; up to this size, a result is part of its report and stored in the journal
MIN_COMPRESSED = 2048  #: bytes
MAX_COMPRESSED = 64 * 1024**2  #: bytes, so that a small report cannot fill the memory of its reader
_JSON = json.JSONEncoder(separators=(",", ":"), ensure_ascii=False)
MAX_DEPTH, MAX_ITEMS = 20, 100_000  #: larger values are pickled without a check whether JSON preserves them


def encode(value: Any) -> ValueRef:
    """A value in encoded form, its bytes inline. Raises `SchemaError` if it cannot be written."""
    return kept(*serialize(value))


def kept(codec: str, data: bytes) -> ValueRef:
    """The `ValueRef` for encoded bytes, with the bytes inline."""
    return ValueRef(codec, len(data), sha256(data).hexdigest(), data)


def compress(value: ValueRef) -> ValueRef:
    """Return inline JSON in fewer bytes, and anything else as it is."""
    if value.codec != "json" or value.inline is None or not MIN_COMPRESSED <= value.size <= MAX_COMPRESSED:
        return value
    return kept("json+zlib", zlib.compress(value.inline, 3))


def serialize(value: Any, buffers: list[PickleBuffer] | None = None) -> tuple[str, bytes]:
    """Encode a value, and return the name of its codec and its bytes. Raises `SchemaError` if no codec can.

    If a list `buffers` is given, large buffers are appended to that list instead of being copied into the bytes.
    """
    # Two shortcuts for common results, because JSON's encoder is slow to start.
    if value is None:
        return "json", b"null"
    if type(value) is int and value.bit_length() < 64:
        return "json", b"%d" % value
    codec = _codec_for(value)
    if codec == "json" and (data := _json_bytes(value)) is not None:
        return "json", data
    if codec == "plain":  # like JSON, but with an `hx.Score` or an `hx.Picture` in it
        from . import plain  # loads numpy, which is slow

        with suppress(plain.NotPlain):  # a user's subclass of `Score` has to be pickled
            return "plain", plain.dumps(value)
    return "pickle", pickled(value, buffers)


def deserialize(codec: str, data: bytes, buffers: Iterable[Any] = (), *, writable: bool = True) -> Any:
    """Decode the bytes from `serialize`, and return the value. Raises `SchemaError` if this process cannot read them.

    `buffers` are those that `serialize` has set aside. Arrays come back writable; with `writable=False`,
    those that were read-only stay so.
    """
    if codec == "plain":
        from . import plain  # loads numpy, which is slow

        return plain.loads(data)
    try:
        if codec == "json":
            return from_json(data)
        if codec == "json+zlib":  # from `compress`. The limit keeps a few bytes from filling this process's memory
            return from_json(zlib.decompressobj().decompress(data, MAX_COMPRESSED))
        with figures_closed(data):  # unpickling a Matplotlib figure opens it, and Jupyter would draw it
            return loads(data, buffers, writable=writable)
    except (Exception, SystemExit) as error:  # unpickling runs any class's own code
        may_lack_class = isinstance(error, ImportError | AttributeError)
        fix = describe_lost_class(data) if may_lack_class else ""
        fix = fix or "give new fields of its class a default, or install its packages in the version that wrote it"
        raise SchemaError(f"cannot read a stored value ({type(error).__name__}: {error}); {fix}") from error


def decode(ref: ValueRef, data: bytes) -> Any:
    """The value that was encoded. Raises `SchemaError` if the bytes are damaged, or cannot be read in this process."""
    return deserialize(ref.codec, checked(ref.sha256, data))


def checked(digest: str, data: bytes) -> bytes:
    """The same bytes. Raises `SchemaError` if they do not have this SHA-256."""
    if sha256(data).hexdigest() != digest:
        raise SchemaError("a stored value is damaged: its bytes do not match their hash")
    return data


def in_pool(size: int) -> ValueRef:
    """The `ValueRef` for a value that stays in a worker's memory."""
    return ValueRef("pickle", size, "", None, where="pool")


def rough_size(value: Any) -> int | None:
    """The bytes that an array or a frame reports, without encoding it; None for other values."""
    try:
        if getattr(value.dtype, "hasobject", False):
            return None  # `nbytes` would only count pointers
        size = value.nbytes
    except Exception:  # a class without these attributes, or with others
        return _size_of_frame(value)
    return size if type(size) is int else None


def _size_of_frame(value: Any) -> int | None:
    try:
        return int(sum(value.memory_usage(index=True)))
    except Exception:  # a class without these attributes, or with others
        return None


def as_json(value: Any) -> bytes | None:
    """A value as JSON; None if that would not preserve it."""
    return _json_bytes(value) if _codec_for(value) == "json" else None


def _json_bytes(value: Any) -> bytes | None:
    try:
        return _JSON.encode(value).encode()
    except UnicodeEncodeError:  # half of a surrogate pair, as in names of files
        return None


def _codec_for(value: Any) -> str:
    """The simplest codec that preserves a value with its types. Very deep or long values are not checked."""
    codec = "json"
    todo, seen = [(value, 0)], 0
    while todo:
        item, depth = todo.pop()
        kind, seen = type(item), seen + 1
        if item is None or kind is bool or kind is str:
            continue
        if kind is int:
            if item.bit_length() >= 1000:
                return "pickle"
        elif kind is float:
            if not isfinite(item):
                return "pickle"
        elif depth >= MAX_DEPTH or seen + len(todo) > MAX_ITEMS:
            return "pickle"
        elif kind is list:
            todo += [(inner, depth + 1) for inner in item]
        elif kind is dict and all(type(key) is str for key in item):
            todo += [(inner, depth + 1) for inner in item.values()]
        elif issubclass(kind, DirectedNumber) or kind is Picture:
            codec = "plain"
        else:
            return "pickle"
    return codec


def pickled(value: Any, buffers: list[PickleBuffer] | None = None) -> bytes:
    """A value as a pickle; `buffers` as for `serialize`. Raises `SchemaError`."""
    file = io.BytesIO()
    if buffers is None:
        _dump(value, Pickler(file, protocol=5))
        return file.getvalue()

    def is_part(buffer: PickleBuffer) -> bool:
        if memoryview(buffer).nbytes <= LARGE:
            return True
        buffers.append(buffer)
        return False

    _dump(value, BufferPickler(file, protocol=5, buffer_callback=is_part))
    return file.getvalue()


def measured(value: Any) -> tuple[int, str]:
    """The size and the SHA-256 of `pickled(value)`, without the memory for it. Raises `SchemaError`."""
    file = _Hashing()
    _dump(value, Pickler(file, protocol=5))
    return file.size, file.hash.hexdigest()


class _Hashing:
    def __init__(self) -> None:
        self.size, self.hash = 0, sha256()

    def write(self, data: bytes) -> None:
        raw = PickleBuffer(data).raw()
        self.size += raw.nbytes
        self.hash.update(raw)


def _dump(value: Any, pickler: Pickler) -> None:
    # Not `pickle`, which would import the user's script to find a class, and so run the script again.
    try:
        pickler.dump(value)
    except Exception as error:  # pickling runs any class's own code
        if "'coroutine' object" in str(error):
            raise SchemaError("cannot store a coroutine, a call that has not run; put await before it") from error
        raise SchemaError(
            f"cannot store a {type(value).__module__}.{type(value).__qualname__} ({error}); "
            "return plain data, an array or a frame, and open files, generators and connections inside the node"
        ) from error
