"""Writes one function, class or constant over another, and checks that its file can still be imported."""

from __future__ import annotations

import ast
import io
import tokenize
from contextlib import suppress

from hexdag_lab.core.dag.code.display.exported_answers import heading_length
from hexdag_lab.core.dag.code.source.pieces import Piece, identity_of
from hexdag_lab.core.dag.code.syntax import (
    Function,
    assigned,
    first_line,
    is_node,
    last_line,
    lines_of,
    parsed,
    run_at_once,
    tree_bytes,
)

from .cells import Position, SourceCell
from .project import MergeConflict, Project


def overwritten(project: Project, place: Position, text: str) -> Project:
    """Return a project with another definition at a place. A function keeps its `@node`, and what stands above that."""
    cell, old, [new], lines = place.cell, place.node, parsed(text).body, lines_of(text)
    assert isinstance(old, ast.stmt)
    if (value := assigned(old)) is not None and (wanted := assigned(new)) is not None:
        return project.replaced(cell.place(value), ast.get_source_segment(text, wanted) or ast.unparse(wanted))
    first, start = first_line(old), first_line(new) - 1
    if isinstance(old, Function) and isinstance(new, Function):
        kept = max((count for count, one in enumerate(old.decorator_list, 1) if is_node(one)), default=0)
        above = {tree_bytes(one) for one in old.decorator_list[:kept]}
        written = [one for one in new.decorator_list if tree_bytes(one) not in above]
        if list(map(tree_bytes, written)) == list(map(tree_bytes, old.decorator_list[kept:])):
            first, start = old.lineno, new.lineno - 1
        else:
            first = (old.decorator_list[kept - 1].end_lineno or 0) + 1 if kept else first
            start = written[0].lineno - 1 if written else new.lineno - 1
    comments, top = lines[: first_line(new) - 1], first_line(old) - 1
    if heading_length(cell.lines[: first - 1]):  # an earlier pull has put it below the `@node` that it kept
        top = first - 1
    old_heading, new_heading = heading_length(cell.lines[:top]), heading_length(comments)
    if old_heading and new_heading:  # an answer has one question and one author
        lead = [*comments[-new_heading:], *cell.lines[top : first - 1]]
        first = top - old_heading + 1
    else:
        lead = [line for line in comments if line.strip() not in cell.text]
    return project.with_lines(cell, first, last_line(old, cell.lines), "".join(lead + lines[start:]), place.indent)


def renamed(text: str, name: str) -> str:
    """Return a function under another name, which it also uses to call itself."""
    cell = SourceCell("", None, text)
    [function] = cell.tree.body
    assert isinstance(function, Function)
    start = text.index(function.name, text.index("def", cell.offset(function.lineno)) + 3)
    is_local = function.name in {one.arg for one in cell.find(ast.arg)}
    calls = [] if is_local else [cell.span(node)[0] for node in cell.find(ast.Name) if node.id == function.name]
    for offset in sorted([start, *calls], reverse=True):
        text = text[:offset] + name + text[offset + len(function.name) :]
    return text


def decorated(function: Piece, decorators: list[str]) -> Piece:
    """Return a function with more decorators, outside of its own."""
    lines, start = lines_of(function.text), first_line(parsed(function.text).body[0]) - 1
    text = "".join([*lines[:start], *(f"@{one}\n" for one in decorators), *lines[start:]])
    return function._replace(text=text, identity=identity_of(parsed(text).body[0], function.name))


def decorators_of(function: Piece) -> list[str]:
    """Return the expressions of a function's decorators."""
    found = parsed(function.text).body[0] if function.kind == "function" else None
    return [ast.unparse(one) for one in getattr(found, "decorator_list", ())]


def remarks_in(text: str) -> list[str]:
    """Return the comments and the docstring of a definition, which its identity leaves out."""
    found = []
    with suppress(tokenize.TokenError, SyntaxError):
        tokens = list(tokenize.generate_tokens(io.StringIO(text, newline=None).readline))
        begun = next((one.start for one in tokens if one.type == tokenize.NAME and one.string != "async"), (0, 0))
        found += [one.string.rstrip() for one in tokens if one.type == tokenize.COMMENT and one.start > begun]
        tree = parsed(f"if True:\n{text}" if text.startswith((" ", "\t")) else text)
        definitions = (node for node in ast.walk(tree) if isinstance(node, Function | ast.ClassDef))
        found += filter(None, map(ast.get_docstring, definitions))
    return found


def check_order(project: Project, place: Position) -> None:
    """Raise `MergeConflict` if a statement needs a name at once that its file only defines further down."""
    cell = place.cell
    future = any("annotations" in one.bindings for one in project.files[cell.file])
    parts = run_at_once(place.node, annotations=not future)
    for name in sorted({part.id for part in parts if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Load)}):
        found = [one for one in project.bound(cell.file, name) if one.node is not place.node]
        here = (project.cells.index(cell), place.node.lineno)
        if found and not project.executed and (project.cells.index(found[0].cell), found[0].node.lineno) > here:
            text = f"the run's code for {place.where} needs {name}, which is only defined in {found[0].where}"
            raise MergeConflict(f"{text}; move {name} up")
