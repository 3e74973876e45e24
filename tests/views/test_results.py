"""How a result looks: its parts, its tables and numbers, its files, and what has changed in it."""

import csv
import io
import json
from datetime import date
from decimal import Decimal
from queue import SimpleQueue

import numpy as np
import pandas as pd
import pytest
from PIL import Image

import hexdag_lab as hx
from hexdag_lab.serialization.preview import preview_of
from hexdag_lab.views.model.finding import HIDDEN, finding_line, finding_of
from hexdag_lab.views.model.result_changes import compare_results
from hexdag_lab.views.model.result_parts import parts_of_preview, parts_of_value
from hexdag_lab.views.model.table_cells import format_column
from hexdag_lab.views.model.table_files import table_file
from hexdag_lab.views.render.finding import finding_html, finding_text, result_html, words_html
from hexdag_lab.views.session import table_requests
from hexdag_lab.views.session.run_parts import ONLY_SHOWS, FindingsPart, WavesPart
from hexdag_lab.views.session.user_session import Identity
from hexdag_lab.views.session.workbench import DECIDING, OUT_OF_SCOPE, Workbench

KEY = "sk-" + "a1B2c3D4" * 6
TIMES, MINUS = "\N{MULTIPLICATION SIGN}", "\N{MINUS SIGN}"


def picture(colour="red"):
    file = io.BytesIO()
    Image.new("RGB", (4, 4), colour).save(file, format="png")
    return hx.Picture(file.getvalue())


def table_of(value):
    [part] = parts_of_value(value)
    return [part["table"]["heads"], *part["table"]["rows"]]


def rows_in(text):
    return list(csv.reader(io.StringIO(text.removeprefix("\ufeff"), newline="")))


@pytest.mark.parametrize(
    ("name", "cells", "texts"),
    [
        ("revenue", [212400, -62300, 0], ["212,400", f"{MINUS}62,300", "0"]),
        ("revenue", [1234567.891, 2.0], ["1,234,567.89", "2.00"]),
        ("share", [0.1 + 0.2, 0.123456], ["0.3000", "0.1235"]),
        ("p", [3.2e-12, 0.00042, 0.5], ["3.2e-12", "0.00042", "0.50000"]),
        ("year", [1066, 2026], ["1066", "2026"]),
        ("founded", [1998.0, float("nan")], ["1998", "NaN"]),
        ("Order ID", [1234567], ["1234567"]),
        ("customerId", [2**63 + 1], [str(2**63 + 1)]),
        ("paid", [12345], ["12,345"]),
        ("x", [float("inf"), None, pd.NA, -0.0], ["inf", "None", "<NA>", "0"]),
        ("x", [True, np.True_, np.float32(0.1), Decimal("1.50")], ["True", "True", "0.1", "1.5"]),
        ("x", [10**400], ["1.000e+400"]),
        ("day", [pd.Timestamp("2026-03-01"), pd.NaT, date(2026, 3, 2)], ["2026-03-01", "NaT", "2026-03-02"]),
        ("at", [pd.Timestamp("2026-03-01 08:30")], ["2026-03-01 08:30:00"]),
        ("zip", ["007", "1e5", "a\u202eb"], ["007", "1e5", "ab"]),
    ],
)
def test_a_column_has_readable_cells(name, cells, texts):
    assert format_column(cells, name) == texts


SALES = pd.DataFrame({"region": ["north", "south"], "year": [2025, 2026], "units": [1000, 2]})


