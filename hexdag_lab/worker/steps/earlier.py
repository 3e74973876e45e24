"""`EarlierCases`: what `ctx.earlier` returns. It asks the lab beside the steps of its case, for what is used."""

from __future__ import annotations

import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple, overload

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.runs.earlier import ActionRecord, CaseContent, EarlierRecord, EarlierRequest
from hexdag_lab.core.runs.model_calls import CallReport
from hexdag_lab.core.runs.steps import call_text
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.pickling.pickler import Classes
from hexdag_lab.worker.reporter.attempt_calls import LabLink

from .receiving import read_value
from .scope import StepScope

MAX_SHOWN_KEYS = 3


@dataclass(frozen=True, repr=False)
class EarlierAction:
    """An action of an earlier case that has really run.

    Attributes:
        node: The stage that has called it.
        arguments: By name, with secrets masked; empty if its stage has `preview=False`.
        error: What it has raised, or None.
        state: "done", "raised" or "unknown".
        approved_by: The voters who have said yes to it.
    """

    node: str
    name: str
    arguments: dict[str, Any]
    result: Any
    error: str | None
    state: str
    approved_by: tuple[str, ...]

    def __str__(self) -> str:
        return call_text(self.name, json.dumps(self.arguments))

    def __repr__(self) -> str:
        return f"<EarlierAction {self}: {self.state}>"


class _EarlierReader(NamedTuple):
    """It has no scope, because a stage may return earlier cases, which are then read after its end."""

    case: str
    link: LabLink
    classes: Classes

    def ask(self, only: str = "") -> tuple[EarlierRecord, ...]:
        grants = self.link.report(CallReport(of_earlier=EarlierRequest(self.case, only)))
        if grants is None:
            raise HexdagError("the earlier cases cannot be read, because the lab is closed")
        return grants.earlier

    def read(self, ref: ValueRef | None) -> Any:
        return None if ref is None else read_value(ref, self.link, self.classes)


class EarlierCase:
    """An earlier case of a group. Its `value`, `results` and `actions` are loaded when they are first used.

    Attributes:
        key: Its key, which is a text.
        state: "done" or "cancelled".
        received_by: The key of the case that has taken it as a message; else None.
    """

    def __init__(self, record: EarlierRecord, reader: _EarlierReader) -> None:
        self._record, self._reader = record, reader
        self.key = record.key
        self.state = record.state
        self.received_by = record.received_by or None

    @cached_property
    def _content(self) -> CaseContent:
        record = self._record
        if record.content is None:  # it is large, or in the archive
            (record,) = self._reader.ask(only=self.key)
        if record.content is None:
            raise HexdagError(record.why_not)
        return record.content

    @cached_property
    def value(self) -> Any:
        """What it was added with."""
        return self._reader.read(self._content.value)

    @cached_property
    def results(self) -> dict[str, Any]:
        """Its own result of each stage that has made one. A received message has none."""
        return {stage: self._reader.read(kept) for stage, kept in self._content.results.items()}

    @cached_property
    def actions(self) -> list[EarlierAction]:
        """Its actions that have really run, in their order."""
        return [_action_of(record, self._reader.read) for record in self._content.actions]

    def __getstate__(self) -> dict[str, Any]:
        """Reads all parts for pickling, because a stored copy has no lab to ask."""
        return {name: getattr(self, name) for name in ("key", "value", "state", "results", "actions", "received_by")}

    def __repr__(self) -> str:
        how = f"received by {self.received_by}" if self.received_by else self.state
        return safe_line(f"<EarlierCase {self.key}: {how}>")


def _action_of(record: ActionRecord, read: Callable[[ValueRef | None], Any]) -> EarlierAction:
    result = error = None
    if record.outcome is not None and record.outcome.state == "done":
        result = read(record.outcome.value)
    elif record.outcome is not None:
        error = record.outcome.error
    arguments = json.loads(record.arguments or "{}")
    return EarlierAction(record.node, record.name, arguments, result, error, record.state, record.approved_by)


class EarlierCases(Sequence[EarlierCase]):
    """The latest cases of a group before the one that runs, the oldest first. A slice of it is a list."""

    def __init__(self, cases: Sequence[EarlierCase] = ()) -> None:
        self._cases = list(cases)

    def __len__(self) -> int:
        return len(self._cases)

    @overload
    def __getitem__(self, index: int) -> EarlierCase: ...
    @overload
    def __getitem__(self, index: slice) -> list[EarlierCase]: ...
    def __getitem__(self, index: int | slice) -> EarlierCase | list[EarlierCase]:
        return self._cases[index]

    def __eq__(self, other: object) -> bool:
        return isinstance(other, EarlierCases | list | tuple) and self._cases == list(other)

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        keys = [case.key for case in self[-MAX_SHOWN_KEYS:]]
        if len(self) > MAX_SHOWN_KEYS:
            keys.insert(0, "…")
        listed = f": {', '.join(keys)}" if keys else ""
        return safe_line(f"<{counted(len(self), 'earlier case')}{listed}>")


def earlier_cases(scope: StepScope) -> EarlierCases:
    """Return the earlier cases for the pass of a node or an item."""
    calls = scope.calls
    if calls is None or not scope.attempt.has_earlier_cases:
        return EarlierCases()
    reader = _EarlierReader(calls.item, calls.attempt.link, scope.attempt.classes)
    return EarlierCases([EarlierCase(record, reader) for record in reader.ask()])
