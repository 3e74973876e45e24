"""Adds an import to a block of imports, where isort and ruff would put it. The other lines keep their order.

A "block" is a run of import statements. `body` are always the statements of `text`, which may have magics.
"""

from __future__ import annotations

import ast
import re
import sys
from collections.abc import Callable, Iterator, Sequence
from enum import IntEnum
from itertools import groupby, pairwise

from hexdag_lab.core.dag.code.own_code import package_of
from hexdag_lab.core.dag.code.syntax import Function, ImportStatement, lines_of, parsed

WIDTH = 88  #: a longer import gets a line for each name, which isort accepts at any line length

_Key = tuple[object, ...]


class _Section(IntEnum):
    FUTURE = 0
    STANDARD = 1
    INSTALLED = 2
    OWN = 3
    RELATIVE = 4


def import_blocks(body: Sequence[ast.stmt]) -> list[list[ImportStatement]]:
    """Return the blocks of imports among some statements."""
    runs = groupby(body, key=lambda statement: isinstance(statement, ImportStatement))
    return [[part for part in run if isinstance(part, ImportStatement)] for is_import, run in runs if is_import]


def module_in(statement: ImportStatement) -> str:
    """Return the module that a statement imports, or imports from."""
    if isinstance(statement, ast.Import):
        return statement.names[0].name
    return "." * statement.level + (statement.module or "")


def with_import(
    text: str, block: Sequence[ImportStatement], new: str, is_own: Callable[[str], bool] = lambda module: False
) -> str:
    """Return a text whose block also has the import of one name. `is_own` says which modules are the project's."""
    [statement] = parsed(new).body
    assert isinstance(statement, ImportStatement)
    lines = lines_of(text)
    newline = next(iter(re.findall(r"\r\n?|\n", text)), "\n")
    lacks_end = not text.endswith(("\n", "\r"))
    lines[-1] += newline * lacks_end
    partner = None if "#" in new else _partner(lines, block, statement)
    if partner is None:
        index, added = _place(lines, block, statement, new, is_own)
        end, margin = index, _margin(lines[block[0].lineno - 1])
    else:
        index, end, added = _joined(lines, partner, statement.names[0])
        margin = _margin(lines[partner.lineno - 1])
    lines[index:end] = [(margin + line if line else "") + newline for line in added]
    return "".join(lines).removesuffix(newline * lacks_end)


def spaced(text: str, body: Sequence[ast.stmt]) -> str:
    """Return a text with two blank lines between a block and a function or class, and one before other code."""
    lines = lines_of(text)
    for last, following in reversed(list(_block_ends(body))):
        start = end = last.end_lineno or 0
        while not lines[end].strip():
            end += 1
        ending = lines[start - 1][len(lines[start - 1].rstrip("\r\n")) :]
        lines[start:end] = [ending] * (2 if isinstance(following, Function | ast.ClassDef) else 1)
    return "".join(lines)


def _block_ends(body: Sequence[ast.stmt]) -> Iterator[tuple[ast.stmt, ast.stmt]]:
    for last, following in pairwise(body):
        is_end = isinstance(last, ImportStatement) and not isinstance(following, ImportStatement)
        if is_end and following.lineno != last.end_lineno:
            yield last, following


# -- a name joins a statement


def _partner(lines: list[str], block: Sequence[ImportStatement], new: ImportStatement) -> ast.ImportFrom | None:
    """Return the statement that a name should join, if any."""
    if not _is_joinable(new):
        return None
    joinable = [part for part in block if isinstance(part, ast.ImportFrom) and _is_joinable(part)]
    modules = [module_in(part) for part in joinable]
    if module_in(new) not in modules or modules.count(module_in(new)) > 1:  # the user may write one name a line
        return None
    partner = joinable[modules.index(module_in(new))]
    own_lines = "".join(lines[partner.lineno - 1 : partner.end_lineno])
    has_inner_comment = "#" in own_lines and partner.lineno != partner.end_lineno
    if ";" in own_lines or (has_inner_comment and not _is_column(lines, partner)):
        return None
    return partner


def _is_joinable(statement: ImportStatement) -> bool:
    names_are_plain = all(alias.asname is None and alias.name != "*" for alias in statement.names)
    return isinstance(statement, ast.ImportFrom) and names_are_plain


def _is_column(lines: list[str], statement: ast.ImportFrom) -> bool:
    """Return whether each name of a statement has a line of its own, with a comma."""
    return all(re.fullmatch(r"\s+\w+,\s*(#.*\s*)?", lines[alias.lineno - 1]) for alias in statement.names)


