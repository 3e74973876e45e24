"""An equal call never runs unasked after a no. It is asked for again with that no, and no agent overrules a person."""

import pytest

import hexdag_lab as hx
from hexdag_lab.views.screens import _card_pictures
from hexdag_lab.views.web.api import state_of
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, change_to, lines, mail, refund, request_of, write


@hx.node(each="mails")
def insist(first, book):
    while isinstance(result := refund(book, "A", 900), hx.Rejected):
        mail(book, "A", "Please send a photo")
        if hx.context().receive(first.get("seconds")) is None:
            return str(refund(book, "A", 900))
    return result


def test_after_a_reply_the_call_is_asked_for_again_with_the_no_on_every_card(lab, book):
    desk = open_desk(lab, book, insist)
    add(desk, message("A", 1))
    desk.wait_for_inbox(PATIENCE)[0].vote(ME, "reject", "ask for a photo <b>first</b>")
    until_state(desk, "A/1", "listening")
    add(desk, message("A", 2, "Here it is"))
    (call,) = desk.wait_for_inbox(PATIENCE)
    (card,) = state_of(lab, ME)["inbox"]
    forms = [call.to_markdown(), _card_pictures(call, css_class="card")["text/html"]]
    assert all("ada said no: ask for a photo" in text for text in (*forms, str(call), str(card)))
    assert not any("<b>first" in text for text in forms)
    call.vote(ME, "approve")
    desk.wait(PATIENCE)
    assert (lines(book, "refund"), desk.state.tools.opened) == (["refund A 900"], 2)


def test_a_silence_leaves_the_no(lab, book):
    desk = open_desk(lab, book, insist)
    add(desk, message("A", 1, seconds=0))
    desk.wait_for_inbox(PATIENCE)[0].vote(ME, "reject")
    assert "rejected" in desk.wait(PATIENCE)["insist"]["A/1"]
    assert desk.state.tools.opened == 1


def test_a_customer_who_writes_after_every_no_reaches_a_person_and_no_fourth_agent(lab, book):
    lab.add_agent(hx.Agent("checker", vote=lambda context: len(write(book, "vote") or lines(book, "vote")) > 3))
    desk = open_desk(lab, book, insist, tool_policy=hx.Owners({"*": "checker"}))
    add(desk, message("A", 1))
    for number in range(1, 4):
        desk.feed.wait(lambda state, n=number: state.tools.opened == n and state.queue.count("listening"), PATIENCE)
        add(desk, message("A", number + 1, "Please!"))
    until_state(desk, "A/1", "asking")
    call = request_of(desk, "A/1")
    with pytest.raises(hx.NotAllowed, match="only a person"):
        call.vote("checker", "approve")
    assert (len(lines(book, "vote")), lines(book, "refund")) == (3, [])
    assert "checker said no" in str(call)


def test_three_nos_of_an_agent_count_through_reruns(lab, book):
    lab.add_agent(hx.Agent("checker", vote=lambda context: False))
    work = hx.NodeSpec("work", lambda book: str(refund(book, "A", 900)))
    run = lab.start(hx.Dag.of(work), inputs={"book": book}, tool_policy=hx.Owners({"*": "checker"}))
    for _ in range(3):
        assert "checker said no" in run.wait(PATIENCE)["work"]
        run.rerun("work")
    (call,) = run.wait_for_inbox(PATIENCE)
    with pytest.raises(hx.NotAllowed, match="only a person"):
        call.vote("checker", "approve")


def test_no_agent_decides_what_a_person_has_rejected(lab, book):
    lab.add_agent(hx.Agent("checker"))
    desk = open_desk(lab, book, insist, tool_policy=hx.Owners({"*": ["checker", ME]}))
    add(desk, message("A", 1))
    desk.wait_for_inbox(PATIENCE)[0].vote(ME, "reject")
    until_state(desk, "A/1", "listening")
    for number in (2, 3):  # the second message replaces the request
        add(desk, message("A", number))
        until_state(desk, "A/1", "asking")
        with pytest.raises(hx.NotAllowed, match="only a person"):
            request_of(desk, "A/1").vote("checker", "approve")


def pay(book, amount):
    write(book, f"pay {amount}")
    return "paid"


def stage(name, *, approve, amount=900, listens=True):
    tool = hx.tool(pay, approve=approve)

    def solve(mail, book):
        result = tool(book, amount)
        if listens and result != "paid":
            hx.context().receive()
        return str(result)

    return hx.node(each="mails", name=name)(solve)


@pytest.mark.parametrize(("name", "amount", "asks"), [("solve", 900, 1), ("renamed", 900, 1), ("solve", 450, 0)])
def test_a_move_to_a_version_that_would_not_ask_asks_for_an_equal_call(lab, book, name, amount, asks):
    desk = open_desk(lab, book, stage("solve", approve=True))
    add(desk, message("A", 1))
    desk.wait_for_inbox(PATIENCE)[0].vote(ME, "reject", "fraud")
    until_state(desk, "A/1", "listening")
    change_to(desk, stage(name, approve=False, amount=amount))
    desk.retry(items=["A/1"])
    assert (len(desk.wait_for_inbox(PATIENCE)), len(lines(book))) == (asks, 1 - asks)


def test_a_no_that_the_case_has_not_yet_heard_outlasts_a_cancel(lab, book):
    desk = open_desk(lab, book, stage("solve", approve=True))
    add(desk, message("A", 1))
    (call,) = desk.wait_for_inbox(PATIENCE)
    desk.pause()
    call.vote(ME, "reject", "fraud")
    desk.cancel(items=["A/1"])
    change_to(desk, stage("solve", approve=False))
    desk.retry(items=["A/1"])
    desk.resume()
    (call,) = desk.wait_for_inbox(PATIENCE)
    assert ("fraud" in str(call), lines(book)) == (True, [])


def test_in_a_run_a_rerun_asks_for_a_rejected_call_although_its_tool_no_longer_does(lab, book):
    tool = hx.tool(pay, approve=lambda book: not lines(book, "no limit"))
    run = lab.start(hx.Dag.of(hx.NodeSpec("work", lambda book: str(tool(book, 900)))), inputs={"book": book})
    run.wait_for_inbox(PATIENCE)[0].vote(ME, "reject", "fraud")
    run.wait(PATIENCE)
    write(book, "no limit")
    run.rerun("work")
    (call,) = run.wait_for_inbox(PATIENCE)
    assert ("fraud" in str(call), "fraud" in call.to_markdown(), lines(book, "pay")) == (True, True, [])
    call.vote(ME, "approve")
    run.wait(PATIENCE)
    run.rerun("work", actions=True)
    assert (run.wait_for_inbox(PATIENCE), len(lines(book, "pay"))) == ([], 2)
