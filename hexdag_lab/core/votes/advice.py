"""Advice on a study's proposal, and the reviewers who give it. It informs the voters, and is in no tally."""

from __future__ import annotations

from hexdag_lab.core.base.codec import record

from .agent import Seat
from .ballot import Choice


@record
class Advice:
    """What a reviewer, or an agent of a study, thinks of the study's proposal. It is in no tally.

    Attributes:
        by: Who gives it.
        choice: "approve", "reject", "abstain" or "request_changes"; "absent" if a reviewer has failed.
        reason: The adviser's words.
        trust: The adviser's trust.
        is_member: Whether it comes from an agent of the study. A reviewer of the same name is unrelated.
    """

    by: str
    choice: Choice
    reason: str
    trust: float
    is_member: bool = False


@record
class Reviewer:
    """Who reviews each proposal of a study, without being a member of its run.

    seat  how its `vote` function is called, under an id of its own; None for the built-in rule of that name
    """

    name: str
    trust: float
    seat: Seat | None = None
