"""Which values an argument of a tool takes: as a JSON schema for the lab, and as a reader of an approver's JSON."""

from __future__ import annotations

import datetime
import decimal
import inspect
import json
import pathlib
import typing
import uuid
from collections.abc import Callable, Mapping, Sequence
from functools import cache
from types import NoneType, UnionType
from typing import TYPE_CHECKING, Annotated, Any, Literal, Union, get_args, get_origin

from hexdag_lab.core.proposals.value_check import LEAF_KEYWORD, LEAF_TYPES, LIMITS

if TYPE_CHECKING:
    from pydantic import TypeAdapter
    from pydantic.json_schema import GenerateJsonSchema

JSON_TYPES = {str: "string", int: "integer", float: "number", bool: "boolean", list: "array", dict: "object"}
UNDECLARED = (inspect.Parameter.empty, Any, object)
UNKNOWN = object()  #: an annotation that cannot be evaluated
_MODULES = {module.__name__: module for module in (datetime, decimal, pathlib, typing, uuid)}
_CLASSES = (datetime.date, datetime.time, datetime.timedelta, decimal.Decimal, pathlib.Path, uuid.UUID)


def evaluate_annotation(function: Callable[..., Any], annotation: Any, value: Any = None) -> Any:
    """Evaluates an annotation that is a string; `UNKNOWN` if that fails. `value` lends the name of its class."""
    if not isinstance(annotation, str):
        return annotation
    # A pickled function has only the globals that its code reads.
    names = vars(typing) | _MODULES | {kind.__name__: kind for kind in (*_CLASSES, type(value))}
    try:
        return eval(annotation, names | getattr(inspect.unwrap(function), "__globals__", {}))
    except Exception:  # as for a name that is imported only for type checkers
        return UNKNOWN


def is_plain_type(annotation: Any) -> bool:
    """Whether JSON has its values just as they are."""
    origin = get_origin(annotation)
    parts = get_args(annotation)
    if origin is Annotated:
        return is_plain_type(parts[0])
    if origin is Literal:
        return all(is_plain_type(type(part)) for part in parts)
    if origin in (Union, UnionType, list, dict, Sequence, Mapping):
        return all(map(is_plain_type, parts))
    return annotation in (*JSON_TYPES, NoneType, Any)


def has_validator(annotation: Any) -> bool:
    """Whether a function of the user's would change the value after the approver has seen it."""
    parts = get_args(annotation)
    if get_origin(annotation) is Annotated:
        return has_validator(parts[0]) or any(hasattr(part, "func") for part in parts[1:])
    return any(map(has_validator, parts))


def json_schema(annotation: Any) -> dict[str, Any] | None:
    """Return None if pydantic cannot read it from JSON."""
    if type(annotation) is type and annotation in JSON_TYPES:
        return {"type": JSON_TYPES[annotation]}
    try:
        return _adapter(annotation).json_schema(schema_generator=_schema_generator())
    except Exception:  # an annotation can hold anything
        return None


def read_json(annotation: Any, data: Any) -> Any:
    """Raises what pydantic or a validator of the user's raises."""
    return _adapter(annotation).validate_json(json.dumps(data))


def _adapter(annotation: Any) -> TypeAdapter[Any]:
    from pydantic import TypeAdapter  # most tools do without it, and it is slow to load

    return TypeAdapter(annotation)


@cache
def _schema_generator() -> type[GenerateJsonSchema]:
    from pydantic.json_schema import GenerateJsonSchema

    class WithLeaves(GenerateJsonSchema):
        """To JSON Schema, any text is a `Decimal`. So the lab also gets pydantic's own schema of such a type."""

        def generate_inner(self, schema: Any) -> dict[str, Any]:
            generated = super().generate_inner(schema)
            if schema["type"] not in LEAF_TYPES:
                return generated
            leaf = {name: schema[name] for name in ("type", *LIMITS) if schema.get(name) is not None}
            return generated | {LEAF_KEYWORD: json.loads(json.dumps(leaf, default=str))}

    return WithLeaves
