"""`# hexdag: ignore[overlap]`, the comment that silences a finding on its line."""

from __future__ import annotations

import ast
import re
import tokenize
from contextlib import suppress
from pathlib import Path

from hexdag_lab.core.dag.cells import statements_of
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.evidence.finding import Finding

from .request import FileRequest

_IGNORE = re.compile(r"#\s*hexdag:\s*ignore\[([^\]]*)\]")


def is_silenced(finding: Finding, request: FileRequest) -> bool:
    """Return whether a problem's line names its check in such a comment. Any line of a long statement counts."""
    if finding.line is None or finding.is_routine:
        return False
    text = _text_with(finding, request)
    if not _IGNORE.search(text):
        return False
    first, last = _statement_at(text, finding.line)
    comments = _IGNORE.findall("".join(lines_of(text)[first - 1 : last]))
    return any(finding.check in re.findall(r"\w+", checks) for checks in comments)


def _text_with(finding: Finding, request: FileRequest) -> str:
    if finding.file in ("", request.file.name):
        return request.file.texts.get(finding.cell or 1, "")
    with suppress(OSError, SyntaxError, ValueError), tokenize.open(Path(request.path).parent / finding.file) as module:
        return module.read()
    return ""


def _statement_at(text: str, line: int) -> tuple[int, int]:
    """Return the first and the last line of the simple statement that has a line; else only that line."""
    with suppress(SyntaxError):
        for node in (node for statement in statements_of(text) for node in ast.walk(statement)):
            if isinstance(node, ast.stmt) and not hasattr(node, "body"):
                last = node.end_lineno or node.lineno
                if node.lineno <= line <= last:
                    return node.lineno, last
    return line, line
