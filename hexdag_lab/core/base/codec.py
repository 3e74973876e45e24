"""Records as JSON-able data and back, for journals, inboxes and workers. `serial` makes JSON text of them.

A record is a frozen dataclass registered under its class name. In JSON it is an object whose key "!" names the class.
Other values that JSON lacks (bytes, fractions, sets) are tagged the same way. A list always comes back as a tuple.
Reading never executes code: an unknown tag, or a record with other fields, is a `SchemaError`.
"""

from __future__ import annotations

import json
from binascii import a2b_base64, b2a_base64
from collections.abc import Callable, Mapping, Sequence
from dataclasses import MISSING, Field, dataclass, field, fields
from enum import Enum
from fractions import Fraction
from functools import cache, partial
from math import isfinite
from operator import attrgetter
from reprlib import recursive_repr
from typing import Any, NamedTuple, dataclass_transform

from .canon import check_depth, plain
from .errors import HexdagError, SchemaError
from .frozen import FrozenDict
from .lazy_modules import load_module
from .typed import KINDS, OBJECT, Typed

Encoder = Callable[[Any], Any]

STORED_AS = "stored_as"
#: The modules of `core` whose records may be read before anything else has imported them.
FEATURE_RECORDS = (
    "evidence.change_outcome",
    "evidence.evidence",
    "evidence.fix_summary",
    "evidence.study_note",
    "studies.file_plan",
    "replica.view",
    "runs.model_errors",
    "dag.cell_graph",
    "evidence.file_check",
    "evidence.file_history",
    "evidence.saved_inputs",
)
_COMPACT = json.JSONEncoder(separators=(",", ":"), allow_nan=False, check_circular=False)  # `encode` makes trees
_SMALL = 1e15  #: smaller numbers need no encoder
_ENCODERS: dict[type, Encoder] = {}
_DECODERS: dict[str, Callable[[dict[str, Any]], Any]] = {}
_MODULES: dict[str, str] = {}


@dataclass_transform(frozen_default=True, kw_only_default=False, field_specifiers=(field,))
def record[T](cls: type[T]) -> type[T]:
    """Make a class a frozen, slotted dataclass that `encode` and `decode` know by its name.

    A field that was renamed keeps its key in stores and signatures: `field(metadata={STORED_AS: "old name"})`."""
    made = _with_methods(dataclass(frozen=True, slots=True, eq=False, repr=False)(cls), vars(cls))
    tag = made.__name__
    defaults = [(f.name, f.metadata.get(STORED_AS, f.name), f.default) for f in fields(made)]  # type: ignore[arg-type]  # mypy does not see that it is a dataclass
    renamed = {key: name for name, key, _ in defaults if key != name}
    written: dict[str, Any] = {}  # the defaults as data, encoded on first use
    blank = cache(made)  # records with only default values are shared

    def to_data(value: Any) -> dict[str, Any]:
        """Encodes a record as a dict with its tag under "!", without the fields that have their default."""
        data = {"!": tag}
        for name, key, default in defaults:
            item = getattr(value, name)
            if item is default:  # defaults are left out: rows are smaller, and a new field does not change old rows
                continue
            kind = type(item)
            if not (kind is str or ((kind is int or kind is float) and -_SMALL < item < _SMALL)):
                item = _ENCODERS.get(kind, encode)(item)
            if default is not MISSING:
                if name not in written:
                    written[name] = encode(default)
                usual = written[name]  # an unpickled default is another object; `repr` tells 0 from 0.0
                if item == usual and (type(item) is str or repr(item) == repr(usual)):
                    continue
            data[key] = item
        return data

    def from_data(data: dict[str, Any]) -> Any:
        given = data.copy()
        del given["!"]
        for key, item in given.items():
            if type(item) not in _PLAIN:
                given[key] = decode(item)
        if renamed:
            given = {renamed.get(key, key): item for key, item in given.items()}
        return made(**given) if given else blank()

    _register_tagged(made, tag, to_data, from_data)
    return made


