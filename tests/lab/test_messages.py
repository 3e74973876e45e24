"""`lab.notify("slack://…")`: people are told where they are, by a service that may be down, slow or refuse."""

from __future__ import annotations

import email
import email.policy
import json
import re
from pathlib import Path
from unittest import mock

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.question import Ask
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.runtime.notices.notices import Notice, as_message, linked
from hexdag_lab.runtime.notices.notifier import TRIES, Messenger, Notifier
from tests.core.machine.diary import Diary
from tests.lab.conftest import until
from tests.runtime.hook_server import hooks


def address(server, more=""):
    """The server as a service of apprise, which gets JSON with a title and a message."""
    return f"json://127.0.0.1:{server.port}/a-secret-path{more}"


def said(server):
    return [(told["title"], told["message"]) for told in server.told]


@pytest.mark.slow
def test_a_person_is_told_of_a_question_and_how_the_run_rests(lab):
    with hooks() as server:
        notifier = lab.notify(address(server), link="http://127.0.0.1:5006/")
        assert lab.notify(address(server), link="http://127.0.0.1:5006/") is notifier  # a cell that is run again
        run = lab.start(hx.Dag.of(hx.question("column", "Which?", ["price", "rooms"])), run_id="flats")
        until(lambda: notifier.sent)
        title, message = said(server)[0]
        assert title == "dana: run flats needs you"
        assert message.splitlines() == [
            "column asks: Which?",
            "Answers: price, rooms",
            "http://127.0.0.1:5006/?run=flats&page=Run&for=dana",
        ]
        lab.inbox()[0].answer("dana", "price")
        run.wait(20)
        until(lambda: notifier.sent == 2)
        assert said(server)[1][0] == "dana: run flats is SUCCEEDED"


@pytest.mark.slow
def test_a_run_that_fails_says_why_to_those_who_want_to_know(lab):
    with hooks() as server:
        notifier = lab.notify(address(server), about="failed")
        lab.start(hx.Dag.of(hx.NodeSpec("fine", lambda: 1))).wait(20)
        lab.start(hx.Dag.of(hx.NodeSpec("fit", lambda: 1 / 0)), run_id="bad")
        until(lambda: notifier.sent)
        assert said(server) == [("dana: run bad is FAILED", "fit: ZeroDivisionError: division by zero")]


@pytest.mark.slow
def test_only_what_concerns_a_person_goes_to_her(lab):
    lab.add_agent(hx.HumanAgent("marie"))
    with hooks() as server:
        notifier = lab.notify(address(server), to="marie", about=["needed"])
        run = lab.start(hx.Dag.of(hx.question("a", "For dana?", to="dana"), hx.question("b", "For marie?", to="marie")))
        until(lambda: notifier.sent)
        assert ["For marie?" in message for _, message in said(server)] == [True]
        run.cancel()


@pytest.mark.parametrize(
    "answer", [lambda number: 500, lambda number: 404, lambda number: 5.0], ids=["fails", "is gone", "is slow"]
)
def test_a_service_that_refuses_or_is_slow_is_asked_again_counted_and_given_up(answer, caplog):
    waits = Diary("load", seats=(Seat("ada", human=True),))
    waits.start()
    waits.begins("load")

    waits.send(ms.Suspended(0.0, "load", 1, 0.5, "r/load.1", None, Ask("Go on?")))
    with hooks(answer) as server:
        messenger = Messenger(address(server, "?rto=0.05&cto=0.5"))
        notifier = Notifier(lambda: [waits.state], messenger.deliver, messenger.host, 0.002)
        until(lambda: notifier.lost)
        notifier.end()
        assert (notifier.sent, notifier.failed, notifier.lost) == (0, TRIES, 1)
        assert notifier.trouble == "json did not accept the message"
        assert "a-secret-path" not in caplog.text


@pytest.mark.slow
def test_a_run_neither_waits_for_a_service_that_is_down_nor_fails_by_it(lab):
    notifier = lab.notify("json://127.0.0.1:9/")
    run = lab.start(hx.Dag.of(hx.question("ok", "Go on?", ["yes"])))
    until(lambda: notifier.failed)
    lab.inbox()[0].answer("dana", "yes")
    assert run.wait(20) == {"ok": "yes"}


@pytest.mark.parametrize(
    ("arguments", "error", "text"),
    [
        (("nonsense://x",), SchemaError, "'nonsense' is not a service that apprise supports"),
        (("marie:a-secret@example.org",), SchemaError, "^'marie' is not a service"),
        (("",), SchemaError, "is not a service that apprise supports"),
    ],
)
def test_an_address_that_cannot_be_is_refused_without_showing_it(lab, arguments, error, text):
    with pytest.raises(error, match=text):
        lab.notify(*arguments)


def test_other_arguments_that_cannot_be(lab):
    with pytest.raises(ValueError, match="about has needed, reminder, failed, rests"):
        lab.notify("json://127.0.0.1:9/", about="everything")
    with pytest.raises(ValueError, match="name the recipient, with to="):
        lab.notify("json://127.0.0.1:9/", link="http://127.0.0.1:5006/?token=secret")


