"""Metrics, tables, comparisons and receipts say what happened, and guess nothing."""

from __future__ import annotations

import json
from dataclasses import dataclass
from math import inf, isnan, nan
from pathlib import Path
from typing import Any

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.core.dag.diff import diff
from hexdag_lab.runtime.publish.receipts import VersionScores
from hexdag_lab.runtime.publish.results_shown import Change, Comparison, Receipt
from hexdag_lab.views.model import run_panel, tables
from hexdag_lab.views.model.decision import decision
from hexdag_lab.views.model.node_panel import node_panel
from tests.lab.conftest import until
from tests.runtime.kit import open_gate, pass_gate

WAIT = 30


def model(depth: float = 2, gate: str = "") -> float:
    if gate:
        pass_gate(gate)
    return depth


@hx.node(metric="error")
def evaluate(model: float) -> dict[str, float]:
    return {"error": 10.0 * model}


@hx.node(metric="loss")
def fit(loss: float = 0.5, gate: str = "") -> dict[str, float]:
    if gate:
        pass_gate(gate)
    return {"loss": loss}


def finished(lab: hx.Lab, *nodes: Any, **options: Any) -> hx.Run:
    run = lab.start(hx.Dag.of(*nodes), **options)
    run.wait(WAIT)
    return run


def values(p: hx.ProposalHandle) -> tuple[Any, ...]:
    receipt = p.receipt
    assert receipt is not None
    return receipt.done, receipt.before, receipt.after


def test_a_receipt_and_the_history_keep_their_values_after_later_changes_and_a_restart(tmp_path: Path) -> None:
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = finished(lab, model, evaluate, run_id="r")
        for depth in (5, 1):
            run.set_params("model", {"depth": depth})
            run.wait(WAIT)
    with hx.Lab(pool="inline", store=store, owner="dana") as lab:
        run = lab.open_run("r")
        assert str(lab.proposal("r/p1").receipt).endswith("best error 20 -> 50")
        assert values(lab.proposal("r/p2")) == (True, 50, 10)
        assert run.compare(1, 2).settings == (("model", "depth", 2, 5),)
        scores = VersionScores().of(run.view)
        history = run_panel.history(run.state, (), scores, "")
        assert (history["objective"], [v["score"] for v in history["versions"]]) == ("error", ["10", "50", "20"])
        assert tables.versions(run.state, scores)["numbers"] == ["error"]
        assert '"numbers":["error"]' in run.report(tmp_path / "report.html").read_text("utf-8")
        assert "best error 20 -> 50" in Toolbox(lab, "dana").outcome("r/p1")["text"]


def test_a_receipt_gets_no_credit_for_work_that_ends_at_the_same_time(lab: hx.Lab, tmp_path: Path) -> None:
    run, gate = finished(lab, fit), str(tmp_path / "gate")
    slow = run.propose(run.dag.add_node(fit.as_node("slow", loss=0.4, gate=gate)))
    quick = run.propose(run.dag.add_node(fit.as_node("quick", loss=0.1)))
    until(lambda: values(quick) == (True, 0.5, 0.1))
    assert values(slow) == (False, 0.5, 0.5)
    open_gate(Path(gate))
    run.wait(WAIT)
    assert (values(slow), values(quick)) == ((True, 0.5, 0.4), (True, 0.5, 0.1))


def test_a_change_that_is_replaced_before_its_work_ends_has_no_value(lab: hx.Lab, tmp_path: Path) -> None:
    run, gate = finished(lab, model, evaluate), str(tmp_path / "gate")
    first = run.set_params("model", {"depth": 5, "gate": gate})
    until(lambda: run.nodes["model"].state == "RUNNING")
    other = hx.NodeSpec("model", model, params={"depth": 1})
    run.propose(hx.Changeset.on(run.dag).replace_node("model", other, running="restart")).wait(WAIT)
    open_gate(Path(gate))
    run.wait(WAIT)
    assert values(first) == (True, 20, None)


