"""What has stopped a file after it had a score: a wait for a person, or an error. Neither need cost its report."""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterator
from typing import NamedTuple

from hexdag_lab.core.dag.code.slicing import bound_by, changed_by, read_by
from hexdag_lab.core.dag.code.syntax import Function, run_at_once
from hexdag_lab.judge.plain_files.running.execution.waiting import WaitKind
from hexdag_lab.judge.plain_files.running.tracing.following import CROSS_VALIDATIONS
from hexdag_lab.judge.plain_files.running.tracing.watching import is_metric

from .plain_run import PlainRun

_SCORING = {"classification_report", "evaluate", "score", *CROSS_VALIDATIONS}


class LateStops(NamedTuple):
    """Statements are given by their index, in their order.

    Attributes:
        waits: The statements that have waited, with those that failed or did not run for want of an answer.
        errors: Those that have failed by a fault of the file, with the rest of their cells.
    """

    waits: dict[WaitKind, list[int]]
    errors: list[int]

    @property
    def passed_over(self) -> list[int]:
        """The statements of all `waits`."""
        return sorted(index for indexes in self.waits.values() for index in indexes)


def find_stops(run: PlainRun) -> LateStops:
    """Return what has not run to its end from the first score on, apart from plots and stopped writes."""
    stops = LateStops({}, [])
    unanswered: dict[str, WaitKind] = {}
    wait: WaitKind | None = None
    failures = run.failures()
    first = min((score.moment.statement for score in run.trace.scores), default=len(run.statements))
    for index in range(first, len(run.statements)):
        node = run.statements[index].node
        facts = run.facts[index]
        if facts.has_run:  # else it shares the fate of the statement that has ended its cell
            lacks = run.failed[index].lacks if index in run.failed else set()
            needed = sorted((read_by([node]) | facts.reads | lacks) & unanswered.keys())
            wait = run.waits.get(index) or next((unanswered[name] for name in needed), None)
        is_lost = index in run.failed or not facts.has_run
        if wait is not None:
            unanswered |= dict.fromkeys(bound_by(node) | changed_by(node), wait)
            if is_lost or index in run.waits:
                stops.waits.setdefault(wait, []).append(index)
        elif index in failures and not run.failed[index].is_stopped:
            if stops.errors or not run.failed[index].lacks:  # else it lacks what a stopped write should have made
                stops.errors.append(index)
        elif not facts.has_run and index - 1 in stops.errors:
            stops.errors.append(index)
    return stops


def are_below_all_scores(run: PlainRun, stops: LateStops, *, has_test_score: bool) -> bool:
    """Return whether no stop can have cost a score. The report would then be about another one."""
    # With only a score of training rows so far, the test rows may be scored by a formula further down.
    further_names = () if has_test_score else ("predict", "predict_proba")
    if any(may_have_lost_score(run, index, further_names) for index in stops.errors):
        return False
    unfinished = (index for index in stops.passed_over if index in run.failed or not run.facts[index].has_run)
    return not any(may_have_lost_score(run, index) for index in unfinished)


def may_have_lost_score(run: PlainRun, index: int, further_names: Collection[str] = ()) -> bool:
    """Return whether a statement that has not run to its end has a call of a metric that it did not reach."""
    if index in run.trace.scoring_loops and index not in run.waits:  # an error may have cut the folds short
        return True
    scores = (score for score in run.trace.scores if score.moment.statement == index)
    reached = {site.end for score in scores for site in score.sites}
    names = {*_SCORING, *further_names, *(score.call.metric for score in run.trace.scores)}
    for call in _calls_of(run, index):
        name = ast.unparse(call.func).rpartition(".")[2]
        if (name in names or is_metric(name)) and (call.end_lineno, call.end_col_offset) not in reached:
            return True
    return False


def _calls_of(run: PlainRun, index: int) -> Iterator[ast.Call]:
    """Yield the calls in a statement, and in the file's functions and classes that it names."""
    nodes = (statement.node for statement in run.statements)
    definitions = {node.name: node for node in nodes if isinstance(node, Function | ast.ClassDef)}
    parts: list[ast.AST] = list(run_at_once(run.statements[index].node))
    while parts:
        part = parts.pop()
        if isinstance(part, ast.Call):
            yield part
        elif isinstance(part, ast.Name) and part.id in definitions:
            parts += ast.walk(definitions.pop(part.id))
