"""`FixedFile`: the user's code with some automatic fixes, which has run. `write_fixes` makes that code."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from hexdag_lab.core.evidence.file_check import MainScore
from hexdag_lab.core.evidence.finding import Finding
from hexdag_lab.judge.plain_files.facts.result import FixHint
from hexdag_lab.judge.plain_files.source.cells import PlainFile

from . import FIXES
from .code import CannotFix, SpanEdit, UserCode, apply_edits


class TextChange(NamedTuple):
    """A cell, script or module before and after a fix."""

    old: str
    new: str


class FixedFile(NamedTuple):
    """The user's code with some fixes.

    Attributes:
        cells: The changed cells by position. A script is the cell 1.
        modules: The changed modules, by their path from the file's folder.
        findings: Those that it removes.
        before: The original score; None if there is none.
        after: The same score of the fixed file; None likewise, or until that has run.
    """

    cells: Mapping[int, TextChange]
    modules: Mapping[str, TextChange]
    title: str
    findings: tuple[Finding, ...]
    before: MainScore | None = None
    after: MainScore | None = None


def write_fixes(file: PlainFile, modules: Mapping[str, str], hints: Iterable[FixHint]) -> FixedFile | None:
    """Return the user's code with each fix that can be written beside those before it; None if there is none."""
    code = UserCode(file, modules)
    edits: list[SpanEdit] = []
    written = []
    for hint in hints:
        try:
            new = list(FIXES[hint.kind].write(code, [code.call_at(site) for site in hint.sites]))
        except CannotFix:
            continue
        if new and not any(edit.overlaps(other) for edit in new for other in (*edits, *new)):
            edits += new
            written.append(hint)
    if not written:
        return None
    changes = {}
    for key, text in code.texts.items():
        fixed = apply_edits(text.text, (edit for edit in edits if edit.key == key))
        if fixed != text.text:
            changes[key] = TextChange(text.text, fixed)
    return FixedFile(
        cells={key: change for key, change in changes.items() if isinstance(key, int)},
        modules={key: change for key, change in changes.items() if isinstance(key, str)},
        title=_title(written),
        findings=tuple(dict.fromkeys(hint.finding for hint in written)),
    )


def _title(hints: list[FixHint]) -> str:
    first, *others = dict.fromkeys(FIXES[hint.kind].title for hint in hints)
    if len(others) > 1:
        return f"{first}, and fix {len(others)} other mistakes"
    return ", and ".join([first, *(title[0].lower() + title[1:] for title in others)])
