"""What a run shows of its results: previews, metrics, a table, and comparisons."""

import base64
import math

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.serialization.preview import preview_of
from tests.lab.conftest import until
from tests.runtime.kit import open_gate, pass_gate

WAIT = 30


def clean():
    import pandas as pd

    return pd.DataFrame({"rows": range(2000), "name": ["x"] * 2000})


def fit(clean, depth=3):
    ctx = hx.context()
    for epoch in range(1000):
        ctx.metric("loss", 1 / (epoch + 1), step=epoch)
    return {"accuracy": np.float64(0.96), "depth": depth}


class Figure:
    """Is saved as those of matplotlib are."""

    def savefig(self, out, format, dpi):
        out.write(b"\x89PNG")


def plot(fit):
    return Figure()


def secret():
    return "password"


def broken():
    class Odd:
        def __repr__(self):
            raise ValueError("no words")

        def __reduce__(self):
            return int, (7,)

    return Odd()


@pytest.fixture(scope="module")
def run(pool):
    with hx.Lab(pool=pool, store="memory://", owner="dana") as lab:
        hidden = hx.NodeSpec("secret", secret, preview=False)
        own = hx.NodeSpec("own", clean, preview=lambda table: len(table))
        number = hx.NodeSpec("number", lambda: 0.5)
        run = lab.start(hx.Dag.of(clean, fit, plot, hidden, own, number, broken))
        run.wait(WAIT)
        yield run


@pytest.mark.slow
def test_a_table_by_its_shape_types_ranges_and_first_rows(run):
    shown = run.result_preview("clean")
    assert (shown.kind, shown.text) == ("table", "2,000 x 2: rows, name")
    assert shown.data["columns"][0] == {"name": "rows", "type": "int64", "min": 0, "max": 1999}
    assert shown.data["rows"][1] == [1, "x"]
    assert len(shown.data["rows"]) == 10


@pytest.mark.parametrize(
    ("node", "kind", "text"),
    [("number", "number", "0.5"), ("own", "number", "2000"), ("secret", "none", ""), ("plot", "image", "a figure")],
)
def test_kinds(run, node, kind, text):
    shown = run.result_preview(node)
    assert (shown.kind, shown.text) == (kind, text)


def test_a_preview_never_fails_a_node(run):
    assert run.result("broken") == 7
    assert run.result_preview("broken").text == "no preview: ValueError: no words"


def test_metrics_and_their_curves(run):
    assert run.metrics["fit"] == {"loss": pytest.approx(0.001), "accuracy": 0.96, "depth": 3.0}
    assert run.metrics["number"] == {"value": 0.5}
    curve = run.result_preview("fit").curves["loss"]
    assert curve[0] == [0.0, 1.0]
    assert 100 <= len(curve) <= 200


def test_a_table_of_the_nodes(run):
    table = run.table()
    assert table.loc["fit", "metrics.accuracy"] == 0.96
    assert math.isnan(table.loc["clean", "metrics.accuracy"])
    assert set(table["state"]) == {"SUCCEEDED"}


def test_two_versions_and_two_nodes_compared():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        score = hx.NodeSpec("score", lambda depth: depth / 10, params={"depth": 3})
        run = lab.start(hx.Dag.of(score, score.but(name="other", params={"depth": 5})))
        run.wait(WAIT)
        run.propose(hx.Changeset.on(run.dag).replace_node("score", score.but(params={"depth": 9}), finished="rerun"))
        run.wait(WAIT)
        found = run.compare(1, 2)
        assert found.metrics == (("score", "value", 0.3, 0.9),)
        assert found.params == (("score", "depth", 3, 9),)
        assert "score.value: 0.3 -> 0.9 (+0.6)" in str(found)
        assert run.compare("score", "other").params == (("other", "depth", 9, 5),)
        assert run.at(run.events()[0].seq).metrics == {}
        receipt = run.proposals[f"{run.id}/p1"].receipt
        assert (receipt.done, receipt.metric, receipt.before, receipt.after) == (True, "value", 0.5, 0.9)
        with pytest.raises(hx.SchemaError, match="compare takes two versions"):
            run.compare(1, "score")


def test_what_is_no_number_is_left_out_of_a_range():
    pandas = pytest.importorskip("pandas")
    numbers = pandas.DataFrame({"a": [1.0, np.nan, 3.0]})
    for frame in (numbers, numbers.assign(b=list("xyz"))):
        column = preview_of(frame).data["columns"][0]
        assert (column["min"], column["max"]) == (1.0, 3.0)


