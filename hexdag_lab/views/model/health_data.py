"""The page of a queue's health, as the messages in messages.py carry it. Every text is plain text."""

from typing import TypedDict


class HealthRow(TypedDict):
    """The ended cases that first began in a `period`: "v4" or "2027-01-03". `counts` leaves out figures that are 0."""

    period: str
    counts: dict[str, int]
    cost: float
    seconds: float
    waited: float


class HealthVersion(HealthRow):
    """`verdict` is empty if nobody has watched its change, and `comparison` has the figures behind it."""

    reason: str
    verdict: str
    comparison: str


class HealthDay(HealthRow):
    """`versions` are those that began on that day. `is_worse` says whether one with that verdict was the newest."""

    versions: list[int]
    is_worse: bool


class WorseBanner(TypedDict):
    """The verdict on the newest version. The second part of `headline` counts the cases of the filter `only`."""

    proposal: str
    headline: tuple[str, str, str]
    only: str
    details: list[str]
    can_revert: bool


class HealthPage(TypedDict):
    """The latest days, the oldest first; and the latest versions, the newest first. `older` counts the other ones."""

    run: str
    worse: WorseBanner | None
    failing_tools: list[str]
    days: list[HealthDay]
    versions: list[HealthVersion]
    older: int
