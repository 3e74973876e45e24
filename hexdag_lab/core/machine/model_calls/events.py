"""The events about calls of language models."""

from __future__ import annotations

from fractions import Fraction

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine.event import Event
from hexdag_lab.core.runs.model_calls import CallReceipt, CallReservation, CallSource, ModelRoute, Models
from hexdag_lab.core.runs.pacing import NodePace


@record
class CallsReserved(Event):
    """Money was set aside for calls that are about to be sent.

    Attributes:
        released: The ids of calls that were given up before they were sent.
        routes: The addresses, models and options that the run has not used before.
    """

    reservations: tuple[CallReservation, ...] = ()
    released: tuple[str, ...] = ()
    routes: tuple[ModelRoute, ...] = ()
    queued: tuple[str, ...] = ()  #: calls that begin to wait for a slot of the pace
    dequeued: tuple[str, ...] = ()  #: calls that may be sent now
    slot_request: int = 0


@record
class ModelCalled(Event):
    """A node has called a model, with or without success. This may come after the end of the run.

    Attributes:
        is_lost: Whether its answer never came, so that it is charged its reservation. If it still comes, a second
            event with the same `call.id` replaces this one.
        is_billed: Whether it replaces the figures of a call whose usage has come later, as a background response's.
    """

    node: str
    version: int
    source: CallSource
    call: CallReceipt
    is_lost: bool = False
    is_billed: bool = False


@record
class CallRefused(Event):
    """A node's call was not sent, because it may cost `amount`, and the budget has less."""

    node: str
    version: int
    amount: Fraction
    cases: tuple[str, ...] = ()  #: in a queue, those that wait for money from now on
    unpriced: str = ""  #: its model, if `amount` rests on the assumed rates


@record
class NodePaced(Event):
    """The calls of a map are paced to a provider's rate limit; with None, they no longer are."""

    node: str
    version: int
    pace: NodePace | None


@record
class StudyCharged(Event):
    """The calls of a study's experiments have cost `paid` so far, and those under way may cost `held`."""

    study: str
    paid: Fraction
    held: Fraction = Fraction(0)
    is_estimate: bool = False  #: whether `paid` is an upper bound


@record
class ModelsSet(Event):
    """The run has other prices or settings for its further calls."""

    models: Models
    by: str


@record
class SpendingExpected(Event):
    """The run has learned what an item of each node, or else the node, has cost in other runs of its notebook."""

    prices: FrozenDict[Fraction]
    by: str


@record
class SpendingHeld(Event):
    """A node waits for a person: because they have stopped it (`by`), or else because its `items` would `cost` much."""

    node: str
    version: int
    items: int = 0
    cost: Fraction = Fraction(0)
    by: str = ""


@record
class SpendingAllowed(Event):
    """A person lets some held nodes go on."""

    nodes: tuple[str, ...]
    by: str
