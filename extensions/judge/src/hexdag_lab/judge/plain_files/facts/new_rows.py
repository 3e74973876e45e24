"""Finds the predictions that no score has got, as for an example or a submission, and the code of their rows."""

from __future__ import annotations

import ast
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from typing import Any

import numpy as np
import pandas as pd

from hexdag_lab.core.dag.code.slicing import bound_by, leading_to
from hexdag_lab.core.dag.code.syntax import Function, name_nodes, string_of
from hexdag_lab.judge.plain_files.rows.labels import are_equal, as_array, length, take
from hexdag_lab.judge.plain_files.running.tracing.data_flow import SeenFit, SeenUse

from .checked_run import CheckedRun, leads_to
from .training_table import TrainingTables, width_of
from .transformer_flow import TransformerFlow

MAX_USES = 24
MAX_USES_AT_SITE = 3  #: a loop or a function repeats its mistake
MAX_COMPARED_ROWS = 200
_PREDICTIONS = ("predict", "predict_proba", "decision_function", "forward")


class NewRows:
    """Rows that a fitted model gets outside any score.

    Attributes:
        is_refused: Whether the call has raised an error, which has ended its statement.
    """

    def __init__(self, tables: TrainingTables, use: SeenUse, fit: SeenFit, *, is_refused: bool) -> None:
        self.tables = tables
        self.use = use
        self.fit = fit
        self.is_refused = is_refused
        checked = tables.checked
        self._run = checked.run
        self._statements = [statement.node for statement in checked.run.statements]
        self._fitting = checked.statement_at(fit.clock)
        self._using = checked.statement_at(use.clock)

    @property
    def bypasses_pipeline(self) -> bool:
        """Whether the `fit` is that of a pipeline, and the rows go straight to its last step."""
        return _ends_in(self.fit.estimator, self.use.estimator)

    @cached_property
    def _building(self) -> list[int]:
        """The statements that the rows may come from, without those that prepare the training rows."""
        building = [self._using]
        wanted = {name.id for name in name_nodes(self._statements[self._using])}
        for index in reversed(range(self._using)):
            node = self._statements[index]
            is_shared = isinstance(node, Function) or isinstance(getattr(node, "value", None), ast.Dict)
            if (index > self._fitting or is_shared) and wanted & _changed_by(node):
                building.append(index)
                if isinstance(node, ast.Assign):
                    wanted -= {target.id for target in node.targets if isinstance(target, ast.Name)}
                wanted |= {name.id for name in name_nodes(node) if isinstance(name.ctx, ast.Load)}
        return building

    @cached_property
    def _nodes(self) -> list[ast.AST]:
        return [node for index in self._building for node in ast.walk(self._statements[index])]

    def may_come_from(self, clock: int) -> bool:
        """Return whether the statement at a moment is a part of the code of the rows."""
        return self.tables.checked.statement_at(clock) in self._building

    def calls(self, function: str) -> bool:
        """Return whether the code of the rows names a function."""
        return any(function in (getattr(node, "attr", ""), getattr(node, "id", "")) for node in self._nodes)

    @cached_property
    def sources(self) -> list[pd.DataFrame]:
        """The tables of as many rows that this code has read, spelled out or kept in a variable."""
        tables = [table for index, table in self.tables.reads if index in self._building or index <= self._fitting]
        tables += filter(lambda table: table is not None, map(_spelled_table, self._nodes))
        changed_since = {name for node in self._statements[self._using + 1 :] for name in _changed_by(node)}
        names = {node.id for node in self._nodes if isinstance(node, ast.Name)} - changed_since
        tables += (value for name, value in self._run.variables.items() if name in names)
        count = length(self.use.features)
        return [table for table in tables if isinstance(table, pd.DataFrame) and len(table) == count]

    def maps(self) -> Iterator[dict[str, float]]:
        """Yield the dicts from texts to numbers that only the code of these rows has."""
        of_training = {*leading_to(self._statements, self._fitting), self._fitting}
        nodes = (node for index in set(self._building) - of_training for node in ast.walk(self._statements[index]))
        for node in nodes:
            entries = _entries(node) if isinstance(node, ast.Dict) else {}
            if len(entries) > 1 and all(isinstance(value, int | float) for value in entries.values()):
                yield entries

    def overrides(self, *columns: str) -> bool:
        """Return whether this code sets a column to a value of its own, as to ask "what if?"."""
        for node in self._nodes:
            match node:
                case ast.keyword(arg=name, value=value) if name in columns and not _reads(value, columns):
                    return True
                case ast.Assign(targets=[ast.Subscript() | ast.Attribute() as target], value=value):
                    if _reads(target, columns) and (isinstance(value, ast.BinOp) or not _reads(value, columns)):
                        return True
                case ast.Dict(keys=keys) if None in keys:  # as in `{**customer, "plan": "gold"}`
                    return True
                case ast.Attribute(attr="update") | ast.BinOp(op=ast.BitOr()):
                    return True
        return False


