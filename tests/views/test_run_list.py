"""The page Runs: each run's objective, its duration, and what waits."""

from __future__ import annotations

from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model import run_panel
from hexdag_lab.views.session import lab_pages
from hexdag_lab.views.session.expired import MOST_RUNS
from hexdag_lab.views.session.lab_pages import RunList
from tests.runtime.kit import until
from tests.views.screens import Screen

KEY = "sk-" + "a1B2c3D4" * 4


def model(depth: int = 2) -> int:
    return depth


def evaluate(model: int) -> dict[str, float]:
    return {"rmse": 10.0 * model, "rows": 7}


def finished(lab: hx.Lab, *nodes: Any) -> hx.Run:
    run = lab.start(hx.Dag.of(*nodes))
    run.wait(30)
    return run


def facts(lab: hx.Lab, viewer: str = "dana") -> Any:
    return RunList(lab, viewer).page(lab.runs())["rows"][0]["facts"]


def waits(lab: hx.Lab, viewer: str = "dana") -> list[tuple[str, str]]:
    return [(each["text"], each["tone"]) for each in facts(lab, viewer)["waits"]]


def test_a_run_has_the_objective_that_its_code_names_and_time_at_rest_does_not_count(lab: hx.Lab) -> None:
    run = finished(lab, model, hx.NodeSpec("evaluate", evaluate, metric="rmse"))
    first = facts(lab)
    assert first["objective"] == {"name": "rmse", "value": "20"}
    assert 0 < first["seconds"] <= run.state.at - run.versions[0].at + 1e-6
    assert facts(lab) == first


def test_a_study_names_the_objective_and_is_listed_until_it_ends(lab: hx.Lab) -> None:
    run = finished(lab, model, evaluate)
    assert facts(lab)["objective"] is None
    study = run.improve("evaluate.rmse", may_change=["model"], experiments=5, sandbox=False)
    study.opening.wait(30)
    assert facts(lab)["objective"] == {"name": "evaluate.rmse", "value": "20"}
    assert waits(lab) == [("study: 0 of 5 experiments", "")]
    study.stop()
    assert waits(lab) == []


def test_a_proposal_is_marked_only_for_those_who_are_needed(lab: hx.Lab) -> None:
    lab.add_agent(hx.Agent("critic"))
    finished(lab, model, evaluate).set_params("model", {"depth": 3}, by="critic")
    assert waits(lab) == [("1 proposal waits for you", "warn")]
    assert waits(lab, "") == [("1 proposal waits for dana", "")]
    assert RunList(lab, "dana").page(lab.runs())["rows"][0]["word"] == "Waits for a vote"


def test_a_proposal_has_no_receipt_until_its_version_has_arrived(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    run = finished(lab, model, evaluate)
    p = run.set_params("model", {"depth": 3})
    p.wait(30)
    assert p.receipt is not None
    state = run.feed.state
    monkeypatch.setattr(type(p), "_state", state._replace(versions=state.versions[:1]))
    assert p.receipt is None


def test_stale_nodes_are_counted_and_marked_among_the_results(lab: hx.Lab) -> None:
    run = finished(lab, model, evaluate)
    run.reload(hx.node(lambda model: -model, name="evaluate")).wait(30)
    assert run_panel.results(run.view, run.metrics, "")["stale"] == ["evaluate"]
    assert waits(lab) == [("1 stale node", "warn")]


def test_older_runs_are_read_as_time_allows(lab: hx.Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    for _ in range(MOST_RUNS + 1):
        finished(lab, model)
    runs = RunList(lab, "dana")
    for seconds, unread in ((0.0, ["run-1"]), (60.0, []), (0.0, [])):
        monkeypatch.setattr(lab_pages, "READ_FOR", seconds)
        assert [row["id"] for row in runs.page(lab.runs())["rows"] if row["facts"] is None] == unread


def test_the_list_and_the_chooser_have_each_runs_goal_without_its_secrets(lab: hx.Lab) -> None:
    finished(lab, model)
    lab.start(hx.Dag.of(model), goal=f"Find flats\nin Zürich with {KEY}", run_id="flats").wait(30)
    screen = Screen(lab, page="Runs")
    try:
        rows = until(lambda: screen.parts.get("runs"))["rows"]
    finally:
        screen.bench.stop()
    goal = rows[0]["facts"]["goal"]
    assert (goal.startswith("Find flats in Zürich"), KEY in goal, rows[1]["facts"]["goal"]) == (True, False, "")
    assert screen.parts["nav"]["goals"] == {"flats": goal}


def asking() -> str:
    return hx.context().question("Which day?", options=["Monday", "Friday"])


def test_the_page_decide_names_the_runs_of_questions_and_of_proposals(lab: hx.Lab) -> None:
    lab.add_agent(hx.Agent("critic"))
    shop = lab.start(hx.Dag.of(model), run_id="shop")
    shop.wait(30)
    proposal = shop.set_params("model", {"depth": 3}, by="critic")
    lab.start(hx.Dag.of(asking), run_id="flats").wait_for_inbox(30)
    screen = Screen(lab, page="Decide")
    try:
        page = until(lambda: screen.parts.get("decide"))
    finally:
        screen.bench.stop()
    assert (page["own"], page["places"], page["oldest"]) == (2, ["shop", "flats"], proposal.at)
