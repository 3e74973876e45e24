"""Reads IPython's syntax as the calls that IPython makes of it. Unlike its transformer, this keeps each line's number.

Code that a magic only times or silences becomes plain statements, so that it can be read and changed like any other.
What `%%timeit` assigns stays in a function, as it does in IPython.
"""

from __future__ import annotations

import ast
import re
from itertools import accumulate
from typing import NamedTuple

from hexdag_lab.core.base.safe_text import python_lines

from .code.slicing import bound_by
from .code.syntax import parsed, tree_or_none

_WRAPPERS = ("time", "timeit", "capture", "prun")
_CELL_MAGIC = re.compile(r"\s*%%(?P<name>\S+)\s*(?P<rest>.*)")
_MAGIC = re.compile(r"(?P<indent>\s*)(?P<target>\w[\w.,\[\]'\" ]*=\s*)?(?P<mark>%|!!?)(?P<command>.*)")
_HELP = re.compile(r"(\s*)(\?+\s*[\w.%*]+|[\w.%*]+\?+)\s*")
_INSTALL = re.compile(r"^(\s*)(?=(pip|conda) install )")
#: The options of the magics that take code after them: flags, of which the last may have a value.
_OPTIONS = {
    "timeit": re.compile(r"(-(?=[tcqonrpv])[tcqo]*([nrp]\s*\S+|v\s*(?P<result>\w+))?(\s+|$))*"),
    "prun": re.compile(r"(-(?=[rqlsTD])[rq]*([lsTD]\s*\S+)?(\s+|$))*"),
}
_TIMED = "_timeit"  #: the function that holds the code of a `%%timeit` cell
_FIRST_PROMPT = re.compile(r"\s*(>>>|In \[\d+\]:( |$))")
_PROMPT = re.compile(r"^\s*(>>>|In \[\d+\]:|\.{3,}:|\.\.\.(?= |$)) ?")
#: A magic without its %. A variable of that name would win, so common names count only where they cannot be Python.
_AUTOMAGIC = re.compile(
    r"(cd|cp|ll|ls|mkdir|mv|pwd|rm|whos?)($| +[-/][\w-])"
    r"|(cat|cd|conda|cp|env|ll|load_ext|ls|mamba|matplotlib|mkdir|mv|pip|pylab|rm|rmdir|run|time|timeit|uv)"
    r" +(?!(and|if|in|is|not|or) )[\w.~'\"$]"
)


def translate_cell(text: str) -> tuple[list[str], ast.Module]:
    """Return each line of a cell as Python, and the syntax tree of those lines. Raises `SyntaxError`."""
    lines = python_lines(text)
    first_code = next((line for line in lines if _is_code(line)), "")
    if _FIRST_PROMPT.match(first_code):
        _strip_prompts(lines, 0)
    filled = [index for index, line in enumerate(lines) if line.strip()]
    if len(filled) == 1 and _AUTOMAGIC.match(lines[filled[0]]):
        lines[filled[0]] = "%" + lines[filled[0]]
    headers = _translate_cell_magics(lines, filled)
    lines, tree = _translate_body(lines)
    for header in reversed(headers):
        tree.body = header.wrap(tree.body)
    return lines, tree


class _Header(NamedTuple):
    """The first line of a `%%timeit` or `%%prun` cell, which may have code after its options."""

    name: str
    rest: str
    line: int

    def wrap(self, body: list[ast.stmt]) -> list[ast.stmt]:
        """Return the statements that have the effect of the whole cell, run once."""
        code, result = _split_options(self.name, self.rest)
        statements = [*self._parse(code), *body]
        if self.name == "timeit" and any(map(bound_by, statements)):
            statements = self._in_function(statements)
        if result:  # later cells may use the variable that it names
            return [*self._parse(_shell_call("run_line_magic", "timeit", f"-n1 -r1 -q -v {result} pass")), *statements]
        return statements

    def _parse(self, code: str) -> list[ast.stmt]:
        _, tree = translate_cell("\n" * (self.line - 1) + code)
        return tree.body

    def _in_function(self, statements: list[ast.stmt]) -> list[ast.stmt]:
        """Wraps `statements` in a function and a call of it, so that their variables are local."""
        last = statements[-1]
        [function] = self._parse(f"def {_TIMED}(): pass")
        assert isinstance(function, ast.FunctionDef)
        function.body = statements
        function.end_lineno = last.end_lineno
        function.end_col_offset = last.end_col_offset
        [call] = parsed(f"{_TIMED}()").body
        for node in ast.walk(call):  # it has no text, and stands at the end of the cell
            if isinstance(node, ast.stmt | ast.expr):
                node.lineno = node.end_lineno = last.end_lineno or last.lineno
                node.col_offset = node.end_col_offset = last.end_col_offset or 0
        return [function, call]


