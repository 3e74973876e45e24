"""Plain data as bytes that are safe to read, whoever wrote them. Results leave a sandbox in this form.

A value comes back equal, with the same types and dtypes, or `dumps` refuses it. `loads` calls only the builders that
are listed here and in the modules for pandas, polars and scipy, and uses memory in proportion to the number of bytes.
A library is imported only to build one of its values.

The bytes are a header with two sizes, a JSON tree, and the raw bytes of arrays in the order of the tree. Each list in
the tree is `[tag, *parts]`, and the builder of that tag makes a value from the parts.
"""

from __future__ import annotations

import json
import re
import struct
from collections.abc import Callable, Iterable
from contextlib import suppress
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from fractions import Fraction
from functools import partial
from ipaddress import IPv4Address, IPv4Interface, IPv4Network, IPv6Address, IPv6Interface, IPv6Network
from math import prod
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import numpy as np

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.scores.score import OrderedScore, Score

from . import plain_pandas, plain_polars, plain_sparse
from .picture import Picture
from .plain_parts import NamedPart, NotPlain, Steps, checked, checked_zone, refusal, zones

__all__ = ["NotPlain", "dumps", "loads"]

MAX_DEPTH = 100  #: levels of the tree
MAX_PADDING = 1 << 28  #: bytes; see `_Writer.claimed`
MAX_FRACTION = 4096  #: bits of its two numbers, since reducing it takes quadratic time
_HEADER = struct.Struct("<4sQQ")  # the mark, the size of the tree, the size of everything
_MARK = b"hxp1"
_ATOMS = frozenset({type(None), bool, float, str})
_LIBRARIES = {"pandas": plain_pandas.parts, "polars": plain_polars.parts, "scipy": plain_sparse.parts}
#: What drivers of databases give for ids and addresses. Each is made from its text.
_OF_TEXT = (UUID, IPv4Address, IPv4Interface, IPv4Network, IPv6Address, IPv6Interface, IPv6Network)
_DTYPE = re.compile(r"[<>|][biufcSUV][1-9]\d*|[<>][Mm]8(\[([1-9]\d*)?[a-zA-Z]{1,2}\])?|[qQ]")


def dumps(value: Any) -> bytes:
    """Write plain data.

    Raises:
        NotPlain: If a part of the value would not come back exactly. The message names that part.
    """
    writer = _Writer()
    try:
        tree = writer.write(value, (), 0)
    except _Foreign as foreign:
        raise refusal(foreign.place, f"is {'an' if foreign.name[:1] in 'aeiouAEIOU' else 'a'} {foreign.name}") from None
    text = json.dumps(tree, separators=(",", ":"), ensure_ascii=False).encode("utf-8", "surrogatepass")
    buffers = [np.ascontiguousarray(array).reshape(-1).view(np.uint8).data for array in writer.arrays if array.size]
    size = _HEADER.size + len(text) + sum(map(len, buffers))
    padding = max(0, writer.claimed - size)
    if padding > MAX_PADDING:
        raise refusal((), f"has ranges or empty axes with {writer.claimed:,} items, which is too many")
    return b"".join([_HEADER.pack(_MARK, len(text), size + padding), text, *buffers, bytes(padding)])


def loads(data: bytes | bytearray | memoryview) -> Any:
    """Read what `dumps` wrote. Bytes after the end of the value are ignored.

    Raises:
        SchemaError: If the bytes are malformed, or the value needs a package that is not installed.
    """
    try:
        mark, tree_size, size = _HEADER.unpack_from(data)
        start = _HEADER.size + tree_size
        if mark != _MARK or not start <= size <= len(data):
            raise ValueError("the bytes are cut off, or have another format")
        view = memoryview(data)
        tree = json.loads(str(view[_HEADER.size : start], "utf-8", "surrogatepass"))
        return _Reader(view[start:size], size).read(tree, 0)
    except ImportError as error:
        raise SchemaError(f"cannot read this plain data without the package {error.name}; install it") from error
    except Exception as error:  # each library rejects bad parts with errors of its own
        raise SchemaError(f"this is not valid plain data ({type(error).__name__}: {str(error)[:200]})") from error


