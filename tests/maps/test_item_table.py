"""The table of a map's items: what it finds, what it shows, and what it keeps back."""

import json
from dataclasses import dataclass
from random import Random

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.publish import shown_items
from hexdag_lab.runtime.publish.item_cells import ABSENT, sorted_by
from hexdag_lab.views.model.changed_items import ChangedItemLists
from hexdag_lab.views.model.item_fields import changed_fields, excerpts
from hexdag_lab.views.model.item_table import TIMES
from hexdag_lab.views.render.terminal_items import item_lines
from hexdag_lab.views.session.item_parts import TrialPart
from tests.tools.desk import chat, error_of, open_gate, pass_gate, pay, result, start, until
from tests.tools.item_screen import Screen

NAN = float("nan")


@dataclass
class Total:
    euros: float


@hx.node(each="cases")
def work(case):
    if isinstance(case, str) and case.startswith("bad"):
        raise ValueError("cannot read it")
    return case


def screen_of(lab, *nodes, **inputs):
    run = start(lab, *(nodes or [work]), **inputs)
    until(lambda: run.view.resting)
    return Screen(run)


def test_search_sort_and_filters_cover_all_pages_and_whole_values(lab):
    cases = [{"total": number, "text": "word " * 100 + f"End{number}."} for number in range(60)]
    del cases[55]["total"]
    screen = screen_of(lab, cases=[*cases, "bad"])
    assert screen.found() == [60, *range(49)]
    assert screen.found(first=10**9) == list(range(49, 60))
    assert {column["id"]: column.get("empty") for column in screen.page()["columns"]}["result.total"] == 1
    assert screen.parts(csv=2)["items_csv"]["name"] == "work.csv"
    assert screen.parts(csv=3, only="done", search="End5.")["items_csv"]["name"] == "work-done-End5-1-of-61.csv"
    assert screen.found(search="end57.") == [57]
    assert screen.found(search="total") == []
    assert screen.found(search="cannot") == screen.found(only="failed") == [60]
    assert screen.found(only="done", sort="result.total")[:4] == [55, 0, 1, 2]
    assert screen.found(sort="result.total", descending=True)[:2] == [59, 58]
    assert [row["result.text"] for row in screen.csv(only="done")] == [case["text"] for case in cases]


def test_the_ticket_with_two_payments_is_found_in_three_ways(lab, book, model):
    @hx.node(each="cases")
    def work(case, url):
        chat(url, f"ticket {case}")
        return [pay(book, amount) for amount in range(case)]

    screen = screen_of(lab, work, cases={"a": 1, "b": 2, "c": 0}, url=model.url)
    assert screen.page()["tools"] == {"pay": 2, "pay, more than once": 1}
    assert screen.found(tool="pay, more than once") == screen.found(search="pay x2") == [1]
    first = screen.page(sort="actions", descending=True)["rows"][0]
    assert (first["key"], first["cells"]["actions"], first["cells"]["calls"]) == ("b", f"pay {TIMES}2", "1")
    assert sum(float(row["cost"]) for row in screen.csv()) == pytest.approx(float(screen.run.spent))


def test_it_follows_a_running_map(lab, book):
    @hx.node(each="cases", concurrency=1)
    def work(case):
        if case:
            pass_gate(book)
        pay(book, case)
        return Total(case)

    screen = Screen(start(lab, work, cases=[0, 1, 2]))
    until(lambda: (screen.page() or {}).get("states") == {"done": 1, "running": 1, "waiting": 1})
    cells = [row["cells"] for row in screen.page()["rows"]]
    assert [(own["item"], own.get("result.euros")) for own in cells] == [("1", None), ("0", "0"), ("2", None)]
    open_gate(book)
    result(screen.run)
    assert [row["cells"]["actions"] for row in screen.page()["rows"]] == ["pay"] * 3


def test_odd_values_are_whole_in_a_file_and_text_stays_text(lab):
    odd = ["=1+1", -3, None, NAN, np.arange(2000), {"a": {"b": Total(2.5)}, "a.b": 2**70}, "half \ud800\nof it"]
    screen = screen_of(lab, cases=odd)
    rows = screen.csv()
    assert [row["result"] for row in rows[:4]] == ["'=1+1", "-3", "", "nan"]
    assert json.loads(rows[4]["result"]) == list(range(2000))
    assert (rows[5]["result.a.b.euros"], rows[5]["result.'a.b'"]) == ("2.5", str(2**70))
    assert screen.found(sort="result")[:3] == [2, 3, 1]


def test_many_fields_and_a_huge_answer_make_a_small_page(lab):
    screen = screen_of(lab, cases=[{f"f{number}": number for number in range(200)}, "x" * 10**6 + "needle"])
    assert len(str(screen.page()["rows"])) < 2000
    assert screen.page(columns={"result.f199": True})["rows"][0]["cells"]["result.f199"] == "199"
    assert len(screen.parts(opened=0)["opened_item"]["result"]) == 200
    assert "800,006 more characters" in screen.parts(opened=1)["opened_item"]["result"][0]["text"]
    assert screen.found(search="needle") == [1]
    assert max(map(len, item_lines(screen.page(), 80))) <= 80


