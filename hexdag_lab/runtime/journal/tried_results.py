"""Finds the result that an agent has computed in a try, and may still propose as its answer.

Until the proposal, no row of the journal names that result's blobs. Only the value of the try's step does.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine.events import StepEnded, StepReached
from hexdag_lab.core.runs.computation import PRESENT_CODE, TRY_NAMES
from hexdag_lab.core.runs.value import DATA_CODECS, ValueRef
from hexdag_lab.ports import Blobs
from hexdag_lab.serialization import values

_STEP_NAMES = (*TRY_NAMES, PRESENT_CODE)
_MARKS = tuple(f'"{name}"'.encode() for name in _STEP_NAMES)


class _Try(NamedTuple):
    position: int  #: of the row with its outcome
    turn: int | None  #: equal for the tries that a model has asked for at once
    value: ValueRef


def standing_tries(rows: Sequence[bytes], blobs: Blobs) -> dict[int, bytes]:
    """Return the encoded value of each node's latest working try, by the position of its row.

    Tries that ran beside that one count too, since any of them may be the last in the model's order."""
    return dict(pair for tries in _tries_by_node(rows).values() for pair in _standing(tries, blobs))


def _tries_by_node(rows: Sequence[bytes]) -> dict[str, list[_Try]]:
    tries = defaultdict[str, list[_Try]](list)
    turns: dict[str, int] = {}
    for position, row in enumerate(rows):
        if b'"Step' not in row or not any(mark in row for mark in _MARKS):  # most rows, which are slow to decode
            continue
        with suppress(SchemaError):  # the audit reports a damaged row
            match loads(row):
                case StepReached(step=step):
                    turns[step.id] = step.looks
                case StepEnded(node=node, step=id_, tool=tool, outcome=outcome) if (
                    tool in _STEP_NAMES and outcome.value
                ):
                    tries[node].append(_Try(position, turns.get(id_), outcome.value))
    return tries


def _standing(tries: list[_Try], blobs: Blobs) -> Iterator[tuple[int, bytes]]:
    working: _Try | None = None
    for each in reversed(tries):
        if working is not None and each.turn != working.turn:
            return
        with suppress(HexdagError):  # a value that cannot be read is not replayed either
            data = each.value.inline or blobs.get(each.value.sha256)
            yield each.position, data
            if _has_worked(each.value, data):
                working = each


def _has_worked(value: ValueRef, data: bytes) -> bool:
    if value.codec not in DATA_CODECS:  # reading a pickle would run code
        return False
    record = values.decode(value, data)
    return isinstance(record, dict) and record.get("tried") is not None