def _with_methods[T](made: type[T], own: Mapping[str, Any]) -> type[T]:
    """Add the methods that `dataclass` would compile for each class: with 150 records, that is a sixth of the time that
    a command of this package needs to start. Methods of a class's own stay."""
    compared = tuple(f.name for f in fields(made) if f.compare)  # type: ignore[arg-type]  # mypy does not see that it is a dataclass
    values: Callable[[Any], tuple[Any, ...]] = (
        attrgetter(*compared) if len(compared) > 1 else lambda one: tuple([getattr(one, name) for name in compared])
    )

    def equal(self: Any, other: object) -> bool:
        return bool(values(self) == values(other)) if other.__class__ is self.__class__ else NotImplemented

    def hashed(self: Any) -> int:
        return hash(values(self))

    for name, method in (("__eq__", equal), ("__hash__", hashed), ("__repr__", _text)):
        if own.get(name) is None:  # Python sets `__hash__` to None where a class only has `__eq__`
            setattr(made, name, method)
    if "__setstate__" not in own:
        made.__setstate__ = _state_setter(made)  # type: ignore[attr-defined]  # `dataclass` has added one
    if "__getstate__" not in own and len(fields(made)) > 1:  # type: ignore[arg-type]  # as above
        made.__getstate__ = _state_getter(made)  # type: ignore[method-assign, assignment]
    return made


def _state_getter(made: Any) -> Callable[[Any], Any]:
    """Return a quicker `__getstate__`. That of `dataclass` lists the fields anew, which takes half of a snapshot."""
    values = attrgetter(*(part.name for part in fields(made)))
    of_subclass = made.__getstate__
    return lambda self: list(values(self)) if type(self) is made else of_subclass(self)


def _state_setter(made: Any) -> Callable[[Any, Sequence[Any]], None]:
    """Return the `__setstate__` of a record. It gives their defaults to the fields that an older pickle lacks.

    A pickle has the values by position, so a new field has to be the last one of its record."""
    own_fields = fields(made)

    def set_state(self: Any, state: Sequence[Any]) -> None:
        # A subclass from a notebook was pickled with its list of fields, which then lacks the new one too.
        values = {part.name: value for part, value in zip(fields(self), state, strict=False)}
        defaults = {part.name: _default_of(part, made) for part in own_fields if part.name not in values}
        for name, value in (values | defaults).items():
            object.__setattr__(self, name, value)

    return set_state


def _default_of(new_field: Field[Any], made: type) -> Any:
    if new_field.default_factory is not MISSING:
        return new_field.default_factory()
    if new_field.default is MISSING:
        raise SchemaError(f"this pickle of a {made.__name__} lacks its field {new_field.name}; make the value again")
    return new_field.default


@recursive_repr()
def _text(self: Any) -> str:
    shown = ", ".join(f"{f.name}={getattr(self, f.name)!r}" for f in fields(self) if f.repr)
    return f"{type(self).__qualname__}({shown})"


def register(kind: type, tag: str, to_data: Encoder, from_data: Callable[[dict[str, Any]], Any]) -> None:
    """Teach the codec a class that is not a plain record. `to_data` gives a dict; "!" is added here."""
    _register_tagged(kind, tag, lambda value: {"!": tag, **to_data(value)}, from_data)


def _register_tagged(kind: type, tag: str, to_data: Encoder, from_data: Callable[[dict[str, Any]], Any]) -> None:
    if _MODULES.setdefault(tag, kind.__module__) != kind.__module__:
        raise TypeError(f"two records are called {tag}: in {_MODULES[tag]} and in {kind.__module__}; rename one")
    _ENCODERS[kind] = to_data
    _DECODERS[tag] = from_data


def is_known(kind: type) -> bool:
    """Whether the codec can write values of a class."""
    return kind in _ENCODERS


def enum[T](cls: type[T]) -> type[T]:
    """Teach the codec an enumeration."""
    register(cls, cls.__name__, lambda value: {"v": value.value}, lambda data: cls(data["v"]))  # type: ignore[call-arg]  # an enumeration, called with its value
    return cls


