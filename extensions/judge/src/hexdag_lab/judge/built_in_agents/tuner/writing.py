"""Edits calls, imports and parameters in the owner's text, and leaves every other character as it is."""

from __future__ import annotations

import ast
import re
from collections.abc import Container, Mapping, Sequence

from hexdag_lab.core.dag.code.source import import_block
from hexdag_lab.core.dag.code.syntax import Function, first_line, has_no_effect, lines_of, name_nodes
from hexdag_lab.judge.file_changes.text_edits import TextEdit as TextEdit
from hexdag_lab.judge.file_changes.text_edits import edited as edited
from hexdag_lab.judge.file_changes.text_edits import margin_at
from hexdag_lab.judge.file_changes.text_edits import span as span

from .families import KnobValue, Verbatim
from .reading import EstimatorCall, TextKey, called_name, imported_names, nodes_in, statements_in
from .usage import OwnSearch

WIDTH = 100  #: of a line, beyond which the arguments of a changed call get lines of their own
_TIMED = re.compile(r"\s*([\w, ]+=\s*)?%time\s")


def spelled(value: KnobValue) -> str:
    """Return a value as code."""
    if isinstance(value, Verbatim):
        return str(value)
    return f'"{value}"' if isinstance(value, str) else repr(value)


def with_arguments(text: str, call: EstimatorCall, arguments: Mapping[str, str]) -> list[TextEdit]:
    """Return the edits that set some arguments of a call. Those that it has stay where they are."""
    edits = [TextEdit(*span(text, old), arguments[name]) for name, old in call.arguments.items() if name in arguments]
    new = {name: code for name, code in arguments.items() if name not in call.arguments}
    if not new:
        return edits
    if call.unpacked is not None:
        return [*edits, *_overriding(text, call.unpacked, new)]
    added = [f"{name}={code}" for name, code in new.items()]
    if not call.node.keywords:
        end = span(text, call.node)[1] - 1
        return [TextEdit(end, end, ", ".join(added))]
    last = call.node.keywords[-1]
    last_start, last_end = span(text, last)
    before = text[text.rfind("\n", 0, last_start) + 1 : last_start]
    separator = ", " if before.strip() else f",\n{before}"
    return [*edits, TextEdit(last_end, last_end, "".join(separator + argument for argument in added))]


def _overriding(text: str, unpacked: ast.expr, arguments: Mapping[str, str]) -> list[TextEdit]:
    """A keyword beside `**params` fails if the dict has it too, so this writes `**{**params, "depth": 3}`."""
    items = "".join(f', "{name}": {code}' for name, code in arguments.items())
    if isinstance(unpacked, ast.Dict) and unpacked.keys and unpacked.keys[-1]:
        _, end = span(text, unpacked.values[-1])
        return [TextEdit(end, end, items)]
    start, end = span(text, unpacked)
    if isinstance(unpacked, ast.BoolOp | ast.IfExp):
        return [TextEdit(start, start, "{**("), TextEdit(end, end, ")" + items + "}")]
    return [TextEdit(start, start, "{**"), TextEdit(end, end, items + "}")]


def with_call(text: str, call: ast.Call, function: str, arguments: Mapping[str, str]) -> TextEdit:
    """Return the edit that puts another call in the place of one. If each argument had a line, each gets one."""
    written = [f"{keyword}={code}" for keyword, code in arguments.items()]
    start, end = span(text, call)
    lines = {keyword.lineno for keyword in call.keywords}
    if not written or len(lines) < max(2, len(call.keywords)) or call.lineno in lines:
        return TextEdit(start, end, f"{function}({', '.join(written)})")
    margin = margin_at(text, span(text, call.keywords[0])[0])
    rows = "".join(f"\n{margin}{argument}," for argument in written)
    return TextEdit(start, end, f"{function}({rows}\n{margin_at(text, start)})")


def without_grid(text: str, search: OwnSearch) -> list[TextEdit]:
    """Return the edits that leave only the estimator of a search, or empty its grid if the file reads its results."""
    if search.is_read:
        return [TextEdit(*span(text, search.grid), "{}")]
    start, end = span(text, search.call)
    inner_start, inner_end = span(text, search.estimator)
    return [TextEdit(start, inner_start, ""), TextEdit(inner_end, end, "")]


def wrapped(text: str, call: EstimatorCall) -> str:
    """Return a text in which a long line with an estimator is broken up, at its outermost call or list."""
    number, line = call.node.lineno, lines_of(text)[call.node.lineno - 1]
    if len(line.rstrip()) <= WIDTH or _TIMED.match(line):
        return text
    for outer in nodes_in(text):
        if not isinstance(outer, ast.Call | ast.List) or not outer.lineno == outer.end_lineno == number:
            continue
        items = _items(outer)
        is_long = len(margin_at(line, 0)) + 4 + len(text[slice(*span(text, call.node))]) >= WIDTH
        if is_long and _only_names_precede(outer, call):  # its arguments need lines of their own anyway
            continue
        if items and (outer is call.node or any(call.node in ast.walk(item) for item in items)):
            start, end = span(text, outer)
            if isinstance(outer, ast.Call):
                start = text.index("(", span(text, outer.func)[1])
            margin = margin_at(text, start)
            rows = [text[start + 1 : end - 1].strip()]
            if len(margin) + 4 + len(rows[0]) > WIDTH:
                rows = [text[slice(*span(text, item))] + "," for item in items]
            if outer is call.node:
                rows = fill_lines(rows, WIDTH - len(margin) - 4)
            broken = "".join(f"\n{margin}    {row}" for row in rows) + f"\n{margin}"
            return edited(text, [TextEdit(start + 1, end - 1, broken)])
    return text


