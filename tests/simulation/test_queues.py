"""The law of queues in simulated labs; and broken cores, to show that the world would notice."""

from collections import Counter
from functools import cache

import pytest

from hexdag_lab.core.machine.queues import commands, walkers
from hexdag_lab.core.machine.steps.passes import ScopePass
from hexdag_lab.testing.world import WorldBroken
from tests.depth import either
from tests.simulation.queue_world.world import QueueWorld

SEEDS = either(range(2, 14), range(400))


@cache
def outcome(seed):
    return QueueWorld(seed).run()


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_each_accepted_case_ends_on_its_version_and_no_request_is_dead():
    total = sum((outcome(seed).counts for seed in SEEDS), Counter())
    for what in ("RunAttached", "WorkerChanged", "VersionCommitted", "CaseRetried", "CallRefused", "StepsDropped"):
        assert total[what], what
    for state in ("done", "failed", "cancelled"):
        assert any(outcome(seed).state.queue.count(state) for seed in SEEDS), state


def test_the_same_seed_gives_the_same_journal():
    assert QueueWorld(4).run().journal == outcome(4).journal


def never(*_):
    pass


FAULTS = {
    "an action is forgotten": (ScopePass, "action", never, "runs again without|in place of"),
    "a cancel leaves its requests": (commands, "drop_requests", never, "is dead"),
    "a lost walker keeps its cases": (walkers, "_lose", never, "never ends|is left"),
    "all get the newest results": (walkers, "records_of", lambda state, _: state.nodes, "of another version"),
}


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_the_law_catches_a_broken_core(monkeypatch, fault):
    *patch, error = FAULTS[fault]
    monkeypatch.setattr(*patch)
    with pytest.raises(WorldBroken, match=error):
        [QueueWorld(seed).run() for seed in range(18, 80)]
