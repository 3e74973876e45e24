"""What people see of calls of tools, and how they decide them: on screens, in a terminal, over HTTP and MCP."""

import asyncio
import io
import json

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.toolbox import Toolbox
from hexdag_lab.cli.main import main
from hexdag_lab.runtime.notices.notices import as_message, linked, notices
from hexdag_lab.runtime.notices.notifier import Notifier
from hexdag_lab.runtime.publish.shown_items import ShownItems
from hexdag_lab.views.model.tool_calls import calls_data, grouped
from hexdag_lab.views.notebook import node_outputs
from hexdag_lab.views.render import terminal
from hexdag_lab.views.render.proposal import card_pictures
from hexdag_lab.views.render.terminal_calls import calls_card
from hexdag_lab.views.session.run_screen import RunScreen
from hexdag_lab.views.web.api import state_of
from tests.tools.desk import ME, chat, open_gate, pass_gate, request, requests, result, start, suspended, until
from tests.tools.inbox_rows import row_of, vote
from tests.views.api_client import posted


@hx.tool(approve=True)
def refund(order):
    return "paid"


@hx.tool
def book_seat(seat):
    return "booked"


@hx.node(each="orders")
def work(order):
    return str(refund(order))


def calls_of(lab, count):
    return sorted(requests(lab, count), key=lambda call: call.step.item)


def printed(part):
    console = terminal.SafeConsole(io.StringIO())
    console.width = 80
    console.print(part)
    return console.file.getvalue()


def test_calls_share_a_card_and_only_single_approvals_earn_trust(lab, screen_of):
    lab.add_agent(hx.Agent("reviewer", role="orchestrator", vote=lambda context: True))
    run = lab.start(hx.Dag.of(work), {"orders": list("ABCD")}, tool_policy=hx.EarnedTrust())
    a, b, c, d = calls_of(lab, 4)
    until(lambda: all(row_of(call)["votes"] for call in (a, b, c, d)))
    screen = screen_of(page="Decide")
    page = until(lambda: screen.parts.get("decide"))
    (card,) = page["cards"]
    assert sorted(row["item"] for row in card["calls"]["rows"]) == list("0123")
    assert card["calls"]["trust"].startswith("reviewer: 0 of 73 approvals confirmed")
    assert page["alike"] == []

    assert vote(screen, [a, b]) == ""
    assert (c.state, d.state) == ("OPEN", "OPEN")
    assert vote(screen, [c]) == vote(screen, [d], "reject", "too late") == ""
    assert "too late" in result(run)[3]
    until(lambda: [credit.overruled for credit in lab.tool_trust()] == [1])
    screen.go(page="Agents")
    ((*_, agreed, saved, overruled),) = until(lambda: screen.parts.get("agents"))["tools"]["rows"]
    assert (agreed, saved) == ("1 of 2", "0")
    assert overruled["details"][0]["text"] == f"{d.id} · refund(order='D') · dana: too late"


def test_a_call_that_a_colleague_has_decided_is_named_and_the_others_count(lab, screen_of):
    start(lab, work, orders=list("AB"))
    a, b = calls_of(lab, 2)
    a.vote(ME, "reject")
    assert a.id in vote(screen_of(), [a, b])
    assert (a.state, b.state) == ("REJECTED", "APPLIED")


def test_calls_of_one_tool_share_a_card_across_tasks_but_a_map_keeps_its_own(lab):
    lab.add_agent(hx.Agent("clerk", does="Refunds", run=lambda inputs: refund(inputs["task"])))
    tasks = [hx.task("clerk", order, title=f"Refund {order}") for order in "AB"]
    run = start(lab, *tasks, work, orders=["C"])
    requests(lab, 3)
    of_map, of_tasks = sorted(grouped(run.state, run.state.open_proposals()), key=len)
    card = calls_data(run.state, of_tasks, ME)
    assert sorted(row["title"] for row in card["rows"]) == ["Refund A", "Refund B"]
    assert (card["needs"], [call.node for call in of_map]) == ("you", ["work"])
    text = printed(calls_card(run.state, of_tasks, 80, ME))
    for words in ("2 nodes", "in refund_a", "in refund_b"):
        assert words in text


