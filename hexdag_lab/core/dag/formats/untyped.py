"""`Written`: a value in YAML or on a command line, whose type is not known yet, and its conversion to a type.

`3.10` can be a number or a version, `NO` a country or a bool. The annotation of the parameter decides. Without one, the
rules of YAML 1.2 apply. If these would lose information (`02142`, `3.10`), the value is an error until it is in quotes.
"""

from __future__ import annotations

import json
import re
from collections import ChainMap
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum
from functools import reduce
from inspect import signature
from math import isfinite
from types import FunctionType
from typing import Any, Literal, get_args, get_origin, get_type_hints

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.typed import OBJECT, Typed
from hexdag_lab.core.dag.code.references import cells_of
from hexdag_lab.core.dag.code.signature.annotations import UNKNOWN, bare, hints, is_open, members, shown
from hexdag_lab.core.dag.code.signature.params import as_given, is_value

_NOTHING = frozenset({"", "~", "null", "Null", "NULL"})
_BOOLS = {"true": True, "True": True, "TRUE": True, "false": False, "False": False, "FALSE": False}
_YAML_1_1_BOOLS = {"yes": True, "on": True, "no": False, "off": False}
_INT = re.compile(r"[-+]?(0|[1-9][0-9]{0,3999})")
FLOAT = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")
_AMBIGUOUS = re.compile(r"[-+]?(0[0-7]+|0x[0-9a-fA-F]+|0b[01]+|[1-9][0-9]*(_[0-9]+)+|\.(inf|Inf|INF|nan|NaN|NAN))")
_MISWRITTEN = re.compile(r"[-+]?[0-9][0-9.,_' ]*")  #: a number with separators, such as 1,000
_NUMBERS = (int, float, bool, complex)
_JSON = (str, *_NUMBERS, type(None), list, tuple, set, frozenset, dict, Literal)


@dataclass(frozen=True, slots=True)
class Written:
    """`value` is the value of `text` by the rules of its format; `doubt` explains why that may be wrong."""

    text: str
    value: Any
    doubt: str = ""
    line: int = 0

    @property
    def where(self) -> str:
        return f"line {self.line}: " if self.line else ""

    def settled(self) -> Any:
        """The value, if no other type is wanted. Raises `SchemaError` if there is a doubt."""
        if self.doubt:
            raise SchemaError(f"{self.where}{self.doubt}")
        return self.value

    def answer(self) -> Any:
        """The value for a field of type bool, which may also be written as in YAML 1.1 (yes, no, on, off)."""
        return _YAML_1_1_BOOLS.get(self.text.lower(), self.value)


def scalar(text: str, line: int = 0) -> Written:
    """A value without quotes, by the rules of YAML 1.2."""
    if text in _NOTHING:
        return Written(text, None, line=line)
    if text in _BOOLS:
        return Written(text, _BOOLS[text], line=line)
    if _INT.fullmatch(text):
        return Written(text, int(text), line=line)
    if _AMBIGUOUS.fullmatch(text):
        return Written(text, text, f"{text} is not a finite number in JSON syntax; put text in quotes", line)
    if FLOAT.fullmatch(text) and not re.fullmatch(r"[-+]?0[0-9]+", text):
        return number(text, line)
    return Written(text, text, line=line)


def number(text: str, line: int = 0) -> Written:
    """A number with a fraction or an exponent."""
    value = float(text)
    if not isfinite(value):
        doubt = f"{text} is not a finite number in JSON syntax; put text in quotes"
        return Written(text, text, doubt if "." in text else "", line)  # without a point, as 12e4567, it is text
    lost = re.fullmatch(r"[-+]?[0-9]+\.[0-9]+0", text)
    doubt = f"{text} may be the number {value!r} or a string; write {value!r}, or put it in quotes" if lost else ""
    return Written(text, value, doubt, line)


def tagged(data: Any) -> Any:
    """Parameters in which the parts of tagged values, such as `{"!": "date", "v": 2026-05-01}`, have their types."""
    if isinstance(data, list):
        return [tagged(item) for item in data]
    if not isinstance(data, dict):
        return data
    kind = data.get("!")
    if isinstance(kind, Written):
        data = {**data, "!": kind.text}
    if kind is None or data["!"] in ("tuple", "dict"):  # their items can be of any type
        return {name: tagged(item) for name, item in data.items()}
    numbers = data["!"] in (OBJECT, "timezone")
    return {
        name: item.text if isinstance(item, Written) and not (name == "v" and numbers) else _settled(item)
        for name, item in data.items()
    }


def _settled(data: Any) -> Any:
    if isinstance(data, list):
        return [_settled(item) for item in data]
    if isinstance(data, dict):
        return {name: _settled(item) for name, item in (tagged(data) if "!" in data else data).items()}
    return data.settled() if isinstance(data, Written) else data


def argument(text: str) -> Any:
    """A value from a command line: JSON if it is valid JSON, else text."""
    try:
        found = json.loads(text, parse_float=number, parse_constant=lambda name: Written(name, name))
    except ValueError:
        return Written(text, text)
    return found if isinstance(found, Written | list | dict) else Written(text, found)


def fitted(values: Mapping[str, Any], fn: Any, node: str) -> dict[str, Any]:
    """Parameters from text, converted to the types that a function takes. Raises `SchemaError` with node and line."""
    wanted = hints(fn)
    return {name: _Fit(fn, node, name)(value, wanted.get(name, UNKNOWN)) for name, value in values.items()}


