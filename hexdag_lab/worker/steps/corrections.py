"""What an approver may correct in a call, and how its caller learns of a correction."""

from __future__ import annotations

import inspect
import json
import typing
from collections.abc import Callable, Mapping, Sequence
from types import NoneType, UnionType
from typing import Annotated, Any, Literal, Union, get_args, get_origin

from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.runs.correction import Correction

from .bound_call import BoundCall

_JSON_TYPES = {str: "string", int: "integer", float: "number", bool: "boolean", list: "array", dict: "object"}
_UNIONS = (Union, UnionType)
_UNDECLARED = (inspect.Parameter.empty, Any, object)
_ORDERS_TO_FRAMEWORK = ("Command", "ToolReturn")  # results that a model does not read as they are
_UNKNOWN = object()  # an annotation that cannot be evaluated


def editable_schemas(call: BoundCall, shown: str) -> str:
    """Return `StepIntent.editable` for a call, whose arguments voters get as `shown`."""
    as_shown = json.loads(shown)
    schemas = {}
    for name, value in call.shown_arguments().items():
        if not _is_plain(value, as_shown.get(name)):
            continue
        if name in call.schemas:
            schemas[name] = call.schemas[name]
        elif (schema := _schema_of(call.function, call.parameter_of(name), value)) is not None:
            schemas[name] = schema
    return json.dumps(schemas) if schemas else ""


def _is_plain(value: Any, shown: Any) -> bool:
    """Whether JSON has a value just as it is: no object, no tuple, and nothing masked."""
    if type(value) is not type(shown):
        return False
    if isinstance(value, dict):
        return value.keys() == shown.keys() and all(_is_plain(value[key], shown[key]) for key in shown)
    if isinstance(value, list):
        return all(map(_is_plain, value, shown))
    return not (isinstance(shown, str) and HIDDEN in shown)


def _schema_of(function: Callable[..., Any], parameter: inspect.Parameter | None, value: Any) -> dict[str, Any] | None:
    if parameter is None:
        return _schema_like(value)
    annotation = _evaluate_annotation(function, parameter.annotation)
    if annotation in _UNDECLARED:
        return _schema_like(value)
    if type(parameter.default).__name__ == "FieldInfo":  # amount: int = Field(le=1000)
        annotation = Annotated[annotation, parameter.default]
    if type(annotation) is type and annotation in _JSON_TYPES:
        return {"type": _JSON_TYPES[annotation]}
    if not _is_plain_type(annotation):
        return None
    from pydantic import TypeAdapter  # most tools do without it, and it is slow to load

    try:
        return TypeAdapter(annotation).json_schema()
    except Exception:  # an annotation can hold anything
        return None


def _schema_like(value: Any) -> dict[str, Any]:
    """Without an annotation, a text stays a text, and a number a number."""
    if value is None:
        return {}
    return {"type": "number" if type(value) is int else _JSON_TYPES[type(value)]}


def _evaluate_annotation(function: Callable[..., Any], annotation: Any) -> Any:
    if not isinstance(annotation, str):
        return annotation
    # A pickled function has only the globals that its code reads.
    names = vars(typing) | {"typing": typing} | getattr(inspect.unwrap(function), "__globals__", {})
    try:
        return eval(annotation, names)
    except Exception:  # as for a name that is imported only for type checkers
        return _UNKNOWN


def _is_plain_type(annotation: Any) -> bool:
    """Whether a schema says all about it. The controller runs no validator of the user's."""
    origin = get_origin(annotation)
    parts = get_args(annotation)
    if origin is Annotated:
        return _is_plain_type(parts[0]) and not any(hasattr(part, "func") for part in parts[1:])
    if origin is Literal:
        return all(_is_plain_type(type(part)) for part in parts)
    if origin in (*_UNIONS, list, dict, Sequence, Mapping):
        return all(map(_is_plain_type, parts))
    return annotation in (*_JSON_TYPES, NoneType, Any)


def may_take_note(call: BoundCall) -> bool:
    """Whether a tool's result can tell a model of a correction, as far as its annotation says."""
    if call.add_text is not None:
        return not any(name in str(call.return_annotation) for name in _ORDERS_TO_FRAMEWORK)
    declared = _evaluate_annotation(call.function, call.return_annotation)
    kinds = get_args(declared) if get_origin(declared) in _UNIONS else (declared,)
    return all((get_origin(kind) or kind) in (*_UNDECLARED, str, dict, None, NoneType) for kind in kinds)


def corrected_result(call: BoundCall, correction: Correction, result: Any, warn: Callable[[str], None]) -> Any:
    """Return what the caller of a corrected call gets. Raises what the tool's `edited=` raises."""
    if call.options.edited is not None:
        return call.options.edited(result, call.shown_arguments() | correction.values)
    if correction.tells_model:
        note = _note_on(correction)
        if call.add_text is not None and (noted := call.add_text(result, note)) is not None:
            return noted
        if result is None:
            return note
        if isinstance(result, str):
            return f"{result}\n\n{note}"
        if type(result) is dict and "correction" not in result:
            return {**result, "correction": note}
    fix = "Let the tool make its result with hx.tool(edited=lambda result, arguments: …)"
    warn(f"{call.name} ran with corrected arguments, but its result could not tell its caller. {fix}")
    return result


def _note_on(correction: Correction) -> str:
    """The model's next request has this text, so other words would make recorded runs pay for that again."""
    values = ", ".join(f"{name}={json.dumps(value, ensure_ascii=False)}" for name, value in correction.values.items())
    note = f"An approver has corrected this call: it ran with {values} instead of what you asked for."
    return f"{note} The reason: {correction.reason}" if correction.reason else note