def test_arguments_are_whole_and_stay_text(lab):
    shown = {
        "<b>[red]x": "<b>[red]x",
        "a\u202eb\x1b[2J\r": "a⟨U+202E⟩b⟨U+001B⟩[2J⟨U+000D⟩",
        "false": '"false"',
        " ": '" "',
        '# "Ropes"\n\nTwo lines. ': '# "Ropes"\n\nTwo lines.␣',
        "\n[a]\nb": "↵\n[a]\nb",
        2**70: str(2**70),
        "z" * 5000: "z" * 5000,
    }
    run = start(lab, work, orders=list(shown))
    calls = calls_of(lab, len(shown))
    assert [row_of(call)["arguments"][0]["text"] for call in calls] == list(shown.values())
    proposals = [run.state.proposals[call.id] for call in calls]
    text = "".join(printed(terminal.card(run.state, proposal, 0, 80)) for proposal in proposals)
    assert "<b>[red]x" in text
    assert r"a⟨U+202E⟩b\u001b[2J\r" in text
    assert text.count("z") == 5000
    assert "&lt;b&gt;[red]x" in card_pictures(run.state, proposals[0], css_class="card")["text/html"]


def test_many_calls_take_little_room_while_they_wait_and_afterwards(lab, screen_of, tmp_path):
    run = start(lab, work, orders=[f"order-{number}" for number in range(25)])
    calls = requests(lab, 25)
    screen = screen_of(only=run)
    assert len(until(screen.cards)) == 1
    assert printed(terminal.run(run.state, width=80, height=25)).count("\n") <= 25
    lab.approve_calls(calls)
    result(run)
    screen.go(pane="History")
    until(lambda: screen.parts["pane"]["name"] == "History")
    assert len(screen.cards()) == 5
    pane = screen.parts["pane"]
    assert [(row["change"], row["votes"]) for row in pane["refused"]] == [("25 calls of refund", "25 approved")]
    assert len(pane["events"]) < 45
    assert [message["t"] for message in screen.graph].count("graph") == 1
    run.report(tmp_path / "report.html")
    report = (tmp_path / "report.html").read_text()
    assert "25 calls of refund" in report
    assert calls[7].id not in report


def test_a_row_leads_to_the_conversation_of_its_item_which_is_asking(lab, screen_of, model):
    @hx.node(each="orders")
    def work(order, url):
        chat(url, f"about {order}")
        return refund(order)

    run = start(lab, work, orders=list("AB"), url=model.url)
    _, b = calls_of(lab, 2)
    suspended(run)
    screen = screen_of(run=run.id, node="work")
    assert screen.conversation(call=b.id).texts("user") == ["about B"]
    until(lambda: "calls" in screen.parts)
    assert [row["state"] for row in screen.parts["item_table"]["rows"]] == ["asking", "asking"]
    assert screen.parts["calls"]["node"]["total"] == 2
    assert "not signed in" in screen_of(None).conversation(call=b.id).error


def previews_on(card):
    return {row["item"]: {one["name"]: one["text"] for one in row["item_fields"]} for row in card["calls"]["rows"]}


def test_a_waiting_call_has_the_fields_of_its_item_without_secrets(lab, screen_of):
    long = "z" * 1470 + " https://ann:"
    orders = ["Bed B16\nlooks\u202edry", {"bed": 2, "password": "hunter2345"}, long + "s3cret" * 9 + "@shop"]
    lines = {
        "0": {"": "Bed B16\nlooksdry"},
        "1": {"bed": "2", "password": "<hidden>"},
        "2": {"": long + "<hidden>@shop"},
    }
    run = start(lab, work, orders=orders)
    first, *_ = calls_of(lab, 3)
    suspended(run)
    cell, inbox, review = screen_of(only=run), screen_of(page="Decide"), screen_of(page="Review", proposal=first.id)
    assert previews_on(*until(cell.cards).values()) == lines
    assert previews_on(*until(lambda: inbox.parts.get("decide"))["cards"]) == lines
    assert previews_on(until(lambda: review.parts.get("review"))["card"]) == {"0": lines["0"]}


@pytest.mark.parametrize(
    ("of_list", "of_map", "viewer"), [(False, None, ME), (None, False, ME), (len, None, ME), (None, None, "scout")]
)
def test_a_call_has_no_preview_if_its_item_or_its_arguments_are_hidden(lab, screen_of, of_list, of_map, viewer):
    @hx.node(preview=of_list)
    def orders():
        return ["of-ann"]

    @hx.node(each="orders", preview=of_map)
    def work(order):
        return refund(7)

    lab.add_agent(hx.Agent("scout"))
    run = start(lab, orders, work)
    suspended(run)
    assert "of-ann" not in str(until(screen_of(viewer, only=run).cards))