def _split_options(name: str, rest: str) -> tuple[str, str]:
    """Return the code after a magic's options, and the variable in which they ask for its result."""
    rest = rest.lstrip()
    options = _OPTIONS[name].match(rest)
    assert options is not None
    return rest[options.end() :], options.groupdict().get("result") or ""


def _is_code(line: str) -> bool:
    return bool(line.strip()) and not line.lstrip().startswith("#")


def _strip_prompts(lines: list[str], start: int) -> None:
    lines[start:] = [_PROMPT.sub("", line) for line in lines[start:]]


def _translate_body(lines: list[str]) -> tuple[list[str], ast.Module]:
    """Translates the line magics of a cell, which may be indented as a whole. Returns its lines and its syntax tree."""
    code = list(filter(_is_code, lines))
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


def _translate_cell_magics(lines: list[str], filled: list[int]) -> list[_Header]:
    """Rewrites the `%%` magics that begin a cell, in place. Returns those whose options still have to be read."""
    headers = []
    for index in filled:
        magic = _CELL_MAGIC.fullmatch(lines[index].rstrip())
        if magic is None:
            break
        name, rest = magic.groups()
        if name not in _WRAPPERS:
            body = lines[index + 1 :]
            call = _shell_call("run_cell_magic", name, rest, "\n".join(body).removesuffix("\n") + "\n")
            lines[index:] = [call, *[""] * len(body)]
            break
        lines[index] = ""
        if name in _OPTIONS:
            headers.append(_Header(name, rest, index + 1))
        if name == "capture" and re.search(r"(^| )\w+$", rest):  # later cells may use the variable that it names
            lines[index] = _shell_call("run_cell_magic", name, rest, "pass")
    return headers


def _translate_line_magics(lines: list[str]) -> ast.Module:
    """Parses `lines`, translating each line that Python rejects, so that strings and continued lines stay."""
    while True:
        try:
            return parsed("\n".join(lines))
        except SyntaxError as error:
            index = min(error.lineno or 1, len(lines)) - 1
            if lines[index].lstrip().startswith(">>>"):  # pasted below the user's own code
                _strip_prompts(lines, index)
                continue
            end = index
            while lines[end].endswith("\\") and end + 1 < len(lines):
                end += 1
            python = _translate_line(" ".join(line.removesuffix("\\") for line in lines[index : end + 1]))
            if python is None:
                raise
            lines[index : end + 1] = [python, *[""] * (end - index)]


def _translate_line(line: str) -> str | None:
    """The Python for a line with a magic, a shell command or a `?`; None for any other line."""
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
    if name == "time" and rest and not rest.lstrip().startswith("--"):
        return indent + target + rest.lstrip()
    if name in _OPTIONS and not target and (code := _plain_code(name, rest)):
        return indent + code
    return indent + target + _shell_call("run_line_magic", name, rest)


def _plain_code(name: str, rest: str) -> str:
    """Return the code of `%timeit` or `%prun` if it has the same effect without the magic; else ""."""
    code, result = _split_options(name, rest)
    tree = tree_or_none(code)
    if tree is None or not tree.body or result:
        return ""
    if name == "timeit" and any(map(bound_by, tree.body)):
        return ""
    return code  # one call has the effect of the thousands that would be timed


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
    """The statements inside a translated magic that wraps Python code, such as `%time`; none for other calls."""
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
