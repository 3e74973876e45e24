"""Reads what a framework hands to a tool besides the model's arguments: whose case this is, and the call's id."""

from __future__ import annotations

import inspect
import json
import os
import re
import tempfile
from collections.abc import Iterator, Mapping
from datetime import date
from decimal import Decimal
from enum import Enum
from pathlib import PurePath
from types import SimpleNamespace
from typing import Any, NamedTuple
from uuid import UUID

from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.core.runs.injected_fields import field_name, last_words, names_case

from .arguments import describe, digest_of, text_of
from .fresh_values import FreshValues

MAX_FIELDS = 40  #: that are read, because `deps` may hold a whole database
MAX_DEPTH = 4
MAX_TEXT = 200  #: characters of a field that are shown
FIELD_ID_LENGTH = 8

SCALARS = (str, int, float, date, Decimal, Enum, PurePath, UUID)
#: Where the context objects of frameworks keep the user's data.
_DATA_ATTRIBUTES = ("deps", "context", "state", "user_id")
#: LangGraph keeps these among the user's configuration and state.
_OF_LANGGRAPH = ("checkpoint_", "langgraph_", "messages", "remaining_steps", "is_last_step")
#: Fields that say when or how often a tool is called, and not for whom.
_CHANGING_NAME = re.compile(
    r"(^|_)(at|attempts?|calls|clock|count|counter|deadline|nonce|now|started|time|timestamp|today|tries|ts)$"
    r"|(^|_)(correlation|invocation|span|trace)_?id$|^(x_)?(req|request|run)_?(uu)?id$",
    re.IGNORECASE,
)
_TIMESTAMP = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d.*|1\d{9}\.\d+")
#: Fields that an action may change, whatever else there is.
_STATE_NAME = re.compile(
    r"(^|[._])(balances?|budget|credits?|funds|left|points|quota|remaining|spent|stock|total|used)($|[._])"
)
_NUMBER = re.compile(r"-?\d+(\.\d+)?(e[-+]?\d+)?|true|false", re.IGNORECASE)
_CLOCK_TEXT = re.compile(r"\d?\d:\d\d:\d\d([.,]\d+)?|20\d{6}[-_T]?\d{6}")

InjectedPath = tuple[str | int, ...]
InjectedField = tuple[InjectedPath, Any]


class InjectedData(NamedTuple):
    """See `StepIntent.injected`. `names` has the texts among the fields that `subject` identifies."""

    text: str = ""
    ids: tuple[str, ...] = ()
    subject: str = ""
    names: frozenset[tuple[InjectedPath, str]] = frozenset()
    steady_subject: str = ""
    drawn: tuple[tuple[str, str], ...] = ()


class Injection(NamedTuple):
    """An argument that a framework has filled in."""

    name: str
    parameter: inspect.Parameter | None
    value: Any

    def has_annotation(self, name: str) -> bool:
        return self.parameter is not None and name in str(self.parameter.annotation)

    def call_id(self) -> Any:
        if self.has_annotation("InjectedToolCallId"):
            return self.value
        return getattr(self.value, "tool_call_id", None)

    def data(self) -> dict[str, Any]:
        if self.has_annotation("InjectedToolCallId"):
            return {}
        if self.has_annotation("RunnableConfig") and isinstance(self.value, dict):
            return {self.name: self.value.get("configurable")}
        if self.has_annotation("Injected"):
            return {self.name: self.value}
        return {name: getattr(self.value, name, None) for name in _DATA_ATTRIBUTES}


def read_injected(injections: list[Injection], secrets: list[str], fresh_values: FreshValues) -> InjectedData:
    """Return the plain data among some injections. Clients and other handles are left out."""
    given = {name: value for each in injections for name, value in each.data().items()}
    plain = _plain(given, iter(range(MAX_FIELDS)), MAX_DEPTH)
    if not plain:
        return InjectedData()
    masked = json.loads(text_of(plain, secrets)[0])  # a token may be renewed, so its value must not count either
    fields = list(_fields(masked, ()))
    lasting = [(path, value) for path, value in fields if not may_change(path, value)]
    subject = digest_of(sorted(lasting, key=repr))
    drawn = _drawn_fields(fields, fresh_values)
    blanked = []
    for path, value in lasting:
        rest, draw = fresh_values.blank(value)
        blanked.append((path, rest))
        if draw:  # tasks draw their ids in a steadier order than they call their tools
            fields.append((path, draw))
    if blanked != lasting:
        subject = f"{subject}/{digest_of(sorted(blanked, key=repr))}"
    return InjectedData(
        text=json.dumps(_shorten(masked), ensure_ascii=False),
        ids=tuple(digest_of(field)[:FIELD_ID_LENGTH] for field in fields),
        subject=subject,
        names=frozenset((path, value) for path, value in lasting if isinstance(value, str) and value),
        steady_subject=_steady_subject(blanked, fresh_values),
        drawn=drawn,
    )


