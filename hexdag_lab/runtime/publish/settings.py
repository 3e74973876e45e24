"""The values of a node's parameters for tables and comparisons: given ones, inputs and defaults, by dotted names."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from typing import Any

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.typed import OBJECT, Typed
from hexdag_lab.core.dag.code.identity.function_code import defaults_in
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.signature.params import as_given
from hexdag_lab.core.dag.code.source.text_nodes import is_text
from hexdag_lab.core.dag.dag import Entry
from hexdag_lab.core.runs.inputs import taken_by_parameter
from hexdag_lab.core.runs.value import ValueRef

MOST_ITEMS = 100  #: a larger dict is one value
LARGEST_INPUT = 4096  #: bytes; a larger input is data, and is shown by its size and hash


def input_shown(name: str, ref: ValueRef, read: Callable[[ValueRef], Any]) -> Any:
    """Return the value of a small input of a run, or else text that differs if the value differs."""
    if ref.size <= LARGEST_INPUT:
        with suppress(HexdagError, OSError):
            if not getattr(value := read(ref), "shape", ()):  # an array or a frame does not fit into a cell
                return masked(name, value)
    return f"<{ref.size:,} bytes, {ref.sha256[:8]}>"


def inputs_of(entry: Entry, inputs: Mapping[str, Any]) -> dict[str, Any]:
    """Return the inputs of a run that a node takes, by parameter."""
    return {param: inputs[key] for param, key in taken_by_parameter(entry, inputs).items()}


def defaults_of(entry: Entry) -> dict[str, Any]:
    """Return the defaults of the parameters that no upstream fills."""
    spec, wired = entry.spec, {wire.param for wire in entry.wires}
    return {
        name: as_given(data)
        for name, data in defaults_in(spec.code.defaults).items()
        if name not in wired and not (data is None and is_text(spec))  # there, None stands for any expression
    }


def flat(values: Mapping[str, Any]) -> dict[str, Any]:
    """Return nested dicts, dataclasses and models as one dict, with names such as "config.optimizer.rate"."""
    return dict(_leaves("", values))


def _leaves(path: str, values: Mapping[Any, Any]) -> Iterator[tuple[str, Any]]:
    for key, value in values.items():
        parts = _parts(value)
        if 0 < len(parts) <= MOST_ITEMS and all(isinstance(part, str) for part in parts):
            yield from _leaves(f"{path}{key}.", parts)
        else:
            yield f"{path}{key}", value


def _parts(value: Any) -> Mapping[Any, Any]:
    """The fields of a mapping, dataclass or pydantic model, by name; empty for any other value."""
    if isinstance(value, int | float | str):
        return {}
    if isinstance(value, Mapping):
        return value
    if isinstance(value, Typed):  # an object of a stored run, whose class is not here
        found = value.fields if value.kind == OBJECT and value.fields else {}
        return {name: as_given(item) for name, item in found.items() if not name.startswith("__")}
    if hasattr(type(value), "__pydantic_fields__"):
        return dict(value)
    if is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name, None) for field in fields(value)}
    return {}
