"""Completes the plan and makes a study's inputs, in a process that has neither the owner's files nor the network."""

from __future__ import annotations

import ast
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from types import ModuleType
from typing import Any

import numpy as np

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import bound_by, read_by
from hexdag_lab.core.evidence.finding import doubt, failed
from hexdag_lab.core.runs.sandbox import MB
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import CodeContext, ModelInput
from hexdag_lab.judge.plain_files.facts.merging import merge
from hexdag_lab.judge.plain_files.probes.row_order import other_order
from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold, keep_rare_rows
from hexdag_lab.judge.plain_files.rows.labels import THREAD_TOLERANCE, Array, RowNumbers, are_equal, codes_of
from hexdag_lab.judge.plain_files.rows.tables import is_table
from hexdag_lab.judge.plain_files.running.confinement.child import CellProgress, Sender
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.execution.namespace import describe, reached
from hexdag_lab.judge.plain_files.running.first_run.first_record import FirstRun
from hexdag_lab.judge.plain_files.running.first_run.planner import PlanDraft
from hexdag_lab.judge.plain_files.running.replay.inputs import (
    FitsInput,
    LabelsInput,
    LeaksInput,
    ProgramInput,
    TableView,
)
from hexdag_lab.judge.plain_files.running.replay.partial_runs import Inspection
from hexdag_lab.judge.plain_files.running.replay.program import VERSION, DealtFit, Start
from hexdag_lab.judge.plain_files.running.replay.replay import installed_modules, prepare_process
from hexdag_lab.judge.plain_files.running.tracing.own_modules import module_finder

from .baseline import Baseline, BaselineRun
from .changeable import ChangeableCode, span_of
from .columns import ColumnRoles
from .hiding import LabelLayout
from .hiding_points import HidingPoint, HidingPoints
from .own_leaks import USES_TEST_MEAN, OtherLevelRun
from .point_search import PointSearch
from .prepared_file import PredictedFolds, PreparedFile

FOLDS = 4
SLOW_SECONDS = 15.0  #: of one fit, from which an experiment uses one fold
MIN_TRAIN_ROWS = 100  #: of which one fold says something
MIN_SAVED_SECONDS = 0.1  #: above the split, from which a second copy of the data pays
MAX_BYTES_PER_SAVED_SECOND = 20 * MB  #: of that copy, which is stored, and sent to each machine
_NOT_OF_LABELS = ("your_number", "saved_model", "metric_arguments")  #: they rule out a verdict, but are no leak


def prepare(send: Sender, isolation: Isolation, draft: PlanDraft) -> None:
    """In a process of its own: send the `PreparedFile`, first without its inputs, and the `PredictedFolds` between."""
    program = draft.program
    root = prepare_process(program.packages, program.directory)
    module_finder().provide(program.modules, root + str(Path(program.path).parent))
    first: FirstRun = draft.first_run.view()
    send(CellProgress(0, 1, "hiding the test labels"))
    preparation = Preparation(draft.plan, Baseline(first, program, isolation, root), HidingPoints(first, draft.copy))
    send(PreparedFile(preparation.plan, preparation.code.texts, preparation.code.files, {}))
    send(preparation.complete(lambda done, total, now: send(CellProgress(done, total, now)), send))


