"""`Queue.health` adds up the facts of cases, by the version and the day on which each first began."""

from __future__ import annotations

import sqlite3
from contextlib import closing, suppress
from dataclasses import replace
from statistics import median

import pytest
from hypothesis import given
from hypothesis import strategies as st

import hexdag_lab as hx
from hexdag_lab.core.machine.evolve import replayed
from hexdag_lab.core.machine.queues.sums import Durations
from hexdag_lab.core.runs.budget import DAY
from hexdag_lab.core.runs.cases import CaseFacts
from hexdag_lab.runtime.publish import past_cases
from hexdag_lab.runtime.publish.health import COUNTS, health_frame
from hexdag_lab.testing.endpoint import Misbehaviour
from tests.model_calls.billing import MODELS, PRICE, Model, ask
from tests.queues.archiving import archive
from tests.queues.walking import ME, PATIENCE, change_to, request_of

pytestmark = pytest.mark.filterwarnings("ignore:queue desk has")


@hx.tool(approve=lambda amount: amount > 100, edited=lambda result, arguments: result)
def pay(amount: int) -> int:
    return amount


@hx.node(each="tickets")
def solve(amount: int) -> int:
    if amount < 0:
        raise ValueError("no such order")
    if amount == 7:
        hx.context().question("Is it lucky?", options=["yes", "no"])
    with suppress(hx.CallRejected):
        pay(amount)
    return amount


@hx.node(each="tickets", name="solve")
def mended(amount: int) -> int:
    return pay(abs(amount))


def not_thirteen(solve):
    return solve != 13


@pytest.fixture
def lab_options(tmp_path):
    return {"store": f"sqlite:///{tmp_path}/lab.db", "owner": ME, "models": MODELS}


@pytest.fixture
def desk(lab):
    """A case of each kind has run on v1, which v2 has replaced."""
    desk = lab.queue("desk", hx.Dag.of(solve), tests=[not_thirteen])
    desk.add({"before": 1}, done=True)
    desk.add({"plain": 5, "fails": -1, "unlucky": 13, "asks": 7, "approved": 200, "corrected": 300, "rejected": 400})
    (question,) = [each for each in desk.wait_for_inbox(PATIENCE) if each.kind == "question"]
    question.answer(ME, "yes")
    request_of(desk, "approved").vote(ME, "approve")
    request_of(desk, "corrected").vote(ME, "approve", arguments={"amount": 150})
    request_of(desk, "rejected").vote(ME, "reject", "too much")
    desk.wait(PATIENCE)
    desk.rate("plain", "bad")
    change_to(desk, mended)
    return desk


def counts(desk, version):
    return desk.health().loc[version, list(COUNTS)].to_dict()


FIRST = {"cases": 7, "failed": 1, "failed_tests": 1, "overruled": 2, "rated_bad": 1, "automatic": 2, "tool_errors": 0}


def test_each_version_has_a_row_with_the_cases_that_began_on_it(desk):
    health = desk.health()
    assert (health.index.name, list(health.index)) == ("version", [1, 2])
    assert list(health) == [*COUNTS, "cost", "seconds", "waited"]
    assert counts(desk, 1) == FIRST
    assert health.loc[2, "cases"] == 0
    assert health.loc[2, ["cost", "seconds", "waited"]].isna().all()
    cases = desk.cases.to_pandas().drop("before")
    assert health.loc[1, "seconds"] == pytest.approx(cases["seconds"].median(), rel=0.05, abs=0.001)
    waited = cases["waited"][cases["waited"] > 0]
    assert list(waited.index) == ["asks", "approved", "corrected", "rejected"]
    assert health.loc[1, "waited"] == pytest.approx(waited.median(), rel=0.05, abs=0.001)


def test_a_retry_neither_undoes_a_failure_nor_moves_it_to_another_version(desk):
    desk.pause()
    desk.retry()
    assert counts(desk, 1) == FIRST
    desk.resume()
    desk.wait(PATIENCE)
    assert (desk.cases["fails"].state, desk.cases["fails"].version) == ("done", 2)
    assert counts(desk, 1) == FIRST
    assert counts(desk, 2)["cases"] == 0


def test_ratings_and_tests_change_the_figures_of_archived_cases_which_are_never_read(lab, desk, monkeypatch):
    archive(desk)
    desk.rate("plain", None)
    lab.queue("desk", tests=[])
    monkeypatch.setattr(past_cases, "_read_part", None)
    assert counts(desk, 1) == FIRST | {"rated_bad": 0, "failed_tests": 0}


