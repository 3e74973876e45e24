"""A queue from Python: its graph, its keys, its cases, its waits, and the members of `Run`."""

import asyncio
import threading

import pandas as pd
import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.cli.main import main
from hexdag_lab.runtime.notices.notices import notices
from hexdag_lab.serialization.case_keys import keyed_cases
from hexdag_lab.views.web.api import state_of
from tests.queues.queue_desk import graph
from tests.tools.conftest import book as book
from tests.tools.conftest import restartable as restartable
from tests.tools.desk import ME, PATIENCE, is_first, lines, open_gate, pass_gate


@pytest.fixture
def lab_options():
    return {"owner": ME}


@pytest.fixture
def desk(lab):
    return lab.queue("desk", graph())


@pytest.fixture
def busy(desk, book):
    desk.add({17: {"book": book, "amount": 5}, "big": {"book": book, "amount": 900}, "odd": "bad"})
    desk.wait_for_inbox(PATIENCE)
    return desk


@pytest.mark.parametrize(
    ("cases", "key", "keys"),
    [
        ({17: 0, "007": 0, 3.0: 0, " T1 ": 0}, None, ["17", "007", "3", "T1"]),
        ({("a/b", "c"): 0, ("a", "b/c"): 0}, None, ["a\\/b/c", "a/b\\/c"]),
        ([{"ticket": "T1", "message": 2}], ("ticket", "message"), ["T1/2"]),
        (pd.DataFrame({"id": [17.0, 18.0]}), "id", ["17", "18"]),
        (pd.DataFrame({"id": [2**60 + 1], "x": [0.5]}).set_index("id"), "id", [str(2**60 + 1)]),
        ([], None, []),
    ],
)
def test_keys_are_texts(cases, key, keys):
    assert list(keyed_cases(cases, key)) == keys


@pytest.mark.parametrize(
    ("cases", "key", "problem"),
    [
        ({"a": 0, " ": 0}, None, "position 1: its key is empty"),
        ({17: 0, "17": 1}, None, "same key"),
        ([{"id": 1}, {"ID": 2}], "id", "position 1: it has no field"),
        (pd.DataFrame({"id": [1, None]}), "id", "missing"),
        ([{"id": 1e17}], "id", "lost digits"),
        ([{"id": 1}], None, "no keys"),
        ({"id": 1, "text": "x"}, "id", "into a list"),
        ("tickets.csv", "id", "must be a dict"),
        ({"k" * 301: 0}, None, "limit"),
        ({"a": 0, "b": threading.Lock()}, None, "case 'b'"),
        ({"a": 0, "b": "x" * 11_000_000}, None, "case 'b'.*limit"),
    ],
)
def test_one_bad_case_is_named_and_none_is_added(desk, cases, key, problem):
    with pytest.raises(hx.SchemaError, match=problem):
        desk.add(cases, key)
    assert not desk.cases


def test_many_cases_are_split_into_rows_and_paged(desk):
    keys = desk.add(({"id": n, "text": f"lamp {n}."} for n in range(3000)), key="id", done=True)
    assert keys == list(desk.cases) == [str(n) for n in range(3000)]
    assert [case.key for case in desk.cases.page(start=1, size=2).cases] == ["2998", "2997"]
    assert [case.key for case in desk.cases.page(search="LAMP 7.").cases] == ["7"]
    assert desk.wait(PATIENCE) == {"solve": {}, "reply": {}}


def test_a_known_key_with_another_value_warns_once(desk):
    desk.add({17: "first"}, done=True)
    with pytest.warns(UserWarning, match="id into the key"):
        assert desk.add({"17": "second"}) == []
    desk.add({"17": "second"})
    assert (desk.cases[17].value, desk.cases.page(only="flagged").total) == ("first", 1)


def digest(reply): ...
def other(case): ...
def per_language(language, solve): ...


@pytest.mark.parametrize(
    ("node", "advice"),
    [
        (hx.node(digest), "to_pandas"),
        (hx.node(each="mails")(other), "source="),
        (hx.node(each="reply", exclusive="db")(other), "concurrency=1"),
        (hx.node(each="languages")(per_language), "loop over languages"),
    ],
)
def test_a_graph_that_cannot_take_one_case_is_refused_with_advice(lab, node, advice):
    with pytest.raises(hx.Refused, match=advice):
        lab.queue("desk", graph().add_node(node))
    assert not lab.runs()


def test_a_name_keeps_its_kind(lab, desk):
    lab.start(graph(), inputs={"tickets": {}}, run_id="batch")
    for call in (lambda: lab.queue("batch", graph()), lambda: lab.live("desk"), lambda: lab.queue("nowhere")):
        with pytest.raises(hx.Refused, match="queue"):
            call()
    assert [type(lab.open_run(name)) for name in ("desk", "batch")] == [hx.Queue, hx.Run]


def test_each_case_has_its_own_state_results_and_steps(busy):
    assert busy.cases.to_pandas()["state"].to_dict() == {"17": "done", "big": "asking", "odd": "failed"}
    case = busy.cases[17]
    assert (case.version, case.error, case.results) == (1, None, {"solve": {"word": "a"}, "reply": "hi a"})
    assert case.actions == busy.actions == busy.steps("solve", item=17)
    assert [step.state for step in busy.steps("solve")] == ["done", "waiting"]
    assert "900" in str(busy.conversation("solve", item="big"))
    assert busy.nodes["solve"].items == (3, 1, {"odd": "ValueError: cannot read it"})
    with pytest.raises(hx.SchemaError, match="no case"):
        busy.steps("solve", item="T9")


