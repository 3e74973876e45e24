"""What a comparison is given, and what it returns."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from ....core.evidence.file_check import BaseComparison
from ....core.studies.plan_parts import HoldoutUses


class EarlierChecks(Protocol):
    """What the history of a file knows."""

    def result(self, key: str) -> bytes | None:
        """Return what an earlier comparison has left under this key; None if it is gone."""

    def uses_of(self, test_rows: str, predictions: str) -> HoldoutUses:
        """Return the uses of some test rows, with that by the present version, which makes these `predictions`."""


class Compared(NamedTuple):
    """The result of a comparison.

    Attributes:
        comparison: None without a base.
        uses: Those of the scored rows.
        results: Predictions that later comparisons may reuse, by key. They hold no copy of her table.
    """

    comparison: BaseComparison | None
    uses: HoldoutUses
    results: Mapping[str, bytes]