class _Foreign(Exception):
    """An object of a class that is not plain."""

    def __init__(self, place: Steps, kind: type) -> None:
        module = "" if kind.__module__ in ("builtins", "__main__") else f"{kind.__module__}."
        self.place, self.name = place, module + kind.__name__


class _Writer:
    """Makes the tree of a value. Arrays are only collected, so that a refusal copies nothing."""

    def __init__(self) -> None:
        self.arrays: list[Any] = []
        # Items that take no bytes, as in a range. The output has at least one byte for each, or else a few bytes
        # could claim a trillion rows.
        self.claimed = 0

    def write(self, value: Any, place: Steps, depth: int) -> Any:
        """`value` as JSON, in which a container is `[tag, *parts]`. Arrays' bytes are collected apart."""
        kind = type(value)
        if kind in _ATOMS or (kind is int and value.bit_length() <= 64):
            return value
        if depth >= MAX_DEPTH:
            raise refusal((), "contains itself, or is nested too deeply")
        if kind is NamedPart:
            return self.write(value.value, (*place, value.name), depth)
        if kind in (list, tuple, set, frozenset):
            return [kind.__name__, *self._items(_in_order(value), range(len(value)), place, depth)]
        if kind is dict:
            keys = self.write(NamedPart("the keys", list(value)), place, depth + 1)
            return ["dict", keys, *self._items(value.values(), value, place, depth)]
        if kind is np.ndarray:
            return self._array(value, place, depth)
        if kind is bytes:
            self.arrays.append(np.frombuffer(value, np.uint8))
            return ["bytes", len(value)]
        if kind is range:
            self.claimed += _length(value)
        tag, *parts = _parts(value, place)
        return [tag, *(self.write(part, place, depth + 1) for part in parts)]

    def _items(self, items: Iterable[Any], keys: Iterable[Any], place: Steps, depth: int) -> Iterable[Any]:
        if _ATOMS.issuperset(map(type, items)):
            return items
        return [
            item
            if type(item) in _ATOMS or (type(item) is int and item.bit_length() <= 64)
            else self.write(item, (*place, (key,)), depth + 1)
            for key, item in zip(keys, items, strict=True)
        ]

    def _array(self, array: Any, place: Steps, depth: int) -> list[Any]:
        shape = self.write(array.shape, place, depth + 1)
        self.claimed += _empty_items(array.shape)
        if array.dtype == object:
            try:
                return ["objects", shape, self.write(array.ravel().tolist(), place, depth + 1)]
            except _Foreign as foreign:
                raise refusal(place, f"holds objects of the class {foreign.name}") from None
        try:
            layout = _layout(array.dtype)
            exact = _dtype(layout) == array.dtype and not array.dtype.metadata  # NumPy 1 unpickles dates with {}
        except TypeError, ValueError:
            exact = False
        if not exact:
            raise refusal(place, f"has the dtype {array.dtype}")
        by_column = array.ndim > 1 and abs(array.strides[0]) < abs(array.strides[-1])
        self.arrays.append(array.T if by_column else array)
        return ["array", shape, self.write(layout, place, depth + 1), by_column]


def _in_order(items: Any) -> Any:
    """Sort a set, whose own order differs between processes. Equal values must have equal bytes."""
    if type(items) in (set, frozenset):
        with suppress(ValueError, RecursionError):  # a number that is too long for `repr`, or too many levels
            return sorted(items, key=_sort_key)
    return items


def _sort_key(item: Any) -> str:
    if type(item) in (tuple, frozenset):
        keys = [_sort_key(inner) for inner in item]
        return f"({','.join(keys)})" if type(item) is tuple else f"{{{','.join(sorted(keys))}}}"
    return repr(item)


