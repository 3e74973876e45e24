"""Moves the imports of built-in agents to the user's imports, and removes those that the change has left unused."""

from __future__ import annotations

import ast
import re
from collections.abc import Collection, Iterator, Sequence
from itertools import accumulate
from pathlib import PurePosixPath

from hexdag_lab.core.dag.code.source import import_block
from hexdag_lab.core.dag.code.syntax import ImportStatement, lines_of, single_imports
from hexdag_lab.judge.file_changes.text_edits import TextEdit, margin_at, span

from .code import ParsedCode
from .kinds import kind_of

_MODEL_LIBRARY = re.compile(r"import (xgboost|lightgbm|catboost)\b")
_CONTEXT_LENGTH = 40  #: the characters above an import by which we find its place in the user's code


def imports_in(code: Sequence[ParsedCode]) -> set[tuple[str, str]]:
    """Return a pair for each imported name: the module that imports it ("" for the file), and the statement."""
    return {
        (_file_of(text), line)
        for text in code
        for node in text.nodes
        if isinstance(node, ImportStatement)
        for line in single_imports(node).values()
    }


def _file_of(text: ParsedCode) -> str:
    return text.key if isinstance(text.key, str) else ""


def tidy_imports(
    code: Sequence[ParsedCode], before: Sequence[ParsedCode], added: Collection[str], kept: Collection[str], last: int
) -> list[ParsedCode]:
    """Return the code with tidy imports.

    Args:
        code: The changed code.
        before: The user's code.
        added: The import statements of built-in agents, each for one name.
        kept: The names whose imports stay, even if this code no longer uses them.
        last: The last cell or block that may change. The number of statements below it must stay.
    """
    tidied = _move_and_remove(code, before, added, kept, last)
    new_imports = [line for file, line in imports_in(tidied) - imports_in(before) if not file and line in added]
    refills = _choose_refills(before, tidied, new_imports)
    if not refills:
        return tidied
    # Start again without these imports, so that they leave no trace among the file's first ones.
    for line in refills.values():
        pairs = zip(code, before, strict=True)
        code = [text if _file_of(text) else _without(text, line, last, old) for text, old in pairs]
    tidied = _move_and_remove(code, before, added, kept, last)
    for index, line in refills.items():
        tidied[index] = _append_line(tidied[index], line)
    return tidied


def _choose_refills(
    before: Sequence[ParsedCode], tidied: Sequence[ParsedCode], lines: Collection[str]
) -> dict[int, str]:
    """Return which new model's import goes into each cell of imports that would be left empty, by its index."""
    cells = [index for index, text in enumerate(before) if not _file_of(text)]
    emptied = [index for index in cells if _only_imports(before[index]) and not tidied[index].statements]
    refills: dict[int, str] = {}
    for line in sorted(lines):
        name = line.split()[-1]
        if kind_of(name) is None:
            continue
        uses = (index for index in cells if index not in emptied and _is_used([tidied[index]], "", name))
        first_use = min(uses, default=0)
        free = [index for index in emptied if index < first_use and index not in refills]
        if free:
            refills[max(free)] = line
    return refills


def _only_imports(cell: ParsedCode) -> bool:
    return bool(cell.statements) and all(isinstance(statement, ImportStatement) for statement in cell.statements)


def _append_line(cell: ParsedCode, line: str) -> ParsedCode:
    """Return the cell with a line appended, below any comments that it still has."""
    end = len(cell.text.rstrip())
    return cell.with_edits([TextEdit(end, end, f"\n{line}" if end else line)])


def _move_and_remove(
    code: Sequence[ParsedCode], before: Sequence[ParsedCode], added: Collection[str], kept: Collection[str], last: int
) -> list[ParsedCode]:
    """Move the added imports to the user's, and remove the imports that the change has left unused."""
    code = list(code)
    for file, line in sorted(imports_in(code)):
        name = line.split()[-1].partition(".")[0]
        if name == "*":  # we cannot tell which names it binds
            continue
        is_added = line in added and (file, line) not in imports_in(before)
        if not _is_used(code, file, name) and (is_added or not _is_passed_on(code, file, name)):
            # Another plain `import` may be there for its side effect.
            is_removable = line.startswith("from ") or _MODEL_LIBRARY.match(line)
            if is_added or (_is_used(before, file, name) and name not in kept and is_removable):
                code = [_without(text, line, last) if _file_of(text) == file else text for text in code]
        elif is_added:
            code = _move_import(code, before, file, line, last)
    return code


def _is_used(code: Sequence[ParsedCode], file: str, name: str) -> bool:
    for text in code:
        if _file_of(text) == file and name in text.text:
            words = (node.id for node in text.nodes if isinstance(node, ast.Name))
            if name in words or not text.statements or re.search(rf"(?m)^\s*[%!].*\b{name}\b", text.text):
                return True
    return False


def _is_passed_on(code: Sequence[ParsedCode], module: str, name: str) -> bool:
    """Whether the user's other code gets a name by way of the module that imports it."""
    stem = PurePosixPath(module).stem
    for node in (node for text in code for node in text.nodes):
        match node:
            case ast.ImportFrom(str(source), names) if source.rpartition(".")[2] == stem:
                if any(alias.name in (name, "*") for alias in names):
                    return True
            case ast.Attribute(ast.Name(owner), attribute) if (owner, attribute) == (stem, name):
                return True
    return False


