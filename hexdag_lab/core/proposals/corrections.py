"""Checks the values that an approver gives a call against what its tool takes."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from typing import Any

from pydantic_core import to_jsonable_python

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.field_types import brief, encodable
from hexdag_lab.core.base.secrets import HIDDEN, masked_text
from hexdag_lab.core.runs.steps import MAX_ARGUMENTS

from .tool_call import ProposedCall
from .value_check import find_fault

EXAMPLE = 'arguments={"amount": 450}'


def editable_arguments(call: ProposedCall) -> dict[str, dict[str, Any]]:
    """Return the JSON schema of each argument that can be corrected."""
    return dict(json.loads(call.editable or "{}"))


def typed_value(call: ProposedCall, name: str, text: str) -> Any:
    """Return what a person means by the text of a field: 450 for an amount, but "450" for an order's number."""
    schema = editable_arguments(call).get(name, {})
    is_text = isinstance(json.loads(call.arguments or "{}").get(name), str)
    takes_text = not find_fault(schema, text)
    if is_text and takes_text:
        return text
    try:
        value = json.loads(text)
    except ValueError, RecursionError:
        return text
    return text if takes_text and find_fault(schema, value) else value


def changed_arguments(call: ProposedCall, arguments: object) -> str:
    """Return those of a voter's arguments that differ from the call's, as a ballot has them; empty if none does."""
    if not isinstance(arguments, Mapping) or not all(isinstance(name, str) for name in arguments):
        raise _refusal(f"arguments= must be a dict of names and values, not {brief(arguments)}", f"write {EXAMPLE}")
    proposed = json.loads(call.arguments or "{}")
    changed = {}
    for name, given in arguments.items():
        value = _as_json(name, given)
        if name not in proposed or not _is_equal(value, proposed[name]):
            changed[name] = value
    return json.dumps(changed, ensure_ascii=False) if changed else ""


def _as_json(name: str, value: Any) -> Any:
    try:
        text = json.dumps(value, allow_nan=False, ensure_ascii=False, default=_as_plain)
    except TypeError, ValueError, AttributeError, RecursionError:
        fix = "give a text, a finite number, a date, an enum or a model, or a list or dict of these"
        raise _refusal(f"{name} needs a value that JSON can hold, not {brief(value)}", fix) from None
    return json.loads(encodable(text))


def _as_plain(value: Any) -> Any:
    if hasattr(value, "get_secret_value"):
        return HIDDEN
    if hasattr(value, "astimezone"):  # a datetime, written as the call shows it, so that an equal one is no change
        return str(value)
    return to_jsonable_python(value, by_alias=False, fallback=lambda number: number.item())  # NumPy's


def _is_equal(one: Any, other: Any) -> bool:
    return one == other and isinstance(one, bool) == isinstance(other, bool)


def why_unfit(call: ProposedCall, arguments: str) -> Refused | None:
    """Return why a call cannot run with the arguments of a ballot; None if it can."""
    if len(arguments) > MAX_ARGUMENTS:
        return _refusal(f"the new arguments have over {MAX_ARGUMENTS:,} characters", "shorten them")
    try:
        values = json.loads(arguments, parse_constant=int)  # which refuses NaN
        return next(_refusals(call, values), None)
    except ValueError, RecursionError, AttributeError:
        return _refusal("the new arguments are not a JSON object of plain values", f"write {EXAMPLE}")


def _refusals(call: ProposedCall, values: dict[str, Any]) -> Iterator[Refused]:
    """Yields a refusal for each corrected argument that is unknown, not editable, secret or invalid."""
    proposed = json.loads(call.arguments)
    schemas = editable_arguments(call)
    others = f"you can edit {', '.join(schemas)}"
    for name, value in values.items():
        if name not in proposed:
            yield _refusal(f"{call.name} has no argument {brief(name)}", others)
        elif HIDDEN in json.dumps(proposed[name]):
            yield _refusal(f"{name} has a masked secret, so it cannot be edited", others)
        elif name not in schemas:
            yield _refusal(f"{name} cannot be edited, because its value cannot be read from JSON as it is", others)
        elif HIDDEN in masked_text(json.dumps({name: value}, ensure_ascii=False)):
            yield secret_in_correction(name)
        elif fault := find_fault(schemas[name], value):
            yield _refusal(f"{call.name} cannot take this {name}: {fault}", "correct the value, and vote again")


def secret_in_correction(what: str) -> Refused:
    text = f"there is a secret or its mask in the new {what}, and a vote is stored as plain text"
    return _refusal(text, "leave the secret out, or reject the call")


def _refusal(text: str, fix: str) -> Refused:
    return Refused(text, rule="bad-arguments", fix=fix)
