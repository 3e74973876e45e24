"""Checks values against the types that the fields of a record declare.

Nodes and agents fill records with whatever they have. A value of the wrong type may still be written to the journal,
and then break every later reader. So records are checked where they enter: see `checked`.
"""

from __future__ import annotations

import reprlib
from collections.abc import Callable
from dataclasses import MISSING, fields, is_dataclass, replace
from enum import Enum
from fractions import Fraction
from functools import cache
from operator import is_
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, get_type_hints

from .canon import SCALAR_BASES
from .errors import SchemaError

Converter = Callable[[Any], Any]
"""Returns the value, converted if necessary. Raises `_Mismatch`."""

LARGEST = 2**63  #: numbers are smaller than this, so that they can be added up, shown and converted to float

Direction = Literal["max", "min"]


class DirectedNumber(float):
    """A number that says whether higher or lower is better. It is what the core knows of `hx.Score`."""

    __slots__ = ()
    best: Direction


class _Mismatch(Exception):
    """A value has the wrong type. The argument describes the right one."""


def checked[T](value: T) -> T:
    """Return a record whose fields have their declared types.

    NumPy scalars and subclasses become builtin values, lists become tuples, and words become enum members. A record
    that needs no conversion is returned as it is. Graphs, changes and other classes that check themselves are only
    checked for their class.

    Raises:
        SchemaError: If a field has a value of another type, or a number that is not finite or too large.
    """
    kind: type = type(value)
    changes = {}
    for name, check, default, others, numbers in _checks(kind):
        item = getattr(value, name)
        if item is default or type(item) in others or (type(item) in numbers and -_SMALL < item < _SMALL):
            continue  # most fields of the reports of nodes
        if (new := _run(check, item, kind.__name__, name)) is not item:
            changes[name] = new
    if not changes:
        return value
    record: Any = value
    converted: T = record._replace(**changes) if isinstance(record, tuple) else replace(record, **changes)  # type: ignore[attr-defined]  # a NamedTuple
    return converted


def checked_as[T](kind: type[T], value: Any, what: str) -> T:
    """Return an argument as a value of type `kind`, as `checked` does for a field. `what` names it in the error."""
    hint: type = kind
    found: T = _run(_check_for(hint), value, what)
    return found


def _run(check: Converter, value: Any, *names: str) -> Any:
    try:
        return check(value)
    except _Mismatch as mismatch:
        raise SchemaError(f"{'.'.join(names)} must be {mismatch}, not {brief(value)}") from None


def brief(value: Any) -> str:
    """A short `repr` for an error message. It never raises."""
    try:
        if type(value) is int:
            repr(value)  # raises if it has too many digits, for which reprlib would show an address
        return encodable(reprlib.repr(value))
    except Exception:  # an int with too many digits, or a user's class
        return f"this {type(value).__name__}"


def full_repr(value: Any) -> str:
    """The whole `repr` of a value, or `brief` if it has an int with too many digits."""
    try:
        return repr(value)
    except ValueError:
        return brief(value)


def encodable(text: str) -> str:
    """Escape lone surrogates, which some file names contain. Text with them cannot be signed or printed."""
    return text.encode("utf-8", "backslashreplace").decode()


def builtin(value: Any) -> Any:
    """Convert a NumPy scalar, a tensor without dimensions or a subclass of a scalar type; leave other values alone."""
    if type(value) in _SCALARS:
        return value
    for base, bare in SCALAR_BASES:
        if isinstance(value, base):
            return bare(value)
    return value.item() if getattr(value, "shape", None) == () and hasattr(value, "item") else value


_SCALARS = (str, int, float, bool, NoneType)
_NUMBERS = frozenset({int, float})
_SMALL = 1e15  #: far below `LARGEST`, and faster to compare with
_NO_DEFAULT = object()


@cache
def _checks(kind: Any) -> tuple[tuple[str, Converter, Any, frozenset[type], frozenset[type]], ...]:
    """For each field: its name, its converter, its default, and the types that need no conversion, numbers last."""
    hints, found = get_type_hints(kind), []
    if is_dataclass(kind):
        defaults = {field.name: field.default for field in fields(kind)}
    else:
        defaults = {name: kind._field_defaults.get(name, MISSING) for name in kind._fields}
    for name, default in defaults.items():
        check = _optional_text if is_dataclass(kind) and default == "" else _check_for(hints[name])
        valid = _builtins_in(hints[name])
        found.append((name, check, _NO_DEFAULT if default is MISSING else default, valid - _NUMBERS, valid & _NUMBERS))
    return tuple(found)


def _builtins_in(hint: Any) -> frozenset[type]:
    members = get_args(hint) if get_origin(hint) in (Union, UnionType) else (hint,)
    return frozenset(member for member in members if member in (*_SCALARS, bytes))