def test_only_escaped_words_and_pictures_reach_a_browser(run):
    pandas = pytest.importorskip("pandas")
    shown = preview_of(pandas.DataFrame({"<script>": ["<b>x"]}))._repr_mimebundle_()["text/html"]
    assert "<script>" not in shown
    assert "&lt;b&gt;x" in shown
    assert run.result_preview("plot")._repr_mimebundle_()["image/png"] == "iVBORw=="[:0] + "iVBORw=="


def train(gate):
    ctx = hx.context()
    for epoch in range(3):
        ctx.metric("loss", 1 / (epoch + 1), step=epoch)
    pass_gate(gate)


def test_a_running_node_shows_its_curve_so_far(tmp_path):
    gate = str(tmp_path / "gate")
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        run = lab.start(hx.Dag.of(hx.NodeSpec("train", train, params={"gate": gate})))
        until(lambda: len(run.result_preview("train").curves.get("loss", ())) == 3)
        assert run.result_preview("train").curves["loss"] == [[0.0, 1.0], [1.0, 0.5], [2.0, 1 / 3]]
        assert run.metrics["train"]["loss"] == pytest.approx(1 / 3)
        open_gate(tmp_path / "gate")
        run.wait(WAIT)
        assert run.result_preview("train").curves["loss"][0] == [0.0, 1.0]


def test_a_lab_without_previews_shows_only_what_a_node_chooses_to_show():
    with hx.Lab(pool="inline", store="memory://", owner="dana", previews=False) as lab:
        own = hx.NodeSpec("own", clean, preview=len)
        run = lab.start(hx.Dag.of(clean, own, hx.NodeSpec("number", lambda: 0.5)))
        run.wait(WAIT)
        assert [run.result_preview(node).kind for node in ("clean", "number", "own")] == ["none", "none", "number"]
        assert run.result("number") == 0.5


def test_a_reused_result_keeps_its_preview():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        dag = hx.Dag.of(hx.NodeSpec("clean", clean, cache=True, durable=True))
        first = lab.start(dag)
        first.wait(WAIT)
        second = lab.start(dag)
        second.wait(WAIT)
        assert second.nodes["clean"].reused
        assert second.result_preview("clean") == first.result_preview("clean")


def test_a_plot_of_matplotlib():
    figure = pytest.importorskip("matplotlib.figure").Figure()
    figure.subplots().plot([1, 3, 2])
    shown = preview_of(figure)
    assert shown.kind == "image"
    assert base64.b64decode(shown.data["base64"]).startswith(b"\x89PNG")


@pytest.mark.parametrize("zone", [None, "Europe/Berlin"])
def test_a_column_of_dates_has_its_first_and_its_last_also_where_some_are_missing(zone):
    pandas = pytest.importorskip("pandas")
    days = pandas.Series(pandas.to_datetime(["2026-03-01", "2026-01-01", "2026-02-01"])).dt.tz_localize(zone)
    for column in (days, pandas.concat([days, pandas.Series([pandas.NaT]).dt.tz_localize(zone)], ignore_index=True)):
        shown = preview_of(column.to_frame("day")).data["columns"][0]
        assert (shown["min"][:10], shown["max"][:10]) == ("2026-01-01", "2026-03-01")


def test_a_lazy_result_is_named_and_not_computed():
    dask = pytest.importorskip("dask")
    shown = preview_of(dask.delayed(lambda: pytest.fail("it was computed"))())
    assert (shown.kind, shown.text.startswith("Delayed(")) == ("text", True)


def test_a_chart_is_its_specification():
    class Chart:
        """Gives its specification as a figure of plotly does."""

        def to_plotly_json(self):
            return {}

        def to_json(self):
            return '{"data": [{"y": [1, 2]}]}'

    shown = preview_of(Chart())
    assert (shown.kind, shown.data["type"]) == ("chart", "plotly")
    assert shown.data["specification"] == {"data": [{"y": [1, 2]}]}


def test_a_preview_that_changes_what_it_shows_changes_no_result():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        rows = hx.NodeSpec("rows", lambda: [3, 1, 2], preview=lambda rows: rows.clear() or len(rows))
        run = lab.start(hx.Dag.of(rows, hx.NodeSpec("size", len).after("rows")))
        assert run.wait(WAIT) == {"rows": [3, 1, 2], "size": 3}
        assert run.result_preview("rows").data == 0
