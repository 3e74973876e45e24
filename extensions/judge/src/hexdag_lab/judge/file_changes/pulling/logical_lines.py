"""Splits code into logical lines, each with a key that a formatter does not change.

The code may be a part of a script, have magics, or be half typed. So this scans it, where `tokenize` would fail.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import NamedTuple

from hexdag_lab.core.dag.code.syntax import lines_of, parsed

_TOKEN = re.compile(
    r"""
    (?P<string> '''(?:\\.|[^\\])*?''' | \"""(?:\\.|[^\\])*?\""" | '(?:\\.|[^\\'\n])*' | "(?:\\.|[^\\"\n])*" )
    | (?P<comment> \#[^\n]* ) | (?P<open> [(\[{] ) | (?P<close> [)\]}] ) | \\\n | (?P<end> \n ) | (?P<stop> ; | :(?!=) )
    """,
    re.VERBOSE | re.DOTALL,
)
_MAGIC = re.compile(r"[ \t]*[%!].*\n")
_HEADER = re.compile(r"(if|elif|else|for|while|with|def|class|try|except|finally)\b")
#: What stands before and after a line that is no statement by itself, such as `else:` or a decorator.
_FRAMES = (
    ("", ""),
    ("", "\n pass"),
    ("if 0: pass\n", "\n pass"),
    ("try: pass\n", "\n pass"),
    ("", "\ndef f(): pass"),
    ("", "\n case _: pass"),
    ("match 0:\n ", "\n  pass"),
)


class LogicalLine(NamedTuple):
    """A comment, a simple statement, or the header of a compound one.

    Attributes:
        blanks: The empty lines above it.
        indent: The whitespace at its start.
        text: The rest, which may have line breaks.
        key: Equal for lines with the same syntax tree and the same comments.
    """

    blanks: str
    indent: str
    text: str
    key: str

    @property
    def is_comment(self) -> bool:
        return self.text.startswith("#")

    def indented(self, indent: str) -> LogicalLine:
        """Return it with another indentation. The lines of a string stay as they are."""
        if any("\n" in token[0] for token in _TOKEN.finditer(self.text) if token["string"]):
            return self._replace(indent=indent)
        return self._replace(indent=indent, text=self.text.replace(f"\n{self.indent}", f"\n{indent}"))


def with_newlines(text: str) -> str:
    """Return a text in which each line ends with a line feed."""
    return "".join(line.rstrip("\r\n") + "\n" for line in lines_of(text))


def logical_lines(text: str) -> list[LogicalLine]:
    """Return the lines of some code. Empty ones at its end are left out."""
    return [line._replace(key=_key(line.text)) for line in _lines(_split(with_newlines(text)))]


def physical_lines(text: str) -> list[LogicalLine]:
    """Return the lines of one statement as an editor shows them."""
    return list(_lines(lines_of(with_newlines(text))))


def text_of(lines: Iterable[LogicalLine]) -> str:
    """Return the code that some lines make."""
    return "".join(f"{line.blanks}{line.indent}{line.text}\n" for line in lines)


def one_statement_a_line(text: str) -> str:
    """Return code with `a; b` and `if a: b` on two lines, as formatters write them."""
    return text_of(part for line in logical_lines(text) for part in _statements(line))


def _statements(line: LogicalLine) -> Iterator[LogicalLine]:
    """Split a line such as `if a: b; c` into one line for each statement."""
    start, indent, blanks = 0, line.indent, line.blanks
    for token in _outside_brackets(line.text, 0):
        is_header = token[0] == ":" and start == 0 and _HEADER.match(line.text)
        rest = line.text[token.end() :].strip()
        if (token[0] == ";" or is_header) and rest and not rest.startswith("#") and not _MAGIC.match(f"{line.text}\n"):
            yield LogicalLine(blanks, indent, line.text[start : token.end()].strip(" ;"), "")
            start = token.end()
            blanks = ""
            indent += "    " if is_header else ""
    yield LogicalLine(blanks, indent, line.text[start:].lstrip(), "")


def _lines(texts: Iterable[str]) -> Iterator[LogicalLine]:
    blanks = ""
    for text in texts:
        if not text.strip():
            blanks += text
            continue
        rest = text.lstrip()
        yield LogicalLine(blanks, text.removesuffix(rest), rest.removesuffix("\n"), rest.strip())
        blanks = ""


def _split(text: str) -> Iterator[str]:
    start = 0
    while start < len(text):
        ends = (token.end() for token in _outside_brackets(text, start) if token["end"])
        is_magic = _MAGIC.match(text, start)
        # A bracket that is never closed would take all the rest.
        end = (None if is_magic else next(ends, None)) or text.index("\n", start) + 1
        yield text[start:end]
        start = end


def _outside_brackets(text: str, start: int) -> Iterator[re.Match[str]]:
    depth = 0
    for token in _TOKEN.finditer(text, start):
        depth += bool(token["open"]) - bool(token["close"])
        if depth <= 0:
            yield token


@lru_cache(maxsize=20_000)
def _key(text: str) -> str:
    """A form of the line that is the same however it is formatted."""
    comments = ["# " + token[0].lstrip("#").strip() for token in _TOKEN.finditer(text) if token["comment"]]
    if text.startswith("#"):
        return comments[0]
    for before, after in _FRAMES:
        try:
            return " ".join([_unparse(parsed(before + text + after)), *comments])
        except SyntaxError, RecursionError, ValueError:
            continue
    return text.strip()


def _unparse(tree: ast.Module) -> str:
    match tree.body:
        case [ast.Expr(ast.Constant(str(docstring)))]:  # formatters indent it anew
            return repr(" ".join(docstring.split()))
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant):
            node.kind = None  # they drop the u of u"text"
    return ast.unparse(tree).removeprefix("if 0:\n    pass\n").removesuffix("\n    pass")