def encode(value: Any) -> Any:
    """JSON-able data for a value made of records and plain data."""
    encoder = _ENCODERS.get(type(value))
    if encoder is not None:
        return encoder(value)
    if isinstance(value, Enum):
        raise SchemaError(f"enum {type(value).__name__} is not registered with the codec; decorate it with @enum")
    if isinstance(value, tuple) and hasattr(value, "_fields"):
        return [encode(item) for item in value]
    raise SchemaError(f"{type(value).__module__}.{type(value).__qualname__} cannot be written as JSON")


_PLAIN = frozenset({str, int, float, bool, type(None)})  #: types that JSON has itself


def decode(data: Any) -> Any:
    """The value that `encode` was given."""
    kind = type(data)
    if kind is list:
        return tuple([item if type(item) in _PLAIN else decode(item) for item in data])
    if kind is not dict:
        return data
    tag = data.get("!")
    if tag is None:
        return FrozenDict({key: item if type(item) in _PLAIN else decode(item) for key, item in data.items()})
    decoder = (_DECODERS.get(tag) or _load_decoder(tag)) if type(tag) is str else None
    if decoder is None:
        raise SchemaError(f"unknown record {tag!r}; was it written by a newer hexdag_lab?")
    try:
        return decoder(data)
    except HexdagError:
        raise
    except (TypeError, ValueError, LookupError, AttributeError, ArithmeticError) as error:
        raise SchemaError(f"cannot read a {tag}: {error!r}; was it written by a newer hexdag_lab?") from error


def _load_decoder(tag: str) -> Callable[[dict[str, Any]], Any] | None:
    """Find a record of a feature that this process has not used yet. The tag never chooses what is imported."""
    for module in FEATURE_RECORDS:
        load_module(f"...{module}", __name__)
        if tag in _DECODERS:
            return _DECODERS[tag]
    return None


def signable(value: Any) -> bytes:
    """`encode` as JSON text that is the same in every release, for signatures and digests."""
    return compact(encode(value))


def compact(data: Any) -> bytes:
    """JSON-able data as text, as Python's own module writes it: ASCII, without spaces."""
    return _COMPACT.encode(data).encode()


def namedtuple(cls: type[NamedTuple]) -> None:
    """Teach the codec a NamedTuple class, so that it comes back as one."""
    tag = cls.__name__
    _register_tagged(cls, tag, lambda v: {"!": tag, "v": _items(v)}, lambda d: cls(*decode(d["v"])))


def named_fields(*classes: Any) -> None:
    """Teach the codec NamedTuple classes in the form of records: by the names of their fields, and without defaults."""

    def to_data(value: Any) -> dict[str, Any]:
        defaults = value._field_defaults
        items = zip(value._fields, value, strict=True)
        return {name: encode(item) for name, item in items if item is not defaults.get(name, MISSING)}

    def from_data(cls: Any, data: dict[str, Any]) -> Any:
        return cls(**{name: decode(item) for name, item in data.items() if name != "!"})

    for cls in classes:
        register(cls, cls.__name__, to_data, partial(from_data, cls))


def encode_data(value: Any) -> Any:
    """A user's plain data as JSON-able data, faithful to its types: a list stays a list, a tuple is tagged."""
    kind = type(value)
    if kind is list:
        return [encode_data(item) for item in value]
    if kind is tuple:
        return {"!": "tuple", "v": [encode_data(item) for item in value]}
    if isinstance(value, dict):
        if all(type(key) is str and key != "!" for key in value):
            return {key: encode_data(item) for key, item in value.items()}
        return {"!": "dict", "v": [[encode_data(key), encode_data(item)] for key, item in value.items()]}
    if kind in _SCALARS or kind is Typed:
        return encode(value)
    return encode_data(plain(value))  # a subclass, as its builtin base type


