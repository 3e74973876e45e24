"""Adapts what is known of the user's program to a tidied change, whose statements and score have other names."""

from __future__ import annotations

import ast
import re
from collections.abc import Container, Iterator, Mapping, Sequence
from difflib import SequenceMatcher
from typing import NamedTuple

from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement
from hexdag_lab.core.dag.tidying import Tidying
from hexdag_lab.judge.plain_files.running.replay.program import FileProgram, statement_keys
from hexdag_lab.judge.plain_files.running.tracing.following import CallRoute
from hexdag_lab.judge.plain_files.source.cells import CellStatement, PlainFile

CountedDump = tuple[str, int]  #: a statement as `statement_keys` has it


class TidiedProgram(NamedTuple):
    """The user's program and the changed texts. `dumps` has the new `ast.dump` of each statement, by its old one."""

    program: FileProgram
    texts: dict[int, str]
    files: dict[str, str]
    dumps: dict[str, str]


def tidy_program(
    program: FileProgram, texts: Mapping[int, str], files: Mapping[str, str], tidying: Tidying
) -> TidiedProgram:
    """Return the user's program, the cells and the modules, as they are after the tidying."""
    untidied = program.edit(texts, files).statements
    cells = {key: pair for key, pair in tidying.edits.items() if isinstance(key, int)}
    program = program._replace(blocks={key: old for key, (old, _) in cells.items()} | dict(program.blocks))
    texts = {**texts, **{key: new for key, (_, new) in cells.items()}}
    files = {**files, **{key: new for key, (_, new) in tidying.edits.items() if isinstance(key, str)}}
    statements = program.edit(texts, files).statements
    copies = _copies(program.file, statements, tidying)
    twins = dict(_twins(untidied, statements, copies))
    dumps = {old[0]: new[0] for old, new in twins.items()}
    if tidying.repeated:
        program = _with_copies(program, statements, copies, tidying)
    route = program.score.route
    # A plot that could be skipped, or a line that fails anyway, stays what it was under another name.
    program = program._replace(
        side_statements={twins.get(key, key): side for key, side in program.side_statements.items()},
        excused=program.excused | {dumps.get(dump, dump) for dump in program.excused},
        omitted=program.omitted | {dumps.get(dump, dump) for dump in program.omitted},
        saved_models=[
            saved._replace(
                statement=twins.get(saved.statement, saved.statement), name=tidying.names.get(saved.name, saved.name)
            )
            for saved in program.saved_models
        ],
        score=program.score._replace(route=route and _rename_route(route, tidying)),
    )
    return TidiedProgram(program, texts, files, dumps)


def _cell_of(file: PlainFile, statement: CellStatement) -> int:
    return statement.cell if is_notebook(file.name) else 1


def _copies(file: PlainFile, statements: Sequence[CellStatement], tidying: Tidying) -> dict[int, int]:
    """Return, by the index of each statement that repeats an original one, the index of that."""
    indexes = {(_cell_of(file, statement), statement.first): index for index, statement in enumerate(statements)}
    pairs = (((cell, line), (old_cell, old_line)) for old_cell, old_line, _, cell, line, _ in tidying.repeated)
    return {indexes[copy]: indexes[original] for copy, original in pairs if copy in indexes and original in indexes}


def _with_copies(
    program: FileProgram, statements: Sequence[CellStatement], copies: Mapping[int, int], tidying: Tidying
) -> FileProgram:
    """Return the program in which the copied block's scores count, and which runs on to the copied score."""
    originals = [index for index in range(len(statements)) if index not in copies]
    last = originals[len(originals) - program.later - 1]  # it ends the cell of the original score
    end = max([last, *(copy for copy, original in copies.items() if original <= last)]) + 1
    names = {_cell_of(program.file, statement): statement.filename for statement in statements}
    unscored = {(names[cell], line) for cell, first, final, *_ in tidying.repeated for line in range(first, final + 1)}
    dumps = [(ast.dump(statements[copy].node), ast.dump(statements[index].node)) for copy, index in copies.items()]
    excused = program.excused | {copy for copy, original in dumps if original in program.excused}
    return program._replace(later=len(statements) - end, unscored=frozenset(unscored), excused=excused)


def _twins(
    old: Sequence[CellStatement], new: Sequence[CellStatement], copies: Container[int]
) -> Iterator[tuple[CountedDump, CountedDump]]:
    """Yield the key of each statement before and after the tidying. They are paired by their shape."""
    old_keys = statement_keys(old)
    new_keys = [key for index, key in enumerate(statement_keys(new)) if index not in copies]
    before = [_shape(statement.node) for statement in old]
    after = [_shape(statement.node) for index, statement in enumerate(new) if index not in copies]
    for tag, start, end, new_start, new_end in SequenceMatcher(None, before, after, autojunk=False).get_opcodes():
        if tag == "equal" or end - start == new_end - new_start:
            yield from zip(old_keys[start:end], new_keys[new_start:new_end], strict=True)


def _shape(statement: ast.stmt) -> str:
    """What a statement is without its names and values."""
    if isinstance(statement, ImportStatement | Function):
        return type(statement).__name__
    return " ".join(type(node).__name__ for node in ast.walk(statement))


def _rename_route(route: CallRoute, tidying: Tidying) -> CallRoute:
    """Return the route to a metric call with the names, keys and positions that the tidied code has."""
    calls = (re.sub(r"(?<![\w.])\w+", lambda word: tidying.names.get(word[0], word[0]), call) for call in route.calls)
    names = dict(tidying.keys)
    numbers: dict[float, float] = {}
    if tidying.moved:
        old, new = tidying.moved
        names[f"item {old + 1}"] = f"item {new + 1}"
        numbers = {old: new, old + 1: new + 1}  # the file may count from 1
    return CallRoute(
        tuple(calls),
        tuple(names.get(name, name) for name in route.names),
        tuple(numbers.get(number, number) for number in route.numbers),
    )
