"""Writes values as Python expressions, and a node as the call that makes it.

`depth` is always how deep an expression is nested, and so how far its further lines are indented. A value that has no
expression is written as `...`, and the writer describes it in its list `hidden`.

Parameters are stored as JSON. `kind_of` returns the codec for a standard type that JSON lacks, such as a date or a
path. A `Typed` is such a value, or an object of the user's class, in its stored form.
"""

from __future__ import annotations

import dataclasses
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from enum import Enum, Flag
from math import isfinite, prod
from typing import Any, NamedTuple

from hexdag_lab.core.base.field_types import DirectedNumber
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.typed import OBJECT, Typed, kind_of
from hexdag_lab.core.dag.formats.spec_data import PLAIN_FIELDS
from hexdag_lab.core.dag.node import CALLBACKS, DEFAULTS, MODELS, NodeSpec
from hexdag_lab.core.dag.wiring import Wire

_PLAIN_OPTIONS = tuple(name for name in (*PLAIN_FIELDS, "requires", "cost") if name != "blob")

WIDTH = 100  #: columns from which a container gets a line for each item
MOST_SHOWN = 50_000  #: items of a value that is set by hand
_MOST_DEPTH = 70
_KINDS_MADE_FROM_TEXT = frozenset({"decimal", "path", "posix-path", "uuid", "windows-path", "zone"})


class Literals:
    """Writes values. What has no expression, or is too large, becomes `...`.

    Args:
        name_of: Returns the name under which the text can use a class, a function or a module; None for other values.
        most: The most items, or characters of a text in tens, that a value may have; None for no limit.
        mask: Returns a text without its secrets. It first gets the name of the text's field, or "".

    Attributes:
        hidden: The type and the size of each value that was left out.
        has_masked: Whether `mask` has changed a text.
    """

    def __init__(
        self,
        name_of: Callable[[Any], str | None] | None = None,
        most: int | None = None,
        *,
        mask: Callable[[str, str], str] = lambda name, text: text,
    ) -> None:
        self._mask = mask
        self.has_masked = False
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
        parts += [f"{key}={self.write(self._masked(key, item), depth + 1)}" for key, item in named]
        return bracketed(f"{function}(", parts, ")", depth)

    def _masked(self, name: str, value: Any) -> Any:
        if type(value) is not str:
            return value
        safe = self._mask(name, value)
        self.has_masked |= safe != value
        return safe

    def _expression_by_type(self, value: Any, depth: int) -> str:
        """Return an expression for a value, or `...`. Raises `_TooLarge` once the writer has written too many items."""
        cls = type(value)  # compared exactly, since a literal would not make an object of a subclass
        item_count = len(value) // 10 if cls in (str, bytes) else 1  # ten characters count as one item
        self._count_against_limit(item_count, depth)
        if (text := _scalar_literal(self._masked("", value))) is not None:
            return text
        if cls is complex:
            return self.call("complex", (value.real, value.imag), depth=depth)
        if cls in (dict, FrozenDict):
            pairs = [
                f"{self.write(key, depth + 1)}: {self.write(item, depth + 1)}" for key, item in list(value.items())
            ]
            return bracketed("{", pairs, "}", depth)
        if cls is frozendict:
            return self.call("frozendict", [dict(value)], depth=depth)
        if cls in (list, tuple, set, frozenset):
            return _collection_literal(cls, [self.write(item, depth + 1) for item in value], depth)
        if cls is Typed:
            return self._stored_value(value, depth)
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

    def _stored_value(self, stored: Typed, depth: int) -> str:
        """Return an expression for a parameter from its stored form, without loading the user's class.

        For example: `date.fromisoformat("2024-01-31")`, `Color.RED` or `Settings(depth=3)`."""
        is_standard_type = stored.kind != OBJECT
        if is_standard_type:
            codec = kind_of(stored.kind)
            if codec is None:
                return repr(stored)
            return self.write(codec.read(stored.data), depth)

        # An object is stored as `data`, its positional arguments, and `fields`, its attributes. Each may be None.
        class_name = self._name_of(stored) or stored.name
        is_enum_member = stored.fields is None and type(stored.data) is str and stored.data.isidentifier()
        if is_enum_member:
            return f"{class_name}.{stored.data}"
        if stored.data is None:
            args: tuple[Any, ...] = ()
        elif type(stored.data) is tuple:
            args = stored.data
        else:
            args = (stored.data,)
        fields = stored.fields or {}
        keywords = [(name, item) for name, item in fields.items() if not name.startswith("__")]  # not internal state
        return self.call(class_name, args, keywords, depth=depth)

    def _object(self, value: Any, depth: int) -> str | None:
        """Return an expression that makes an object, such as a date or a dataclass; None if none is known."""
        cls = type(value)
        if isinstance(value, DirectedNumber):  # its `repr` is an expression
            return repr(value)
        if isinstance(value, Flag):  # a combination of flags has no single name
            return f"{self._name_of(cls)}({value.value!r})"
        if isinstance(value, Enum):
            return f"{self._name_of(cls)}.{value.name}"
        codec = kind_of(cls)
        if codec is not None and codec.name in ("date", "datetime", "time"):
            return self._date_or_time(value, depth)
        if cls is re.Pattern:
            return self.call(f"{self._name_of(re)}.compile", (value.pattern, value.flags), depth=depth)
        if construction := _construction(value):
            maker_name = str(self._name_of(construction.maker))
            return self.call(maker_name, construction.args, construction.keywords, depth=depth)
        return None

    def _date_or_time(self, value: Any, depth: int) -> str:
        text = f"{self._name_of(type(value))}.fromisoformat({quoted(value.isoformat())})"
        zone = getattr(value, "tzinfo", None)
        if hasattr(zone, "key"):  # a `ZoneInfo`, of which the ISO text only has the offset
            return f"{text}.astimezone({self.write(zone, depth + 1)})"
        return text


