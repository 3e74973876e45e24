"""Recognises splits by groups, by time and by ids, which a study cannot follow, so that its refusal names the cause.

A random split in their place puts a group or a period on both sides, where a model that memorises rows looks better.
So no advice leads to one, unless the file shows that its rows are independent.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

from ..core.base.errors import Refused
from .labels import as_array, codes_of
from .plain_run import PlainRun, SeenSplit
from .source import CellStatement, bound_by
from .watching import GROUP_SPLITTERS, TEST, TIME_SPLITTERS, TRAIN

AS_NODES = 'write the steps as @hx.node functions, and call run.improve (see "Studies" in the manual)'
_SIDE = re.compile(r"train|test|val(id|_|$)|holdout|_tr$|_te$", re.IGNORECASE)
_TIME = re.compile(r"date|time|year|month|week|day|period|season|cutoff|\b(19|20)\d\d\b", re.IGNORECASE)
_ORDER = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)


def by_groups(where: str, how: str) -> Refused:
    """Return the refusal of a split that keeps groups of rows together."""
    text = f"{where} splits by groups ({how}), and a study of a file cannot keep them together in its folds yet"
    return Refused(text, rule="groups", fix=f"keep that split: {AS_NODES}, with hx.score(…, groups=)")


def by_time(where: str, how: str) -> Refused:
    """Return the refusal of a split that tests on later rows."""
    text = f"{where} splits by time or by the order of the rows ({how}), as for a forecast"
    return Refused(
        f"{text}, and a study's folds would train on the future", rule="forecast", fix=f"keep that split: {AS_NODES}"
    )


def unsupported_split(run: PlainRun) -> Refused | None:
    """Return why a file without a usable score has a split that a study cannot follow; None if it has none."""
    for statement, facts in zip(run.statements, run.facts, strict=False):
        for splitter in sorted(facts.splitters):
            refuse = by_groups if splitter in GROUP_SPLITTERS else by_time
            return refuse(_where(run, statement), splitter)
    for split in run.splits:
        if refusal := _of_call(run, split):
            return refusal
    if run.splits:
        return None
    return next(_by_hand(run), None)


def mixed_split_warning(run: PlainRun) -> Iterator[str]:
    """Yield a warning if a file that is scored on a random split also splits by groups or by time."""
    for splitter in sorted({name for facts in run.facts for name in facts.splitters})[:1]:
        together = "a period" if splitter in TIME_SPLITTERS else "a group"
        yield (
            f"The file also uses {splitter}, but this score comes from a random split. If that puts rows of {together} "
            "on both sides, a model that memorises rows looks better than it is."
        )


def _where(run: PlainRun, statement: CellStatement) -> str:
    return f"{run.file.place(statement)} of {run.file.name}"


def _of_call(run: PlainRun, split: SeenSplit) -> Refused | None:
    """The refusal of a `train_test_split` that keeps the order, or that gets ids in place of rows."""
    where = _where(run, run.statements[split.statement])
    if not split.call.options.get("shuffle", True):
        return by_time(where, "shuffle=False")
    if not _splits_ids(split):
        return None
    test_ids = len(split.call.rows[TEST])
    if any(len(score.call.arguments[0]) == test_ids for score in run.scores):
        text = f"{where} splits ids or row numbers, one for each row, so a study does not see the labels in the split"
        fix = "pass the labels to that train_test_split too, and score on the test labels that it returns"
        return Refused(text, rule="no-score", fix=fix)
    return by_groups(where, "train_test_split gets ids, not rows")


def _splits_ids(split: SeenSplit) -> bool:
    """Whether a split has no table of features, and begins with values that all differ."""
    parts = split.call.sides[TRAIN]
    if any(len(getattr(part, "shape", ())) > 1 and part.shape[1] > 2 for part in parts):
        return False
    try:
        values = as_array(parts[0])
        values = values[:, 0] if values.ndim > 1 else values
        is_id_like = values.dtype.kind in "iuU" or len(parts) == 1
        return is_id_like and codes_of(values).max() + 1 == len(values)
    except (TypeError, ValueError):  # the owner's objects
        return False


def _by_hand(run: PlainRun) -> Iterator[Refused]:
    """Yield a refusal for each assignment of training or test rows, those with a known cause first."""
    unknown = []
    for where, assignment in _assignments(run):
        how = f"`{ast.unparse(assignment)[:70]}`"
        code = [assignment.value, *_definitions(run, assignment.value)]
        parts = [part for node in code for part in ast.walk(node)]
        if any(map(_compares_time, parts)) or any(map(_slices_rows, parts)):
            yield by_time(where, how)
        elif any(getattr(part, "attr", "") in ("isin", "is_in", "in1d") for part in parts):
            yield by_groups(where, how)
        else:
            unknown.append((where, how))
    for where, how in unknown[:1]:
        text = f"{where} gets its test rows without train_test_split ({how}), which a study cannot follow yet"
        yield Refused(text, rule="no-score", fix=f"keep that split: {AS_NODES}")


def _assignments(run: PlainRun) -> Iterator[tuple[str, ast.Assign]]:
    """Yield the assignments to names such as `train` and `X_test`, also in functions, each with its place."""
    for statement in run.statements:
        for node in ast.walk(statement.node):
            if not isinstance(node, ast.Assign) or isinstance(node.value, ast.Constant):
                continue
            names = (name for target in node.targets for name in bound_by(target))
            if any(map(_SIDE.search, names)):
                yield _where(run, statement._replace(node=node)), node


def _definitions(run: PlainRun, value: ast.expr) -> Iterator[ast.AST]:
    """Yield what an expression's masks were assigned, and the owner's functions that it calls."""
    called = {ast.unparse(part.func).rpartition(".")[2] for part in ast.walk(value) if isinstance(part, ast.Call)}
    masks = {name for part in ast.walk(value) if isinstance(part, ast.Subscript) for name in bound_by(part.slice)}
    for tree in (*(statement.node for statement in run.statements), *run.module_trees()):
        for node in ast.walk(tree):
            if isinstance(node, ast.FunctionDef) and node.name in called:
                yield node
            elif isinstance(node, ast.Assign) and masks & bound_by(node.targets[0]):
                yield node.value


def _compares_time(node: ast.AST) -> bool:
    is_ordered = isinstance(node, ast.Compare) and isinstance(node.ops[0], _ORDER)
    return is_ordered and _TIME.search(ast.unparse(node)) is not None


def _slices_rows(node: ast.AST) -> bool:
    if isinstance(node, ast.Call):
        return getattr(node.func, "attr", "") in ("head", "tail")
    if not isinstance(node, ast.Subscript):
        return False
    rows = node.slice.elts[0] if isinstance(node.slice, ast.Tuple) and node.slice.elts else node.slice
    return isinstance(rows, ast.Slice) and (rows.lower or rows.upper) is not None
