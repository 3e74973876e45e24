"""Writes values as Python expressions, and a node as the call that makes it."""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from enum import Enum, Flag
from math import isfinite, prod
from typing import Any

from ....base.field_types import DirectedNumber
from ....base.frozen import FrozenDict
from ....base.typed import OBJECT, Typed, kind_of
from ...formats.spec_data import PLAIN_FIELDS
from ...node import CALLBACKS, DEFAULTS, MODELS, NodeSpec
from ...wiring import Wire

_OPTIONS = tuple(name for name in (*PLAIN_FIELDS, "requires", "cost") if name != "blob")

WIDTH = 100  #: columns from which a container gets a line for each item
MOST_SHOWN = 50_000  #: items of a value that is set by hand
_DEPTH = 70
_BY_TEXT = frozenset({"decimal", "path", "posix-path", "uuid", "windows-path", "zone"})
_PATTERN = type(re.compile(""))


class Literals:
    """Writes values. What has no expression, or is too large, becomes `...`.

    Args:
        name_of: Returns the name under which the text can use a class, a function or a module; None for other values.
        most: The most items, or characters of a text in tens, that a value may have; None for no limit.

    Attributes:
        hidden: The type and the size of each value that was left out.
    """

    def __init__(self, name_of: Callable[[Any], str | None] | None = None, most: int | None = None) -> None:
        self._name_of, self._left = name_of or _own_name, most
        self.hidden: list[str] = []

    def write(self, value: Any, depth: int = 0) -> str:
        """Return an expression for a value that is indented `depth` times."""
        try:
            return self._written(value, depth)
        except _TooLarge:
            if depth:
                raise
        self.hidden = [described(value)]
        return "..."

    def call(
        self, function: str, args: Iterable[Any] = (), named: Iterable[tuple[str, Any]] = (), *, depth: int
    ) -> str:
        """Return a call with values as its arguments."""
        parts = [self.write(item, depth + 1) for item in args]
        parts += [f"{key}={self.write(item, depth + 1)}" for key, item in named]
        return bracketed(f"{function}(", parts, ")", depth)

    def _written(self, value: Any, depth: int) -> str:
        kind = type(value)
        self._count(len(value) // 10 if kind in (str, bytes) else 1, depth)
        if kind is str:
            return quoted(value)
        if kind is int:
            return repr(value) if value.bit_length() < 10_000 else hex(value)
        if kind is float and not isfinite(value):
            return f'float("{value}")'
        if value is None or value is ... or kind in (bool, float, bytes, range):
            return repr(value)
        if kind is complex:
            return self.call("complex", (value.real, value.imag), depth=depth)
        if kind in (dict, FrozenDict):
            pairs = [
                f"{self.write(key, depth + 1)}: {self.write(item, depth + 1)}" for key, item in list(value.items())
            ]
            return bracketed("{", pairs, "}", depth)
        if kind in (list, tuple, set, frozenset):
            return _collection(kind, [self.write(item, depth + 1) for item in value], depth)
        if kind is Typed:
            return self._typed(value, depth)
        with suppress(Exception):  # it looks into any object
            if text := self._name_of(value) or self._object(value, depth):
                return text
        self.hidden.append(described(value))
        return "..."

    def _count(self, items: int, depth: int) -> None:
        if self._left is not None:
            self._left -= items
        if depth > _DEPTH or (self._left is not None and self._left < 0):
            raise _TooLarge

    def _typed(self, value: Typed, depth: int) -> str:
        """Write a parameter whose class is not loaded."""
        if value.kind != OBJECT:
            known = kind_of(value.kind)
            return repr(value) if known is None else self.write(known.read(value.data), depth)
        name = self._name_of(value) or value.name
        fields = [(key, item) for key, item in (value.fields or {}).items() if not key.startswith("__")]
        if value.fields is None and type(value.data) is str and value.data.isidentifier():
            return f"{name}.{value.data}"  # a member of an enumeration
        given = () if value.data is None else value.data if type(value.data) is tuple else (value.data,)
        return self.call(name, given, fields, depth=depth)

    def _object(self, value: Any, depth: int) -> str | None:
        cls, known = type(value), kind_of(type(value))
        if isinstance(value, DirectedNumber):
            return repr(value)
        if isinstance(value, Enum):
            name = self._name_of(cls)
            return f"{name}({value.value!r})" if isinstance(value, Flag) else f"{name}.{value.name}"
        if known is not None and known.name in ("date", "datetime", "time"):
            text = f"{self._name_of(cls)}.fromisoformat({quoted(value.isoformat())})"
            zone = getattr(value, "tzinfo", None)
            return f"{text}.astimezone({self.write(zone, depth + 1)})" if hasattr(zone, "key") else text
        if cls is _PATTERN:
            return self.call(f"{self._name_of(re)}.compile", (value.pattern, value.flags), depth=depth)
        constructor = _constructed(value)
        return (
            None
            if constructor is None
            else self.call(str(self._name_of(constructor[0])), constructor[1], constructor[2], depth=depth)
        )


class _TooLarge(BaseException):
    """Not an `Exception`, so that it passes the guards against users' objects."""


def _constructed(value: Any) -> tuple[Any, Sequence[Any], Iterable[tuple[str, Any]]] | None:
    """Return the class or function that makes a value, with its arguments; None if that is not known."""
    cls, known = type(value), kind_of(type(value))
    if known is not None and known.name in _BY_TEXT:
        return cls, (known.write(value),), ()
    if known is not None and known.name == "numpy":
        return None if value.dtype.kind == "m" else (cls, known.write(value)[1:], ())
    if cls.__module__.startswith("pandas") and cls.__name__ in ("Timestamp", "Timedelta"):
        return None if getattr(value, "tz", None) else (cls, (str(value),), ())
    if (cls.__module__, cls.__name__) == ("functools", "partial"):
        return cls, (value.func, *value.args), value.keywords.items()
    if cls.__module__ == "collections" and isinstance(value, dict):
        return cls, (*([value.default_factory] if hasattr(value, "default_factory") else []), dict(value)), ()
    if dataclasses.is_dataclass(value):
        return cls, (), [(field.name, getattr(value, field.name)) for field in dataclasses.fields(value) if field.init]
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return cls, (), zip(value._fields, value, strict=True)
    if hasattr(cls, "__pydantic_fields__"):
        return cls, (), list(value)
    if hasattr(cls, "get_params") and not any(name.endswith("_") for name in vars(value)):  # an unfitted estimator
        return cls, (), value.get_params(deep=False).items()
    if cls.__module__.partition(".")[0] in ("builtins", "datetime", "fractions", "logging", "operator", "string"):
        maker, args, *state = value.__reduce__()
        return None if any(state) else (maker, args, ())
    return None


def _own_name(value: Any) -> str | None:
    return getattr(value, "__name__", None) if callable(value) or isinstance(value, type(re)) else None


def literal(value: Any) -> str:
    """Return the whole expression for a value, such as a parameter. Classes have their own names."""
    return Literals().write(value)


def whole_value(value: Any) -> str:
    """Return all of a value as text, tables and arrays too; empty if it is too large, or cannot be shown."""

    def tabular(part: Any) -> str | None:
        if not hasattr(part, "shape") or not part.shape or prod(part.shape) > MOST_SHOWN:
            return _own_name(part) if isinstance(part, type) else None
        if hasattr(part, "to_csv") or hasattr(part, "write_csv"):
            table = part.to_csv() if hasattr(part, "to_csv") else part.write_csv()
            return f"{type(part).__name__}({quoted(table)})"
        return writer.call(type(part).__name__, [part.tolist()], depth=1)

    writer = Literals(tabular, MOST_SHOWN)
    text = writer.write(value)
    return "" if writer.hidden or len(text) > 20 * MOST_SHOWN else text


def quoted(text: str) -> str:
    """Return a string literal in double quotes. A text of several lines keeps them, so that a diff can compare them."""
    lines = [_escaped(line) for line in text.split("\n")]
    if len(lines) > 2 or (len(lines) == 2 and all(lines)):
        return '"""\\\n' + re.sub(r'"(?=""|"?\Z)', r'\\"', "\n".join(lines)) + '"""'
    return '"' + "\\n".join(lines).replace('"', '\\"') + '"'


def _escaped(line: str) -> str:
    if line.isprintable() and "\\" not in line:
        return line
    return "".join(char if char == "'" else repr(char)[1:-1] for char in line)


def _collection(kind: type, items: list[str], depth: int) -> str:
    if kind is list:
        return bracketed("[", items, "]", depth)
    if kind is tuple:
        return f"({items[0]},)" if len(items) == 1 else bracketed("(", items, ")", depth)
    text = bracketed("{", sorted(items), "}", depth) if items else ""
    return text if text and kind is set else f"{kind.__name__}({text})"


def bracketed(start: str, items: Sequence[str], end: str, depth: int) -> str:
    """Return items in brackets: on one line if they fit, else each on its own."""
    line = start + ", ".join(items) + end
    if len(line) + 4 * depth <= WIDTH and "\n" not in line:
        return line
    pad = "    " * depth
    return f"{start}\n" + "".join(f"{pad}    {item},\n" for item in items) + pad + end


def described(value: Any) -> str:
    """Return the type and the size of a value: "pandas.DataFrame, 20,640 x 10"."""
    cls = type(value)
    package = cls.__module__.partition(".")[0]
    name = cls.__name__ if package in ("builtins", "__main__") else f"{package}.{cls.__name__}"
    with suppress(Exception):  # it looks into any object
        if (shape := getattr(value, "shape", None)) and all(isinstance(length, int) for length in shape):
            return f"{name}, {' x '.join(f'{length:,}' for length in shape)}"
        if isinstance(value, str | bytes | list | tuple | set | frozenset | dict):  # `len` may compute a lazy table
            return f"{name}, {len(value):,} {'characters' if isinstance(value, str) else 'items'}"
    return name


def node_call(
    spec: NodeSpec,
    function: str,
    *,
    params: Mapping[str, Any],
    options: Mapping[str, str],
    wires: Iterable[Wire],
    writer: Literals,
    depth: int = 0,
) -> str:
    """Return the call. `function` and the values of `options` are expressions."""
    parts = [quoted(spec.name), function]
    parts += [f"params={writer.write(dict(params), depth + 1)}"] if params else []
    for name in _OPTIONS:
        if (value := getattr(spec, name)) != DEFAULTS[name]:
            parts.append(f"{name}={writer.write(_plain(name, value), depth + 1)}")
    unknown = {name: "..." for name in (*CALLBACKS, *MODELS) if getattr(spec, name) is not None}
    parts += [f"{name}={text}" for name, text in (unknown | dict(options)).items()]
    if ups := [wire.up for wire in wires]:
        parts.append(f"deps={writer.write(ups, depth + 1)}")
    return bracketed("hx.NodeSpec(", parts, ")", depth)


def _plain(name: str, value: Any) -> Any:
    if name == "cost":
        return int(value) if value == int(value) else float(value)
    return sorted(value) if isinstance(value, frozenset | tuple) else value
