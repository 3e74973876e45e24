"""Checks a JSON value against the schema of a tool's argument. It runs no code of the user's."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from pydantic_core import SchemaError, SchemaValidator, ValidationError

from hexdag_lab.core.base.wording import shortened

MAX_FAULT = 200  #: characters, because a fault quotes the value
MAX_QUOTED = 60

LEAF_KEYWORD = "x-pydantic"  #: in a JSON schema, holds pydantic's own schema of a type that JSON lacks
#: Those types, with what people should type for each.
LEAF_TYPES = {
    "date": "a date like 2027-03-05",
    "datetime": "a date and time like 2027-03-05 14:30",
    "decimal": "a number like 1250.50",
    "time": "a time like 14:30",
    "timedelta": "a duration like 01:30:00 or P3D",
    "url": "an address like https://example.com",
    "uuid": "a UUID",
}
LIMITS = ("ge", "gt", "le", "lt", "multiple_of", "decimal_places", "max_digits", "now_op", "tz_constraint", "version")

_FORMATS = {"date": "date", "date-time": "datetime", "duration": "timedelta", "time": "time", "uuid": "uuid"}
_JSON_TYPES: dict[str, tuple[type, ...]] = {
    "array": (list,),
    "boolean": (bool,),
    "integer": (int,),  # for JSON, 450.0 is one too, but not for the tool
    "number": (int, float),
    "object": (dict,),
    "string": (str,),
}


def needs_jsonschema(schema: Mapping[str, Any]) -> bool:
    """Whether `find_fault` loads that package, which takes seconds beside Jupyter. Most arguments do without."""
    if LEAF_KEYWORD in schema or not schema:
        return False
    return not schema.keys() <= {"type", "title", "description"} or str(schema.get("type")) not in _JSON_TYPES


def find_fault(schema: Mapping[str, Any], value: Any) -> str:
    """Return why a value does not fit; empty if it does."""
    try:
        return shortened(_find_fault(schema, value), MAX_FAULT)
    except Exception as broken:  # the schema comes from a node, and may have a pattern that Python cannot read
        return f"its annotation cannot be checked ({type(broken).__name__})"


def _find_fault(schema: Mapping[str, Any], value: Any) -> str:
    if needs_jsonschema(schema):
        return _fault_by_jsonschema(schema, value)
    if LEAF_KEYWORD in schema:
        return _fault_of_leaf(schema[LEAF_KEYWORD], value)
    if not schema or type(value) in _JSON_TYPES[schema["type"]]:
        return ""
    return f"{value!r} is not of type {schema['type']!r}"


def _fault_of_leaf(leaf: Any, value: Any) -> str:
    """Why `value` does not fit a pydantic schema of one simple type, such as a date; empty if it fits."""
    expected = LEAF_TYPES[leaf["type"]]
    quoted = shortened(repr(value), MAX_QUOTED)
    if leaf["type"] in ("date", "datetime", "time") and str(value).replace(".", "", 1).isdigit():
        return f"{quoted} is not {expected}"  # pydantic would take 20270305 for seconds since 1970
    try:
        validator = SchemaValidator(leaf)
    except SchemaError:  # this pydantic reads no limit from a text; the worker still checks it
        validator = SchemaValidator({"type": leaf["type"]})
    try:
        validator.validate_json(json.dumps(value))
    except ValidationError as error:
        first = error.errors()[0]
        if "parsing" in first["type"] or first["type"].endswith("_type"):
            return f"{quoted} is not {expected}"
        return f"{quoted} {first['msg'].replace('Input ', '').replace('Decimal input ', '')}"
    return ""


def _fault_by_jsonschema(schema: Mapping[str, Any], value: Any) -> str:
    """The first way in which `value` violates a JSON schema, with its path; empty if it is valid."""
    import jsonschema
    from referencing import Registry

    def check_leaf(_validator: object, leaf: object, part: object, _schema: object) -> Iterator[Exception]:
        if fault := _fault_of_leaf(leaf, part):
            yield jsonschema.ValidationError(fault)

    def check_format(validator: object, name: str, part: object, own: Mapping[str, Any]) -> Iterator[Exception]:
        if name in _FORMATS and isinstance(part, str) and LEAF_KEYWORD not in own:  # as in the schema of a server
            yield from check_leaf(validator, {"type": _FORMATS[name]}, part, own)

    standard = jsonschema.Draft202012Validator
    types = standard.TYPE_CHECKER.redefine("integer", lambda _, number: type(number) is int)
    keywords = {LEAF_KEYWORD: check_leaf, "format": check_format}
    validator = jsonschema.validators.extend(standard, keywords, type_checker=types)
    error = next(validator(schema, registry=Registry()).iter_errors(value), None)
    if error is None:
        return ""
    while error.context:  # of a union
        error = error.context[0]
    place = ".".join(map(str, error.absolute_path))
    return f"{place}: {error.message}" if place else str(error.message)
