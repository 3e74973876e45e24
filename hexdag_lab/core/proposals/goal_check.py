"""The check of a run's goal: the user's `done_when`, and its answers."""

from __future__ import annotations

from dataclasses import field

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.base.field_types import check_nested
from hexdag_lab.core.runs.failure import Failure

RESULT = "result"  #: the parameter of `done_when` that gets the result of the only last node
RESULTS = "results"  #: the one that gets all results by name
MAX_GOAL_REASON = 2000  #: characters; a planner works from them


@record
class DoneWhen:
    """The function that checks a run's goal."""

    name: str
    code: str  # refers to its pickle
    digest: str  # changes when it is edited
    parameters: tuple[str, ...] = ()
    optional: tuple[str, ...] = ()  # those with a default
    source: str = ""  # its text without secrets, for the card that proposes it; empty if Python does not have it


@record
class GoalCheck:
    """What `done_when` has said about a run's results.

    Attributes:
        met: Whether they meet the goal. None if the check has given no answer.
        reason: Why they do not, or why there is no answer.
        version: The version whose results it has seen.
    """

    met: bool | None
    reason: str
    version: int
    results: str = field(default="", repr=False, kw_only=True)  # the digest of their contents
    attempts: str = field(default="", repr=False, kw_only=True)  # that of the attempts which have made them
    is_postponed: bool = field(default=False, repr=False, kw_only=True)  # its reason may pass, as a lack of money does
    is_score: bool = field(default=False, repr=False, kw_only=True)  # it has worked, but left the verdict to the user
    failure: Failure | None = field(default=None, repr=False, kw_only=True)  # the error that it has raised

    def __str__(self) -> str:
        return f"{self.verdict}: {self.reason}" if self.reason else self.verdict

    @property
    def verdict(self) -> str:
        """The answer in words, such as "not met in v2"."""
        words = {True: "met", False: "not met", None: "not checked"}
        return f"{words[self.met]} in v{self.version}"


check_nested(DoneWhen, GoalCheck)
