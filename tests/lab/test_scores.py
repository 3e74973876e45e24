"""An `hx.score` is a number on each screen of a run, comes back whole, and gives its metric a direction."""

from __future__ import annotations

import json
from typing import Any

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.machine.proposals.outcomes import measured
from hexdag_lab.core.runs.result_metrics import journaled_direction
from hexdag_lab.runtime.publish.receipts import VersionScores
from hexdag_lab.views.model import run_list, run_panel
from hexdag_lab.views.model.node_panel import node_panel

WAIT = 60


def gap_error(labels: Any, predictions: Any) -> float:
    return float(np.abs(labels - predictions).mean())


def scored(gap: float = 2.0, rows: int = 8) -> hx.Score:
    labels = np.arange(rows)
    return hx.score(gap_error, labels, labels + gap)


def in_dict(gap: float = 2.0) -> dict[str, Any]:
    return {"test": {"gap": scored(gap)}, "rows": 8}


def among_many(gap: float = 2.0) -> dict[str, Any]:
    return {"gap": scored(gap), **{f"class {number}": 0.5 for number in range(500)}}


def reported(gap: float = 2.0) -> None:
    hx.context().metric("test", {"gap": scored(gap)})


def finished(lab: hx.Lab, *nodes: Any, **options: Any) -> hx.Run:
    run = lab.start(hx.Dag.of(*nodes), **options)
    run.wait(WAIT)
    return run


def approved(lab: hx.Lab, run: hx.Run, node: str, params: dict[str, Any]) -> hx.ProposalHandle:
    lab.add_agent(hx.Agent("claude"))
    proposal = run.set_params(node, params, by="claude")
    proposal.vote("dana", "approve")
    return proposal


def same(one: Any, other: hx.Score) -> bool:
    return type(one) is hx.Score and one.__getnewargs__() == other.__getnewargs__()


@pytest.mark.slow
def test_a_score_comes_back_whole_from_each_pool_and_after_a_restart(pool: str, url: str) -> None:
    def mixed() -> tuple[Any, ...]:
        return [scored()], np.zeros(100_000)

    def below(scored: float, large: hx.Score) -> list[Any]:
        return [scored, large.rows]

    def check(run: hx.Run) -> None:
        for score in (run.result("scored"), run.result("in_dict")["test"]["gap"], run.result("mixed")[0][0]):
            assert same(score, scored())
        assert same(run.result("large"), scored(rows=20_000))
        assert same(run.result("below")[0], scored())
        assert run.metrics == {"in_dict": {"test.gap": 2, "rows": 8}, "large": {"value": 2}, "scored": {"value": 2}}

    large = hx.node(scored).as_node("large", rows=20_000)
    with hx.Lab(pool=pool, store=url) as lab:
        check(finished(lab, scored, in_dict, mixed, large, below, run_id="scores"))
    with hx.Lab(pool="inline", store=url) as lab:
        check(lab.open_run("scores"))


@pytest.mark.parametrize(
    ("function", "metric"), [(scored, "value"), (in_dict, "test.gap"), (among_many, "gap"), (reported, "test.gap")]
)
def test_a_score_gives_the_objective_its_direction(lab: hx.Lab, function: Any, metric: str) -> None:
    node = hx.node(metric=metric)(function)
    run = finished(lab, node.as_node("far", gap=3.0), node.as_node("near", gap=2.0))
    assert run_panel.header(run.state, run.metrics)["best"] == {"metric": metric, "text": "2"}
    assert [row[0] for row in run_panel.results(run.view, run.metrics, "")["rows"]] == ["near", "far"]
    assert node_panel(run.view, "near", run.metrics, [])["peers"]["rank"] == 1
    assert run_list.objective(run.view) == {"name": metric, "value": "2"}

    proposal = approved(lab, run, "far", {"gap": 1.0})
    run.wait(WAIT)
    assert proposal.receipt.change == f"best {metric} 2 -> 1"
    assert [score.value for score in VersionScores().of(run.view).values()] == [2, 1]
    assert measured(run.state, run.state.proposals[proposal.id]).good is True