def test_a_change_that_leaves_the_objective_stale_has_no_value(lab: hx.Lab) -> None:
    run = finished(lab, model, evaluate)
    p = run.reload(hx.node(lambda: 7, name="model"))
    assert values(p) == (True, 20, None)
    assert [score.value for score in VersionScores().of(run.view).values()] == [20, None]


def test_a_holdout_or_a_new_node_with_the_same_metric_is_not_the_objective(lab: hx.Lab) -> None:
    run = finished(lab, model, evaluate, hx.NodeSpec("final", lambda model: {"error": 1.0}))
    p = run.rewrite("mine", "def mine():\n    return {'error': 0.0}")
    run.wait(WAIT)
    assert values(p) == (True, 20, 20)
    assert run_panel.header(run.state, run.metrics)["best"] == {"metric": "error", "text": "20"}


def test_a_rewritten_node_keeps_the_objective_that_a_person_gave_it(lab: hx.Lab) -> None:
    run = finished(lab, fit)
    p = run.rewrite("fit", "def fit():\n    return {'loss': 0.75}")
    run.wait(WAIT)
    assert values(p) == (True, 0.5, 0.75)


def test_without_an_objective_nothing_is_called_best(lab: hx.Lab) -> None:
    plain = hx.node(lambda rate=0.5: {"val/loss": rate}, name="train")
    run = finished(lab, plain)
    alone = run.set_params("train", {"rate": 0.25})
    run.wait(WAIT)
    second = run.propose(run.dag.add_node(plain.as_node("worse", rate=9.0)))
    run.wait(WAIT)
    assert values(alone) == (True, None, None)
    assert str(second.receipt).endswith("lowest val/loss of <lambda> 0.25 -> 0.25")
    assert run_panel.header(run.state, run.metrics)["best"] is None


def test_a_fit_that_diverged_shows_nan_and_comes_last(lab: hx.Lab) -> None:
    @hx.node(metric="loss")
    def train(diverges: bool = False) -> None:
        for loss in [0.6, 0.2, inf, nan] if diverges else [0.9, 0.3]:
            hx.context().metric("loss", loss)

    run = finished(lab, train, train.as_node("fast", diverges=True))
    assert isnan(run.table()["metrics.loss"]["fast"])
    assert run.result_preview("fast").curves["loss"][2] == [3, inf]
    table, panel = run_panel.results(run.view, run.metrics, ""), node_panel(run.view, "fast", run.metrics, ())
    assert [(row[0], row[-1]) for row in table["rows"]] == [("train", 0.3), ("fast", "nan")]
    assert panel["peers"]["rank"] == 2
    assert json.dumps([table, panel, run.compare("train", "fast").as_data()], allow_nan=False)


def test_a_metric_for_each_of_a_thousand_classes_fails_no_node(lab: hx.Lab) -> None:
    scores = {"map": 0.5, "ap": {number: number / 1000 for number in range(1000)}}
    reports = hx.NodeSpec("reports", lambda: hx.context().metric("val", scores) or "a model")
    run = finished(lab, reports, hx.NodeSpec("returns", lambda: scores))
    assert (run.metrics["reports"]["val.ap.999"], run.metrics["returns"]["ap.999"]) == (0.999, 0.999)
    assert run.result_preview("reports").kind == "text"


@pytest.mark.parametrize("continues", [True, False])
def test_a_curve_has_each_epoch_once_after_a_checkpoint(lab: hx.Lab, continues: bool) -> None:
    @hx.node(retries=1, backoff=0)
    def train() -> None:
        ctx = hx.context()
        for epoch in range((continues and ctx.restored) or 0, 4):
            ctx.metric("loss", epoch)
            if (ctx.attempt, epoch) == (1, 2):
                raise OSError("the disk is away")
            ctx.checkpoint(epoch + 1)

    assert finished(lab, train).result_preview("train").curves["loss"] == [[1, 0], [2, 1], [3, 2], [4, 3]]


@dataclass(frozen=True)
class Optimizer:
    rate: float = 0.1


def tuned(seed: int, config: dict[str, Any], depth: int = 3, api_key: str = "swordfish") -> dict[str, Any]:
    return {"test": {"accuracy": 1 - config["optimizer"].rate}}