class Preparation:
    """Prepares a study. Raises `Refused` if the file does not fit."""

    def __init__(self, draft: FilePlan, baseline: Baseline, points: HidingPoints) -> None:
        self._baseline = baseline
        self._points = points
        self._first = baseline.first
        self._splitter = baseline.splitter
        self._holdout = baseline.splitter.holdout
        self._point_search = PointSearch(baseline, points)
        self._chosen = self._point_search.choose()
        baseline.release_last_run()
        if not codes_of(self._chosen.truth).any():
            text = "the last of its folds, which would decide, has only one class"
            raise Refused(text, rule="no-score", fix="use stratified folds, or fewer")
        self._columns = ColumnRoles(baseline, self._chosen)
        self._point = self._hide_lagged_columns(self._hide_columns(self._chosen.point))
        self.code = ChangeableCode(self._first, baseline.program, self._point)
        self._folds = self._make_folds()
        self._too_short = self._splitter.cv_strategy.too_short(self._holdout, self._splitter.labels)
        self.plan = self._make_plan(draft)

    def _hide_columns(self, point: HidingPoint) -> HidingPoint:
        return point._replace(layout=point.layout.with_columns(point.tables, self._columns.hidden))

    def _hide_lagged_columns(self, point: HidingPoint) -> HidingPoint:
        """Also hide each telling column that the file uses only as a lag, such as revenue beside the sales."""
        for name in self._columns.telling if point.lags else ():
            wider = point._replace(layout=point.layout.with_columns(point.tables, [name]))
            if (verified := self._point_search.with_lags(wider)) is not None:
                point = verified[0]
        return point

    def _make_folds(self) -> list[Fold]:
        is_slow = self._chosen.run.seconds[1] > SLOW_SECONDS and len(self._holdout.train) >= MIN_TRAIN_ROWS
        return make_folds(self._first, self._first.request.folds or (1 if is_slow else FOLDS))

    def _make_plan(self, draft: FilePlan) -> FilePlan:
        """Complete the draft with the changeable code, the folds, the columns and the findings."""
        first, code = self._first, self.code
        file = first.request.file
        table = masked_code(self._point.table.moment.site.text) if self._point.table else ""
        model_regions = (
            code.region_of(file.number(statement)) for statement in first.statements[first.model : first.end]
        )
        score_region = code.region_of(file.number(first.statements[first.score.statement]))
        findings = [*merge(draft.found, self._chosen.findings), *self._columns.findings()]
        if self._too_short:
            findings.append(doubt("test_period", self._too_short))
        kept_calls = filter(None, [table, *map(masked_code, code.lags), *draft.context.kept_calls])
        context = CodeContext(
            above=file.above(min(code.texts, default=1)).text(),
            below=code.below(),
            fixed=code.fixed(),
            kept_calls=tuple(dict.fromkeys(kept_calls)),
        )
        model = replace(
            draft.model,
            cells=tuple(dict.fromkeys(filter(None, model_regions))),
            input=self._model_input(draft.model.input),
            place=code.place_of(first.model_site),
            split_place=code.place_of(self._splitter.moment.site),
            later_attributes=tuple(dict.fromkeys(self._later_attributes())),
        )
        return replace(
            replace(draft, found=()).with_findings(*findings),  # a leak comes first
            cell=draft.cell if is_notebook(file.name) else score_region or draft.cell,
            may_change=span_of(file.name, code.texts),
            files=tuple(code.files),
            folds=len(self._folds),
            seconds=self._estimate_seconds(),
            validation=self._splitter.describe(len(self._folds)),
            table=table,
            columns=self._columns.table_columns(),
            context=context,
            model=model,
        )

    def _later_attributes(self) -> Iterator[str]:
        """Yield the model's attributes that the code below the score reads. Agents do not see that code.

        An agent's model may lack these attributes.
        """
        first = self._first
        names = {name for statement in first.statements[first.model : first.end] for name in bound_by(statement.node)}
        for statement in first.request.file.statements()[first.end :]:
            for node in ast.walk(statement.node):
                match node:
                    case ast.Attribute(value=ast.Name(id=name)) if name in names:
                        yield f"{name}.{node.attr}"
                    case ast.Attribute(attr=attribute) if attribute.endswith("_") and not attribute.startswith("_"):
                        yield attribute  # fitted, as in pipeline[-1].coef_

    def _estimate_seconds(self) -> float:
        """Estimate the time for all folds from the one fit on all training rows, by each fold's share of them."""
        above, below = self._chosen.run.seconds
        return sum(above + below * len(fold.train) / len(self._holdout.train) for fold in self._folds)

    def _model_input(self, of_pipeline: ModelInput) -> ModelInput:
        """Describe the input after the pipeline's steps, which may fill gaps, encode, or make it sparse."""
        inner = self._columns.model_input
        if inner is None:
            return of_pipeline
        return replace(
            of_pipeline,
            has_gaps=inner.has_gaps,
            is_sparse=inner.is_sparse,
            has_categories=inner.has_categories,
            suits_lightgbm=inner.suits_lightgbm,
        )

    # -- the inputs

    def complete(
        self, report: Callable[[int, int, str], None], on_folds: Callable[[PredictedFolds], None]
    ) -> PreparedFile:
        """Return all that the study needs."""
        baseline, chosen = self._baseline, self._chosen
        label_sources = self._point_search.label_sources
        points = [self._point, *self._shortcut()]
        folds, fold_labels, seconds = self._run_folds(points, report)
        scored = [fit.deal.scored for fit in folds.fits]
        on_folds(PredictedFolds(scored, folds.predictions, fold_labels.labels, fold_labels.groups))
        test = baseline.fit(self._holdout, label_sources, *points)._replace(labels=chosen.predicted.labels)
        predictions = [chosen.predicted.predictions]
        reshuffled = [self._reshuffle(), *self._beginnings()]
        true_rows = self._true_rows()
        baseline.release_last_run()
        starts = [point.start_with(test.patches[point.start.statement]) for point in points]
        gets = tuple(self._describe_variables(starts[-1], folds.fits[0]))
        packages = (*baseline.program.packages, *installed_modules(chosen.run.packages))
        program = baseline.program._replace(
            blocks=self.code.texts,
            frozen=self.code.frozen,
            lags=self.code.lags,
            packages=tuple(dict.fromkeys(packages)),
        )
        groups = self._splitter.cv_strategy.groups(self._holdout.scored)
        inputs = {
            "program": ProgramInput(VERSION, program, starts, self._first.scorers[0], self._table_view()),
            "folds": folds,
            "test_rows": FitsInput([test], predictions),
            "reshuffled_rows": FitsInput(
                reshuffled, list(map(self._baseline_predictions, reshuffled)), order=self._order()
            ),
            "true_rows": true_rows,
            "fold_labels": fold_labels,
            "fold_baseline": folds.predictions,
            "true_labels": LabelsInput(chosen.truth, groups, self.plan.is_ordered),
            "metrics": self._first.scorers,
            "leaks": self._leaks(reshuffled),
        }
        count = len(folds.fits)
        plan = replace(self.plan, folds=count, validation=self._splitter.describe(count))
        plan = replace(plan, seconds=seconds, context=replace(plan.context, gets=gets))
        plan = replace(plan, first_run=replace(plan.first_run, packages=program.packages))
        return PreparedFile(plan, self.code.texts, self.code.files, inputs)

    def _shortcut(self) -> Iterator[HidingPoint]:
        """Yield the point at the split, if it saves the experiments time that change nothing above it."""
        snapshot = self._first.snapshot
        if self._point.table is None or snapshot is None:
            return
        if not self._takes_above_split(MIN_SAVED_SECONDS + snapshot.names.size / MAX_BYTES_PER_SAVED_SECOND):
            return
        for point in self._point_search.at_variables()[:1]:
            point = self._hide_columns(point)
            point = point._replace(start=point.start._replace(skips=self._point.start.skips))
            run = self._baseline.run(point, self._holdout, self._point_search.label_sources)
            if self._point_search.is_faithful(run) and not run.causes and not self._point_search.exposure(point, run):
                yield point

    def _takes_above_split(self, seconds: float) -> bool:
        """Whether the code above the split takes at least `seconds`, timed again without the cost of imports."""
        if self._chosen.run.seconds[0] < seconds:
            return False
        run = BaselineRun(self._baseline, self._chosen.run.start, self._chosen.run.fit)
        run.at_split = lambda variables: run.end()
        run.run()
        run.release()
        return run.seconds[0] >= seconds

    def _run_folds(
        self, points: list[HidingPoint], report: Callable[[int, int, str], None]
    ) -> tuple[FitsInput, LabelsInput, float]:
        """Run the user's code on each fold. One on which it fails is left out."""
        baseline = self._baseline
        fits = []
        predictions = []
        truths = []
        unhidden = None
        seconds = 0.0
        for number, fold in enumerate(self._folds):
            report(number, len(self._folds), f"fold {number + 1}")
            label_sources = baseline.hide(fold, self._point_search.label_sources)
            run = baseline.run(points[0], fold, label_sources)
            truth = self._labels_at_metric(run, fold, label_sources)
            if truth is None:
                continue
            predicted = baseline.accept(run)
            fits.append(baseline.fit(fold, label_sources, *points)._replace(labels=predicted.labels))
            predictions.append(predicted.predictions)
            truths.append(truth)
            unhidden = unhidden or baseline.fit(fold, self._point_search.label_sources, points[0])._replace(
                labels=truth
            )
            seconds += sum(run.seconds[len(points) - 1 :])
        if not fits:
            raise baseline.refusal(run, "a fold of the training rows")
        groups = self._splitter.cv_strategy.groups(np.concatenate([fit.deal.scored for fit in fits]))
        labels = LabelsInput(np.concatenate(truths), groups, self.plan.is_ordered)
        return FitsInput(fits, predictions, unhidden=unhidden), labels, seconds

    def _labels_at_metric(self, run: BaselineRun, fold: Fold, label_sources: RowNumbers) -> Array | None:
        """Return the true labels of a fold in the encoding of the metric; None if the run has failed."""
        if run.predicted is None or run.predicted.predictions.shape[1:] != self._chosen.predicted.predictions.shape[1:]:
            return None
        truth = self._recode(run.predicted.labels, label_sources[fold.scored], fold.scored)
        if truth is None:
            predicted = self._baseline.run(self._point, fold, self._baseline.true_label_sources).predicted
            return None if predicted is None else predicted.labels
        return truth

    def _recode(self, shown: Array, label_sources: RowNumbers, wanted: RowNumbers) -> Array | None:
        """Given what the metric got for the labels of some rows, return what it gets for others; None if unknown."""
        labels = self._splitter.labels
        if np.array_equal(shown, labels[label_sources]):
            return np.asarray(labels[wanted], shown.dtype if shown.dtype.kind in "biuf" else None)
        codes = codes_of(labels)
        position = np.full(codes.max() + 1, -1)
        position[codes[label_sources]] = np.arange(len(label_sources))
        return shown[position[codes[wanted]]] if (position[codes[wanted]] >= 0).all() else None

    def _reshuffle(self) -> DealtFit:
        """Return a fit on the holdout with other hidden labels."""
        baseline = self._baseline
        scored = self._holdout.scored
        entropy = np.random.Generator(np.random.PCG64())
        label_sources = self._point_search.label_sources.copy()
        if not self._chosen.run.fit.deal.cuts and not self.plan.is_ordered:
            # Other groups, files and folds have labels of another level, which a shuffle would give away.
            by_label = scored[codes_of(self._splitter.labels[scored]).argsort()]
            mostly_high = (np.sqrt(np.linspace(0, 1, len(scored))) * (len(scored) - 1)).astype(int)
            label_sources[scored] = entropy.permutation(by_label[mostly_high])
            run = baseline.run(self._point, self._holdout, label_sources)
            if run.predicted is not None and self._point_search.is_faithful(run):
                return run.fit._replace(labels=run.predicted.labels)
            if run.predicted is not None:
                self._look_for_test_mean()
        label_sources[scored] = entropy.permutation(self._point_search.label_sources[scored])
        labels = self._recode(
            self._chosen.predicted.labels, self._point_search.label_sources[scored], label_sources[scored]
        )
        assert labels is not None
        return baseline.fit(self._holdout, label_sources, self._point)._replace(labels=labels)

    def _look_for_test_mean(self) -> None:
        """Add a leak if the predictions depend on the test labels' mean. That of all rows is a common weight."""
        run = OtherLevelRun(self._baseline, self._chosen.run.start, self._chosen.run.fit)
        run.run()
        if run.predicted is None or self._point_search.is_faithful(run):
            return
        leak = failed("label_leak", USES_TEST_MEAN, "use only the labels of the training rows")
        self.plan = replace(self.plan, found=()).with_findings(*merge(self.plan.found, [leak]))

    def _beginnings(self) -> Iterator[DealtFit]:
        """Yield fits in which the later test rows are missing and disturbed, as far as the code stands that."""
        baseline, holdout = self._baseline, self._holdout
        has_lags = bool(self._point.lags)
        for part in self._splitter.cv_strategy.beginnings(holdout, self._splitter.labels, has_lags=has_lags):
            future = np.setdiff1d(holdout.scored, part.scored)
            for fold, disturbed in ((part, future), (holdout, future), (part, None)):
                run = baseline.run(self._point, fold, self._point_search.label_sources, disturbed)
                if run.predicted is None:
                    continue
                fit = run.fit._replace(labels=run.predicted.labels)
                expected = self._chosen.predicted.predictions[np.isin(holdout.scored, part.scored)]
                if are_equal(run.predicted.predictions[np.isin(fold.scored, part.scored)], expected, THREAD_TOLERANCE):
                    yield fit
                    break
            else:
                text = "Your forecasts for the first test rows depend on the later ones"
                fix = "scale and fill the test rows with values of the training rows"
                self.plan = self.plan.with_findings(failed("future_rows", text, fix))
                return

    def _order(self) -> RowNumbers | None:
        """Return another order of the scored rows, which keeps that within each group."""
        if self.plan.is_ordered or self._point.table is None:
            return None
        scored = self._holdout.scored
        return other_order(len(scored), self._splitter.cv_strategy.groups(scored))

    def _baseline_predictions(self, fit: DealtFit) -> Array:
        return self._chosen.predicted.predictions[np.isin(self._holdout.scored, fit.deal.scored)]

    def _true_rows(self) -> FitsInput:
        """Return the input of the run that skips nothing, and has the true labels."""
        baseline = self._baseline
        point = self._point
        start = None
        if point.table is None and not point.is_complete:
            start = next(self._points.at_variables(len(self._first.statements))).start
        elif not point.is_complete:
            whole = HidingPoint(self._points.at_top()._replace(skips=point.start.skips), {}, LabelLayout({}, []))
            run = baseline.run(whole, self._holdout, baseline.true_label_sources)
            if self._point_search.is_faithful(run):
                baseline.accept(run)
                start = whole.start
        fit = baseline.fit(self._holdout, baseline.true_label_sources, *([] if start else [point]))
        fit = fit._replace(labels=self._chosen.truth)
        return FitsInput([fit], [self._chosen.predicted.predictions], start, self._first.later_files)

    def _table_view(self) -> TableView:
        """Return what an experiment needs to inspect the table: its training rows, groups and column roles."""
        table = self._point.table
        return TableView(
            table.key if table else None,
            self._holdout.train,
            self._columns.unused,
            self._columns.hidden,
            self._chosen.predicted.fit_number,
            self._splitter.cv_strategy.groups(self._holdout.train),
            self.plan.is_ordered,
        )

    def _leaks(self, reshuffled: list[DealtFit]) -> LeaksInput:
        """Collect what the checks of a proposal need to test it for leaks."""
        first = self._first
        makers: set[str] = set()
        if self._point.table is None or self._point.table.is_own:  # these could make the true labels again
            hidden_from = (self._point.table.moment if self._point.table else self._splitter.moment).clock
            functions = first.functions_between(0, hidden_from) - first.functions_between(hidden_from, sys.maxsize)
            makers = {f"{name.rpartition('.')[2]}(" for _, name in functions if "." not in name}
        scored = self._holdout.scored
        compared = []
        for fit in reshuffled:
            rows = fit.deal.scored if fit.future is None else np.setdiff1d(fit.deal.scored, fit.future)
            compared.append((np.isin(scored, rows), np.isin(fit.deal.scored, rows)))
        leaks = (finding for finding in self.plan.findings if finding.effect == "leak")
        own_leaks = (finding for finding in leaks if finding.check not in _NOT_OF_LABELS)
        # With `train_test_split`, the checks of a proposal give the labels another mean themselves.
        is_only_shuffled = are_equal(np.sort(reshuffled[0].labels, axis=0), np.sort(self._chosen.truth, axis=0))
        return LeaksInput(
            own_leak=next(map(str, own_leaks), ""),
            too_short=self._too_short,
            sources=[*first.sources, *sorted(makers)],
            unchanged="".join([*self.code.texts.values(), *self.code.files.values()]),
            loaded=sorted(self._chosen.run.loaded),
            hidden=self._columns.hidden,
            compared=compared,
            scorer=first.scorers[0],
            labels=self._chosen.truth,
            predictions=self._chosen.predicted.predictions,
            duplicates=first.duplicates,
            lacks_other_level=is_only_shuffled and not reshuffled[0].deal.cuts and not self.plan.is_ordered,
        )

    def _describe_variables(self, start: Start, fit: DealtFit) -> Iterator[tuple[str, str]]:
        """Yield what the model's code gets on the first fold."""
        first, program = self._first, self._baseline.program
        inspection = Inspection(program, program.edit({}, {}), start, fit, self._baseline.root)
        names = inspection.variables()
        wanted = reached(read_by(statement.node for statement in first.statements[first.model : first.end]), names)
        wanted |= bound_by(first.statements[first.split].node) & names.keys()
        if first.is_nested:
            wanted |= {name for name, value in names.items() if is_table(value)}
        for name in sorted(wanted):
            if name[:2] != "__" and not _is_code(names[name]):
                yield name, describe(names[name])
        inspection.release()


def make_folds(first: FirstRun, count: int) -> list[Fold]:
    """Return up to `count` folds of the training rows. Raises `Refused` if there is none."""
    splitter = first.splitter
    folds = splitter.folds(count)
    if not folds:
        text = f"the training rows of {first.request.file.name} are too few, or all of one group, for folds"
        raise Refused(text, rule="folds", fix="train on more rows, periods or groups")
    if splitter.is_cross_validation:
        return folds
    tables = first.arguments or splitter.tables
    return [keep_rare_rows(fold, tables, splitter.labels, splitter.cv_strategy) for fold in folds]


def _is_code(value: Any) -> bool:
    return isinstance(value, ModuleType | type) or type(value).__name__.endswith(("function", "function_or_method"))
