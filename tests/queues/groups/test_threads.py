"""What screens, terminals, notices and HTTP say about groups."""

import asyncio
import json
import time

import pytest
from tornado.httpclient import AsyncHTTPClient
from tornado.httpserver import HTTPServer
from tornado.testing import bind_unused_port
from tornado.web import Application

import hexdag_lab as hx
from hexdag_lab.cli.main import main
from hexdag_lab.core.machine.explain.outline import CardOutline
from hexdag_lab.runtime.notices.notices import notices
from hexdag_lab.runtime.publish.run_view import steps_in
from hexdag_lab.views.model.case_table import case_csv_rows
from hexdag_lab.views.model.group_thread import MAX_MESSAGES, group_thread
from hexdag_lab.views.model.queue_panel import queue_head
from hexdag_lab.views.session.case_pages import CasePages
from hexdag_lab.views.session.user_session import Identity, UserSession, perform
from hexdag_lab.views.web.api import routes
from tests.queues.archiving import archive
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.groups.threads import SECRET, brief, converse, hold, solve, talk
from tests.queues.groups.threads import desk as desk
from tests.queues.walking import ME, PATIENCE, change_to


@hx.node(each="mails", name="solve", preview=False)
def private(mail):
    return converse(mail)


def screen_of(desk, key, **query):
    return CasePages().parts(desk.view, "", {"node": "", "opened": desk.cases[key].row.number, **query})


def test_a_thread_has_messages_actions_and_waits_in_the_order_of_time(desk):
    entries = group_thread(desk.cases, "A")["entries"]
    assert [entry["kind"] for entry in entries] == ["message", "action", "wait", "message", "listening"]
    assert entries[1]["text"].startswith("ask(")
    assert entries[2]["text"].startswith("no message within")
    assert entries[3]["note"].startswith("received")
    assert entries[4]["until"] == pytest.approx(time.time() + 3600, abs=PATIENCE)


def test_an_archived_group_has_the_same_thread(desk):
    add(desk, message("A", 3, "bye"))
    until_state(desk, "A/1", "done")
    before = screen_of(desk, "A/2")["opened_item"]
    archive(desk)
    assert desk.state.queue.archived_count == 3
    assert screen_of(desk, "A/2")["opened_item"] == before


def test_a_long_group_shows_its_latest_part_and_what_holds_it(lab):
    desk = open_desk(lab, "", solve)
    hold(desk)
    add(desk, *(message("B", number) for number in range(3, 301)))
    thread = group_thread(desk.cases, "B")
    assert thread["is_cut"]
    assert [entry["key"] for entry in thread["entries"]] == ["B/1", *(f"B/{n}" for n in range(301 - MAX_MESSAGES, 301))]
    assert thread["entries"][-1]["note"] == "waits for its turn"


def test_the_table_says_where_each_case_stands_in_its_group(desk):
    hold(desk)
    screen = screen_of(desk, "A/2")
    cells = [(row["cells"]["group"], row["cells"]["stage"]) for row in screen["item_table"]["rows"]]
    assert cells == [
        ("B", "○ waiting behind B/1"),
        ("B", "✕ failed in solve"),
        ("A", "↳ received by A/1"),
        ("A", "◌ listening in solve"),
    ]
    assert screen["opened_item"]["case"]["is_received"]
    assert screen_of(desk, "A/1", only="listening")["item_table"]["total"] == 1
    assert "1 listening" in queue_head(desk.state)["counts"]
    assert list(desk.cases.to_pandas()["group"]) == ["A", "A", "B", "B"]
    assert [row[1] for row in case_csv_rows(desk.cases, ["B/2"], 10_000)] == ["group", "B"]
    assert desk.cases.review_counts["unrated"] == 0
    assert "1 case listens for a message; 1 case waits behind" in desk.why("solve")


def test_a_queue_without_groups_has_no_such_column(lab):
    desk = open_desk(lab, "", brief, group=None)
    add(desk, message("A", 1))
    desk.wait(PATIENCE)
    assert "group" not in [column["id"] for column in screen_of(desk, "A/1")["item_table"]["columns"]]
    assert "group" not in desk.cases.to_pandas()
    with pytest.raises(hx.SchemaError, match="has no groups"):
        group_thread(desk.cases, "A")


def test_a_receive_is_no_tool(desk):
    steps = desk.steps("solve", item="A/1")
    assert [(step.kind, step.message) for step in steps] == [("tool", ""), ("receive", ""), ("receive", "A/2")]
    assert [step.result and step.result["text"] for step in steps[1:]] == [None, "It is PO-97"]
    assert [turn.role for turn in desk.conversation("solve", item="A/1").turns] == ["action", "receive", "receive"]


@pytest.mark.parametrize(("node", "is_shown"), [(solve, True), (private, False)])
def test_secrets_and_private_messages_stay_hidden(lab, node, is_shown):
    desk = talk(open_desk(lab, "", node))
    steps = steps_in(desk.view, "solve", "A/1", previews=True)
    view = desk.view.seen_by(ME)
    shown = [screen_of(desk, "A/1"), screen_of(desk, "A/2"), desk.conversation("solve", item="A/1")]
    shown.append([step.result for step in steps_in(view, "solve", "A/1", previews=True)])
    assert SECRET not in str([shown, [step.result for step in steps]])
    assert ["PO-97" in str(each) for each in shown] == [is_shown] * 4


