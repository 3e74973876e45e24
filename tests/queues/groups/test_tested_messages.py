"""The test of a proposal gives a past case its messages, its silences and its earlier cases."""

import time

import pytest

import hexdag_lab as hx
from hexdag_lab.agents.assistants.tools.case_text import bad_cases_text
from hexdag_lab.core.machine.case_tests.results import summary_of
from hexdag_lab.core.machine.case_tests.start import choose_cases
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, lines, mail


def stages(*, rounds=1, suffix=""):
    @hx.node(each="mails")
    def ask(first):
        ctx = hx.context()
        return [case.value["text"] for case in ctx.earlier], ctx.receive(0)["text"]

    @hx.node(each="ask")
    def close(asked, book):
        silences = [hx.context().receive(0 if not suffix else 86_400) for _ in range(rounds)]
        mail(book, "ann", f"{asked} {silences}")
        return f"{asked} {silences}{suffix}"

    return ask, close


def propose(lab, desk, *nodes):
    lab.add_agent(hx.Agent("clerk"))
    return desk.propose(hx.Changeset.between(desk.dag, hx.Dag.of(*nodes)), by="clerk")


def handle(desk, *messages):
    add(desk, *messages)
    desk.wait(PATIENCE)


def test_a_case_gets_what_it_got_at_once_and_its_group_stays_as_it_is(pool, book):
    def is_as_recorded(close, messages):
        return [each["id"] for each in messages] == [4] and close.startswith("(['hi', 'PO-1'], 'PO-2') [None]")

    with hx.Lab(pool=pool, store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, *stages(), tests=[is_as_recorded])
        handle(desk, message("A", 1, "hi"), message("A", 2, "PO-1"))
        handle(desk, message("A", 3, "again"), message("A", 4, "PO-2"))
        assert [case.tests for case in desk.cases.values()] == [
            {"is_as_recorded": False},
            {},
            {"is_as_recorded": True},
            {},
        ]
        assert desk.cases.review_counts["unrated"] == desk.cases.page(only="unrated").total == 2
        assert [case.key for case in desk.cases.page(only="unrated").cases] == ["A/3", "A/1"]

        desk.rate("A/3", "bad", expect={"close": "(['hi', 'PO-1'], 'PO-2') [None]!"})
        add(desk, message("A", 5, "no reply follows"))
        until_state(desk, "A/5", "failed")
        add(desk, message("A", 6, "waits"))
        cases = dict(desk.state.queue.cases.items())
        test = propose(lab, desk, *stages(suffix="!")).test().wait(PATIENCE)
        assert (test.fixed, test.not_checked) == (["A/3"], [])
        assert test.broken == []
        assert dict(desk.state.queue.cases.items()) == cases
        _, bad = bad_cases_text(desk.view, ["ask", "close"])
        assert "ask has received: " in bad
        assert "close has received: nothing in time" in bad
        assert len(lines(book)) == 2


def test_a_case_that_listens_more_often_is_not_checked(lab, book):
    desk = open_desk(lab, book, *stages())
    handle(desk, message("A", 1), message("A", 2, "PO-1"))
    test = propose(lab, desk, *stages(rounds=2)).test().wait(PATIENCE)
    assert test.not_checked == ["A/1"]
    assert "listens for a message more often" in str(test)


@hx.node(each="mails")
def reply(first, suffix=""):
    return hx.context().receive(0) if first["text"] else suffix


@pytest.mark.parametrize("rated", [(), ("A/0", "A/2")])
def test_besides_the_rated_cases_one_is_drawn_from_each_group_and_no_message(lab, book, rated):
    desk = open_desk(lab, book, reply)
    add(desk, *(message(ticket, number, "asks" * (number == 0)) for ticket in "AB" for number in range(5)))
    desk.add({"x": message(None, 1), "y": message(None, 2)})
    desk.wait(PATIENCE)
    for key in rated:
        desk.rate(key, "good")
    lab.add_agent(hx.Agent("clerk"))
    proposal = desk.set_params(reply, {"suffix": "!"}, by="clerk")
    proposal.test(cases=2).wait(PATIENCE)
    drawn = choose_cases(desk.state, proposal.id, 30).keys() - set(rated)
    assert sorted(key[0] for key in drawn) == ["A", "B", "x", "y"]
    assert drawn.isdisjoint({"A/1", "B/1"})


# -- less patience, and other filters


@hx.node(each="mails", params={"patience": 600, "rounds": 1, "wanted": "", "note": ""})
def match(first, book, patience, rounds, wanted, note):
    if first["text"] != "invoice":
        return "stray"
    where = (lambda other: other["text"] == wanted) if wanted else None
    for _ in range(rounds):
        seconds = first["due"] - time.time() if patience == "date" else patience
        if hx.context().receive(seconds, where=where):
            return mail(book, "bank", "pay")
    return mail(book, "bank", "pay") if not rounds else "no reply"


def desk_with_late_reply(lab, book, *strays, due_in=3600, **params):
    """The reply takes a little more than 0.2 s."""
    desk = open_desk(lab, book, match)
    if params:
        desk.set_params(match, params).vote(ME, "approve")
    add(desk, message("A", 1, "invoice", due=time.time() + due_in), *strays)
    desk.wait_for_inbox(PATIENCE)
    time.sleep(0.2)
    handle(desk, message("A", 9, "reply"))
    return desk


def result_of_test(desk, **params):
    return desk.set_params(match, params).test().wait(PATIENCE)


@pytest.mark.parametrize(
    ("params", "broken"),
    [
        ({"patience": 0.1}, ["A/1"]),
        ({"patience": 0.1, "rounds": 90}, []),  # a later call gets the reply
        ({"patience": 300}, []),
        ({"rounds": 0}, ["A/1"]),  # it pays as before, and so will the reply's own case
        ({"wanted": "other"}, ["A/1"]),
        ({"wanted": "reply"}, []),
    ],
    ids=str,
)
def test_a_change_that_would_miss_the_reply_breaks_the_case(lab, book, params, broken):
    desk = desk_with_late_reply(lab, book)
    desk.rate("A/1", "good")
    test = result_of_test(desk, **params)
    assert (test.broken, test.not_checked) == (broken, [])


def test_an_unrated_case_that_no_longer_reads_its_message_has_another_result(lab, book):
    desk = desk_with_late_reply(lab, book)
    change = desk.set_params(match, {"rounds": 0})
    change.test().wait(PATIENCE)
    assert summary_of(desk.state, change.id).other_results == ["A/1"]


def test_a_change_that_waits_as_long_as_the_running_version_gets_the_reply(lab, book):
    desk = desk_with_late_reply(lab, book)
    desk.rate("A/1", "good")
    desk.set_params(match, {"patience": 0.1}).vote(ME, "approve")
    assert result_of_test(desk, note="harmless").broken == []
    assert result_of_test(desk, patience=0.05).broken == ["A/1"]


def test_a_date_that_has_come_nearer_is_no_less_patience(lab, book):
    desk = desk_with_late_reply(lab, book, due_in=2, patience="date")
    desk.rate("A/1", "good")
    time.sleep(2)
    assert [result_of_test(desk, note=note).broken for note in ("one", "two")] == [[], []]


def test_without_its_filter_a_case_that_has_passed_over_a_message_is_not_checked(lab, book):
    desk = desk_with_late_reply(lab, book, message("A", 2, "has left"), wanted="reply")
    desk.rate("A/1", "good")
    assert result_of_test(desk, note="harmless").not_checked == []
    assert result_of_test(desk, wanted="", note="takes all").not_checked == ["A/1"]