@pytest.mark.parametrize(
    ("value", "rows"),
    [
        (SALES[["units"]], [["units"], ["1,000"], ["2"]]),
        (SALES.set_index("region")["units"], [["region", "units"], ["north", "1,000"], ["south", "2"]]),
        (
            SALES.set_index(["region", "year"]),
            [["region", "year", "units"], ["north", "2025", "1,000"], ["south", "2026", "2"]],
        ),
        (SALES[:1].groupby("region").agg({"units": ["sum"]}), [["region", "units / sum"], ["north", "1,000"]]),
        (SALES[1:][["units"]], [["", "units"], ["1", "2"]]),
        (SALES[:0], [["region", "year", "units"]]),
        ([{"a": 1}, {"b": [1, 2]}], [["a", "b"], ["1", ""], ["", "[1, 2]"]]),
        ({"year": 2026, "mean": 1234.56789}, [["", ""], ["year", "2026"], ["mean", "1,234.57"]]),
        ({"a": [1, 2], "b": [3, 4]}, [["a", "b"], ["1", "3"], ["2", "4"]]),
        ({"north": {"n": 1}, "south": {"n": 2}}, [["", "n"], ["north", "1"], ["south", "2"]]),
        (np.array([[1, 2], [3, 4]]), [["", ""], ["1", "2"], ["3", "4"]]),
    ],
)
def test_a_table_has_its_heads_and_its_index(value, rows):
    assert table_of(value) == rows


def test_a_table_of_polars_looks_like_one_of_pandas():
    polars = pytest.importorskip("polars")
    assert table_of(polars.DataFrame(SALES.to_dict("list"))) == table_of(SALES)
    assert table_of(polars.DataFrame({"sizes": [[1, 2]]})) == [["sizes"], ["[1, 2]"]]


def test_the_preview_of_a_table_looks_like_the_table():
    days = pd.DataFrame({"share": [0.25, np.nan], "units": [1000, 2]}, index=pd.date_range("2026-03-01", periods=2))
    [part] = parts_of_preview(preview_of(days))
    assert [part["table"]["heads"], *part["table"]["rows"]] == table_of(days)


def test_a_typical_answer_is_whole():
    numbers = {f"number {place}": place for place in range(20)}
    charts = [picture() for _ in range(14)]
    text = "A long **report**. " * 2000

    parts = parts_of_value({**numbers, "charts": charts, "table": pd.DataFrame({"n": range(60)}), "text": text})

    assert [part["kind"] for part in parts] == ["table", *["picture"] * 14, "table", "markdown"]
    assert [part["text"] for part in parts if "table" in part] == ["20 rows", "60 rows"]
    assert parts[-1]["text"] == text


def test_what_is_cut_says_so_and_stays_small():
    [wide] = parts_of_value(pd.DataFrame(np.ones((1000, 2000))))
    [text] = parts_of_value("many words " * 5_000_000)
    pictures = parts_of_value([picture()] * 45)

    assert wide["text"] == f"first 60 of 1,000 rows {TIMES} first 50 of 2,000 columns"
    assert "csv" not in wide["table"]
    assert "first 50,000 characters" in text["text"]
    assert pictures[-1]["text"].startswith("It has 5 more")
    assert len(json.dumps([wide, text])) < 100_000


def test_in_a_file_text_stays_text_and_numbers_keep_their_digits():
    frame = pd.DataFrame(
        {"=cmd": ["=1+1", "007", "שלום, 世界\n2", "@x"], "n": [-1e-7, 1234567.123456789, np.nan, -3]},
        index=pd.Index(["+a", "b", "c", "d"], name="-i"),
    )
    [part] = parts_of_value(frame)

    assert rows_in(part["table"]["csv"]) == [
        ["'-i", "'=cmd", "n"],
        ["'+a", "'=1+1", "-1e-07"],
        ["b", "007", "1234567.123456789"],
        ["c", "שלום, 世界\n2", ""],
        ["d", "'@x", "-3.0"],
    ]


@pytest.mark.parametrize(
    "value",
    [
        pd.DataFrame({KEY: [KEY], "password": ["swordfish"]}, index=[KEY]),
        {"password": "swordfish", "x": KEY, KEY: 1},
        {"password": "swordfish", KEY: picture(), "rows": [{"deep": {"password": "swordfish", "x": KEY}}]},
    ],
)
def test_no_part_and_no_file_has_a_secret(value):
    text = json.dumps(parts_of_value(value))
    assert KEY not in text
    assert "swordfish" not in text


