"""Worlds in which an agent holds nodes, and is slow, fails, proposes or is removed while the controller crashes."""

from __future__ import annotations

from collections import Counter
from functools import cache

import pytest

from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine.execution import attempts
from hexdag_lab.testing.outcome import SimulatedRun, WorldBroken
from hexdag_lab.testing.world import World
from tests.depth import either

SEEDS = range(either(12, 400))


@cache
def outcome(seed: int) -> SimulatedRun:
    return World(seed, holds=True).run()


@pytest.mark.parametrize("seed", SEEDS)
def test_no_held_node_is_submitted_and_every_hold_ends(seed: int) -> None:
    assert outcome(seed).state.holds == ()


@pytest.mark.slow
def test_holds_end_in_each_way() -> None:
    events = [loads(row) for seed in range(40) for row in outcome(seed).journal]
    reasons = Counter(event.why.split()[-1] for event in events if event.kind == "HoldEnded")
    assert {"nothing", "failed", "unchecked", "APPLIED", "REJECTED"} <= set(reasons)
    assert any(event.kind == "HoldRenewed" for event in events)


@pytest.mark.parametrize(
    ("name", "fault", "sentence"),
    [("HeldNodes", lambda state: (), "while an agent held it"), ("holders", lambda state: [], "is submitted ahead")],
)
def test_a_core_that_submits_held_nodes_is_found_out(monkeypatch, name, fault, sentence) -> None:
    monkeypatch.setattr(attempts, name, fault)
    with pytest.raises(WorldBroken, match=sentence):
        [World(seed, holds=True).run() for seed in range(20)]
