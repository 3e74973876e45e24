"""Chooses the score of a plain run and the cells that may change, or says why the file does not fit."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

import numpy as np

from ..core.base.errors import Refused
from ..core.base.wording import listed
from ..core.dag.cells import is_notebook, place
from ..core.dag.code.syntax import ImportStatement, lines_of
from ..core.votes.file_plan import FoundScore
from .labels import Array, LabelPlace, are_equal, codes_of, column_of, places_of
from .other_splits import AS_NODES, by_time, unsupported_split
from .plain_run import PlainRun, SeenScore
from .source import bound_by
from .units import names_metric
from .watching import TEST, TRAIN, SplitCall

_SPLIT = "X_train, X_test, y_train, y_test = train_test_split(X, y, random_state=0)"
_METRIC = "accuracy_score(y_test, model.predict(X_test))"


class LabelSource(NamedTuple):
    """Where labels are in a split: its index among the run's splits, the side, and the arrays or columns."""

    split: int
    side: int
    places: list[LabelPlace]

    def labels(self, call: SplitCall, side: int | None = None) -> Array:
        """Return the labels of a side, by default of its own."""
        array, column = self.places[0]
        return column_of(call.sides[self.side if side is None else side][array], column)

    def all_labels(self, call: SplitCall) -> Array:
        """Return the labels of both sides, in the order that they had before the split."""
        both = np.concatenate([self.labels(call, TRAIN), self.labels(call, TEST)])
        return both[np.concatenate(call.rows).argsort()]


class ScoreCandidate(NamedTuple):
    """A call of a metric on held-out labels.

    Attributes:
        position: Which of its first two arguments has the labels.
        lineage: The split that gave them, and each earlier split that gave the rows of the one before.
    """

    seen: SeenScore
    position: int
    lineage: list[LabelSource]

    @property
    def folded(self) -> LabelSource:
        """The split whose training rows train the model: the first, if its test rows were split again."""
        held_out = self.lineage[0]
        for source in self.lineage[1:]:
            if source.side == TEST:
                held_out = source
        return held_out

    @property
    def predictions(self) -> Array:
        """What was scored."""
        return self.seen.call.arguments[1 - self.position]


class CellRange(NamedTuple):
    """The statements of a study, by index.

    Attributes:
        start: The first that runs in an experiment.
        changeable_end: The one after the last that may change.
        end: The one after the last that runs in an experiment.
        texts: The cells that may change.
        fixed: The code of the first of them that stands before `start`.
    """

    start: int
    changeable_end: int
    end: int
    texts: dict[int, str]
    fixed: str


def candidates_in(run: PlainRun) -> list[ScoreCandidate]:
    """Return the scores on held-out labels: of each metric in a cell, the last."""
    last: dict[object, ScoreCandidate] = {}
    for seen in run.scores:
        if (candidate := _candidate(run, seen)) is not None:
            cell, labels = run.statements[seen.statement].cell, candidate.lineage[0]
            key = cell, seen.call.metric, repr(seen.call.keywords), labels.split, labels.side
            last.pop(key, None)
            last[key] = candidate
    return list(last.values())


def _candidate(run: PlainRun, seen: SeenScore) -> ScoreCandidate | None:
    """Labels that are exactly those of a split come first, because perfect predictions look like labels too."""
    candidates = []
    for position, labels in enumerate(seen.call.arguments):
        lineage = list(_lineage(run, labels, seen.splits))
        if any(source.side == TEST for source in lineage):
            candidates.append(ScoreCandidate(seen, position, lineage))
    for candidate in candidates:
        source = candidate.lineage[0]
        if are_equal(source.labels(run.splits[source.split].call), seen.call.arguments[candidate.position]):
            return candidate
    return candidates[0] if candidates else None


def _lineage(run: PlainRun, labels: Array, splits: int) -> Iterator[LabelSource]:
    for index in reversed(range(splits)):
        call = run.splits[index].call
        for side in (TEST, TRAIN):
            if len(call.rows[side]) == len(labels) and (places := places_of(call.sides[side], labels)):
                source = LabelSource(index, side, places)
                yield source
                labels = source.all_labels(call)
                break


def found_score(run: PlainRun, candidate: ScoreCandidate) -> FoundScore:
    """Return a score as a plan lists it."""
    call = candidate.seen.call
    return FoundScore(run.file.number(run.statements[candidate.seen.statement]), call.label, call.score, call.text)


