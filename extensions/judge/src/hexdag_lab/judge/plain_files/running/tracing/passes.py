"""Joins what a model predicts batch by batch, so that one batch is never taken for the test rows.

A *pass* is the calls of one model at one place in one run of a loop, such as the six of
`for xb, yb in test_loader: model(xb)`. A metric of one batch is held back, and at the end of the loop the same metric
of all batches takes its place.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np
import pandas as pd

from hexdag_lab.core.runs.sandbox import MB
from hexdag_lab.judge.plain_files.rows.labels import Array, RowNumbers, length, take
from hexdag_lab.judge.plain_files.rows.scorers import LibraryScorer

from .hooks import CallSite, RowSlice
from .loaders import Sampling
from .outputs import follows_from, is_output
from .snapshots import size_of
from .watching import MetricCall, NearValue

MAX_RECENT_PASSES = 6
MAX_PASS_BYTES = 64 * MB  #: of its inputs, and again of its outputs


class PlacedScore(NamedTuple):
    """A score with the calls that have led to it."""

    call: MetricCall
    sites: tuple[CallSite, ...]


class ForwardCall(NamedTuple):
    """One call of a model.

    Attributes:
        loop: Stands for the run of the innermost loop; None outside any.
        is_training: Whether a network is in training mode, and its output has gradients.
        cut: The slice that the user's code has taken last.
        is_of_item: Whether the item of that loop has a table of as many rows.
    """

    model: Any
    method: str
    site: CallSite
    rows: int
    features: Any
    loop: object = None
    is_training: bool = False
    cut: RowSlice | None = None
    is_of_item: bool = False

    @property
    def is_network(self) -> bool:
        """Whether it is that of a torch module."""
        return self.method == "forward"


class JoinedRows(NamedTuple):
    """What a model has got and returned in a pass.

    Attributes:
        features: In the order of the data set; None if they were too large to keep.
        output: In the order of the calls.
        order: What sorts the rows of a loader as its data set has them; None without a loader.
    """

    call: ForwardCall
    features: Any
    output: Any
    order: RowNumbers | None


class _Batches:
    """The inputs or the outputs of a pass, as long as they are small enough to keep."""

    def __init__(self) -> None:
        self._parts: list[Any] = []
        self._bytes = 0

    def add(self, part: Any) -> None:
        self._bytes += getattr(part, "nbytes", 0) or size_of(part)
        self._parts.append(part)
        if self._bytes > MAX_PASS_BYTES:
            self._parts.clear()

    def join(self, count: int, rows: int) -> Any:
        """Return the last `count` as one table; None unless that has `rows` rows."""
        parts = self._parts[-count:]
        if sum(map(length, parts)) != rows:
            return None
        if all(isinstance(part, pd.DataFrame | pd.Series) for part in parts):
            return pd.concat(parts)
        try:
            return np.concatenate([part.detach().cpu() if hasattr(part, "detach") else part for part in parts])
        except TypeError, ValueError:  # texts that are padded to different lengths, or sparse matrices
            return None


@dataclass(eq=False)
class Pass:
    """The calls of a model at one place in one run of a loop.

    Attributes:
        last: The latest of them.
        trainings: How often any model had been trained at that call.
        is_batched: Whether the calls are known to get the parts of one set of rows.
        is_trained: Whether the model was trained between them, so that they are of no one model.
        scores: Those of each batch, by their place and metric.
    """

    last: ForwardCall
    sampling: Sampling | None
    trainings: int
    is_batched: bool = False
    is_trained: bool = False
    calls: int = 0
    rows: int = 0
    inputs: _Batches = field(default_factory=_Batches)
    outputs: _Batches = field(default_factory=_Batches)
    scores: dict[object, list[PlacedScore]] = field(default_factory=dict)
    joined: JoinedRows | None = None

    def is_next_batch(self, call: ForwardCall, sampling: Sampling | None) -> bool:
        """Return whether a call gets the rows that follow those of the last one."""
        last = self.last
        if self.sampling is not None:
            return sampling in (None, self.sampling)  # a loader with workers draws its batches ahead
        if _is_next_slice(last, call):
            # Outside a `for` loop, a function may also get the bounds of the training rows and of the test rows.
            return call.loop is not None or self.is_batched or (call.is_network and call.rows == last.rows)
        if not (call.is_network and call.is_of_item and last.is_of_item):
            return False
        # Two tables of different lengths are more likely the training rows and the test rows.
        return call.rows <= last.rows if self.is_batched else 0 <= last.rows - call.rows <= 1

    def join(self, rows: int) -> JoinedRows | None:
        """Return all of its calls, or else the last one, if that makes as many rows."""
        if self.joined is not None and length(self.joined.output) == rows:
            return self.joined
        is_whole = rows == self.rows and not self.is_trained
        if not is_whole and (rows != self.last.rows or self.is_batched):
            return None
        count = self.calls if is_whole else 1
        features = self.inputs.join(count, rows)
        output = self.outputs.join(count, rows)
        if output is None:
            return None
        order = self.sampling.original_order(rows) if self.sampling else None
        if order is not None:
            features = None if features is None else take(features, order)
        self.joined = JoinedRows(self.last, features, output, order)
        return self.joined


class Passes:
    """The latest passes of a run.

    Attributes:
        sampling: That of the loader whose batch the user's code has at the moment.
    """

    def __init__(self) -> None:
        self.sampling: Sampling | None = None
        self._recent: deque[Pass] = deque(maxlen=MAX_RECENT_PASSES)
        self._trainings = 0

    @property
    def latest(self) -> Pass | None:
        """The pass of the last call of a model."""
        return self._recent[-1] if self._recent else None

    def note_training(self) -> None:
        """Note that some model learns."""
        self._trainings += 1
        self.sampling = None

    def add(self, call: ForwardCall) -> list[PlacedScore]:
        """Note a call of a model. Return the earlier scores that turn out to be of the first batch."""
        sampling = self.sampling if call.is_network else None
        if sampling is not None and not (sampling.is_batch(call.rows) or sampling.rows == call.rows):
            sampling = None
        current = self._continued_by(call, sampling)
        of_first_batch = []
        if current is None:
            current = Pass(call, sampling, self._trainings)
            current.is_batched = sampling is not None and sampling.is_batch(call.rows)
        elif not current.is_next_batch(call, sampling):
            current.scores.clear()
        elif not current.is_batched:
            current.is_batched = True
            of_first_batch = [score for scores in current.scores.values() for score in scores]
        if current.trainings != self._trainings:
            current.is_trained = True
            current.inputs, current.outputs = _Batches(), _Batches()
        current.last = call
        current.trainings = self._trainings
        current.calls += 1
        current.rows += call.rows
        current.joined = None
        if call.is_network or call.loop is not None:  # any other call is recorded as it is
            current.inputs.add(call.features)
        self._recent.append(current)
        return of_first_batch

    def _continued_by(self, call: ForwardCall, sampling: Sampling | None) -> Pass | None:
        """Take the pass to which a call belongs out of the recent ones."""
        for earlier in reversed(self._recent):
            last = earlier.last
            if last.model is not call.model or last.site != call.site or last.loop is not call.loop:
                continue
            is_other_model = earlier.trainings != self._trainings and not call.is_training
            is_other_set = (earlier.is_batched or earlier.sampling) and not earlier.is_next_batch(call, sampling)
            if is_other_model or is_other_set or (sampling is not None and sampling is not earlier.sampling):
                return None
            self._recent.remove(earlier)
            return earlier
        return None

    def note_output(self, output: Any) -> None:
        """Note what the last call has returned."""
        if (latest := self.latest) is not None and (latest.last.is_network or latest.last.loop is not None):
            latest.outputs.add(output)

    def hold_back(self, score: PlacedScore) -> bool:
        """Return whether a score is of one batch. One that may still turn out to be is noted too."""
        latest = self.latest
        if latest is None or latest.last.rows != len(score.call.arguments[0]):
            return False
        if not latest.is_trained:
            scores = latest.scores.setdefault((score.sites, score.call.identity), [])
            scores[latest.calls - 1 :] = [score]  # one for each call, also if a bootstrap scores it again and again
        return latest.is_batched

    def end_loop(self, loop: object) -> list[PlacedScore]:
        """Return the scores of all batches of a loop that has run to its end."""
        joined = []
        for ended in self._recent:
            if ended.last.loop is not loop:
                continue
            if ended.sampling is self.sampling:
                self.sampling = None
            if ended.is_batched and not ended.is_trained and ended.calls > 1:
                joined += [_join_scores(scores) for scores in ended.scores.values() if len(scores) == ended.calls]
            ended.scores.clear()
        return [score for score in joined if score is not None]

    def behind(self, call: MetricCall) -> JoinedRows | None:
        """Return the rows of the pass that has made the predictions of a score; None if it is of no network or loop."""
        rows = len(call.arguments[0])
        for recent in reversed(self._recent):
            is_joined = recent.calls > 1 and recent.rows == rows and (call.is_implied or recent.is_batched)
            joined = recent.join(rows) if recent.last.is_network or is_joined else None
            if joined is not None and any(_may_come_from(array, joined.output) for array in call.arguments):
                return joined
        return None

    def clear(self) -> None:
        """Free the user's tables and models."""
        self._recent.clear()