class _TooLarge(BaseException):
    """Not an `Exception`, so that it passes the guards against users' objects."""


class _Construction(NamedTuple):
    """The call that makes a value: `maker(*args, **keywords)`."""

    maker: Any
    args: Sequence[Any] = ()
    keywords: Iterable[tuple[str, Any]] = ()


def _scalar_literal(value: Any) -> str | None:
    """Return the expression for a string, a real number or another builtin without items; None for other values."""
    cls = type(value)
    if cls is str:
        return quoted(value)
    if cls is int:
        return repr(value) if value.bit_length() < 10_000 else hex(value)  # Python refuses very long decimals
    if cls is float and not isfinite(value):
        return f'float("{value}")'
    if value is None or value is ... or cls in (bool, float, bytes, range):
        return repr(value)
    return None


def _construction(value: Any) -> _Construction | None:
    """Return the call that makes a value, such as `Decimal("1.5")`; None if it is not known."""
    cls = type(value)
    codec = kind_of(cls)
    if codec is not None and codec.name in _KINDS_MADE_FROM_TEXT:
        return _Construction(cls, args=[codec.write(value)])
    if codec is not None and codec.name == "numpy":  # a scalar
        is_duration = value.dtype.kind == "m"
        if is_duration:
            return None
        _type_name, *args = codec.write(value)
        return _Construction(cls, args=args)
    if cls.__module__.startswith("pandas") and cls.__name__ in ("Timestamp", "Timedelta"):
        if getattr(value, "tz", None):  # its text would lose the name of the time zone
            return None
        return _Construction(cls, args=[str(value)])
    if (cls.__module__, cls.__name__) == ("functools", "partial"):
        return _Construction(cls, args=[value.func, *value.args], keywords=value.keywords.items())
    if cls.__module__ == "collections" and isinstance(value, dict):
        factory = [value.default_factory] if hasattr(value, "default_factory") else []  # of a `defaultdict`
        return _Construction(cls, args=[*factory, dict(value)])
    if (fields := _constructor_fields(value)) is not None:
        return _Construction(cls, keywords=fields)
    return _construction_as_by_pickle(value)


def _constructor_fields(value: Any) -> Iterable[tuple[str, Any]] | None:
    """Return the keyword arguments of a dataclass, named tuple, Pydantic model or unfitted estimator; else None."""
    cls = type(value)
    if dataclasses.is_dataclass(value):
        return [(field.name, getattr(value, field.name)) for field in dataclasses.fields(value) if field.init]
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return zip(value._fields, value, strict=True)
    if hasattr(cls, "__pydantic_fields__"):
        return list(value)
    if hasattr(cls, "get_params"):
        is_fitted = any(name.endswith("_") for name in vars(value))  # scikit-learn's convention, as in `coef_`
        if not is_fitted:
            return list(value.get_params(deep=False).items())
    return None


