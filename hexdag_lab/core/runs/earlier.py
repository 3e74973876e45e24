"""What `ctx.earlier` asks its lab, and what it gets. To read it is no step, so nothing of this is journaled."""

from __future__ import annotations

from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.base.frozen import FrozenDict

from .cases import CaseRecord, CaseState
from .steps import StepOutcome
from .value import ValueRef

MAX_EARLIER = 100  #: cases


@record
class EarlierRequest:
    """Asks for the cases before `case` in its group. With `only`, it asks for the content of that one of them."""

    case: str
    only: str = ""


class ActionRecord(NamedTuple):
    """An action that has run. `arguments` is as in `StepIntent`."""

    node: str
    name: str
    arguments: str
    state: str
    outcome: StepOutcome | None
    approved_by: tuple[str, ...]


class CaseContent(NamedTuple):
    """The stored values of a case that is over, and its actions."""

    value: ValueRef | None
    results: FrozenDict[ValueRef]
    actions: tuple[ActionRecord, ...]

    @property
    def values(self) -> list[ValueRef]:
        of_actions = (action.outcome.value for action in self.actions if action.outcome is not None)
        return list(filter(None, (self.value, *self.results.values(), *of_actions)))


class EarlierRecord(NamedTuple):
    """One earlier case.

    Attributes:
        content: None if it is large or archived, until it is asked for by its key.
        small_row: Tells the leader to take the content from the archive, which the core never reads.
        why_not: Why the leader has not passed its content on.
    """

    key: str
    state: CaseState
    received_by: str
    content: CaseContent | None = None
    small_row: CaseRecord | None = None
    why_not: str = ""


check_nested(EarlierRequest)
