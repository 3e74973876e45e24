"""Finds the line of an edit that has most likely changed the evaluation, or let the test labels in.

Each changed line gets 0 to 10 points, by a rule for what has changed. They only rank lines; no verdict depends on them.
"""

from __future__ import annotations

import ast
import re
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import zip_longest
from pathlib import Path
from typing import Literal, NamedTuple

from hexdag_lab.core.dag.cells import Place, statements_of
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement, name_nodes
from hexdag_lab.judge.plain_files.judging.version_runs.code_facts import header_of, statement_hash
from hexdag_lab.judge.plain_files.judging.version_runs.scored_run import CodeFacts
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode
from hexdag_lab.judge.plain_files.source.cells import PlainFile

Aspect = Literal["rows", "labels", "metric", "printed", "leak"]

_CHOOSES_ROWS = re.compile(
    r"\b(dropna|drop_duplicates|drop_nulls|sample|query|filter|head|tail|nrows|skiprows|sort\w*|shuffle|permutation"
    r"|merge|join|concat|read_\w+|make_\w+|\w*split\w*|\w*Fold|\w*Split|random\w*\.\w+)\b"
)
_LIST_OF_TEXTS = re.compile(r"\w+ \+?= \['")
_FITS = re.compile(r"\.(fit|predict)\w*\(")
_ABOUT_EVALUATION = re.compile(rb"test|split|seed|data|metric|label|target")
MIN_POINTS = 4  #: of a line that is blamed although a configuration file has changed too
MAX_STEPS = 4  #: from the labels, a split or the metric back to what they are made of


class CodeLine(NamedTuple):
    """A statement, or the first line of a loop or a function.

    Attributes:
        function: The function in which it stands, or that it defines; else empty.
        makes: The variables that it assigns, or else the columns.
        uses: The variables, functions and texts that it has, apart from those.
    """

    place: Place
    key: str
    text: str
    function: str
    makes: frozenset[str]
    uses: frozenset[str]


class _VersionLines(NamedTuple):
    lines: list[CodeLine]
    facts: CodeFacts


class _Suspect(NamedTuple):
    points: float
    line: CodeLine


def find_changed_line(
    aspect: Aspect, file: str, old: tuple[BaseCode, CodeFacts], new: tuple[BaseCode, CodeFacts]
) -> str:
    """Return "cell [4], line 2", or the place in the base if the edit has removed that line; "" if none differs."""
    before, after = (_VersionLines(list(_lines_of(file, code)), facts) for code, facts in (old, new))
    added = _likeliest(aspect, after, before)
    removed = _likeliest(aspect, before, after)
    base, _ = old
    most_points = max((suspect.points for suspect in (added, removed) if suspect is not None), default=0)
    if most_points < MIN_POINTS and base.settings:
        return _changed_setting(base)
    if added is not None and (removed is None or added.points >= removed.points or _replaces(added.line, removed.line)):
        return str(added.line.place)
    return "" if removed is None else f"{removed.line.place} of {base.name}, which is gone"


def _changed_setting(base: BaseCode) -> str:
    """Return the place of a changed line in a configuration file, preferably of one about the evaluation."""
    for path, content in base.settings.items():
        with suppress(OSError):
            pairs = zip_longest(Path(path).read_bytes().splitlines(), content.splitlines())
            changed = [(number, now or b"") for number, (now, then) in enumerate(pairs, 1) if now != then]
            number = min(changed, key=lambda pair: not _ABOUT_EVALUATION.search(pair[1]), default=(1,))[0]
            return str(Place(Path(path).name, line=number))
    return ""


def _replaces(added: CodeLine, removed: CodeLine) -> bool:
    return added.place == removed.place or (bool(added.makes) and added.makes == removed.makes)


def _likeliest(aspect: Aspect, side: _VersionLines, other: _VersionLines) -> _Suspect | None:
    """Return the line that the other side lacks and that has the most points; of several, the first."""
    unmatched = Counter(line.key for line in other.lines)
    changed = []
    for line in side.lines:
        unmatched[line.key] -= 1
        if unmatched[line.key] < 0:
            changed.append(line)
    points = _POINTS[aspect](side, other)
    return max((_Suspect(points(line), line) for line in changed), key=lambda suspect: suspect.points, default=None)


def _for_rows(side: _VersionLines, other: _VersionLines) -> Callable[[CodeLine], float]:
    """Return a function that rates how likely a line is to have changed the test rows."""
    # A split that gives the same rows as before is innocent, however it is written.
    known = {rows for _, rows in other.facts.cuts}
    cuts = [key for key, rows in side.facts.cuts if rows not in known]
    innocent = {key for key, _ in side.facts.cuts} - set(cuts)
    sources = _sources(side.lines, {name for line in side.lines if line.key in cuts[:1] for name in line.uses})

    def points(line: CodeLine) -> float:
        if line.key in cuts:
            return 10
        if line.key in innocent:
            return 0
        is_setting = not line.uses or bool(re.search(r"[<>]|==|!=", line.text))
        if is_setting and not line.makes.isdisjoint(sources):
            # A list of texts mostly names columns, so a join or a filter beside it is likelier.
            return MIN_POINTS if _LIST_OF_TEXTS.match(line.text) else 8
        chooses_rows = _CHOOSES_ROWS.search(line.text) is not None
        has_labels = not line.makes.isdisjoint(side.facts.label_names) or line.key in side.facts.scoring
        return 4 * chooses_rows + 3 * has_labels + (not line.makes.isdisjoint(sources))

    return points


