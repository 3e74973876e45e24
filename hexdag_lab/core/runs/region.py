"""Regions: named groups of workers, each with its own Dask scheduler. Plain data for display.

A region can become unreachable. That is not a failure: its workers continue, and report when the connection is back.
"""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.core.base.codec import record

LABEL = "region:"  #: prefix of the capability that names the region for a node
DAY, HOUR, MINUTE = 86_400, 3_600, 60  #: seconds


@record
class Reach:
    """Whether a region is reachable. `since`: when the connection was lost, in unix seconds, or None."""

    name: str
    since: float | None = None

    def __str__(self) -> str:
        return f"region {self.name} " + (
            "answers" if self.since is None else f"has been cut off since {clock(self.since)}"
        )


@record
class Region:
    """The status of one region of a lab.

    home      whether the leader of the lab is there
    workers, slots   how many workers accept nodes, and how many nodes they can run at once
    since     when the connection was lost, in unix seconds; None if it is reachable
    events    how many events of the active runs have not reached the labs there; None if unknown
    seconds   the time since the last message of those labs; None if unknown
    """

    name: str
    home: bool = False
    workers: int = 0
    slots: int = 0
    since: float | None = None
    events: int | None = None
    seconds: float | None = None

    @property
    def reachable(self) -> bool:
        return self.since is None

    def __str__(self) -> str:
        return str(Reach(self.name, self.since))


def regions_of(requires: Iterable[str]) -> tuple[str, ...]:
    """The regions that a node requires, sorted. A worker is in one region, so no worker can run a node with several."""
    return tuple(sorted(need.removeprefix(LABEL) for need in requires if need.startswith(LABEL)))


def clock(at: float) -> str:
    """The time of day of unix seconds: "14:03:22 UTC"."""
    seconds = int(at) % DAY
    return f"{seconds // HOUR:02}:{seconds % HOUR // MINUTE:02}:{seconds % MINUTE:02} UTC"
