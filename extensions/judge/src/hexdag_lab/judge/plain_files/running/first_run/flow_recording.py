"""Records the `DataFlow` of a first run, in the ways in which each library takes its rows."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

import numpy as np

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.judge.plain_files.rows.labels import length, take
from hexdag_lab.judge.plain_files.rows.tables import is_table, keep
from hexdag_lab.judge.plain_files.running.tracing.data_flow import OUT_OF_FOLD, DataFlow, SeenFilter, SeenFit, SeenUse
from hexdag_lab.judge.plain_files.running.tracing.following import OwnerCall, user_frames
from hexdag_lab.judge.plain_files.running.tracing.hooks import AnyFunction
from hexdag_lab.judge.plain_files.running.tracing.keras_scores import KERAS
from hexdag_lab.judge.plain_files.running.tracing.loaders import Sampling
from hexdag_lab.judge.plain_files.running.tracing.passes import JoinedRows
from hexdag_lab.judge.plain_files.running.tracing.snapshots import MAX_COPIED_BYTES, size_of

from .partial_fits import MAX_BATCHES, PartialFits

MAX_DATA_SETS = 20
MAX_FILTERS = 40
_BOOSTERS = ("catboost", "lightgbm", "xgboost")
_DATA_SETS = ("DMatrix", "Dataset", "Pool", "QuantileDMatrix")
_FILTERS = {"pandas": ("drop", "query"), "polars": ("filter", "remove")}
_FEATURES = ("X", "x", "data", "exog", "raw_documents")


def _is_transformer(kind: type) -> bool:
    """Whether a class is a transformer. The user's own may lack `fit_transform`, and a frame has no `fit`."""
    return hasattr(kind, "fit_transform") or (hasattr(kind, "fit") and hasattr(kind, "transform"))


class _PredictedBatch(NamedTuple):
    """A call of a network that it may learn from."""

    forward: OwnerCall
    labels: Any
    sampling: Sampling | None