def test_static_html_keeps_what_a_result_says_as_text():
    tag = "<img src=//example.invalid onerror=alert(1)>"
    markdown = f"# Report\n{tag} ![x](https://example.invalid/a.png) [y](javascript:alert(1))"

    html = result_html(parts_of_value({tag: pd.DataFrame({tag: [tag]}, index=[tag]), "text": markdown, "line": tag}))

    assert html.count("&lt;img") == 6
    assert "<img" not in html
    assert 'href="javascript' not in html


def test_static_html_keeps_the_stars_of_a_product():
    assert "<strong>Total</strong> 2*3*4" in words_html("**Total** 2*3*4")


def test_a_comparison_pairs_cells_by_their_labels():
    earlier = pd.DataFrame({"a": [1.5, 2.0], "b": [3, 4]}, index=["north", "south"])
    later = pd.DataFrame({"b": [4, 3], "a": [2.25, 1.5]}, index=["south", "north"])

    (chart, table), summary = compare_results(
        parts_of_value({"chart": picture("blue"), "table": later}),
        parts_of_value({"chart": picture(), "table": earlier}),
    )

    assert table["table"]["was"] == [(0, 2, "2.0")]
    assert chart["earlier"] == parts_of_value(picture())[0]["picture"]
    assert summary == "The chart is new, and 1 of 4 values has changed."


@pytest.mark.parametrize(
    ("later", "earlier", "summary"),
    [
        (5, 4, "The value has changed."),
        (SALES, SALES, "What is shown of the result has not changed."),
        (SALES, SALES[1:].reset_index(drop=True), "1 row is new."),
        (SALES[["region", "year"]], SALES, "1 column is gone."),
        (SALES, 4, "1 part is new, and 1 part is gone."),
        (list(range(300)), list(range(301)), "The table has another size."),
    ],
)
def test_a_comparison_says_how_much_has_changed(later, earlier, summary):
    assert compare_results(parts_of_value(later), parts_of_value(earlier)).summary == summary


# -- in a run


def records():
    return [{"row": f"00{row}", "salary": 7000 + row} for row in range(500)]


def frame():
    return pd.DataFrame(records())


def finished(lab, function, **options):
    run = lab.start(hx.Dag.of(hx.NodeSpec("table", function, **options)))
    run.wait(60)
    return run


@pytest.mark.parametrize("function", [records, frame])
def test_the_file_of_a_long_table_has_all_its_rows(lab, function):
    run = finished(lab, function)
    [part] = finding_of(run.view, "table")["result"]

    rows = rows_in(table_file(run.view, part["address"])["csv"])

    assert part["text"] == f"first 200 of 500 rows {TIMES} 2 columns"
    assert (len(rows), rows[-1]) == (501, ["00499", "7499"])


def test_the_line_of_a_report_has_no_markup(lab):
    text = "# Glossary\n\n| English | German |\n| --- | --- |\n| rope | *Seil* |\n\n- 2*3 is `six`, **not 5**"
    run = finished(lab, lambda: text)

    assert finding_line(run.view, "table")["text"].startswith("Glossary: English · German; rope · Seil; ")
    assert finding_line(run.view, "table")["text"].endswith("2*3 is six, not 5")


def test_a_widget_of_cards_saves_no_table_of_a_node(lab):
    run = finished(lab, records)
    [part] = finding_of(run.view, "table")["result"]
    answers = SimpleQueue()
    bench = Workbench(lab, Identity(lab.owner, "notebook"), answers.put, scope=DECIDING)

    bench.receive({"t": "table_file", "n": 1, "address": part["address"]})
    answer = answers.get(timeout=60)
    bench.stop()

    assert answer == {"t": "done", "n": 1, "text": OUT_OF_SCOPE}


