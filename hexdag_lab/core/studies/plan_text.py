"""The layout of a printed plan: rows of a heading and a text."""

from __future__ import annotations

import re
from collections.abc import Iterable
from textwrap import fill

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.evidence.finding import Finding, Reader, worst_first

WIDTH, HEADING_WIDTH = 80, 12  #: of a printed plan
#: A line is not broken within a place or an option, which people search for and copy.
_UNBROKEN = re.compile(r"\b(cell|line)s? \[?\d+\]?(, line \d+)?|--[\w-]+ \S+( --again)?")
_HEADINGS = {"passed": "Note", "not_run": "Not checked", "warned": "Warning", "failed": "Failed"}


def finding_rows(findings: Iterable[Finding], reader: Reader) -> list[tuple[str, str]]:
    """Return the findings that say something as rows of a plan. The worst comes last, next to the prompt to start."""
    told = [finding for finding in worst_first(findings) if not finding.is_routine]
    told.sort(key=lambda finding: list(_HEADINGS).index(finding.state))
    return [(_HEADINGS[finding.state], safe_line(finding.spell(reader))) for finding in told]


def format_rows(*rows: tuple[str, str]) -> str:
    """Return pairs of a heading and a text as the lines of a plan."""
    return "\n".join(_format_row(heading, text) for heading, text in rows)


def _format_row(heading: str, text: str) -> str:
    """Wraps `text` in a column beside its heading, without breaking what `_UNBROKEN` matches."""
    wrapped = fill(
        _UNBROKEN.sub(lambda match: match[0].replace(" ", "\N{NO-BREAK SPACE}"), text),
        WIDTH,
        initial_indent=heading.ljust(HEADING_WIDTH),
        subsequent_indent=" " * HEADING_WIDTH,
        break_long_words=False,
        break_on_hyphens=False,
    )
    return wrapped.replace("\N{NO-BREAK SPACE}", " ")
