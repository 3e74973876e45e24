"""Describes the arguments of a tool call as JSON: to know an equal call again, and to show it to voters."""

from __future__ import annotations

import dataclasses
import inspect
import json
from collections.abc import Mapping, Sequence, Set
from datetime import date, time, timedelta
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from hashlib import sha256
from math import isfinite
from pathlib import PurePath
from types import FunctionType, SimpleNamespace
from typing import Any
from uuid import UUID

from pydantic_core import to_jsonable_python

from hexdag_lab.core.base.data_secrets import masked_data
from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.secrets import HIDDEN
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.dag.code.own_code import is_own, package_of
from hexdag_lab.core.runs.steps import MAX_ARGUMENTS

MAX_DEPTH = 50  #: of nested values; a deeper one probably contains itself
MAX_CUT_VALUE = 1000  #: characters that are kept of each argument, if they are too long together

#: What frameworks hand to a tool, and what their own tools are methods of, by the names of the classes.
_INJECTED = frozenset(
    {
        "AbstractToolset",
        "BaseCallbackManager",
        "BaseRunManager",
        "BaseStore",
        "CancellationToken",
        "ClientSession",
        "MCPServer",
        "ReadonlyContext",
        "RunContext",
        "RunContextWrapper",
        "Runtime",
        "ServerTool",
        "ToolContext",
        "ToolRuntime",
        "ToolsetTool",
    }
)
_FRAMEWORKS = (
    "agents",
    "autogen",
    "fastmcp",
    "google.adk",
    "hexdag_lab",
    "langchain",
    "langgraph",
    "mcp",
    "pydantic_ai",
    "strands",
)
#: LangChain injects plain strings and dicts too, which only their annotation tells from arguments.
_INJECTED_ANNOTATIONS = ("InjectedState", "InjectedStore", "InjectedToolArg", "InjectedToolCallId", "RunnableConfig")


class Undescribable(Exception):
    """A value has a part of this class, which has no content to compare."""


def is_injected(parameter: inspect.Parameter | None, value: Any) -> bool:
    annotation = "" if parameter is None else str(parameter.annotation)
    if any(map(annotation.__contains__, _INJECTED_ANNOTATIONS)):
        return True
    kinds = type(value).__mro__
    return any(kind.__name__ in _INJECTED and kind.__module__.startswith(_FRAMEWORKS) for kind in kinds)


def describe(value: Any, *, is_strict: bool = True, depth: int = 0) -> Any:
    """Return a value as JSON data. It consumes no iterator.

    A part that cannot be described raises `Undescribable` if `is_strict`, and otherwise stands as "<Connection>".
    """
    value = _simplified(value)
    if value is None or type(value) in (bool, int, float, str):
        return value
    if depth > MAX_DEPTH:
        raise Undescribable(f"{type(value).__name__} that contains itself or is nested too deeply")

    def inner(part: Any) -> Any:
        return describe(part, is_strict=is_strict, depth=depth + 1)

    if isinstance(value, Mapping):
        return {_as_key(inner(key)): inner(part) for key, part in value.items()}
    if isinstance(value, Set):
        return sorted(map(inner, value), key=json.dumps)
    if isinstance(value, Sequence):
        return [inner(part) for part in value]
    if is_strict:
        raise Undescribable(type(value).__name__)
    return f"<{type(value).__name__}>"


def _as_key(described: Any) -> str:
    return described if isinstance(described, str) else json.dumps(described)


def _simplified(value: Any) -> Any:
    """Return a plain value or a collection that stands for a value; the value itself if there is none."""
    if isinstance(value, Enum):
        return _simplified(value.value)
    if isinstance(value, str):
        return encodable(str.__str__(value))
    if isinstance(value, float):
        return float(value) if isfinite(value) else repr(float(value))
    if value is None or type(value) in (bool, int, list, dict, tuple):
        return value
    if isinstance(value, bytes | bytearray):
        return repr(bytes(value))
    if isinstance(value, date | time | timedelta | Decimal | Fraction | UUID | PurePath | complex):
        return str(value)
    if isinstance(value, type) or (isinstance(value, FunctionType) and "<" not in value.__qualname__):
        return value.__qualname__
    return _content_of(value)


def _content_of(value: Any) -> Any:
    """The data inside a model, dataclass, array, table or user's object; for a secret, only a digest."""
    kind = type(value)
    package = package_of(kind.__module__)
    if hasattr(kind, "get_secret_value"):
        return f"{HIDDEN} {digest_of(repr(value.get_secret_value()))[:8]}"
    if hasattr(kind, "model_fields"):
        return {**dict(value), **(value.__pydantic_private__ or {})}
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if package == "numpy" and hasattr(value, "tolist"):
        plain = value.tolist()
        return str(plain) if type(plain) is kind else _simplified(plain)
    if package == "pandas" and hasattr(value, "to_csv"):
        return value.to_csv()
    if package in ("ipaddress", "pydantic", "pydantic_core"):
        return to_jsonable_python(value, fallback=str)
    if isinstance(value, Mapping | Sequence | Set):
        return value
    if isinstance(value, SimpleNamespace) or (is_own(kind.__module__) and hasattr(value, "__dict__")):
        return vars(value)
    return value


def digest_of(*described: Any) -> str:
    return sha256(json.dumps(described, sort_keys=True).encode()).hexdigest()[:24]


def text_of(described: Mapping[str, Any], secrets: list[str]) -> tuple[str, bool]:
    """Return described arguments as people get to see them, and whether that is cut."""
    shown = masked_data("", dict(described), secrets)
    text = json.dumps(shown, ensure_ascii=False)
    if len(text) <= MAX_ARGUMENTS:
        return text, False
    return json.dumps({name: shortened(_as_key(value), MAX_CUT_VALUE) for name, value in shown.items()}), True
