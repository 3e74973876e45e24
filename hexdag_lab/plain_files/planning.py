"""Runs a file for the first time, and makes the plan of its study."""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Iterator
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np

from ..core.base.wording import listed
from ..core.dag.cells import is_notebook
from ..core.dag.code.secrets import masked_code
from ..core.dag.code.syntax import ImportStatement, lines_of
from ..core.votes.caveat import caveats_of
from ..core.votes.file_plan import FilePlan
from ..worker.files.watch import FileRead
from .cell_names import first_lines
from .child import CellProgress, Sender
from .choosing import candidates_in, chosen_cells, chosen_score, found_score, plain_keyword
from .fitting import CellProgram, installed_modules, keywords_text
from .labels import RowNumbers, TrueLabels, are_equal, codes_of, repeated_rows
from .other_splits import mixed_split_warning
from .plain_run import PlainRun, own_modules
from .preparation import FirstRun, LaterCells, ScoredSplit
from .private_copy import PrivateCopy
from .request import FileRequest
from .running import Names, NestedImprove
from .source import bound_by
from .watching import TEST, TRAIN, direction_of_metric, is_data_set

FOLDS = 4
SLOW_SECONDS = 15.0  #: of the changeable cells, from which an experiment uses one fold
MIN_TRAIN_ROWS = 100  #: of which one fold says something


def run_first(send: Sender, copy: PrivateCopy, request: FileRequest) -> None:
    """In a process of its own: run a file, and send the `FirstRun`."""
    path = copy.twin(request.path)
    names: Names = {} if is_notebook(path) else {"__file__": path}
    sys.argv[:] = [path]
    sys.path.insert(0, str(Path(path).parent))
    run = PlainRun(request.file, names, copy)
    run.run(lambda done, total, now: send(CellProgress(done, total, now)))
    send(Planner(request, run).first_run())


