"""What a node's cell gets to show: after an undo, from the cache, of others' code, and of too much output."""

import json
import os
import traceback

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.node_text import node_text
from hexdag_lab.cli import main
from hexdag_lab.lab.notebook.live_graph import live_graph_of
from hexdag_lab.views.notebook.node_outputs import Bundle, fitted, outputs_of
from hexdag_lab.worker import showing
from hexdag_lab.worker.cell import recording
from hexdag_lab.worker.process.stdout_capture import EDGE

PAGE = "@hx.node\ndef page():\n    from IPython.display import HTML\n    print('{0}')\n    return HTML('<b>{0}</b>')"


def shown(notebook, name):
    run = notebook.get("run")
    run.result_preview(name)
    graph = live_graph_of(run._connection, run.id)
    return [dict(bundle.data) for bundle in outputs_of(graph.view, name, graph.feed, graph.read, graph.owner)]


def text(notebook, name):
    return "\n".join(data.get("text/plain", "") for data in shown(notebook, name))


def test_an_undo_brings_the_output_back(notebook):
    notebook.open().cells(PAGE.format("one"), "run.wait(20)", PAGE.format("two"), "run.wait(20)")
    before = notebook.attempts()
    notebook.cells(PAGE.format("one"), "run.wait(20)")
    assert notebook.attempts() == before
    assert shown(notebook, "page")[0] == {"text/plain": "one"}
    assert shown(notebook, "page")[1]["text/html"] == "<b>one</b>"


def test_a_cached_result_brings_its_output(notebook):
    notebook.open().cells(PAGE.format("one").replace("node", "node(cache=True)"), "run.wait(20)")
    notebook.cells("run.unfollow()\nrun = lab.start(hx.Dag.of(), run_id='second').follow()", "run.wait(20)")
    assert notebook.get("run").nodes["page"].reused
    assert shown(notebook, "page")[1]["text/html"] == "<b>one</b>"


def test_code_that_is_not_from_a_cell_shows_no_html(notebook):
    notebook.open().cells(PAGE.format("mine"), "run.wait(20)")
    source = "def page():\n    from IPython.display import HTML\n    display(HTML('<script>1</script>'))\n"
    notebook.get("run").rewrite("page", source + "    print('theirs')\n    return HTML('<script>2</script>')")
    notebook.cell("run.wait(20)")
    assert "theirs" in text(notebook, "page")
    assert {kind for data in shown(notebook, "page") for kind in data} == {"text/plain"}


def test_gc_and_export_keep_a_large_output(notebook, tmp_path):
    notebook.live()
    notebook.cells("@hx.node\ndef talk():\n    print('word ' * 2000)", "run.wait(20)")
    output = notebook.get("run").state.nodes["talk"].output
    assert output.where == "blob"
    for blob in (tmp_path / ".hexdag" / "blobs").glob("*/*"):
        os.utime(blob, (0, 0))
    assert [main(["compact", "r"]), main(["gc"]), main(["export", "r", "r.zip"])] == [0, 0, 0]
    assert text(notebook, "talk").count("word") == 2000
    assert f"blobs/{output.sha256}".encode() in (tmp_path / "r.zip").read_bytes()


def test_a_run_without_cells_records_nothing():
    @hx.node
    def talk():
        print("hello")

    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(hx.Dag.of(talk))
        run.wait(20)
        assert run.state.nodes["talk"].output is None


@pytest.mark.slow
def test_of_100_mb_of_prints_the_start_and_the_end_are_kept():
    made = recording.Recording(lambda: None)
    for number in range(100_000):
        made.write("stdout", f"line {number} {'.' * 1000}\n")
    kept = made.json()
    assert len(kept) < 3 * EDGE
    assert ["line 0 " in kept, kept.count("not shown"), "line 99999 " in kept] == [True, 1, True]


def test_too_many_displays_are_counted_once(notebook):
    notebook.open().cells("@hx.node\ndef many():\n    for n in range(500):\n        display(n)\n    return 'done'")
    assert notebook.get("many.result(20)") == "done"
    *displays, note, result = shown(notebook, "many")
    assert (len(displays), result) == (50, {"text/plain": "'done'"})
    assert note["text/plain"].startswith("450 more figures or displays are not shown")


def test_clear_output_and_updates_replace_what_was_shown(notebook):
    body = "display(1); clear_output(wait=True); display(2, display_id=True).update(3)"
    notebook.open().cells("from IPython.display import clear_output", f"@hx.node\ndef moving():\n    {body}")
    notebook.cell("run.wait(20)")
    assert text(notebook, "moving") == "3"


@pytest.mark.parametrize(
    ("method", "said"),
    [
        ("__repr__(self):\n        raise ValueError('no words')", "cannot be shown: ValueError: no words"),
        ("_repr_html_(self):\n        while True: time.sleep(0.01)", "its repr takes more than"),
    ],
)
def test_a_bad_repr_is_said_once_and_costs_no_result(notebook, monkeypatch, method, said):
    monkeypatch.setattr(showing, "LIMIT_AT_CELL", 0.5)
    notebook.open().cells(f"import time\nclass Odd:\n    def {method}", "@hx.node\ndef odd():\n    return Odd()")
    assert notebook.get("type(odd.result(20)).__name__") == "Odd"
    assert text(notebook, "odd").count(said) == 1


