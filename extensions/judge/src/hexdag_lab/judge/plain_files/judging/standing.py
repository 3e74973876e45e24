"""`VersionStanding`: where the present code stands among the versions of its file, and what its check decides."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from hexdag_lab.judge.file_changes.history.accepted import (
    count_kept,
    find_same_code,
    first_accepted,
    latest_accepted,
    versions_before,
)
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.file_changes.history.version import FileVersion
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode
from hexdag_lab.judge.plain_files.source.bases.base_settings import is_only_uncompared, uncompared_names
from hexdag_lab.judge.plain_files.source.bases.choosing import base_of_version

from .comparison.base import Compared, Series, SeriesStart


class VersionStanding:
    """The versions before the present code.

    Args:
        versions: The file's history.
        code: The present code, which may be recorded already.
        is_base_named: Whether the user has named the base.

    Attributes:
        candidates: The versions that may be the base, in the order in which they are tried.
    """

    def __init__(self, versions: Iterable[FileVersion], code: FileCode, *, is_base_named: bool) -> None:
        self._earlier = versions_before(versions, code)
        self._by_number = {version.number: version for version in self._earlier}
        self._code = code
        self._is_base_named = is_base_named
        self._latest_accepted = self._without_undone(latest_accepted(self._earlier))
        self.candidates = [] if is_base_named else self._latest_accepted

    def _without_undone(self, accepted: list[FileVersion]) -> list[FileVersion]:
        """Drop the latest accepted version if it has only changed `.env` or the like, and that is taken back."""
        if len(accepted) < 2:
            return accepted
        latest, before = accepted[:2]
        is_undone = _uncompared(latest, self._code) and not _uncompared(before, self._code)
        return accepted[1:] if is_undone and _differ_only_in_uncompared(before, latest.code) else accepted

    @property
    def accepted_numbers(self) -> list[int]:
        """Those of all accepted versions. With others, a check may have another result."""
        return [version.number for version in self._earlier if version.is_accepted]

    def has_brought_mistake(self, version: FileVersion | None) -> bool:
        """Return whether a version was rejected because a check newly failed."""
        if version is None or version.is_accepted:
            return False
        return version.verdict == "unchecked" and version.keep is False

    def series(self, to_run: Callable[[FileVersion], BaseCode], named: FileCode | None) -> Series:
        """Return what a comparison needs. `named` is the code of a base that is not from the history."""

        def starts_for(base_number: int | None) -> list[SeriesStart]:
            starts = [self._start(first, to_run(first)) for first in self._firsts_before_base(base_number, named)]
            return [start for start in starts if not start.code.uncompared]

        same = find_same_code(self._earlier, self._code)
        return Series(list(map(to_run, self.candidates)), starts_for, None if same is None else same.number)

    def _firsts_before_base(self, base_number: int | None, named: FileCode | None) -> list[FileVersion]:
        """Return the candidates for the first accepted version, with which the total of all edits is compared."""
        base = None if base_number is None else self._by_number.get(base_number)
        anchor = base or next(iter(self._latest_accepted), None)
        if anchor is None:
            return []
        base_code = named if base is None else base.code
        firsts = []
        for first in first_accepted(self._earlier, anchor):
            # A comparison with the code of the base, or with the present code, would say nothing new.
            if any(code is not None and find_same_code([first], code) for code in (base_code, self._code)):
                break
            firsts.append(first)
        return firsts

    def _start(self, first: FileVersion, code: BaseCode) -> SeriesStart:
        tried = sum(version.number > first.number for version in self._earlier)
        return SeriesStart(code, count_kept(self._earlier, first), tried)

    def is_accepted(self, compared: Compared, version: FileVersion) -> bool | None:
        """Return whether a check makes its version the base of later edits; None if that check has no say."""
        comparison = compared.comparison
        if comparison is None:
            return None if self._is_base_named else True
        base = None if comparison.version is None else self._by_number.get(comparison.version)
        if base is not None and version.is_accepted and comparison.keep is None and _uncompared(base, self._code):
            return None  # another variable makes no version, and does not reject the edit that was kept
        if not self._is_base_named:
            # Like another split, such a change could never be kept, so no later edit would get a verdict.
            is_uncompared = base is not None and base.is_accepted and _differ_only_in_uncompared(base, self._code)
            begins_anew = (compared.has_same_evaluation is False or is_uncompared) and comparison.keep is None
            return bool(comparison.keep or comparison.removed or begins_anew)
        if any(score.is_accepted is not None for score in version.scores):
            return None
        if base is not None and not base.is_accepted:  # it is easy to beat an edit that was rejected
            return None
        return True if comparison.keep or comparison.removed else None

    def base_to_accept(self, compared: Compared) -> FileVersion | None:
        """Return the base if it turns out to be the first with its evaluation, as after an interrupted check."""
        comparison = compared.comparison
        if comparison is None or comparison.version is None or self._is_base_named or not compared.has_same_evaluation:
            return None
        base = self._by_number.get(comparison.version)
        if base is None or base.is_accepted or base.keep is False:
            return None
        return base

    def version_to_go_back_to(self, compared: Compared) -> int | None:
        """Return the accepted version that takes the edit back; None if the edit should stay."""
        comparison = compared.comparison
        if comparison is None or comparison.keep or comparison.removed:
            return None
        if comparison.evidence.holdout_before is None and compared.has_same_evaluation is False:
            return None  # the base no longer runs
        accepted = [version for version in self._earlier if version.is_accepted]
        others = [version.number for version in accepted if not find_same_code([version], self._code)]
        if comparison.version in others and not self._is_base_named:
            return comparison.version
        return others[-1] if others else None


def _uncompared(base: FileVersion, code: FileCode) -> list[str]:
    return uncompared_names(base_of_version(base).code, code)


def _differ_only_in_uncompared(base: FileVersion, code: FileCode) -> bool:
    return is_only_uncompared(base_of_version(base).code, code)
