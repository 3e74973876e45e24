"""The events about the test of a proposal on past cases."""

from __future__ import annotations

from fractions import Fraction
from typing import Literal

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.event import Event
from hexdag_lab.core.runs.case_runs import CaseRole, CaseSide
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.core.votes.signed import Proof

from .state import StoredRun


@record
class CaseTestStarted(Event):
    """A person has started or extended the test of a proposal, with `cases` drawn ones and their own `budget`.

    Attributes:
        chosen: The key, the role and the criteria of each case that is new, or starts over.
        limit: What the test may cost from now on.
    """

    proposal: str
    by: str
    cases: int
    budget: Fraction | None
    chosen: tuple[tuple[str, CaseRole, str], ...]
    limit: Fraction
    via: str = ""
    proof: Proof | None = None


@record
class CaseJobChanged(Event):
    """A task of the test of the proposal `test` has a new state. For a shared node, "made" has its `result`."""

    test: str
    change: Literal["submitted", "started", "made", "ended", "lost"]
    task: str = ""
    side: CaseSide = "proposed"
    keys: tuple[str, ...] = ()
    worker: str = ""
    result: ValueRef | None = None


@record
class CaseTestCharged(Event):
    """Model calls of a test have `reserved` money, or have ended at some `costs`. Both are by their ids.

    Attributes:
        estimates: Those of the `costs` that are upper bounds. One whose bill may come has the key of its `response`,
            and under that key `costs` later has the difference.
        is_of_budget: Whether the `costs` count against the queue's budget. Release 0.11 and earlier never set it.
    """

    test: str
    reserved: FrozenDict[Fraction] = FrozenDict()
    costs: FrozenDict[Fraction] = FrozenDict()
    estimates: FrozenDict[Fraction] = FrozenDict()
    is_of_budget: bool = False


@record
class CaseTested(Event):
    """A case has one more run on one side of a test."""

    test: str
    key: str
    side: CaseSide
    stored: StoredRun


@record
class CaseTestEnded(Event):
    """The test of a proposal is over. `why` is set if it ended before all its cases had run."""

    proposal: str
    why: str = ""
