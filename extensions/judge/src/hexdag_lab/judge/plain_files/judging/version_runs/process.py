"""What the process of a version does for a comparison: the first run describes itself, and the others measure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import PurePath
from statistics import fmean
from typing import NamedTuple

import numpy as np

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.evidence.finding import Finding, failed
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun, record_run
from hexdag_lab.judge.plain_files.facts.result import FixHint
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.fixes.fixed_file import write_fixes
from hexdag_lab.judge.plain_files.judging.first_process import run_checks
from hexdag_lab.judge.plain_files.judging.folds.baseline import Baseline
from hexdag_lab.judge.plain_files.judging.folds.hiding import LabelLayout
from hexdag_lab.judge.plain_files.judging.folds.hiding_points import HidingPoint, HidingPoints
from hexdag_lab.judge.plain_files.judging.folds.preparation import make_folds
from hexdag_lab.judge.plain_files.judging.folds.prepared_file import PredictedFolds
from hexdag_lab.judge.plain_files.rows.cv_strategy import Fold, keep_rare_rows
from hexdag_lab.judge.plain_files.rows.labels import THREAD_TOLERANCE, Array, RowNumbers, are_equal
from hexdag_lab.judge.plain_files.rows.scorers import Scorer
from hexdag_lab.judge.plain_files.running.confinement.child import Sender
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.execution.generators import PINNED
from hexdag_lab.judge.plain_files.running.first_run.choosing import ScoreCandidate, ScoreChoice
from hexdag_lab.judge.plain_files.running.first_run.first_record import FirstRun
from hexdag_lab.judge.plain_files.running.first_run.late_stops import find_stops
from hexdag_lab.judge.plain_files.running.first_run.plain_run import PlainRun, error_text
from hexdag_lab.judge.plain_files.running.first_run.planner import Planner
from hexdag_lab.judge.plain_files.running.replay.replay import prepare_process
from hexdag_lab.judge.plain_files.running.splitters.by_subscript import SubscriptSplitter

from .code_facts import statement_hash
from .disturbed_runs import DisturbedRuns, ScorePlaces, find_places
from .holdout_keys import first_use
from .label_probe import LabelProbe
from .lost_rows import BaseRows, compare_lost_rows
from .read_tables import TableFiles, find_table_files
from .rerun import Conditions, FalseLabels, RowDraws, VersionRun
from .row_finder import ProbedRows
from .scored_run import UNKNOWN, PredictedRows, ScoredRun, Stage
from .scoring import RunScore, other_metrics, scored_arrays
from .splits import SplitPlaces, find_split_places, fold_with

FITS = 5  #: of a model without a seed, as in a study
DEPENDS_ON_LABELS = failed(
    "label_leak",
    "The predictions change when the test rows get other labels",
    "let the model and its features use only the labels of the training rows",
)
_UNPROBED = {
    "unprobed": "the test labels were not found in its tables, so it could not run with false ones",
    "reads_again": "it opens the file with the labels a second time, without pandas, polars or NumPy",
    "unrepeatable": "it predicts otherwise each time, although its generators are pinned",
}


class FirstScore(NamedTuple):
    """What the first run gives a comparison.

    Attributes:
        scorers: The metrics of the scored model, by name.
        call: The text of the main one's call.
        draws: What has chosen its rows without a seed.
        split_rows: The hash and the position of each row that the file divides.
        is_settled: Whether, once its table is probed, neither further false labels nor other seeds can change it.
        reads_twice: Whether it reads a file in two ways, of which its study may hide the labels in only one.
        late_errors: Why statements below the score fail, by their `statement_hash`.
        use: What the history knows its test rows and its predictions by.
        places: Where a probe finds its rows and its score; None if no study could follow its split.
        table_files: Which of the files that it has read have its rows.
        split_places: Where it can get the split of a base.
    """

    scored: ScoredRun
    scorers: Mapping[str, Scorer] = {}
    call: str = ""
    draws: RowDraws = RowDraws()
    split_rows: PredictedRows = PredictedRows()
    is_settled: bool = False
    reads_twice: bool = False
    late_errors: Mapping[str, str] = {}
    use: HoldoutUses = HoldoutUses()
    places: ScorePlaces | None = None
    table_files: TableFiles = TableFiles()
    split_places: SplitPlaces = SplitPlaces()


def describe_first_run(checked: CheckedRun, modules: Sequence[str]) -> FirstScore:
    """Return what a comparison needs of the file's run. `modules` are the names of its modules."""
    if checked.main is None:
        return FirstScore(ScoredRun())
    try:
        score = RunScore(checked, checked.main, list(modules))
        scorers = {other.scorer.name: other.scorer for other in other_metrics(checked, checked.main.candidate)}
        if score.scorer is not None:
            scorers[checked.main.score.call.label] = score.scorer
        draws = RowDraws.of(checked.run, score.split_statement, only_unseeded=True)
        scored = score.describe(fits_folds=False)
        is_settled = not score.may_read_test_labels() and not score.has_unseeded_model
        sources = {read.key: read.source for read in checked.trace.results if read.source and not read.is_own}
        tables = [PurePath(sources[key]).name for key in {path[0] for path in score.read_tables} & sources.keys()]
        reads_twice = len(set(tables)) < len(tables)
        call = checked.main.score.call.text
        return FirstScore(
            scored=scored,
            scorers=scorers,
            call=call,
            draws=draws,
            split_rows=score.identities[0],
            is_settled=is_settled,
            reads_twice=reads_twice,
            late_errors=_late_errors(checked.run),
            use=first_use(scored, may_rows_move=bool(draws.pairs)),
            places=find_places(score),
            table_files=find_table_files(score),
            split_places=find_split_places(checked.trace, score.splitter),
        )
    except Exception as error:  # the user's values can be anything, and the report does not depend on this
        return FirstScore(ScoredRun(unprobed=f"its rows could not be read ({error_text(error)})"))


