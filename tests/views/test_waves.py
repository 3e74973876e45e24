"""The names and progress of a run's waves."""

from __future__ import annotations

import hexdag_lab as hx
from hexdag_lab.views.model.run_panel import MOST_WAVES, wave_progress


def load() -> int:
    return 1


def fit(depth: int) -> float:
    return 1 / (9 - depth)


def test_a_wave_is_named_after_its_functions_and_lists_failed_nodes_first() -> None:
    fits = [hx.NodeSpec(f"fit_{depth}", fit, params={"depth": depth}).after("load") for depth in range(1, 10)]
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(load, *fits))
        first, second = wave_progress(run.feed.until(lambda state: state.resting).result(30))["shown"]
    assert (first["name"], first["done"], first["nodes"]) == ("load", 1, [["load", "SUCCEEDED"]])
    assert (second["name"], second["total"], second["done"], second["failed"]) == ("fit × 9", 9, 8, 1)
    assert second["nodes"][-1] == ["fit_9", "FAILED"]


def test_of_a_long_chain_only_the_waves_around_the_current_one_are_sent() -> None:
    chain = [hx.NodeSpec(f"n{k}", load).after(*[f"n{k - 1}"] * bool(k)) for k in range(30)]
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(*chain))
        run.wait(30)
        found = wave_progress(run.feed.state)
    assert (found["count"], found["current"]) == (30, 30)
    assert [wave["number"] for wave in found["shown"]] == list(range(31 - MOST_WAVES, 31))
