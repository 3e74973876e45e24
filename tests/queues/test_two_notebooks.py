"""Two users run their own cells against one queue, and each proposes only their own edits."""

from __future__ import annotations

import json
from contextlib import contextmanager

import pytest

import hexdag_lab as hx
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.runtime.journal import store_schema
from tests.queues.walking import PATIENCE

pytestmark = pytest.mark.slow

CELL = """
import hexdag_lab as hx

PROMPT = {prompt!r}

@hx.node(each="invoices")
def extract(text):
    return PROMPT + text + {suffix!r}

@hx.node(each="extract")
def settle(invoice):
    return invoice + {note!r}
"""


@pytest.fixture
def notebook(tmp_path):
    @contextmanager
    def run_cell(user, prompt="read ", suffix="", note=""):
        path = tmp_path / f"{user}{len(list(tmp_path.glob('*.py')))}.py"
        path.write_text(CELL.format(prompt=prompt, suffix=suffix, note=note))
        names = {"__name__": "__main__"}
        exec(compile(path.read_text(), path, "exec"), names)
        with hx.Lab(pool="inline", store=f"sqlite:///{tmp_path}/lab.db", owner=user) as lab:
            if user == "dana":
                lab.add_agent(hx.HumanAgent("maya"))
            yield lab, lab.queue("ap", hx.Dag.of(names["extract"], names["settle"])), names

    with run_cell("dana"):
        pass
    return run_cell


def apply_edit(notebook, user, **edits):
    with notebook(user, **edits) as (_, desk, _):
        (change,) = desk.inbox()
        assert alerts(desk, change) == []
        change.vote("dana", "approve")
        assert change.wait(PATIENCE) == "APPLIED"
        return list(change.changeset.nodes)


def alerts(desk, change):
    return [
        (alert["kind"], *alert["details"]) for alert in CardOutline(desk.state, desk.state.proposals[change.id]).alerts
    ]


def test_each_cell_proposes_only_its_own_edits(notebook):
    assert apply_edit(notebook, "maya", prompt="study ") == ["extract"]
    with notebook("maya", prompt="study ") as (_, desk, _):
        assert not desk.cell_status.differs
    with notebook("dana") as (_, desk, _):
        assert (desk.inbox(), desk.cell_status.behind) == ([], ("extract",))
    assert apply_edit(notebook, "dana", note="!") == ["settle"]
    with notebook("maya", prompt="study ") as (_, desk, _):
        assert (desk.inbox(), desk.cell_status.behind) == ([], ("settle",))


def test_two_edits_of_one_node_conflict_and_the_card_of_a_forced_one_says_what_it_undoes(notebook):
    apply_edit(notebook, "maya", prompt="study ")
    with notebook("dana", suffix=" EUR") as (_, desk, names):
        assert (desk.inbox(), desk.cell_status.conflicts) == ([], ("extract",))
        forced = desk.reload(names["extract"])
        assert alerts(desk, forced) == [("undoes", "It takes back what maya did to extract in v2 (ap/p1).")]


def test_a_newcomer_can_edit_the_running_code(notebook):
    apply_edit(notebook, "dana", prompt="study ")
    assert apply_edit(notebook, "maya", prompt="study ", suffix=" EUR") == ["extract"]


def test_a_user_can_take_back_their_own_edit(notebook):
    apply_edit(notebook, "maya", suffix=" EUR")
    with notebook("maya") as (_, desk, _):
        assert [kind for kind, *_ in alerts(desk, *desk.inbox())] == ["undoes"]


def test_the_shared_record_of_an_earlier_release_counts_until_a_user_has_their_own(notebook):
    apply_edit(notebook, "maya", suffix=" EUR")
    shared = json.dumps({"agreed": {"extract": 2}, "proposal": "", "pulled": {}, "bare": {}}).encode()
    with notebook("dana") as (lab, _, _):
        connection_of(lab).in_store(lambda store: store.commit({}, {store_schema.queue_cell("ap"): shared}))
    assert apply_edit(notebook, "dana", suffix=" USD") == ["extract"]
