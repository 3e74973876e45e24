"""Compares added records with those that a queue has: under the same key, or under one of other fields."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import islice, product
from typing import Any

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.wording import first_few
from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.machine.queues.troubles import FLAG_ADVICE
from hexdag_lab.core.runs.cases import CaseRecord, NewCase
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.lab.results import warn_user
from hexdag_lab.runtime.publish.past_cases import whole_row
from hexdag_lab.serialization.case_keys import record_key
from hexdag_lab.serialization.case_offers import field_texts
from hexdag_lab.serialization.content_ids import ContentIds

MAX_NAMED = 5  #: keys or fields in a warning
MAX_GUESSES = 20  #: at the fields of one key, since several fields may have the same value
KeyFields = tuple[str, ...]


@dataclass
class KnownRecords:
    """The cases of the queue `name`, before some are added."""

    name: str
    queue: QueueState
    read: Callable[[ValueRef], Any]

    def warn_of_flagged(self, rows: list[CaseRecord], records: Mapping[str, Any]) -> None:
        """Names the fields that differ. Their values may be private."""
        if not rows:
            return
        keys = first_few([row.key for row in rows], MAX_NAMED)
        text = f"queue {self.name} has begun {keys} with another value, and a known key never starts again."
        old = _texts(self._value(rows[0]))
        new = _texts(records[rows[0].key])
        if old and new:
            fields = [name for name in old | new if old.get(name) != new.get(name)]
            fields = [name for name in fields if name not in self.queue.terms.ignore]
            text += f" {rows[0].key} differs in {first_few(fields, MAX_NAMED)}."
        warn_user(f"{text} {FLAG_ADVICE}", UserWarning)

    def drop_rekeyed(self, offered: list[NewCase], records: Mapping[str, Any], fields: KeyFields) -> list[NewCase]:
        """Leave out the records that are only new because their key has other fields now. They would act again."""
        earlier = self._earlier_fields(fields) if fields and self.queue.total else set()
        old_keys = {}
        for case in offered:
            record = records[case.key]
            if (row := self.queue.under_shorter_key(case)) and _guess_fields(record, case.key):
                old_keys[case.key] = row.key
            elif earlier and self.queue.case(case.key) is None:
                rows = filter(None, (self.queue.case(_key_of(record, each)) for each in earlier))
                if same := [row.key for row in rows if self._is_same_case(row, record, fields)]:
                    old_keys[case.key] = same[0]
        if old_keys:
            keys = first_few([f"{new} as {old}" for new, old in old_keys.items()], MAX_NAMED)
            text = f"queue {self.name} has these records under other keys, and does not run them again: {keys}"
            warn_user(f"{text}. To record their new keys, add them with done=True (--done in a terminal)", UserWarning)
        return [case for case in offered if case.key not in old_keys]

    def _earlier_fields(self, fields: KeyFields) -> set[KeyFields]:
        """The other sets of fields from which the queue's existing keys may have been made."""
        # Keys from a poll or a dict name no fields, so the oldest and the newest case have to show them.
        earlier = {fields[:end] for end in range(1, len(fields))}
        for key in map(self.queue.key_at, {0, self.queue.total - 1}):
            if (row := self.queue.case(key)) is not None:
                earlier.update(_guess_fields(self._value(row), key))
        return earlier - {fields}

    def _is_same_case(self, row: CaseRecord, record: Any, fields: KeyFields) -> bool:
        """Whether `record` is the case in `row`, which may have been added under a key of other fields."""
        old = self._value(row)
        if key := _key_of(old, fields):
            return key == _key_of(record, fields)
        texts = _texts(old)  # from before the records had the key's new field
        if texts and texts.items() <= _texts(record).items():
            return True
        text = f"queue {self.name} cannot tell whether it has handled {_key_of(record, fields)} as {row.key}"
        warn_user(f"{text}, which lacks a field of that key. Their values differ, so it is a new case", UserWarning)
        return False

    def _value(self, row: CaseRecord) -> Any:
        try:
            kept = whole_row(row, self.read).value
            return None if kept is None else self.read(kept)
        except HexdagError, OSError:  # its class may be gone, which must not keep new cases out
            return None


def _texts(record: Any) -> dict[str, str]:
    return field_texts(record, ContentIds())


def _key_of(record: Any, fields: KeyFields) -> str:
    try:
        return record_key(record, fields)
    except SchemaError:
        return ""


def _guess_fields(record: Any, key: str) -> list[KeyFields]:
    names = record if isinstance(record, Mapping) else getattr(record, "__dict__", ())
    texts = {name: _key_of(record, (name,)) for name in names}
    parts = [key] if key in texts.values() else key.split("/")
    choices = ([name for name, text in texts.items() if text == part] for part in parts)
    return list(islice(product(*choices), MAX_GUESSES))
