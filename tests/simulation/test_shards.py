"""Simulated labs whose maps are spread over workers that die, are cut off, and report late."""

from __future__ import annotations

from functools import cache

import pytest

from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine import events as ev
from hexdag_lab.testing.world import World
from tests.depth import either

SEEDS = either(range(6), range(200))


@cache
def outcome(seed: int):
    return World(seed, maps=True, spreads=True, tools=seed % 2 == 1, moves=0 if seed % 3 else 4).run()


@pytest.mark.parametrize("seed", SEEDS)
def test_no_item_is_lost_or_counted_twice_and_no_action_runs_again(seed: int) -> None:
    assert outcome(seed).state.resting


def test_shards_run_side_by_side_wait_and_are_lost() -> None:
    events = [loads(row) for seed in SEEDS for row in outcome(seed).journal]
    assert {event.change for event in events if isinstance(event, ev.ShardChanged)} >= {"idle", "lost", "ended"}
    assert any(event.worker for event in events if isinstance(event, ev.StepReached))