def answer_of(part_type, lab, run, request):
    answers = SimpleQueue()
    screen = part_type(lab, run, answers.put)
    screen.receive({**request, "n": 1})
    answer = answers.get(timeout=60)
    screen.stop()
    return answer


def test_the_widget_of_findings_saves_a_large_table_and_other_widgets_say_that_they_cannot(lab):
    run = finished(lab, records)
    [part] = finding_of(run.view, "table")["result"]
    request = {"t": "table_file", "address": part["address"]}

    assert answer_of(FindingsPart, lab, run, request)["answer"] == table_file(run.view, part["address"])
    assert answer_of(WavesPart, lab, run, request)["text"] == ONLY_SHOWS
    assert answer_of(FindingsPart, lab, run, {"t": "report"})["text"] == ONLY_SHOWS


def test_a_page_hears_of_a_file_that_could_not_be_written(lab, monkeypatch):
    run = finished(lab, records)
    [part] = finding_of(run.view, "table")["result"]
    monkeypatch.setattr(table_requests, "table_file", lambda *_: 1 / 0)

    answer = answer_of(FindingsPart, lab, run, {"t": "table_file", "address": part["address"]})

    assert "could not be written (ZeroDivisionError)" in answer["text"]


def test_an_image_in_markdown_is_named_in_a_line_and_is_a_link_in_a_report(lab):
    run = finished(lab, lambda: "# Site\n\n![map](https://example.invalid/a.png) and [plan](https://example.invalid/b)")

    html = finding_html(finding_of(run.view, "table"))

    assert finding_line(run.view, "table")["text"] == "Site: [image: map] and plan"
    assert '<a href="https://example.invalid/a.png">[image: map]</a>' in html


def test_no_file_is_made_of_a_result_that_has_been_replaced(lab):
    run = finished(lab, records)
    [part] = finding_of(run.view, "table")["result"]
    run.rerun("table")
    run.wait(60)

    with pytest.raises(hx.HexdagError, match="replaced"):
        table_file(run.view, part["address"])


def test_a_pickle_by_the_code_of_an_agent_is_not_loaded_for_a_file(lab):
    lab.add_agent(hx.Agent("coder"))
    run = finished(lab, records)
    proposal = run.propose(hx.Changeset.on(run.dag).add_node(hx.NodeSpec("other", frame)), by="coder", reason="New")
    lab.vote(proposal.id, lab.owner, "approve")
    run.wait(60)
    [part] = finding_of(run.view, "other")["result"]

    with pytest.raises(hx.HexdagError, match=r"an agent's code; in Python, run.result\('other'\) has it"):
        table_file(run.view, part["address"])


def test_a_fork_loads_no_pickle_of_proposed_text_for_a_finding_or_a_file(lab):
    source = "import pandas as pd\ndef run():\n    return pd.DataFrame({'row': range(500)})"
    run = lab.start(hx.Dag.of(hx.python_source.node("table", {"source": source})))
    run.wait(60)
    fork = run.fork()
    fork.wait(60)

    [part] = finding_of(fork.view, "table")["result"]

    assert part["text"] == "first 10 of 500 rows"
    with pytest.raises(hx.HexdagError, match="an agent's code"):
        table_file(fork.view, part["address"])


@pytest.mark.parametrize("preview", [False, lambda rows: [{**row, "salary": 0} for row in rows]])
def test_neither_a_finding_nor_a_file_has_more_than_the_preview_allows(lab, preview):
    run = finished(lab, records, preview=preview)
    finding = finding_of(run.view, "table")
    address = {"run": run.id, "node": "table", "proposal": "", "name": "", "number": 0}

    text = json.dumps([finding, finding_line(run.view, "table"), finding_html(finding), finding_text(finding)])
    with pytest.raises(hx.HexdagError, match="preview"):
        table_file(run.view, {**address, "fence": run.state.nodes["table"].fence})

    assert "7,001" not in text
    assert "7001" not in text
    assert (HIDDEN in text) == (preview is False)
