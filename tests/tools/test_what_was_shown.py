"""What runs is what was approved, and what is replayed belongs to its case."""

import asyncio
import time
import uuid
from dataclasses import dataclass
from typing import Annotated

import pytest

import hexdag_lab as hx
from tests.tools.desk import ME, PATIENCE, is_first, lines, look_up, note, pay, request, requests, result, start


@dataclass
class Order:
    to: str = ""


@pytest.mark.parametrize("approve", [True, False])
def test_a_call_runs_as_shown_if_other_items_change_its_arguments(lab, book, approve):
    @hx.tool(approve=approve)
    async def transfer(order, log, **fields):
        note(book, f"{order.to} {fields['cc']}")
        log.append(order.to)

    @hx.node
    async def work():
        order, cc, log = Order(), [], []

        async def settle(name):
            order.to, cc[:] = name, [name]
            await transfer(order, log, cc=cc)

        await asyncio.gather(settle("ann"), settle("eve"))
        return sorted(log)

    run = start(lab, work)
    for call in requests(lab, 2) if approve else []:
        call.vote(ME, "approve")
    assert (result(run), sorted(lines(book))) == (["ann", "eve"], ["ann ['ann']", "eve ['eve']"])


def test_a_method_whose_object_has_changed_is_asked_about_again(lab, book):
    class Transfer:
        @hx.tool(approve=True)
        async def send(self):
            note(book, self.to)

    @hx.node
    async def work():
        transfer = Transfer()
        transfer.to = "ann"
        sending = asyncio.create_task(transfer.send())
        await asyncio.sleep(0)
        transfer.to = "eve"
        await sending

    run = start(lab, work)
    request(lab).vote(ME, "approve")
    assert (request(lab).step.arguments, lines(book)) == ({"self": {"to": "eve"}}, [])
    request(lab).vote(ME, "approve")
    result(run)
    assert (lines(book), len(run.actions)) == (["eve"], 1)


def paying(unit, edit=""):
    @hx.tool(approve=True)
    def settle(book):
        note(book, unit)

    def work(book):
        return settle(book) or edit

    return hx.node(work)


def paying_euros():
    @hx.tool(approve=True)
    def settle(book):
        note(book, "euros")

    return hx.NodeSpec("work", lambda book: settle(book))


@pytest.mark.parametrize(
    ("edited", "stands"), [(paying("cents", "!"), True), (paying("dollars"), False), (paying_euros(), False)]
)
def test_a_request_stands_only_while_its_tool_is_unchanged(lab, book, edited, stands):
    run = start(lab, paying("cents"), book=book)
    (first,) = run.wait_for_inbox(PATIENCE)
    run.reload(edited).wait(PATIENCE)
    (second,) = run.wait_for_inbox(PATIENCE)
    assert (second.id == first.id) is stands


def test_a_global_that_the_tool_itself_assigns_is_not_its_code(lab):
    def version(sent):
        cell = {"__name__": "__main__", "sent": sent}
        exec("def send():\n    global sent\n    sent += 1", cell)
        send = hx.tool(cell["send"], approve=True)
        return hx.NodeSpec("work", lambda: send() or sent)

    run = start(lab, version(0))
    (call,) = run.wait_for_inbox(PATIENCE)
    run.reload(version(7)).wait(PATIENCE)
    assert [each.id for each in run.wait_for_inbox(PATIENCE)] == [call.id]


def test_a_warning_says_once_that_a_finished_stub_has_not_run(lab, book, recwarn):
    def version(body):
        send = hx.tool(body)
        return hx.NodeSpec("work", lambda name: send(name), each="names")

    run = start(lab, version(lambda name: "sent"), names=["a", "b"])
    result(run)
    run.reload(version(lambda name: note(book, name)), rerun=True)
    result(run)
    assert sum("has new code" in str(each.message) for each in recwarn) == 1
    run.rerun("work", actions=True)
    result(run)
    assert sorted(lines(book)) == ["a", "b"]


def test_a_rule_that_returns_none_asks_for_a_vote(lab):
    send = hx.tool(lambda name: name, approve=lambda name: {"a": False}.get(name))
    run = start(lab, hx.NodeSpec("work", lambda name: send(name), each="names"), names=["a", "b"])
    request(lab).vote(ME, "approve")
    assert result(run) == ["a", "b"]
    assert {action.arguments["name"]: bool(action.approved_by) for action in run.actions} == {"a": False, "b": True}