class Planner:
    """Plans the study of a file that has just run. Raises `Refused` if the file does not fit."""

    def __init__(self, request: FileRequest, run: PlainRun) -> None:
        self._request = request
        self._run = run
        self._file = run.file
        self._candidates = candidates_in(run)
        self._score = chosen_score(run, self._candidates, request.cell, request.metric)
        self._range = chosen_cells(run, self._score, request.cells)
        self._split = run.splits[self._score.folded.split]

    def first_run(self) -> FirstRun:
        """Return the plan, with all that the process which prepares the folds needs of this one."""
        run, cells = self._run, self._range
        replayed = run.facts[self._split.statement : cells.start]
        return FirstRun(
            plan=self.plan,
            copy=run.copy,
            statements=run.statements,
            cells=cells,
            program=self._program(),
            split=self._scored_split(),
            call=self._score.seen.call,
            true_labels=self._true_labels(),
            metrics=self._metrics(),
            sources=self._sources(),
            reads=self._reads(),
            writing=frozenset(index for index, facts in enumerate(run.facts) if facts.files.written),
            made_above=self._find_generated_inputs(),
            replayed_files={path: data for facts in reversed(replayed) for path, data in facts.files.contents.items()},
            later=self._later_cells(),
        )

    # -- the plan

    @cached_property
    def plan(self) -> FilePlan:
        """The plan, as far as the first run tells it."""
        run, cells, call = self._run, self._range, self._score.seen.call
        first, last = min(cells.texts), max(cells.texts)
        scoring = run.statements[self._score.seen.statement]
        train_rows = len(self._split.call.rows[TRAIN])
        is_slow = self._seconds() > SLOW_SECONDS and train_rows >= MIN_TRAIN_ROWS
        score_cell, line = scoring.cell, 0
        if not is_notebook(self._file.name):
            line = scoring.first
            last = run.statements[cells.changeable_end - 1].last
            score_cell = first if self._score.seen.statement < cells.changeable_end else score_cell
        return FilePlan(
            file=self._file.name,
            path=self._request.path,
            directory=self._split.directory,
            metric=call.label,
            value=call.score,
            cell=score_cell,
            call=masked_code(call.text),
            best=direction_of_metric(call.metric),
            may_change=(first, last),
            train_rows=train_rows,
            test_rows=len(call.arguments[0]),
            folds=self._request.folds or (1 if is_slow else FOLDS),
            others=tuple(found_score(run, other) for other in self._candidates if other is not self._score),
            caveats=caveats_of("note", self._notes())
            + caveats_of("doubt", (*self._duplicates(), *mixed_split_warning(run))),
            above=self._file.above(first).text(),
            below=self._code_below(last),
            fixed=cells.fixed,
            line=line,
            prompts=self._request.prompts,
            first_lines=first_lines(self._file),
            copy=run.copy.kind,
            is_guarded=run.copy.is_guarded,
        )

    def _seconds(self) -> float:
        """How long the changeable cells have run, without their imports."""
        run, indexes = self._run, range(self._range.start, self._range.end)
        return sum(run.facts[i].seconds for i in indexes if not isinstance(run.statements[i].node, ImportStatement))

    def _code_below(self, last: int) -> str:
        """The code that leads to the score and stands below the changeable cells, such as a script's helpers."""
        below = [
            statement for statement in self._run.statements[: self._range.end] if self._file.number(statement) > last
        ]
        lines = {number: lines_of(masked_code(text)) for number, text in self._file.texts.items()}
        texts: list[str] = []
        for statement in below:
            of_cell = lines[statement.cell if is_notebook(self._file.name) else 1]
            texts += (line.rstrip() for line in of_cell[statement.first - 1 : statement.last])
        return "\n".join(texts)

    def _notes(self) -> Iterator[str]:
        run = self._run
        if not all(run.splits[source.split].is_seeded for source in self._score.lineage):
            yield "the split has no random_state, so your own runs will have other test rows and other scores"
        call = self._score.seen.call
        if call.metric in ("recall_score", "precision_score") and "average" not in call.keywords:
            yield f"{call.metric} can rise just by predicting a class more or less often; f1_score weighs both errors"
        excused = run.failures(self._range.end, excused=True)
        if excused := [index for index in excused if not isinstance(run.facts[index].error, NestedImprove)]:
            places = dict.fromkeys(self._file.place(run.statements[index]) for index in excused)
            yield f"code that the score does not need, such as a plot, fails in {listed(list(places))}"
        for index in run.failures()[:1]:
            yield f"{run.refusal(index).message}; that is below the score"
        if data_sets := sorted(filter(is_data_set, run.used)):
            yield f"the data comes from {listed(data_sets)}; changed code that calls it too is unchecked"

    def _duplicates(self) -> Iterator[str]:
        call = self._split.call
        if count := repeated_rows(*call.sides):
            yield (
                f"The training rows have duplicates of {count:,} of the {len(call.rows[TEST]):,} test rows, so a model "
                "that memorises rows looks better than it is. If they are copies, drop them before the split."
            )

    # -- for the later runs

    def _program(self) -> CellProgram:
        run, call, cells = self._run, self._score.seen.call, self._range
        folders = {folder for facts in run.facts[: cells.start] for folder in facts.files.folders}
        return CellProgram(
            file=self._file.above(min(cells.texts)),
            fixed=cells.fixed,
            tail=run.statements[cells.changeable_end : cells.end],
            excused=frozenset(ast.dump(run.statements[index].node) for index in run.failures(excused=True)),
            metric=call.metric,
            keywords=keywords_text(call),
            position=self._score.position,
            packages=installed_modules(self._import_names()),
            modules={name: masked_code(Path(file).read_text("utf-8", "replace")) for name, file in own_modules()},
            folders=tuple(sorted(os.path.relpath(folder, self._split.directory) for folder in folders)),
        )

    def _scored_split(self) -> ScoredSplit:
        run, scored = self._run, self._score.lineage[0]
        statement = self._split.statement
        return ScoredSplit(
            statement=statement,
            first_call=next(index for index, split in enumerate(run.splits) if split.statement == statement),
            before=self._split.before,
            folded=self._score.folded,
            scored=scored,
            folds=self._folds(),
            results=bound_by(run.statements[run.splits[scored.split].statement].node),
            read_above=frozenset(name for facts in run.facts[: statement + 1] for name in facts.reads),
        )

    def _folds(self) -> list[RowNumbers]:
        """Deal the training rows to the folds in the order of their labels, so that each has all classes."""
        order = codes_of(self._score.folded.labels(self._split.call, TRAIN)).argsort(kind="stable")
        count = max(FOLDS, self.plan.folds)
        return [np.sort(order[number::count]) for number in range(self.plan.folds)]

    def _metrics(self) -> list[dict[str, Any]]:
        """The study's metric, and then the others that the file computes of the same predictions."""
        chosen, metrics = self._score, dict[str, dict[str, Any]]()
        for candidate in (chosen, *self._candidates):
            call = candidate.seen.call
            if are_equal(candidate.predictions, chosen.predictions) and "sample_weight" not in call.keywords:
                keywords = {name: plain_keyword(value) for name, value in call.keywords.items()}
                metric = {"name": call.metric, "keywords": keywords, "at": candidate.position}
                metrics.setdefault(call.label, metric | call.units._asdict())
        return list(metrics.values())

    def _true_labels(self) -> TrueLabels:
        scored = self._score.lineage[0]
        call = self._run.splits[scored.split].call
        vectors = [scored.labels(call)]
        vectors += [source.all_labels(self._run.splits[source.split].call) for source in self._score.lineage]
        array, column = scored.places[0]
        part = call.sides[TEST][array]
        name = part.columns[column or 0] if hasattr(part, "columns") else getattr(part, "name", None)
        return TrueLabels(vectors, name)

    def _sources(self) -> list[str]:
        """The packaged data sets, and the names of the files, that can have the test labels."""
        sizes = {
            path: size for facts in self._run.facts[: self._range.start] for path, size in facts.files.sizes.items()
        }
        large = (Path(path) for path, size in sizes.items() if size >= 2 * self.plan.test_rows)
        names = {path.name for path in large if path.suffix != ".py"}
        return [*sorted(filter(is_data_set, self._run.used)), *sorted(names)]

    def _reads(self) -> list[FileRead]:
        """The data files and the modules that have led to the score."""
        reads = [read for facts in self._run.facts[: self._range.end] for read in facts.files.inputs]
        reads += [(self._run.copy.original(os.path.abspath(file)), "file") for _, file in own_modules()]  # noqa: PTH100
        return list(dict.fromkeys(reads))

    def _find_generated_inputs(self) -> dict[int, str]:
        """By statement, a file that it reads and that the code above the changeable cells has written."""
        facts, cells = self._run.facts, self._range
        made = {path for above in facts[: cells.start] for path in above.files.written}
        indexes = range(cells.start, cells.end)
        return {index: Path(path).name for index in indexes for path in facts[index].files.contents if path in made}

    def _later_cells(self) -> LaterCells:
        run = self._run
        broken = {run.statements[index].cell for index in run.failures()}
        indexes = range(self._range.end, len(run.statements))
        working = [i for i in indexes if run.facts[i].error is None and run.statements[i].cell not in broken]
        files = {path: data for index in reversed(working) for path, data in run.facts[index].files.contents.items()}
        return LaterCells(tuple(run.statements[index] for index in working), files)

    def _import_names(self) -> Iterator[str]:
        """The names that may be modules among those that the file imports down to the score."""
        yield from ("sklearn.metrics", "sklearn.model_selection")
        for statement in self._run.statements[: self._range.end]:
            for node in ast.walk(statement.node):
                if isinstance(node, ast.Import):
                    yield from (alias.name for alias in node.names)
                elif isinstance(node, ast.ImportFrom) and node.module:
                    yield node.module
                    yield from (f"{node.module}.{alias.name}" for alias in node.names)