def test_wait_warns_of_a_failed_case_which_a_retry_moves_to_the_new_version(lab, busy, book):
    assert busy.cancel(items=[]) == busy.retry(items=[]) == []
    assert busy.cancel(items=["big"]) == ["big"]
    with pytest.warns(UserWarning, match="odd in solve"):
        busy.wait(PATIENCE)
    (change,) = lab.queue("desk", graph("b")).inbox()
    change.vote(ME, "approve")
    assert busy.retry() == ["odd"]
    assert asyncio.run(asyncio.wait_for(busy, PATIENCE))["reply"] == {"17": "hi a", "odd": "hi b"}
    assert lines(book) == ["5"]


@pytest.mark.parametrize("keys", ["big", ["big"]])
def test_keys_without_their_keyword_do_not_cancel_the_queue(busy, keys):
    for member in (busy.cancel, busy.retry):
        with pytest.raises(TypeError, match="items="):
            member(keys)


def test_a_wait_does_not_cover_later_cases(lab, book):
    @hx.node(each="tickets")
    def solve(gate):
        pass_gate(book, gate)

    async def wait_and_add():
        waiting = asyncio.ensure_future(desk)
        await asyncio.sleep(0)
        desk.add({2: "later"})
        open_gate(book, "first")
        return await asyncio.wait_for(waiting, PATIENCE)

    desk = lab.queue("desk", hx.Dag.of(solve), inputs={"tickets": {1: "first"}})
    assert asyncio.run(wait_and_add()) == {"solve": {"1": None}}
    open_gate(book, "later")


def test_a_wait_names_the_failed_node_that_all_cases_need(lab, book):
    @hx.node
    def names():
        assert not is_first(book)

    desk = lab.queue("desk", hx.Dag.of(names, *graph().nodes.values()), inputs={"tickets": {1: "x"}})
    with pytest.raises(hx.RunFailed, match="names has failed"):
        desk.wait(PATIENCE)
    desk.retry("names")
    assert desk.wait(PATIENCE)["reply"] == {"1": "hi a"}


@pytest.mark.parametrize(
    "member",
    ["follow", "fork", "compare", "improve", "try_out", "items", "rerun", "set_result", "migrate", "inputs", "debug"],
)
def test_what_has_no_meaning_is_refused_by_name(desk, member):
    arguments = {"follow": (), "fork": (), "set_result": ("solve", 1)}.get(member, ("solve",))
    options = {"may_change": "solve"} if member == "improve" else {}
    with pytest.raises(hx.Refused, match=f"{member} is not available"):
        getattr(desk, member)(*arguments, **options)


def test_only_its_owner_finishes_a_queue_and_only_when_nothing_is_left(lab, busy):
    lab.add_agent(hx.Agent("boss", role="orchestrator"))
    for key in ("big", "odd"):
        with pytest.raises(hx.Refused, match="still has work"):
            busy.finish()
        busy.cancel(items=[key])
    with pytest.raises(hx.Refused):
        busy.finish("boss")
    busy.finish()
    assert (busy.status, busy.cases["17"].state) == ("SUCCEEDED", "done")
    with pytest.raises(hx.Refused):
        busy.add({"late": 1})
    assert (busy.wait(PATIENCE)["reply"], busy.status) == ({"17": "hi a"}, "SUCCEEDED")


def test_the_command_items_takes_a_stage(restartable, tmp_path, capsys):
    def printed(*flags, code=0):
        assert main(["items", "desk", "reply", *flags, "--store", f"sqlite:///{tmp_path}/lab.db"]) == code
        return capsys.readouterr().out

    desk = restartable.lab.queue("desk", graph())
    desk.add({"T1": {"size": 9, "password": "correct-horse-9"}, "T2": {"size": 10}})
    desk.wait(PATIENCE)
    table = printed("--sort", "value.size", "--descending", "--columns", "value.size")
    assert table.split()[:6] == ["#", "size", "T2", "10", "T1", "9"]
    assert "result: hi a" in printed("--show", "T1")
    assert "T1" not in printed("--state", "failed")
    assert "masked in value.password" in printed("--export", str(tmp_path / "cases.csv"))
    assert list(pd.read_csv(tmp_path / "cases.csv")["key"]) == ["T1", "T2"]
    printed("--sort", "colour", code=2)


def test_http_and_notices_have_the_queue_and_its_request(lab, busy):
    shown = state_of(lab, ME)
    assert shown["runs"][0]["cases"] == {"asking": 1, "done": 1, "failed": 1}
    assert [card["step"]["item"] for card in shown["inbox"]] == ["big"]
    assert sorted(notice.body["type"] for notice in notices(busy.state, busy.state.at)) == ["failed", "needed"]


def test_an_assistant_sees_counts_and_errors_and_hears_the_outcome_of_its_fix(lab, busy):
    lab.add_agent(hx.Agent("claude", role="executor"))
    tools = Toolbox(lab, "claude")
    assert "1 asking" in tools.get_dag("desk")["text"]
    assert "cannot read it" in tools.node("solve", run="desk")["text"]
    proposal = busy.rewrite("solve", 'def solve(ticket):\n    return {"word": "c"}\n', by="claude")
    proposal.vote(ME, "approve")
    assert tools.outcome(proposal.id, 0)["done"]
