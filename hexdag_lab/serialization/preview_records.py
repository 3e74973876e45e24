"""Lists of records, and of long texts, as the table that screens show instead of their `repr`."""

from __future__ import annotations

import json
from dataclasses import fields, is_dataclass
from itertools import islice
from typing import Any

from hexdag_lab.core.base.wording import counted

from .masks import MaskedRepr, masked_by_name, masked_start
from .preview_tables import CELL, COLUMNS, TablePreview, cell_of, shortened

MAX_ROWS = 50
MAX_CELL = 200  #: characters
MAX_SIZE = 24_000  #: characters of all rows, as JSON

_NESTED = MaskedRepr()
_NESTED.maxlevel = 2
_NESTED.maxstring = _NESTED.maxother = CELL


def fields_of(value: Any) -> dict[Any, Any] | None:
    """Return the fields of a dict, a dataclass, a named tuple or a pydantic model, as far as its repr has them."""
    kind = type(value)
    if kind is dict:
        return value  # type: ignore[no-any-return]
    if _has_own_repr(kind):
        return None
    if isinstance(value, tuple) and hasattr(kind, "_fields"):
        return dict(zip(kind._fields, value, strict=False))
    if is_dataclass(kind):
        return {field.name: getattr(value, field.name, None) for field in fields(kind) if field.repr}
    if hasattr(kind, "__pydantic_fields__"):
        return dict(value.__repr_args__())
    return None


def _has_own_repr(kind: type) -> bool:
    """Whether `kind` has a handwritten repr, which may leave out a secret on purpose."""
    method = kind.__repr__
    if hasattr(method, "__wrapped__"):  # as `dataclass` makes it
        return False
    library = str(getattr(method, "__module__", "")).partition(".")[0]
    return library not in ("collections", "pydantic")


def is_long_text(value: Any) -> bool:
    return isinstance(value, str) and len(value) > CELL


def of_records(value: Any) -> TablePreview | None:
    """Return the first rows of a list or a dict; None unless most of them are records, or it lists long texts."""
    if type(value) not in (list, tuple, dict):
        return None
    is_keyed = isinstance(value, dict)
    first = dict(islice(value.items() if is_keyed else enumerate(value), MAX_ROWS))
    records = [fields_of(item) for item in first.values()]
    has_texts = not is_keyed and any(map(is_long_text, first.values()))
    if 2 * sum(map(bool, records)) <= len(records) and not has_texts:
        return None

    names = list(dict.fromkeys(name for record in records for name in islice(record or (), COLUMNS + 1)))
    shown = names[:COLUMNS]
    heads = [shortened(str(name)) for name in shown]
    rows = [[_cell(masked_by_name(name, (record or {}).get(name, ""))) for name in shown] for record in records]
    if None in records:
        heads.append("(not a record)" if shown else "value")
        for row, record, item in zip(rows, records, first.values(), strict=True):
            row.append(_cell(item) if record is None else "")
    while len(rows) > 1 and len(json.dumps(rows)) > MAX_SIZE:
        del rows[len(rows) // 2 :]

    text = counted(len(value), "row")
    if len(rows) < len(value):
        text = f"the first {len(rows)} of {text}"
    if len(names) > COLUMNS:
        text += f", with their first {COLUMNS} fields"
    data = {
        "columns": [{"name": head, "type": ""} for head in heads],
        "rows": rows,
        "index": {"names": [""], "rows": [[cell_of(key)] for key in islice(first, len(rows))]},
    }
    return TablePreview(text, data)


def _cell(value: Any) -> Any:
    if isinstance(value, str):
        return shortened(masked_start(value, MAX_CELL), MAX_CELL)
    if isinstance(value, list | tuple | dict | set | bytes):
        return shortened(_NESTED.repr(value), MAX_CELL)
    return cell_of(value)
