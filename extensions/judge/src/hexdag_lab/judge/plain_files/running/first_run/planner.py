"""Drafts the plan of a file's study from its first run."""

from __future__ import annotations

import ast
import os
import re
from collections.abc import Iterator
from math import isfinite
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.own_code import THIS
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import leading_to
from hexdag_lab.core.dag.code.syntax import body_of, lines_of
from hexdag_lab.core.evidence.finding import Finding, remark
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.core.studies.plan_parts import CellNames, CodeContext, FirstRunFacts, ModelFacts
from hexdag_lab.judge.plain_files.rows.labels import are_equal, repeated_rows
from hexdag_lab.judge.plain_files.rows.scorers import Scorer
from hexdag_lab.judge.plain_files.running.confinement.private_copy import PrivateCopy
from hexdag_lab.judge.plain_files.running.execution.namespace import PickledValue
from hexdag_lab.judge.plain_files.running.replay.program import FileProgram, ScoreMatch, SideStatement, statement_keys
from hexdag_lab.judge.plain_files.running.replay.replay import installed_modules
from hexdag_lab.judge.plain_files.running.splitters import Splitter
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad
from hexdag_lab.judge.plain_files.running.tracing.own_modules import module_finder
from hexdag_lab.judge.plain_files.running.tracing.trace import Resampling, RunMoment, Trace
from hexdag_lab.judge.plain_files.running.tracing.watching import watcher
from hexdag_lab.judge.plain_files.source.cell_names import first_lines
from hexdag_lab.judge.plain_files.source.cells import PlainFile
from hexdag_lab.judge.plain_files.source.request import FileRequest
from hexdag_lab.worker.files.watch import FileRead

from .choosing import ScoreCandidate, ScoreChoice
from .first_record import FirstRun
from .model_code import model_statements
from .plain_run import PlainRun
from .same_score import REPRODUCED, OtherNumber, other_number
from .settings_files import settings_in
from .shipped_model import ShippedModel, label_name
from .unfit import check_stacking

MIN_TRAIN_ROWS, MIN_TEST_ROWS = 8, 2
_FOLDER_CALLS = ("copytree", "makedirs", "mkdir", "move", "rename", "replace", "rmdir", "rmtree")
MIN_DUPLICATE_SHARE = 0.005  #: of the test rows; honest tables have a few equal rows


class PlanDraft(NamedTuple):
    """The plan as far as the first run tells it. The user's own objects are only in the pickle of the `FirstRun`.

    Attributes:
        reads: The data files and modules that have led to the score.
    """

    plan: FilePlan
    copy: PrivateCopy
    program: FileProgram
    reads: list[FileRead]
    first_run: PickledValue