def test_a_slow_repr_follows_the_result_and_the_prints(notebook, monkeypatch):
    monkeypatch.setattr(showing, "BUDGET", 0.02)
    body = "while not os.path.exists('go'): time.sleep(0.01)\n        return '<b>odd</b>'"
    notebook.open().cell(f"import os, time\nclass Odd:\n    def _repr_html_(self):\n        {body}")
    notebook.cells("@hx.node\ndef odd():\n    print('made')\n    return Odd()", "assert odd.result(20)")
    assert notebook.get("run").state.nodes["odd"].output.inline == b'[{"stream": "stdout", "text": "made\\n"}]'
    notebook.cell("open('go', 'w').close()")
    printed, result = shown(notebook, "odd")
    assert (printed, result["text/html"]) == ({"text/plain": "made"}, "<b>odd</b>")


def test_a_large_result_is_shown_by_its_preview(notebook):
    notebook.open().cells("@hx.node\ndef long():\n    return 'x' * 10**6", "run.wait(20);")
    assert text(notebook, "long") == notebook.get("run").result_preview("long").text


def test_a_node_that_is_removed_while_it_runs_says_so_once(notebook):
    notebook.open().cell("import os, time")
    notebook.cell(
        "@hx.node\ndef slow():\n    while not os.path.exists('go'):\n        time.sleep(0.01)\n    return 1", "a"
    )
    notebook.get("run.status")
    said = notebook.cell("pass", "a") + notebook.cells("open('go', 'w').close()", "results = run.wait(20)")
    assert said.count("no cell defines slow") == 1
    assert notebook.get("results") == {"slow": 1}


def test_outputs_beyond_the_free_places_are_joined_and_the_result_keeps_its_own():
    figures = [Bundle({"image/png": f"png{n}"}) for n in range(20)]
    chart = Bundle({"application/vnd.plotly.v1+json": {}})
    first, second, joined, last = fitted([*figures, chart], 4)
    assert ([first, second], last) == (figures[:2], chart)
    assert joined.data["text/html"].count("<img") == 18


def test_the_cause_of_run_failed_and_an_agent_get_the_users_line(notebook):
    notebook.open().cell("import pandas\n@hx.node\ndef bad():\n    return pandas.read_csv('missing.csv')")
    with pytest.raises(hx.RunFailed) as raised:
        notebook.get("run.wait(20)")
    assert "return pandas.read_csv('missing.csv')" in str(raised.value.__cause__)
    assert str(raised.value.__cause__).endswith("No such file or directory: 'missing.csv'")
    assert "return pandas.read_csv" in node_text(notebook.get("run"), "bad", ["error"], tokens=450)


def test_prints_and_errors_stay_in_order_and_do_not_split_a_progress_bar():
    made = recording.Recording(lambda: None)
    writes = ["out one\n", "err careful\n", "out two\n", "err \r10%", "out three\n", "err \r100%", "err \n"]
    for stream, _, written in (write.partition(" ") for write in writes):
        made.write(f"std{stream}", written)
    assert [item["text"] for item in json.loads(made.json())] == ["one\n", "careful\n", "two\n", "100%\n", "three\n"]


def test_streams_that_alternate_without_end_are_bounded():
    made = recording.Recording(lambda: None)
    for number in range(20_000):
        made.write(("stdout", "stderr")[number % 2], f"line {number}\n")
    assert (len(json.loads(made.json())), "line 19999" in made.json()) == (recording.MOST_TURNS, True)


def test_an_error_keeps_its_notes_and_attributes_and_names_its_type_once(notebook):
    body = "error = OSError(2, 'gone', 'a.csv'); error.rows = (1, 2); error.add_note('see the log'); raise error"
    notebook.open().cell(f"@hx.node\ndef bad():\n    {body}")
    with pytest.raises(FileNotFoundError) as raised:
        notebook.get("bad.result(20)")
    error = raised.value
    assert (error.errno, error.filename, error.rows, error.args) == (2, "a.csv", (1, 2), (2, "gone"))
    assert traceback.format_exception_only(error) == [
        "FileNotFoundError: bad failed: [Errno 2] gone: 'a.csv'\n",
        "see the log\n",
    ]
    assert text(notebook, "bad").endswith("gone: 'a.csv'\nsee the log")


def test_a_mistyped_metric_is_said_at_the_cell(notebook):
    notebook.open().cell("@hx.node(metric='los')\ndef fit():\n    return {'loss': 1}")
    with pytest.warns(UserWarning, match="metric='los'"):
        notebook.shell.ev("fit.result(20)")
    assert text(notebook, "fit").endswith("its metrics are 'loss'")
