"""Finds the columns that may be the labels, and gives a replay false ones."""

from __future__ import annotations

import re
import threading
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, MutableMapping, Sequence
from random import Random
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from .inputs import NEARLY_ALL, RowSource
from .row_map import RowMap
from .values import MAX_DEPTH, FieldPath, Scalar, as_scalar, fields_of, is_own_object, is_scalar, read_record

MAX_CANDIDATES = 12
_LABEL_NAME = re.compile(
    r"label|answer|expect|gold|truth|target|intent|class|categor|sentiment|reference|solution|actual|correct|^y(_|$)",
    re.IGNORECASE,
)


class LabelField(NamedTuple):
    """Something that was known of each row before it was asked.

    Attributes:
        keys: What records and tables call it; none for a list beside that of the inputs.
        values: By input.
        orders: The inputs of each table that has it, by which a plain list of its values is known.
    """

    keys: frozenset[Any]
    values: Mapping[str, Scalar]
    orders: tuple[Sequence[Scalar], ...]

    @property
    def name(self) -> str:
        """Its name in the user's table; may be empty."""
        return min((key for key in self.keys if isinstance(key, str) and key != "value"), default="")

    @property
    def is_named_like_label(self) -> bool:
        """Whether its name says so."""
        return any(isinstance(key, str) and _LABEL_NAME.search(key) for key in self.keys)


def find_label_fields(rows: RowMap) -> list[LabelField]:
    """Return the candidates, the earliest first."""
    asked_at: dict[str, int] = {}
    for seen, owners in zip(rows.tracer.calls, rows.owners, strict=True):
        for text in owners:
            asked_at.setdefault(text, seen.point.clock)
    fields: list[LabelField] = []
    least = NEARLY_ALL * len(asked_at)
    of_tables = list(_all_fields(rows, asked_at))
    for found in (*of_tables, *_joined(found for found in of_tables if len(found.values) < least)):
        if len(found.values) < least or len(set(found.values.values())) < 2:
            continue
        same = next((number for number, other in enumerate(fields) if other.values == found.values), None)
        if same is None:
            fields.append(found)
        else:
            known = fields[same]
            fields[same] = LabelField(known.keys | found.keys, known.values, (*known.orders, *found.orders))
    fields.sort(key=lambda found: not found.is_named_like_label)
    return fields[:MAX_CANDIDATES]


def _joined(parts: Iterable[LabelField]) -> list[LabelField]:
    """Join the label columns of one name from several tables, as with one for each subject, unless they disagree."""
    joined: dict[frozenset[Any], LabelField] = {}
    for part in parts:
        known = joined.setdefault(part.keys, part)
        if all(known.values.get(text, value) == value for text, value in part.values.items()):
            joined[part.keys] = LabelField(part.keys, {**known.values, **part.values}, (*known.orders, *part.orders))
    return [field for field in joined.values() if field.keys]


def _all_fields(rows: RowMap, asked_at: Mapping[str, int]) -> Iterator[LabelField]:
    """Yield each column that may be the labels: those in a table with the inputs, then lists of equal length."""
    first_call = min(asked_at.values(), default=0)
    inputs_by_length: dict[int, list[Scalar]] = {}
    for source in rows.sources:
        if (inputs := rows.input_column(source)) is not None:
            inputs_by_length.setdefault(len(inputs), inputs)
            for path, values in source.columns.items():
                if values != inputs and not _is_counter(path, values):
                    yield LabelField(_keys_of(path), _known_early(source, inputs, values, asked_at), (inputs,))
    for source in rows.sources:
        inputs = inputs_by_length.get(len(source.clocks))
        is_early = source.is_read or source.clocks[-1] < first_call
        if inputs is not None and is_early and rows.input_column(source) is None:
            for values in source.columns.values():
                by_input = {text: value for text, value in zip(inputs, values, strict=True) if isinstance(text, str)}
                if 2 * len(by_input) < len(asked_at):  # it stands beside one batch only
                    continue
                yield LabelField(frozenset(), {text: by_input.get(text) for text in asked_at}, (inputs,))


def _is_counter(path: FieldPath, values: list[Scalar]) -> bool:
    """Whether it is the number that `enumerate` gives each row."""
    return path == (0,) and values in (list(range(len(values))), list(range(1, len(values) + 1)))


def _keys_of(path: FieldPath) -> frozenset[Any]:
    """Return the keys by which a label is known. In {"answer": ["c"]}, these are 0 and "answer"."""
    names = [key for key in path if isinstance(key, str)]
    return frozenset((*path[-1:], *names[-1:]))