def _parts(value: Any, place: Steps) -> tuple[Any, ...]:
    """The tag of a value, and the parts from which its builder makes it."""
    kind = type(value)
    if kind in _PARTS:
        return _PARTS[kind](value)
    if kind in _OF_TEXT:
        return kind.__name__, str(value)
    if kind is Fraction and _is_short(*value.as_integer_ratio()):
        return "fraction", *value.as_integer_ratio()
    if kind is ZoneInfo and value.key in zones():
        return "zone", value.key
    if isinstance(value, np.generic) and kind.__module__ == "numpy" and kind is not np.record:
        return "scalar", np.asarray(value)
    library = _LIBRARIES.get(str(kind.__module__).partition(".")[0])
    parts = None if library is None else library(value, place)
    if parts is None:
        raise _Foreign(place, kind)
    return parts


class _Reader:
    """Builds a value from its tree. Each raw byte is used once, so that a tree cannot multiply them."""

    def __init__(self, raw: memoryview, size: int) -> None:
        self._raw = raw
        self._unclaimed = size
        self._builders: dict[str, Callable[..., Any]] = _BUILDERS | {
            "bytes": lambda size: bytes(self._take(size)),
            "range": self._range,
            "array": self._array,
            "objects": self._objects,
        }

    def read(self, tree: Any, depth: int) -> Any:
        if type(tree) is dict or depth > MAX_DEPTH:
            raise ValueError("the tree is malformed")
        if type(tree) is not list:
            return tree
        build = self._builders[tree[0]]
        return build(*[self.read(part, depth + 1) if type(part) in (list, dict) else part for part in tree[1:]])

    def _take(self, size: int) -> memoryview:
        if not 0 <= checked(size, int) <= len(self._raw):
            raise ValueError("an array is larger than the bytes that are left")
        taken, self._raw = self._raw[:size], self._raw[size:]
        return taken

    def _claim(self, items: int) -> None:
        self._unclaimed -= items
        if self._unclaimed < 0:
            raise ValueError("it claims more items than it has bytes")

    def _range(self, start: int, stop: int, step: int) -> range:
        made = range(start, stop, step)
        self._claim(_length(made))
        return made

    def _array(self, shape: Any, layout: Any, by_column: bool) -> Any:
        dtype = _dtype(layout)
        self._claim(_empty_items(_shape(shape)))
        raw = np.frombuffer(self._take(prod(shape) * dtype.itemsize), np.uint8).copy()
        array = np.ndarray(shape, dtype, raw, order="F" if by_column else "C")
        _check_text(array)
        return array

    def _objects(self, shape: Any, items: Any) -> Any:
        self._claim(_empty_items(_shape(shape)))
        return np.fromiter(checked(items, list), object, len(items)).reshape(shape)


