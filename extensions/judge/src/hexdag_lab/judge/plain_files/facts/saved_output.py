"""Does the saved notebook show another score than a clean run gives, as after cells were run out of order?"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from math import floor, inf, log10

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.evidence.digits import rounded_as_printed
from hexdag_lab.core.evidence.finding import Finding, caution
from hexdag_lab.judge.plain_files.running.confinement.child import printed_so_far
from hexdag_lab.judge.plain_files.running.tracing.watching import NearValue
from hexdag_lab.judge.plain_files.source.printed_lines import printed_lines, without_numbers
from hexdag_lab.judge.plain_files.source.saved_outputs import NUMBER, output_without_score, shows_value

from .checked_run import CheckedRun, SeenEvaluation

_SIGNED_NUMBER = re.compile(f"-?{NUMBER.pattern}")
_SCALAR = re.compile(r"(?:np\.float\d+\()?(?P<number>-?\d+\.\d+(?:e[-+]?\d+)?)\)?")


def contradicted_output(checked: CheckedRun, main: SeenEvaluation) -> Finding | None:
    """Return a warning if the score's cell shows another number in the place where this run shows the score."""
    run = checked.run
    statement = run.statements[main.score.moment.statement]
    if not is_notebook(run.file.name) or not run.path.is_file():
        return None
    checked.has_read_saved_output = True
    score = main.score.call.score if main.candidate is None else main.candidate.value
    if (near := printed_instead(main)) is not None:
        score = near.value
    output = output_without_score(run.path, run.file, statement.cell, score)
    if output is None:
        return None
    value = abs(score)
    saved = list(_printed_instead(output.printed, value))
    if _is_displayed(checked, main):
        saved += [match["number"] for match in map(_SCALAR.fullmatch, output.results) if match]
    if not saved or _is_nearly_equal(saved[-1], value):
        return None
    shown = re.sub(r"(\.\d{6})\d+", r"\1", saved[-1])  # at most six decimals
    text = f"The saved notebook shows the score {shown}, but a clean run gives {rounded_as_printed(score)}"
    finding = caution("repeatable", text, "restart the kernel, run all cells, and save the notebook")
    return finding.at(run.file.locate(statement.cell, statement.first))


def printed_instead(main: SeenEvaluation) -> NearValue | None:
    """Return the number that the run has printed in place of its exact score; None if it has printed that."""
    near = main.score.call.near_value
    if near is None:
        return None
    output = printed_so_far()
    is_printed = printed_lines(output, near.value).with_score
    return near if is_printed and not printed_lines(output, main.score.call.score).with_score else None


def _is_nearly_equal(number: str, value: float) -> bool:
    """Whether a printed number equals the value to three digits. Beyond that, machines and libraries differ."""
    sizes = [shown for shown in (value, 100 * value) if 0 < shown < inf]
    return any(abs(abs(float(number)) - shown) < 10.0 ** (floor(log10(shown)) - 2) for shown in sizes)


def _printed_instead(saved: str, value: float) -> Iterator[str]:
    """Yield what a saved line has where the same line of this run has the score."""
    saved_lines = {without_numbers(line): line for line in saved.splitlines()}
    for line in printed_so_far().splitlines():
        twin = saved_lines.get(without_numbers(line))
        if twin is not None:
            pairs = zip(NUMBER.findall(line), _SIGNED_NUMBER.findall(twin), strict=True)
            yield from (old for new, old in pairs if shows_value(new, value) and "." in old)


def _is_displayed(checked: CheckedRun, main: SeenEvaluation) -> bool:
    """Whether the cell ends with the call of the metric, or with the variable that has just got its value."""
    statements = checked.run.statements
    index = main.score.moment.statement
    site = main.score.moment.site
    value = getattr(statements[index].node, "value", None)
    is_only_call = isinstance(value, ast.Call) and (value.end_lineno, value.end_col_offset) == site.end
    if not is_only_call or site.file != statements[index].filename or main.score.validation is not None:
        return False
    match [statement.node for statement in statements[index:] if statement.cell == statements[index].cell]:
        case [ast.Expr()]:
            return True
        case [ast.Assign(targets=[ast.Name(id=assigned)]), ast.Expr(ast.Name(id=shown))]:
            return assigned == shown
    return False