@cache
def _check_for(hint: Any) -> Converter:
    """Builds the function that checks and converts a value for the type annotation `hint`."""
    origin, arguments = get_origin(hint), get_args(hint)
    if hint in _SIMPLE:
        return _SIMPLE[hint]
    if origin in (Union, UnionType):
        return _one_of(
            [_check_for(argument) for argument in arguments if argument is not NoneType], NoneType in arguments
        )
    if origin is tuple:
        return _tuple_of([_check_for(argument) for argument in arguments if argument is not ...], ... in arguments)
    if origin is Literal:
        return _word_of(arguments)
    if origin is None and issubclass(hint, Enum):
        return _member_of(hint)
    return _instance_of(origin or hint)


def _exactly(kind: type, description: str) -> Converter:
    def check(value: Any) -> Any:
        if type(value) is kind or type(value := builtin(value)) is kind:
            return value
        raise _Mismatch(description)

    return check


def _optional_text(value: Any) -> Any:
    return "" if value is None else _SIMPLE[str](value)


def _bool(value: Any) -> bool:
    value = builtin(value)
    if type(value) not in (bool, int) or value not in (0, 1):
        raise _Mismatch("True or False")
    return bool(value)


def _number(value: Any) -> Any:
    value = builtin(value)
    if type(value) not in (float, int, Fraction) or not -LARGEST < value < LARGEST:
        raise _Mismatch("a finite number, less than 2**63 in size")
    return value


def _float(value: Any) -> Any:
    if type(value) is float and -LARGEST < value < LARGEST:
        return value
    value = _number(value)
    return float(value) if type(value) is Fraction else value  # an int stays one, because a signature may cover it


def _int(value: Any) -> Any:
    if type(value) is int and -LARGEST < value < LARGEST:
        return value
    value = builtin(value)
    if type(value) not in (int, float, bool) or not -LARGEST < value < LARGEST or value != int(value):
        raise _Mismatch("a whole number, less than 2**63 in size")
    return int(value)


def _fraction(value: Any) -> Fraction:
    value = _number(value)
    fraction: Fraction = value if type(value) is Fraction else Fraction(str(value))
    return fraction if fraction.denominator < LARGEST else fraction.limit_denominator(LARGEST - 1)


def _scalar(value: Any) -> Any:
    """Checks a field of type `Any`: a scalar, or a tuple of them. A float may be NaN, because a metric can be."""
    if type(value) in (tuple, list):
        return _TUPLE_OF_SCALARS(value)
    value = builtin(value)
    if type(value) not in _SCALARS:
        raise _Mismatch("text or a number")
    return _int(value) if type(value) is int else value


def _one_of(checks: list[Converter], optional: bool) -> Converter:

    def check(value: Any) -> Any:
        if value is None and optional:
            return None
        wanted = []
        for one in checks:
            try:
                return one(value)
            except _Mismatch as mismatch:
                wanted.append(str(mismatch))
        raise _Mismatch(" or ".join(wanted))

    return check


def _tuple_of(checks: list[Converter], any_length: bool) -> Converter:

    def check(value: Any) -> Any:
        if not isinstance(value, tuple | list) or not (any_length or len(value) == len(checks)):
            raise _Mismatch("a list" if any_length else f"a list of {len(checks)} items")
        try:
            items = [checks[0 if any_length else place](item) for place, item in enumerate(value)]
        except _Mismatch as mismatch:
            raise _Mismatch(f"a list in which each item is {mismatch}") from None
        return value if type(value) is tuple and all(map(is_, items, value, strict=False)) else tuple(items)

    return check


def _word_of(words: tuple[str, ...]) -> Converter:
    def check(value: Any) -> Any:
        if type(value) is str and value in words:
            return value
        raise _Mismatch(f"one of {', '.join(words)}")

    return check


def _member_of(kind: type[Enum]) -> Converter:
    def check(value: Any) -> Any:
        if isinstance(value, str) and value in [member.value for member in kind]:
            return kind(value)
        raise _Mismatch(f"one of {', '.join(str(member.value) for member in kind)}")

    return check


def _instance_of(kind: type) -> Converter:
    def check(value: Any) -> Any:
        if kind is frozenset and isinstance(value, set):
            return frozenset(value)
        if not isinstance(value, kind):
            raise _Mismatch(f"a {kind.__name__}")
        return checked(value) if kind in _NESTED else value

    return check


_NESTED: set[type] = set()


def check_nested(*kinds: type) -> None:
    """Have `checked` look at the fields of these records too, when it finds one inside another record."""
    _NESTED.update(kinds)


_SIMPLE: dict[Any, Converter] = {
    str: _exactly(str, "text"),
    bytes: _exactly(bytes, "bytes"),
    bool: _bool,
    int: _int,
    float: _float,
    Fraction: _fraction,
    Any: _scalar,
}
_TUPLE_OF_SCALARS = _tuple_of([_scalar], any_length=True)