def _construction_as_by_pickle(value: Any) -> _Construction | None:
    """Return the call by which pickle would rebuild a simple object of the standard library; else None."""
    package = type(value).__module__.partition(".")[0]
    if package not in ("builtins", "datetime", "fractions", "logging", "operator", "string"):
        return None
    maker, args, *further_state = value.__reduce__()
    if any(further_state):  # the call alone would not restore it
        return None
    return _Construction(maker, args=args)


def _own_name(value: Any) -> str | None:
    return getattr(value, "__name__", None) if callable(value) or isinstance(value, type(re)) else None


def literal(value: Any) -> str:
    """Return an expression for a value of any size, such as a parameter. Classes are written by their `__name__`."""
    return Literals().write(value)


def whole_value(value: Any) -> str:
    """Return all of a value as text, tables and arrays too; empty if it is too large, or cannot be shown."""

    def write_array_or_class(item: Any) -> str | None:
        """Write what has no literal. None leaves it to the writer."""
        shape = getattr(item, "shape", None)
        is_small_array = bool(shape) and prod(item.shape) <= MOST_SHOWN
        if not is_small_array:
            return _own_name(item) if isinstance(item, type) else None
        class_name = type(item).__name__
        if hasattr(item, "to_csv"):  # pandas
            return f"{class_name}({quoted(item.to_csv())})"
        if hasattr(item, "write_csv"):  # Polars
            return f"{class_name}({quoted(item.write_csv())})"
        return writer.call(class_name, [item.tolist()], depth=1)

    writer = Literals(name_of=write_array_or_class, most=MOST_SHOWN)
    text = writer.write(value)
    is_incomplete = bool(writer.hidden)
    is_too_long = len(text) > 20 * MOST_SHOWN  # 20 characters an item, since a table's text is not counted in items
    return "" if is_incomplete or is_too_long else text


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
        shape = getattr(value, "shape", None)
        if shape and all(isinstance(length, int) for length in shape):
            lengths = " x ".join(f"{length:,}" for length in shape)
            return f"{name}, {lengths}"
        # Only builtin types are asked for their length, since a lazy table would load its data to answer.
        if isinstance(value, str):
            return f"{name}, {len(value):,} characters"
        if isinstance(value, bytes | list | tuple | set | frozenset | dict):
            return f"{name}, {len(value):,} items"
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
    """Return the call that makes a node, such as `hx.NodeSpec("fit", fit, params={"depth": 3}, deps=["data"])`.

    `function` is the expression for its function, and `options` has those for options that are code, such as `when`.
    `wires` are the edges into the node. Options that have their default are left out."""
    arguments = [quoted(spec.name), function]
    if params:
        arguments.append(f"params={writer.write(dict(params), depth + 1)}")
    arguments += node_options(spec, options, writer, depth)
    if upstreams := [wire.up for wire in wires if (wire.param, wire.up) not in spec.inputs.items()]:
        arguments.append(f"deps={writer.write(upstreams, depth + 1)}")
    return bracketed("hx.NodeSpec(", arguments, ")", depth)


def node_options(spec: NodeSpec, options: Mapping[str, str], writer: Literals, depth: int = 0) -> list[str]:
    """Return a node's options as keyword arguments, such as "retries=2": see `node_call`."""
    arguments = []
    if spec.inputs:
        arguments.append(f"inputs={writer.write(dict(spec.inputs), depth + 1)}")
    for name in _PLAIN_OPTIONS:
        value = getattr(spec, name)
        if value != DEFAULTS[name]:
            arguments.append(f"{name}={writer.write(_option_as_users_write_it(name, value), depth + 1)}")

    # An option that is code shows as `...` if it is set, but `options` has no expression for it.
    code_options = {name: "..." for name in (*CALLBACKS, *MODELS) if getattr(spec, name) is not None}
    code_options.update(options)
    return arguments + [f"{name}={expression}" for name, expression in code_options.items()]


def _option_as_users_write_it(name: str, value: Any) -> Any:
    if name == "cost":
        return int(value) if value == int(value) else float(value)
    return sorted(value) if isinstance(value, frozenset | tuple) else value
