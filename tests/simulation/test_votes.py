"""Whole labs in which voters earn trust, own nodes and speak for each other, and people judge what was decided."""

from __future__ import annotations

from collections import Counter
from functools import cache

import pytest

from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine.proposals.outcomes import lessons
from hexdag_lab.core.proposals import proposal
from hexdag_lab.core.votes.policies.delegate import Delegate
from hexdag_lab.core.votes.policies.log_odds import LogOdds
from hexdag_lab.core.votes.policies.people import HumanApproval, Owners
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline, Opinion, Policy, Verdict
from hexdag_lab.testing.outcome import SimulatedRun
from hexdag_lab.testing.world import World, WorldBroken
from tests.depth import either

SEEDS = either(range(1000, 1018), range(1000, 1032))
POLICIES: tuple[Policy, ...] = (
    LogOdds() | HumanApproval(),
    LogOdds(prior=0.8) | Majority(sealed=True),
    Owners({"n[0-4]": ("bea", "dan"), "n1*": "owner"}) & Majority(),
    Delegate(Majority(), {"bea": "cal", "cal": "dan", "dan": "bea"}),
)


@cache
def outcome(seed: int) -> SimulatedRun:
    return World(seed, policy=POLICIES[seed % len(POLICIES)] & Deadline(30), judged=6).run()


@pytest.mark.slow
def test_they_come_to_their_end_and_nothing_is_broken() -> None:
    total: Counter[str] = Counter()
    for seed in SEEDS:
        total += outcome(seed).counts  # a world that breaks raises
    for what in ("crashes", "ProposalJudged", "ProposalApplied", "ProposalRejected", "refused: person",
                 "refused: not-decided"):  # fmt: skip
        assert total[what] >= 3, f"{what}: {total[what]}"


@pytest.mark.slow
def test_something_is_learned_from_most_of_them() -> None:
    taught = [lessons(outcome(seed).state) for seed in SEEDS]
    assert sum(map(bool, taught)) > len(SEEDS) / 2
    assert {lesson.good for found in taught for lesson in found} == {True, False}


class Unhurried(Policy):
    def evaluate(self, ballots, electorate, now):
        return Opinion(Verdict.PENDING, "nobody is in a hurry")


def slow_world():
    """Nodes take up to half an hour, and a running one is replaced after minutes: its work is lost, and has grown."""
    return World(5, pace=300, policy=Unhurried() & Deadline(300, "approve"), crashes=0.0)


def test_no_yes_throws_away_much_more_than_it_was_shown(monkeypatch):
    events = [loads(row) for row in slow_world().run().journal]
    assert [event.why for event in events if event.kind == "ProposalRevised" and "s of work, and" in event.why]
    monkeypatch.setattr(proposal, "MORE_LOST", 1e9)
    with pytest.raises(WorldBroken, match="and its voters were shown"):
        slow_world().run()