def _late_errors(run: PlainRun) -> dict[str, str]:
    failed = (index for index in find_stops(run).errors if index in run.failed)
    return {statement_hash(run.statements[index].node): run.refusal(index).message for index in failed}


def is_filtered_by_label(findings: Iterable[Finding]) -> bool:
    """Return whether a run's checks say that its labels decide which rows reach the split."""
    return any(finding.check == "filtered_by_label" and finding.is_problem for finding in findings)


class BaseSplit(NamedTuple):
    """What a version needs of a base on whose split it runs, besides the draws that give it these rows.

    Attributes:
        labels: Those of the base's test rows. Two metrics can be told apart only on the same labels.
        watched: The rows of which it must lose the same under false labels; none if that is not asked.
        is_given: Whether its readers divide the rows.
        folds: For each fold of the training rows, those that it scores, and those that it must not train on.
    """

    labels: Array
    watched: tuple[BaseRows, ...] = ()
    is_given: bool = False
    folds: Sequence[tuple[RowNumbers, RowNumbers]] = ()


class VersionJob(NamedTuple):
    """What a comparison wants of a version.

    Attributes:
        metric: The name of the metric to take, if the version has it for the model that it ships.
        call: The text of the call that the user has named with `score=`; else empty.
        draws: What its splits give, unless they have a seed.
        known: What an earlier run of it has shown; None if nothing.
        folds: The number of folds of the training rows.
        base_split: None if it runs on its own split.
    """

    metric: str
    call: str
    draws: RowDraws
    known: ScoredRun | None = None
    folds: int = 0
    base_split: BaseSplit | None = None


def measure_version(
    send: Sender, isolation: Isolation, recorded: RecordedRun, variant: Variant, job: VersionJob
) -> None:
    """Send the `ScoredRun` as bytes after each stage. Raises `Refused` if the version does not run."""
    for scored in _Version(isolation, recorded, variant, job).stages():
        send(scored.to_bytes())


def disturbed_runs(
    isolation: Isolation, recorded: RecordedRun, variant: Variant, job: VersionJob
) -> DisturbedRuns | None:
    """Run a version to find its rows, and return its further runs. Raises `Refused` if it does not run."""
    return _Version(isolation, recorded, variant, job).disturbed_runs()


