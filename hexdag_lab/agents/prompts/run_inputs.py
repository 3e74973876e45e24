"""The inputs of a run as a model sees them: names, types and columns, and short values if it may.

An input has to be loaded to be described, and may have millions of rows. So each value is described once in a process.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.wording import counted, first_few, first_lines
from hexdag_lab.core.dag.code.secrets import masked
from hexdag_lab.core.dag.code.signature.annotations import UNKNOWN
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization.data_values import columns_of, has_secret_cells, is_table, leaves_of, strangers_in

from .context import framed
from .signatures import type_of, type_text

MAX_SMALL = 5_000_000  #: bytes; a larger input is loaded only for a model that plans, or can give it to a task
MAX_VALUE = 400  #: characters of a short value
MAX_LISTED = 60
MAX_COLUMNS = 200  #: that are named of one table
MAX_TABLES = 12  #: that are described of one dict or list
MAX_TABLE_TEXT = 8000  #: characters of that description
MAX_REMEMBERED = 256  #: descriptions


class RunInput(NamedTuple):
    """What is known of an input."""

    type: Any = UNKNOWN
    short_value: str = ""  #: the beginning of its value for a prompt; empty unless it is plain data
    has_secret: bool = False  #: it then fills only an operation's parameter of its own name
    tables: str = ""  #: the shapes and columns of the tables in it, for a prompt
    is_whole: bool = False  #: whether `short_value` is all of it
    withheld: str = ""  #: why a model cannot give it to a task, as in "holds a secret"; empty if it can
    characters: int = 0  #: of a text that is too long for `short_value`


_descriptions: dict[tuple[str, str], RunInput] = {}  # by name and hash; the name can make a text a secret
_describing = threading.Lock()  # so that a team loads a large table once, and not once for each agent


class DescribedInputs(Mapping[str, RunInput]):
    """The inputs of a run, each described when it is looked up. `read` returns the value for a name."""

    def __init__(self, refs: Mapping[str, ValueRef], read: Callable[[str], Any], *, loads_large: bool = True) -> None:
        self._refs = refs
        self._read = read
        self._loads_large = loads_large

    def __getitem__(self, name: str) -> RunInput:
        ref = self._refs[name]
        if ref.size > MAX_SMALL and not self._loads_large:
            return RunInput(withheld="is too large to be checked for secrets")
        key = name, ref.sha256
        if (description := _descriptions.get(key)) is not None:
            return description
        with _describing:
            if key not in _descriptions:
                try:
                    value = self._read(name)
                except HexdagError, OSError:  # not remembered, since the store may be back soon
                    return RunInput(withheld="cannot be read here")
                if len(_descriptions) >= MAX_REMEMBERED:
                    del _descriptions[next(iter(_descriptions))]
                _descriptions[key] = _describe(name, ref, value)
            return _descriptions[key]

    def __contains__(self, name: object) -> bool:
        return name in self._refs

    def __iter__(self) -> Iterator[str]:
        return iter(sorted(self._refs))

    def __len__(self) -> int:
        return len(self._refs)


def _describe(name: str, ref: ValueRef, value: Any) -> RunInput:
    safe = masked(name, value)
    has_secret = safe is not value
    described = RunInput(tables=_tables_text(name, value), withheld=_why_withheld(value, has_secret))
    if isinstance(value, str) and len(value) > MAX_VALUE:
        described = described._replace(characters=len(value))
    if ref.size > MAX_SMALL:  # an operation may take it, whatever its items are
        return described._replace(type=type(value))
    described = described._replace(type=type_of(value), has_secret=has_secret)
    # The text of another object, such as a client, may have a secret that no mask finds.
    shape = getattr(value, "shape", ())
    if ref.codec == "pickle" or shape:
        return described
    whole_text = repr(safe)
    text = framed(whole_text, f"input {name}", MAX_VALUE)
    if isinstance(value, list | tuple | dict):
        text += f" ({counted(len(value), 'item')})"
    return described._replace(short_value=text, is_whole=len(whole_text) <= MAX_VALUE and not has_secret)


def _why_withheld(value: Any, has_secret: bool) -> str:
    if has_secret:
        return "holds a secret"
    leaves = leaves_of(value)
    if strangers := strangers_in(leaves):
        return f"holds an object of the type {strangers[0]}, which is not plain data, a table or an array"
    if any(map(has_secret_cells, filter(is_table, leaves))):
        return "holds a secret"
    return ""


def _tables_text(name: str, value: Any) -> str:
    """Describe a table, or those that a dict or a list has as its items. No cell is shown."""
    if is_table(value):
        return framed(_table_text(value), f"input {name}", MAX_TABLE_TEXT)
    if not isinstance(value, dict | list | tuple):
        return ""
    items = value.items() if isinstance(value, dict) else enumerate(value)
    tables = [(key, item) for key, item in items if is_table(item)]
    texts = [f"[{key!r}] {_table_text(table)}" for key, table in tables[:MAX_TABLES]]
    if len(tables) > MAX_TABLES:
        texts.append(f"and {counted(len(tables) - MAX_TABLES, 'more table')}")
    return framed("; ".join(texts), f"input {name}", MAX_TABLE_TEXT) if texts else ""


def _table_text(table: Any) -> str:
    shape = " x ".join(f"{length:,}" for length in getattr(table, "shape", ()))
    columns = first_few([f"{name} {kind}".strip() for name, kind in columns_of(table)], MAX_COLUMNS)
    return f"shape {shape}: {columns}" if shape else columns


def inputs_text(inputs: Mapping[str, RunInput], *, values: bool, for_tasks: bool = False) -> list[str]:
    """The part of a prompt that lists the inputs; nothing if there are none.

    `for_tasks`: whether the model can add tasks, and so has to know which inputs they cannot get."""
    lines = []
    for name, described in inputs.items():
        line = f"- {name}: {type_text(described.type)}"
        if values and described.short_value:
            line += f" = {described.short_value}"
        if described.characters:
            line += f", {described.characters:,} characters"
        if described.tables:
            line += f", {described.tables}"
        if for_tasks and described.withheld:
            line += f" (not for tasks: it {described.withheld})"
        lines.append(line)
    return ["\n".join(["The run's inputs:", *first_lines(lines, MAX_LISTED)])] if lines else []
