"""How an item has ended, and how that is written down: for a later attempt, for the journal and for screens."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from hexdag_lab.core.base.codec import decode, encode
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.field_types import brief
from hexdag_lab.core.base.wording import first_few, shortened
from hexdag_lab.core.runs.items import (
    FIX_FOR_DENIED,
    WOULD_LISTEN,
    AccessFailure,
    FailedItem,
    ItemIds,
    ItemRow,
    ItemState,
)
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.serialization import values
from hexdag_lab.serialization.item_keys import MAX_LABEL, key_text, plain_key
from hexdag_lab.serialization.value_text import value_text
from hexdag_lab.worker.failures import failure_of

MAX_TEXT = 300  #: characters of its result, or of its error in the journal
MAX_NAMED = 5  #: failed items that the node's error names


class MapItem(NamedTuple):
    """One item of a map. `key` is its key in a dict, or else its position; `id` is its content and its count.

    `scope` names the record of its steps: by its key in a dict, or else by its content."""

    position: int
    key: Any
    id: str
    value: Any
    scope: str = ""

    @property
    def is_keyed(self) -> bool:
        return self.scope != self.id

    @property
    def content(self) -> str:
        return self.id.partition(".")[0]

    @property
    def outcome_id(self) -> str:
        """Under a key, a result holds only for that key and that value."""
        return f"{self.content}.@{self.scope}" if self.is_keyed else self.id

    @property
    def ids(self) -> ItemIds:
        return ItemIds(self.outcome_id, self.scope if self.is_keyed else "")


def scope_of_outcome(id_: str) -> str:
    return id_.rpartition("@")[2]


class ItemOutcome(NamedTuple):
    """How an item has ended.

    Attributes:
        value: Its result, unless it has failed.
        failure: Its error, also if `on_error` has stood in.
        files: The path, kind and signature of each file that its result was made from.
        seconds: How long its last try took; None under release 0.6.
        cut_results: The tools of whose results its agent's model has got only a part.
        is_denied: Whether it has failed of a wrong key, model or account, before its attempt had any answer. Not saved.
    """

    state: ItemState
    value: Any = None
    failure: Failure | None = None
    files: Sequence[Sequence[str]] = ()
    seconds: float | None = None
    cut_results: Sequence[str] = ()
    is_denied: bool = False


LISTENING = ItemOutcome("would listen", WOULD_LISTEN)

EndedItems = dict[int, ItemOutcome]
"""Outcomes by the position of their items."""


# -- for a later attempt


def encode_batch(items: Sequence[MapItem], ended: EndedItems) -> ValueRef:
    """Encode some outcomes. In `ended`, one whose value cannot be stored is replaced by a failure."""
    try:
        return _encode(items, ended)  # together, so that a class from a notebook is written only once
    except SchemaError:
        for position, outcome in ended.items():
            ended[position] = _storable(outcome)
    return _encode(items, ended)


def _encode(items: Sequence[MapItem], ended: EndedItems) -> ValueRef:
    rows = []
    for position, outcome in ended.items():
        files = [list(file) for file in outcome.files]
        id_ = items[position].outcome_id
        failure = encode(outcome.failure)
        rows.append([id_, outcome.state, outcome.value, failure, files, outcome.seconds, list(outcome.cut_results)])
    return values.compress(values.encode(rows))  # the map's result stores them a second time


def _storable(outcome: ItemOutcome) -> ItemOutcome:
    try:
        values.serialize(outcome.value)
    except SchemaError as error:
        return ItemOutcome("failed", failure=failure_of(error))
    return outcome


def decode_batch(rows: Iterable[Sequence[Any]]) -> dict[str, ItemOutcome]:
    """Return the outcomes of a batch by the ids of their items."""
    return {id_: ItemOutcome(state, value, decode(failure), *rest) for id_, state, value, failure, *rest in rows}


# -- for the journal and for screens


def failed_item(item: MapItem, outcome: ItemOutcome) -> FailedItem:
    """Return what the journal says of a failed item."""
    failure = outcome.failure
    assert failure is not None
    denial = AccessFailure(failure.kind, failure.message, failure.types) if outcome.is_denied else None
    return FailedItem(plain_key(item.key), shortened(str(failure), MAX_TEXT), denial)


def row_of(item: MapItem, outcome: ItemOutcome, *, shows_values: bool) -> ItemRow:
    """Return what screens show of an item."""
    row = ItemRow(item.position, key_text(item.key), outcome.state)
    if outcome.failure is not None:
        row = row._replace(error=str(outcome.failure), trace=outcome.failure.trace)
    if not shows_values:
        return row
    if outcome.state in ("done", "rescued"):
        row = row._replace(result=value_text(outcome.value, MAX_TEXT))
    return row._replace(item=value_text(item.value, MAX_LABEL))


def failure_of_map(items: Sequence[MapItem], ended: EndedItems) -> Failure | None:
    """Return the error of the first failed item as that of its node; None if no item has failed."""
    failures = {position: outcome.failure for position, outcome in ended.items() if outcome.state == "failed"}
    if not failures:
        return None
    names = [brief(plain_key(items[position].key)) for position in sorted(failures)]
    first = failures[min(failures)]
    assert first is not None
    text = f"item {names[0]} failed"
    if first.message:
        text += f": {first.message}"
    if len(names) > 1:
        text += f" ({len(names):,} of {len(items):,} items failed: {first_few(names, MAX_NAMED)})"
    if all(outcome.is_denied for outcome in ended.values()):
        text += f". {FIX_FOR_DENIED}"
    return replace(first, message=text)
