"""`FileVersion`: one version of a notebook or script, as the events of its history tell it."""

from __future__ import annotations

from collections.abc import Callable
from functools import cached_property
from typing import Any

from hexdag_lab.core.base.errors import SchemaError, StoreUnavailable
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.evidence.figures import HoldoutVerdict
from hexdag_lab.core.evidence.file_check import BaseComparison, FileCheck
from hexdag_lab.core.evidence.file_history import FileVersionScored, RecordedScore, VersionOrigin
from hexdag_lab.core.evidence.row_changes import CostOfPass

from .code import FileCode
from .diffs import unified_diff
from .settings import settings_of_release_05
from .shelf import Shelf


class FileVersion:
    """The code of a notebook or script, its modules and its settings at one time, with its test score.

    Attributes:
        number: Its number, from 1.
        at: When it was first seen, in unix seconds.
        by: Who made it: a person, the agents of a study, or the fix.
        title: What it changes.
        origin: How it came about: by the user's own "edit", or by a "pull", an "undo" or a "restore".
    """

    def __init__(
        self,
        number: int,
        at: float,
        by: str,
        title: str,
        origin: VersionOrigin,
        *,
        read_code: Callable[[], FileCode],
        previous: FileVersion | None,
        shelf: Shelf,
        awaits_acceptance: bool = False,
    ) -> None:
        self.number = number
        self.at = at
        self.by = by
        self.title = masked_text(title)  # an earlier release may have missed a secret
        self.origin = origin
        self._read_code = read_code
        self._previous = previous
        self._shelf = shelf
        self._awaits_acceptance = awaits_acceptance
        self._is_marked_accepted = False
        self._scored: list[FileVersionScored] = []

    @property
    def value(self) -> float | None:
        """Its latest test score; None without one."""
        return self.score.value

    @property
    def verdict(self) -> HoldoutVerdict | None:
        """Whether it is "better", "worse", "unclear" or "unchecked"; None if it was compared with nothing."""
        judged = self._event_with_verdict()
        return None if judged is None else judged.score.verdict

    @property
    def keep(self) -> bool | None:
        """Whether its check has said to keep it; None if it was compared with nothing, or is unchecked."""
        judged = self._event_with_verdict()
        return None if judged is None else judged.score.keep

    @property
    def base(self) -> int | None:
        """The version that its `verdict` is against; None if there is none, or if that is not known."""
        judged = self._event_with_verdict()
        return None if judged is None else judged.score.base

    @property
    def is_accepted(self) -> bool:
        """Whether later edits may be compared with it. An edit that was rejected is easy to beat, so it is not."""
        if self._is_marked_accepted or self._previous is None or self.origin != "edit":
            return True
        for score in reversed(self.scores):
            if score.is_accepted is not None:
                return score.is_accepted
        if self._awaits_acceptance:
            return False
        return self.verdict not in ("worse", "unchecked")

    @property
    def comparison(self) -> BaseComparison | None:
        """What stands behind the `verdict`; None if there is none, or if it is that of a study.

        :meta private:"""
        judged = self._event_with_verdict()
        check = None if judged is None else self._load(judged.check)
        return None if check is None else check.comparison

    def _event_with_verdict(self) -> FileVersionScored | None:
        judged = [event for event in self._scored if event.score.verdict is not None]
        # A study has looked at the test rows first. A check against a base that the user has named counts last.
        of_proposal = [event for event in judged if event.score.is_of_proposal]
        deciding = [event for event in judged if event.score.is_accepted is not None]
        of_diff = [event for event in judged if event.score.base == self.number - 1]
        fitting = of_proposal or deciding or of_diff or judged
        return fitting[-1] if fitting else None

    @cached_property
    def diff(self) -> str:
        """The unified diff from the version before, without secrets. In the first version, all code is new."""
        code = self.stored_code
        if code is None:
            return ""
        return unified_diff(None if self._previous is None else self._previous.stored_code, code)

    @cached_property
    def code(self) -> FileCode:
        """Its `cells`, `modules` and `settings` as they were last seen, with their secrets. Show `diff` instead.

        :meta private:"""
        code = self._read_code()
        check = None if code.settings.is_known else self.check
        if check is None or check.sources is None:
            return code
        return code._replace(settings=settings_of_release_05(check.sources, code.path.parent))

    @property
    def stored_code(self) -> FileCode | None:
        """Its `code`; None if that blob is lost, so that it has no diff and cannot be restored.

        :meta private:"""
        try:
            return self.code
        except StoreUnavailable:
            return None

    @property
    def check(self) -> FileCheck | None:
        """What its latest check has found; None without one, or if that is lost.

        :meta private:"""
        blobs = [event.check for event in self._scored if event.check]
        return self._load(blobs[-1]) if blobs else None

    @property
    def cost(self) -> CostOfPass | None:
        """What a pass cost at its latest check; None if it calls no model, or was not checked.

        :meta private:"""
        check = self.check
        return None if check is None or check.score is None else check.score.cost

    def _load(self, blob: str) -> FileCheck | None:
        try:
            return self._shelf.check(blob) if blob else None
        except StoreUnavailable, SchemaError:  # the next check finds it again
            return None

    @property
    def score(self) -> RecordedScore:
        """Its latest test score, with the metric and its direction.

        :meta private:"""
        measured = [score for score in self.scores if score.value is not None]
        return measured[-1] if measured else RecordedScore()

    @property
    def scores(self) -> list[RecordedScore]:
        """What each check and study has measured, the latest last.

        :meta private:"""
        return [event.score for event in self._scored]

    @property
    def runs(self) -> tuple[str, ...]:
        """The ids of the runs that have studied or proposed it."""
        return tuple(dict.fromkeys(event.run for event in self._scored if event.run))

    def add_score(self, event: FileVersionScored) -> None:
        """Take a further measurement.

        :meta private:"""
        self._scored.append(event)

    def mark_accepted(self) -> None:
        """Take it as accepted, whatever its checks say.

        :meta private:"""
        self._is_marked_accepted = True

    def update_text(self, read_code: Callable[[], FileCode]) -> None:
        """Take a later text of the same code.

        :meta private:"""
        self._read_code = read_code
        for name in ("code", "diff"):
            vars(self).pop(name, None)

    def to_dict(self) -> dict[str, Any]:
        """Return it as plain data, for JSON, without the diff."""
        names = ("number", "at", "by", "title", "origin", "value", "verdict", "keep", "is_accepted")
        data = {name: getattr(self, name) for name in names}
        if (cost := self.cost) is not None:
            data["cost"] = cost.to_dict()
        return data | {"metric": self.score.metric or None, "runs": list(self.runs)}

    def __repr__(self) -> str:
        return f"<v{self.number} by {self.by}: {self.title!r}, value={self.value}, verdict={self.verdict}>"
