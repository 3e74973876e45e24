"""The inputs of a run as a model sees them: always their names and types, and short values if it may."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import counted, first_lines
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.signature.annotations import UNKNOWN
from hexdag_lab.core.runs.value import ValueRef

from .prompt_context import framed
from .signatures import type_of, type_text

MAX_READ = 5_000_000  #: bytes of an input that is loaded to learn its type
MAX_VALUE = 400  #: characters of a short value
MAX_LISTED = 60


class RunInput(NamedTuple):
    """An input's type, and the beginning of its value for a prompt; that is empty unless it is plain data."""

    type: Any = UNKNOWN
    short_value: str = ""
    has_secret: bool = False


def describe_inputs(inputs: Mapping[str, ValueRef], read: Callable[[str], Any]) -> dict[str, RunInput]:
    """Describe each input. `read` returns the value for a name."""
    return {name: _described(name, kept, read) for name, kept in sorted(inputs.items())}


def _described(name: str, ref: ValueRef, read: Callable[[str], Any]) -> RunInput:
    if ref.size > MAX_READ:
        return RunInput()
    try:
        value = read(name)
    except (HexdagError, OSError):
        return RunInput()
    safe = masked(name, value)
    text = ""
    # The text of another object, such as a client, may have a secret that no mask finds.
    if ref.codec != "pickle" and not getattr(value, "shape", ()):
        text = framed(repr(safe), f"input {name}", MAX_VALUE)
        if isinstance(value, list | tuple | dict):
            text += f" ({counted(len(value), 'item')})"
    return RunInput(type_of(value), text, has_secret=safe is not value)


def inputs_text(inputs: Mapping[str, RunInput], *, values: bool) -> list[str]:
    """The part of a prompt that lists the inputs; nothing if there are none."""
    lines = []
    for name, one in inputs.items():
        value = f" = {one.short_value}" if values and one.short_value else ""
        lines.append(f"- {name}: {type_text(one.type)}{value}")
    return ["\n".join(["The run's inputs:", *first_lines(lines, MAX_LISTED)])] if lines else []