def _move_import(
    code: list[ParsedCode], before: Sequence[ParsedCode], file: str, line: str, last: int
) -> list[ParsedCode]:
    """Move an import line to the user's own imports. If none of those may change, leave it where it is."""
    rest = [_without(text, line, last, old) for text, old in zip(code, before, strict=True)]
    name = line.split()[-1]
    places = []
    for index, text in enumerate(rest):
        if _file_of(text) != file:
            continue
        uses = [node.lineno for node in text.nodes if isinstance(node, ast.Name) and node.id == name]
        above = [node for node in text.statements if not uses or node.lineno < min(uses)]
        places += [(index, block) for block in import_block.import_blocks(above)]
        if uses:
            break
    # The file's very first imports may only set up the notebook or the path.
    places.sort(key=lambda place: not _has_package(place[1], "numpy", "pandas", "polars", "sklearn"))
    # A line such as `matplotlib.use("Agg")` may part the imports at the top.
    package = line.split()[1].partition(".")[0]
    if places:
        top = [place for place in places if place[0] == places[0][0] and _is_at_top(rest[place[0]], place[1])]
        places = [place for place in top if _has_package(place[1], package)] + places
    for index, block in places:
        text = rest[index]
        edit = _difference(text.text, import_block.with_import(text.text, _relatives_in(block, line), line))
        if text.allows(edit, is_inert=True) and _is_above(text, edit, last):
            rest[index] = text.with_edits([edit])
            return rest
    return code


def _relatives_in(block: Sequence[ImportStatement], line: str) -> Sequence[ImportStatement]:
    """Return the imports from the same package as `line`, with which it should stand, or else the whole block."""
    package = line.split()[1].partition(".")[0]
    relatives = [node for node in block if isinstance(node, ast.ImportFrom) and _has_package([node], package)]
    return relatives if relatives and line.startswith("from ") else block


def _is_at_top(text: ParsedCode, block: Sequence[ImportStatement]) -> bool:
    above = text.statements[: text.statements.index(block[0])]
    return all(isinstance(statement, ImportStatement | ast.Expr) for statement in above)


def _has_package(block: Sequence[ImportStatement], *packages: str) -> bool:
    return any(import_block.module_in(node).partition(".")[0] in packages for node in block)


def _difference(old: str, new: str) -> TextEdit:
    """Return the edit of whole lines that makes one text of another."""
    before = lines_of(old)
    after = lines_of(new)
    start = 0
    while before and after and before[0] == after[0]:
        start += len(before.pop(0))
        after.pop(0)
    while before and after and before[-1] == after[-1]:
        before.pop()
        after.pop()
    return TextEdit(start, start + len("".join(before)), "".join(after))


def _is_above(text: ParsedCode, edit: TextEdit, last: int) -> bool:
    return edit.end <= sum(len(piece.text) for piece in text.pieces if isinstance(piece.key, str) or piece.key <= last)


def _without(text: ParsedCode, line: str, last: int, old: ParsedCode | None = None) -> ParsedCode:
    """Return the text without an import line. With `old`, the blank lines that came with it go too."""
    edits = [edit for edit in _removals(text, line, old) if text.allows(edit, is_inert=True)]
    return text.with_edits(edit for edit in edits if _is_above(text, edit, last))


def _removals(text: ParsedCode, line: str, old: ParsedCode | None) -> Iterator[TextEdit]:
    """Yield the edits that remove the import `line`, with the comment and blank lines that belong to it."""
    for node in text.nodes:
        if not isinstance(node, ImportStatement) or line not in single_imports(node).values():
            continue
        start, end = span(text.text, node)
        written = text.text[start:end]
        if len(node.names) > 1:
            name = re.escape(line.partition("import ")[2])
            pattern = rf"\n[ \t]*{name},[ \t]*(?=\n)|(?<![\w.]){name}\s*,[ \t]*(?=\w)|,\s*{name}\b"
            head, mark, names = written.partition("import")
            yield TextEdit(start, end, head + mark + re.sub(pattern, "", names, count=1))
            continue
        start -= len(margin_at(text.text, start))
        ending = re.match(r"[ \t]*(#.*)?(\n|\Z)", text.text[end:])
        siblings = getattr(text.parents.get(node), "body", text.statements)
        is_alone = len(siblings) == 1 and node in text.parents
        if ending is None or is_alone or text.text[:start][-1:] not in ("", "\n"):
            continue
        end += ending.end()
        above = text.text[:start]
        below = text.text[end:]
        comment = re.search(r"(?im)^[ \t]*#+ *import.*\n\Z", above)
        if comment and not re.match(r"[ \t]*(from|import) ", below):  # it is about this line alone
            start = comment.start()
            above = above[:start]
        if not below.strip():
            start = len(above.rstrip("\n"))
            if above.strip() and text.text.endswith("\n"):  # the file's last line keeps its line break
                start += 1
            yield TextEdit(start, len(text.text), "")
            continue
        blank = len(below) - len(below.lstrip("\n"))
        is_first = not above.strip() or above.endswith("\n\n")
        came_with_it = old is not None and _had_no_gap(text, start, old)
        if is_first or came_with_it:
            end += blank
        yield TextEdit(start, end, "")


def _had_no_gap(text: ParsedCode, offset: int, old: ParsedCode) -> bool:
    """Whether the user's code went on without a blank line where an agent has put an import."""
    starts = accumulate((len(piece.text) for piece in text.pieces), initial=0)
    for start, original in zip(starts, old.pieces, strict=False):
        if start == offset:
            return not original.text.startswith("\n")
    return re.search(re.escape(text.text[:offset][-_CONTEXT_LENGTH:]) + r"[^\n]", old.text) is not None
