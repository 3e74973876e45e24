"""What a comparison is given, and what it returns."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple, Protocol

from ...core.dag.cells import Prompts
from ...core.votes.file_check import BaseComparison
from ...core.votes.plan_parts import HoldoutUses


class BaseCode(NamedTuple):
    """The code that her file is compared with.

    Attributes:
        name: As she would name it: "v2", "main" or "old.ipynb".
        cells: A notebook's code cells by position, or a script as the cell 1.
        modules: Her modules as they were, by their path from her file's folder. The others are as today.
        version: Its number in the file's history; None if it is not there.
        settings: The configuration files that had another content than today, by their absolute path.
    """

    name: str
    cells: Mapping[int, str]
    modules: Mapping[str, str]
    prompts: Prompts = ()
    version: int | None = None
    settings: Mapping[str, bytes] = {}

    @property
    def text(self) -> str:
        """All of it as one text."""
        settings = (content.decode(errors="replace") for content in self.settings.values())
        return "\n".join([*self.cells.values(), *self.modules.values(), *settings])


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
