"""Until an action starts, each new or edited message replaces its request by one that shows it."""

import asyncio

import pytest

import hexdag_lab as hx
from hexdag_lab.core.base.serial import dumps
from hexdag_lab.lab.admin.storage_admin import audit
from tests.queues.groups.asking_desks import STOP, Mail, asking_desk, solve, solve_privately, with_people
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, lines, request_of, write


def texts(call):
    return [mail["text"] for mail in call.messages]


def test_a_message_replaces_the_request_and_a_late_vote_is_told_why(lab, book):
    desk, old = asking_desk(lab, book)
    assert old.messages == []
    add(desk, message("A", 2, STOP))
    (new,) = desk.wait_for_inbox(PATIENCE)
    assert (old.state, old.other, old.messages) == ("SUPERSEDED", new.id, [])
    assert new.messages == [message("A", 2, STOP)]
    assert STOP in str(new)
    for choice in ("approve", "reject", "it was done"):
        with pytest.raises(hx.AlreadyDecided, match=f"a new or edited message has come.*{new.id}"):
            old.vote(ME, choice)
    assert lab.approve_calls([old]) == []
    new.vote(ME, "approve")
    desk.wait(PATIENCE)
    assert lines(book) == ["refund A/1 900"]
    assert desk.cases["A/1"].results == {"solve": "paid 900"}
    assert desk.cases["A/1"].offered_rating is None
    assert texts(new) == [STOP]


def test_a_first_request_shows_the_messages_that_wait_already(lab, book):
    desk = open_desk(lab, book, solve)
    add(desk, message("A", 1), message("B", 2, "of another group"), message("A", 2, "one"), message("A", 3, "two"))
    (call,) = desk.wait_for_inbox(PATIENCE)
    assert texts(call) == ["one", "two"]
    assert desk.state.tools.opened == 1


def test_only_news_of_its_own_group_replaces_a_request(lab, book):
    desk, _ = asking_desk(lab, book)
    add(desk, message("A", 2, "one"), message("A", 3, "two"))
    call = request_of(desk, "A/1")
    add(desk, message("A", 2, "one"), message("B", 2))
    desk.add([message("A", 4, "history")], key=("ticket", "id"), done=True)
    desk.cancel(items=["A/3"])
    assert (call.state, texts(call)) == ("OPEN", ["one"])
    assert desk.state.tools.opened == 2

    add(desk, message("A", 2, "edited"))
    assert texts(request_of(desk, "A/1")) == ["edited"]
    desk.retry(items=["A/3"])
    assert texts(request_of(desk, "A/1")) == ["edited", "two"]
    assert desk.state.tools.opened == 4


def test_a_yes_whose_action_has_not_started_does_not_carry_over(lab, book):
    desk, old = asking_desk(lab, book)
    desk.pause()
    old.vote(ME, "approve")
    add(desk, message("A", 2, STOP))
    new = request_of(desk, "A/1")
    assert f"not run, because a new or edited message has come, and {new.id}" in str(old)
    with pytest.raises(hx.AlreadyDecided, match=new.id):
        old.vote(ME, "approve")
    desk.resume()
    until_state(desk, "A/1", "asking")
    assert lines(book) == []
    new.vote(ME, "reject")
    desk.wait_for_inbox(PATIENCE)
    assert lines(book) == []


@pytest.mark.slow
def test_a_case_that_was_given_back_asks_with_the_new_request(lab, book):
    desk = open_desk(lab, book, solve)
    add(desk, *(message(f"T{number}", 1) for number in range(110)))

    def given_back(state):
        return [case for case in state.queue.cases.values() if case.state == "asking" and not case.walker]

    desk.feed.wait(lambda state: state.queue.count("asking") == 110 and given_back(state), PATIENCE)
    case = given_back(desk.state)[0]
    desk.pause()
    request_of(desk, case.key).vote(ME, "approve")
    add(desk, message(case.group, 2, STOP))
    new = request_of(desk, case.key)
    desk.resume()
    until_state(desk, case.key, "asking")
    assert (new.state, texts(new), lines(book)) == ("OPEN", [STOP], [])
    new.vote(ME, "approve")
    until_state(desk, case.key, "done")
    assert lines(book) == [f"refund {case.key} 900"]


def test_a_rejection_stands(lab, book):
    desk, call = asking_desk(lab, book)
    desk.pause()
    call.vote(ME, "reject")
    add(desk, message("A", 2, "Please!"))
    desk.resume()
    assert desk.wait_for_inbox(PATIENCE) == []
    assert (desk.state.tools.opened, lines(book)) == (1, [])


def test_a_no_carries_over_and_a_yes_does_not(book):
    with with_people(hx.Majority(), "bo", "cy", "di", "ed", "flo") as lab:
        desk, old = asking_desk(lab, book)
        old.vote("bo", "approve")
        old.vote("cy", "reject", "too much")
        add(desk, message("A", 2))
        new = request_of(desk, "A/1")
        assert [(ballot.voter, ballot.reason) for ballot in new.tally.ballots] == [("cy", "too much")]
        new.vote("bo", "reject")
        new.vote("di", "reject")
        assert new.state == "REJECTED"
        desk.wait_for_inbox(PATIENCE)


