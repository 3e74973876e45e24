"""What screens get about a queue."""

from dataclasses import dataclass

import pytest

import hexdag_lab as hx
from hexdag_lab.views.model.item_table import PAGE
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.svg import run_svg
from hexdag_lab.views.session.case_pages import CasePages
from tests.runtime.kit import until

from .screens import Screen


@dataclass
class Claim:
    kind: str
    amount: int


@hx.tool(approve=lambda amount: amount > 100)
def refund(amount):
    return f"paid {amount}"


@hx.node(each="tickets")
def triage(ticket):
    return Claim("damage", ticket["amount"])


@hx.node(each="triage")
def solve(claim):
    if not claim.amount:
        raise ValueError("no such order")
    return refund(claim.amount)


@hx.node(each="solve")
def reply(outcome):
    return f"We have {outcome}"


@pytest.fixture
def lab():
    with hx.Lab(pool="inline", store="memory://", owner="dana") as made:
        yield made


@pytest.fixture
def desk(lab):
    queue = lab.queue("desk", hx.Dag.of(triage, solve, reply))
    queue.add({"T1": {"text": "My mug arrived broken", "amount": 12, "password": "hunter2hunter2"}})
    queue.add({"T2": {"text": "My sofa is <b>torn</b>", "amount": 900}, "T3": {"text": "No lamp", "amount": 0}})
    until(lambda: queue.cases.counts == {"done": 1, "asking": 1, "failed": 1})
    return queue


@pytest.fixture
def screen(lab, desk):
    opened = Screen(lab, only=desk)
    until(lambda: opened.parts.get("item_table") and opened.graph)
    yield opened
    opened.bench.stop()


def keys_of(pages, desk, **query):
    return [row["key"] for row in pages.parts(desk.view, "", {"node": "", **query})["item_table"]["rows"]]


def test_a_cell_has_the_counts_and_a_row_for_each_case(screen):
    assert screen.parts["run"]["queue"]["counts"] == "3 cases: 1 asking, 1 done, 1 failed"
    graph = until(lambda: [message for message in screen.graph if message["t"] == "graph"])[0]
    assert graph["head"]["stages"]["solve"] == ["1 asking, 1 done", "1 failed"]
    rows = [(row["cells"]["stage"], row["cells"]["actions"]) for row in screen.parts["item_table"]["rows"]]
    assert rows == [("●✕○ failed in solve", ""), ("●◔○ asking in solve", "refund?"), ("●●● done", "refund")]
    assert "hunter2" not in str(screen.parts)


def test_the_card_of_a_call_shows_its_case(screen):
    (row,) = screen.parts["decisions"][0]["calls"]["rows"]
    assert "My sofa" in row["item_fields"][0]["text"]
    assert screen.conversation(call=row["id"]).shown["title"] == "Case T2 in solve"


def test_a_key_that_comes_again_with_another_value_is_counted_and_listed(desk, screen):
    with pytest.warns(UserWarning, match="another value"):
        desk.add({"T1": {"text": "And my plate", "amount": 5}})
    (warning,) = until(lambda: screen.parts["run"]["queue"]["warnings"])
    assert warning.startswith("1 flagged key")
    assert keys_of(CasePages(), desk, only="flagged") == ["T1"]


def test_a_failed_case_is_retried_from_its_row(desk, screen):
    assert screen.act("retry", case="T3") == ""
    until(lambda: desk.cases["T3"].row.retries == 1)


def test_a_search_finds_old_cases_and_follows_new_ones(desk):
    pages = CasePages()
    desk.add({f"N{number}": "thanks" for number in range(PAGE)}, done=True)
    assert len(keys_of(pages, desk)) == PAGE
    assert keys_of(pages, desk, first=10 * PAGE) == ["T3", "T2", "T1"]
    assert keys_of(pages, desk, search="hunter2") == []
    assert keys_of(pages, desk, search="damage", only="failed") == ["T3"]
    assert keys_of(pages, desk, search="MUG") == ["T1"]
    desk.add({"T4": "another mug"}, done=True)
    assert keys_of(pages, desk, search="MUG") == ["T4", "T1"]


def test_a_stage_waits_for_decisions_or_for_cases(desk):
    assert "for case 'T2'" in desk.why("solve")
    assert desk.why("reply") == "waits for cases"


def test_a_lab_without_previews_shows_no_value_even_before_a_case_begins():
    with hx.Lab(pool="inline", store="memory://", previews=False) as lab:
        desk = lab.queue("desk", hx.Dag.of(triage))
        desk.add({"T1": {"text": "my diagnosis", "amount": 1}})
        desk.wait()
        desk.pause()
        desk.add({"T2": {"text": "my diagnosis", "amount": 1}})
        shown = str(CasePages().parts(desk.view, "", {"node": "", "opened": 0}))
        assert "damage" not in shown
        assert "diagnosis" not in shown


def test_a_terminal_and_a_saved_picture_count_cases(desk):
    assert "3 cases: 1 asking" in terminal.header(desk.state).plain
    assert "1 asking, 1 done, 1 failed" in run_svg(desk.state)
