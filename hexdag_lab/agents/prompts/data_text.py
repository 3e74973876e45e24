"""Describes inputs and results for a model. No text here grows with the number of rows.

Equal inputs get equal descriptions in every process, or a stored conversation would not replay. So those have no
`repr` of a table, which follows the process's display options, and none of an object, which may have its address.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from itertools import islice
from typing import Any

from hexdag_lab.core.base.field_types import encodable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.secrets import HIDDEN, masked_text
from hexdag_lab.core.base.wording import counted, shortened
from hexdag_lab.serialization.data_values import columns_of, is_table, leaves_of, secret_place, strangers_in
from hexdag_lab.serialization.picture import Picture

from .shown_pictures import ShownPicture
from .table_summaries import MAX_CELL, Table, array_summary, as_csv, column_line, plain_items, table_of

MAX_TEXT = 6000  #: characters of one value, or of what a try has printed
MAX_DESCRIPTION = 12_000  #: characters about one input
MAX_WHOLE = 4000  #: characters of an input that is a text, such as a page of definitions
MAX_SHORT = 400  #: characters of a longer one, and of a text inside an input
MAX_COLUMNS = 60  #: of a table that are described, or shown
MAX_NAMES = 2000  #: characters of the names of its other columns
MAX_DEPTH = 4  #: levels of lists and dicts
MAX_KEYS = 20  #: that are described of a dict
FIRST_ROWS = 3  #: that are described of a table or a list
MAX_ROWS = 50  #: that are shown of a table, a list or a dict in a result
LAST_ROWS = 10  #: of those, if a table has more

_CONTAINERS = (dict, list, tuple, set, frozenset)
_Container = dict[Any, Any] | list[Any] | tuple[Any, ...] | set[Any] | frozenset[Any]


def describe_inputs(values: Mapping[str, Any], sources: Mapping[str, str] = FrozenDict()) -> str:
    """Describe each input: for a table, its columns, types, gaps, ranges, frequent values and three rows.

    `sources` describes the files and databases of those inputs that open any."""
    parts = []
    for name, value in values.items():
        parts.append(f"{name}: {masked_text(cut(_description(value, 0), MAX_DESCRIPTION))}")
        if name in sources:
            parts.append(masked_text(sources[name]))
    return "\n".join(parts)


def value_text(value: Any, hide_secrets: Callable[[str], str] = str) -> str:
    """Return a result as text. Of a long one it has a part, and says so."""
    text = value if isinstance(value, str) else _result_text(value, 0)
    return masked_text(cut(hide_secrets(text)))


def without_secret_columns(value: Any, depth: int = MAX_DEPTH) -> Any:
    """Return a result with masks in the columns whose names make them secrets, also inside its lists and dicts."""
    if (table := table_of(value)) is not None and _is_named_secret(value):
        rows = table.rows(0, table.height, MAX_COLUMNS)
        columns = zip(table.header(MAX_COLUMNS), zip(*rows, strict=True), strict=True)
        value = {name: list(cells) for name, cells in columns}
    if depth and isinstance(value, list | tuple):
        items = [without_secret_columns(item, depth - 1) for item in value[:MAX_ROWS]]
        items += value[MAX_ROWS:]  # which no text shows
        return items if isinstance(value, list) else tuple(items)
    if depth and isinstance(value, dict):
        return {key: _without_secret_field(key, item, depth - 1) for key, item in value.items()}
    return value


def _without_secret_field(name: Any, value: Any, depth: int) -> Any:
    cells = value if isinstance(value, list) else [value]
    if _is_named_secret({name: [cell for cell in cells if isinstance(cell, str | bytes)]}):
        return HIDDEN
    return without_secret_columns(value, depth)


def _is_named_secret(table: Any) -> bool:
    place = secret_place(table)
    return place is not None and place.position is None


def pictures_in(value: Any) -> list[Picture]:
    """Return the pictures in a result, also inside its lists and dicts."""
    return [leaf for leaf in reversed(leaves_of(value)) if isinstance(leaf, Picture)]


def shown_pictures_in(value: Any) -> tuple[ShownPicture, ...]:
    """Like `pictures_in`, for any value, which may also hold images of Pillow and of pydantic-ai."""
    return tuple(filter(None, map(ShownPicture.of, reversed(leaves_of(value)))))


def cut(text: str, most: int = MAX_TEXT) -> str:
    """Return the beginning and the end of a long text, and say how much is left out."""
    if len(text) <= most:
        return text
    half = most // 2
    start = _whole_parts(text[:half])
    end = _whole_parts(text[-half:][::-1])[::-1]
    return f"{start}\n… {len(text) - len(start) - len(end):,} characters are cut …\n{end}"


def _whole_parts(text: str) -> str:
    """Drop the last line or word, which a cut may have split: a part of a number would read as another number."""
    starts = (text.rpartition(separator)[0] for separator in "\n ,")
    return next((start for start in starts if 2 * len(start) > len(text)), text)


# -- inputs


def _description(value: Any, depth: int) -> str:
    kind = type(value).__name__
    if (table := table_of(value)) is not None:
        return "\n".join(_table_description(table))
    if is_table(value):
        return array_summary(value) or _outline(value)
    if isinstance(value, _CONTAINERS):
        return _collection_description(value, depth)
    if (picture := ShownPicture.of(value)) is not None:
        return f"{kind} [picture {picture.id}]"
    if isinstance(value, str) and not depth and len(value) <= MAX_WHOLE and len(repr(value)) > MAX_SHORT:
        return f"{kind} of length {len(value):,}:\n{encodable(value)}"
    if isinstance(value, str | bytes) and len(value) > MAX_SHORT:
        return f"{kind} of length {len(value):,}, cut after {value[:MAX_SHORT]!r}"
    if value is not None and strangers_in([value]):
        return f"an object of the class {type(value).__module__}.{kind}"
    return shortened(repr(value), MAX_SHORT)


def _table_description(table: Table) -> Iterator[str]:
    yield f"{table.kind}, {counted(table.height, 'row')}"
    width = len(table.names)
    yield from map(column_line, table.index_columns() + table.columns(MAX_COLUMNS))
    if width > MAX_COLUMNS:
        names = shortened(", ".join(map(repr, table.names[MAX_COLUMNS:])), MAX_NAMES)
        yield f"and {counted(width - MAX_COLUMNS, 'more column')}: {names}"
    if not width:
        yield "It has no columns."
    elif table.height:
        yield as_csv(table.rows(0, FIRST_ROWS, MAX_COLUMNS), table.header(MAX_COLUMNS), MAX_CELL)


def _outline(table: Any) -> str:
    """Describe a table whose rows are not read here, such as one of Arrow or xarray."""
    columns = ", ".join(f"{name} {kind}".strip() for name, kind in columns_of(table))
    library = type(table).__module__.partition(".")[0]
    return f"{library} {type(table).__name__} of shape {getattr(table, 'shape', '?')}: {shortened(columns, MAX_NAMES)}"


def _collection_description(items: _Container, depth: int) -> str:
    heading = f"{type(items).__name__} of {counted(len(items), 'item')}"
    if depth == MAX_DEPTH:
        return heading
    if isinstance(items, dict):
        pairs = islice(items.items(), MAX_KEYS)
        parts = [f"{_description(key, depth + 1)}: {_description(item, depth + 1)}" for key, item in pairs]
    elif isinstance(items, set | frozenset):  # their order differs between processes
        parts = sorted(_description(item, depth + 1) for item in items) if len(items) <= MAX_KEYS else []
    else:
        count = len(items) if len(items) <= MAX_KEYS else FIRST_ROWS
        parts = [_description(item, depth + 1) for item in items[:count]]
    if len(parts) < len(items):
        return f"{heading}, cut: {_bracketed(items, [*parts, '…'])}"
    return _bracketed(items, parts)


# -- results


def _result_text(value: Any, depth: int) -> str:
    if (table := table_of(value)) is not None:
        return _table_text(table)
    if is_table(value):
        return _array_text(value, depth)
    if not isinstance(value, _CONTAINERS):
        return cut(repr(value))
    if depth == MAX_DEPTH:
        return _description(value, depth)
    if isinstance(value, dict):
        parts = [f"{key!r}: {_result_text(item, depth + 1)}" for key, item in islice(value.items(), MAX_ROWS)]
    else:
        parts = [_result_text(item, depth + 1) for item in islice(value, MAX_ROWS)]
    # One long item must not push the numbers beside it out of the text.
    share = max(MAX_TEXT // max(1, sum(len(part) > MAX_SHORT for part in parts)) - MAX_SHORT, MAX_SHORT)
    parts = [cut(part, share) for part in parts]
    if len(value) > MAX_ROWS:
        parts.append(f"… {counted(len(value) - MAX_ROWS, 'more item')} cut")
    return _bracketed(value, parts)


def _table_text(table: Table) -> str:
    heading = f"{table.kind}, {counted(table.height, 'row')}"
    if len(table.names) > MAX_COLUMNS:
        heading += f", cut to {MAX_COLUMNS} of its {len(table.names):,} columns"
    header = table.header(MAX_COLUMNS)
    if table.height <= MAX_ROWS:
        return f"{heading}\n{as_csv(table.rows(0, MAX_ROWS, MAX_COLUMNS), header)}"
    first_rows = as_csv(table.rows(0, MAX_ROWS - LAST_ROWS, MAX_COLUMNS), header)
    last_rows = as_csv(table.rows(table.height - LAST_ROWS, table.height, MAX_COLUMNS))
    return f"{heading}\n{first_rows}\n… {counted(table.height - MAX_ROWS, 'row')} cut …\n{last_rows}"


def _array_text(array: Any, depth: int) -> str:
    if hasattr(array, "tolist") and hasattr(array, "size") and array.size <= MAX_ROWS * MAX_COLUMNS:
        return _result_text(plain_items(array), depth)
    return _description(array, depth)


def _bracketed(items: _Container, parts: list[str]) -> str:
    opening, closing = "[]" if isinstance(items, list) else "()" if isinstance(items, tuple) else "{}"
    if not parts and isinstance(items, set | frozenset):
        return "set()"
    if any("\n" in part for part in parts):
        return "\n".join([opening, *parts, closing])
    return opening + ", ".join(parts) + closing