def chosen_score(run: PlainRun, candidates: list[ScoreCandidate], cell: int | None, metric: str) -> ScoreCandidate:
    """Return the last score, or the last in a cell and of a metric. Raises `Refused` if none fits a study."""
    matching = [one for one in candidates if names_metric(metric, one.seen.call.label)]
    if cell is not None:
        matching = _in_cell(run, matching, cell)
    if not matching:
        raise _no_score(run, candidates, cell, metric)
    chosen = matching[-1]
    if chosen.seen.is_repeated:  # a loop that draws a learning curve ends with the model that was scored before
        same = (one for one in matching if one.seen.call.metric == chosen.seen.call.metric)
        chosen = next(one for one in same if are_equal(one.predictions, chosen.predictions))
    run.excuse_side_branches(chosen.seen.statement)
    if failures := run.failures(chosen.seen.statement):
        raise run.refusal(failures[0])
    _check_fits(run, chosen)
    return chosen


def _in_cell(run: PlainRun, candidates: list[ScoreCandidate], number: int) -> list[ScoreCandidate]:
    if is_notebook(run.file.name):
        return [one for one in candidates if run.statements[one.seen.statement].cell == number]
    statements = [(one, run.statements[one.seen.statement]) for one in candidates]
    on_line = [one for one, statement in statements if statement.first <= number <= statement.last]
    return on_line or [one for one, statement in statements if statement.cell - 1 <= number <= statement.last][:1]


def _no_score(run: PlainRun, candidates: list[ScoreCandidate], cell: int | None, metric: str) -> Refused:
    name = run.file.name
    failures = run.failures()
    if failures and (not candidates or run.file.number(run.statements[failures[0]]) <= (cell or 0)):
        return run.refusal(failures[0])
    if candidates:
        asked = (metric or "score") + ("" if cell is None else f" in {place(name, cell)}")
        choices = dict.fromkeys(f"{score.cell}:{score.metric}" for score in (found_score(run, c) for c in candidates))
        return Refused(
            f"{name} has no {asked} that gets test labels", rule="no-score", fix=f"choose from {', '.join(choices)}"
        )
    return _only_one_label(run) or unsupported_split(run) or _no_metric(run)


def _only_one_label(run: PlainRun) -> Refused | None:
    """Labels that are all the same cannot be recognised among the parts of a split."""
    for seen in run.scores:
        labels = seen.call.arguments[0]
        is_test = any(len(split.call.rows[TEST]) == len(labels) for split in run.splits[: seen.splits])
        if is_test and not codes_of(labels).any():
            rows = "only one test row" if len(labels) == 1 else f"{len(labels):,} test rows with the same label"
            text = f"{run.file.place(run.statements[seen.statement])} of {run.file.name} scores {rows}"
            fix = "check that the data is complete, and give train_test_split a larger test_size or stratify=y"
            return Refused(f"{text}, which cannot tell models apart", rule="no-score", fix=fix)
    return None


def _no_metric(run: PlainRun) -> Refused:
    name = run.file.name
    others = sorted(used for used in run.used if not used.startswith(("load_", "fetch_", "make_")))
    seen = [f"{run.file.place(run.statements[one.statement])} calls {one.call.text}" for one in run.scores[-1:]]
    seen += [f"it uses {listed(others)}"] if others else []
    if not run.splits:
        text = f"{name} never calls train_test_split, so it has no test rows that a study can hold out"
        fix = f"{AS_NODES}. Or, only if no two rows share a customer, a patient or the like and time plays no part, "
        fix += f"add `{_SPLIT}`, fit on the training rows, and score with `{_METRIC}`"
    else:
        where = run.file.place(run.statements[run.splits[-1].statement])
        text = f"{name} splits its rows in {where}, but calls no metric of scikit-learn on the test labels"
        fix = f"add a line such as `{_METRIC}` or `model.score(X_test, y_test)`. For a metric of your own, {AS_NODES}"
    return Refused(text + (f" (only this: {'; '.join(seen)})" if seen else ""), rule="no-score", fix=fix)


def _check_fits(run: PlainRun, chosen: ScoreCandidate) -> None:
    where = run.file.place(run.statements[chosen.seen.statement])
    for source in chosen.lineage:
        split = run.splits[source.split]
        if not split.call.options.get("shuffle", True):
            raise by_time(f"{run.file.place(run.statements[split.statement])} of {run.file.name}", "shuffle=False")
    if run.splits[chosen.lineage[0].split].statement == chosen.seen.statement:
        text = f"one statement in {where} makes both the split and the score, so no model stands between them"
        raise Refused(text, rule="no-cut", fix="move the split out of that function or loop, and pass its results in")
    for name, value in chosen.seen.call.keywords.items():
        if name == "sample_weight" or not _is_plain(plain_keyword(value)):
            text = f"the score in {where} has {name}=, which a study cannot carry over to folds"
            raise Refused(text, rule="no-score", fix=f"choose a score without it, or {AS_NODES}")


