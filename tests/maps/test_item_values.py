"""The whole values of a map's items, and those that differ between versions."""

from dataclasses import dataclass

import numpy as np
import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.publish.item_changes import is_same
from hexdag_lab.runtime.publish.item_frames import field_columns, frame_of
from tests.tools.desk import chat, error_of, open_gate, pass_gate, pay, result, start, until

NAN = float("nan")


@dataclass
class Total:
    euros: float


@hx.node(each="cases")
def work(case, odd=None):
    return {"text": "word " * 100, "share": "odd" if case == odd else 12 // case}


def test_a_failed_map_names_the_way_to_its_whole_results(lab):
    run = start(lab, work, cases={("a", 1): 4, "b": 0})
    assert "run.items('work').results()" in error_of(run)
    items = run.items(work)
    assert items.results() == {("a", 1): {"text": "word " * 100, "share": 3}}
    frame = items.to_pandas()
    assert " ".join(frame) == "state item result error calls actions cost seconds result.text result.share"
    assert frame["state"].to_dict() == {("a", 1): "done", "b": "failed"}
    assert frame["item"].tolist() == [4, 0]
    assert frame["seconds"].notna().all()
    assert len(items.table()["result"][0]) < len("word " * 100)


def test_results_can_be_read_while_a_map_runs_and_after_a_cancel(lab, book):
    @hx.node(each="cases", concurrency=1)
    def work(case):
        if case:
            pass_gate(book)
        return Total(case)

    run = start(lab, work, cases=[0, 1, 2])
    assert until(lambda: run.items(work).results()) == {0: Total(0)}
    assert run.items(work).to_pandas()["item"].tolist() == [0, 1, 2]
    run.cancel()
    open_gate(book)
    error_of(run)
    assert run.items(work).to_pandas()["result.euros"][0] == 0


def test_each_version_has_its_own_figures(lab, book, model):
    @hx.node(each="cases")
    def work(case, url, turns=1):
        pay(book, case)
        return [chat(url, f"{case} {turn}") for turn in range(turns)]

    run = start(lab, work, cases=[1, 2], url=model.url)
    first = result(run)
    run.set_params("work", {"turns": 2})
    result(run)
    old, new = (run.items(work, number).to_pandas() for number in (1, 2))
    assert old["result"].tolist() == first
    assert (old["calls"].tolist(), new["calls"].tolist(), old["actions"].tolist()) == ([1, 1], [2, 2], [1, 1])
    assert old["cost"].sum() + new["cost"].sum() == pytest.approx(float(run.spent))


def test_items_are_matched_wherever_they_stand_also_in_a_map_below(lab):
    @hx.node
    def cases(numbers=(1, 2, 3)):
        return list(numbers)

    @hx.node(each="work")
    def share(row):
        return row["share"]

    run = start(lab, cases, work, share)
    result(run)
    run.set_params("cases", {"numbers": (3, 4, 1)})
    result(run)
    run.set_params("work", {"odd": 3})
    result(run)
    assert run.compare(1, 2).changed_items(work).empty
    changed = run.compare(1, 3).changed_items(share)
    assert changed[["before", "after"]].to_dict("index") == {0: {"before": 4, "after": "odd"}}
    assert changed.attrs == {"added": [1], "dropped": [1]}
    assert "item 0: {'share': 4} -> {'share': 'odd'}" in str(run.compare(1, 3))
    with pytest.raises(hx.SchemaError, match="share, work"):
        run.compare(1, 3).changed_items("cases")


def test_a_private_map_lists_only_the_keys_of_its_changed_items(lab):
    @hx.node(each="cases", preview=False)
    def work(case, offset=0):
        return f"secret {1 / (case + offset)}"

    run = start(lab, work, cases=[0, 1])
    error_of(run)
    run.set_params("work", {"offset": 1})
    result(run)
    found = run.compare(1, 2)
    assert "2 of 2 items changed" in str(found)
    assert "secret" not in str(found)
    assert found.changed_items(work)["before"][0].startswith("failed: ZeroDivisionError")


@pytest.mark.parametrize(
    ("one", "two", "expected"),
    [
        ({"a": NAN, "b": 1}, {"b": 1, "a": float("nan")}, True),
        (Total(NAN), Total(float("nan")), True),
        ([np.array([1, NAN])], [np.array([1, NAN])], True),
        (np.ones(3), np.ones(2), False),
        (np.ones(1), 1, False),
        (1, True, False),
        (None, NAN, False),
    ],
)
def test_results_are_compared_by_content(one, two, expected):
    assert is_same(one, two) is expected


def test_a_frame_changes_no_value():
    values = [{"id": 2**60 + 1, "sum": Total(2.5)}, None, np.ones((2, 2)), "text"]
    frame = frame_of(range(4), {"result": values} | field_columns("result", values))
    assert all(cell is value for cell, value in zip(frame["result"], values, strict=True))
    assert (frame["result.id"][0], frame["result.sum.euros"][0]) == (2**60 + 1, 2.5)
