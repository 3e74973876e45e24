"""The calls in one answer of an `LLMAgent` keep their order, and each vote is decided on its own."""

import threading

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.clerks import BALANCE, LOG, MAIL, PAY, Desk, clerk, refund, requests, told
from tests.runtime.kit import until

pytestmark = NEEDS_MODELS


@pytest.fixture
def lab_options(pool):
    return {"pool": pool}


@pytest.fixture
def desk(tmp_path):
    return Desk(tmp_path)


def test_calls_without_a_vote_wait_for_the_actions_before_them(lab, serve, desk):
    endpoint = serve(in_turn([MAIL, PAY, BALANCE], "Done."))
    run = refund(lab, endpoint, desk.tools())
    waiting = requests(run)
    assert (list(waiting), desk.events) == (["mail"], [])
    waiting["mail"].vote("dana", "approve")
    run.wait(120)
    assert desk.events == ["mail", "/mail", "pay", "/pay", "balance", "/balance"]


def test_an_action_does_not_wait_for_a_read(lab, serve, desk):
    desk.hold("balance")
    run = refund(lab, serve(in_turn([BALANCE, PAY], "Done.")), desk.tools())
    until(lambda: "/pay" in desk.events)
    desk.release("balance")
    assert run.wait(120)["refund"] == "Done."


def test_after_a_no_later_actions_are_not_run_but_reads_and_approved_calls_are(lab, serve, desk):
    endpoint = serve(in_turn([PAY, LOG, BALANCE, MAIL], "Done."))
    run = refund(lab, endpoint, desk.tools(voted=("pay", "mail")))
    waiting = requests(run)
    waiting["pay"].vote("dana", "reject", "fraud")
    waiting["mail"].vote("dana", "approve")
    run.wait(120)
    assert (told(endpoint), sorted(desk.begun)) == (["rejected", "failure", "BALANCE", "MAIL"], ["balance", "mail"])
    assert not run.state.steps.of_node("refund").unmarked


def test_an_approved_action_does_not_wait_for_an_open_vote_or_for_what_that_blocks(lab, serve, desk):
    run = refund(lab, serve(in_turn([PAY, LOG, MAIL], "Done.")), desk.tools(voted=("pay", "mail")))
    waiting = requests(run)
    waiting["mail"].vote("dana", "approve")
    until(lambda: "/mail" in desk.events)
    waiting["pay"].vote("dana", "approve")
    run.wait(120)
    assert desk.begun == ["mail", "pay", "log"]


def test_an_approved_action_waits_unbegun_for_those_that_run_or_are_free_to(lab, serve, desk):
    desk.hold("pay")
    run = refund(lab, serve(in_turn([PAY, LOG, MAIL], "Done.")), desk.tools())
    desk.wait_for("pay")
    (request,) = until(run.inbox)
    request.vote("dana", "approve")
    assert [step.name for step in run.actions] == ["pay"]
    desk.release("pay")
    run.wait(120)
    assert desk.events == ["pay", "/pay", "log", "/log", "mail", "/mail"]


@pytest.mark.parametrize("amount", [0, "lots"], ids=["has raised", "has invalid arguments"])
def test_an_action_is_not_run_after_one_that_the_model_has_to_correct(lab, serve, desk, amount):
    @hx.tool
    def transfer(amount: int) -> str:
        from pydantic_ai import ModelRetry

        raise ModelRetry("too little")

    endpoint = serve(in_turn([ToolCall("transfer", {"amount": amount}), LOG], "Done."))
    refund(lab, endpoint, [transfer, *desk.tools()]).wait(120)
    assert (told(endpoint)[1:], desk.begun) == (["failure"], [])


def test_an_action_that_raises_fails_the_task_and_a_retry_runs_the_calls_after_it(lab, serve, desk):
    desk.break_("pay")
    endpoint = serve(lambda prompt: "Done." if "PAY" in prompt else [PAY, LOG, MAIL])
    run = refund(lab, endpoint, desk.tools())
    with pytest.raises(hx.RunFailed, match="the line is down"):
        run.wait(120)
    assert (desk.begun, run.inbox()) == (["pay"], [])
    desk.mend("pay")
    run.retry("refund")
    requests(run)["mail"].vote("dana", "approve")
    run.wait(120)
    assert told(endpoint) == ["PAY", "LOG", "MAIL"]


