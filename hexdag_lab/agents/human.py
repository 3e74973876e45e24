"""`HumanAgent`: a person. People see open proposals in the notebook and the dashboard, and vote with a button, the
command line or `p.vote`. To send them notifications, use `lab.notify(hx.Webhook(…))`."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf
from typing import Literal, cast

from hexdag_lab.core.votes.agent import REMIND, SILENCES
from hexdag_lab.core.votes.ballot import Choice, plain_word

from .agent import Agent

Silence = Literal["abstain", "reject", Choice.ABSTAIN, Choice.REJECT]
"""The ballots that can be cast for a person who has not voted."""


@dataclass(slots=True, eq=False)
class HumanAgent(Agent):
    """A person in a lab. It also takes the arguments of `Agent`.

    Args:
        id: The person's name.
        trust: The person's weight in votes.
        vote: A function that votes in the person's place, for rehearsals and tests.
        remind: The seconds before a deadline at which the person is reminded, but not before half the time has passed.
        otherwise: The ballot that is cast for the person, with `via` "default", if there is none at the policy's
            deadline. None casts no ballot. Only the policy's deadline can approve.

    Raises:
        ValueError: If a value is invalid.

    Example:
        >>> lab.add_agent(hx.HumanAgent("marie", otherwise="abstain"))
    """

    trust: float = 1.0
    remind: float = REMIND
    otherwise: Silence | None = None

    human = True

    def __post_init__(self) -> None:
        Agent.__post_init__(self)  # no super(): `dataclass(slots=True)` replaces the class, which breaks it
        if isinstance(self.remind, bool) or not 0 <= self.remind < inf:
            raise ValueError(f"{self.id}: remind must be a number of seconds, 0 or more, not {self.remind!r}")
        word = plain_word(self.otherwise)
        if word == "approve":
            raise ValueError(
                f"{self.id}: a person's missing vote cannot count as approval; let the policy approve at its deadline: "
                'hx.Deadline(seconds=…, otherwise="approve")'
            )
        if word is not None and word not in SILENCES:
            choices = ", ".join(SILENCES)
            raise ValueError(f"{self.id}: otherwise must be one of {choices} or None, not {self.otherwise!r}")
        self.otherwise = None if word is None else cast("Silence", str(word))
