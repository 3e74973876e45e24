"""A run's objective, and the ranking of nodes."""

from __future__ import annotations

from math import inf, isnan, nan
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.core.runs.metrics import Ranking, direction_of, objective_of, rankings
from hexdag_lab.worker.source import python_source


def fit(depth: int = 1) -> Any: ...


def evaluate() -> Any: ...


@pytest.mark.parametrize(
    "name",
    ["val/loss", "logloss", "test-rmse", "loss_val", "mean_squared_error", "valLoss", "MAPE", "aic", "test.mlogloss"],
)
def test_a_loss_or_an_error_is_better_when_lower(name: str) -> None:
    assert direction_of(name) == "min"


@pytest.mark.parametrize("name", ["score", "map", "r2", "test_neg_mean_squared_error", "d2_log_loss_score", "cancer"])
def test_anything_else_is_better_when_higher(name: str) -> None:
    assert direction_of(name) == "max"


@pytest.mark.parametrize(("given", "best"), [(None, "min"), ("max", "max")])
def test_best_overrides_the_name_also_in_a_stored_graph(given: Any, best: Any) -> None:
    dag = hx.Dag.of(hx.NodeSpec("fit", fit, metric="loss", best=given), evaluate)
    assert (
        objective_of(dag) == objective_of(hx.Dag.from_json(dag.to_json())) == Ranking("loss", best, frozenset({"fit"}))
    )


def test_the_nodes_of_one_function_are_one_objective() -> None:
    dag = hx.Dag.of(*hx.node(metric="auc")(fit).sweep(depth=[2, 4]))
    assert objective_of(dag) == Ranking("auc", "max", frozenset({"fit_2", "fit_4"}))


@pytest.mark.parametrize("functions", [(fit, evaluate), (lambda: 1, lambda: 2)])
def test_with_several_there_is_no_objective(functions: tuple[Any, Any]) -> None:
    assert objective_of(hx.Dag.of(*(hx.NodeSpec(f"n{n}", fn, metric="auc") for n, fn in enumerate(functions)))) is None


def test_proposed_text_names_no_objective() -> None:
    text = hx.NodeSpec("mine", python_source, params={"source": "def run(): ...", "digest": ""}, metric="mine")
    assert objective_of(hx.Dag.of(text)) is None
    assert objective_of(hx.Dag.of(text, hx.NodeSpec("fit", fit, metric="auc"))) == ("auc", "max", {"fit"})


@pytest.mark.parametrize("best", ["min", "max"])
def test_nan_is_the_worst_value(best: Any) -> None:
    ranking = Ranking("x", best, frozenset("ab"))
    assert ranking.top({"a": {"x": nan}, "b": {"x": inf}}) == inf
    assert isnan(ranking.top({"a": {"x": nan}}) or 0)


def test_without_an_objective_only_nodes_of_one_function_are_ranked_among_each_other() -> None:
    dag = hx.Dag.of(*hx.node(fit).sweep(depth=[2, 4]), evaluate)
    found = {"fit_2": {"depth": 2, "loss": 0.1}, "fit_4": {"depth": 4, "loss": 0.2}, "evaluate": {"loss": 0, "f1": 1}}
    assert objective_of(dag) is None
    assert set(rankings(dag, found).values()) == {
        Ranking("loss", "min", frozenset({"fit_2", "fit_4"})),
        Ranking("f1", "max", frozenset({"evaluate"})),
    }
