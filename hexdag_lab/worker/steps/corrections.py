"""What an approver may correct in a call, and how its caller learns of a correction.

A value that does not fit, such as "12,50" for a number, is refused, and the request stays open. A pydantic model's own
validators run on the worker. If one refuses, nothing runs, and the person is asked again with its reason.
"""

from __future__ import annotations

import inspect
import json
from collections.abc import Callable
from typing import Annotated, Any

from pydantic_core import ValidationError

from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.runs.correction import Correction

from .argument_types import (
    JSON_TYPES,
    UNDECLARED,
    UNKNOWN,
    evaluate_annotation,
    has_validator,
    is_plain_type,
    json_schema,
    read_json,
)
from .arguments import describe
from .bound_call import BoundCall
from .outcomes import error_line
from .result_forms import add_in_kind, add_to_content


class UnfitCorrection(Exception):
    """A validator of the user's has refused an approver's value. The lab, which runs none, had taken it."""


def editable_schemas(call: BoundCall, shown: str) -> str:
    """Return `StepIntent.editable` for a call, whose arguments voters get as `shown`."""
    as_shown = json.loads(shown)
    schemas = {}
    for name, value in call.shown_arguments().items():
        is_masked = HIDDEN in json.dumps(as_shown.get(name))
        if name in as_shown and not is_masked and (schema := _schema_of(call, name, value)) is not None:
            schemas[name] = schema
    return json.dumps(schemas) if schemas else ""


def _is_plain(value: Any) -> bool:
    """Whether JSON has a value just as it is: no object, and no tuple."""
    if type(value) is dict:
        return all(type(key) is str and _is_plain(part) for key, part in value.items())
    if type(value) is list:
        return all(map(_is_plain, value))
    return value is None or (type(value) in JSON_TYPES and describe(value) == value)


def _type_of(call: BoundCall, name: str, value: Any) -> Any:
    """Return the annotation of an argument. Without one, an object keeps its class."""
    parameter = call.parameter_of(name)
    annotation = Any if parameter is None else evaluate_annotation(call.function, parameter.annotation, value)
    if annotation is UNKNOWN or annotation in UNDECLARED:
        return annotation if _is_plain(value) else type(value)
    if parameter is not None and type(parameter.default).__name__ == "FieldInfo":  # amount: int = Field(le=1000)
        return Annotated[annotation, parameter.default]
    return annotation


def _schema_of(call: BoundCall, name: str, value: Any) -> dict[str, Any] | None:
    """The JSON schema for an approver's correction of the argument `name`; None if it cannot be edited."""
    if name in call.schemas and _is_plain(value):
        return dict(call.schemas[name])
    annotation = _type_of(call, name, value)
    if annotation is UNKNOWN or has_validator(annotation):
        return None
    takes_json = _is_plain(value) and is_plain_type(annotation)
    if takes_json and (schema := _schema_in_framework(call, name)) is not None:
        return schema
    if annotation in UNDECLARED:
        return _schema_like(value)
    return json_schema(annotation) if _is_plain(value) or _survives_json(annotation, value) else None


def _schema_in_framework(call: BoundCall, name: str) -> dict[str, Any] | None:
    """The Agents SDK's tool takes JSON, and converts it for the function inside, whose annotation says more."""
    function = inspect.unwrap(call.function)
    annotation = evaluate_annotation(function, getattr(function, "__annotations__", {}).get(name, Any))
    if annotation is UNKNOWN or is_plain_type(annotation):
        return None
    return json_schema(annotation)


def _survives_json(annotation: Any, value: Any) -> bool:
    """Whether `value` is the same after a round trip through JSON. Decimals in a bare `dict` come back as texts."""
    try:
        return bool(read_json(annotation, describe(value)) == value)
    except Exception:  # it runs the user's validators, and compares any objects
        return False


def _schema_like(value: Any) -> dict[str, Any]:
    """The JSON schema for an argument without an annotation: a text stays a text, and a number a number."""
    if value is None:
        return {}
    return {"type": "number" if type(value) is int else JSON_TYPES[type(value)]}


def corrected_values(call: BoundCall, correction: Correction) -> dict[str, Any]:
    """Return an approver's values as the tool takes them, such as a `Decimal` for "12.50"."""
    values = correction.values
    proposed = call.shown_arguments()
    for name, data in values.items():
        annotation = _type_of(call, name, proposed.get(name))
        if annotation is UNKNOWN or annotation in UNDECLARED or is_plain_type(annotation):
            continue
        try:
            values[name] = read_json(annotation, data)
        except Exception as error:  # a validator may raise anything
            fault = error.errors()[0]["msg"] if isinstance(error, ValidationError) else error_line(error)
            raise UnfitCorrection(f"{call.name} cannot take the {name} that {correction.by} gave it: {fault}") from None
    return values


def corrected_result(call: BoundCall, correction: Correction, result: Any, warn: Callable[[str], None]) -> Any:
    """Return what the caller of a corrected call gets. Raises what the tool's `edited=` raises."""
    if call.options.edited is not None:
        return call.options.edited(result, call.shown_arguments() | corrected_values(call, correction))
    if correction.tells_model and (noted := _with_note(call, result, _note_on(correction))) is not None:
        return noted
    fix = "Let the tool make its result with hx.tool(edited=lambda result, arguments: …)"
    warn(f"{call.name} ran with corrected arguments, but its result could not tell its caller. {fix}")
    return result


def _with_note(call: BoundCall, result: Any, note: str) -> Any:
    if call.add_text is not None:
        return call.add_text(result, note)
    if (noted := add_in_kind(result, note)) is not None:
        return noted
    # A tool without annotations is called by the user's own loop, which may go on to compute with a number.
    return None if call.return_annotation in UNDECLARED else add_to_content(result, note)


def _note_on(correction: Correction) -> str:
    """Tells the model of a correction. Keep these words: others would make recorded runs pay for calls again."""
    # The model's next request contains this text.
    values = ", ".join(f"{name}={json.dumps(value, ensure_ascii=False)}" for name, value in correction.values.items())
    note = f"An approver has corrected this call: it ran with {values} instead of what you asked for."
    return f"{note} The reason: {correction.reason}" if correction.reason else note
