"""Checks the reviewers that an owner names for the study of a file."""

from __future__ import annotations

from collections.abc import Iterable

from hexdag_lab.agents import Agent, name_of
from hexdag_lab.core.studies.reviewers import RULES


def check_reviewers(given: Iterable[Agent | str] | Agent | None) -> tuple[Agent | str, ...]:
    """Return the reviewers of a file's study, by default the built-in ones. Raises if one of them cannot review."""
    if given is None:
        return tuple(RULES)
    if isinstance(given, Agent | str):
        given = [given]
    if not isinstance(given, Iterable):
        raise TypeError(f"reviewers must be a list, not {given!r}; reviewers=[] leaves them out")
    reviewers = tuple(given)
    for reviewer in reviewers:
        can_review = reviewer.vote is not None if isinstance(reviewer, Agent) else reviewer in tuple(RULES)
        if not can_review:
            choices = ", ".join(map(repr, RULES))
            raise ValueError(f"reviewers: {reviewer} cannot review; pass {choices}, an LLMAgent or an Agent with vote=")
        if reviewers.count(reviewer) > 1:
            raise ValueError(f"reviewers has {name_of(reviewer)} twice; give each a name of its own")
    return reviewers
