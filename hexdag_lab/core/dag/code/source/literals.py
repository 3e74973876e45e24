"""Writes values as Python expressions, and a node as the call that makes it.

`depth` is always how deep an expression is nested, and so how far its further lines are indented.
"""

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
_MOST_DEPTH = 70
_KINDS_MADE_FROM_TEXT = frozenset({"decimal", "path", "posix-path", "uuid", "windows-path", "zone"})


class Literals:
    """Writes values. What has no expression, or is too large, becomes `...`.

    Args:
        name_of: Returns the name under which the text can use a class, a function or a module; None for other values.
        most: The most items, or characters of a text in tens, that a value may have; None for no limit.

    Attributes:
        hidden: The type and the size of each value that was left out.
    """

    def __init__(self, name_of: Callable[[Any], str | None] | None = None, most: int | None = None) -> None:
        self._name_of, self._items_left = name_of or _own_name, most
        self.hidden: list[str] = []

    def write(self, value: Any, depth: int = 0) -> str:
        """Return an expression for a value. If any part of it exceeds the limit, the whole value becomes `...`."""
        try:
            return self._expression_by_type(value, depth)
        except _TooLarge:
            if depth > 0:  # only the outermost call handles it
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

    def _expression_by_type(self, value: Any, depth: int) -> str:
        kind = type(value)
        self._count_against_limit(len(value) // 10 if kind in (str, bytes) else 1, depth)
        if kind is str:
            return quoted(value)
        if kind is int:
            return repr(value) if value.bit_length() < 10_000 else hex(value)  # Python refuses very long decimals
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
            return _collection_literal(kind, [self.write(item, depth + 1) for item in value], depth)
        if kind is Typed:
            return self._typed(value, depth)
        with suppress(Exception):  # a user's object may raise anything
            if text := self._name_of(value) or self._object(value, depth):
                return text
        self.hidden.append(described(value))
        return "..."

    def _count_against_limit(self, items: int, depth: int) -> None:
        if self._items_left is not None:
            self._items_left -= items
        if depth > _MOST_DEPTH or (self._items_left is not None and self._items_left < 0):
            raise _TooLarge

    def _typed(self, value: Typed, depth: int) -> str:
        """Return an expression for a parameter in its stored form, which does not need the user's class."""
        if value.kind != OBJECT:  # a standard type, such as a date
            kind = kind_of(value.kind)
            return repr(value) if kind is None else self.write(kind.read(value.data), depth)
        name = self._name_of(value) or value.name
        if value.fields is None and type(value.data) is str and value.data.isidentifier():
            return f"{name}.{value.data}"  # a member of an enumeration
        keywords = [(key, item) for key, item in (value.fields or {}).items() if not key.startswith("__")]
        args = value.data if type(value.data) is tuple else (value.data,)
        return self.call(name, () if value.data is None else args, keywords, depth=depth)

    def _object(self, value: Any, depth: int) -> str | None:
        """Return an expression that makes an object, such as a date or a dataclass; None if none is known."""
        cls, kind = type(value), kind_of(type(value))
        if isinstance(value, DirectedNumber):
            return repr(value)
        if isinstance(value, Enum):
            name = self._name_of(cls)
            return f"{name}({value.value!r})" if isinstance(value, Flag) else f"{name}.{value.name}"
        if kind is not None and kind.name in ("date", "datetime", "time"):
            text = f"{self._name_of(cls)}.fromisoformat({quoted(value.isoformat())})"
            zone = getattr(value, "tzinfo", None)
            return f"{text}.astimezone({self.write(zone, depth + 1)})" if hasattr(zone, "key") else text  # a `ZoneInfo`
        if cls is re.Pattern:
            return self.call(f"{self._name_of(re)}.compile", (value.pattern, value.flags), depth=depth)
        if construction := _construction(value):
            maker, args, keywords = construction
            return self.call(str(self._name_of(maker)), args, keywords, depth=depth)
        return None


class _TooLarge(BaseException):
    """Not an `Exception`, so that it passes the guards against users' objects."""


def _construction(value: Any) -> tuple[Any, Sequence[Any], Iterable[tuple[str, Any]]] | None:
    """Return the class or function that makes a value, its arguments and its keywords; None if they are unknown."""
    cls, kind = type(value), kind_of(type(value))
    if kind is not None and kind.name in _KINDS_MADE_FROM_TEXT:
        return cls, (kind.write(value),), ()
    if kind is not None and kind.name == "numpy":
        # A scalar is stored as the name of its type, then its arguments. Kind "m" is a duration, which is left out.
        return None if value.dtype.kind == "m" else (cls, kind.write(value)[1:], ())
    if cls.__module__.startswith("pandas") and cls.__name__ in ("Timestamp", "Timedelta"):
        return None if getattr(value, "tz", None) else (cls, (str(value),), ())
    if (cls.__module__, cls.__name__) == ("functools", "partial"):
        return cls, (value.func, *value.args), value.keywords.items()
    if cls.__module__ == "collections" and isinstance(value, dict):
        factory = [value.default_factory] if hasattr(value, "default_factory") else []
        return cls, (*factory, dict(value)), ()
    if dataclasses.is_dataclass(value):
        return cls, (), [(field.name, getattr(value, field.name)) for field in dataclasses.fields(value) if field.init]
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return cls, (), zip(value._fields, value, strict=True)
    if hasattr(cls, "__pydantic_fields__"):
        return cls, (), list(value)
    if hasattr(cls, "get_params") and not any(name.endswith("_") for name in vars(value)):  # an unfitted estimator
        return cls, (), value.get_params(deep=False).items()
    if cls.__module__.partition(".")[0] in ("builtins", "datetime", "fractions", "logging", "operator", "string"):
        maker, args, *state = value.__reduce__()  # as pickle would make it; a call cannot restore further state
        return None if any(state) else (maker, args, ())
    return None


def _own_name(value: Any) -> str | None:
    return getattr(value, "__name__", None) if callable(value) or isinstance(value, type(re)) else None


def literal(value: Any) -> str:
    """Return an expression for a value of any size, such as a parameter. Classes are written by their `__name__`."""
    return Literals().write(value)


def whole_value(value: Any) -> str:
    """Return all of a value as text, tables and arrays too; empty if it is too large, or cannot be shown."""

    def write_array_or_class(part: Any) -> str | None:
        if not getattr(part, "shape", None) or prod(part.shape) > MOST_SHOWN:  # no array, or too large
            return _own_name(part) if isinstance(part, type) else None
        if hasattr(part, "to_csv") or hasattr(part, "write_csv"):
            table = part.to_csv() if hasattr(part, "to_csv") else part.write_csv()  # pandas, or Polars
            return f"{type(part).__name__}({quoted(table)})"
        return writer.call(type(part).__name__, [part.tolist()], depth=1)

    writer = Literals(write_array_or_class, MOST_SHOWN)
    text = writer.write(value)
    return "" if writer.hidden or len(text) > 20 * MOST_SHOWN else text


def quoted(text: str) -> str:
    """Return a string literal in double quotes. A text of several lines keeps them, so that a diff can compare them."""
    lines = [_escaped(line) for line in text.split("\n")]
    if len(lines) > 2 or (len(lines) == 2 and all(lines)):
        # Only escape the quotes that would end the literal early: three in a row, or at the very end.
        return '"""\\\n' + re.sub(r'"(?=""|"?\Z)', r'\\"', "\n".join(lines)) + '"""'
    return '"' + "\\n".join(lines).replace('"', '\\"') + '"'


def _escaped(line: str) -> str:
    """Return a line with its backslashes and unprintable characters escaped. Quotes stay as they are."""
    if line.isprintable() and "\\" not in line:
        return line
    return "".join(char if char == "'" else repr(char)[1:-1] for char in line)


def _collection_literal(kind: type, items: list[str], depth: int) -> str:
    if kind is list:
        return bracketed("[", items, "]", depth)
    if kind is tuple:
        return f"({items[0]},)" if len(items) == 1 else bracketed("(", items, ")", depth)
    if not items:
        return f"{kind.__name__}()"
    braces = bracketed("{", sorted(items), "}", depth)
    return braces if kind is set else f"frozenset({braces})"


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
    with suppress(Exception):  # a user's object may raise anything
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
    """Return the text `hx.NodeSpec(…)` that makes a node, without the options that have their default.

    `function` and `options` are expressions for its code. A callback or model without an expression is `...`."""
    arguments = [quoted(spec.name), function]
    if params:
        arguments.append(f"params={writer.write(dict(params), depth + 1)}")
    for name in _OPTIONS:
        if (value := getattr(spec, name)) != DEFAULTS[name]:
            arguments.append(f"{name}={writer.write(_option_as_users_write_it(name, value), depth + 1)}")
    placeholders = {name: "..." for name in (*CALLBACKS, *MODELS) if getattr(spec, name) is not None}
    arguments += [f"{name}={text}" for name, text in (placeholders | dict(options)).items()]
    if upstreams := [wire.up for wire in wires]:
        arguments.append(f"deps={writer.write(upstreams, depth + 1)}")
    return bracketed("hx.NodeSpec(", arguments, ")", depth)


def _option_as_users_write_it(name: str, value: Any) -> Any:
    if name == "cost":
        return int(value) if value == int(value) else float(value)
    return sorted(value) if isinstance(value, frozenset | tuple) else value
