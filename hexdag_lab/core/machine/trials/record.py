"""What a trial is asked to do, and its own record of items and steps. None of this counts for the run's nodes."""

from __future__ import annotations

from dataclasses import field
from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.machine.steps.record import StepRecord
from hexdag_lab.core.runs.items import ItemChoice, ItemRecord
from hexdag_lab.core.runs.run import NodeRecord
from hexdag_lab.core.runs.steps import StepOutcome


@record
class Rewind:
    """The ids of the steps of one pass that get their recorded results.

    The last one gets `outcome` instead if it is a tool, or `answer`, as JSON, if it is a question."""

    steps: tuple[str, ...]
    outcome: StepOutcome | None = None
    answer: str = ""


@record
class VoterCode:
    """Code that a voter runs on the inputs of a proposed answer, for at most `seconds`."""

    proposal: str
    code: str
    seconds: float


@record
class TrialPlan:
    """What a trial does other than run a whole proposal.

    Attributes:
        nodes: Those that run even if they have a result.
        changeset: The new code of a trial without a proposal. It is empty if the code is unchanged.
        items: Those that its maps run.
    """

    nodes: tuple[str, ...] = ()
    changeset: Changeset | None = None
    items: ItemChoice | None = None
    rewind: Rewind | None = None
    check: VoterCode | None = field(default=None, kw_only=True)
    #: In a reading, the options that answers get: by node, and then by assumption. See `readings`.
    options: FrozenDict[FrozenDict[str]] = field(default=FrozenDict(), kw_only=True)

    def cost_of(self, spec: NodeSpec, whole: Fraction) -> Fraction:
        """Return what a node is charged for its `cost=`, given that of all its items."""
        if self.items is None or spec.each is None:
            return whole
        cost: Fraction = spec.cost * (self.items.first or len(self.items.keys))
        return min(cost, whole) if whole > spec.cost else cost  # a list of unknown length counts as one item


WHOLE_PROPOSAL = TrialPlan()

check_nested(Rewind, VoterCode, TrialPlan)


class TrialRecord(NamedTuple):
    """What a trial has done.

    Attributes:
        version: That of the run when it began. `was_resting` is whether it has woken the run.
        items: By map. `reports` has the number of the latest report of each.
        rewound: By the id of a step of the trial, that of the recorded step whose result it has got.
        before: The records that nodes had when it began, if their later results are not to be compared with it.
    """

    plan: TrialPlan
    changeset: Changeset
    version: int
    was_resting: bool
    items: FrozenDict[ItemRecord] = FrozenDict()
    reports: FrozenDict[int] = FrozenDict()
    steps: StepRecord = StepRecord()
    rewound: FrozenDict[str] = FrozenDict()
    before: FrozenDict[NodeRecord] = FrozenDict()