def find_new_rows(checked: CheckedRun) -> Iterator[NewRows]:
    """Yield the unscored predictions of models that the run has fitted, and the calls that have refused their rows."""
    flow = checked.trace.flow
    tables = TrainingTables(checked)
    for use in flow.refusals:
        has_failed = checked.statement_at(use.clock) in checked.run.failed
        if has_failed and _is_beside_scores(checked, use) and (fit := _fit_behind(checked, use)) is not None:
            yield NewRows(tables, use, fit, is_refused=True)
    values = TransformerFlow(flow)
    scored = [(one.fit, one.use) for one in checked.evaluations[-MAX_USES:] if one.fit and one.use]
    for use in _unscored_uses(checked):
        fit = _fit_behind(checked, use)
        if fit is None or not width_of(use.features):
            continue
        # A mistake in scored rows is a matter of `refitted_on_test`.
        alike = [other.features for its_fit, other in scored if values.have_same_values(its_fit.features, fit.features)]
        are_known = any(values.have_same_values(rows, use.features) for rows in (fit.features, *alike))
        new = NewRows(tables, use, fit, is_refused=False)
        if new.bypasses_pipeline or not are_known:
            yield new


def _unscored_uses(checked: CheckedRun) -> list[SeenUse]:
    """Return the latest predictions whose result no metric has got, in the order of the run."""
    scored = {evaluation.use.clock for evaluation in checked.evaluations if evaluation.use is not None}
    visits = Counter[object]()
    uses = []
    for use in reversed(checked.trace.flow.uses):
        if use.method in _PREDICTIONS and use.clock not in scored:
            visits[use.site] += 1
            if visits[use.site] <= MAX_USES_AT_SITE:
                uses.append(use)
    return [use for use in reversed(uses[:MAX_USES]) if _is_beside_scores(checked, use)]


def _is_beside_scores(checked: CheckedRun, use: SeenUse) -> bool:
    """Whether a prediction is no part of the main score. In a stack of models or a loop over days, it may be."""
    if checked.main is None or checked.main.score.moment.clock < use.clock:
        return True
    clock = checked.main.score.moment.clock
    statement = checked.statement_at(use.clock)
    if statement == checked.statement_at(clock):
        return False
    node = checked.run.statements[statement].node
    return (isinstance(node, ast.Expr) and not _changed_by(node)) or not leads_to(checked, use.clock, clock)


def _fit_behind(checked: CheckedRun, use: SeenUse) -> SeenFit | None:
    """Return the fit of the model that makes this prediction, also if it is a copy or a pipeline's last step."""
    flow = checked.trace.flow
    fit = flow.fit_before(use.estimator, use.clock)
    if fit is None and not any(other.estimator is use.estimator for other in flow.fits):
        latest = {id(other.estimator): other for other in flow.fits}
        earlier = [other for other in reversed(latest.values()) if other.clock < use.clock]
        pipelines = (other for other in earlier if _ends_in(other.estimator, use.estimator))
        fit = next(pipelines, None) or next((other for other in earlier if _is_copy(use.estimator, other)), None)
    if fit is None or fit.method == "partial_fit" or not width_of(fit.features):
        return None
    return fit


def _ends_in(pipeline: Any, model: Any) -> bool:
    return hasattr(type(pipeline), "named_steps") and pipeline.steps[-1][1] is model


def _is_copy(model: Any, fit: SeenFit) -> bool:
    """Whether a model was saved and loaded again. Two models often agree on a demo row, so training rows tell."""
    if type(model) not in (type(fit.estimator), type(getattr(fit.estimator, "best_estimator_", None))):
        return False
    with suppress(Exception):  # the user's model
        rows = take(fit.features, np.arange(min(length(fit.features), MAX_COMPARED_ROWS)))
        method = next(name for name in ("decision_function", "predict_proba", "predict") if hasattr(model, name))
        of_copy, of_original = (as_array(getattr(one, method)(rows)) for one in (model, fit.estimator))
        return are_equal(of_copy, of_original)
    return False


def _changed_by(statement: ast.stmt) -> set[str]:
    """The variables that a statement sets, or changes in place."""
    names = set(bound_by(statement))
    if isinstance(statement, Function):
        return names
    for node in ast.walk(statement):
        is_stored = isinstance(node, ast.Subscript | ast.Attribute) and isinstance(node.ctx, ast.Store)
        changed = node.value if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call) else None
        if is_stored or (changed is not None and _is_in_place(changed)):
            names.update(name.id for name in name_nodes(changed or node)[:1])
    return names


def _is_in_place(call: ast.Call) -> bool:
    has_flag = any(keyword.arg == "inplace" for keyword in call.keywords)
    return has_flag or getattr(call.func, "attr", "") in ("append", "insert", "update")


def _reads(node: ast.AST, columns: tuple[str, ...]) -> bool:
    return any(string_of(part) in columns or getattr(part, "attr", None) in columns for part in ast.walk(node))


def _entries(node: ast.Dict) -> dict[str, Any]:
    """The entries of a dict as far as they are spelled out."""
    entries = {}
    for key, value in zip(node.keys, node.values, strict=True):
        with suppress(ValueError, TypeError):  # it is computed
            if key is not None and (name := string_of(key)) is not None:
                entries[name] = ast.literal_eval(value)
    return entries


def _spelled_table(node: ast.AST) -> pd.DataFrame | None:
    """Return the table that a literal in the code spells out, such as a dict of values, or None."""
    with suppress(ValueError, TypeError):  # it is computed, or no table
        match node:
            case ast.Dict():
                entries = _entries(node)
                has_columns = any(isinstance(value, list) for value in entries.values())
                return pd.DataFrame(entries if has_columns else [entries])
            case ast.List(elts=[ast.Dict(), ast.Dict(), *_]):
                return pd.DataFrame(ast.literal_eval(node))
            case ast.Call(args=[rows], keywords=[ast.keyword(arg="columns", value=columns)]):
                return pd.DataFrame(ast.literal_eval(rows), columns=ast.literal_eval(columns))
    return None
