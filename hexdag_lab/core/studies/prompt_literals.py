"""Finds the strings in a cell, a module or a text file, and writes another text in the place of one."""

from __future__ import annotations

import ast
import json
import re
from collections.abc import Iterator
from itertools import accumulate
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import lines_of, parsed
from hexdag_lab.core.dag.regions import RegionKey

from .prompt_template import MARK, PromptTemplate, TemplateStyle, spell_field, style_of

_JSON_STRING = re.compile(r'"(?:[^"\\]|\\.)*"(\s*:)?')
_ESCAPED = re.compile(r"[\\\x00-\x09\x0b-\x1f\x7f-\x9f\u2028\u2029\ud800-\udfff]")


class StringLiteral(NamedTuple):
    """A string in a region. That of a text file is the whole file.

    Attributes:
        start: The offset of its first character in the region. `end` is that after its last.
        value: Its value; of an f-string, the `template`.
        is_key: Whether the code uses it as a key, compares with it, or only has it as a docstring.
    """

    start: int
    end: int
    value: str | PromptTemplate
    is_key: bool = False

    def style_in(self, code: str) -> TemplateStyle:
        """Return how its placeholders are filled in by some code."""
        return style_of(self.value, code) if isinstance(self.value, str) else "f-string"

    def template(self, style: TemplateStyle) -> PromptTemplate:
        """Return its text. Raises `ValueError` if that is no template of this style."""
        if isinstance(self.value, PromptTemplate):
            return self.value
        if style == "f-string":  # it has lost its fields
            return PromptTemplate(style, self.value)
        return PromptTemplate.parse(self.value, style)


def is_code(key: RegionKey) -> bool:
    """Return whether a region is Python, and not a text file."""
    return isinstance(key, int) or key.lower().endswith(".py")


def is_json(key: RegionKey) -> bool:
    """Return whether a region is a JSON file."""
    return str(key).lower().endswith(".json")


def literals_in(key: RegionKey, region: str) -> list[StringLiteral]:
    """Return the strings of a region, from its top. Raises `SyntaxError`, or `ValueError` for JSON."""
    if is_code(key):
        return sorted(_python_literals(region), key=lambda literal: literal.start)
    if not is_json(key):
        return [StringLiteral(0, len(region.rstrip("\n")), region.rstrip("\n"))]
    json.loads(region)
    values = (match for match in _JSON_STRING.finditer(region) if not match[1])
    return [StringLiteral(*match.span(), json.loads(match[0])) for match in values]


def with_template(key: RegionKey, region: str, literal: StringLiteral, template: PromptTemplate) -> str:
    """Return a region with another text for one of its strings."""
    if is_code(key):
        written = _python_string(template)
    elif is_json(key):
        written = json.dumps(template.value(), ensure_ascii=False)
    else:
        written = template.value()
    return region[: literal.start] + written + region[literal.end :]


# -- Python


def _python_literals(region: str) -> Iterator[StringLiteral]:
    """Yields each string and f-string in the Python code `region`, with its position."""
    tree = _parse_without_magics(region)
    lines = lines_of(region)
    starts = [0, *accumulate(map(len, lines))]

    def offset(line: int, column: int) -> int:
        return starts[line - 1] + len(lines[line - 1].encode()[:column].decode())  # a column counts bytes

    def visit(node: ast.AST, *, is_key: bool) -> Iterator[StringLiteral]:
        if isinstance(node, ast.JoinedStr) or (isinstance(node, ast.Constant) and isinstance(node.value, str)):
            end = offset(node.end_lineno or 0, node.end_col_offset or 0)
            yield StringLiteral(offset(node.lineno, node.col_offset), end, _value_of(node), is_key)
            return
        keys = _keys_of(node)
        for child in ast.iter_child_nodes(node):
            yield from visit(child, is_key=child in keys)

    return visit(tree, is_key=False)


def _parse_without_magics(region: str) -> ast.Module:
    """A magic becomes a comment of the same length, so that all offsets stay."""
    lines = lines_of(region)
    while True:
        try:
            return parsed("".join(lines))
        except SyntaxError as error:
            number = (error.lineno or 0) - 1
            if not 0 <= number < len(lines) or not lines[number].lstrip().startswith(("%", "!")):
                raise
            lines[number] = re.sub("[%!]", "#", lines[number], count=1)


def _keys_of(node: ast.AST) -> list[ast.AST | None]:
    """The children of `node` in which a string is no prompt: keys, docstrings, compared and printed values."""
    match node:
        case ast.Expr(value=key) | ast.Subscript(slice=key):
            return [key]
        case ast.Dict(keys=keys):
            return [*keys]
        case ast.Compare(left=left, comparators=others):
            return [left, *others]
        case ast.Call(func=ast.Name(id="print"), args=arguments):
            return [*arguments]
    return []


def _value_of(node: ast.Constant | ast.JoinedStr) -> str | PromptTemplate:
    if isinstance(node, ast.Constant):
        return str(node.value)
    text = "".join(str(part.value) if isinstance(part, ast.Constant) else MARK for part in node.values)
    fields = tuple(_spell(part) for part in node.values if isinstance(part, ast.FormattedValue))
    return PromptTemplate("f-string", text, fields) if fields else text


def _spell(part: ast.expr) -> str:
    if not isinstance(part, ast.FormattedValue):
        return str(getattr(part, "value", ""))
    expression = ast.unparse(part.value)
    conversion = "" if part.conversion < 0 else chr(part.conversion)
    spec = "".join(map(_spell, getattr(part.format_spec, "values", ())))
    return spell_field(f" {expression}" if expression.startswith("{") else expression, conversion, spec)


def _python_string(template: PromptTemplate) -> str:
    has_quotes = '"' in template.value()
    quote = '"""' if "\n" in template.text or has_quotes else '"'
    pieces = [_escaped(piece) for piece in template.pieces()]
    fields = template.placeholders if template.style == "f-string" else map(_escaped, template.placeholders)
    body = "".join(map("".join, zip(pieces, (*fields, ""), strict=True)))
    return ("f" if template.style == "f-string" else "") + quote + body + quote


def _escaped(text: str) -> str:
    text = _ESCAPED.sub(lambda match: ascii(match[0])[1:-1], text)
    return re.sub(r'"(?=""|"*\Z)', r'\\"', text)  # these would end the string
