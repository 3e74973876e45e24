"""The arguments of a call, and the data around it, as named texts for its row."""

from __future__ import annotations

import json
import re
from collections.abc import Collection
from itertools import islice
from typing import Any

from hexdag_lab.core.base.safe_text import safe, visible
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.runtime.publish.item_cells import leaves

from .item_fields import field_name, uncut_cell_text
from .tool_data import ArgumentData, FieldData
from .wording import clean

MAX_FIELDS = 30
MAX_FIELD_NAME = 60
MAX_FIELD = 1500  #: characters of one field
_OUTER_BLANKS = re.compile(r"\A[ \t\n]+|(?<![ \t])[ \t]+\Z")
_BLANK_SIGNS = str.maketrans({" ": "␣", "\t": "⇥", "\n": "↵\n"})


def argument_data(arguments: str, *, before: str = "", editable: Collection[str] = ()) -> list[ArgumentData] | None:
    """Return arguments in full, and how they differ from those `before`. Both are JSON objects, or empty if hidden."""
    if not arguments:
        return None
    new = json.loads(arguments)
    old = json.loads(before or arguments)
    rows = []
    for name in new | old:
        text = _text_of(new, name)
        data = ArgumentData(name=visible(name), text=text, is_number=type(new.get(name)) in (int, float))
        if before and _text_of(old, name) != text:
            data["before"] = _text_of(old, name)
        if name in editable:
            data["draft"] = _draft_of(new[name])
        rows.append(data)
    return rows


def _text_of(arguments: dict[str, Any], name: str) -> str:
    if name not in arguments:
        return ""
    value = arguments[name]
    if _needs_no_quotes(value):
        text = value
    elif isinstance(value, str) and "\n" in value:  # JSON is one line, so this cannot pass for another value
        text = _OUTER_BLANKS.sub(lambda blanks: blanks[0].translate(_BLANK_SIGNS), value)
    else:
        text = json.dumps(value, ensure_ascii=False)
    return "\n".join(map(visible, text.split("\n")))


def _needs_no_quotes(value: object) -> bool:
    """Whether `value` is text that is clear without quotes."""
    # The text "false" must not pass for the value, and blanks at the ends must show.
    if not isinstance(value, str) or value.lower() in ("", "true", "false", "null"):
        return False
    return value == value.strip(" \t") and value[0] not in '"[{\n'


def _draft_of(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def injected_fields(injected: str) -> list[FieldData]:
    data = json.loads(injected or "{}")
    return field_data(data) if data else []


def field_data(value: Any) -> list[FieldData]:
    """Return the fields of a value with its secrets masked, as they are in the arguments of a call."""
    fields = []
    for path, cell in islice(leaves(value), MAX_FIELDS + 1):
        text = uncut_cell_text(cell, field_name(path))
        if len(text) > MAX_FIELD:
            text = f"{text[:MAX_FIELD]}…"
        name = clean(masked_text(field_name(path)), MAX_FIELD_NAME)
        fields.append(FieldData(name=name, text=safe(text)))
    if len(fields) > MAX_FIELDS:
        fields[-1] = FieldData(name="…", text="and more fields")
    return fields