def plain_keyword(value: Any) -> Any:
    """Return a metric's keyword without NumPy's types."""
    return value.tolist() if hasattr(value, "tolist") else value


def _is_plain(value: Any) -> bool:
    if isinstance(value, list | tuple):
        return all(map(_is_plain, value))
    return value is None or isinstance(value, str | int) or (isinstance(value, float) and bool(np.isfinite(value)))


def chosen_cells(run: PlainRun, score: ScoreCandidate, asked: tuple[int, int] | None) -> CellRange:
    """Return the cells that may change: those asked for, or from the model's creation down to the score."""
    statements, at = run.statements, score.seen.statement
    earliest = run.splits[score.lineage[0].split].statement + 1
    end = at + 1
    while end < len(statements) and statements[end].cell == statements[at].cell:
        end += 1
    if asked is None:
        start, changeable_end = _model_creation(run, earliest, at), end
        while start > earliest and _belongs_to_next(run, start - 1):
            start -= 1
    else:
        start, changeable_end = _asked_statements(run, asked, earliest, end)
    if failures := run.failures(end):
        raise run.refusal(failures[0])
    return CellRange(start, changeable_end, end, *_texts(run, start, changeable_end))


def _model_creation(run: PlainRun, earliest: int, score: int) -> int:
    """Follow the names that the score reads upwards, to the statement that makes its model, or else that trains it."""
    wanted, models = set(run.facts[score].reads), set[str]().union(*(facts.models for facts in run.facts[:score]))
    creation, training = None, score if run.facts[score].trains else None
    parts: set[str] = set()
    for index in reversed(range(earliest, score)):
        node, facts = run.statements[index].node, run.facts[index]
        bound = bound_by(node)
        if facts.trains and training is None and (bound & wanted or facts.reads & wanted & models):
            training = index
        if facts.models & wanted or (isinstance(node, ast.ClassDef | ast.FunctionDef) and bound & parts):
            creation = index
            parts |= facts.reads
        if bound & wanted and not isinstance(node, ImportStatement):
            wanted = wanted - bound | facts.reads
    return next((index for index in (creation, training) if index is not None), earliest)


def _belongs_to_next(run: PlainRun, index: int) -> bool:
    """Whether a statement is in the cell of the next one, or is an import or a setting right above it in a script."""
    statement, following = run.statements[index : index + 2]
    if is_notebook(run.file.name) or statement.cell != statement.first:
        return statement.cell == following.cell
    is_setting = isinstance(statement.node, ast.Assign) and not run.facts[index].reads
    is_used = bool(bound_by(statement.node) & run.facts[index + 1].reads)
    return statement.cell == following.cell or isinstance(statement.node, ImportStatement) or (is_setting and is_used)


def _asked_statements(run: PlainRun, asked: tuple[int, int], earliest: int, end: int) -> tuple[int, int]:
    file, (first, last) = run.file, asked
    inside = [index for index, statement in enumerate(run.statements) if first <= file.number(statement) <= last]
    low, high = file.number(run.statements[earliest]), file.number(run.statements[end - 1])
    if is_notebook(file.name):
        inside = [index for index in inside if index >= earliest or run.statements[index].cell < low]
    if not inside or inside[0] < earliest or inside[-1] >= end:
        why = "has no code" if not inside else "is not all between the split and the score"
        fix = f"choose from {place(file.name, low, high)}"
        raise Refused(f"{place(file.name, first, last)} of {file.name} {why}", rule="may-change", fix=fix)
    return inside[0], inside[-1] + 1


def _texts(run: PlainRun, start: int, end: int) -> tuple[dict[int, str], str]:
    """Return the text of some statements by cell, and the code that the first cell has before them."""
    file, statements = run.file, run.statements[start:end]
    if is_notebook(file.name):
        before = [ast.unparse(one.node) for one in run.statements[:start] if one.cell == statements[0].cell]
        return {one.cell: file.texts[one.cell] for one in statements}, "\n".join(before)
    lines, first, last = lines_of(file.texts[1]), statements[0].first, statements[-1].last
    others = (*run.statements[:start], *run.statements[end:])
    is_shared = any(first <= one.last and one.first <= last for one in others)
    if is_shared or len({one.node.col_offset for one in statements if _begins_line(lines, one.node)}) > 1:
        text = f"{place(file.name, first, last)} of {file.name} cannot change without other code"
        raise Refused(text, rule="no-cut", fix="put the model and the score on lines of their own, in one block")
    return {first: re.sub(r"\r\n?", "\n", "".join(lines[first - 1 : last]))}, ""


def _begins_line(lines: list[str], node: ast.stmt) -> bool:
    return not lines[node.lineno - 1][: node.col_offset].strip()