@pytest.mark.slow
def test_tables_and_comparisons_show_defaults_inputs_and_nested_values(lab: hx.Lab) -> None:
    nodes = [hx.node(tuned).as_node(f"fit_{n}", config={"optimizer": Optimizer(1 / n), "layers": 4}) for n in (10, 2)]
    run = finished(lab, *nodes, inputs={"seed": 7})
    table = run.table()
    assert list(table.index) == ["fit_2", "fit_10"]
    assert table.iloc[0, 3:].to_dict() == {
        "params.api_key": "<hidden>",
        "params.config.layers": 4,
        "params.config.optimizer.rate": 0.5,
        "params.depth": 3,
        "params.seed": 7,
        "metrics.test.accuracy": 0.5,
    }
    assert run.compare("fit_2", "fit_10").params == (("fit_10", "config.optimizer.rate", 0.5, 0.1),)
    other = finished(lab, *nodes, inputs={"seed": 8765})
    assert "fit_2.seed: 8765 -> 7" in str(run.compare(other))
    assert "8765" not in Toolbox(lab, "dana").compare(other.id, run=run.id)["text"]


def test_an_assistant_without_rows_does_not_see_the_keys_of_nested_data(lab: hx.Lab) -> None:
    finished(lab, hx.NodeSpec("pupils", lambda: {"test": {"score": 1}, "ecilA"[::-1]: {"score": 2}}))
    text = Toolbox(lab, "dana").metrics()["text"]
    assert "test.score 1" in text
    assert "Alice" not in text


def test_a_parameter_with_too_many_digits_breaks_no_screen(lab: hx.Lab) -> None:
    run = finished(lab, hx.NodeSpec("n", lambda x: 1, params={"x": 1}))
    p = run.set_params("n", {"x": 10**5000})
    run.wait(WAIT)
    assert node_panel(run.view, "n", run.metrics, ())["params"] == {"x": "this int"}
    assert "this int" in run_panel.results(run.view, run.metrics, "")["rows"][0]
    assert decision(run.state, run.state.proposals[p.id], 0, "dana")["state"] == "APPLIED"
    assert "n.x: 1 -> this int" in str(run.compare(1, 2))
    assert run.table()["params.x"]["n"] == "this int"


def test_a_mistyped_metric_is_named_with_those_that_exist(lab: hx.Lab) -> None:
    run = lab.start(hx.Dag.of(hx.NodeSpec("fit", lambda: {"r2": 0.5, "rmse": 2.0}, metric="rmes")))
    with pytest.warns(UserWarning, match="fit: metric='rmes' is not in its result.*its metrics are 'rmse', 'r2'"):
        run.wait(WAIT)


def test_integer_parameters_stay_integers_in_the_table(lab: hx.Lab) -> None:
    table = finished(lab, hx.node(model).as_node("model", depth=2**53 + 1), evaluate).table()
    assert str(table.loc["model", "params.depth"]) == "9007199254740993"
    assert list(table["params.depth"].isna()) == [True, False]


@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (1.0000001, 1.0000002, "1.0000001 -> 1.0000002 (+1e-07)"),
        (2**60, 2**60 + 1, f"{2**60} -> {2**60 + 1} (+1)"),
        (1, 1.0, "1 -> 1.0"),
        (0.123456789, 0.5, "0.123457 -> 0.5 (+0.376543)"),
    ],
)
def test_numbers_that_differ_are_shown_to_differ(before: float, after: float, text: str) -> None:
    changes = (Change("fit", "x", before, after),)
    assert f"fit.x: {text}\n" in f"{Comparison(('a', 'b'), diff(hx.Dag.of(), hx.Dag.of()), (), changes, {})}\n"


def test_a_receipt_shows_a_small_gain() -> None:
    receipt = Receipt(True, 0, 0, "r2", 0.9999991, 0.9999992, "best r2")
    assert receipt.change == "best r2 0.9999991 -> 0.9999992"
    assert run_panel.receipt(receipt).endswith("best r2 0.9999991 → 0.9999992")