def _joined(lines: list[str], partner: ast.ImportFrom, new: ast.alias) -> tuple[int, int, list[str]]:
    """Return the indexes of the lines that are replaced to add a name to a statement, and the lines in their place."""
    earlier = [alias for alias in partner.names if _name_key(alias.name) < _name_key(new.name)]
    margin = _margin(lines[partner.lineno - 1])
    if _is_column(lines, partner):
        index = earlier[-1].lineno if earlier else partner.lineno
        indent = _margin(lines[partner.names[0].lineno - 1]).removeprefix(margin)
        return index, index, [f"{indent}{new.name},"]
    names = [alias.name for alias in partner.names]
    names.insert(partner.names.index(earlier[-1]) + 1 if earlier else 0, new.name)
    end = partner.end_lineno or partner.lineno
    comment = "".join(re.findall(r"\s*#[^\r\n]*", lines[end - 1]))
    return partner.lineno - 1, end, _written(module_in(partner), names, margin, comment)


def _written(module: str, names: list[str], margin: str, comment: str = "") -> list[str]:
    line = f"from {module} import {', '.join(names)}{comment}"
    if len(margin + line) <= WIDTH:
        return [line]
    return [f"from {module} import ({comment}", *(f"    {name}," for name in names), ")"]


# -- a statement joins a section


def _place(
    lines: list[str], block: Sequence[ImportStatement], new: ImportStatement, text: str, is_own: Callable[[str], bool]
) -> tuple[int, list[str]]:
    """Return the index at which a statement is inserted, and its lines, with the blank line of a new section."""
    added = [text]
    if isinstance(new, ast.ImportFrom) and "#" not in text:
        added = _written(module_in(new), [ast.unparse(new.names[0])], _margin(lines[block[0].lineno - 1]))
    sections = _sections(lines, block, is_own)
    same_package = (sections[part] for part in block if _package(part) == _package(new))
    section = next(same_package, _section_of(new, is_own))
    peers = [part for part in block if sections[part] == section]
    if not peers:
        above = [part for part in block if sections[part] < section]
        return (above[-1].end_lineno or 0, ["", *added]) if above else (block[0].lineno - 1, [*added, ""])
    key = _order_of(peers)
    if above := [part for part in peers if key(part) <= key(new)]:
        return above[-1].end_lineno or 0, added
    index = peers[0].lineno - 1
    while peers[0] is not block[0] and lines[index - 1].lstrip().startswith("#"):
        index -= 1
    return index, added if index == peers[0].lineno - 1 else [*added, ""]


def _sections(
    lines: list[str], block: Sequence[ImportStatement], is_own: Callable[[str], bool]
) -> dict[ImportStatement, _Section]:
    """Return the section of each statement. A package in a later paragraph than the others counts as the project's."""
    sections = {part: _section_of(part, is_own) for part in block}
    installed = [part for part in block if sections[part] is _Section.INSTALLED]
    for above, part in pairwise(installed):
        between = "".join(lines[above.end_lineno : part.lineno - 1])
        if sections[above] is _Section.OWN or between.isspace():
            sections[part] = _Section.OWN
    return sections


def _section_of(statement: ImportStatement, is_own: Callable[[str], bool]) -> _Section:
    package = _package(statement)
    if not package:
        return _Section.RELATIVE
    if package == "__future__":
        return _Section.FUTURE
    if package in sys.stdlib_module_names:
        return _Section.STANDARD
    return _Section.OWN if is_own(module_in(statement)) else _Section.INSTALLED


def _package(statement: ImportStatement) -> str:
    return package_of(module_in(statement))


def _order_of(peers: Sequence[ImportStatement]) -> Callable[[ImportStatement], _Key]:
    """Return the key by which a section is sorted: `import` before `from`, unless the file sorts by module alone."""
    is_usual, is_by_module = (sorted(peers, key=key) == list(peers) for key in (_usual_key, _module_key))
    return _module_key if is_by_module and not is_usual else _usual_key


def _usual_key(statement: ImportStatement) -> _Key:
    return isinstance(statement, ast.ImportFrom), _module_key(statement)


def _module_key(statement: ImportStatement) -> _Key:
    module, first = module_in(statement), statement.names[0]
    name = module.lstrip(".")
    member = _name_key(first.name) if isinstance(statement, ast.ImportFrom) else ()
    return len(name) - len(module), _natural(name), member, first.asname or ""


def _name_key(name: str) -> _Key:
    """The sort key of an imported name: constants come first, then classes, then the rest."""
    is_constant = len(name) > 1 and name.isupper()
    return name != "*", not is_constant, not name[0].isupper(), _natural(name), name


def _natural(name: str) -> str:
    return re.sub(r"\d+", lambda number: number[0].zfill(12), name.lower())


def _margin(line: str) -> str:
    return line[: len(line) - len(line.lstrip(" \t"))]