def _length(numbers: range) -> int:
    return max(0, -((numbers.start - numbers.stop) // numbers.step))  # `len` overflows


def _empty_items(shape: tuple[int, ...]) -> int:
    return prod(filter(None, shape)) if 0 in shape else 0


def _shape(shape: Any) -> tuple[int, ...]:
    if len(checked(shape, tuple)) > 64 or not all(type(size) is int and 0 <= size < 1 << 63 for size in shape):
        raise ValueError("a shape is malformed")
    return tuple(shape)


def _layout(dtype: Any) -> Any:
    """A dtype as text, or as a list of fields."""
    if dtype.names is not None:
        return [(name, _layout(dtype[name].base), dtype[name].shape) for name in dtype.names]
    return dtype.char if dtype.char in "qQ" and dtype.isnative else dtype.str  # `longlong` is not `int64`


def _dtype(layout: Any) -> Any:
    """The dtype of a layout. It never holds objects, whose raw bytes would be pointers."""
    if type(layout) is list and layout:
        fields = [(checked(name, str), _dtype(inner), _shape(shape)) for name, inner, shape in layout]
        if not any(0 in shape for _, _, shape in fields):
            return np.dtype(fields)
    elif _DTYPE.fullmatch(checked(layout, str)):
        return np.dtype(layout)
    raise ValueError("a dtype is not plain")


def _check_text(array: Any) -> None:
    """Raise if a text array has numbers that are not code points, from which numpy would make broken strings."""
    for name in array.dtype.names or ():
        _check_text(array[name])
    if array.dtype.kind == "U" and array.size:
        points = np.ascontiguousarray(array).reshape(-1).view(f"{array.dtype.str[0]}u4")
        if points.max() > 0x10FFFF:
            raise ValueError("an array of text is not Unicode")


def _is_short(*numbers: int) -> bool:
    return all(checked(number, int).bit_length() <= MAX_FRACTION for number in numbers)


def _fraction(numerator: int, denominator: int) -> Fraction:
    if not _is_short(numerator, denominator):
        raise ValueError("a fraction is too long")
    return Fraction(numerator, denominator)


def _from_text(kind: type, text: str) -> Any:
    return kind(checked(text, str))


def _clock(value: datetime | time) -> tuple[Any, ...]:
    zone = NamedPart("the time zone", value.tzinfo)
    return value.fold, value.hour, value.minute, value.second, value.microsecond, zone


_PARTS: dict[type, Callable[[Any], tuple[Any, ...]]] = {
    int: lambda v: ("int", hex(v)),
    bytearray: lambda v: ("bytearray", bytes(v)),
    complex: lambda v: ("complex", v.real, v.imag),
    range: lambda v: ("range", v.start, v.stop, v.step),
    Decimal: lambda v: ("decimal", str(v)),
    date: lambda v: ("date", v.year, v.month, v.day),
    time: lambda v: ("time", *_clock(v)),
    datetime: lambda v: ("datetime", v.year, v.month, v.day, *_clock(v)),
    timedelta: lambda v: ("timedelta", v.days, v.seconds, v.microseconds),
    timezone: lambda v: ("timezone", *v.__getinitargs__()),
    OrderedScore: lambda v: ("ordered score", *v.__getnewargs__()),
    Score: lambda v: ("score", *v.__getnewargs__()),
    Picture: lambda v: ("picture", v.png),
    np.str_: lambda v: ("numpy-str", str.__str__(v)),
    np.bytes_: lambda v: ("numpy-bytes", bytes(memoryview(v))),
}

_BUILDERS: dict[str, Callable[..., Any]] = {
    "list": lambda *items: list(items),
    "tuple": lambda *items: items,
    "set": lambda *items: set(items),
    "frozenset": lambda *items: frozenset(items),
    "dict": lambda keys, *items: dict(zip(checked(keys, list), items, strict=True)),
    "int": lambda text: int(text, 16),
    "bytearray": lambda data: bytearray(checked(data, bytes)),
    "complex": complex,
    "fraction": _fraction,
    "decimal": lambda text: Decimal(checked(text, str)),
    "date": date,
    "time": lambda fold, *clock: time(*clock, fold=fold),
    "datetime": lambda year, month, day, fold, *clock: datetime.combine(
        date(year, month, day), time(*clock, fold=fold)
    ),
    "timedelta": lambda *parts: timedelta(*(checked(part, int) for part in parts)),
    "timezone": timezone,
    "zone": lambda name: ZoneInfo(checked_zone(name)),
    "score": Score,
    "ordered score": OrderedScore,
    "picture": Picture,
    "numpy-str": lambda text: np.str_(checked(text, str)),
    "numpy-bytes": lambda data: np.bytes_(checked(data, bytes)),
    "scalar": lambda array: checked(array, np.ndarray).reshape(())[()],
    **{kind.__name__: partial(_from_text, kind) for kind in _OF_TEXT},
    **plain_pandas.BUILDERS,
    **plain_polars.BUILDERS,
    **plain_sparse.BUILDERS,
}
