"""`Spending`: what an agent's calls of language models have taken in a run."""

from __future__ import annotations

from fractions import Fraction
from typing import NamedTuple


class Spending(NamedTuple):
    """An agent's totals, as far as they are journaled. The default stands for calls outside of a run.

    Attributes:
        run: The run's id.
        started: When the run started, which tells it from runs with the same id in other labs.
        agent: The agent's id.
        tokens: The tokens of its calls, in and out together.
        cost: The cost of its calls.
        last_answer: The tokens of its latest answer.
        budget: The cost that the run's budget has left; None if there is no limit.
    """

    run: str = ""
    started: float = 0.0
    agent: str = ""
    tokens: int = 0
    cost: Fraction = Fraction(0)
    last_answer: int = 0
    budget: Fraction | None = None