def _drawn_fields(fields: list[InjectedField], fresh_values: FreshValues) -> tuple[tuple[str, str], ...]:
    drawn = []
    for path, value in fields:
        name = field_name(path)
        rest = fresh_values.blank_surroundings(str(fresh_values.blank(value)[0]), may_be_id=names_case(name))
        if rest != str(value) and all(isinstance(part, str) for part in path):
            drawn.append((name, digest_of(rest)[:FIELD_ID_LENGTH]))
    return tuple(drawn)


def _steady_subject(fields: list[InjectedField], fresh_values: FreshValues) -> str:
    """Identify the data without what a retry may find changed. A number may be a customer, unless another field is."""
    has_named_case = any(names_case(field_name(path)) and value not in ("", "*") for path, value in fields)
    steady = []
    for path, value in fields:
        name = field_name(path)
        is_id = names_case(name)
        text = fresh_values.blank_surroundings(str(value), may_be_id=is_id)
        if is_id:
            steady.append((path, text))
        elif not _is_state(name, str(value), has_named_case=has_named_case):
            steady.append((path, _blank_by_looks(text) if has_named_case else text))
    return digest_of(sorted(steady, key=repr))


def _is_state(name: str, text: str, *, has_named_case: bool) -> bool:
    if _NUMBER.fullmatch(text):
        return has_named_case or bool(_STATE_NAME.search(name.lower()))
    return has_named_case and last_words(name).endswith(("balance", "status"))


def _blank_by_looks(text: str) -> str:
    """Replaces times, of any zone, and the random part of a temporary folder's name with "*"."""
    folder = re.escape(tempfile.gettempdir() + os.sep)
    text = re.sub(rf"^({folder}[^/\\]*)[a-z0-9_]{{8}}(?![a-z0-9_])", r"\1*", text)
    return _CLOCK_TEXT.sub("*", text)


def _plain(value: Any, room: Iterator[int], depth: int) -> Any:
    """Return the plain part of a value as JSON data; None if it has none."""
    if isinstance(value, SCALARS):
        return None if next(room, None) is None else describe(value, is_strict=False)
    if not depth:
        return None
    if isinstance(value, list | tuple) and not hasattr(value, "_asdict"):
        items = (_plain(item, room, depth - 1) for item in value[:MAX_FIELDS])
        return [item for item in items if item is not None] or None
    members = list(members_of(value).items())[:MAX_FIELDS]
    members.sort(key=lambda member: not isinstance(member[1], SCALARS))  # a large table must not crowd out an id
    public = [(str(name), part) for name, part in members if not str(name).startswith(("_", *_OF_LANGGRAPH))]
    parts = {name: _plain(part, room, depth - 1) for name, part in public}
    return {name: part for name, part in parts.items() if part is not None} or None


def members_of(value: Any) -> Mapping[Any, Any]:
    kind = type(value)
    if isinstance(value, dict):
        return value
    if kind.__name__ == "State" and kind.__module__.startswith("google.adk"):
        return dict(value.to_dict())
    if not (isinstance(value, SimpleNamespace) or is_own(kind.__module__)):
        return {}
    names = getattr(kind, "__dataclass_fields__", None) or getattr(kind, "_fields", None)
    if names:
        return {name: getattr(value, name, None) for name in names}
    return getattr(value, "__dict__", {})


def _fields(value: Any, path: InjectedPath) -> Iterator[InjectedField]:
    if not isinstance(value, dict | list):
        yield path, value
        return
    for name, part in value.items() if isinstance(value, dict) else enumerate(value):
        yield from _fields(part, (*path, name))


def may_change(path: InjectedPath, value: Any) -> bool:
    # Tools keep their logs in lists of `deps`, which a replay does not fill.
    is_in_log = any(isinstance(name, int) for name in path[2:])
    return is_in_log or bool(_CHANGING_NAME.search(str(path[-1])) or _TIMESTAMP.fullmatch(str(value)))


def _shorten(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: _shorten(part) for name, part in value.items()}
    if isinstance(value, list):
        return [_shorten(part) for part in value]
    return shortened(value, MAX_TEXT) if isinstance(value, str) else value


def answer_present_call(result: Any, injections: list[Injection]) -> None:
    """Give the `ToolMessage` in a replayed result the id of the present call, or LangGraph would refuse it."""
    call_id = next(filter(None, (each.call_id() for each in injections)), None)
    if call_id is None:
        return
    messages = list(_tool_messages(result, MAX_DEPTH + 1))
    if messages:  # a handoff passes on the whole history, which ends with its own message
        messages[-1]["tool_call_id"] = call_id


def _tool_messages(value: Any, depth: int) -> Iterator[dict[str, Any]]:
    if type(value).__name__ == "Command":
        value = getattr(value, "update", None)
    if hasattr(value, "tool_call_id") and getattr(value, "type", "") == "tool":
        yield vars(value)
    elif isinstance(value, dict) and "tool_call_id" in value and "tool" in (value.get("role"), value.get("type")):
        yield value
    elif depth:
        for part in value if isinstance(value, list | tuple) else members_of(value).values():
            yield from _tool_messages(part, depth - 1)
