"""`CheckedRun`: what a check gets to see of a file that has just run."""

from __future__ import annotations

from bisect import bisect
from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.dag.cells import Place
from hexdag_lab.core.dag.code.slicing import leading_to
from hexdag_lab.judge.plain_files.rows.labels import Array, are_equal, as_array, length, take
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreCandidate, ScoreChoice
from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun
from hexdag_lab.judge.plain_files.running.tracing.data_flow import OUT_OF_FOLD, SeenFit, SeenUse
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.outputs import MAX_COMPARED_ROWS, follows_from, is_output
from hexdag_lab.judge.plain_files.running.tracing.trace import SeenScore, Trace

MAX_RIVAL_USES = 12


class SeenEvaluation(NamedTuple):
    """A score, with what has led to it.

    Attributes:
        position: Which argument of the metric has the labels.
        use: The call that has made its predictions; None if that was not seen, as in a cross-validation.
        fit: The fit of that model; None likewise, and for `cross_val_predict`.
        candidate: The same score with its split, if a study could follow that; else None.
    """

    score: SeenScore
    position: int
    use: SeenUse | None
    fit: SeenFit | None
    candidate: ScoreCandidate | None

    @property
    def labels(self) -> Array:
        """What the metric got as labels."""
        return self.score.call.arguments[self.position]

    @property
    def predictions(self) -> Array:
        """What the metric got as predictions."""
        return self.score.call.arguments[1 - self.position]


class CheckedRun:
    """A file that has run. It need not fit a study.

    Attributes:
        chosen: The score that a study would improve; None if there is none.
        modules: The paths of the user's modules, from the file's folder.
        named: The scores that the user's `score=` names, if none of them fits a study.
        has_read_saved_output: Whether a check has compared the score with what the saved notebook shows.
    """

    def __init__(
        self,
        run: PlainRun,
        choice: ScoreChoice,
        chosen: ScoreCandidate | None,
        modules: list[str],
        named: Sequence[SeenScore] = (),
    ) -> None:
        self.run = run
        self.trace: Trace = run.trace
        self.choice = choice
        self.chosen = chosen
        self.modules = modules
        self.named = named
        self.has_read_saved_output = False
        self.trace.flow.forget_changed()

    def locate(self, site: CallSite) -> Place:
        """Return where a call stands."""
        return self.run.file.locate_code(site.file, site.line, self.modules)

    def statement_at(self, clock: int) -> int:
        """Return the index of the statement that was running at a clock of the trace."""
        return bisect(self.trace.clocks, clock) - 1

    @cached_property
    def evaluations(self) -> list[SeenEvaluation]:
        """All scores of the run, in their order."""
        return [self._evaluation(score) for score in self.trace.scores]

    @cached_property
    def main(self) -> SeenEvaluation | None:
        """The score that the report is about: the chosen one, or else the first metric of the last model.

        A score of training rows is the last resort. None if the file scores nothing."""
        if self.chosen is not None:
            return self._evaluation(self.chosen.seen)
        if not self.evaluations:
            return None
        evaluations = [other for other in self.evaluations if other.score in self.named] or self.evaluations
        best = min(map(_rank, evaluations))
        rivals = [evaluation for evaluation in evaluations if _rank(evaluation) == best]
        last = rivals[-1]
        if last.fit is None:
            return last
        return next(rival for rival in rivals if _has_same_model_and_rows(rival, last))

    def is_main(self, evaluation: SeenEvaluation) -> bool:
        """Return whether a score is the main one, or one of its folds."""
        main = self.main
        if main is None:
            return False
        return evaluation.score in ([main.score] if main.candidate is None else main.candidate.calls)

    def _evaluation(self, score: SeenScore) -> SeenEvaluation:
        candidate = next((other for other in self.choice.candidates if score in other.calls), None)
        use = self._use_behind(score)
        fit = None
        if use is not None and use.method != OUT_OF_FOLD:
            fit = self.trace.flow.fit_before(use.estimator, use.clock) or self._fit_of_original(use)
        position = _labels_position(score, use) if candidate is None else candidate.position
        return SeenEvaluation(score, position, use, fit, candidate)

    def _fit_of_original(self, use: SeenUse) -> SeenFit | None:
        """Return the fit of the model of which this one is a saved and loaded copy, known by its predictions."""
        flow = self.trace.flow
        if any(fit.estimator is use.estimator for fit in flow.fits):
            return None
        latest = {id(fit.estimator): fit for fit in flow.fits if type(fit.estimator) is type(use.estimator)}
        fits = [fit for fit in latest.values() if fit.clock < use.clock]
        for fit in fits[::-1][:MAX_RIVAL_USES]:
            with suppress(Exception):  # the user's model
                rows = take(use.features, np.arange(min(length(use.features), MAX_COMPARED_ROWS)))
                if are_equal(as_array(fit.estimator.predict(rows)), as_array(use.estimator.predict(rows))):
                    return fit
        return None

    def _use_behind(self, score: SeenScore) -> SeenUse | None:
        """Return the latest prediction whose output the metric gets, or else the model's last with as many rows."""
        if score.validation is not None:
            return None
        arguments = score.call.arguments
        earlier = (use for use in reversed(self.trace.flow.uses) if use.clock < score.moment.clock)
        uses: list[SeenUse] = [
            use for use in earlier if use.method != "transform" and _count_rows(use) == len(arguments[0])
        ]
        for use in uses:
            if use.labels is not None and use.site in score.sites:
                return use
        model = None if score.model is None else score.model.state.model.estimator
        uses = [use for use in uses[:MAX_RIVAL_USES] if use.output is not None]
        uses.sort(key=lambda use: use.estimator is not model)
        for is_source in (is_output, follows_from):
            for use in uses:
                if any(is_source(argument, use.output) for argument in arguments):
                    return use
        return next((use for use in uses if use.estimator is model), None)


def leads_to(checked: CheckedRun, earlier: int, later: int) -> bool:
    """Return whether the results of the statement at one clock reach the statement at another."""
    source, target = map(checked.statement_at, (earlier, later))
    return earlier < later and source in leading_to([statement.node for statement in checked.run.statements], target)


def _has_same_model_and_rows(one: SeenEvaluation, other: SeenEvaluation) -> bool:
    """Whether two scores have the same fit and labels. A network after an earlier epoch counts as another model."""
    is_earlier_epoch = one.fit is not None and one.fit.method == "backward" and one.use is not other.use
    return one.fit is other.fit and not is_earlier_epoch and are_equal(one.labels, other.labels)


def _rank(evaluation: SeenEvaluation) -> tuple[bool, ...]:
    """The reasons against taking a score for the main one, the strongest first. The lowest rank wins."""
    fit = evaluation.fit
    is_of_training = fit is not None and length(fit.labels) == len(evaluation.labels)
    has_no_model = evaluation.use is None and evaluation.score.validation is None
    score = evaluation.score
    call = score.call
    is_loss = call.source == "loss"
    return is_of_training, bool(score.framework), has_no_model, call.is_implied, is_loss, bool(score.route.numbers)


def _count_rows(use: SeenUse) -> int:
    return length(use.features if use.output is None else use.output)


def _labels_position(score: SeenScore, use: SeenUse | None) -> int:
    """Return which argument has the labels: the first, unless only that one is made of the model's output."""
    if use is None:
        return 0
    if use.output is None:  # a custom `evaluate` gets the features first
        return int(score.call.own is not None and score.sites[-1] == use.site)
    for is_source in (is_output, follows_from):
        first, second = (is_source(argument, use.output) for argument in score.call.arguments)
        if first or second:
            return int(not second)
    return 0
