"""`Caveat`: what release 0.4 stored in place of a `Finding`."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from hexdag_lab.core.base.codec import record

from .finding import Finding, FindingEffect, FindingState

CaveatKind = Literal["note", "pause", "doubt", "exposure", "leak"]
CaveatTopic = Literal["duplicates", "short_holdout", "random_split"]

_CHECK_OF_TOPIC: dict[CaveatTopic, str] = {
    "duplicates": "overlap",
    "short_holdout": "test_period",
    "random_split": "repeatable",
}
_FINDING_OF_KIND: dict[CaveatKind, tuple[str, FindingState, FindingEffect]] = {
    "note": ("earlier_release", "passed", "note"),
    "pause": ("pause", "passed", "note"),
    "doubt": ("earlier_release", "warned", "doubt"),
    "exposure": ("exposed_labels", "warned", "exposure"),
    "leak": ("label_leak", "failed", "leak"),
}


@record
class Caveat:
    """One thing that the owner of a study should know. `Finding` has taken its place.

    :meta private:"""

    kind: CaveatKind
    text: str
    fix: str = ""
    topic: CaveatTopic | None = None

    def as_finding(self) -> Finding:
        """Return the finding that says the same."""
        check, state, effect = _FINDING_OF_KIND[self.kind]
        if self.topic is not None:
            check = _CHECK_OF_TOPIC[self.topic]
            state = "warned"
        return Finding(check, state, self.text, self.fix, effect=effect)

    def __str__(self) -> str:
        return str(self.as_finding())


def caveats_of(kind: CaveatKind, texts: Iterable[str]) -> tuple[Caveat, ...]:
    """Return the caveats for the sentences that release 0.3 stored."""
    return tuple(Caveat(kind, text) for text in texts if text)


def as_findings(caveats: Iterable[Caveat]) -> tuple[Finding, ...]:
    """Return stored caveats as findings."""
    return tuple(caveat.as_finding() for caveat in caveats)
