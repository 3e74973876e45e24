"""`PastCaseTest`: what a run keeps of one test. The conversations are in the blob store."""

from __future__ import annotations

from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.case_runs import CaseRole, CaseRun, CaseSide, ComparedCase
from hexdag_lab.core.runs.model_calls import FREE
from hexdag_lab.core.runs.value import ValueRef


@record
class ReplayPlan:
    """Where a run leaves the recording of its case.

    Attributes:
        answers: The ids of the model calls that are replayed; None for all, until a request is new.
        lookups: The read-only tools that run again, because their code has changed.
        impatient: The positions of the real case's messages for which the proposal waits less than the running version.
    """

    answers: tuple[str, ...] | None = None
    lookups: tuple[str, ...] = ()
    impatient: tuple[int, ...] = ()


@record
class ShortWait:
    """A call of `receive` that waits less than the real case's message at this `position` took."""

    position: int
    seconds: float
    is_same_date: bool = False  #: it waits until the real call's deadline, which has only come nearer since


@record
class StoredRun:
    """A run of a case with its record.

    Attributes:
        page: Has the whole case, as a page of the archive does. `large_values` has what that refers to.
        pickles: The results that have to be signed before anybody reads them, by stage.
        planned: Where it was told to leave the recording.
        parting: Where it actually left the recording.
        is_fresh: Whether it has asked a model.
    """

    run: CaseRun
    page: ValueRef | None = None
    large_values: tuple[ValueRef, ...] = ()
    pickles: FrozenDict[ValueRef] = FrozenDict()
    planned: ReplayPlan = ReplayPlan()
    parting: ReplayPlan = ReplayPlan()
    is_fresh: bool = False
    short_waits: tuple[ShortWait, ...] = ()


class PastCase(NamedTuple):
    """A case in a test.

    Attributes:
        criteria: Identifies the rating and the tests by which its runs are judged.
        parting: Where all its further runs leave the recording, on both sides.
        losses: How many workers have died while it ran.
    """

    key: str
    role: CaseRole
    criteria: str
    parting: ReplayPlan = ReplayPlan()
    current: tuple[StoredRun, ...] = ()
    proposed: tuple[StoredRun, ...] = ()
    losses: int = 0

    def runs(self, side: CaseSide) -> tuple[StoredRun, ...]:
        return self.current if side == "current" else self.proposed

    def to_comparison(self, why_not: str = "") -> ComparedCase:
        current = tuple(stored.run for stored in self.current)
        proposed = tuple(stored.run for stored in self.proposed)
        return ComparedCase(self.key, self.role, current, proposed, why_not)


class CaseJob(NamedTuple):
    """A task of a test in the pool.

    Attributes:
        keys: Its remaining cases.
        reserved: The money for its calls under way, by their ids.
        charged: The ids of its calls that have ended.
    """

    node: str
    fence: int
    side: CaseSide
    keys: tuple[str, ...]
    worker: str = ""
    reserved: FrozenDict[Fraction] = FrozenDict()
    charged: frozenset[str] = frozenset()

    @property
    def kind(self) -> AttemptKind:
        return AttemptKind.of(self.node, self.fence)


class PastCaseTest(NamedTuple):
    """The test of one revision of a proposal against one version.

    Attributes:
        number: Unique in its run.
        earlier_looks: How often a test against this version was started or extended before.
        limit: The upper limit of `paid`.
        shared: The results of the shared nodes that the proposal changes; None for one that was skipped.
        why: Why it has ended early.
        budget: The one that `by` has given it, if any.
        estimates: The parts of `paid` that are upper bounds, as in `CaseTestCharged`.
    """

    number: int
    proposal: str
    version: int
    change: Changeset
    by: str = ""
    earlier_looks: int = 0
    limit: Fraction = FREE
    paid: Fraction = FREE
    cases: FrozenDict[PastCase] = FrozenDict()
    shared: FrozenDict[ValueRef | None] = FrozenDict()
    job: CaseJob | None = None
    is_running: bool = True
    why: str = ""
    budget: Fraction | None = None
    estimates: FrozenDict[Fraction] = FrozenDict()


class PastCaseTests(NamedTuple):
    """The recent tests of a queue, the latest last.

    Attributes:
        paid: What all of its tests have cost. Under a daily budget, those of the day until `day_ends_at`.
        total: What they have cost on all days.
        of_budget: The part of `paid` that no person has funded, and that counts against the queue's budget.
    """

    recent: tuple[PastCaseTest, ...] = ()
    paid: Fraction = FREE
    day_ends_at: float | None = None
    total: Fraction = FREE
    of_budget: Fraction = FREE

    def of(self, proposal: str) -> PastCaseTest | None:
        return next((test for test in reversed(self.recent) if test.proposal == proposal), None)

    def with_job(self, fence: int) -> PastCaseTest | None:
        return next((test for test in self.recent if test.job is not None and test.job.fence == fence), None)

    def latest(self, proposal: str) -> PastCaseTest:
        test = self.of(proposal)
        assert test is not None
        return test
