"""The events about questions."""

from __future__ import annotations

from ...base.codec import record
from ...votes.question import Ask
from ...votes.signed import Proof
from ..event import Event


@record
class QuestionAsked(Event):
    """A node asks people or agents for a value, and waits for it without a worker."""

    node: str
    version: int
    question: str
    ask: Ask


@record
class QuestionAnswered(Event):
    """A question was answered. The first answer counts.

    Attributes:
        value: The answer as JSON; None if there was none in time, so that the default counts.
    """

    node: str
    version: int
    question: str
    value: str | None
    by: str
    via: str = ""
    proof: Proof | None = None


@record
class AnswerMissing(Event):
    """An agent was asked and has no answer. Others may still have one."""

    node: str
    version: int
    question: str
    agent: str
    why: str
