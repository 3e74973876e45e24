"""`ctx.earlier` has the cases of a group before the one that runs, and loads only what is used."""

from decimal import Decimal

import pytest

import hexdag_lab as hx
from hexdag_lab.runtime.journal.hmac_key import HmacKey
from hexdag_lab.runtime.leader import archiving, earlier
from tests.queues.groups.desks import add, message, open_desk, until_state
from tests.queues.walking import ME, PATIENCE, mail, refund


def as_data(case):
    actions = [(action.name, action.arguments["text"], action.result) for action in case.actions]
    return case.key, case.value["text"], case.state, case.results, actions, case.received_by


@hx.tool(read_only=True)
def history():
    return [as_data(case) for case in hx.context().earlier]


@hx.node(each="mails", preview=False)
def amount(first):
    return Decimal(first["id"])


@hx.node(each="mails")
def answer(first, book):
    if first["text"] == "history":
        return history()
    if first["text"] == "ask":
        hx.context().receive()
    return mail(book, "ann", f"re: {first['text']}")


@hx.node(each="mails", name="answer")
async def answer_async(first, book):
    if first["text"] == "history":
        return [as_data(case) for case in hx.context().earlier]
    return answer(first, book)


@pytest.fixture
def archives_at_once(monkeypatch):
    monkeypatch.setattr(archiving, "KEEP", 0)
    monkeypatch.setattr(archiving, "PAGE", 1)
    monkeypatch.setattr(archiving, "POLL_INTERVAL", 0.01)


def until_archived(desk, count):
    desk.feed.wait(lambda state: state.queue.archived_count == count, PATIENCE)


@pytest.mark.parametrize(("stage", "is_archived"), [(answer, False), (answer_async, True)], ids=["tool", "async"])
def test_a_case_reads_the_earlier_ones_of_its_group(pool, book, stage, is_archived, request):
    if is_archived:
        request.getfixturevalue("archives_at_once")
    with hx.Lab(pool=pool, store="memory://", owner=ME) as lab:
        desk = open_desk(lab, book, amount, stage)
        add(desk, message("A", 1, "ask"), message("B", 1, "other"), message("A", 2, "yes", scan=b"x" * 100_000))
        add(desk, message("A", 3, "long", scan="x" * 10_000), message("A", 4, "ask"))
        until_state(desk, "A/4", "listening")
        desk.cancel(items=["A/4"])
        if is_archived:
            until_archived(desk, 5)
        add(desk, message("A", 5, "history"))
        assert desk.wait(PATIENCE)["answer"]["A/5"] == [
            ("A/1", "ask", "done", {"amount": 1, "answer": "re: ask"}, [("mail", "re: ask", "re: ask")], None),
            ("A/2", "yes", "done", {}, [], "A/1"),
            ("A/3", "long", "done", {"amount": 3, "answer": "re: long"}, [("mail", "re: long", "re: long")], None),
            ("A/4", "ask", "cancelled", {"amount": 4}, [], None),
        ]


@hx.node(each="mails")
def look(first):
    cases = hx.context().earlier
    return len(cases), bool(cases), cases == [], [case.key for case in cases[-2:]], repr(cases)


def test_it_is_a_sequence_of_the_latest_hundred_and_is_not_recorded(lab, book):
    desk = open_desk(lab, book, look)
    add(desk, *(message("A", number) for number in range(103)))
    desk.add({"x": message(None, 1), "y": message(None, 2)})
    *of_group, _, alone = desk.wait(PATIENCE)["look"].values()
    assert of_group[0] == alone == (0, False, True, [], "<0 earlier cases>")
    assert of_group[1] == (1, True, False, ["A/0"], "<1 earlier case: A/0>")
    assert of_group[102] == (100, True, False, ["A/100", "A/101"], "<100 earlier cases: …, A/99, A/100, A/101>")
    assert not desk.state.steps.entries


def test_it_is_empty_in_any_other_run(lab):
    assert lab.start(hx.Dag.of(look), inputs={"mails": {"a": 1, "b": 2}}).wait(PATIENCE)["look"]["b"][0] == 0


@hx.node(each="mails")
def quote(first):
    cases = hx.context().earlier
    return cases[first["quotes"]].value["amount"] if "quotes" in first else [case.state for case in cases]


def test_only_what_is_used_is_read_and_it_has_to_be_signed(lab, book, archives_at_once, monkeypatch):
    desk = open_desk(lab, book, quote)
    add(desk, *(message("A", number, amount=Decimal(number)) for number in range(3)))
    until_archived(desk, 3)
    read, steps_in_page, check_value = [], earlier.steps_in_page, HmacKey.check_value

    def note_read(row, read_page):
        read.append(row.key)
        return steps_in_page(row, read_page)

    def check_with_first_forged(key, kept, what=""):
        check_value(key, kept._replace(mac="") if "'A/0'" in what else kept, what)

    monkeypatch.setattr(earlier, "steps_in_page", note_read)
    monkeypatch.setattr(HmacKey, "check_value", check_with_first_forged)
    add(desk, message("A", 3), message("A", 4, quotes=1), message("A", 5, quotes=0))
    until_state(desk, "A/5", "failed")
    assert [desk.cases[key].results["quote"] for key in ("A/3", "A/4")] == [["done"] * 3, 1]
    assert read == ["A/1", "A/0"]
    assert "a value of case 'A/0' is a pickle that is not signed" in desk.cases["A/5"].error


@hx.node(each="mails")
def pay(first, book):
    if first["text"]:
        return hx.context().earlier
    with pytest.raises(TypeError):
        mail(book=None, key="ann", text="lost")
    return refund(book, "ann", 500)


def test_a_stage_can_return_them_and_their_actions_are_those_of_the_case(lab, book):
    desk = open_desk(lab, book, pay)
    add(desk, message("A", 1), message("A", 2, "again"))
    (request,) = desk.wait_for_inbox(PATIENCE)
    request.vote(ME, "approve")
    (first,) = desk.wait(PATIENCE)["pay"]["A/2"]
    fields = ("node", "name", "arguments", "result", "error", "state", "approved_by")
    read, real = (
        [[getattr(each, name) for name in fields] for each in case.actions] for case in (first, desk.cases["A/1"])
    )
    assert read == real
    assert [action.state for action in first.actions] == ["raised", "done"]
