"""The result comes first: a report as Markdown, and records as a table."""

from dataclasses import dataclass, field
from typing import NamedTuple

import pydantic
import pytest

import hexdag_lab as hx
from hexdag_lab.serialization.preview import fitted, preview_of, size_of
from hexdag_lab.serialization.preview_html import html_of
from hexdag_lab.views.model.final_results import final_results
from hexdag_lab.views.model.readable import is_markdown, readable

REPORT = "# Heat pumps\n\n" + "They are **efficient**. " * 200 + "The end."


@dataclass
class Row:
    total: int
    key: str = field(default="secret", repr=False)


@dataclass
class Login:
    key: str = "secret"

    def __repr__(self):
        return "Login"


class Pair(NamedTuple):
    total: int


class Invoice(pydantic.BaseModel):
    total: int
    key: str = pydantic.Field("secret", repr=False)


def shown(value):
    return readable(preview_of(value))


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (REPORT, True),
        ("*   one\n*   two", True),
        ("| a   | b |\n| --- | - |", True),
        ("A sentence without any mark, which goes on for a good number of words.", True),
        ("__init__", False),
        ("# adds one\ndef more(x):\n    return x + 1", False),
        ('{"note": "**bold**"}', False),
        ("     precision    recall\n 0    0.91      0.88", False),
    ],
    ids=range(8),
)
def test_prose_is_markdown_but_code_and_aligned_columns_are_not(text, expected):
    assert is_markdown(text) is expected


@pytest.mark.parametrize("record", [dict, Row, Pair, Invoice])
def test_records_are_a_table_on_screens_and_stay_text_for_programs(record):
    value = [record(total=1), record(total=2)]
    assert shown(value).data["rows"] == [[1], [2]]
    assert preview_of(value)[:2] == ("text", repr(value))


@pytest.mark.parametrize("value", [[], [1, 2], ["a"], [{}], {"a": 1}, [Login()], [1, 2, {"a": 1}]])
def test_other_values_keep_their_repr(value):
    assert shown(value)[:2] == ("text", repr(value))


def test_mixed_and_nested_records_are_shown_truly():
    table = shown({"x": {"a": float("nan")}, "y": {"b": [1, {"c": 2}]}, "z": None}).data
    assert table["rows"] == [["nan", "", ""], ["", "[1, {'c': 2}]", ""], ["", "", None]]
    assert table["index"]["rows"] == [["x"], ["y"], ["z"]]


def test_what_is_cut_says_so_and_a_report_can_shrink_it_further():
    wide = [dict.fromkeys(range(200), "x" * 1000)] * 500
    assert shown(wide).text == "the first 3 of 500 rows, with their first 30 fields"
    assert "first 50,000 characters" in shown("word " * 200_000).text
    for value in (wide, "word " * 200_000):
        assert size_of(fitted(preview_of(value), 5000)) <= 5000


def test_a_record_with_a_report_is_shown_field_by_field():
    parts = shown({"report": REPORT, "rows": [{"a": 1}], "count": 1}).data["parts"]
    assert [part["kind"] for part in parts] == ["markdown", "table", "number"]


def test_markdown_in_a_cell_runs_and_loads_nothing():
    html = html_of("markdown", "# A\n<script>x</script> ![a](http://127.0.0.1/a) [b](javascript:x)", None)
    assert "<h1>A</h1>" in html
    assert not any(part in html for part in ("<script", "<img", 'href="javascript'))


def test_a_run_shows_the_whole_results_that_no_node_reads_unless_they_are_hidden():
    dag = hx.Dag.of(
        hx.node(lambda: REPORT, name="draft"),
        hx.node(lambda draft: draft, name="report"),
        hx.node(lambda draft: draft, name="private", preview=False),
        hx.node(lambda draft: None, name="mail"),
    )
    with hx.Lab(pool="inline", store="memory://") as lab:
        run = lab.start(dag)
        run.wait(60)
        [found] = final_results(run.view)
    assert (found["node"], found["result"]["kind"], found["result"]["text"]) == ("report", "markdown", REPORT)