def decode_data(data: Any, depth: int = 0) -> Any:
    """The value that `encode_data` was given."""
    check_depth(depth)
    if type(data) is list:
        return [decode_data(item, depth + 1) for item in data]
    if type(data) is not dict:
        return data
    match data.get("!"):
        case None:
            return {key: decode_data(item, depth + 1) for key, item in data.items()}
        case "tuple":
            return tuple([decode_data(item, depth + 1) for item in data["v"]])
        case "dict":
            return {decode_data(key, depth + 1): decode_data(item, depth + 1) for key, item in data["v"]}
        case tag if tag in _DATA_TAGS:
            return decode(data)
        case tag if tag in KINDS:
            return _typed_from_data(data, depth)
        case tag:
            raise SchemaError(f"unknown kind of plain data: {tag!r}")


def _typed_to_data(value: Typed) -> dict[str, Any]:
    """Encodes a typed value, as in `{"!": "date", "v": "2026-05-01"}`; an object also gets its class and its hash."""
    data: dict[str, Any] = {"!": value.kind}
    if value.kind == OBJECT:
        data |= {"class": value.of, "code": value.code}
    if value.data is not None:
        data["v"] = encode_data(value.data)
    return data if value.fields is None else data | {"fields": encode_data(value.fields)}


def _typed_from_data(data: dict[str, Any], depth: int = 0) -> Typed:
    held, fields = (decode_data(data.get(key), depth + 1) for key in ("v", "fields"))
    return Typed(data["!"], held, fields, str(data.get("class", "")), str(data.get("code", "")))


def _mapping(value: Mapping[Any, Any]) -> Any:
    if all(type(key) is str and key != "!" for key in value):
        return {key: encode(item) for key, item in value.items()}
    return {"!": "dict", "v": [[encode(key), encode(item)] for key, item in value.items()]}


def _plain(value: Any) -> Any:
    return value


def _items(value: Any) -> list[Any]:
    return [item if type(item) is str else encode(item) for item in value]


def _fraction(text: str) -> Fraction:
    numerator, denominator = text.split("/")
    return Fraction(int(numerator), int(denominator))


def _int(value: int) -> Any:
    return value if -(2**63) <= value < 2**63 else {"!": "i", "v": f"{value:x}"}


def _float(value: float) -> Any:
    return value if isfinite(value) else {"!": "f", "v": repr(value)}


for _kind in (type(None), bool, str):
    _ENCODERS[_kind] = _plain
_ENCODERS |= {int: _int, float: _float, Typed: _typed_to_data}
_DECODERS |= dict.fromkeys(KINDS, _typed_from_data)
_DECODERS |= {"i": lambda d: int(d["v"], 16), "f": lambda d: float(d["v"])}
_ENCODERS |= {dict: _mapping, FrozenDict: _mapping, tuple: _items, list: _items}
_DECODERS["dict"] = lambda data: {decode(key): decode(item) for key, item in data["v"]}
_register_tagged(
    bytes,
    "b",
    lambda v: {"!": "b", "v": b2a_base64(v, newline=False).decode()},
    lambda d: a2b_base64(d["v"], strict_mode=True),
)
register(Fraction, "q", lambda v: {"v": f"{v.numerator}/{v.denominator}"}, lambda d: _fraction(d["v"]))
register(set, "set", lambda v: {"v": _sorted(v)}, lambda d: {decode(item) for item in d["v"]})
register(frozenset, "fset", lambda v: {"v": _sorted(v)}, lambda d: frozenset(decode(item) for item in d["v"]))
register(complex, "c", lambda v: {"v": _items((v.real, v.imag))}, lambda d: complex(*decode(d["v"])))

_DATA_TAGS = ("b", "q", "set", "fset", "c", "i", "f")
_SCALARS = frozenset({type(None), bool, int, float, str, bytes, Fraction, set, frozenset, complex})


def _sorted(value: Any) -> list[Any]:
    return sorted((encode(item) for item in value), key=lambda item: json.dumps(item, sort_keys=True))