def _is_next_slice(last: ForwardCall, call: ForwardCall) -> bool:
    if last.cut is None or call.cut is None or last.cut.site != call.cut.site:
        return False
    return call.cut.start == last.cut.stop == last.cut.start + last.rows


def _may_come_from(values: Array, output: Any) -> bool:
    is_constant = bool((values == values[0]).all())  # a network that has learned nothing
    return is_constant or is_output(values, output) or follows_from(values, output)


def _join_scores(scores: list[PlacedScore]) -> PlacedScore | None:
    """Compute a metric on all batches together. None for weights, or the user's own function, which may be a sum.

    Weights belong to one batch.
    """
    call, sites = scores[-1]
    if call.own is not None or call.has_weights or "sample_weight" in call.keywords:
        return None
    try:
        first, second = (np.concatenate([score.call.arguments[side] for score in scores]) for side in (0, 1))
        value = LibraryScorer(call.metric, call.keywords).load()(first, second)
    except TypeError, ValueError:  # the batches have different shapes
        return None
    mean = NearValue(float(np.mean([score.call.score for score in scores])), "the mean of its batches")
    text = f"{call.text} of all batches"
    return PlacedScore(call._replace(arguments=(first, second), value=float(value), text=text, near_value=mean), sites)


def in_original_order(call: MetricCall, rows: JoinedRows | None) -> MetricCall:
    """Return a score of a shuffled loader with its rows in the order of the split, where they can be recognised."""
    if rows is None or rows.order is None or "sample_weight" in call.keywords:
        return call
    first, second = call.arguments
    return call._replace(arguments=(first[rows.order], second[rows.order]))