def _known_early(
    source: RowSource, inputs: list[Scalar], values: list[Scalar], asked_at: Mapping[str, int]
) -> dict[str, Scalar]:
    """Return each row's value by its input, if the file has had it before it asked the model about that row."""
    known: dict[str, Scalar] = {}
    for text, value, clock in zip(inputs, values, source.clocks, strict=True):
        if isinstance(text, str) and clock < asked_at.get(text, -1):
            known.setdefault(text, value)
    return known


def choose_label_sources(label: LabelField, scored: Iterable[str]) -> dict[str, str]:
    """Return for some rows another row, whose label they show instead.

    The first row with each label keeps it, since a prompt may list the labels as they come."""
    rows = [text for text in dict.fromkeys(scored) if text in label.values]
    is_scored = set(rows)
    firsts: dict[Scalar, str] = {}
    for text in label.values:
        if text in is_scored:
            firsts.setdefault(label.values[text], text)
    are_classes = len(firsts) <= len(rows) / 2
    random = Random(0)
    label_sources = {}
    for text in rows:
        others = [source for value, source in firsts.items() if value != label.values[text]]
        if others and not (are_classes and firsts[label.values[text]] == text):
            label_sources[text] = random.choice(others)
    # Statements are compared by the values that they see, in any order. Two classes may just have swapped.
    if label_sources and Counter(map(label.values.get, label_sources)) == Counter(
        map(label.values.get, label_sources.values())
    ):
        label_sources.popitem()
    return label_sources


def tell_each_other(label: LabelField, other: LabelField) -> bool:
    """Return whether a field has the classes of the label under other names, as 0 and 1 for "ham" and "spam"."""
    pairs = {(value, other.values.get(text)) for text, value in label.values.items()}
    are_classes = len(pairs) <= len(label.values) / 2
    return are_classes and len(pairs) == len({first for first, _ in pairs}) == len({second for _, second in pairs})


