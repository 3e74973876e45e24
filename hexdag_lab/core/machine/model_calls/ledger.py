"""`CallLedger`: the part of a run's state that has its calls of language models."""

from __future__ import annotations

from fractions import Fraction
from typing import NamedTuple

from hexdag_lab.core.base.codec import named_fields
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.persistent.overlay import LayeredMap
from hexdag_lab.core.base.persistent.packed import PackedMap
from hexdag_lab.core.base.speedups import wide
from hexdag_lab.core.runs.model_calls import (
    DEFAULT_MODELS,
    FREE,
    NO_CALLS,
    CallReceipt,
    CallReservation,
    CallSource,
    CallTotals,
    ModelRoute,
    Models,
)


class CallEntry(NamedTuple):
    """A call that has ended.

    Attributes:
        seq: That of its event.
        at: When it ended, in unix seconds.
        lost: Its reservation, if its answer never came. A late receipt then replaces this entry.
        key: That of its request, which its retries have too; empty if it is never replayed.
        is_in_pass: Whether the record of steps places it. It lacks the calls of agents, and those of release 0.6.
        step: Its key among the steps of its pass; empty for an item of a map.
    """

    seq: int
    at: float
    version: int
    source: CallSource
    receipt: CallReceipt
    lost: CallReservation | None = None
    key: str = ""
    is_in_pass: bool = False
    step: str = ""


class RecordedAnswer(NamedTuple):
    """The latest answer to a request: the id of its call, and the `code` and `failures` of that call's reservation.

    `origin` is the id of the call that was really sent for it."""

    call: str
    code: str
    failures: tuple[int, int]
    origin: str


@wide
class CallAccount(NamedTuple):
    """The calls of one node, or of one run of an experiment.

    Attributes:
        reserved: The money that is set aside for calls under way.
        declared: What the node was charged for its `cost=`.
        was_refused: Whether its last attempt has ended for lack of money.
        outside_pass: The part of `totals` that is from earlier passes and from trials.
    """

    totals: CallTotals = NO_CALLS
    reserved: Fraction = FREE
    declared: Fraction = FREE
    was_refused: bool = False
    outside_pass: CallTotals = NO_CALLS

    @property
    def charged(self) -> Fraction:
        """What the node is charged: the cost of its calls, or its `cost=` if that is more."""
        return max(self.totals.cost, self.declared) if self.declared else self.totals.cost

    @property
    def held(self) -> Fraction:
        """The part of its reservations that its `cost=` has not paid for."""
        if not self.declared:
            return self.reserved
        return max(self.totals.cost + self.reserved, self.declared) - self.charged


NEW_ACCOUNT = CallAccount()


class SpendingHold(NamedTuple):
    """The items that a node has left, and their expected cost; or else who has stopped it."""

    items: int
    cost: Fraction
    stopped_by: str = ""


@wide
class CallLedger(NamedTuple):
    """All calls of a run.

    Attributes:
        totals: Those of its nodes and its agents. The calls of a study are in the study's own ledger.
        entries: The calls that have ended, by id.
        open: The calls under way, by id.
        held: The money that is set aside for them, and for those of the run's studies.
        answers: By the key of a request.
        refused: What each node lacked money for, until the run resumes. `refused_cases` has the keys of such cases.
        item_costs: Under `Budget.item`, what the calls of each item have cost, by node and by the `repr` of its key.
        studies: What each study has paid, and what it holds.
        rates: What answers have shown of the price of a name, such as that of a deployment on Azure.
        guarded: The nodes that a cell has started again, with the expected price of an item, or of the whole node.
        holds: The nodes that wait for a person before they spend more.
        earlier_prices: Those that nodes had in other runs of the notebook. They guard a node that has none here.
        unbilled: The ids of the calls whose usage is still to come, by the `response` of their receipts.
        estimated_studies: The studies whose costs include an upper bound.
    """

    models: Models = DEFAULT_MODELS
    totals: CallTotals = NO_CALLS
    entries: PackedMap[CallEntry] = PackedMap()
    open: FrozenDict[CallReservation] = FrozenDict()
    held: Fraction = FREE
    accounts: LayeredMap[CallAccount] = LayeredMap({})
    answers: PackedMap[RecordedAnswer] = PackedMap()
    routes: FrozenDict[ModelRoute] = FrozenDict()
    refused: FrozenDict[Fraction] = FrozenDict()
    studies: FrozenDict[tuple[Fraction, Fraction]] = FrozenDict()
    rates: FrozenDict[tuple[Fraction, Fraction]] = FrozenDict()
    guarded: FrozenDict[Fraction] = FrozenDict()
    holds: FrozenDict[SpendingHold] = FrozenDict()
    earlier_prices: FrozenDict[Fraction] = FrozenDict()
    refused_cases: frozenset[str] = frozenset()
    item_costs: FrozenDict[LayeredMap[Fraction]] = FrozenDict()
    unbilled: PackedMap[str] = PackedMap()
    estimated_studies: frozenset[str] = frozenset()
    unpriced: str = ""  #: the model of the latest refused call, if its price was assumed

    def account(self, name: str) -> CallAccount:
        return self.accounts.get(name, NEW_ACCOUNT)


named_fields(CallEntry, RecordedAnswer)  # stored in archives, so the fields keep their names
