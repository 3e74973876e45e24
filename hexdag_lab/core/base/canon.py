"""Canonical bytes: equal content gives equal bytes, on every Python, in every process.

Each value is written as a type tag, a length and a body, so no two different values share an encoding. Only plain
data is accepted, because pickles and reprs differ between releases. Digests are SHA-256, as in git and Nix.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from fractions import Fraction
from functools import lru_cache
from hashlib import sha256
from math import isnan
from typing import Any

from .errors import SchemaError
from .limits import MOST_DEPTH
from .typed import Typed

DIGEST_SIZE = 32  #: bytes


def digest(*parts: bytes | memoryview) -> bytes:
    """SHA-256 over length-prefixed parts: 32 bytes."""
    h = sha256()
    for part in parts:
        h.update(len(part).to_bytes(8, "big"))
        h.update(part)
    return h.digest()


def hash_of(value: Any) -> bytes:
    """Digest of a plain value: 32 bytes."""
    return sha256(canonical(value)).digest()


def canonical(value: Any) -> bytes:
    """Canonical bytes of plain data: None, bool, int, float, str, bytes, Fraction, list, tuple, set, dict.

    Raises `SchemaError` for anything else, and for data nested deeper than 100 levels.
    """
    kind: type = type(value)
    return (_WRITERS.get(kind) or _writer_of_subclass(kind))(value, 0)


def order_of(value: Any) -> bytes:
    """What `canonical` leaves out: the order of the keys in the dicts of a value. Empty if they are all sorted text."""
    if isinstance(value, dict) and len(value) < 2 and _IMMUTABLE.issuperset(map(type, value.values())):
        return b""  # the parameters of most nodes
    orders, is_sorted, todo = [], True, [value]
    for item in todo:  # grows during the loop
        if type(item) in _IMMUTABLE:
            continue
        if isinstance(item, dict):
            keys = list(item)
            if len(keys) > 1:
                orders.append(keys)
                is_sorted = is_sorted and all(type(key) is str for key in keys) and keys == sorted(keys)
            todo += item.values()
        elif isinstance(item, list | tuple):
            todo += item
        elif isinstance(item, Typed):
            todo += [item.data, *(part for _, part in sorted((item.fields or {}).items()))]
    return b"" if is_sorted else hash_of(orders)


Other = Callable[[Any, Callable[[Any], Any]], Any]
"""Converts a value of any other class. Its second argument copies the values inside."""


def plain(value: Any, other: Other | None = None) -> Any:
    """A deep copy of plain data, made of builtin types only.

    Without `other`, subclasses (StrEnum, NamedTuple) become their builtin base type, and numpy scalars become Python
    numbers. Raises `SchemaError` for anything else.
    """
    return _copy(value, 0, other)


def _copy(value: Any, depth: int, other: Other | None) -> Any:
    """Deep-copies `value` into built-in types. `other`, if given, copies whatever is not a plain value or container."""
    check_depth(depth)
    kind = type(value)
    if kind in _IMMUTABLE:
        return value

    def copy(item: Any) -> Any:
        return _copy(item, depth + 1, other)

    if other is not None and kind not in _CONTAINERS:
        return other(value, copy)
    for sequence in (list, tuple, frozenset, set):
        if isinstance(value, sequence):
            return _made(sequence, [copy(item) for item in value])
    if isinstance(value, Mapping):
        return _made(dict, [(copy(key), copy(item)) for key, item in value.items()])
    for base, bare in SCALAR_BASES:
        if isinstance(value, base):
            return bare(value)
    if getattr(value, "shape", None) == ():
        return copy(value.item())
    raise not_plain(kind)


def _made(kind: type, items: list[Any]) -> Any:
    try:
        return kind(items)
    except TypeError as error:
        raise SchemaError(f"not plain data: {error}") from error


_IMMUTABLE = frozenset({type(None), bool, int, float, complex, str, bytes, Fraction})
_CONTAINERS = frozenset({list, tuple, frozenset, set, dict})
SCALAR_BASES: tuple[tuple[type, Callable[[Any], Any]], ...] = (
    (int, int), (float, float), (complex, complex), (str, str.__str__), (bytes, bytes),
)  # fmt: skip


_MAX_WRITTEN_DEPTH = 100  #: levels of data that `canonical` writes


def check_depth(depth: int, max_depth: int = MOST_DEPTH) -> None:
    """Raise `SchemaError` for data that is nested too deeply for a recursive walk."""
    if depth > max_depth:
        raise SchemaError(f"data is nested deeper than {max_depth} levels; flatten it, or load it inside the node")


def not_plain(kind: type) -> SchemaError:
    return SchemaError(
        f"{kind.__module__}.{kind.__qualname__} is not plain data (numbers, text, bytes, lists, "
        "dicts), a date, a path, an enum or an object with declared fields; "
        "pass it as an input of the run, or load it inside a node"
    )


def joined(*parts: bytes) -> bytes:
    """Canonical bytes of a tuple, given those of its items, so that callers can cache the bytes of repeated items."""
    return _framed(b"U", list(parts))


Writer = Callable[[Any, int], bytes]
"""Writes a value at a nesting depth. Writers of containers check the depth limit."""


def _bytes(value: Any, depth: int) -> bytes:
    kind: type = type(value)
    return (_WRITERS.get(kind) or _writer_of_subclass(kind))(value, depth)


@lru_cache(maxsize=1000)
def _writer_of_subclass(kind: type) -> Writer:
    """Subclasses (StrEnum, NamedTuple, IntEnum, MappingProxyType) are written as their builtin base type."""
    for base, writer in _BASES:
        if issubclass(kind, base):
            return writer
    raise not_plain(kind)


def _scalar(tag: bytes, to_bytes: Callable[[Any], bytes]) -> Writer:
    def write(value: Any, _: int) -> bytes:
        body = to_bytes(value)
        return tag + len(body).to_bytes(8, "big") + body

    return write


def _text(value: str, _: int) -> bytes:  # the most frequent type, so without the closure of `_scalar`
    body = value.encode("utf-8", "surrogatepass")
    return b"T" + len(body).to_bytes(8, "big") + body


def _int(value: int, _: int) -> bytes:
    body = b"%x" % value
    return b"I" + len(body).to_bytes(8, "big") + body


def _float_bytes(value: float) -> bytes:
    if isnan(value):
        return b"nan"
    return float.hex(value + 0.0).encode()  # 0.0 and -0.0 are one number


def _sequence(tag: bytes) -> Writer:
    return lambda value, depth: _framed(tag, _items(value, depth))


def _set(value: Any, depth: int) -> bytes:
    return _framed(b"S", sorted(_items(value, depth)))


def _mapping(value: Any, depth: int) -> bytes:
    depth += 1
    if depth > _MAX_WRITTEN_DEPTH and value:
        check_depth(depth, _MAX_WRITTEN_DEPTH)
    items = [_bytes(key, depth) + _bytes(item, depth) for key, item in value.items()]
    items.sort()
    return _framed(b"D", items)


def _items(values: Any, depth: int) -> list[bytes]:
    depth += 1
    if depth > _MAX_WRITTEN_DEPTH and values:
        check_depth(depth, _MAX_WRITTEN_DEPTH)
    return [_bytes(item, depth) for item in values]


def _framed(tag: bytes, items: list[bytes]) -> bytes:
    return tag + len(items).to_bytes(8, "big") + b"".join(items)


def _typed(value: Typed, depth: int) -> bytes:
    held = (value.kind, value.data, value.fields, value.of, value.code)
    return _framed(b"O", [_bytes(part, depth) for part in held])


_WRITERS: Mapping[type, Writer] = {
    type(None): _scalar(b"N", lambda _: b""),
    bool: _scalar(b"B", lambda v: b"1" if v else b"0"),
    int: _int,
    float: _scalar(b"F", _float_bytes),
    complex: _scalar(b"C", lambda v: _float_bytes(v.real) + b"," + _float_bytes(v.imag)),
    str: _text,
    bytes: _scalar(b"Y", bytes),
    Fraction: _scalar(b"Q", lambda v: f"{v.numerator}/{v.denominator}".encode()),
    list: _sequence(b"L"),
    tuple: _sequence(b"U"),
    set: _set,
    frozenset: _set,
    dict: _mapping,
    Typed: _typed,
}
_BASES: tuple[tuple[type, Writer], ...] = (
    *((kind, _WRITERS[kind]) for kind in (bool, int, float, str, bytes, list, tuple, frozenset, set)),
    (Mapping, _mapping),
)
