"""Which of a file's accepted versions an edit is compared with.

Only a run on today's data tells whether two versions split and score in the same way. The history tells which versions
are worth that run: one of each *series*, which is a group of versions that were compared with each other.

A version is accepted if `keep` is True, if the user accepts, pulls or restores it, or if it removes a mistake. So is
one that has nothing to be compared with, such as the first with a new evaluation.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from .code import FileCode, is_same_version
from .version import FileVersion

MAX_TRIED = 3  #: series, since each may cost a run


def versions_before(versions: Iterable[FileVersion], code: FileCode) -> list[FileVersion]:
    """Return the versions before the one that has this code now, without those whose code is lost."""
    earlier = list(versions)
    if earlier and _has_code(earlier[-1], code):
        earlier.pop()
    return [version for version in earlier if version.stored_code is not None]


def latest_accepted(versions: Sequence[FileVersion]) -> list[FileVersion]:
    """Return the latest accepted version of each recent series, the latest first."""
    latest = [accepted[-1] for series in _series(versions) if (accepted := _accepted(series))]
    latest.sort(key=lambda version: version.number, reverse=True)
    return latest[:MAX_TRIED]


def first_accepted(versions: Sequence[FileVersion], base: FileVersion) -> list[FileVersion]:
    """Return the versions that may be the first accepted one with the evaluation of a base, the earliest first."""
    firsts = []
    for series in _series(versions):
        true_scores = [version for version in _accepted(series) if not version.score.mistake]
        if base not in series:
            firsts += true_scores[:1]
            continue
        if any(map(_begins_anew, series)):
            return true_scores[:1]
        return [*firsts, *true_scores[:1]][-MAX_TRIED:]
    return []


def count_kept(versions: Iterable[FileVersion], first: FileVersion) -> int:
    """Return the number of accepted versions after the first. A return to earlier code is none."""
    later = (version for version in versions if version.number > first.number)
    return sum(version.is_accepted and version.origin in ("edit", "pull") for version in later)


def find_same_code(versions: Sequence[FileVersion], code: FileCode) -> FileVersion | None:
    """Return the latest version that has this code; None if it is new."""
    return next((version for version in reversed(versions) if _has_code(version, code)), None)


def _has_code(version: FileVersion, code: FileCode) -> bool:
    return version.stored_code is not None and is_same_version(version.stored_code, code)


def _accepted(versions: Iterable[FileVersion]) -> list[FileVersion]:
    return [version for version in versions if version.is_accepted]


def _begins_anew(version: FileVersion) -> bool:
    """Whether its check has found no earlier version with a true score of the same kind."""
    return any(score.is_accepted and score.verdict == "unchecked" for score in version.scores)


def _series(versions: Sequence[FileVersion]) -> list[list[FileVersion]]:
    """Return the series in the order in which they began. Each has its oldest version first."""
    found: list[list[FileVersion]] = []
    for index, version in enumerate(versions):
        related = set(_related_numbers(version, versions[:index]))
        joined = [series for series in found if any(other.number in related for other in series)]
        found = [series for series in found if series not in joined]
        members = [other for series in joined for other in series]
        found.append([*sorted(members, key=lambda other: other.number), version])
    return sorted(found, key=lambda series: series[0].number)


def _related_numbers(version: FileVersion, earlier: Sequence[FileVersion]) -> Iterator[int]:
    """Yield the numbers of the versions that this one was judged against, or that it restores."""
    for score in version.scores:
        if score.verdict in (None, "unchecked"):
            continue
        if score.base is not None:
            yield score.base
        elif score.is_of_proposal:
            yield version.number - 1
    if version.origin in ("restore", "undo") and (same := find_same_code(earlier, version.code)):
        yield same.number