class LabelFalsifier:
    """Writes false labels into the values of a replay, wherever they come from.

    Once a row has been asked, a record with its input and its label may hold the prediction. So from then on, only
    what is read anew gets a false label.

    Args:
        label_sources: As `choose_label_sources` gives them.
        others: The fields that stay as they are, even where one has the text of the label, as the right option does.
        is_delayed: Whether to begin only at the first call, because the true labels choose the rows.
    """

    def __init__(
        self,
        fields: Sequence[LabelField],
        label_sources: Mapping[str, str],
        *,
        others: Sequence[LabelField] = (),
        is_delayed: bool = False,
    ) -> None:
        self._others = others
        self._fields = fields
        self._label_sources = label_sources
        self._asked: set[str] = set()
        self._waiting: list[Any] | None = [] if is_delayed else None
        self._done: dict[int, tuple[Any, int]] = {}
        self._lock = threading.RLock()
        self._columns = {
            tuple(map(found.values.get, order)): self._false_column(found, order)  # type: ignore[arg-type]
            for found in fields
            for order in found.orders
        }
        self._lengths = set(map(len, self._columns))

    def _false_column(self, found: LabelField, order: Sequence[Scalar]) -> list[Scalar]:
        return [found.values.get(self._label_sources.get(str(text), str(text))) for text in order]

    def note_asked(self, inputs: Collection[str]) -> None:
        """Learn that a call about some rows is made."""
        with self._lock:
            if inputs and self._waiting is not None:
                waiting = self._waiting
                self._waiting = None
                for value in waiting:
                    self(value, False)
            self._asked.update(inputs)

    def __call__(self, value: Any, is_read: bool) -> Any:
        """Return a value with false labels. All but a tuple are changed in place."""
        with self._lock:
            if self._waiting is not None:
                self._waiting.append(value)
                return value
            return self._falsify(value, is_read, MAX_DEPTH)

    def _falsify(self, value: Any, is_read: bool, depth: int) -> Any:
        """Return a value with its labels replaced by false ones, in place where possible, down to `depth`."""
        if is_scalar(value) or not depth:
            return value
        if isinstance(value, pd.DataFrame):
            if self._first_new(value, value.size) < value.size:
                self._falsify_frame(value, is_read)
            return value
        inputs = {item for item in read_record(value).values() if isinstance(item, str) and item in self._label_sources}
        if len(inputs) == 1 and (replaced := self._falsify_record(value, min(inputs), is_read)) is not value:
            return replaced
        if isinstance(value, list | tuple | pd.Series | np.ndarray | dict):
            return self._falsify_items(value, is_read, depth)
        return value

    def _first_new(self, value: Any, length: int) -> int:
        """Return the index of a collection's first unseen item, and mark all as seen. A loop revisits its lists."""
        _, done = self._done.get(id(value), (None, 0))
        self._done[id(value)] = value, length  # the reference keeps its id from being used again
        return min(done, length)

    def _falsify_items(self, items: Any, is_read: bool, depth: int) -> Any:
        """Replace the labels in a dict, list or array by false ones, and return it."""
        start = self._first_new(items, len(items))
        if start == len(items):
            return items
        if isinstance(items, dict):
            for key, item in list(items.items())[start:]:
                is_lookup = isinstance(key, str) and key in self._label_sources and (is_read or key not in self._asked)
                items[key] = self._replace(item, key, None) if is_lookup else self._falsify(item, is_read, depth - 1)
            return items
        if len(items) in self._lengths and (is_read or not self._asked):
            column = self._columns.get(tuple(map(as_scalar, items)))
            if column is not None:
                return _overwrite(items, column)
        if not isinstance(items, list | tuple):
            return items
        false = [self._falsify(item, is_read, depth - 1) for item in items[start:]]
        is_changed = any(new is not old for new, old in zip(false, items[start:], strict=True))
        return _overwrite(items, [*items[:start], *false]) if is_changed else items

    def _falsify_record(self, record: Any, text: str, is_read: bool) -> Any:
        if text not in self._asked:
            return self._replace(record, text, None)
        return self._replace(record, text, None, only_named=True) if is_read else record

    def _replace(self, value: Any, text: str, key: Any, *, only_named: bool = False) -> Any:
        """Return a value or record of the row with the input `text`, with a false label in place of the true one."""
        if is_scalar(value):
            return self._false_value(value, text, key, only_named=only_named)
        fields = list(fields_of(value) or ())
        if len(fields) > 1 and all(self._is_other_field(item, text, name) for name, item in fields):
            return value
        changes = {}
        for name, item in fields:
            if is_scalar(item) or isinstance(item, dict | list | tuple | pd.Series):
                changes[name] = item, self._replace(item, text, name, only_named=only_named)
        return _with_fields(value, {name: new for name, (old, new) in changes.items() if new is not old})

    def _false_value(self, value: Any, text: str, key: Any, *, only_named: bool) -> Any:
        for found in self._fields:
            true = found.values.get(text)
            is_copy = isinstance(true, str) and not only_named and not self._is_other_field(value, text, key)
            is_label = key in found.keys or is_copy
            if is_label and as_scalar(value) == true and value != text:
                return found.values.get(self._label_sources[text])
        return value

    def _is_other_field(self, value: Any, text: str, key: Any) -> bool:
        is_text = isinstance(value, str)
        return is_text and any(key in other.keys and other.values.get(text) == value for other in self._others)

    def _falsify_frame(self, frame: pd.DataFrame, is_read: bool) -> None:
        """Replace the labels in a frame's label columns by false ones, in place."""
        texts = (column for _, column in frame.items() if column.dtype.kind in "OT")
        inputs = max(texts, key=lambda column: column.isin(self._label_sources).sum(), default=None)
        if inputs is None:
            return
        rows = [
            (position, text)
            for position, text in enumerate(inputs.tolist())
            if isinstance(text, str) and text in self._label_sources and (is_read or text not in self._asked)
        ]
        for number, name in enumerate(frame.columns):
            if rows and any(name in found.keys for found in self._fields):
                values = frame.iloc[:, number].tolist()
                false = [self._false_value(values[position], text, name, only_named=True) for position, text in rows]
                frame.iloc[[position for position, _ in rows], number] = false


def _overwrite(items: Any, values: list[Any]) -> Any:
    if isinstance(items, tuple):
        return items._make(values) if hasattr(items, "_make") else tuple(values)
    target = items.iloc if isinstance(items, pd.Series) else items
    target[:] = values
    return items


def _with_fields(record: Any, changes: dict[Any, Any]) -> Any:
    if not changes:
        return record
    if isinstance(record, tuple):
        return _overwrite(record, [changes.get(name, item) for name, item in fields_of(record) or ()])
    target = vars(record) if is_own_object(record) and not isinstance(record, MutableMapping) else record
    for name, value in changes.items():
        target[name] = value
    return record