def _only_names_precede(outer: ast.Call | ast.List, call: EstimatorCall) -> bool:
    if not isinstance(outer, ast.Call) or called_name(outer) != "make_pipeline" or not call.node.keywords:
        return False
    return outer.args[-1:] == [call.node] and all(isinstance(step, ast.Name) for step in outer.args[:-1])


def fill_lines(arguments: Sequence[str], width: int) -> list[str]:
    """Return arguments, each with its comma, on as few lines as hold them."""
    lines = [arguments[0]]
    for argument in arguments[1:]:
        if len(lines[-1]) + len(argument) < width:
            lines[-1] += f" {argument}"
        else:
            lines.append(argument)
    return lines


def _items(outer: ast.Call | ast.List) -> list[ast.expr | ast.keyword]:
    """What may get a line each. In `Pipeline([…])`, that is what the list has."""
    if isinstance(outer, ast.List):
        return [*outer.elts]
    if len(outer.args) == 1 and isinstance(outer.args[0], ast.List) and not outer.keywords:
        return []
    return [*outer.args, *outer.keywords]


def after_steps(text: str, call: EstimatorCall, steps: Sequence[str]) -> tuple[TextEdit, TextEdit]:
    """Return the edits that put steps of a pipeline before an estimator."""
    start, end = span(text, call.node)
    listed = "".join(f"{step}, " for step in steps)
    if call.is_step:
        return TextEdit(start, start, listed), TextEdit(end, end, "")
    return TextEdit(start, start, f"make_pipeline({listed}"), TextEdit(end, end, ")")


def without_parameter(text: str, function: str, name: str) -> str:
    """Return a text in which a function lacks a parameter. An only parameter stays."""
    definition = next(part for part in statements_in(text) if isinstance(part, Function) and part.name == function)
    signature = definition.args
    defaults = [*[None] * (len(signature.args) - len(signature.defaults)), *signature.defaults, *signature.kw_defaults]
    parameters = [*signature.args, *signature.kwonlyargs]
    names = [parameter.arg for parameter in parameters]
    if signature.posonlyargs or signature.vararg or name not in names or len(names) == 1:
        return text
    spans = [
        (span(text, parameter)[0], span(text, default or parameter)[1])
        for parameter, default in zip(parameters, defaults, strict=True)
    ]
    index = names.index(name)
    is_first_of_several = index in (0, len(signature.args)) and index + 1 not in (len(names), len(signature.args))
    if is_first_of_several:
        return edited(text, [TextEdit(spans[index][0], spans[index + 1][0], "")])
    return edited(text, [TextEdit(spans[index - 1][1], spans[index][1], "")]) if index else text


def with_imports(
    texts: Mapping[TextKey, str], place: TextKey, line: int, modules: Mapping[str, str], above: Mapping[str, str]
) -> str:
    """Return one of some texts with the imports that it lacks at a line. `modules` has that of each name."""
    text = texts[place]
    known = imported_names(part for part in statements_in(text) if part.lineno < line)
    if isinstance(place, int):  # cells share their imports
        cells = (other for key, other in texts.items() if isinstance(key, int) and key < place)
        known = imported_names(part for cell in cells for part in statements_in(cell) if not part.col_offset) | known
    if isinstance(place, int) or not place.endswith(".py"):
        known = {**above, **known}
    for name, module in sorted(modules.items(), key=lambda item: item[::-1]):
        if known.get(name) != f"{module}.{name}":
            longer = with_import(text, module, name, line)
            line += longer.count("\n") - text.count("\n")
            text = longer
    return text


def with_import(text: str, module: str, name: str, before_line: int) -> str:
    """Return a text that imports a name: with the imports above a line if it has any, or else at its start."""
    statements, line = statements_in(text), f"from {module} import {name}"
    user = next(part for part in reversed(statements) if first_line(part) <= before_line)
    # Lines of a script may begin inside a function and go on below it, where its imports are not seen.
    in_scope = [part for part in statements if part.col_offset <= user.col_offset and not has_no_effect(part)] or [user]
    if blocks := import_block.import_blocks([part for part in in_scope if part.lineno < before_line]):
        block = max(blocks, key=lambda block: (module in map(import_block.module_in, block), len(block)))
        return import_block.with_import(text, block, line)
    lines = lines_of(text)
    start = next(index for index, old in enumerate(lines) if old.strip() and not old.lstrip().startswith("%%"))
    start += lines[start].startswith(("# %%", "#%%", "#!"))
    first = min(in_scope[0], user, key=first_line)
    if first is not statements[0]:
        start = first_line(first) - 1
    margin = margin_at(lines[first.lineno - 1], 0)
    lines.insert(start, f"{margin}{line}\n" + "\n" * (1 + isinstance(first, Function)))
    return "".join(lines)


def without_import(text: str, name: str, used_elsewhere: Container[str]) -> str:
    """Return a text without its `from` import of a name, if nothing uses that."""
    statements = statements_in(text)
    if name in used_elsewhere or any(node.id == name for node in name_nodes(*statements)):
        return text
    for statement in statements:
        if isinstance(statement, ast.ImportFrom):
            kept = [alias for alias in statement.names if (alias.asname or alias.name) != name]
            if len(kept) == len(statement.names):
                continue
            start, end = span(text, statement)
            if kept:
                return edited(text, [TextEdit(start, end, ast.unparse(ast.ImportFrom(statement.module, kept, 0)))])
            if text[end : end + 1] == "\n":
                return edited(text, [TextEdit(start - len(margin_at(text, start)), end + 1, "")])
    return text
