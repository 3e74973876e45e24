"""What a node is called: by its heading, by its comment, or by its first telling line."""

from __future__ import annotations

import ast
import re
from collections.abc import Mapping, Sequence
from pathlib import Path

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import bound_by, changed_by
from hexdag_lab.core.dag.code.syntax import ImportStatement, attribute_chain, body_of, lines_of, run_at_once
from hexdag_lab.lab.pull.notebook_json import cells_of

from .blocks import CodeBlock

IMPORTS = "imports"  #: the title of a cell that does no more
MAX_TITLE_LENGTH = 60
MAX_WORD_LENGTH = 16
MAX_SEARCHED_LENGTH = 10_000  #: of a Markdown cell, which may hold a whole image
_HEADING = re.compile(r"^ {0,3}(#{1,6}) *(\S.*)|<h([1-6])[^>]*>(.+?)</h|\A\s*\*\*(.+?)\*\*:?\s*\Z", re.MULTILINE)
_FENCED_CODE = re.compile(r"^```.*?^```", re.MULTILINE | re.DOTALL)
_MARKUP = re.compile(r"<[^>]*>|[*`]|\]\([^)]*\)|\[")
_NUMBERING = re.compile(r"^(step\s*)?\d{1,2}(\.\d{1,2})*[.):\s-]+", re.IGNORECASE)
_NO_TITLE = re.compile(r"!/|.*coding[:=]|In ?\[|hexdag:|noqa|type:|import(ing)?\b", re.IGNORECASE)
_DECORATION = " \t#=-–─━═*_~%:."


def headings_of(path: Path, texts: Mapping[int, str]) -> dict[int, str]:
    """Return the heading above each cell that has one. `texts` may be of an earlier version of the notebook."""
    by_text: dict[str, str] = {}
    by_position: dict[int, str] = {}
    heading = ""
    for position, cell in enumerate(cells_of(path) if is_notebook(path.name) else (), 1):
        source = cell.get("source")
        text = "".join(map(str, source)) if isinstance(source, str | list) else ""
        if cell.get("cell_type") == "markdown":
            heading = _last_heading(text, is_first_cell=position == 1) or heading
        elif cell.get("cell_type") == "code" and text.strip():
            by_text.setdefault(text, heading)
            if texts.get(position) == text or text not in texts.values():  # it has not moved, or the user has edited it
                by_position[position] = heading
            if not _has_only_imports(text):  # the heading is rather that of the next cell
                heading = ""
    headings = {position: by_position.get(position, by_text.get(text, "")) for position, text in texts.items()}
    return {position: heading for position, heading in headings.items() if heading}


def _has_only_imports(text: str) -> bool:
    body = body_of(text)
    return bool(body) and all(isinstance(node, ImportStatement) for node in body)


def _last_heading(markdown: str, *, is_first_cell: bool) -> str:
    matches = list(_HEADING.finditer(_FENCED_CODE.sub("", markdown[:MAX_SEARCHED_LENGTH])))
    if is_first_cell and matches and (matches[0][1] == "#" or matches[0][3] == "1"):
        del matches[0]  # the title of the whole notebook
    if not matches:
        return ""
    return _plain(_MARKUP.sub("", matches[-1][2] or matches[-1][4] or matches[-1][5]))


def _plain(heading: str) -> str:
    """Return a heading without its number and its ornaments; "" if it is about imports, or has no words."""
    text = _NUMBERING.sub("", heading.strip(_DECORATION)).strip(_DECORATION)
    has_words = any(character.isalpha() for character in text)
    return text if has_words and not _NO_TITLE.match(text) else ""


def name_block(block: CodeBlock, heading: str, handed_on: Sequence[str]) -> tuple[str, str]:
    """Return its title, and a word for it. `handed_on` are its variables that lead on to the score."""
    if block.only_imports:
        return IMPORTS, IMPORTS
    user_title = masked_code(heading) or _first_comment(masked_code(block.text))
    title = user_title or _first_line(block)
    word = user_title if 0 < len(user_title) <= MAX_WORD_LENGTH else _word_from_code(block, handed_on) or title
    return _shorten(title, MAX_TITLE_LENGTH), _shorten(word, MAX_WORD_LENGTH)


def _first_comment(text: str) -> str:
    """Return the first comment above the code that is no code itself. Imports and magics may stand before it."""
    for line in map(str.strip, lines_of(text)):
        if line.startswith("#"):
            words = _plain(line)
            is_code = body_of(line.lstrip("# ")) and any(sign in line for sign in "=([")
            if words and not is_code and not line.lstrip("# ").startswith(("!", "from ")):
                return words
        elif line and not line.startswith(("import ", "from ", "%")):
            break
    return ""


def _first_line(block: CodeBlock) -> str:
    """Prefer a statement that makes something to one that only shows, or sets up a library."""
    nodes = [statement.node for statement in block.statements if not isinstance(statement.node, ImportStatement)]
    imports = [statement.node for statement in block.statements if isinstance(statement.node, ImportStatement)]
    imported = {name for node in imports for name in bound_by(node)}
    telling = [node for node in nodes if not _is_setup(node, imported)]
    if telling and not isinstance(telling[0], ast.Raise):  # a cell that is not Python is one `raise`
        return _spell(next(filter(_makes_something, telling), telling[0]))
    if imported:
        return IMPORTS
    return next(line.strip() for line in lines_of(masked_code(block.text)) if line.strip())


def _makes_something(node: ast.stmt) -> bool:
    match node:
        case ast.Assign(value=ast.List(elts=[]) | ast.Dict(keys=[])):  # the loop below it tells more
            return False
    return bool(bound_by(node) or changed_by(node))


def _is_setup(node: ast.stmt, imported: set[str]) -> bool:
    """Whether a statement is a magic, or sets up an imported library, as `warnings.filterwarnings("ignore")` does."""
    if not (isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)):
        return False
    has_variables = any(isinstance(part, ast.Name) for value in node.value.args for part in ast.walk(value))
    is_of_import = not has_variables and not imported.isdisjoint(attribute_chain(node.value.func)[:1])
    return is_of_import or ast.unparse(node).startswith("get_ipython()")


def _spell(node: ast.stmt) -> str:
    """Return a statement as one short line for a title, with its secrets masked."""
    shown: ast.AST = node
    match node:
        case ast.FunctionDef(name) | ast.AsyncFunctionDef(name):
            return f"def {name}"
        case ast.ClassDef(name):
            return f"class {name}"
        case ast.Assign(targets=[ast.Tuple()], value=ast.Call() as call):  # the names alone would fill a node
            shown = call
    return masked_code(ast.unparse(shown)).partition("\n")[0]


def _word_from_code(block: CodeBlock, handed_on: Sequence[str]) -> str:
    parts = (part for statement in block.statements for part in run_at_once(statement.node))
    chains = (attribute_chain(part.func) for part in parts if isinstance(part, ast.Call))
    called = {chain[-1] for chain in chains if chain}
    if "train_test_split" in called:
        return "split"
    if any(name.startswith("read_") for name in called):
        return "load"
    return handed_on[0] if handed_on else ""


def _shorten(text: str, length: int) -> str:
    line = " ".join(safe_line(text).split())
    return line if len(line) <= length else f"{line[: length - 1].rstrip()}…"
