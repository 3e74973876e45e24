"""Records code as a version, if it is a new one, and what a run has measured of it."""

from __future__ import annotations

import time
from dataclasses import replace

from hexdag_lab.core.evidence.file_history import (
    FileTextUpdated,
    FileVersionRecorded,
    FileVersionScored,
    HistoryEvent,
    RecordedScore,
    VersionOrigin,
)

from .authors import Credit, credit_for
from .code import FileCode, is_same_version
from .log import HistoryLog
from .settings import FileSettings
from .titles import FIRST_TITLE, title_of_edit
from .version import FileVersion


def record_code(
    log: HistoryLog, code: FileCode, *, by: str | None = None, title: str = "", origin: VersionOrigin = "edit"
) -> FileVersion:
    """Return the version that has this code now: the latest one, or else a new one."""
    number = 0

    def decide() -> list[HistoryEvent]:
        nonlocal number
        latest = log.latest
        known = None if latest is None else latest.stored_code
        number = 0 if latest is None else latest.number
        present = code.with_settings_of(known)
        if known is not None and is_same_version(known, present if log.has_secrets_of(number) else present.masked()):
            return _update_text(log, number, known, present)
        number += 1
        credit = Credit(by or log.owner, title, origin)
        if known is not None and by is None and origin == "edit":
            credit = credit_for(log, known, present)
        named = title or credit.title or _title(latest, known, present)
        stored = log.shelf.put_code(present)
        event = FileVersionRecorded(time.time(), number, credit.by, named, stored, credit.origin)
        return [replace(event, awaits_acceptance=True)]

    log.append(decide)
    return log.versions[number]


def _title(latest: FileVersion | None, known: FileCode | None, code: FileCode) -> str:
    if latest is None:
        return FIRST_TITLE
    return "Edit the code" if known is None else title_of_edit(known, code)


def _update_text(log: HistoryLog, number: int, known: FileCode, code: FileCode) -> list[HistoryEvent]:
    """Keep the user's latest comments, so that the next diff has only the next edit."""
    seen = code._replace(modules={**known.modules, **code.modules})  # only a run finds a computed import
    seen = seen._replace(settings=_merged(known.settings, code.settings))
    is_same = (seen.cells, seen.modules, seen.settings) == (known.cells, known.modules, known.settings)
    if code.is_partial or (is_same and not known.is_partial):
        return []
    return [FileTextUpdated(time.time(), number, log.shelf.put_code(seen))]


def _merged(known: FileSettings, seen: FileSettings) -> FileSettings:
    """Update the known settings with those seen now. A check of the upper cells misses what the lower ones read."""
    if not seen.is_known:
        return known
    if seen.is_whole or not known.is_known:
        return seen
    return seen._replace(files={**known.files, **seen.files}, digests={**known.digests, **seen.digests})


def record_score(log: HistoryLog, number: int, score: RecordedScore, run: str = "") -> None:
    """Keep what the run of a study or a fix has measured of a version."""
    log.append(lambda: [FileVersionScored(time.time(), number, score, run=run)])


def copy_score(log: HistoryLog, version: FileVersion, earlier: FileVersion) -> None:
    """Give a version the score of an earlier one with the same code. It has no verdict, and is no further look."""
    if earlier.value is not None and not version.scores:
        score = replace(earlier.score, verdict=None, base=None, test_rows="", is_of_proposal=False, why="")
        record_score(log, version.number, replace(score, keep=None, is_accepted=None))