class Planner:
    """Drafts the study of a file that has just run. Raises `Refused` or `FailedCell` if the file does not fit."""

    def __init__(self, request: FileRequest, run: PlainRun, choice: ScoreChoice, score: ScoreCandidate) -> None:
        self._request = request
        self._run = run
        self._file = run.file
        self._home = run.copy.twin(str(Path(request.path).parent))
        self._modules = module_finder().imported(self._home)
        self._choice = choice
        self._score = score
        self._splitter = self._score.splitter
        self._split = self._splitter.moment
        self._scoring = self._score.seen.moment.statement
        self._model = model_statements(run, self._splitter, self._scoring)
        self._snapshot = run.snapshots.get(self._split.statement)
        self._directory = self._snapshot.directory if self._snapshot else request.directory
        self._check()
        self._shipped = ShippedModel(run, self._choice, self._score)
        scored_model = score.seen.model
        self._seen_model = scored_model.state.model if scored_model else None
        self._description = scored_model.describe() if scored_model else None
        self._duplicates = find_duplicates(run.trace, self._splitter)

    def _check(self) -> None:
        """Raise if the file fails above its score, or its split does not fit a study or has too few rows."""
        run = self._run
        if failures := run.failures(self._model.stop):
            raise run.failed_cell(failures[0])
        check_stacking(run, self._splitter)
        train, test = map(len, self._splitter.holdout[:2])
        if train < MIN_TRAIN_ROWS or test < MIN_TEST_ROWS:
            text = f"{run.where(self._split.statement)} has only {train} training and {test} test rows"
            raise Refused(text, rule="no-score", fix="use more rows; a verdict needs a few hundred")

    def draft(self) -> PlanDraft:
        """Return the plan, with all that the process which prepares the study needs of this one."""
        other = other_number(self._score)
        number = REPRODUCED if other is None else other.finding(self._score.scorer.name)
        plan = self._plan(other).with_findings(number, *self._shipped.findings())
        plan = plan.with_findings(*self._check_data_sets())
        return PlanDraft(plan, self._run.copy, self.program(), self._reads(), PickledValue.of(self.record()))

    # -- the plan

    def _plan(self, other: OtherNumber | None) -> FilePlan:
        """Return the draft of the plan, still without folds and changeable code."""
        run, score = self._run, self._score
        chosen = self._choice.describe(score)
        # A long list shows only its end, where the other metrics of the model belong.
        candidates = sorted(self._choice.candidates, key=score.has_same_predictions)
        others = (self._choice.describe(other) for other in candidates if other is not score)
        is_script = not is_notebook(self._file.name)
        calls = (self._split.site.text, *(site.text for site in score.seen.sites))
        return FilePlan(
            file=self._file.name,
            path=self._request.path,
            directory=self._directory,
            metric=chosen.metric,
            value=chosen.value,
            cell=run.statements[self._scoring].cell,
            call=masked_code(chosen.call),
            best=score.scorer.best,
            may_change=(0, 0),
            train_rows=len(self._splitter.holdout.train),
            test_rows=len(self._splitter.holdout.scored),
            folds=0,
            others=tuple(others),
            line=chosen.cell if is_script else 0,
            is_ordered=self._splitter.cv_strategy.is_ordered,
            is_cross_validated=self._splitter.is_cross_validation,
            model_name=self._shipped.name,
            label=label_name(self._splitter, run.tables),
            is_saved=self._shipped.is_saved,
            study_value=other.ours if other and isfinite(other.ours) else None,
            context=CodeContext(kept_calls=tuple(dict.fromkeys(map(masked_code, calls)))),
            model=self._model_facts(),
            first_run=FirstRunFacts(run.copy.kind, run.copy.is_guarded, memory=run.peak_memory),
            cell_names=CellNames(self._file.prompts, first_lines(self._file)),
        )

    def _model_facts(self) -> ModelFacts:
        """Return the scored model's class, input and constraints, and the files to which it is saved."""
        model = self._seen_model
        if model is None:
            return ModelFacts()
        estimator = self._run.trace.models.innermost(model).estimator
        saved_as = (saved.file_name for saved in self._shipped.saved_models() if saved.is_scored and saved.file_name)
        return ModelFacts(
            class_name=type(estimator).__name__,
            input=model.fitted_on,
            saved_as=tuple(dict.fromkeys(saved_as)),
            constraints=self._description.constraints if self._description else (),
        )

    def _check_data_sets(self) -> Iterator[Finding]:
        results = self._run.trace.results
        above = {result.key.function for result in results if result.moment.clock <= self._split.clock}
        if data_sets := sorted(watcher().data_sets & above):
            text = f"The data comes from {listed(data_sets)}; changed code that calls it too is unchecked"
            yield remark("hidden_labels", text)

    # -- for the later runs

    def program(self) -> FileProgram:
        """Return the user's code as later runs get it."""
        run = self._run
        everything = self._file.statements()
        broken = {run.statements[index].cell for index in run.failures()}
        never_run = [statement for statement in everything if statement.cell in broken] + everything[
            len(run.statements) :
        ]
        # The last check of a proposal runs the cells below without the hooks, so a server would start there.
        never_run += [run.statements[index] for index, wait in run.waits.items() if wait != "asks for input"]
        needed = {ast.dump(statement.node) for statement in run.statements[: self._model.stop]}
        earlier_splits = reversed(run.trace.divisions_before(self._split, "call"))
        return FileProgram(
            file=self._without_secrets(),
            path=self._request.path,
            directory=self._directory,
            copy_root=run.copy.root,
            args=self._request.args,
            modules=self._modules,
            score=self._match(),
            model_cell=self._anchor(self._model.start),
            later=len(everything) - self._model.stop,
            generators=self._split.generators,
            cuts={division.rows: division.pairs[0] for division in earlier_splits if division.pairs},
            side_statements=dict(self._side_statements()),
            excused=frozenset(ast.dump(run.statements[index].node) for index in self._may_fail()),
            omitted=frozenset({ast.dump(statement.node) for statement in never_run} - needed),
            packages=(*installed_modules(self._import_names()), f"{THIS}.judge.plain_files.study.graph"),
            folders=tuple(
                sorted({path for facts in run.facts[: self._split.statement] for path in facts.files.folders})
            ),
            saved_models=self._shipped.saved_models(),
            is_score_direct=self._score.seen.model is not None and self._score.seen.model.is_direct,
            model=self._description,
            package=self._request.package_of(run.file),
        )

    def _may_fail(self) -> Iterator[int]:
        """Yield the statements that may fail in a fit: excused ones, and folder operations that work only once.

        The fits of a process share their folders, so only the first can move one.
        """
        run = self._run
        yield from run.failures(excused=True)
        for index, statement in enumerate(run.statements[: self._model.stop]):
            match statement.node:
                case ast.Expr(ast.Call(ast.Attribute(attr=name) | ast.Name(name))) if name in _FOLDER_CALLS:
                    if run.facts[index].files.written:
                        yield index

    def _without_secrets(self) -> PlainFile:
        """Return the file with secrets masked, except from the split to the score, which has to run as it is."""
        running = self._run.statements[min(self._split.statement, self._model.start) : self._model.stop]
        if is_notebook(self._file.name):
            kept = {statement.cell for statement in running}
            texts = {key: text if key in kept else masked_code(text) for key, text in self._file.texts.items()}
            return self._file._replace(texts=texts)
        text = re.sub(r"\r\n?", "\n", self._file.texts[1])
        lines = lines_of(masked_code(text, keep_lines=True))
        kept_lines = slice(running[0].first - 1, running[-1].last)
        lines[kept_lines] = lines_of(text)[kept_lines]
        return self._file._replace(texts={1: "".join(lines)})

    def _anchor(self, index: int) -> int:
        """The cell or line of a statement, or the first line of the block that may change around it."""
        number = self._file.number(self._run.statements[index])
        asked = self._request.cells
        if asked is not None and not is_notebook(self._file.name) and asked[0] <= number <= asked[1]:
            return asked[0]
        return number

    def _match(self) -> ScoreMatch:
        """Return how a replay recognises the chosen metric call: by its metric, cell, route and occurrence."""
        run, score = self._run, self._score
        # The file's cross-validation gets only one fold, but its backtest runs to its end.
        is_backtest = self._splitter.deal(self._splitter.holdout).backtest is not None
        first = score.seen if is_backtest else score.calls[0]
        cell = self._anchor(self._scoring if is_notebook(self._file.name) else self._model.start)
        same = [
            other
            for other in run.trace.scores
            if other.moment.statement < self._model.stop
            and self._file.number(run.statements[other.moment.statement]) >= cell
            and other.call.identity == first.call.identity
            and are_equal(other.call.arguments[score.position], first.call.arguments[score.position])
        ]
        is_below_split = self._model.start > self._splitter.last_statement
        route = None if is_below_split and same[-1] is first else first.route
        occurrence = [other for other in same if other.route == first.route].index(first) + 1
        return ScoreMatch(*first.call.identity, score.position, cell, route, occurrence)

    def _side_statements(self) -> Iterator[tuple[tuple[str, int], SideStatement]]:
        """Yield the statements that a replay may skip, such as plots, each with its key."""
        run = self._run
        match = self._match()
        counted = {score.moment.statement for score in run.trace.scores if score.route == match.route}
        needed = {self._scoring, self._split.statement, *(result.written_by for result in run.trace.results)}
        # A read is replayed only as often as the file makes it, so a skipped one would be left for changed code.
        needed |= {result.moment.statement for result in run.trace.results if not result.is_own}
        needed |= {index for index in counted if self._file.number(run.statements[index]) >= match.cell}
        for index, key in enumerate(statement_keys(run.statements[: self._model.stop])):
            facts = run.facts[index]
            # The model's own lines all run, so that an experiment fails if it breaks one.
            is_plot = facts.shows and not ast.unparse(run.statements[index].node).startswith("print(")
            if facts.side is not None and index not in needed and (index < self._model.start or is_plot):
                yield key, facts.side

    def record(self) -> FirstRun:
        """Return what the process that makes the folds needs of the run."""
        run, score = self._run, self._score
        model = self._seen_model
        code = getattr(score.seen.call.own.function, "__code__", None) if score.seen.call.own else None
        later_files = {}
        for facts in reversed(run.facts[self._model.stop :]):
            later_files.update(facts.files.contents)
        for facts in run.facts:
            facts.files.contents = {}
        results = [result for result in run.trace.results if result.moment.statement < self._model.stop]
        settings = settings_in(self._reads(), results, run.copy, len(self._splitter.holdout.scored))
        paths = {self._module_file(module.path): module.path for module in self._modules.values()}
        return FirstRun(
            request=self._request,
            statements=run.statements,
            facts=run.facts,
            model=self._model.start,
            end=self._model.stop,
            splitter=self._splitter,
            arguments=split_tables(run.trace, self._splitter),
            duplicates=self._duplicates,
            snapshot=self._snapshot,
            results=results,
            functions=run.trace.functions,
            clocks=run.trace.clocks,
            written_modules={path for file, path in paths.items() if run.writer_of(file) is not None},
            module_paths=paths,
            score=score.seen.moment,
            scored=None if self._splitter.is_cross_validation else (score.labels, score.predictions),
            scorers=self._scorers(),
            own_metric=(code.co_filename, code.co_qualname.replace(".<locals>", "")) if code else None,
            model_site=run.trace.models.innermost(model).site if model else None,
            resampling=self._resampling(),
            settings=settings,
            later_files=later_files,
            sources=self._sources(settings),
            loads=tuple(self._loads_without_data()),
        )

    def _loads_without_data(self) -> Iterator[SlowLoad]:
        """Yield the slow loads that a study may store, without their results, since changed code could read those."""
        for index, load in self._run.recorded_loads(self._modules).items():
            # A study compares the files that an experiment opens with those that the unchanged code opens.
            data_files = [path for path, _ in self._run.facts[index].files.inputs if not path.endswith(".py")]
            if load.read is not None and len(data_files) <= 1:
                yield load._replace(results=(), functions=frozenset(), printed="")

    def _module_file(self, path: str) -> str:
        return os.path.normpath(Path(self._home, path))

    def _scorers(self) -> list[Scorer]:
        scorers = {self._score.scorer.name: self._score.scorer}
        for other in filter(self._score.has_same_predictions, self._choice.candidates):
            scorers.setdefault(other.scorer.name, other.scorer)
        return list(scorers.values())

    def _resampling(self) -> RunMoment | None:
        drawn = resampling_above(self._run, self._split, len(self._splitter.labels), has_copies=bool(self._duplicates))
        return None if drawn is None else drawn.moment

    def _sources(self, settings: dict[str, bytes]) -> list[str]:
        above = self._run.facts[: max(self._model.start, self._split.statement + 1)]
        sizes = {path: size for facts in above for path, size in facts.files.sizes.items() if path not in settings}
        large = (Path(path) for path, size in sizes.items() if size >= 2 * len(self._splitter.holdout.scored))
        return [*sorted(watcher().data_sets), *sorted({path.name for path in large if path.suffix != ".py"})]

    def _reads(self) -> list[FileRead]:
        reads = [read for facts in self._run.facts[: self._model.stop] for read in facts.files.inputs]
        reads += [
            (self._run.copy.original(self._module_file(module.path)), "file") for module in self._modules.values()
        ]
        return list(dict.fromkeys(reads))

    def _import_names(self) -> Iterator[str]:
        """The names that may be modules among those that the code imports down to the score."""
        yield from ("sklearn.metrics", "sklearn.model_selection")
        trees: list[ast.AST] = [statement.node for statement in self._run.statements[: self._model.stop]]
        for module in self._modules.values():
            trees += body_of(module.text)
        for node in (node for tree in trees for node in ast.walk(tree)):
            if isinstance(node, ast.Import):
                yield from (alias.name for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and node.module:
                yield node.module
                yield from (f"{node.module}.{alias.name}" for alias in node.names)


def split_tables(trace: Trace, splitter: Splitter) -> list[Any]:
    """Return the tables that the split has got."""
    split = splitter.moment
    of_division = (division.arrays for division in trace.divisions if division.moment is split)
    of_selection = ([selection.table] for selection in trace.selections if selection.moment is split)
    return next(of_division, None) or next(of_selection, [])


def resampling_above(run: PlainRun, split: RunMoment, rows: int, *, has_copies: bool) -> Resampling | None:
    """Return the call that has drawn the rows which a split gets, or else has made copies among them."""
    feeding = leading_to([statement.node for statement in run.statements], split.statement)
    above = [drawn for drawn in run.trace.resamplings if drawn.moment.clock < split.clock]
    above = [drawn for drawn in reversed(above) if drawn.moment.statement in feeding]
    source_of_copies = above[0] if above and has_copies else None
    return next((drawn for drawn in above if drawn.rows == rows), source_of_copies)


def find_duplicates(trace: Trace, splitter: Splitter) -> list[int]:
    """Return the positions of the test rows that repeat a training row, unless they are as few as in honest tables."""
    tables = split_tables(trace, splitter) or splitter.tables
    if splitter.cv_strategy.qualifier or not tables:
        return []
    duplicates = repeated_rows([*tables, splitter.labels], splitter.holdout.train, splitter.holdout.scored)
    return duplicates if len(duplicates) > MIN_DUPLICATE_SHARE * len(splitter.holdout.scored) else []