def test_a_preview_is_that_of_its_call_after_the_list_has_changed(lab, screen_of):
    @hx.node
    def orders(letters="AB"):
        return list(letters)

    run = start(lab, orders, work)
    suspended(run)
    run.set_params("orders", {"letters": "CBA"})
    requests(lab, 3)
    suspended(run)
    card, *_ = until(screen_of(only=run).cards).values()
    assert sorted(row["item_fields"][0]["text"] + row["arguments"][0]["text"] for row in card["calls"]["rows"]) == [
        "AA",
        "BB",
        "CC",
    ]


def test_a_call_does_not_show_the_item_that_has_taken_its_position(lab, screen_of, book):
    @hx.node
    def orders(letters="AB"):
        return list(letters)

    @hx.node(each="orders", concurrency=1)
    def work(order, book):
        if order == "C":
            pass_gate(book)
        return order == "B" and refund(order)

    run = start(lab, orders, work, book=book)
    suspended(run)
    run.set_params("orders", {"letters": "CDAB"})
    until(lambda: any(row.item == "C" for row in run.items("work")))
    card, *_ = until(screen_of(only=run).cards).values()
    open_gate(book)
    assert previews_on(card) == {"1": {}}


def test_a_card_does_not_go_through_its_map_again_for_the_same_calls(lab, monkeypatch):
    run = start(lab, work, orders={"kettle": "it leaks"})
    suspended(run)
    screen = RunScreen(run, ME, lambda _: None)
    screen.parts()
    monkeypatch.delattr(ShownItems, "update")
    assert previews_on(*screen.parts()["decisions"]) == {"kettle": {"": "it leaks"}}


def booking(seat):
    def work():
        return book_seat(seat)

    return hx.node(work)


def ask_whether_done(lab, seat="12A"):
    """Return a run that asks so, and the row of the call that was off the record on the way there."""
    run = start(lab, booking(seat))
    result(run)
    run.reload(booking("14C"), rerun=True)
    row = row_of(request(lab))
    request(lab).vote(ME, "approve")
    result(run)
    run.reload(booking(seat), rerun=True)
    request(lab)
    return run, row


def test_a_card_says_what_was_done_before_and_a_person_supplies_a_result(lab, screen_of):
    run, row = ask_whether_done(lab, "z" * 3000)
    assert "differs from what was done" in row["why_person"]
    assert row["done_before"][0].startswith("book_seat(seat='zzz")
    screen = screen_of(only=run)
    (asked,) = until(lambda: screen.parts.get("questions"))
    assert "z" * 3000 in asked["text"]
    screen.act("answer", question=asked["id"], value=asked["result_with"], seen=asked["seen"], result='{"id": 7}')
    assert result(run) == {"id": 7}


def test_questions_of_items_name_their_item_and_share_a_notice(lab):
    @hx.node(each="orders")
    def work(order):
        return hx.context().question("Which colour?")

    run = start(lab, work, orders={"kettle": 1, "lid": 2})
    texts = "".join(printed(terminal.question(run.state, asked.id, 0)) for asked in requests(lab, 2))
    assert "item kettle of work asks" in texts
    assert [notice.body["count"] for notice in notices(run.state, run.state.at)] == [2]


def test_a_person_hears_of_more_calls_once_the_earlier_ones_are_decided(lab, book):
    @hx.node(each="orders")
    def work(order, book):
        if order == "late":
            pass_gate(book)
        return refund(order)

    run = start(lab, work, orders=["of-ann", "of-bob", "late"], book=book)
    early = requests(lab, 2)
    states = [run.state]
    open_gate(book)
    requests(lab, 3)
    states.append(run.state)
    for call in early:
        call.vote(ME, "approve")
        states.append(run.state)
    sent = []
    notifier = Notifier(lambda: [states.pop(0)] if states else [], sent.append, "test", pace=0.05)
    until(lambda: sent and sent[-1].body["count"] == 1)
    notifier.end()
    assert [notice.body["count"] for notice in sent] == [2, 1]
    assert "of-" not in json.dumps(sent[0].body)
    assert "page=Decide" in as_message(linked(sent[0], "http://127.0.0.1/").body)[1]


def test_a_program_reads_the_arguments_and_votes_in_bulk(lab):
    run = start(lab, work, orders=["A"])
    call = request(lab)
    (card,) = state_of(lab, ME)["inbox"]
    assert card["step"] == {"node": "work", "item": 0, "name": "refund", "arguments": {"order": "A"}}
    ballots = [{"proposal": call.id, "choice": "approve", "in_bulk": flag} for flag in ("yes", True)]
    assert [status for status, _ in asyncio.run(posted(lab, ballots, "vote"))] == [400, 200]
    assert result(run) == ["paid"]
    assert call.tally.ballots[0].in_bulk