def test_a_change_that_breaks_a_score_has_made_the_objective_worse(lab: hx.Lab) -> None:
    run = finished(lab, hx.node(metric="value")(scored))
    proposal = approved(lab, run, "scored", {"rows": 0})
    with pytest.raises(hx.RunFailed, match="the labels are empty"):
        run.wait(WAIT)
    assert measured(run.state, run.state.proposals[proposal.id]) == (False, "value could no longer be computed")


@pytest.mark.parametrize(("options", "first"), [({}, "near"), ({"metric": "value", "best": "max"}, "far")])
def test_nodes_are_ranked_by_their_scores_unless_they_set_best(lab: hx.Lab, options: Any, first: str) -> None:
    node = hx.node(**options)(scored)
    run = finished(lab, node.as_node("far", gap=3.0), node.as_node("near", gap=2.0))
    assert run_panel.results(run.view, run.metrics, "")["rows"][0][0] == first


def test_previews_tables_comparisons_and_tools_show_a_number(lab: hx.Lab) -> None:
    def by_fold() -> Any:
        return np.array([scored(), "first"], object)

    run = finished(lab, scored, in_dict, by_fold, inputs={"in_dict.gap": scored(0.5)})
    assert run.result_preview("scored")[:3] == ("number", "2", 2.0)
    assert run.result_preview("in_dict").text == "{'rows': 8, 'test': {'gap': 0.5}}"
    assert run.result_preview("by_fold").data["rows"] == [[2.0, "first"]]
    assert run.table().loc["in_dict", ["params.gap", "metrics.test.gap"]].tolist() == [0.5, 0.5]
    run.set_params("scored", {"gap": scored(1.5)})
    run.wait(WAIT)
    assert "scored.value: 2 -> 1.5 (-0.5)" in str(run.compare(1, 2))
    assert json.dumps(run.compare(1, 2).as_data())
    lab.add_agent(hx.Agent("claude"))
    assert "1.5" in json.dumps(Toolbox(lab, "claude").metrics())


def test_a_score_that_is_set_by_hand_is_shown_as_a_number(lab: hx.Lab) -> None:
    run = finished(lab, scored)
    proposal = run.set_result("scored", scored(0.25))
    run.wait(WAIT)
    assert "0.25" in proposal.diff
    assert run.metrics == {"scored": {"value": 0.25}}
    assert same(run.result("scored"), scored(0.25))


def test_a_trial_shows_a_score_and_hands_it_over(lab: hx.Lab) -> None:
    lab.add_agent(hx.Agent("critic"))
    run = finished(lab, in_dict)
    proposal = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("scored", scored)), by="critic")
    trial = proposal.try_out()
    trial.wait(WAIT)
    assert trial.preview("scored").metrics == {"value": 2}
    proposal.vote("dana", "approve")
    run.wait(WAIT)
    assert same(run.result("scored"), scored())


@pytest.mark.slow
def test_a_score_leaves_the_sandbox_as_plain_data_and_keeps_its_direction(lab: hx.Lab) -> None:
    def predict(gap: float = 2.0) -> Any:
        return np.arange(8) + gap

    def evaluate(predict: Any) -> dict[str, float]:
        return {"gap": hx.score(gap_error, np.arange(8), predict)}

    run = finished(lab, predict, evaluate)
    study = run.improve("evaluate.gap", best="min", may_change=["predict"])
    assert study.submit(params={"predict": {"gap": 1.0}}).wait(WAIT).score == 1
    study.propose().vote("dana", "approve")
    run.wait(WAIT)
    assert run.nodes["evaluate"].reused
    assert same(run.result("evaluate")["gap"], scored(1.0))
    assert journaled_direction(run.state.nodes["evaluate"], "gap") == "min"