class _Version:
    def __init__(self, isolation: Isolation, recorded: RecordedRun, variant: Variant, job: VersionJob) -> None:
        self._isolation = isolation
        self._job = job
        self._settings = variant.settings
        self._root = prepare_process((), recorded.request.directory)
        self._run = VersionRun(recorded, variant, self._root, Conditions(job.draws))
        self._run.run_in(isolation)
        self._request = recorded.request._replace(file=self._run.file)
        self._checked = self._choose_score(self._run)
        modules = self._run.imported_modules()
        self._recorded = record_run(self._request, self._checked, modules)
        main = self._checked.main
        self._score = None if main is None else RunScore(self._checked, main, list(modules))

    def _choose_score(self, run: VersionRun) -> CheckedRun:
        """Return the run with its main score chosen, preferring the call and the metric that the job names."""
        job = self._job
        modules = run.imported_modules()
        choice = ScoreChoice(run, modules)
        paths = [module.path for module in modules.values()]
        chosen: ScoreCandidate | None = None
        with suppress(Refused):  # it fits no study
            chosen = choice.choose(None, self._request.metric)
        if job.call:
            of_call = (candidate for candidate in choice.candidates[::-1] if candidate.seen.call.text == job.call)
            chosen = next(of_call, chosen)
        named = [score for score in run.trace.scores if score.call.text == job.call]
        named = named or [score for score in run.trace.scores if score.call.label == job.metric]
        checked = CheckedRun(run, choice, chosen, paths, named)
        if chosen is not None and chosen.scorer.name != job.metric:
            of_metric = (other for other in other_metrics(checked, chosen) if other.scorer.name == job.metric)
            chosen = next(of_metric, chosen)
            return CheckedRun(run, choice, chosen, paths)
        return checked

    def disturbed_runs(self) -> DisturbedRuns | None:
        """Return its runs for the probes; None if they cannot find its rows."""
        places = None if self._score is None else find_places(self._score)
        if places is None:
            return None
        return DisturbedRuns(self._isolation, self._recorded, self._root, self._settings, places)

    def stages(self) -> Iterator[ScoredRun]:
        """Yield what is known after each stage. One that an earlier run has done is skipped."""
        job = self._job
        scored = ScoredRun() if self._score is None else self._describe(self._score)
        inputs = (
            path for facts in self._run.facts for path, kind in facts.files.inputs if kind in ("file", "database")
        )
        scored = scored._replace(files=tuple(path for path in inputs if not path.endswith(".py")))
        known = job.known
        if known is None:
            scored = self._with_findings(scored)
        elif not known.has_same_predictions(scored):  # as in a model that cannot be pinned
            scored = scored._replace(
                failed=known.failed, code=known.code, is_filtered_by_label=known.is_filtered_by_label
            )
        else:
            scored = known if len(known.test.fits) else known._replace(test=scored.test)
        if self._score is None:
            self._run.require_score()
        yield scored
        if self._score is None:
            return
        if scored.stage < Stage.PROBED:
            scored = self._probe(self._score, scored)
            yield scored
        if scored.stage < Stage.REPEATED:
            scored = self._repeat(self._score, scored)._replace(stage=Stage.REPEATED)
            yield scored
        if job.folds:
            yield scored._replace(stage=Stage.FOLDED, folds=self._predict_folds(self._score))

    def _describe(self, score: RunScore) -> ScoredRun:
        base = self._job.base_split
        if base is None:
            return score.describe(fits_folds=True)
        scored = score.describe(fits_folds=True, sampled_labels=base.labels)
        if not base.watched:
            return scored
        keeps_rows = compare_lost_rows(score, base.watched, self._score_with, only_scored=base.is_given)
        return scored._replace(keeps_rows=keeps_rows)

    def _score_with(self, labels: FalseLabels) -> RunScore | None:
        """Run down to the score on whichever rows reach it. Return None if that fails."""
        assert self._score is not None
        conditions = Conditions(self._job.draws, labels=labels, end=self._score.main.score.moment.statement)
        run = VersionRun(self._recorded, Variant(purpose="score", settings=self._settings), self._root, conditions)
        with suppress(Exception):  # the user's code, on labels that it does not expect
            run.run_in(self._isolation)
            checked = self._choose_score(run)
            return None if checked.main is None else RunScore(checked, checked.main, [])
        return None

    def _with_findings(self, scored: ScoredRun) -> ScoredRun:
        outcome = run_checks(self._checked)
        failures = [finding for finding in outcome.findings if finding.state == "failed"]
        hints = [hint for hint in outcome.hints if hint.finding.spoils_score and hint.finding.honest_value is None]
        worth = self._measure_worth(hints)
        measured = (replace(finding, honest_value=worth.get(finding, finding.honest_value)) for finding in failures)
        return scored._replace(failed=tuple(measured), is_filtered_by_label=is_filtered_by_label(outcome.findings))

    def _measure_worth(self, hints: Sequence[FixHint]) -> dict[Finding, float]:
        """Return the score with the automatic fixes of some findings. An edit that removes them must come near it."""
        score = self._score
        fixed = write_fixes(self._run.file, self._recorded.module_texts, hints) if hints else None
        if score is None or fixed is None:
            return {}
        cells = {**self._run.file.texts, **{number: change.new for number, change in fixed.cells.items()}}
        modules = {path: change.new for path, change in fixed.modules.items()}
        draws = RowDraws.of(self._run, score.split_statement, only_unseeded=False)
        variant = Variant(cells, modules, purpose="fix", settings=self._settings)
        run = VersionRun(self._recorded, variant, self._root, Conditions(draws))
        try:
            run.run_in(self._isolation)
            value = fmean(run.trace.scores[self._run.trace.scores.index(call)].call.score for call in score.calls)
        except Exception:  # the fix does not work
            return {}
        finally:
            run.release()
        return dict.fromkeys(fixed.findings, value)

    def _predict(
        self, rows: ProbedRows | None, labels: FalseLabels, seed: int | None = None
    ) -> tuple[Array, Array] | None:
        """Run down to the score. Return what the metric gets for some of its rows, or all; None if that fails."""
        score = self._score
        assert score is not None
        split = score.split_statement
        draws = RowDraws.of(self._run, split, only_unseeded=False)
        conditions = Conditions(draws, split, seed, labels, score.main.score.moment.statement)
        run = VersionRun(self._recorded, Variant(purpose="score", settings=self._settings), self._root, conditions)
        try:
            run.run_in(self._isolation)
            calls = [run.trace.scores[self._run.trace.scores.index(call)] for call in score.calls]
            if calls[-1].sites != score.calls[-1].sites:
                return None
            # A search draws its own folds, and stratified ones would move with the false labels.
            validation = score.calls[-1].validation
            pairs = [] if rows is None or validation is None else [validation.pairs[rows.fold]]
            y_true, y_pred = scored_arrays(calls, score.main.position, pairs)
            if rows is None or calls[-1].validation is not None:
                return y_true, y_pred
            return (y_true[rows.places], y_pred[rows.places]) if len(y_true) == len(score.rows.scored) else None
        except Exception:  # the user's code, on labels that it does not expect
            return None
        finally:
            run.release()

    def _probe(self, score: RunScore, scored: ScoredRun) -> ScoredRun:
        """Test whether the predictions depend on the test labels, and return `scored` with the result."""
        scored = scored._replace(stage=Stage.PROBED)
        for rows in score.probed_rows():
            probe = LabelProbe(score, rows, self._reference(rows, scored.test), partial(self._predict, rows))
            result = probe.run(is_table_probed=scored.is_table_probed and not len(scored.test.folds))
            if result == "dependent":
                return scored._replace(failed=(*scored.failed, DEPENDS_ON_LABELS))
            if result == "unrepeatable" and probe.shuffled and not scored.is_ordered and not len(scored.test.folds):
                return self._fit_blindly(rows, probe.shuffled, scored)
            if result != "independent":
                return scored._replace(unprobed=_UNPROBED[result])
        return scored

    def _reference(self, rows: ProbedRows, test: PredictedRows) -> PredictedRows:
        """Return the predictions to compare with. A random model's fold is refitted alone, as the probe fits it.

        A fold that is fitted alone gets other random numbers than it does after the other folds.
        """
        assert self._score is not None
        if self._score.main.score.validation is None or not any(facts.draws for facts in self._score.model_facts):
            return test
        fits = test.fits.copy()
        if (alone := self._predict(rows, FalseLabels())) is not None:
            fits[0][rows.places] = alone[1]
        return test._replace(fits=fits)

    def _fit_blindly(self, rows: ProbedRows, shuffled: FalseLabels, scored: ScoredRun) -> ScoredRun:
        """For a model that never repeats itself, take its predictions with false labels, which cannot leak."""
        fits = [self._predict(rows, shuffled, PINNED + number) for number in range(FITS)]
        predictions = [fit[1] for fit in fits if fit is not None]
        if len(predictions) < FITS:
            return scored._replace(unprobed=_UNPROBED["unrepeatable"])
        return scored._replace(stage=Stage.REPEATED, test=scored.test._replace(fits=np.array(predictions)))

    def _repeat(self, score: RunScore, scored: ScoredRun) -> ScoredRun:
        """If the model has no seed, fit it again with other seeds, and add these predictions to `scored`."""
        is_unrepeatable = scored.unprobed == _UNPROBED["unrepeatable"]
        if not is_unrepeatable and not score.has_unseeded_model:
            return scored
        test = scored.test
        fits = [test.fits[0]]
        for number in range(1, FITS):
            again = self._predict(None, FalseLabels(), PINNED + number)
            if again is None or not are_equal(again[0], test.labels) or again[1].shape != fits[0].shape:
                text = "its model draws random numbers without a seed, and with others it fails or scores other rows"
                return scored._replace(unprobed=text)
            if number == 1 and are_equal(again[1], fits[0], THREAD_TOLERANCE):  # it draws, and uses nothing of it
                return scored
            fits.append(again[1])
        return scored._replace(test=test._replace(fits=np.array(fits)))

    def _predict_folds(self, score: RunScore) -> PredictedRows:
        """Return no rows if the version fits no study."""
        chosen = self._checked.chosen
        if chosen is None or chosen.splitter.is_cross_validation:
            return PredictedRows()
        with suppress(Exception):  # a refusal, or the user's objects
            return rows_of_folds(score.identities[0], self._run_folds(chosen))
        return PredictedRows()

    def _run_folds(self, chosen: ScoreCandidate) -> PredictedFolds:
        """Predict each fold on which the version runs. It has passed its probe, so its labels need no hiding."""
        planner = Planner(self._request, self._run, self._checked.choice, chosen)
        first = planner.record()
        program = planner.program()._replace(modules=self._run.modules, file=self._run.file)
        baseline = Baseline(first, program, self._isolation, self._root)
        if self._run.swaps and isinstance(chosen.splitter, SubscriptSplitter):
            baseline.splitter = replace(chosen.splitter, written=Fold(*(swap.own for swap in self._run.swaps)))
        layout = LabelLayout(chosen.splitter.given_rows(), [])
        # Unlike an experiment, it may open all that the first run has opened.
        start = (
            HidingPoints(first, self._run.copy).at_top()._replace(files={**self._recorded.git_files, **self._settings})
        )
        point = HidingPoint(start._replace(loads=self._recorded.loads), {}, layout)
        scored = []
        labels = []
        predictions = []
        for fold in self._make_folds(first):
            predicted = baseline.run(point, fold, baseline.true_label_sources).predicted
            if predicted is not None:
                scored.append(fold.scored)
                labels.append(predicted.labels)
                predictions.append(predicted.predictions)
        groups = chosen.splitter.cv_strategy.groups(np.concatenate(scored))
        return PredictedFolds(scored, predictions, np.concatenate(labels), groups)

    def _make_folds(self, first: FirstRun) -> list[Fold]:
        base = self._job.base_split
        if base is None:
            return make_folds(first, self._job.folds)
        splitter = first.splitter
        tables = first.arguments or splitter.tables
        folds = (fold_with(splitter, scored, hidden) for scored, hidden in base.folds)
        return [keep_rare_rows(fold, tables, splitter.labels, splitter.cv_strategy) for fold in folds]


def rows_of_folds(split_rows: PredictedRows, folds: PredictedFolds) -> PredictedRows:
    """Return the predictions of some folds, with what identifies their rows among the divided ones."""
    return split_rows.take(np.concatenate(folds.scored))._replace(
        labels=folds.labels,
        fits=np.concatenate(folds.predictions)[None],
        folds=np.repeat(np.arange(len(folds.scored)), list(map(len, folds.scored))),
        groups=UNKNOWN if folds.groups is None else folds.groups,
    )