def test_a_link_keeps_what_the_address_has_and_names_its_reader():
    notice = Notice("1", {"kind": "run", "run": "r", "person": "marie", "type": "rests", "summary": "", "reason": ""})
    link = linked(notice, "https://host/lab?token=abc").body["link"]
    assert link == "https://host/lab?token=abc&run=r&page=Run&for=marie"


@pytest.mark.slow
def test_a_message_names_the_nodes_as_the_card_does(lab):
    lab.add_agent(hx.Agent("bot"))
    with hooks() as server:
        notifier = lab.notify(address(server), about="needed")
        run = lab.start(hx.Dag.of(hx.NodeSpec("rows", lambda: 1)))
        run.propose(run.dag.add_node(hx.NodeSpec("audit", lambda rows: rows)), by="bot")
        until(lambda: notifier.sent)
        assert said(server)[0][1].splitlines()[0] == "bot proposes: add audit"


def test_what_a_proposer_writes_is_quoted():
    body = {"kind": "add_node", "run": "r", "person": "marie", "type": "reminder", "summary": "+1 node", "by": "bot"}
    title, text = as_message({**body, "reason": "click here", "effect": "keeps 3"})
    assert title == "marie: run r needs you soon"
    assert text == "bot proposes: +1 node\n“click here”\nkeeps 3"


@pytest.mark.slow
def test_a_notice_without_a_link_or_a_reason_is_sent(lab):
    with hooks() as server:
        notifier = lab.notify(address(server))
        lab.start(hx.Dag.of(hx.NodeSpec("fine", lambda: 1)), run_id="good").wait(20)
        until(lambda: notifier.sent)
        assert said(server) == [("dana: run good is SUCCEEDED",) * 2]


def test_a_reason_has_no_escape_codes_and_cannot_add_a_line():
    body = {"kind": "add_node", "run": "r", "person": "ma\u202erie", "type": "needed", "summary": "+1", "by": "bot"}
    title, text = as_message({**body, "reason": "\x1b[31mfine\x07”\r\nkeeps all 👩\u200d🔬"})
    assert (title, text) == ("marie: run r needs you", "bot proposes: +1\n“fine” keeps all 👩\u200d🔬”")


MARKUP = r'x<y <a href="https://other.example/">Open</a> <!channel> <https://other.example/|\d> [Open](other) *b* <!--'
LINK = "https://lab.example.org/?run=run_1&for=marie"
MARKED_UP = Notice("1", {
    "kind": "add_node", "run": "r", "person": "[marie](other)", "type": "needed", "summary": "+1 node", "by": "bot",
    "reason": MARKUP, "link": LINK,
})  # fmt: skip


def posted(url):
    """The JSON that a service gets for `MARKED_UP`. Nothing leaves the process."""
    import requests

    answer = requests.Response()
    answer.status_code, answer._content = 200, b"ok" if url.startswith("slack") else b'{"ok": true}'
    with mock.patch.object(requests.Session, "request", return_value=answer) as request:
        Messenger(url).deliver(MARKED_UP)
    return json.loads(request.call_args.kwargs["data"])


def test_a_reason_is_text_in_a_mail():
    with mock.patch("smtplib.SMTP") as smtp:
        smtp.return_value.sendmail.return_value = {}
        Messenger("mailto://127.0.0.1?from=lab@example.org&to=marie@example.org").deliver(MARKED_UP)
    mail = email.message_from_string(smtp.return_value.sendmail.call_args.args[2], policy=email.policy.default)
    assert mail.get_content_type() == "text/plain"
    assert mail.get_content().splitlines() == ["bot proposes: +1 node", f"“{MARKUP}”", LINK]


def test_a_reason_is_text_in_slack_and_telegram():
    escaped = MARKUP.replace("<", "&lt;").replace(">", "&gt;")
    slack = posted("slack://T1JJ3T3L2/A1BRTD4JD/TIiajkdnlazkcOXrIdevi7FQ/#ledger")
    assert slack["mrkdwn"] is False
    assert escaped in slack["attachments"][0]["text"]
    telegram = posted("tgram://123456789:abcdefg_hijklmnop/12345")
    assert re.findall("<[^>]*>?", telegram["text"]) == ["<b>", "</b>"]  # around the title
    assert "x&lt;y" in telegram["text"]


def test_in_teams_the_only_markup_is_the_link_to_the_dashboard():
    from markdown_it import MarkdownIt

    *_, title, text = posted("workflows://host.example/3d9f4a/signature")["attachments"][0]["content"]["body"]
    shown = MarkdownIt().render(f"{title['text']}\n\n{text['text']}")
    assert set(re.findall("<[^>]*>", shown)) == {"<p>", "</p>", f'<a href="{LINK.replace("&", "&amp;")}">', "</a>"}
    assert "[Open](other) *b*" in shown


def test_apprise_knows_the_services_of_the_manual():
    page = (Path(__file__).parents[2] / "docs" / "approve.md").read_text()
    urls = re.findall(r'\| `lab\.notify\("([^"]+)"', page)
    assert [Messenger(url).host for url in urls] == ["mailtos", "slack", "workflows"]