class FlowRecorder:
    """Makes the calls that fit, predict, transform or filter, and notes their rows.

    Args:
        tick: Advances the clock of the trace, and returns it with the index of the statement.
    """

    def __init__(self, flow: DataFlow, tick: Callable[[], tuple[int, int]]) -> None:
        self._flow = flow
        self._tick = tick
        self._data_sets: list[tuple[Any, Any, Any]] = []
        self._batch: _PredictedBatch | None = None
        self._joined: JoinedRows | None = None
        self._epochs: dict[int, _Epoch] = {}
        self._partial_fits: dict[int, PartialFits] = {}

    def handler(self, function: Any) -> AnyFunction | None:
        """Return the method for a call that only the flow needs; None for any other."""
        if isinstance(function, type):
            is_data_set = function.__name__ in _DATA_SETS and package_of(function.__module__) in _BOOSTERS
            return self._on_data_set if is_data_set else None
        kind = type(function)
        if kind.__name__ not in ("function", "method"):
            return None
        name = getattr(function, "__name__", "")
        package = package_of(function.__module__ or "")
        owner = getattr(function, "__self__", None)
        if name == "train" and package in _BOOSTERS:
            return self._on_train
        if name in ("load_model", "load_weights") and package in KERAS:
            return self._on_checkpoint_load
        if name == "partial_fit" and owner is not None:
            return self._on_partial_fit
        if name in _FILTERS.get(package, ()) and is_table(owner):
            return self._on_filter
        if name not in ("fit", "fit_transform", "transform") or not _is_transformer(type(owner)):
            return None
        if name == "transform":
            return self.using
        # A pipeline has `predict` in its class even if it only transforms.
        if name == "fit" and hasattr(owner, "predict"):  # a model, which `Recorder.on_fit` passes on to us
            return None
        return self.fitting

    def _rows(self, call: OwnerCall) -> tuple[Any, Any]:
        """The features and the labels of a call, as they are before it."""
        named = (call.keywords[name] for name in _FEATURES if name in call.keywords)
        features = call.args[0] if call.args else next(named, None)
        return self._unpack(features, call.argument(1, "y"))

    def _unpack(self, features: Any, labels: Any) -> tuple[Any, Any]:
        for data_set, its_features, its_labels in self._data_sets:
            if data_set is features:
                return its_features, its_labels
        return self._take(features), self._take(labels)

    def _take(self, table: Any) -> Any:
        with suppress(Exception):  # the user's objects
            return self._flow.snapshots.take(table)
        return None

    def fitting(self, call: OwnerCall, run: Callable[[], Any] | None = None) -> Any:
        """Make a call of `fit` or `fit_transform`, or let `run` make it."""
        features, labels = self._rows(call)
        began = time.monotonic()
        result = (run or call.run)()
        estimator = call.receiver
        method = call.function.__name__
        if features is None and hasattr(estimator, "endog"):  # statsmodels
            data = getattr(estimator, "data", None)
            features = self._take(getattr(data, "orig_exog", getattr(estimator, "exog", None)))
            labels = self._take(getattr(data, "orig_endog", estimator.endog))
            estimator = getattr(result, "_results", result)
        output = self._take(result) if method == "fit_transform" else None
        clock, statement = self._tick()
        seconds = time.monotonic() - began
        fit = SeenFit(clock, call.site, estimator, method, features, labels, call.fit_options(), output, seconds)
        self._flow.add(fit, statement)
        self._partial_fits.pop(id(estimator), None)  # `fit` starts from scratch
        return result

    def _on_partial_fit(self, call: OwnerCall) -> Any:
        """Run a `partial_fit`, and add its batch to the estimator's training rows."""
        features, labels = self._rows(call)
        result = call.run()
        estimator = call.receiver
        clock, statement = self._tick()
        if id(estimator) not in self._partial_fits:
            self._partial_fits[id(estimator)] = PartialFits(self._flow.fit_before(estimator, clock))
        fit = SeenFit(clock, call.site, estimator, "partial_fit", features, labels, call.fit_options())
        self._partial_fits[id(estimator)].add(fit, statement)
        return result

    def _join_partial_fits(self, fits: PartialFits | None) -> None:
        """Record the batches as one fit. To join them after each call would copy all earlier ones each time."""
        if fits is not None and (statement := fits.statement) is not None:
            self._flow.add(fits.join(), statement)

    def _on_checkpoint_load(self, call: OwnerCall) -> Any:
        self._flow.checkpoint_loads.append(self._tick()[0])
        return call.run()

    def using(self, call: OwnerCall) -> Any:
        """Make a call that predicts or transforms."""
        features, _ = self._rows(call)
        try:
            result = call.run()
        except Exception:
            clock, _ = self._tick()
            self._flow.refusals.append(SeenUse(clock, call.site, call.receiver, call.function.__name__, features, None))
            raise
        self._note_use(call, call.receiver, call.function.__name__, features, self._take(result))
        return result

    def note_scoring(self, call: OwnerCall) -> None:
        """Note a model's `score` or `evaluate`, which is about to run."""
        features, labels = self._rows(call)
        self._note_use(call, call.receiver, call.function.__name__, features, None, labels)

    def note_out_of_fold(self, call: OwnerCall, estimator: Any, features: Any, result: Any) -> None:
        """Note the predictions of `cross_val_predict`."""
        self._note_use(call, estimator, OUT_OF_FOLD, self._take(features), self._take(result))

    def _note_use(
        self, call: OwnerCall, estimator: Any, method: str, features: Any, output: Any, labels: Any = None
    ) -> None:
        self._join_partial_fits(self._partial_fits.get(id(estimator)))
        clock, statement = self._tick()
        self._flow.add(SeenUse(clock, call.site, estimator, method, features, output, labels), statement)

    # -- the boosters' own interfaces

    def _on_data_set(self, call: OwnerCall) -> Any:
        features = self._take(call.argument(0, "data"))
        labels = self._take(call.argument(1, "label"))
        data_set = call.run()
        self._data_sets = [*self._data_sets[-MAX_DATA_SETS:], (data_set, features, labels)]
        return data_set

    def _on_train(self, call: OwnerCall) -> Any:
        """Run a boosting library's `train`, and record it as a fit on the rows of its data set."""
        booster = call.run()
        for data_set in [*call.args, *map(call.keywords.get, ("train_set", "dtrain", "pool"))]:
            if any(data_set is known for known, _, _ in self._data_sets):
                features, labels = self._unpack(data_set, None)
                clock, statement = self._tick()
                fit = SeenFit(clock, call.site, booster, "train", features, labels, call.fit_options())
                self._flow.add(fit, statement)
                break
        return booster

    # -- torch: rows are training rows if their output gets a loss, and `backward` follows

    def note_forward(self, call: OwnerCall, output: Any, sampling: Sampling | None) -> None:
        """Note a call of a network."""
        if output.requires_grad:
            self._batch = _PredictedBatch(call, None, sampling)
        if not (call.function.training and output.requires_grad):
            self._note_use(call, call.function, "forward", self._take(call.args[0]), self._take(output))

    def note_training_labels(self, labels: Any) -> None:
        """Note the labels that the last output with gradients is compared with."""
        if self._batch is not None and self._batch.labels is None:  # a second loss is more likely a penalty
            self._batch = self._batch._replace(labels=labels)

    def note_backward(self) -> None:
        """Note that a network learns from its last batch."""
        if self._batch is None:
            return
        forward, labels, _ = self._batch
        if id(forward.function) not in self._epochs:
            self._epochs[id(forward.function)] = _Epoch(self._batch, self._tick())
        epoch = self._epochs[id(forward.function)]
        if not epoch.is_complete:
            epoch.add(self._take(forward.args[0]), self._take(labels))
        self._batch = None

    def note_joined(self, rows: JoinedRows) -> None:
        """Note the batches of a pass as one call."""
        if self._joined is rows:  # a further metric of the same predictions
            return
        self._joined = rows
        call = rows.call
        output = rows.output if rows.order is None else rows.output[rows.order]
        clock, statement = self._tick()
        use = SeenUse(clock, call.site, call.model, call.method, rows.features, output)
        self._flow.add(use, statement, is_joined=True)

    def end_statement(self) -> None:
        """Let the batches of each module or estimator in a statement be one fit."""
        for fits in self._partial_fits.values():
            self._join_partial_fits(fits)
        for epoch in self._epochs.values():
            with suppress(ValueError, TypeError):  # batches of different shapes
                self._flow.add(epoch.as_fit(), epoch.statement)
        self._epochs.clear()

    # -- filters

    def _on_filter(self, call: OwnerCall) -> Any:
        """Run a call that filters rows, and record the table before and after it if it drops less than half."""
        before = keep(call.receiver)
        if call.function.__name__ == "query":  # it would look for `@name` in our frame
            frame = user_frames()[-1]
            scopes = {"local_dict": dict(frame.f_locals), "global_dict": frame.f_globals}
            call = call._replace(keywords=scopes | call.keywords)
        result = call.run()
        after = call.receiver if result is None else result
        drops_minority = length(before) / 2 < length(after) < length(before)
        if drops_minority and len(self._flow.filters) < MAX_FILTERS:
            self._flow.filters.append(SeenFilter(self._tick()[0], call.site, before, keep(after)))
        return result