class _Fit:
    """Converts the value of one parameter to the type of its annotation."""

    def __init__(self, fn: Any, node: str, param: str) -> None:
        self.fn, self.node, self.param = fn, node, param

    def __call__(self, value: Any, wants: Any) -> Any:
        wants = bare(wants)
        if type(value) in (int, float, str) and not is_open(wants):
            value = Written(str(value), value)
        if isinstance(value, Written):
            return self.of_word(value, wants)
        if isinstance(value, Typed):
            try:
                return value if self.fn is None else as_given(value, lambda typed: self.class_of(typed, wants))
            except SchemaError as error:
                raise SchemaError(f"parameter {self.param!r} of {self.node}: {error}") from error
        if isinstance(value, list | tuple | set | frozenset):
            value = type(value)([self(item, _inside(wants, place)) for place, item in enumerate(value)])
        elif isinstance(value, dict):
            value = {self(key, UNKNOWN): self(item, _inside(wants, key)) for key, item in value.items()}
        return value if _fits(value, wants) or _in_json(wants) else self.made(wants, value)

    def of_word(self, word: Written, wants: Any) -> Any:
        """Convert a value without quotes."""
        if is_open(wants):
            default = _default(self.fn, self.param)
            answer = type(default) is bool and word.text.lower() in _YAML_1_1_BOOLS
            if not (word.doubt or answer) or type(default) not in (str, int, float, bool):
                return self.settled(word)
            wants = type(default)
        kinds, sure = _members(wants), not (word.doubt and isinstance(word.value, str))
        if sure and (_fits(word.value, wants) or (type(word.value) in _NUMBERS and {*_NUMBERS} & {*kinds})):
            return self.settled(word) if _fits(word.text, wants) else word.value
        if word.value is None and word.text in ("", "~", "null"):
            return None
        if _fits(word.text, wants):
            return word.text
        try:
            return self.made(wants, word.text, word.value, where=word.where)
        except SchemaError:
            if sure and _in_json(wants) and not _MISWRITTEN.fullmatch(word.text):
                return word.value  # a parameter that is annotated as a number may also take "auto"
            raise

    def settled(self, word: Written) -> Any:
        try:
            return word.settled()
        except SchemaError as error:
            raise SchemaError(f"{error} (parameter {self.param!r} of {self.node})") from error

    def made(self, wants: Any, *values: Any, where: str = "") -> Any:
        """Convert the first of some values that pydantic can convert to a type."""
        from pydantic import TypeAdapter, ValidationError  # slow to load, and rarely needed

        try:
            adapter = TypeAdapter(wants)
        except Exception:  # pydantic does not support this type, such as a data frame
            return values[-1]
        why = ""
        for value in values:
            try:
                return adapter.validate_python(value)
            except ValidationError as error:
                why = why or str(error.errors(include_url=False)[0]["msg"])
        text = f"{where}parameter {self.param!r} of {self.node} must be {shown(wants)}, not {values[0]!r}"
        raise SchemaError(f"{text}: {why[:1].lower()}{why[1:]}")

    def class_of(self, value: Typed, wants: Any) -> Any:
        """The class of an object. It must appear in the parameter's annotation or in the function's scope."""
        known = {found.__qualname__.rpartition("<locals>.")[2]: found for found in _classes_in(wants)}
        inner = getattr(self.fn, "__hexdag_fn__", self.fn)
        scope = ChainMap(cells_of(inner) if isinstance(inner, FunctionType) else {}, getattr(inner, "__globals__", {}))
        first, *rest = value.name.split(".")
        found = known.get(value.name) or reduce(lambda found, part: getattr(found, part, None), rest, scope.get(first))
        if not (isinstance(found, type) and (issubclass(found, Enum) or is_value(found))):
            raise SchemaError(f"cannot find the class of {value!r}; annotate the parameter with it")
        return found


def _default(fn: Any, param: str) -> Any:
    try:
        return signature(fn).parameters[param].default
    except ValueError, TypeError, KeyError:  # there is no function, or it has no signature
        return None


def _members(wants: Any) -> tuple[Any, ...]:
    return tuple(map(bare, members(wants))) or (wants,)


def _classes_in(wants: Any) -> list[type]:
    inner = [found for part in get_args(wants) for found in _classes_in(part)]
    return [wants, *inner] if isinstance(wants, type) else inner


def _fits(value: Any, wants: Any) -> bool:
    """Whether a value already has a type; an int also counts as a float."""
    return any(_fits_one(value, member) for member in _members(wants))


def _fits_one(value: Any, wants: Any) -> bool:
    if get_origin(wants) is Literal:
        return any(type(value) is type(one) and value == one for one in get_args(wants))
    kind = get_origin(wants) or wants
    try:
        return is_open(wants) or isinstance(value, kind) or (type(value) is int and kind is float)
    except TypeError:  # a protocol that does not support the check
        return True


def _in_json(wants: Any) -> bool:
    """Whether JSON can write values of a type directly, so that no conversion is needed."""
    return all((get_origin(member) or member) in _JSON for member in _members(wants))


def _inside(wants: Any, key: Any) -> Any:
    """The type of an item of a container; `key` is its index or its key."""
    for member in _members(wants):
        kind, args = get_origin(member) or member, get_args(member)
        if not isinstance(kind, type) or kind in _NUMBERS or issubclass(kind, str | Enum):
            continue
        if issubclass(kind, Mapping):
            if isinstance(key, str) and len(args) == 2:
                return args[1]
        elif isinstance(key, int):
            if args:
                return args[key] if kind is tuple and args[-1] is not ... and key < len(args) else args[0]
        elif kind not in _JSON:
            try:
                return get_type_hints(kind).get(str(key), UNKNOWN)
            except Exception:  # a name in an annotation cannot be resolved
                return UNKNOWN
    return UNKNOWN
