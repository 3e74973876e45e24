"""The cases of a group run in turn, in the order of their arrival."""

import dataclasses

import pytest

import hexdag_lab as hx
from tests.queues.groups.desks import add, message, open_desk
from tests.queues.walking import ME, PATIENCE, lines, refund, states, write


@hx.node(each="mails")
def solve(mail, book):
    key = hx.context().item
    if mail["text"] == "fail":
        raise ValueError("no such order")
    write(book, f"start {key}")
    return refund(book, key, mail.get("amount", 1))


@hx.node(each="mails")
def echo(mail):
    return "ok"


def test_a_case_waits_for_the_one_ahead_and_holds_up_no_other_group(lab, book):
    desk = open_desk(lab, book, solve)
    add(desk, message("A", 9, amount=900), message("A", 1), message("A", 5), message("B", 1))
    (call,) = desk.wait_for_inbox(PATIENCE)
    assert states(desk) == {"A/9": "asking", "A/1": "waiting", "A/5": "waiting", "B/1": "done"}
    assert [(case.group, case.behind) for case in desk.cases.values()] == [
        ("A", None),
        ("A", "A/9"),
        ("A", "A/9"),
        ("B", None),
    ]
    call.vote(ME, "approve")
    desk.wait(PATIENCE)
    assert lines(book, "refund A") == ["refund A/9 900", "refund A/1 1", "refund A/5 1"]
    assert desk.cases["A/5"].behind is None


def test_a_failed_case_holds_its_group_until_it_is_cancelled(lab, book):
    desk = open_desk(lab, book, solve)
    add(desk, message("A", 1, "fail"), message("A", 2))
    with pytest.warns(UserWarning, match="1 failed case"):
        desk.wait(PATIENCE)
    assert states(desk) == {"A/1": "failed", "A/2": "waiting"}
    desk.cancel(items=["A/1"])
    desk.wait(PATIENCE)
    assert states(desk) == {"A/1": "cancelled", "A/2": "done"}
    with pytest.raises(hx.Refused, match=r"'A/2' of its group has begun.*add it under a new key"):
        desk.retry(items=["A/1"])


def test_a_retried_case_keeps_its_turn(lab, book):
    desk = open_desk(lab, book, solve)
    add(desk, message("A", 1, "fail"), message("A", 2))
    desk.wait_for_inbox(PATIENCE)
    add(desk, message("A", 1, "corrected"))
    desk.retry()
    desk.wait(PATIENCE)
    assert lines(book, "start") == ["start A/1", "start A/2"]


def test_a_cancelled_case_gets_its_place_back_until_a_later_one_has_begun(lab, book):
    desk = open_desk(lab, book, solve)
    desk.pause()
    add(desk, message("A", 1), message("A", 2), message("A", 3))
    desk.cancel(items=["A/1", "A/2"])
    assert desk.cases["A/3"].behind is None
    desk.retry(items=["A/2", "A/1"])
    assert [case.behind for case in desk.cases.values()] == [None, "A/1", "A/1"]
    desk.resume()
    desk.wait(PATIENCE)
    assert lines(book, "start") == ["start A/1", "start A/2", "start A/3"]


@dataclasses.dataclass
class Mail:
    ticket: object


@pytest.mark.parametrize(
    ("value", "group"),
    [
        ({"ticket": 17}, "17"),
        ({"ticket": 17.0}, "17"),
        ({"ticket": " A "}, "A"),
        (Mail("A"), "A"),
        ({"ticket": None}, None),
        ({"ticket": ""}, None),
        ({"ticket": float("nan")}, None),
    ],
)
def test_a_group_is_read_like_a_key(lab, book, value, group):
    desk = open_desk(lab, book, echo)
    desk.add({"M1": value})
    assert desk.cases["M1"].group == group


@pytest.mark.parametrize("value", [{"text": "hi"}, "hi", {"ticket": ["A"]}])
def test_add_refuses_all_cases_if_one_has_no_readable_group(lab, book, value):
    desk = open_desk(lab, book, echo)
    with pytest.raises(hx.SchemaError, match=r"case 'M2'.*'ticket'"):
        desk.add({"M1": {"ticket": "A"}, "M2": value})
    assert len(desk.cases) == 0


def test_a_poll_fails_only_the_case_without_the_field(lab, book):
    @hx.node
    def mails():
        return {"M1": {"text": "spam"}, "M2": {"ticket": "A"}}

    desk = open_desk(lab, book, mails, echo)
    with pytest.warns(UserWarning, match="no field 'ticket'"):
        desk.wait(PATIENCE)
    assert states(desk) == {"M1": "failed", "M2": "done"}
    assert desk.cases["M1"].group is None


def test_an_edited_case_stays_in_its_group(lab, book):
    desk = open_desk(lab, book, echo)
    desk.pause()
    desk.add({"M1": {"ticket": "A"}})
    desk.add({"M1": {"ticket": "B"}})
    assert (desk.cases["M1"].group, desk.cases["M1"].value) == ("A", {"ticket": "B"})


def test_a_queue_can_get_groups_once_for_later_cases(lab, book):
    desk = open_desk(lab, book, echo, group=None)
    add(desk, message("A", 1))
    add(lab.queue("desk", group="ticket"), message("A", 2))
    add(lab.queue("desk"), message("A", 3))
    assert [case.group for case in desk.cases.values()] == [None, "A", "A"]
    with pytest.raises(hx.Refused, match="grouped by 'ticket'"):
        lab.queue("desk", group="customer")


def test_a_case_that_was_handled_before_holds_nobody_up(lab, book):
    desk = open_desk(lab, book, echo)
    desk.add([message("A", 1)], key=("ticket", "id"), done=True)
    add(desk, message("A", 2))
    desk.wait(PATIENCE)
    assert desk.cases["A/2"].results == {"echo": "ok"}
