"""Notes which statements of a run divide, score and print, so that a comparison can name the one that has changed."""

from __future__ import annotations

import ast
import linecache
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from hashlib import sha256
from typing import Any

import numpy as np

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.code.own_code import is_own
from hexdag_lab.core.dag.code.syntax import first_line, name_nodes
from hexdag_lab.judge.plain_files.facts.checked_run import CheckedRun, SeenEvaluation
from hexdag_lab.judge.plain_files.facts.main_score import main_score
from hexdag_lab.judge.plain_files.facts.saved_inputs import describe_saved_inputs
from hexdag_lab.judge.plain_files.facts.saved_output import printed_instead
from hexdag_lab.judge.plain_files.rows.labels import Array, columns_like, length
from hexdag_lab.judge.plain_files.rows.rows import hash_rows
from hexdag_lab.judge.plain_files.running.confinement.child import printed_so_far
from hexdag_lab.judge.plain_files.running.replay.saved_model import describe_saves
from hexdag_lab.judge.plain_files.running.tracing.hooks import CallSite
from hexdag_lab.judge.plain_files.running.tracing.outputs import is_output
from hexdag_lab.judge.plain_files.source.printed_lines import printed_lines

from .scored_run import CodeFacts

MAX_CUTS = 200
_SEED_ARGUMENTS = ("random_state", "random_seed", "seed")
_LABEL_POSITIONS = {"score": 1, "cross_val_score": 2, "cross_validate": 2}


def code_facts(checked: CheckedRun, main: SeenEvaluation, all_labels: Array) -> CodeFacts:
    """Return the facts of a run that has just ended."""
    own = main.score.call.own
    model = main.score.model
    value = main.score.call.score if main.candidate is None else main.candidate.value
    if (near := printed_instead(main)) is not None:
        value = near.value
    printed = printed_lines(printed_so_far(), value)
    saves = describe_saves(checked.trace.models, model)
    return CodeFacts(
        scoring=tuple(map(_statement_at, main.score.sites or [main.score.moment.site])),
        cuts=tuple(dict.fromkeys(_cuts(checked, main)))[:MAX_CUTS],
        label_names=tuple(dict.fromkeys(_label_names(checked, main, all_labels))),
        own_metric="" if own is None else getattr(own.function, "__name__", ""),
        printed_as=tuple(map(short_hash, printed.with_score)),
        other_lines=tuple(map(short_hash, printed.others)),
        model="" if model is None else type(model.state.model.estimator).__name__,
        recipe=_recipe(main),
        saves=None if saves is None else tuple((save.name, save.file_name, save.difference) for save in saves),
        is_direct=model is not None and model.is_direct,
        saved_inputs=describe_saved_inputs(checked, main),
    )


def short_hash(value: object) -> str:
    """Return a hash of plain data."""
    return sha256(repr(value).encode(errors="replace")).hexdigest()[:16]


def header_of(statement: ast.stmt) -> list[ast.AST]:
    """Return the parts of a statement without the statements within it."""
    inner = (ast.stmt, ast.ExceptHandler, ast.match_case)
    return [part for part in ast.iter_child_nodes(statement) if not isinstance(part, inner)]


def statement_hash(statement: ast.stmt) -> str:
    """Return what identifies a statement wherever it stands. Of a loop or a function, only the first line counts."""
    name = getattr(statement, "name", "")
    return short_hash([type(statement).__name__, name, *map(ast.dump, header_of(statement))])


def _statement_at(site: CallSite) -> str:
    statements = _statements_in("".join(linecache.getlines(site.file)))
    around = [node for node in statements if first_line(node) <= site.line <= (node.end_lineno or 0)]
    return statement_hash(around[-1]) if around else ""


@cache
def _statements_in(text: str) -> list[ast.stmt]:
    """Return all statements in a text, with the inner ones last."""
    with suppress(SyntaxError):
        return [node for node in ast.walk(ast.Module(statements_of(text), [])) if isinstance(node, ast.stmt)]
    return []


def _cuts(checked: CheckedRun, main: SeenEvaluation) -> Iterator[tuple[str, str]]:
    """Yield each statement that splits, filters or samples rows before the score, with a hash of its result."""
    trace = checked.trace
    cuts: list[tuple[int, CallSite, object]] = []
    for division in trace.divisions:
        tests = [sha256(test.tobytes()).digest() for _, test in division.pairs[:MAX_CUTS]]
        cuts.append((division.moment.clock, division.moment.site, (division.rows, tests)))
    for selection in trace.selections:
        selected = sha256(selection.rows.tobytes()).digest()
        cuts.append((selection.moment.clock, selection.moment.site, (length(selection.table), selected)))
    for row_filter in trace.flow.filters:
        cuts.append((row_filter.clock, row_filter.site, (length(row_filter.before), length(row_filter.after))))
    for sample in (*trace.samples, *trace.resamplings):
        cuts.append((sample.moment.clock, sample.moment.site, sample.rows))
    for clock, site, rows in sorted(cuts, key=lambda cut: cut[0]):
        if clock < main.score.moment.clock:
            yield _statement_at(site), short_hash(rows)


def _label_names(checked: CheckedRun, main: SeenEvaluation, all_labels: Array) -> Iterator[str]:
    """Yield the names of the variables and of the column that hold the labels."""
    for site in main.score.sites[-1:]:
        with suppress(SyntaxError, AttributeError, IndexError):  # it is cut short, or a formula
            call: Any = ast.parse(site.text, mode="eval").body
            position = _LABEL_POSITIONS.get(ast.unparse(call.func).rpartition(".")[2], main.position)
            yield next((name.id for name in name_nodes(call.args[position])), "")
    for name, table in checked.run.tables.items():
        if None in (*columns_like(table, main.labels), *columns_like(table, all_labels)):
            yield name
    score = main_score(checked)
    if score is not None and score.label:
        yield score.label


def is_library_prediction(main: SeenEvaluation) -> bool:
    """Return whether the metric gets the output of one call of a model, in which the user has no code."""
    fit, use = main.fit, main.use
    if fit is None or use is None or not hasattr(fit.estimator, "get_params"):
        return False
    if main.candidate is not None and len(main.candidate.calls) > 1:  # these are of the last fold only
        return False
    if use.output is not None and not is_output(main.predictions, use.output):
        return False
    with suppress(Exception):  # the user's objects
        _settings(fit.estimator)
        return True
    return False


def _recipe(main: SeenEvaluation) -> str:
    fit, use = main.fit, main.use
    if fit is None or use is None or fit.keywords or not is_library_prediction(main):
        return ""
    with suppress(Exception):  # the user's objects
        rows = [sha256(hash_rows(table).tobytes()).digest() for table in (fit.features, fit.labels, use.features)]
        return short_hash([_settings(fit.estimator), use.method, rows])
    return ""


def _settings(value: Any) -> object:
    """Return a value's settings as plain data, without seeds. Raise `TypeError` if it has code that may change."""
    if value is None or isinstance(value, str | int | float | np.generic):
        return value
    if isinstance(value, list | tuple):
        return list(map(_settings, value))
    if isinstance(value, dict):
        return [(key, _settings(item)) for key, item in value.items() if key not in _SEED_ARGUMENTS]
    if isinstance(value, type) and value.__module__ in ("builtins", "numpy"):
        return value.__name__
    if is_own(type(value).__module__) or not hasattr(value, "get_params"):
        raise TypeError(type(value).__name__)
    return type(value).__name__, _settings(value.get_params(deep=False))
