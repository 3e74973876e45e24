"""Policies of users' own classes. The journal refers to their stored code, which each process has to load.

In a process that has not loaded the code, the policy returns PENDING. The leader, which has, still counts the ballots.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import fields, replace
from fractions import Fraction
from math import inf
from typing import Any

from hexdag_lab.core.base.codec import is_known, record
from hexdag_lab.core.votes.policy import Ballots, Electorate, Opinion, Policy, Verdict

_LOADED: dict[str, Policy] = {}  #: by the hash of their code


@record
class OwnPolicy(Policy):
    """A policy whose class is not part of this package.

    name  its class;  code  the hash of the pickled policy, which covers its class and its values
    """

    name: str
    code: str

    @property
    def loaded(self) -> Policy | None:
        """The policy itself, if this process has loaded its code."""
        return _LOADED.get(self.code)

    def load(self, policy: Policy) -> None:
        """Register the policy for this code."""
        _LOADED[self.code] = policy

    def evaluate(self, ballots: Ballots, electorate: Electorate, now: float) -> Opinion:
        """The opinion of the policy. If its code raises, the vote stays pending and the tally shows the error."""
        policy = self.loaded
        if policy is None:
            return Opinion(Verdict.PENDING, f"{self.name} decides; its code is not loaded in this process")
        try:
            opinion: Any = policy.evaluate(dict(ballots), electorate, now)
        except Exception as error:  # the user's code may raise anything
            return Opinion(Verdict.PENDING, f"{self.name} failed: {type(error).__name__}: {error}")
        if isinstance(opinion, Opinion):
            return opinion
        return Opinion(Verdict.PENDING, f"{self.name}.evaluate must return an Opinion, not {opinion!r}")

    def deadline(self, electorate: Electorate, after: float = -inf) -> float | None:
        return None if self.loaded is None else self.loaded.deadline(electorate, after)

    def weights(self, electorate: Electorate) -> Mapping[str, Fraction]:
        return {} if self.loaded is None else self.loaded.weights(electorate)

    def seals(self) -> bool:
        return self.loaded is not None and self.loaded.seals()

    def learns(self) -> bool:
        return self.loaded is not None and self.loaded.learns()


def named(policy: Policy, code: Callable[[Policy], str]) -> Policy:
    """A policy that can be journaled: each part of a user's own class is replaced by an `OwnPolicy` with its `code`."""
    if not is_known(type(policy)):
        own = OwnPolicy(type(policy).__name__, code(policy))
        own.load(policy)
        return own
    changed = dict[str, Any]()
    for name, value in _parts(policy):
        if isinstance(value, Policy):
            changed[name] = named(value, code)
        else:
            changed[name] = tuple(named(part, code) for part in value)
    return replace(policy, **changed) if changed else policy  # type: ignore[type-var]  # policies with parts are dataclasses


def own_parts(policy: Policy) -> Iterator[OwnPolicy]:
    """The parts of a combined policy that are of users' own classes."""
    if isinstance(policy, OwnPolicy):
        yield policy
    for _, value in _parts(policy):
        for part in (value,) if isinstance(value, Policy) else value:
            yield from own_parts(part)


def _parts(policy: Policy) -> list[tuple[str, Any]]:
    """The fields of a policy that hold one or several other policies."""
    found = [(field.name, getattr(policy, field.name)) for field in fields(policy)]  # type: ignore[arg-type]  # policies with parts are dataclasses
    return [
        (name, value)
        for name, value in found
        if isinstance(value, Policy) or (type(value) is tuple and value and all(isinstance(v, Policy) for v in value))
    ]