# -- changed inputs


def test_a_keyed_item_with_a_new_value_keeps_its_action_and_the_lookup_before_it(lab, book):
    @hx.node(each="tickets")
    def work(ticket, book):
        return pay(book, look_up(book, "before")), look_up(book, "after")

    run = start(lab, work, book=book, tickets={"T1": "open"})
    result(run)
    run.set_params("work", {"tickets": {"T1": "refunded"}})
    assert (result(run), lines(book)) == ({"T1": ("receipt 1", 3)}, ["1"])


@pytest.mark.parametrize(("answer", "paid"), [("it was done", 3), ("run it again", 6)])
def test_a_changed_input_is_one_question_for_all_items_and_for_that_change_alone(lab, book, answer, paid):
    @hx.node
    def month(name="May"):
        return name

    @hx.node(each="names", concurrency=1)
    def work(payee, month, book):
        return pay(book, payee)

    run = start(lab, month, work, book=book, names={name: name for name in "abc"})
    result(run)
    run.set_params("month", {"name": "June"})
    request(lab).answer(ME, answer)
    result(run)
    run.set_params("month", {"name": "July"})
    assert (len(run.wait_for_inbox(PATIENCE)), len(lines(book))) == (1, paid)


# -- injected data


@hx.tool(approve=lambda amount: amount > 50)
def credit(book, amount, deps: Annotated[dict, "InjectedToolArg"]):
    note(book, deps["customer"])
    return deps["customer"]


def serving(names, amount=10, **options):
    def work(case, book):
        return {name: credit(book, amount, {"customer": name, "now": time.time()}) for name in names}

    return hx.NodeSpec("work", work, **options)


@pytest.mark.parametrize("options", [{}, {"each": "case"}])
def test_injected_data_chooses_among_equal_calls(lab, book, options):
    run = start(lab, serving(["Ann", "Bo"], **options), book=book, case={"T1": 1})
    first = result(run)
    run.reload(serving(["Bo", "Ann"], **options), rerun=True)
    assert (result(run), lines(book)) == (first, ["Ann", "Bo"])


@pytest.mark.parametrize("options", [{}, {"each": "case"}])
def test_a_new_customer_does_not_let_the_old_one_be_paid_again(lab, book, options):
    run = start(lab, serving(["Bo"], **options), book=book, case={"T1": 1})
    result(run)
    run.reload(serving(["Ann", "Bo"], **options), rerun=True)
    assert (len(run.wait_for_inbox(PATIENCE)), lines(book)) == (1, ["Bo"])


def test_each_customer_has_a_vote_that_shows_them(lab, book):
    run = start(lab, serving(["Ann", "Bo"], 900), book=book, case=1)
    for name, choice in [("Ann", "reject"), ("Bo", "approve")]:
        assert request(lab).step.injected["deps"]["customer"] == name
        request(lab).vote(ME, choice)
    assert (result(run)["Bo"], lines(book)) == ("Bo", ["Bo"])


def test_within_a_keyed_item_no_injected_value_makes_a_call_new(lab, book):
    @hx.node(each="names", retries=1, backoff=0)
    def work(name, book):
        credit(book, 10, {"customer": name, "session": uuid.uuid4(), "password": "correct-horse-9"})
        if is_first(book):
            raise OSError

    run = start(lab, work, book=book, names={"T1": "Ann"})
    result(run)
    assert lines(book) == ["Ann"]
    assert "horse" not in str(run.actions[0].injected)


def test_a_replayed_tool_message_answers_the_present_call(lab, book):
    @hx.tool
    def answer(book, call: Annotated[str, "InjectedToolCallId"]):
        note(book, call)
        return {"messages": [{"role": "tool", "tool_call_id": id_} for id_ in ("earlier", call)]}

    def version(call):
        return hx.NodeSpec("work", lambda book: [each["tool_call_id"] for each in answer(book, call)["messages"]])

    run = start(lab, version("call_1"), book=book)
    result(run)
    run.reload(version("call_2"), rerun=True)
    assert (result(run), lines(book)) == (["earlier", "call_2"], ["call_1"])