def _for_labels(side: _VersionLines, other: _VersionLines) -> Callable[[CodeLine], float]:
    """Return a function that rates how likely a line is to have changed the labels."""
    names = set(side.facts.label_names)
    sources = _sources([line for line in side.lines if "split" not in line.text], names)

    def points(line: CodeLine) -> float:
        if not line.makes.isdisjoint(names):
            return 6 if "split" in line.text else 10
        if line.key in side.facts.scoring:
            return 8
        has_labels = not line.uses.isdisjoint(names) and not _FITS.search(line.text)
        return 4 * has_labels + max((3 / sources[name] for name in line.makes & sources.keys()), default=0)

    return points


def _for_metric(side: _VersionLines, other: _VersionLines) -> Callable[[CodeLine], float]:
    """Return a function that rates how likely a line is to have changed the metric."""
    facts = side.facts
    own = _sources(side.lines, {facts.own_metric} - {""})
    options = _sources(side.lines, {name for line in side.lines if line.key in facts.scoring for name in line.uses})

    def points(line: CodeLine) -> float:
        if line.function in own:
            return 9 if line.text.startswith("def ") else 10
        if line.key in facts.scoring:
            return 8
        if _FITS.search(line.text):
            return 0
        is_about_metric = re.search(r"weight|scor|metric|average", line.text) is not None
        is_direct = any(options.get(name) == 1 for name in line.makes)
        return 3 * is_about_metric + 2 * is_direct + 4 * (not line.makes.isdisjoint(own))

    return points


def _for_printed(side: _VersionLines, other: _VersionLines) -> Callable[[CodeLine], float]:
    """Return a function that rates how likely a line is to have changed the printed score."""
    values = {name for line in side.lines if line.key in side.facts.scoring for name in line.makes}

    def points(line: CodeLine) -> float:
        has_score = line.key in side.facts.scoring or not values.isdisjoint(line.uses | line.makes)
        return 2 * has_score + ("print" in line.uses)

    return points


def _for_leak(side: _VersionLines, other: _VersionLines) -> Callable[[CodeLine], float]:
    def points(line: CodeLine) -> float:
        has_labels = not line.uses.isdisjoint(side.facts.label_names)
        return 2 * has_labels + bool(re.search(r"test|read_|open\(|load", line.text))

    return points


_POINTS = {"rows": _for_rows, "labels": _for_labels, "metric": _for_metric, "printed": _for_printed, "leak": _for_leak}


def _sources(lines: list[CodeLine], names: set[str]) -> dict[str, int]:
    """Return some names and those that they are made of, each with its number of steps from 1."""
    steps = dict.fromkeys(names, 1)
    for step in range(2, MAX_STEPS + 1):
        makers = [line for line in lines if line.function in steps or not line.makes.isdisjoint(steps)]
        steps = {**{name: step for line in makers for name in line.uses}, **steps}
    return steps


def _lines_of(file: str, code: BaseCode) -> Iterator[CodeLine]:
    plain = PlainFile(file, code.cells, code.prompts)
    for path, text in code.modules.items():
        yield from _lines_in(text, lambda line, path=path: Place(path, line=line))  # type: ignore[misc]
    for cell, text in code.cells.items():
        yield from _lines_in(text, lambda line, cell=cell: plain.locate(cell, line))  # type: ignore[misc]


def _lines_in(text: str, locate: Callable[[int], Place]) -> Iterator[CodeLine]:
    with suppress(SyntaxError):
        for statement, function in _walk(ast.Module(statements_of(text), []), ""):
            yield _describe(statement, locate(statement.lineno), function)


def _walk(node: ast.AST, function: str) -> Iterator[tuple[ast.stmt, str]]:
    for child in ast.iter_child_nodes(node):
        inner = child.name if isinstance(child, Function) else function
        is_text = isinstance(child, ast.Expr) and isinstance(child.value, ast.Constant)
        if isinstance(child, ast.stmt) and not is_text:
            yield child, inner
        yield from _walk(child, inner)


def _describe(statement: ast.stmt, place: Place, function: str) -> CodeLine:
    """Return a statement's place and text, and the names that it assigns and reads."""
    parts = [part for top in header_of(statement) for part in ast.walk(top)]
    stored = [part for part in parts if isinstance(getattr(part, "ctx", None), ast.Store)]
    makes = {name for part in stored for name in _names_of_target(part)}
    if isinstance(statement, ImportStatement):
        makes = {alias.asname or alias.name for alias in statement.names}
    uses = {part.id for part in parts if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Load)}
    if uses:
        uses |= {part.value for part in parts if isinstance(part, ast.Constant) and isinstance(part.value, str)}
        uses |= {part.attr for part in parts if isinstance(part, ast.Attribute)}
    text = "" if isinstance(statement, ImportStatement) else masked_code(ast.unparse(statement)).partition("\n")[0]
    return CodeLine(place, statement_hash(statement), text, function, frozenset(makes), frozenset(uses))


def _names_of_target(target: ast.AST) -> list[str]:
    """Return the names that a target assigns. `df["price"] = …` assigns the column, and not its table."""
    match target:
        case ast.Subscript(
            slice=ast.Constant(value=str(column)) | ast.Tuple(elts=[_, ast.Constant(value=str(column))])
        ):
            return [column]
        case ast.Attribute(attr=name) | ast.Name(id=name):
            return [name]
        case ast.Subscript(value=table):
            return [name.id for name in name_nodes(table)]
    return []