def test_a_rule_for_approval_sees_what_the_actions_before_have_done(lab, serve, desk, tmp_path):
    witness = tmp_path / "witness"

    @hx.tool(approve=lambda: witness.exists() and "/pay" in witness.read_text())
    def bonus() -> str:
        return "sent"

    run = refund(lab, serve(in_turn([PAY, ToolCall("bonus")], "Done.")), [bonus, *desk.tools()])
    assert list(requests(run)) == ["bonus"]


def test_a_dry_run_lists_all_calls_and_asks_nobody(lab, serve, desk):
    lab.add_agent(clerk(serve(in_turn([MAIL, PAY, BALANCE], "Done.")), desk.tools()))
    run = lab.start(hx.Dag.of(hx.task("clerk", "Refund Ann.", title="Refund")), dry_run=True)
    assert (run.wait(120)["refund"], desk.begun) == ("Done.", ["balance"])
    assert [step.name for step in run.steps("refund") if step.kind != "model"] == ["mail", "pay", "balance"]


def test_the_items_of_a_map_and_the_cases_of_a_queue_keep_the_rule(lab, serve, desk):
    @hx.node(agent="clerk", each="orders")
    def settle(order) -> str:
        """Settle the order."""

    endpoint = serve(lambda prompt: "Done." if "was not run" in prompt else [MAIL, PAY])
    lab.add_agent(clerk(endpoint, desk.tools()))
    run = lab.start(hx.Dag.of(settle), inputs={"orders": {"A": 1}})
    requests(run)["mail"].vote("dana", "reject")
    assert run.wait(120)["settle"] == {"A": "Done."}
    queue = lab.queue("desk", hx.Dag.of(settle), source="orders")
    queue.add({"B": 2})
    until(queue.inbox)[0].vote("dana", "reject")
    queue.wait(120)
    assert (len(endpoint.asked), told(endpoint), desk.begun) == (4, ["rejected", "failure"], [])


@pytest.mark.slow
def test_a_hundred_calls_that_wait_keep_no_thread_from_other_tasks(serve, desk):
    together = threading.Barrier(2, timeout=60)

    def script(prompt):
        if "BALANCE" in prompt:
            return "Done."
        together.wait()
        return [MAIL, *[BALANCE] * 100] if "Ann" in prompt else [PAY, BALANCE]

    with hx.Lab(pool="inline", store="memory://", owner="dana") as lab:
        lab.add_agent(clerk(serve(script), desk.tools()))
        run = lab.start(hx.Dag.of(*(hx.task("clerk", f"Refund {name}.", title=name) for name in ("Ann", "Bob"))))
        requests(run)["mail"].vote("dana", "approve")
        run.wait(120)
    assert desk.begun.count("balance") == 101


@pytest.mark.slow
def test_after_a_restart_a_call_stays_unrun_although_its_tool_now_needs_a_vote(serve, desk, tmp_path):
    endpoint = serve(in_turn([MAIL, LOG], LOG, PAY, "Done."))
    options = {"pool": "inline", "store": f"sqlite:///{tmp_path}/lab.db", "owner": "dana"}
    with hx.Lab(**options) as lab:
        run = refund(lab, endpoint, desk.tools(voted=("mail", "pay")))
        requests(run)["mail"].vote("dana", "reject")
        assert list(requests(run)) == ["pay"]
    with hx.Lab(**options) as lab:
        lab.add_agent(clerk(endpoint, desk.tools(voted=("mail", "pay", "log"))))
        run = lab.attach(run.id)
        requests(run)["pay"].vote("dana", "approve")
        run.wait(120)
    assert (told(endpoint), desk.begun) == (["rejected", "failure", "LOG", "PAY"], ["log", "pay"])
    assert len(endpoint.asked) == 4
