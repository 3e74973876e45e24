"""Simulated labs whose nodes act; and broken ones, to show that the world's ledger would notice."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from functools import cache

import pytest

from hexdag_lab.core.machine.steps import waits
from hexdag_lab.core.machine.steps.passes import ScopePass
from hexdag_lab.core.machine.steps.tool_calls import AnnouncedCall
from hexdag_lab.core.runs.steps import StepIntent
from hexdag_lab.testing import world
from hexdag_lab.testing.outcome import SimulatedRun
from hexdag_lab.testing.world import World, WorldBroken
from tests.depth import either

SEEDS = either((*range(6), 9, 11, 29, 50), range(300))  #: 11, 29 and 50 have found faults


def simulate(seed: int) -> SimulatedRun:
    return World(seed, tools=True, maps=seed % 2 == 1, moves=0 if seed % 3 else 2).run()


outcome = cache(simulate)


@pytest.mark.parametrize("seed", SEEDS)
def test_each_action_runs_once_and_as_approved_and_the_run_ends(seed: int) -> None:
    assert outcome(seed).state.resting


def test_steps_meet_crashes_waits_and_doubts() -> None:
    total = sum((outcome(seed).counts for seed in SEEDS), Counter[str]())
    for what in ("RunAttached", "ModelCalled", "CallRefused", "NodeParked", "NodeSuspended", "StepsDropped"):
        assert total[what], what
    entries = [entry for seed in SEEDS for entry in outcome(seed).state.steps.entries.values()]
    assert {entry.state for entry in entries} >= {"done", "raised", "unknown", "rejected", "dropped"}
    assert any(entry.is_superseded for entry in entries)
    assert any(entry.is_replay and entry.approved_by and entry.intent.place.scope for entry in entries)


def test_the_same_seed_gives_the_same_steps() -> None:
    assert simulate(0).journal == outcome(0).journal


def run_unasked(call: AnnouncedCall, recorded, doubt):
    return call._run(recorded.call)


def assume_done(call: AnnouncedCall, recorded, doubt):
    return call._replay(replace(recorded, state="done"))


def run_whatever_the_vote(call: AnnouncedCall, asked):
    if asked.request in call.step.state.open:
        return call.wait_for(asked.request)
    return call._run(call.intent.id, request=asked.request, approved_by=("ann",))


def never(*args) -> None:
    pass


FAULTS = {
    "an action is forgotten": (ScopePass, "action", never, "runs again without|in place of"),
    "in doubt it runs": (AnnouncedCall, "_ask_whether_done", run_unasked, "runs again without a person"),
    "in doubt it is done": (AnnouncedCall, "_ask_whether_done", assume_done, "skipped in silence"),
    "all customers are one": (StepIntent, "has_inputs_of", lambda *args: True, "skipped in silence"),
    "a no is a yes": (AnnouncedCall, "_follow_vote", run_whatever_the_vote, "runs unapproved"),
    "nothing is off the record": (ScopePass, "left_out", lambda self: [], "runs in place of"),
    "every answer stands": (ScopePass, "stands", lambda *args: True, "counts for another one"),
    "nobody is woken": (waits, "wake", never, "nothing happens any more|does not come to its end"),
}


def is_caught(error: str) -> bool:
    for seed in range(60):
        try:
            simulate(seed)
        except WorldBroken as broken:
            if re.search(error, broken.what[0]):
                return True
    return False


@pytest.mark.slow
@pytest.mark.parametrize("fault", FAULTS)
def test_the_ledger_alone_catches_a_core_that_breaks_the_law(monkeypatch, fault: str) -> None:
    *patch, error = FAULTS[fault]
    monkeypatch.setattr(*patch)
    monkeypatch.setattr(world, "violations", lambda state: [])
    assert is_caught(error)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "error"), [("a no is a yes", "has not approved it"), ("nobody is woken", "nothing will start it again")]
)
def test_the_invariants_catch_a_wrong_record(monkeypatch, fault: str, error: str) -> None:
    monkeypatch.setattr(*FAULTS[fault][:-1])
    assert is_caught(error)