def test_changes_follow_items_that_were_reordered_added_and_dropped(lab):
    @hx.node
    def cases(numbers=(1, 2, 3)):
        return list(numbers)

    @hx.node(each="cases")
    def work(case, odd=None):
        return {"vector": np.array([case, NAN]), "is_odd": case == odd}

    screen = screen_of(lab, cases, work)
    assert screen.page()["changed"] is None
    for node, params in (("cases", {"numbers": (3, 4, 1)}), ("work", {"odd": 3})):
        screen.run.set_params(node, params)
        result(screen.run)
    page = screen.page(only="changed", since=1)
    assert page["changed"]["versions"] == [2, 1]
    assert [(row["position"], row["before"]) for row in page["rows"]] == [(0, {"result.is_odd": "False"})]
    assert [(row["before.is_odd"], row["result.is_odd"]) for row in screen.csv(only="changed")] == [("False", "True")]
    (listed,) = ChangedItemLists().of(screen.run.compare(1, 3).item_changes)
    assert listed["summary"] == page["changed"]["summary"] == "1 of 2 items changed, 1 added (1), 1 dropped (1)"
    assert listed["rows"] == [
        {"key": "0", "item": "3", "fields": [{"name": "is_odd", "text": "True", "before": "False"}]}
    ]


@pytest.mark.parametrize("private", ["cases", "work"])
def test_what_has_no_preview_is_not_shown_found_or_exported_also_after_a_restart(restartable, private):
    @hx.node
    def cases():
        return ["secret"]

    @hx.node(each="cases")
    def work(case, times=1):
        return times * (case if private == "work" else "public")

    specs = [node.spec.but(preview=False) if node.spec.name == private else node for node in (cases, work)]
    run = screen_of(restartable.lab, *specs).run
    run.set_params("work", {"times": 2})
    result(run)
    for reopen in (lambda run: run, restartable.restart):
        screen = Screen(reopen(run))
        parts = screen.parts(opened=0, only="changed", csv=1)
        assert parts["item_table"]["total"] == len(parts["item_table"]["notes"]) == 1
        assert "secret" not in str([parts, ChangedItemLists().of(screen.run.compare(1, 2).item_changes)])
        assert screen.found(search="secret") == []


def test_values_that_cannot_be_loaded_give_way_to_previews_and_a_file_says_so(lab, monkeypatch):
    monkeypatch.setattr(shown_items, "MAX_BYTES", 5000)
    parts = screen_of(lab, cases=["word word " + Random(0).randbytes(10_000).hex()]).parts(csv=1)
    assert parts["item_table"]["rows"][0]["cells"]["result"].startswith("word word")
    assert len(parts["item_table"]["notes"]) == 2
    assert "Only the beginnings of the results" in parts["items_csv"]["remark"]


@hx.node(each="cases")
def scaled(case, factor=1):
    return [0] * 20_000 + [case * factor]


def test_a_pruned_version_is_still_compared_to_the_end_of_its_values(restartable):
    run = screen_of(restartable.lab, scaled.spec.but(name="work"), cases=[0, 1]).run
    run.set_params("work", {"factor": 2})
    result(run)
    assert run.prune(keep=1)
    screen = Screen(restartable.restart(run))
    assert screen.found(only="changed") == [1]
    assert "0, 1] -> …" in str(screen.run.compare(1, 2))


def test_a_comparison_loads_huge_results_only_when_asked(lab, monkeypatch):
    run = screen_of(lab, scaled.spec.but(name="work"), cases=[0, 1]).run
    run.set_params("work", {"factor": 2})
    result(run)
    monkeypatch.setattr("hexdag_lab.runtime.publish.item_changes.MAX_BYTES", 5000)
    assert ".changed_items() loads them" in str(run.compare(1, 2))
    assert list(run.compare(1, 2).changed_items("work").index) == [1]


def test_a_trial_counts_and_lists_its_changed_items(lab):
    run = screen_of(lab, cases=["a", "B", "c"]).run

    @hx.node(each="cases")
    def work(case):
        return case.lower()

    trial, shown = run.try_out(work, items=2), {}
    part = TrialPart(run, trial.id, lambda message: shown.update(message["parts"]))
    part.receive({"t": "hello"})
    until(lambda: "succeeded" in shown.get("trial", {}).get("title", ""))
    part.stop()
    assert [(row["key"], row["item"]) for row in shown["trial"]["maps"][0]["rows"]] == [("1", "B")]
    assert str(trial).splitlines()[1:] == ["work: 1 of 2 items changed", "  item 1: B -> b", "tried #0, #1"]


def test_printed_items_keep_their_results_and_errors_beside_long_documents(lab):
    run = start(lab, work, cases=["bad " * 100, "fine " * 100])
    error_of(run)
    _, failed, done = repr(run.items(work)).splitlines()
    assert failed.endswith("-> ValueError: cannot read it")
    assert "-> fine fine" in done
    assert max(len(failed), len(done)) <= 80


def test_mixed_cells_are_sorted_with_missing_ones_as_the_smallest():
    cells = ["b", 10, None, "A", np.float32(9), NAN, ABSENT]
    assert sorted_by(cells, range(7), descending=False) == [2, 5, 6, 4, 1, 3, 0]
    assert sorted_by(cells, range(7), descending=True) == [0, 3, 1, 4, 2, 5, 6]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        (1, "1"),
        ("a\n", "a"),
        ("x" * 999 + "a", "x" * 999 + "b"),
        (Total(1), {"euros": 1}),
        ({"a": 1}, {"a": 1, "b": ""}),
    ],
)
def test_a_change_never_looks_the_same_on_both_sides(before, after):
    (texts,) = changed_fields(before, after).values()
    assert len(set(excerpts(*texts))) == 2


def test_a_lab_that_keeps_no_text_of_calls_still_shows_results_and_figures(model):
    @hx.node(each="cases")
    def work(case, url):
        return len(chat(url, f"secret {case}"))

    with hx.Lab(pool="inline", store="memory://", models=hx.Models(text=False)) as lab:
        parts = screen_of(lab, work, cases=[1], url=model.url).parts(opened=0, csv=1)
    cells = parts["item_table"]["rows"][0]["cells"]
    assert (cells["result"], cells["calls"]) == ("7", "1")
    assert "secret" not in str(parts)
    assert "draft" not in str(parts)
