"""Reads IPython's syntax as the calls that IPython makes of it. Unlike its transformer, this keeps each line's number.

Code that a magic only times or silences becomes plain statements, so that it can be read and changed like any other.
"""

from __future__ import annotations

import ast
import re
from itertools import accumulate

from ..base.safe_text import python_lines
from .code.syntax import parsed, tree_or_none

_WRAPPERS = ("time", "timeit", "capture", "prun")
_CELL_MAGIC = re.compile(r"\s*%%(?P<name>\S+)\s*(?P<rest>.*)")
_MAGIC = re.compile(r"(?P<indent>\s*)(?P<target>\w[\w.,\[\]'\" ]*=\s*)?(?P<mark>%|!!?)(?P<command>.*)")
_HELP = re.compile(r"(\s*)(\?+\s*[\w.%*]+|[\w.%*]+\?+)\s*")
_INSTALL = re.compile(r"^(\s*)(?=(pip|conda) install )")
_OPTIONS = re.compile(r"^(-[nrpls]\s*\w+\s+|-[qtco]\s+)+")
#: A magic without its %. A variable of that name would win, so common names count only where they cannot be Python.
_AUTOMAGIC = re.compile(
    r"(cd|cp|ll|ls|mkdir|mv|pwd|rm|whos?)($| +[-/][\w-])"
    r"|(cat|cd|conda|cp|env|ll|load_ext|ls|mamba|matplotlib|mkdir|mv|pip|pylab|rm|rmdir|run|time|timeit|uv)"
    r" +(?!(and|if|in|is|not|or) )[\w.~'\"$]"
)


def translate_cell(text: str) -> tuple[list[str], ast.Module]:
    """Return each line of a cell as Python, and the syntax tree of those lines. Raises `SyntaxError`."""
    lines = python_lines(text)
    filled = [index for index, line in enumerate(lines) if line.strip()]
    if len(filled) == 1 and _AUTOMAGIC.match(lines[filled[0]]):
        lines[filled[0]] = "%" + lines[filled[0]]
    _translate_cell_magics(lines, filled)

    code = [line for line in lines if line.strip() and not line.lstrip().startswith("#")]
    if not code or not code[0][0].isspace():
        return lines, _translate_line_magics(lines)
    lines.insert(0, "if True:")  # as in the body of `if __name__ == "__main__"`
    try:
        tree = _translate_line_magics(lines)
    except SyntaxError as error:
        error.lineno = max(1, (error.lineno or 1) - 1)
        raise
    block, *rest = ast.increment_lineno(tree, -1).body
    assert isinstance(block, ast.If)
    return lines[1:], ast.Module([*block.body, *rest], [])


def _translate_cell_magics(lines: list[str], filled: list[int]) -> None:
    for index in filled:
        magic = _CELL_MAGIC.fullmatch(lines[index].rstrip())
        if magic is None:
            return
        name, rest = magic.groups()
        if name not in _WRAPPERS:
            body = lines[index + 1 :]
            call = _shell_call("run_cell_magic", name, rest, "\n".join(body).removesuffix("\n") + "\n")
            lines[index:] = [call, *[""] * len(body)]
            return
        lines[index] = ""
        if name == "capture" and re.search(r"(^| )\w+$", rest):  # later cells may use the variable that it names
            lines[index] = _shell_call("run_cell_magic", name, rest, "pass")


def _translate_line_magics(lines: list[str]) -> ast.Module:
    """Only a line at which Python stops is read as a magic, so that strings and continued lines stay as they are."""
    while True:
        try:
            return parsed("\n".join(lines))
        except SyntaxError as error:
            index = min(error.lineno or 1, len(lines)) - 1
            end = index
            while lines[end].endswith("\\") and end + 1 < len(lines):
                end += 1
            python = _translate_line(" ".join(line.removesuffix("\\") for line in lines[index : end + 1]))
            if python is None:
                raise
            lines[index : end + 1] = [python, *[""] * (end - index)]


def _translate_line(line: str) -> str | None:
    if question := _HELP.fullmatch(line):
        return f"{question[1]}pass"
    magic = _MAGIC.fullmatch(_INSTALL.sub(r"\1%", line).rstrip())
    if magic is None:
        return None
    indent, target, mark, command = magic.groups("")
    if mark == "!" and not target:
        return indent + _shell_call("system", command)
    if mark != "%":
        return indent + target + _shell_call("getoutput", command)
    name, _, rest = command.strip().partition(" ")
    if name == "time" and rest:
        return indent + target + rest.lstrip()
    if name in ("timeit", "prun") and not target:
        code = _OPTIONS.sub("", rest.lstrip())
        match tree_or_none(code):
            case ast.Module(body=[ast.Expr()]):  # one call has the effect of the thousands that would be timed
                return indent + code
    return indent + target + _shell_call("run_line_magic", name, rest)


def _shell_call(method: str, *arguments: str) -> str:
    return f"get_ipython().{method}({', '.join(map(repr, arguments))})"


class ExportedWrappers(ast.NodeTransformer):
    """Takes timed code out of the strings in which nbconvert's scripts have it."""

    def visit_Expr(self, node: ast.Expr) -> list[ast.stmt]:
        """Unwrap `%time f()` or a cell."""
        return _wrapped_statements(node.value) or [node]

    def visit_Assign(self, node: ast.Assign) -> ast.Assign:
        """Unwrap `x = %time f()`."""
        match _wrapped_statements(node.value):
            case [ast.Expr(value=value)] if isinstance(node.value, ast.Call) and _is_time(node.value):
                node.value = value
        return node


def _is_time(call: ast.Call) -> bool:
    return ast.unparse(call.args[0]) == "'time'"


def _wrapped_statements(call: ast.expr) -> list[ast.stmt]:
    match call:
        case ast.Call(ast.Attribute(ast.Call(ast.Name("get_ipython")), method), arguments):
            texts = [getattr(argument, "value", None) for argument in arguments]
        case _:
            return []
    match method, texts:
        case "run_line_magic", [name, str(line)] if name in _WRAPPERS:
            cell = f"%{name} {line}"
        case "run_cell_magic", [name, str(line), str(body)] if name in _WRAPPERS:
            cell = f"%%{name} {line}\n{body}"
        case _:
            return []
    try:
        lines, tree = translate_cell(cell)
    except SyntaxError:  # IPython reports it when the line runs
        return []
    _move_into(call, tree, lines)
    return tree.body


def _move_into(call: ast.expr, tree: ast.Module, lines: list[str]) -> None:
    """Give all parts of a tree the lines of a call, and columns that keep their order."""
    starts = [0, *accumulate((len(line.encode()) + 1 for line in lines), initial=call.col_offset)]
    for node in ast.walk(tree):
        position = vars(node)
        if "lineno" in position:
            position["col_offset"] += starts[position["lineno"]]
            position["end_col_offset"] += starts[position["end_lineno"]]
            position.update(lineno=call.lineno, end_lineno=call.end_lineno)
