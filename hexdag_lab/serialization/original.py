"""`Original`: a result in a worker's memory. Each node that reads it gets its own copy.

So a node may modify its inputs without affecting other nodes, retries or the stored result. The result is a pickle with
its large buffers stored separately, so that arrays and frames are stored without a copy and copied fast.
Most results have no such buffers, so the modules that need numpy are imported late.
"""

from __future__ import annotations

import sys
from math import inf
from pickle import PickleBuffer
from typing import TYPE_CHECKING, Any, NamedTuple, cast

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.runs.value import ValueRef

from . import values

if TYPE_CHECKING:
    from .parts import Layout


class Original(NamedTuple):
    """Codec and bytes of a value, as in `values.serialize`, its large buffers, and how those are to be stored."""

    codec: str
    data: bytes
    buffers: tuple[Any, ...] = ()
    layouts: tuple[Layout, ...] = ()
    unordered: str = ""  #: as in `ValueRef`; only plain data has it, and that has no buffers

    def __reduce__(self) -> tuple[Any, ...]:  # Dask's scheduler uses an older pickle protocol, without buffers
        if not self.buffers:
            return Original, (self.codec, self.data, (), (), self.unordered)
        from .memory import bytes_of

        return Original, (self.codec, self.data, tuple(map(bytes_of, self.buffers)), self.layouts)

    @property
    def size(self) -> int:
        """Bytes in memory."""
        return len(self.data) + (sum(memoryview(buffer).nbytes for buffer in self.buffers) if self.buffers else 0)

    def copy(self) -> Any:
        """A copy of the value."""
        return values.deserialize(self.codec, self.data, map(_copied, self.buffers))

    def itself(self) -> Any:
        """The value in the memory of the buffers. Changing it changes this original."""
        return values.deserialize(self.codec, self.data, self.buffers)

    def as_written(self) -> Any:
        """Like `itself`, but read-only arrays stay so, and the value has the same pickle again."""
        return values.deserialize(self.codec, self.data, self.buffers, writable=False)

    def sealed(self) -> Original:
        """The same with buffers that `copy` maps, where the system can do that. It is good for nothing else."""
        if not self.buffers:
            return self
        from .memory import sealed

        return self._replace(buffers=sealed(self.buffers))

    def kept(self) -> ValueRef:
        """The value in encoded form, as from `values.encode`."""
        if not self.buffers:
            reference = values.kept(self.codec, self.data)
            return reference._replace(unordered=self.unordered) if self.unordered else reference
        return values.encode(self.as_written())

    def apart(self) -> Original:
        """The same with copies of the buffers that other code still refers to: the node may have kept an array and
        could modify it later. Call this when no other reference to the value is left."""
        if not self.buffers:
            return self
        return self._replace(buffers=tuple(b if _is_alone(b) else PickleBuffer(_copied(b)) for b in self.buffers))


class UncopiedValue(NamedTuple):
    """A value that cannot be copied, such as a data set in an open file. All readers in a process share it."""

    value: Any
    size: int

    def copy(self) -> Any:
        """The object itself."""
        return self.value

    def kept(self) -> ValueRef:
        """Always raises a `SchemaError` that explains why the value cannot be stored."""
        return values.encode(self.value)

    def apart(self) -> UncopiedValue:
        """Return this handle itself, because its value cannot be copied."""
        return self


def original(value: Any) -> Original | UncopiedValue:
    """The `Original` of a value; see `Original.apart`. Raises `SchemaError` if it can be neither copied nor shared."""
    beside: list[PickleBuffer] = []
    try:
        codec, data = values.serialize(value, beside)
    except SchemaError:
        size = values.rough_size(value)
        if size is None or size <= values.INLINE:
            raise
        return UncopiedValue(value, size)
    if not beside:
        return Original(codec, data)
    from .parts import layout_of

    return Original(codec, data, tuple(beside), tuple(map(layout_of, beside)))


def plain_original(value: Any) -> Original | UncopiedValue:
    """Like `original`, but as plain data if possible. Unlike a pickle, that has the same digest for equal values."""
    from . import plain, row_order  # these load numpy, which is slow

    if (data := values.as_json(value)) is not None:
        return Original("json", data, unordered=row_order.unordered_digest(value))
    try:
        return Original("plain", plain.dumps(value), unordered=row_order.unordered_digest(value))
    except plain.NotPlain:
        return original(value)


def _copied(buffer: Any) -> Any:
    from .memory import copied

    return copied(buffer)


def _is_alone(buffer: PickleBuffer) -> bool:
    """Whether nothing else refers to the memory of a buffer: its reference count is that of a new array."""
    import numpy as np

    return _references(buffer) <= _references(PickleBuffer(cast(Any, np.empty(1))))


def _references(buffer: PickleBuffer) -> float:
    """The highest reference count among the pickled array and the arrays that it is a view of."""
    import numpy as np

    from .memory import Block

    most = 0.0
    array: Any = memoryview(buffer).obj
    while isinstance(array, np.ndarray):
        most, array = max(most, sys.getrefcount(array)), array.base
    own = array is None or isinstance(array, Block)  # other memory, such as that of a file, may be modified
    return most if most and own else inf
