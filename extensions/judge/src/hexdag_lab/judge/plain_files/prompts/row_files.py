"""Tells the files that have the scored rows from those that have a prompt. Only the latter belong to a version."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from hexdag_lab.judge.file_changes.history.settings import read_settings, text_of
from hexdag_lab.judge.plain_files.source.bases.base_settings import TABLE_SUFFIXES

from .scored_pass import ScoredPass
from .words import words_of

SAMPLED_ROWS = 20
MATCHED_WORDS = 6


def find_row_files(paths: Iterable[Path], scored: ScoredPass) -> frozenset[str]:
    """Return the names of those of some files that have the rows."""
    inputs = [row.input for row in scored.rows]
    sample = inputs[:: max(1, len(inputs) // SAMPLED_ROWS)]
    return frozenset(path.name for path in paths if _has_rows(path, sample))


def _has_rows(path: Path, sample: list[str]) -> bool:
    """Whether a file has at least half of the sampled inputs. For a large or binary file, its suffix decides."""
    content = read_settings(path)
    if content is None:  # it is large, or no text
        return path.suffix.lower() in (*TABLE_SUFFIXES, ".json", ".txt")
    text = text_of(content)
    with suppress(UnicodeError):  # JSON may spell a letter as \u00e9
        text += text.encode("latin-1", "backslashreplace").decode("unicode_escape", "replace")
    words = words_of(text)
    found = sum(" ".join(words_of(row).split()[:MATCHED_WORDS]) in words for row in sample)
    return 2 * found >= len(sample)
