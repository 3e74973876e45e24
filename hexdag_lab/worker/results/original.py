"""`Original`: a result in a worker's memory. Each node that reads it gets its own copy.

So a node may modify its inputs without affecting other nodes, retries or the stored result. The result is a pickle with
its large buffers stored separately, so that arrays and frames are stored without a copy and copied fast.
"""

from __future__ import annotations

import sys
from math import inf
from pickle import PickleBuffer
from typing import Any, NamedTuple, cast

from ...core.base.errors import SchemaError
from ...core.runs.value import Kept
from . import values


class Original(NamedTuple):
    """Codec and bytes of a value, as in `values.written`, and its large buffers."""

    codec: str
    data: bytes
    buffers: tuple[Any, ...] = ()

    def __reduce__(self) -> tuple[Any, ...]:  # Dask's scheduler uses an older pickle protocol, without buffers
        return Original, (self.codec, self.data, tuple(map(_bytes_of, self.buffers)))

    @property
    def size(self) -> int:
        """Bytes in memory."""
        return len(self.data) + (sum(memoryview(buffer).nbytes for buffer in self.buffers) if self.buffers else 0)

    def copy(self) -> Any:
        """A copy of the value."""
        return values.loaded(self.codec, self.data, map(_copied, self.buffers))

    def kept(self) -> Kept:
        """The value in encoded form, as from `values.encode`."""
        if not self.buffers:
            return values.kept(self.codec, self.data)
        return values.encode(values.loaded(self.codec, self.data, self.buffers))

    def apart(self) -> Original:
        """The same with copies of the buffers that other code still refers to: the node may have kept an array and
        could modify it later. Call this when no other reference to the value is left."""
        if not self.buffers:
            return self
        return self._replace(buffers=tuple(b if _is_alone(b) else PickleBuffer(_copied(b)) for b in self.buffers))


class Handle(NamedTuple):
    """A value that cannot be copied, such as a data set in an open file. All readers in a process share it."""

    value: Any
    size: int

    def copy(self) -> Any:
        """The object itself."""
        return self.value

    def kept(self) -> Kept:
        """Always raises a `SchemaError` that explains why the value cannot be stored."""
        return values.encode(self.value)

    def apart(self) -> Handle:
        """The same."""
        return self


def original(value: Any) -> Original | Handle:
    """The `Original` of a value; see `Original.apart`. Raises `SchemaError` if it can be neither copied nor shared."""
    beside: list[PickleBuffer] = []
    try:
        codec, data = values.written(value, beside)
    except SchemaError:
        size = values.rough_size(value)
        if size is None or size <= values.INLINE:
            raise
        return Handle(value, size)
    return Original(codec, data, tuple(beside))


def _bytes_of(buffer: Any) -> Any:
    """A buffer as a read-only array of bytes."""
    import numpy as np  # only here: most results have no large buffers

    return np.frombuffer(memoryview(buffer).toreadonly(), np.uint8)


def _copied(buffer: Any) -> Any:
    return _bytes_of(buffer).copy()  # unlike `bytearray`, numpy releases the GIL during the copy


def _is_alone(buffer: PickleBuffer) -> bool:
    """Whether nothing else refers to the memory of a buffer: its reference count is that of a new array."""
    import numpy as np

    return _references(buffer) <= _references(PickleBuffer(cast(Any, np.empty(1))))


def _references(buffer: PickleBuffer) -> float:
    """The highest reference count among the pickled array and the arrays that it is a view of."""
    import numpy as np

    most = 0.0
    array: Any = memoryview(buffer).obj
    while isinstance(array, np.ndarray):
        most, array = max(most, sys.getrefcount(array)), array.base
    return most if most and array is None else inf  # memory of something else, such as a file, which may be modified
