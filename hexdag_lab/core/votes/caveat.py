"""`Caveat`: one thing that the owner of a study should know. Its kind says what follows from it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from ..base.codec import record

CaveatKind = Literal["note", "pause", "doubt", "exposure", "leak"]
CaveatTopic = Literal["duplicates", "short_holdout", "random_split"]


@record
class Caveat:
    """One thing that the owner of a study should know. Print it to read it.

    Attributes:
        kind: A "note" informs, and a "pause" says when the study would rest. A "doubt" weakens the evidence, and so
            does an "exposure" of the score or its labels to changed code. A "leak" makes the verdict "unchecked".
        text: What is the case.
        fix: What to do about it; may be empty.
        topic: What it is about, if a check of the proposal comes back to it.
    """

    kind: CaveatKind
    text: str
    fix: str = ""
    topic: CaveatTopic | None = None

    def __str__(self) -> str:
        if not self.fix:
            return self.text
        return f"{self.text.removesuffix('.')}. {self.fix[0].upper()}{self.fix[1:].removesuffix('.')}."


def caveats_of(kind: CaveatKind, texts: Iterable[str]) -> tuple[Caveat, ...]:
    """Return a caveat for each text that is not empty."""
    return tuple(Caveat(kind, text) for text in texts if text)


def sentences(caveats: Iterable[Caveat], *kinds: CaveatKind) -> tuple[str, ...]:
    """Return the caveats of some kinds as text."""
    return tuple(str(caveat) for caveat in caveats if caveat.kind in kinds)
