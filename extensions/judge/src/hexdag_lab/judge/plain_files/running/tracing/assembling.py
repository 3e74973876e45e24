"""`ScoreAssembler`: makes whole scores of what the user's code computes row by row, or batch by batch."""

from __future__ import annotations

from contextlib import suppress
from typing import Any, Literal, NamedTuple

import numpy as np

from hexdag_lab.judge.plain_files.rows.labels import as_array, length

from . import hooks
from .counts import Count, CountedPart, Tallies
from .hooks import CallSite, CodeListener, RawSite
from .loaders import Sampling
from .networks import RowLosses
from .passes import ForwardCall, JoinedRows, Passes, PlacedScore, in_original_order
from .watching import MetricCall, units_at

MAX_RECENT_COUNTS = 8
LostScore = Literal["batch", "training", "count", "loss", "evaluate"]
"""What may be a score, but cannot be followed: one of a batch or of training batches, a count that is never divided by
its rows, a loss or a result of `evaluate` that is no known metric."""


class _SeenCount(NamedTuple):
    """`call` is None while it waits for the end of `loop`, and if it is no metric."""

    found: Count
    sites: tuple[CallSite, ...]
    call: MetricCall | None
    loop: object = None


class ScoreAssembler(CodeListener):
    """Passes a score on to `on_metric` once it is of all rows.

    Attributes:
        calls: The calls that are under way, the outermost first.
        rows_behind: During `on_metric`, what a network or a loop has predicted for it; else None.
    """

    def __init__(self) -> None:
        super().__init__()
        self.calls: list[CallSite] = []
        self.passes = Passes()
        self.rows_behind: JoinedRows | None = None
        self._tallies = Tallies(self.uncounted)
        self._seen_counts: list[_SeenCount] = []
        self._is_prediction_constant = False

    def release(self) -> None:
        """Free the user's tables and models."""
        self.passes.clear()
        self._tallies.recent.clear()
        self._seen_counts.clear()

    def on_metric(self, call: MetricCall) -> None:
        """Get a score."""

    def on_retraction(self, call: MetricCall) -> None:
        """Get an earlier score that has turned out to be of only the first rows."""

    def on_lost_score(self, kind: LostScore, site: RawSite) -> None:
        """Get a place that gives no score, although the user may think so."""

    # -- batches

    def _innermost_loop(self) -> object:
        return next(reversed(self.loop_items), None)

    def on_batch(self, sampling: Sampling) -> None:
        """Note that a loader has drawn a batch."""
        self.passes.sampling = sampling

    def note_model_call(self, call: ForwardCall) -> None:
        """Note that a model gets some rows."""
        self._tallies.has_model = True
        loop = self._innermost_loop()
        call = call._replace(loop=loop)
        item = None if loop is None else self.loop_items[loop][1]
        parts = list(hooks.parts_of(list(item.values()) if isinstance(item, dict) else item))
        # An item with a name, as in `("test", X_test, y_test)`, is a whole set of rows.
        if not isinstance(loop, hooks.ListedLoop) and not any(isinstance(part, str) for part in parts):
            call = call._replace(cut=self.last_slice, is_of_item=any(length(part) == call.rows for part in parts))
        self._is_prediction_constant = call.is_network  # its classes are not known here
        for score in self.passes.add(call):
            self.on_retraction(score.call)

    def note_output(self, output: Any) -> None:
        """Note what a model's `predict` has returned."""
        self.passes.note_output(output)
        is_vector = isinstance(output, np.ndarray) and output.ndim == 1 and len(output) > 0
        self._is_prediction_constant = is_vector and bool(np.all(output == output[0]))

    def note_step(self) -> None:
        """Note a step of a network's training."""
        self.passes.note_training()
        self._tallies.note_step()

    def is_in_batch(self, rows: int) -> bool:
        """Return whether as many rows are the present batch. The last one may have a single row."""
        latest = self.passes.latest
        return latest is not None and latest.is_batched and latest.last.rows == rows

    def note_metric(self, call: MetricCall) -> None:
        """Get a score, which may be that of one batch."""
        score = PlacedScore(call, tuple(self.calls))
        if not self.passes.hold_back(score):
            self._pass_on(score)
        elif self.calls and (latest := self.passes.latest) is not None:
            self.on_lost_score("training" if latest.last.is_training else "batch", self.calls[-1])

    def _pass_on(self, score: PlacedScore) -> None:
        """Report a score as a metric call at its own site, with its rows in their original order."""
        outer = self.calls
        self.calls = list(score.sites)
        self.rows_behind = self.passes.behind(score.call)
        try:
            self.on_metric(in_original_order(score.call, self.rows_behind))
        finally:
            self.calls = outer
            self.rows_behind = None

    def on_loop_end(self, loop: object) -> None:
        """Pass on the scores of all batches of a loop, and its running counts."""
        for score in self.passes.end_loop(loop):
            self._pass_on(score)
        for seen in [seen for seen in self._seen_counts if seen.loop is loop]:
            if seen.found.span.stop == len(seen.found.tally.parts):  # not if only each hundredth turn prints it
                self._finish_count(seen.found, seen.sites)

    # -- counts

    def note_summed_loss(self, site: RawSite, losses: RowLosses) -> None:
        """Add the losses of some rows to the tally of their place."""
        part = CountedPart(losses.labels, losses.predictions, losses.terms)
        self._tallies.add(site, losses.metric, part, self._innermost_loop(), losses.keywords)

    def on_terms(self, site: RawSite, metric: str, left: Any, right: Any, terms: Any) -> None:
        """Add a comparison or a difference to the tally of its place."""
        is_new = site not in self._tallies.recent
        self._tallies.add(site, metric, CountedPart(left, right, terms), self._innermost_loop())
        if is_new and (latest := self.passes.latest) is not None and _may_be_predicted(left, right, latest.last.rows):
            self.on_lost_score("training" if latest.last.is_training else "count", site)

    def on_quotient(self, site: RawSite, total: Any, rows: Any) -> None:
        """Report a score if a count is divided by its number of rows."""
        if not self._tallies.recent or (count := self._tallies.find(site, total, rows)) is None:
            return
        sites = (*self.calls, CallSite(*site))
        if any(
            (seen.found.tally, seen.found.span) == (count.tally, count.span) for seen in self._seen_counts if seen.call
        ):
            return
        loop = self._innermost_loop()
        is_running = any(seen.sites == sites and count.continues(seen.found) for seen in self._seen_counts)
        if is_running and loop is not None:  # to join all rows in each turn would take quadratic time
            self._remember(_SeenCount(count, sites, None, loop))
        else:
            self._finish_count(count, sites)

    def on_mean(self, site: RawSite, values: Any) -> None:
        """Report a score if these are the terms of a count."""
        rows = length(values)
        if rows and self._tallies.has_span_of(rows) and (total := _sum_of(values)) is not None:
            self.on_quotient(site, total, rows)

    def _finish_count(self, count: Count, sites: tuple[CallSite, ...]) -> None:
        """Remember a count that the code has made by hand, and report it as a metric if it is one of predictions."""
        call = count.as_call()
        if call is not None and not self._is_of_predictions(call):
            call = None
        if call is not None:
            site = sites[-1]
            units = call.units if count.is_percent else units_at(call.metric, site.file, site.end, of_quotient=True)
            text = site.text if count.is_percent else units.wrap(site.text)
            call = call._replace(text=text, units=units)
        self._remember(_SeenCount(count, sites, call))
        if call is None:
            return
        outer = self.calls
        self.calls = list(sites)
        try:
            self.note_metric(call)
        finally:
            self.calls = outer

    def _is_of_predictions(self, call: MetricCall) -> bool:
        """Whether a count compares predictions with labels, unlike a class's share or a variance around one mean."""
        if self.is_in_batch(len(call.arguments[0])):
            return True
        varying = sum(bool((side != side[0]).any()) for side in call.arguments)
        return varying == 2 or (varying == 1 and self._is_prediction_constant)

    def _remember(self, new: _SeenCount) -> None:
        """Keep a new count, and retract the earlier ones that it continues."""
        kept = []
        for seen in self._seen_counts:
            is_continued = new.found.continues(seen.found)
            if is_continued and seen.call is not None:
                self.on_retraction(seen.call)
            if not is_continued and seen.found[:2] != new.found[:2]:
                kept.append(seen)
        self._seen_counts = [*kept[-MAX_RECENT_COUNTS:], new]


def _sum_of(values: Any) -> float | None:
    with suppress(TypeError, ValueError):  # they are no numbers
        array = as_array(values)
        if array.ndim == 1 and array.dtype.kind in "biuf":
            return float(array.sum(dtype=float))
    return None


def _may_be_predicted(left: Any, right: Any, rows: int) -> bool:
    return length(left) == length(right) and length(left) in (0, rows)
