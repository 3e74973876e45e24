"""Private copies of large buffers, as cheaply as the system allows.

A `Sealed` buffer is a file in memory that nobody can change or cut (Linux only). Its copies are private mappings, which
cost nothing until they are used, and hold no file descriptor. Blobs themselves are never mapped: a changed file would
change its readers' data, and a cut one would kill them. A mapping that still equals its file is mapped again, as when a
node adds a column to its input. All other buffers are copied.
"""

from __future__ import annotations

import ctypes
import mmap
import os
import sys
import weakref
from collections.abc import Sequence
from functools import cache
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

Bytes = NDArray[np.uint8]

MAPPED = 2**20  #: bytes from which a mapping is cheaper than a copy
INTERNED = 2**18  #: bytes from which it pays to look for an equal copy
MOST_MAPPINGS = 20_000  #: Linux allows a process 65,530 of all kinds
# From memfd_create(2) and fcntl(2), since conda's builds of Python lack these constants.
MFD_CLOEXEC, MFD_ALLOW_SEALING = 1, 2
F_ADD_SEALS, F_SEAL_SHRINK, F_SEAL_GROW, F_SEAL_WRITE = 1033, 2, 4, 8


class Block:
    """The memory of one private copy. It is unmapped when the last array that uses it is gone."""

    def __init__(self, address: int, origin: Sealed) -> None:
        file, self.offset, size = origin
        self.address, self.file = address, weakref.ref(file)  # a mapping does not keep its file open
        self.__array_interface__ = {"version": 3, "typestr": "|u1", "shape": (size,), "data": (address, False)}
        weakref.finalize(self, _libc().munmap, address, size).atexit = False


class _Descriptor:
    """A file descriptor that is closed with this object."""

    def __init__(self, number: int) -> None:
        self.number = number
        weakref.finalize(self, os.close, number).atexit = False


class Sealed(NamedTuple):
    """A buffer in a sealed file."""

    file: _Descriptor
    offset: int
    nbytes: int


def bytes_of(buffer: Any) -> Bytes:
    """Return a buffer as a read-only array of bytes."""
    return np.frombuffer(memoryview(buffer).toreadonly(), np.uint8)


def copied(buffer: Any) -> Bytes:
    """Return a private, writable copy of a buffer, which may be `Sealed`."""
    if isinstance(buffer, Sealed):
        return _mapped(buffer)
    source = bytes_of(buffer)
    again = _mapped_again(source, _block_of(buffer))
    if again is not None and _is_equal(source, again):
        return again
    return source.copy()  # unlike `bytearray`, numpy releases the GIL during the copy


_interned: weakref.WeakValueDictionary[int, Bytes] = weakref.WeakValueDictionary()


def intern_buffer(buffer: Any) -> Bytes:
    """Return a copy of a buffer that must not be changed, because large ones with equal bytes share it."""
    source = bytes_of(buffer)
    if source.nbytes < INTERNED:
        return source.copy()
    for known in _interned.values():
        if known.nbytes == source.nbytes and _is_equal(known, source):
            return known
    copy = source.copy()
    _interned[id(copy)] = copy
    return copy


def _block_of(buffer: Any) -> Block | None:
    """Return the mapping that a buffer is a part of, if it is."""
    owner: Any = memoryview(buffer).obj
    while isinstance(owner, np.ndarray):
        owner = owner.base
    return owner if isinstance(owner, Block) else None


def _mapped_again(source: Bytes, block: Block | None) -> Bytes | None:
    """Return what a part of a mapping held before any change; None if it is small, or its file is closed."""
    if block is None or source.nbytes < MAPPED or (file := block.file()) is None:
        return None
    start = block.offset + source.ctypes.data - block.address
    padding = start % mmap.PAGESIZE  # a mapping begins with a page
    return _mapped(Sealed(file, start - padding, padding + source.nbytes))[padding:]


def _is_equal(first: Bytes, second: Bytes) -> bool:
    """Compare two buffers with `memcmp`, which unlike numpy needs no memory, and stops at the first difference."""
    return bool(_libc().memcmp(first.ctypes.data, second.ctypes.data, first.nbytes) == 0)


def sealed(buffers: Sequence[Any]) -> tuple[Any, ...]:
    """Return buffers as `Sealed` ones in one file, or as they are if the system cannot make that file."""
    if sys.platform != "linux":
        return tuple(buffers)
    import fcntl

    copies = []
    end = 0
    try:
        file = _file_in_memory()
        for source in map(bytes_of, buffers):
            copies.append(Sealed(file, end + -end % mmap.PAGESIZE, source.nbytes))
            end = copies[-1].offset
            while source.nbytes:
                count = os.pwrite(file.number, source.data, end)
                source, end = source[count:], end + count
        fcntl.fcntl(file.number, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW)
    except OSError:  # no descriptor or memory is left, or a sandbox forbids the call
        return tuple(buffers)
    return tuple(copies)


def _file_in_memory() -> _Descriptor:
    """Like `os.memfd_create`, which conda's builds of Python lack. Raises `OSError`."""
    create = getattr(_libc(), "memfd_create", None)  # since glibc 2.27
    number = -1 if create is None else create(b"hexdag-result", MFD_CLOEXEC | MFD_ALLOW_SEALING)
    if number < 0:
        raise OSError("cannot make a file in memory")
    return _Descriptor(number)


def sealed_in(path: str, places: Sequence[tuple[int, int]]) -> tuple[Sealed, ...]:
    """Return the buffers at some offsets and sizes of a file that another process has sealed."""
    file = _Descriptor(os.open(path, os.O_RDONLY | os.O_CLOEXEC))
    return tuple(Sealed(file, offset, size) for offset, size in places)


_mappings: weakref.WeakSet[Block] = weakref.WeakSet()


def _mapped(buffer: Sealed) -> Bytes:
    """A writable copy of a sealed buffer: mapped copy-on-write if it is large, and read otherwise."""
    file, offset, size = buffer
    if size >= MAPPED and len(_mappings) < MOST_MAPPINGS:
        libc = _libc()
        address = libc.mmap(None, size, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_PRIVATE, file.number, offset)
        if address != ctypes.c_void_p(-1).value:
            block = Block(address, buffer)
            _mappings.add(block)
            return np.asarray(block)
    copy, done = np.empty(size, np.uint8), 0
    while done < size:
        done += os.preadv(file.number, [copy[done:].data], offset + done)
    return copy


@cache
def _libc() -> ctypes.CDLL:
    """Load libc for `mmap`, `munmap`, `memcmp` and `memfd_create`."""
    libc, pointer, size, number = ctypes.CDLL(None), ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int
    libc.mmap.argtypes, libc.mmap.restype = (pointer, size, number, number, number, ctypes.c_long), pointer
    libc.munmap.argtypes, libc.memcmp.argtypes = (pointer, size), (pointer, pointer, size)
    return libc
