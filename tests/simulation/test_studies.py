"""Simulated labs with studies; and broken ones, to show that the audit would notice."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from functools import cache
from typing import Any

import pytest

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine.proposals import electorate
from hexdag_lab.core.machine.studies import ending, experiments, progress
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline
from hexdag_lab.testing.outcome import SimulatedRun
from hexdag_lab.testing.world import World, WorldBroken
from tests.depth import either

SEEDS = either((0, 1, 2, 4, 6, 58, 68, 83, 87, 91, 94, 109, 192), range(200))  #: those from 58 on have found faults


@cache
def outcome(seed: int) -> SimulatedRun:
    return World(seed, studies=2).run()


@pytest.mark.parametrize("seed", SEEDS)
def test_every_study_ends_and_keeps_its_promises(seed: int) -> None:
    assert outcome(seed).state.resting


def test_studies_meet_crashes_strangers_and_changes_outside_their_terms() -> None:
    total = sum((outcome(seed).counts for seed in SEEDS), Counter[str]())
    for what in ("StudyAttached", "ExperimentProposed", "EvaluationsDropped", "NodeReused", "StudyExtended"):
        assert total[what], what
    for rule in ("person", "stranger", "may-change", "may-take", "study-over"):
        assert total[f"refused: {rule}"], rule


def test_the_same_seed_gives_the_same_studies() -> None:
    assert World(SEEDS[0], studies=2).run().journal == outcome(SEEDS[0]).journal


def unconfined(task_for: Any) -> Any:
    return lambda *args: task_for(*args)._replace(confined=task_for(*args).confined._replace(sandbox=None))


def early_holdout(target: Any) -> Any:
    return lambda state, experiment: state.study.terms.holdout or target(state, experiment)


def no_person(make_electorate: Any) -> Any:
    def made(*args: Any, measured: bool = False, **options: Any) -> Any:
        found = make_electorate(*args, **options)
        return replace(found, risky=()) if measured else found

    return made


def deletes_all(drop_losers: Any) -> Any:
    def drop(step: Any) -> None:
        results = [one.result.sha256 for one in step.state.study.evaluations.values() if one.result]
        step.act(ef.Discard(tuple(results)))

    return drop


FAULTS = [
    (experiments, "overstep", lambda _: lambda *args: None, "outside the terms"),
    (experiments, "barred", lambda _: lambda *args: None, "may not experiment"),
    (experiments, "closed", lambda _: lambda *args: None, "are allowed|has ended, but"),
    (progress, "task_for", unconfined, "is not confined"),
    (experiments, "_target", early_holdout, "the holdout is evaluated before the end"),
    (electorate, "replace", no_person, "without a person's ballot"),
    (ending, "_drop_losers", deletes_all, "was deleted"),
]


@pytest.mark.slow
@pytest.mark.parametrize(("module", "name", "fault", "error"), FAULTS, ids=[fault[1] for fault in FAULTS])
def test_a_core_that_breaks_a_promise_is_caught(monkeypatch, module, name, fault, error) -> None:
    def simulate() -> None:
        for seed in range(30):
            World(seed, studies=2, policy=Majority() & Deadline(10, "accept")).run()

    monkeypatch.setattr(module, name, fault(getattr(module, name)))
    with pytest.raises(WorldBroken, match=error):
        simulate()