def test_a_failed_case_says_that_it_holds_its_group(desk):
    hold(desk)
    with pytest.warns(UserWarning, match="B/1 has failed, and holds its group"):
        desk.wait(PATIENCE)
    assert "holds its group" in queue_head(desk.state)["warnings"][0]
    (notice,) = notices(desk.state, time.time())
    add(desk, message("B", 3))
    assert list(notices(desk.state, time.time())) == [notice]
    desk.cancel(items=["B/1"])
    assert queue_head(desk.state)["warnings"] == list(notices(desk.state, time.time())) == []


def test_cancelling_a_case_names_its_messages(desk):
    with pytest.warns(UserWarning, match="A/1 was cancelled after it had received A/2"):
        desk.cancel(items=["A/1"])
    opened = screen_of(desk, "A/1")["opened_item"]
    assert "A/2" in opened["warnings"][0]
    assert opened["case"]["can_retry"]
    assert add(desk, message("A", 3, "It is PO-97")) == ["A/3"]
    until_state(desk, "A/3", "listening")
    assert not screen_of(desk, "A/1")["opened_item"]["case"]["can_retry"]


def test_the_card_of_a_change_counts_who_listens_and_then_moves_them(lab, desk):
    change = desk.propose(hx.Changeset.between(desk.dag, hx.Dag.of(brief)), by=ME)

    def outline():
        return CardOutline(desk.state, desk.state.proposals[change.id])

    assert outline().standing[0].startswith("1 case listens")
    change.vote(ME, "approve")
    change.wait(PATIENCE)
    assert [alert["kind"] for alert in outline().alerts] == ["listening"]
    action = {"act": "retry_listening", "proposal": change.id}
    assert perform(UserSession(lab, None), None, action)
    assert perform(UserSession(lab, Identity(ME, "token")), None, action) == ""
    until_state(desk, "A/1", "done")
    assert outline().alerts == ()
    # The new code reads no message.
    (warning,) = desk.cases["A/1"].warnings
    assert "without reading A/2" in warning
    (warning,) = queue_head(desk.state)["warnings"]
    assert warning.startswith("1 flagged case ended without reading")


@pytest.mark.slow
def test_a_terminal_shows_the_thread_and_steers_its_cases(tmp_path, capsys, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    store = f"sqlite:///{tmp_path}/lab.db"

    def command(*words, code=0):
        assert main(["--store", store, "cases", "desk", "--by", ME, *words]) == code
        return "".join(capsys.readouterr())

    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = talk(open_desk(lab, "", solve))
        change_to(desk, brief)
    thread = command("--group", "A")
    assert all(text in thread for text in ("It is PO-97", "no message within", "listens until"))
    assert SECRET not in thread
    assert "has no case whose ticket is 'Z'" in command("--group", "Z", code=2)
    assert "received by A/1" in command()
    assert "retried A/1" in command("--retry-listening")
    assert "had received A/2" in command("--cancel", "A/1")


def post(lab, path, body, token="owner"):
    async def send():
        socket, port = bind_unused_port()
        server = HTTPServer(Application(routes(lab, {"owner": ME, "guest": "guest"})))
        server.add_socket(socket)
        try:
            return await AsyncHTTPClient().fetch(
                f"http://127.0.0.1:{port}{path}",
                method="POST",
                body=json.dumps(body),
                headers={"Authorization": f"Bearer {token}"},
                raise_error=False,
            )
        finally:
            server.stop()
            await server.close_all_connections()

    answer = asyncio.run(send())
    return answer.code, json.loads(answer.body)


def test_a_webhook_adds_a_message_once(lab, desk):
    body = {"queue": "desk", "cases": [message("A", 3, "bye")], "key": ["ticket", "id"]}
    assert post(lab, "/api/add", body, "wrong")[0] == 401
    assert post(lab, "/api/add", body, "guest")[0] == 409
    assert post(lab, "/api/retry", {"queue": "desk", "items": ["A/1"]}, "guest")[0] == 409
    assert post(lab, "/api/retry", {"queue": "desk", "items": ["A/1"]}) == (200, {"retried": ["A/1"]})
    assert post(lab, "/api/add", body) == (200, {"added": ["A/3"], "flagged": [], "left_out": []})
    until_state(desk, "A/1", "done")
    assert post(lab, "/api/add", body) == (200, {"added": [], "flagged": [], "left_out": []})
    assert desk.cases["A/3"].received_by == "A/1"


@pytest.mark.parametrize(
    ("body", "problem"),
    [
        ([], "JSON object"),
        ({"queue": "desk"}, "lacks 'cases'"),
        ({"queue": "desk", "cases": {"1": {"text": "hi"}}}, "no field 'ticket'"),
        ({"queue": "desk", "cases": [message("A", 1)]}, "no keys"),
        ({"queue": "desk", "cases": {}, "done": "yes"}, "done must be"),
        ({"queue": "desk", "cases": {}, "Done": True}, "'Done'"),
    ],
)
def test_a_bad_request_adds_nothing(lab, body, problem):
    desk = open_desk(lab, "", solve)
    status, answer = post(lab, "/api/add", body)
    assert status == 400
    assert problem in answer["error"]
    assert not desk.cases