class _Epoch:
    """The batches that a module is trained on, until they repeat."""

    def __init__(self, first: _PredictedBatch, moment: tuple[int, int]) -> None:
        self._site = first.forward.site
        self._module = first.forward.function
        self._sampling = first.sampling
        self._count = 0
        self._clock, self.statement = moment
        self._batches: list[tuple[Any, Any]] = []
        self._rows: set[int] = set()
        self._bytes = 0
        self.is_complete = False

    def add(self, features: Any, labels: Any) -> None:
        """Keep a batch, or mark the epoch as complete if the batch has no new rows or there is no more room."""
        rows = {hash(row.tobytes()) for row in features} if isinstance(features, np.ndarray) else set()
        is_full = self._bytes > MAX_COPIED_BYTES or len(self._batches) >= MAX_BATCHES
        # With few distinct rows, a batch may have nothing new. A loader tells where its epoch ends.
        is_first_epoch = self._sampling is not None and self._count < len(self._sampling.drawn)
        self.is_complete = is_full or not rows or (rows <= self._rows and not is_first_epoch)
        if not self.is_complete:
            self._count += len(features)
            self._batches.append((features, labels))
            self._rows |= rows
            self._bytes += size_of(features)

    def as_fit(self) -> SeenFit:
        inputs, targets = zip(*self._batches, strict=True)
        features = np.concatenate(inputs)
        labels = None if targets[0] is None else np.concatenate([np.atleast_1d(part) for part in targets])
        # Only in the order of the data set can they be recognised as a side of the split.
        order = self._sampling.original_order(len(features)) if self._sampling else None
        if order is not None and length(labels) == len(features):
            features, labels = features[order], take(labels, order)
        return SeenFit(self._clock, self._site, self._module, "backward", features, labels, {})
