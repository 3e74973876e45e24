"""What stands below the cells of nodes in a saved notebook, which nbclient executes on the default pool."""

import nbformat
import pytest
from nbclient import NotebookClient

pytestmark = [pytest.mark.kernel, pytest.mark.slow]

CELLS = {
    "open": "import hexdag_lab as hx\nlab = hx.Lab(workers=1, owner='dana')\nrun = lab.live('r')",
    "imports": "import os, time, warnings\nimport matplotlib.pyplot as plt, pandas as pd\nfrom tqdm.auto import trange",
    "table": """
@hx.node
def table():
    print("20 rows dropped")
    warnings.warn("a column is empty")
    display(pd.Series([7], name="between"))
    return pd.DataFrame({"rooms": [1, 2]}, index=["coast", "inland"])
""",
    "shown": "@hx.node\ndef shown():\n    for n in (1, 2):\n        plt.plot([0, n])\n        plt.show()",
    "given": "@hx.node\ndef given():\n    figure, axes = plt.subplots()\n    axes.plot([2, 1])\n    return figure",
    "left_open": "@hx.node\ndef left_open():\n    plt.hist([1, 2])",
    "bar": "@hx.node\ndef bar():\n    for n in trange(3, mininterval=0):\n        print('epoch', n)",
    "widget": """
@hx.node
def widget():
    from tqdm.notebook import tqdm
    for _ in tqdm(range(3)):
        pass
""",
    "hidden": "@hx.node(preview=False)\ndef hidden():\n    plt.plot([1])\n    return 'salaries'",
    "ratio": "@hx.node\ndef ratio():\n    print('before')\n    row = {'a': 1}\n    return row['a'] / row['rooms']",
    "wide": "@hx.node\ndef wide():\n    print(pd.DataFrame({f'long column {n}': [n] for n in range(15)}))",
    "charts": """
@hx.node
def charts():
    import plotly.graph_objects as go
    for n in range(10):
        print("chart", n)
        go.Figure(go.Bar(y=[n])).show()
""",
    "wait": "run.wait(100)",
    "read": "ratio.result()",
    "other": "print(type(given.result()).__name__)",
    "figure": "given.result()",
    "live": """
@hx.node
def live():
    plt.plot([1])
    plt.show()
    print("half way")
    while not os.path.exists("stop"):
        time.sleep(0.05)
""",
    "end": """
feed, deadline = run.feed, time.time() + 60
while time.time() < deadline and not ("live" in feed.displayed and feed.log.lines("live")):
    time.sleep(0.05)
print(sum(rec.started for name, rec in feed.state.nodes.items() if name != "live"))
run.unfollow()
open("stop", "w").close()
lab.close()
""",
}


def executed(folder, cells):
    book = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell.strip()) for cell in cells.values()])
    NotebookClient(book, timeout=120, allow_errors=True, resources={"metadata": {"path": folder}}).execute()
    nbformat.validate(book)
    return {name: cell.outputs for name, cell in zip(cells, book.cells, strict=True)}


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("cells")


@pytest.fixture(scope="module")
def first(folder):
    return executed(folder, CELLS)


def text(outputs):
    parts = ("\n".join(o.get("traceback", ())) or o.get("text") or o.data.get("text/plain", "") for o in outputs)
    return "\n".join(parts).strip()


def of_type(outputs, kind):
    return [output.data[kind] for output in outputs if kind in output.get("data", {})]


def test_prints_warnings_displays_and_the_table_stand_in_order(first):
    said = text(first["table"])
    places = [said.index(part) for part in ("table ran in", "20 rows", "a column is empty", "between", "inland")]
    assert places == sorted(places)
    assert "<th>coast</th>" in of_type(first["table"], "text/html")[-1]


def test_each_figure_stands_once_below_its_own_cell(first):
    counts = {name: count for name, outputs in first.items() if (count := len(of_type(outputs, "image/png")))}
    assert counts == {"shown": 2, "given": 1, "left_open": 1, "figure": 1, "live": 1}
    assert "None" not in text(first["shown"])


def test_a_printed_frame_has_the_columns_that_it_has_in_a_kernel(first):
    assert text(first["wide"]).count("long column") == 15


def test_many_charts_stand_in_order_and_without_plotlys_javascript(first):
    outputs = [output.data for output in first["charts"][1:21]]
    assert [data["text/plain"] for data in outputs[::2]] == [f"chart {n}" for n in range(10)]
    assert [data["application/vnd.plotly.v1+json"]["data"][0]["y"] for data in outputs[1::2]] == [
        [n] for n in range(10)
    ]
    assert len(str(first["charts"])) < 200_000


@pytest.mark.parametrize("cell", ["bar", "widget"])
def test_a_progress_bar_is_one_line(first, cell):
    assert text(first[cell]).count("%") == 1
    assert "3/3" in text(first[cell])


def test_a_running_node_shows_its_figures_and_prints(first):
    assert text(first["live"]).startswith("● live is running")
    assert text(first["live"]).count("half way") == 1


def test_preview_false_hides_the_result(first):
    assert len(text(first["hidden"]).splitlines()) == 1


@pytest.mark.parametrize("cell", ["ratio", "wait", "read"])
def test_a_failure_shows_the_users_line_and_none_of_ours(first, cell):
    said = text(first[cell])
    assert "Cell In[10], line 5, in ratio" in said
    assert "----> 5     return row['a'] / row['rooms']" in said
    assert "hexdag_lab" not in said


def test_outputs_come_back_after_a_restart_without_running(first, folder):
    cells = {name: code for name, code in CELLS.items() if name not in ("live", "wait", "read", "other", "figure")}
    cells["end"] = "print(sum(rec.started for name, rec in run.state.nodes.items() if name != 'live'))\nlab.close()"
    again = executed(folder, cells)
    for name in ("table", "shown", "given", "left_open", "bar", "hidden", "ratio"):
        assert [output.data for output in again[name][1:]] == [output.data for output in first[name][1:]]
    assert "table is up to date" in text(again["table"])
    assert text(again["end"]) == text(first["end"])
