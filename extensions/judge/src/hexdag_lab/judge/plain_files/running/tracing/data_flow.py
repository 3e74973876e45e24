"""Which values models and transformers were fitted on and used for. The checks of a file reason from these."""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from hexdag_lab.core.runs.sandbox import MB

from .hooks import CallSite
from .snapshots import Snapshots, size_of

# Loops repeat a call thousands of times, and each record holds data. The latest turns are kept.
MAX_RECORDS_AT_SITE = 60
MAX_BYTES_AT_SITE = 100 * MB
MAX_REFUSALS = 10
OUT_OF_FOLD = "cross_val_predict"


class SeenFit(NamedTuple):
    """A call that fits a model or a transformer.

    Attributes:
        clock: That of the trace, at the end of the call.
        estimator: What predicts or transforms afterwards: the receiver, or the result of statsmodels or `train`.
        method: "fit", "fit_transform", "partial_fit", "train", or "backward" for the batches of a torch module.
        labels: None if it got none.
        keywords: Its other arguments, such as `eval_set`.
        output: What `fit_transform` has returned; None for `fit`.
        seconds: How long it took.
    """

    clock: int
    site: CallSite
    estimator: Any
    method: str
    features: Any
    labels: Any
    keywords: dict[str, Any]
    output: Any = None
    seconds: float = 0.0


class SeenUse(NamedTuple):
    """A call that predicts or transforms. A model's `score` and `evaluate` have `labels` in place of an `output`."""

    clock: int
    site: CallSite
    estimator: Any
    method: str
    features: Any
    output: Any
    labels: Any = None


class SeenFilter(NamedTuple):
    """A call such as `drop` or `query` that has left most rows of a table."""

    clock: int
    site: CallSite
    before: Any
    after: Any


@dataclass
class DataFlow:
    """The fits, uses and filters of a run, each in their order. Their tables are as they were at the call.

    An array that passes unchanged from one call to the next is the same object in both records.

    Attributes:
        refusals: The calls that have raised an error in place of an output, the latest few.
        checkpoint_loads: The clocks at which Keras has loaded a model or its weights.
    """

    fits: list[SeenFit] = field(default_factory=list)
    uses: list[SeenUse] = field(default_factory=list)
    filters: list[SeenFilter] = field(default_factory=list)
    refusals: deque[SeenUse] = field(default_factory=lambda: deque(maxlen=MAX_REFUSALS))
    checkpoint_loads: list[int] = field(default_factory=list)
    snapshots: Snapshots = field(default_factory=Snapshots)
    _at_site: dict[object, deque[tuple[int, int]]] = field(default_factory=dict)
    _forgotten: dict[int, tuple[int, int]] = field(default_factory=dict)

    def add(self, record: SeenFit | SeenUse, statement: int, *, is_joined: bool = False) -> None:
        """Add a record, and forget the oldest of its call if they are too many or too large.

        One that `is_joined` from batches is not displaced by later batches."""
        records: list[Any] = self.fits if isinstance(record, SeenFit) else self.uses
        records.append(record)
        kept = self._at_site.setdefault((type(record), record.site, statement, is_joined), deque())
        kept.append((record.clock, size_of(record.features) + size_of(record.output)))
        # A function may predict the training rows and the test rows with the same call.
        while len(kept) > 2 and (len(kept) > MAX_RECORDS_AT_SITE or sum(size for _, size in kept) > MAX_BYTES_AT_SITE):
            clock, _ = kept.popleft()
            self._forget(records, next(index for index, old in enumerate(records) if old.clock == clock))

    def _forget(self, records: list[Any], index: int) -> None:
        record = records.pop(index)
        if isinstance(record, SeenFit):
            first, last = self._forgotten.get(id(record.estimator), (record.clock, record.clock))
            self._forgotten[id(record.estimator)] = min(first, record.clock), max(last, record.clock)

    def forget_changed(self) -> None:
        """After the run: forget the records of arrays that were too large to copy, and that have changed since."""
        changed = self.snapshots.changed_ids()
        kinds: tuple[list[Any], ...] = (self.fits, self.uses)
        for records in kinds:
            for index in reversed(range(len(records))):
                if id(records[index].features) in changed or id(records[index].output) in changed:
                    self._forget(records, index)

    def fit_before(self, estimator: Any, clock: int) -> SeenFit | None:
        """Return the fit that an estimator had at a moment; None if it was not seen. A search fits its best model."""
        for fit in reversed(self.fits):
            is_best = getattr(fit.estimator, "__dict__", {}).get("best_estimator_") is estimator
            if fit.clock < clock and (fit.estimator is estimator or is_best):
                first, last = self._forgotten.get(id(fit.estimator), (0, 0))
                may_be_refitted = first < clock and fit.clock < last  # by a fit that we have forgotten
                return None if may_be_refitted else fit
        return None

    def clear(self) -> None:
        """Free the tables."""
        self.fits.clear()
        self.uses.clear()
        self.filters.clear()
        self.refusals.clear()
        self.snapshots = Snapshots()
