"""What a comparison is given, and what it returns."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import NamedTuple, Protocol

from hexdag_lab.core.evidence.file_check import BaseComparison
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.judge.plain_files.source.bases.base_code import BaseCode


class EarlierChecks(Protocol):
    """What the history of a file knows."""

    def result(self, key: str) -> bytes | None:
        """Return what an earlier comparison has left under this key; None if it is gone."""

    def uses_of(self, test_rows: str, predictions: str) -> HoldoutUses:
        """Return the uses of some test rows, with that by the present version, which makes these `predictions`."""


class SeriesStart(NamedTuple):
    """The first version of a series of edits, and how many were kept and tried between it and the present one."""

    code: BaseCode
    kept_since: int
    tried_since: int


class Series(NamedTuple):
    """What the accepted versions of a file add to a comparison.

    Attributes:
        accepted: The first of these that splits and scores as the file does is its base.
        starts_for: Gets the number of the base, if it has one. Gives the versions that the total may be against.
        returns_to: The number of an earlier version that has the present code.
    """

    accepted: Sequence[BaseCode] = ()
    starts_for: Callable[[int | None], Sequence[SeriesStart]] = lambda base: ()
    returns_to: int | None = None


NO_SERIES = Series()


class Compared(NamedTuple):
    """The result of a comparison.

    Attributes:
        comparison: None without a base.
        uses: Those of the scored rows.
        results: Predictions that later comparisons may reuse, by key. They hold no copy of the user's table.
        has_same_evaluation: Whether the base runs, and splits and scores as the file does; None if that is unknown.
    """

    comparison: BaseComparison | None
    uses: HoldoutUses
    results: Mapping[str, bytes]
    has_same_evaluation: bool | None = None