def test_days_without_cases_are_rows_too(desk):
    desk.add({"later": 5})
    desk.wait(PATIENCE)
    events = desk.events()
    first = next(event.seq for event in events if getattr(event, "keys", ()) == ("later",))
    state = replayed(replace(event, at=DAY * (3.5 if event.seq >= first else 1.5)) for event in events)
    health = health_frame(state, "day")
    assert health.index.name == "day"
    assert {str(day.date()): count for day, count in health["cases"].items()} == {
        "1970-01-02": 7,
        "1970-01-03": 0,
        "1970-01-04": 1,
    }


def test_an_empty_queue_has_the_same_columns(lab):
    desk = lab.queue("desk", hx.Dag.of(solve))
    assert desk.health(by="day").empty
    assert list(desk.health(by="day")) == list(desk.health())
    assert {"began_at", "approvers"} <= set(desk.cases.to_pandas())
    with pytest.raises(ValueError, match='"version" or "day", not \'week\''):
        desk.health(by="week")


def test_the_error_of_a_provider_is_a_failure_but_does_not_go_wrong(lab):
    @hx.node(each="tickets")
    def triage(text: str, url: str) -> float:
        return 1 / len(ask(url, text)[:0])

    with Model() as model:
        model.script = lambda prompt: Misbehaviour(status=500) if prompt == "down" else None
        desk = lab.queue("desk", hx.Dag.of(triage), inputs={"url": model.url})
        desk.add({"theirs": "down", "ours": "up"})
        desk.wait(PATIENCE)
    assert {key: case.row.facts.went_wrong for key, case in desk.cases.items()} == {"theirs": False, "ours": True}
    assert desk.health().loc[1, ["failed", "cost"]].tolist() == [2, float(PRICE) / 2]


def test_a_received_message_is_no_case(lab):
    @hx.node(each="mails")
    def chat(mail: dict) -> bool:
        return hx.context().receive(0) is not None

    desk = lab.queue("desk", hx.Dag.of(chat), group="thread")
    desk.add({"first": {"thread": "A"}, "second": {"thread": "A"}})
    desk.wait(PATIENCE)
    assert desk.cases["second"].received_by == "first"
    assert desk.health().loc[1, ["cases", "automatic", "waited"]].tolist() == [1, 1, 0]


def test_the_table_of_cases_has_times_actions_and_approvers(desk):
    archive(desk)
    cases = desk.cases.to_pandas()
    approved = cases.loc["approved"]
    assert (approved["actions"], approved["approvers"], approved["first_version"]) == ("pay", ME, 1)
    assert approved["added_at"] <= approved["began_at"] < approved["ended_at"]
    assert cases["began_at"].dt.tz is None  # which a workbook cannot hold
    assert list(cases.index[cases["began_at"].isna()]) == ["before"]
    assert list(cases.index[cases["overruled"]]) == ["corrected", "rejected"]
    assert list(cases.index[cases["automatic"]]) == ["plain", "unlucky"]


def test_the_columns_for_a_chart_can_be_saved_in_a_database(desk):
    cases = desk.cases.to_pandas().loc[:, "added_at":]
    with closing(sqlite3.connect(":memory:")) as database:
        assert cases.to_sql("cases", database) == len(desk.cases)


def test_a_stage_keeps_its_column_if_a_new_one_has_its_name(lab):
    @hx.node(each="tickets")
    def actions(amount: int) -> int:
        return pay(amount)

    desk = lab.queue("desk", hx.Dag.of(actions))
    desk.add({"T1": 5})
    desk.wait(PATIENCE)
    assert desk.cases.to_pandas().loc["T1", ["actions", "actions (case)"]].tolist() == [5, "pay"]


def test_requests_that_are_open_side_by_side_wait_once():
    assert CaseFacts().with_wait(0, 1).with_wait(3, 4).with_wait(5, 6).with_wait(2, 10).waited == 9


@given(st.lists(st.floats(0, 1e7), min_size=1), st.lists(st.floats(0, 1e7)))
def test_a_median_is_within_five_percent_also_after_removals(kept, removed):
    durations = Durations()
    for seconds in kept + removed:
        durations = durations.plus(seconds, 1)
    for seconds in removed:
        durations = durations.plus(seconds, -1)
    assert durations.median() == pytest.approx(median(kept), rel=0.05, abs=0.001)