def test_an_assistant_approves_only_what_it_can_read(lab):
    lab.add_agent(hx.Agent("helper", role="orchestrator"))
    run = lab.start(hx.Dag.of(work), {"orders": ["of-ann"]}, tool_policy=hx.Majority())
    call = request(lab)
    blind, seeing = Toolbox(lab, "helper"), Toolbox(lab, "helper", rows=True)
    assert "of-ann" not in json.dumps([blind.inbox(), blind.proposal(call.id)])
    assert not blind.vote(call.id, "approve", "", "")["accepted"]
    assert "of-ann" in json.dumps(seeing.inbox())
    assert seeing.vote(call.id, "approve", "", "")["accepted"]
    assert result(run) == ["paid"]


@pytest.mark.parametrize("private", ["work", "order"])
def test_a_private_call_is_read_and_approved_only_by_people(lab, screen_of, private):
    @hx.node(preview=False if private == "order" else None)
    def order(name):
        return f"of-{name}"

    @hx.node(preview=False if private == "work" else None)
    def work(order):
        return refund(order)

    lab.add_agent(hx.Agent("helper", role="orchestrator"))
    lab.start(hx.Dag.of(order, work), {"name": "ann"}, tool_policy=hx.Majority())
    call = request(lab)
    assert ["of-ann" in json.dumps(state_of(lab, viewer)) for viewer in (ME, "helper", "")] == [True, False, False]
    assert vote(screen_of("helper"), [call])
    assert call.state == "OPEN"


@pytest.mark.slow
def test_commands_list_and_decide_many_calls_and_supply_a_result(restartable, tmp_path, capsys, monkeypatch):
    def command(*words):
        assert not main(["--store", f"sqlite:///{tmp_path}/lab.db", *words])
        return capsys.readouterr().out

    monkeypatch.setenv("COLUMNS", "80")
    lab = restartable.lab
    run = start(lab, work, orders=list(range(30)))
    calls = requests(lab, 30)
    lab.close()
    text = command("inbox")
    assert "work wants to call refund, 30 times" in text
    assert text.count("\n") < 25
    assert command("inbox", "--full").count("order=") == 30
    assert {entry["step"]["item"] for entry in json.loads(command("inbox", "--json"))} == set(range(30))
    command("vote", f"{calls[0].id},{calls[1].id}", "approve", "--by", ME)
    run = restartable.restart(run)
    lab = restartable.lab
    requests(lab, 28)
    assert [ballot.in_bulk for call in run.state.proposals.values() for ballot in call.ballots] == [True, True]
    run.cancel()
    run, _ = ask_whether_done(lab)
    question = request(lab).id
    lab.close()
    assert "12A" in command("inbox")
    command("answer", question, "it was done", "--result", "ticket 7", "--by", ME)
    assert result(restartable.restart(run)) == "ticket 7"


def test_advice_is_named_and_approving_many_keeps_an_own_no(lab, screen_of):
    lab.add_agent(hx.HumanAgent("marie"))
    start(lab, work, orders=list("ABC"))
    calls = list(requests(lab, 3))
    screen = screen_of("marie", page="Decide")
    vote(screen, calls[:1], "reject", "signed for")
    assert [row_of(call, "marie")["has_voted"] for call in calls] == [True, False, False]
    assert f"your no to {calls[0].id} stands" in vote(screen, calls)
    assert [row_of(call)["votes"][0]["choice"] for call in calls] == ["reject", "approve", "approve"]
    vote(screen, calls[:1])
    assert row_of(calls[0])["votes"][0]["choice"] == "approve"
    assert "only dana decides" in row_of(calls[0], "marie")["advice"]
    assert row_of(calls[0])["advice"] == ""


def test_approvals_push_no_rejection_out_of_the_decided_calls(lab, screen_of):
    run = start(lab, work, orders=list(range(12)))
    first, *others = calls_of(lab, 12)
    first.vote(ME, "reject")
    for call in others:
        call.vote(ME, "approve")
    result(run)
    screen = screen_of(page="Decide")
    cards = until(lambda: screen.parts.get("decide"))["decided"]
    assert [card["state"] for card in cards] == ["APPLIED"] * 5 + ["REJECTED"]


def test_the_line_of_a_node_says_who_has_to_approve_what(lab):
    run = start(lab, work, orders=list("AB"))
    a, b = calls_of(lab, 2)
    suspended(run)
    _, words = node_outputs.state_of(run.view, "work", 0)
    assert words.startswith("is waiting: 2 calls of refund need approval from dana (the first is run-1/t1 for item")
    a.vote(ME, "approve")
    assert run.why("work") == f"a call of refund needs approval from dana ({b.id} for item 1)"