def test_a_deadline_carries_over_unless_the_request_was_approved(book):
    with with_people(hx.HumanApproval() & hx.Deadline(3600)) as lab:
        desk, first = asking_desk(lab, book)
        add(desk, message("A", 2))
        second = request_of(desk, "A/1")
        assert (second.at, second.deadline) == (first.at, first.deadline)
        desk.pause()
        second.vote(ME, "approve")
        add(desk, message("A", 3))
        third = request_of(desk, "A/1")
        assert third.deadline == third.at + 3600


def test_agents_read_the_messages_and_after_three_replacements_only_people_decide(book):
    seen = []

    def review(context):
        seen.append(len(context.proposal.messages))
        return "approve"

    with with_people(hx.Majority() & hx.HumanApproval()) as lab:
        lab.add_agent(hx.Agent("reviewer", vote=review))
        desk, call = asking_desk(lab, book)
        for number in range(2, 5):
            desk.feed.wait(lambda state, id_=call.id: state.proposals[id_].ballots, PATIENCE)
            add(desk, message("A", number))
            call = request_of(desk, "A/1")
        assert seen == [0, 1, 2]
        with pytest.raises(hx.NotAllowed, match="only a person"):
            call.vote("reviewer", "approve")
        call.vote(ME, "approve")
        desk.wait(PATIENCE)
        assert lines(book) == ["refund A/1 900"]


@hx.tool(approve=True, edited=lambda result, arguments: result)
def pay(book: str, amount: int) -> str:
    write(book, f"pay {amount}")
    return "paid"


@hx.node(each="mails")
def settle(mail, book):
    return pay(book, 900) if mail["id"] == 1 else "noted"


def test_a_correction_is_only_shown_on_the_new_request_which_a_person_decides(lab, book):
    desk, old = asking_desk(lab, book, settle)
    desk.pause()
    old.vote(ME, "approve", arguments={"amount": 450})
    add(desk, message("A", 2))
    add(desk, message("A", 3))
    new = request_of(desk, "A/1")
    call = desk.state.proposals[new.id].call
    assert (new.step.arguments["amount"], call.earlier_correction.values) == (900, {"amount": 450})
    assert call.needs_person
    new.vote(ME, "approve", arguments={"amount": 400})
    desk.resume()
    desk.wait(PATIENCE)
    assert lines(book) == ["pay 400"]


@hx.tool(approve=True)
async def send(book: str, what: str) -> str:
    write(book, what)
    return "sent"


@hx.node(each="mails")
async def send_both(mail, book):
    return await asyncio.gather(send(book, "sofa"), send(book, "lamp")) if mail["id"] == 1 else "noted"


def test_each_of_several_requests_is_replaced(lab, book):
    desk = open_desk(lab, book, send_both)
    add(desk, message("A", 1))
    desk.feed.wait(lambda state: len(state.open) == 2, PATIENCE)
    add(desk, message("A", 2, STOP))
    calls = desk.wait_for_inbox(PATIENCE)
    assert [texts(call) for call in calls] == [[STOP], [STOP]]
    lab.approve_calls(calls)
    desk.wait(PATIENCE)
    assert sorted(lines(book)) == ["lamp", "sofa"]


@pytest.mark.slow
def test_a_new_leader_keeps_the_request_and_replaces_it(tmp_path, book):
    store = f"sqlite:///{tmp_path}/lab.db"
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk, call = asking_desk(lab, book)
        add(desk, message("A", 2, "one"))
        desk.pause()
        request_of(desk, "A/1").vote(ME, "approve")
    with hx.Lab(pool="inline", store=store, owner=ME) as lab:
        desk = lab.queue("desk")
        add(desk, message("A", 3, STOP))
        desk.resume()
        until_state(desk, "A/1", "asking")
        (call,) = desk.wait_for_inbox(PATIENCE)
        assert (call.id, texts(call), lines(book)) == ("desk/t3", ["one", STOP], [])
        call.vote(ME, "approve")
        desk.wait(PATIENCE)
        assert lines(book) == ["refund A/1 900"]
    assert audit(store, "desk").findings == ()


@pytest.mark.slow
def test_a_request_stays_small_with_ten_thousand_messages(lab, book):
    desk, _ = asking_desk(lab, book)
    add(desk, *(message("A", number, f"Any news? {number}") for number in range(2, 10_002)))
    call = request_of(desk, "A/1")
    assert len(call.messages) == 10_000
    assert "10,000 unread messages" in str(call)
    assert len(str(call)) < 1000
    assert len(dumps(desk.state.proposals[call.id])) < 3000
    assert desk.state.tools.opened < 20  # one for each command, of which so large an `add` takes several


def test_the_text_of_a_request_has_any_kind_of_message_without_its_secrets(lab, book):
    desk, _ = asking_desk(lab, book)
    add(desk, Mail("A", 2, f"{STOP}, and please stop writing to me\x1b[2J"))
    text = str(request_of(desk, "A/1"))
    assert STOP in text
    assert "abcdefghijklmnop" not in text
    assert "\x1b" not in text


def test_a_private_message_is_counted_but_not_quoted(lab, book):
    desk, _ = asking_desk(lab, book, solve_privately)
    add(desk, message("A", 2, STOP))
    call = request_of(desk, "A/1")
    assert texts(call) == [STOP]
    assert "1 unread message: [hidden by preview=False]" in str(call)
