"""How evidence speaks of its holdout. There is a style for each kind of subject."""

from __future__ import annotations

from typing import Literal, Protocol

from .digits import rounded_as_printed, rounded_pair

SubjectKind = Literal["graph", "file"]


class EvidenceStyle(Protocol):
    """The words and digits that the owner knows."""

    score: str  #: the holdout's score within a sentence
    seen: str  #: says that the holdout has been used
    shows_default_reason: bool  #: whether the reason of a study without a goal tells the user anything

    def score_name(self, objective: str, holdout: str) -> str:
        """Return the name of the holdout's score."""

    def round_scores(self, before: float, after: float, margin: float | None) -> tuple[str, str]:
        """Return the holdout's scores as text."""

    def describe_isolation(self, *, is_checked: bool) -> str:
        """Say what an isolated objective proves; may be empty. `is_checked`: there is a verdict from a sandbox."""


class _GraphStyle:
    score = "the holdout"
    seen = "the holdout was seen"
    shows_default_reason = True

    def score_name(self, objective: str, holdout: str) -> str:
        return holdout

    def round_scores(self, before: float, after: float, margin: float | None) -> tuple[str, str]:
        return rounded_pair(before, after, margin)

    def describe_isolation(self, *, is_checked: bool) -> str:
        return "The new code had no hand in its own score"


class _FileStyle:
    score = "the test score"
    seen = "the test rows were seen"
    shows_default_reason = False

    def score_name(self, objective: str, holdout: str) -> str:
        return objective

    def round_scores(self, before: float, after: float, margin: float | None) -> tuple[str, str]:
        return rounded_as_printed(before), rounded_as_printed(after)  # the plan has shown the first with these digits

    def describe_isolation(self, *, is_checked: bool) -> str:
        return "The new code was scored with the test labels hidden" if is_checked else ""


STYLES: dict[SubjectKind, EvidenceStyle] = {"graph": _GraphStyle(), "file": _FileStyle()}
