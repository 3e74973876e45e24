"""A few hundred whole labs, each in one seed; and three broken ones, to show that the world would notice.

A seed that fails here is a bug report: `World(seed).run()` does it again, and prints what led to it.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from functools import cache
from random import Random
from typing import Any

import pytest

from hexdag_lab.core.base.serial import loads
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.decide import apply
from hexdag_lab.core.proposals.proposal import TRANSITIONS
from hexdag_lab.core.runs.reuse import Made
from hexdag_lab.core.runs.run import NODE_TRANSITIONS, RESTING, RUN_TRANSITIONS
from hexdag_lab.core.votes.policies.weights import Majority
from hexdag_lab.core.votes.policy import Deadline
from hexdag_lab.testing import crowd
from hexdag_lab.testing.outcome import SimulatedRun
from hexdag_lab.testing.world import World, WorldBroken
from tests.depth import either
from tests.simulation.mutants import no_fence, no_result_guard

ALL = (*range(330), 347, 449, 464, 518)  #: 347 and 464 hold results; 449 and 518 have transitions that no other has
SEEDS = either(ALL[:24], ALL)
BROKEN = ALL[:60]  #: worlds with a broken core
NOTICE = either(3, len(BROKEN))  #: so many of them that notice are enough
GROUP = 12


@cache
def outcome(seed: int) -> SimulatedRun:
    return World(seed).run()


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, len(SEEDS), GROUP))
def test_every_world_comes_to_its_end_and_nothing_is_broken(first: int) -> None:
    broken = []
    for seed in SEEDS[first : first + GROUP]:
        try:
            assert outcome(seed).state.status in RESTING
        except WorldBroken as error:
            broken.append(error)
    assert not broken, f"seeds {[error.seed for error in broken]}\n{broken[0]}"


@pytest.mark.slow
def test_nodes_with_safe_points_are_moved_and_no_step_is_lost_or_counted_twice() -> None:
    """The audit of each world counts the steps that were saved, whatever worker they were made on."""
    worlds = [World(seed, moves=6).run() for seed in either(range(1000, 1006), range(1000, 1040))]
    counts = sum((world.counts for world in worlds), Counter[str]())
    assert counts["NodeMoved"] > counts["NodeMoving"] / 2 > 0
    assert counts["NodeCheckpointed"] > 2.5 * len(worlds)


@pytest.mark.slow
def test_maps_are_killed_paused_and_moved_and_no_item_is_lost_or_counted_twice() -> None:
    worlds = [World(seed, maps=True, moves=6).run() for seed in either(range(2000, 2008), range(2000, 2200))]
    reports = [event.report for world in worlds for event in map(loads, world.journal) if event.kind == "ItemsReported"]
    assert any(report.stops for report in reports)
    assert any(report.total and 0 < report.done < report.total for report in reports)


@pytest.mark.slow
@pytest.mark.timeout(900)
def test_the_worlds_are_rough_enough_and_what_follows_in_them_is_what_the_tables_say() -> None:
    all_that_may_go_wrong_does()
    what_was_seen_to_follow_is_what_the_tables_say()


def what_was_seen_to_follow_is_what_the_tables_say() -> None:
    """Every transition in the worlds is in a table, and nearly every one in a table is seen."""
    worlds = [outcome(seed) for seed in ALL]
    worlds.append(World(3, tools=True, maps=True, moves=2).run())  # only with tools does a node wait in place
    for table, field in ((NODE_TRANSITIONS, "nodes"), (TRANSITIONS, "proposals"), (RUN_TRANSITIONS, "runs")):
        allowed = {(old.value, new.value) for old, following in table.items() for new in following}
        seen = {move for world in worlds for move in getattr(world, field)}
        assert seen <= allowed, field
        assert allowed - seen <= UNSEEN[field], field


#: drafts are the business of others; the rest takes a rare coincidence, and has a test in tests/core/machine
UNSEEN: dict[str, set[tuple[str, str]]] = {
    "nodes": {
        ("BLOCKED", "SKIPPED"), ("SUSPENDED", "SKIPPED"), ("SKIPPED", "BLOCKED"), ("SKIPPED", "READY"),
        ("FAILED", "READY"), ("WAITING", "FAILED"), ("CANCELLED", "BLOCKED"), ("CANCELLED", "SUCCEEDED"),
        ("SUCCEEDED", "SKIPPED"),
        *((old, "BLOCKED") for old in ("RUNNING", "SUSPENDED", "SUCCEEDED", "FAILED")),
    },
    "proposals": {
        ("DRAFT", "CHECKING"), ("DRAFT", "WITHDRAWN"), ("APPROVED", "CONFLICTED"),
    },
    "runs": set(),
}  # fmt: skip


def all_that_may_go_wrong_does() -> None:
    """And often."""
    total: Counter[str] = Counter()
    for seed in ALL:
        total += outcome(seed).counts
    for what in (
        "crashes", "ResultHeld", "NodeSuspended", "NodeRetrying", "NodesBlocked", "NodeKept", "AttemptsWithdrawn",
        "ProposalRevised", "ProposalConflicted", "ProposalSuperseded", "ProposalExpired", "ProposalWithdrawn",
        "RunPaused", "BudgetRaised", "refused: decided", "refused: stranger", "refused: observer",
        "refused: stale-base", "refused: run-over",
    ):  # fmt: skip
        assert total[what] >= 10, f"{what}: {total[what]}"
    assert {outcome(seed).state.status for seed in ALL} == RESTING


def test_nodes_ask_are_tried_out_and_clean_up() -> None:
    total = sum((outcome(seed).counts for seed in SEEDS), Counter[str]())
    assert total["QuestionAnswered"] >= len(SEEDS) / 4
    assert total["TrialStarted"] >= len(SEEDS) / 10
    states = [outcome(seed).state for seed in SEEDS]
    cleaned = [state for state in states for name in state.cleanups if state.nodes[name].state == "SUCCEEDED"]
    assert len(cleaned) >= len(SEEDS) / 10


@cache
def cached(seed: int) -> SimulatedRun:
    return World(seed, dag=crowd.graph(Random(seed), 8, cache=True)).run()


@pytest.mark.slow
def test_results_are_used_again_only_where_they_are_the_same() -> None:
    """Worlds in which each node permits it: the audit holds each result against those that were made."""
    worlds = [cached(seed) for seed in either(range(10), range(60))]
    total = sum((world.counts for world in worlds), Counter[str]())
    assert total["NodeReused"] >= len(worlds) / 6
    assert total["ResultsMissed"] >= len(worlds) * 5 / 3
    assert total["crashes"] >= len(worlds) / 6


def test_the_same_seed_gives_the_same_journal() -> None:
    for seed in SEEDS[:5]:
        assert World(seed).run().journal == outcome(seed).journal
    assert len({outcome(seed).digest for seed in SEEDS}) == len(SEEDS)


@pytest.mark.parametrize("hash_seed", ["1", "4242"])
def test_it_is_the_same_in_another_process_with_another_hash_seed(hash_seed: str) -> None:
    seeds = [*SEEDS[:3]]
    script = (
        "from hexdag_lab.testing.world import World\n"
        f"print(*[World(seed).run().digest for seed in {seeds}], sep='\\n')\n"
    )
    done = subprocess.run(
        [sys.executable, "-c", script],
        env={**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stdout.split() == [outcome(seed).digest for seed in seeds]


def test_a_world_can_be_told_its_graph_and_its_policy() -> None:
    dag = crowd.graph(Random(7), 5)
    ended = World(3, dag=dag, policy=Majority() & Deadline(20), crashes=0.0).run()
    assert ended.state.versions[0].dag == dag
    assert ended.counts["crashes"] == 0
    assert ended.diary()[0].endswith("run sim started by ann")
    assert ended.seconds > 0


# -- broken cores


def caught(share: float, broken: Callable[[int], World]) -> list[WorldBroken]:
    """What the worlds say that notice; at least this share of them does."""
    found, tried = [], 0
    for seed in BROKEN:
        tried += 1
        try:
            broken(seed).run()
        except WorldBroken as error:
            found.append(error)
        if len(found) >= NOTICE:
            break
    assert len(found) >= tried * share
    return found


@pytest.mark.slow
def test_a_core_without_a_fence_is_caught() -> None:
    """The audit finds a result that was accepted for another attempt than the one that made it."""
    found = caught(1 / 10, lambda seed: World(seed, apply=no_fence))
    told = ("the fence is open", "made from", "was let past a safe point of attempt", "saved step")
    assert all(any(text in error.what[0] for text in told) for error in found)


def test_a_core_without_a_guard_on_results_is_caught() -> None:
    """The counts do not add up at once, be it of what is left or of what a node waits for."""
    found = caught(1 / 3, lambda seed: World(seed, apply=no_result_guard))
    assert all("settled" in error.what[0] or "unmet is" in error.what[0] for error in found)


def test_a_controller_that_acts_before_it_journals_is_caught() -> None:
    """It dies in between: the next one does not know what was submitted, and submits the same attempt again."""
    found = caught(1 / 3, lambda seed: World(seed, effects_first=True, crashes=0.1))
    assert all("its intent was lost" in error.what[0] or "never saw" in error.what[0] for error in found)


def test_a_core_that_takes_any_result_is_caught() -> None:
    """Instead of what was found, it takes what was found the last time, or made first."""
    found = caught(1 / 5, lambda seed: World(seed, dag=crowd.graph(Random(seed), 8, cache=True), apply=AnyResult()))
    assert all("never made of its code and its inputs" in error.what[0] for error in found)


class AnyResult:
    def __init__(self) -> None:
        self.first: Made | None = None

    def __call__(self, state: Any, message: Any) -> Any:
        if isinstance(message, ms.Succeeded) and self.first is None and message.result.where != "pool":
            self.first = Made("sim", message.node, 1, 1.0, message.result)
        if isinstance(message, ms.LookedUp) and self.first is not None:
            message = replace(message, found=tuple(found._replace(made=self.first) for found in message.found))
        return apply(state, message)


def test_a_core_that_raises_is_caught_with_its_seed() -> None:
    def raises(state: Any, message: Any) -> Any:
        raise KeyError("n1")

    with pytest.raises(WorldBroken, match=r"World\(5\).run\(\) is broken:\nKeyError: 'n1'"):
        World(5, apply=raises).run()


def test_a_broken_world_tells_its_seed_and_what_led_to_it() -> None:
    told = []
    for _ in range(2):
        with pytest.raises(WorldBroken, match=r"World\(1\).run\(\) is broken:") as found:
            World(1, apply=no_result_guard).run()
        assert "started by ann" in found.value.diary[0]
        told.append(str(found.value))
    assert told[0] == told[1]
