"""Once an `LLMAgent` has begun an action, a note neither repeats it nor makes the model forget it."""

import asyncio

import pytest

import hexdag_lab as hx
from hexdag_lab.testing.endpoint import ToolCall, in_turn
from hexdag_lab.views.model.tool_calls import _outcome
from tests.agents.conftest import NEEDS_MODELS
from tests.agents.llm.working.clerks import BALANCE, LOG, MAIL, NOTED, PAY, Desk, clerk, refund, requests, told
from tests.runtime.kit import until

pytestmark = NEEDS_MODELS


@pytest.fixture
def lab_options(pool):
    return {"pool": pool}


@pytest.fixture
def desk(tmp_path):
    return Desk(tmp_path)


@pytest.fixture
def open_lab(tmp_path):
    return lambda **options: hx.Lab(store=f"sqlite:///{tmp_path}/lab.db", owner="dana", **options)


def test_a_note_withdraws_a_request_and_the_model_keeps_the_payment_before_it(lab, serve, desk):
    endpoint = serve(in_turn([PAY, MAIL, LOG, BALANCE], "Stopped."))
    run = refund(lab, endpoint, desk.tools())
    request = requests(run)["mail"]
    run.steer("refund", "Stop")
    assert run.wait(120)["refund"] == "Stopped."
    assert (told(endpoint), desk.begun, request.state) == (["PAY", "note", "note", "note"], ["pay"], "WITHDRAWN")
    assert (len(endpoint.asked), NOTED in endpoint.asked[-1].prompt) == (2, True)
    assert "refund does not run log, because a note came before it began" in str(run.story("refund"))


def test_a_conversation_has_skipped_calls_below_the_earlier_calls_of_their_answer(lab, serve, desk):
    desk.hold("pay")
    run = refund(lab, serve(in_turn([PAY, LOG, BALANCE], "Stopped.")), desk.tools())
    desk.wait_for("pay")
    run.steer("refund", "Stop")
    desk.release("pay")
    run.wait(120)
    turns = [turn for turn in run.conversation("refund").turns if turn.role not in ("speaker", "system")]
    assert [turn.name or turn.role for turn in turns] == ["user", "model", "pay", "log", "balance", "user", "model"]


def test_a_later_action_that_has_run_is_kept_too(lab, serve, desk):
    endpoint = serve(in_turn([PAY, MAIL], "Stopped."))
    run = refund(lab, endpoint, desk.tools(voted=("pay", "mail")))
    requests(run)["mail"].vote("dana", "approve")
    assert list(requests(run)) == ["pay"]
    for text in ("Stop", "Be brief"):  # the second replays the answer
        run.steer("refund", text)
        run.wait(120)
        assert (told(endpoint), desk.begun) == (["note", "MAIL"], ["mail"])
    assert len(endpoint.asked) == 3


def test_an_approved_call_that_has_not_begun_is_not_run_and_its_card_says_so(lab, serve, desk):
    desk.hold("pay")
    endpoint = serve(in_turn([PAY, MAIL], "Stopped."))
    run = refund(lab, endpoint, desk.tools())
    desk.wait_for("pay")
    (request,) = until(run.inbox)
    request.vote("dana", "approve")
    run.steer("refund", "Stop")
    desk.release("pay")
    run.wait(120)
    assert (told(endpoint), desk.begun) == (["PAY", "note"], ["pay"])
    card = _outcome(run.state.proposals[request.id])
    assert card == "Approved by dana. The call was not run: a note came before it began"
    assert "the call was not run" in repr(request)


def test_a_no_just_before_a_note_reaches_the_model(lab, serve, desk):
    desk.hold("pay")
    endpoint = serve(in_turn([PAY, MAIL], "Stopped."))
    run = refund(lab, endpoint, desk.tools())
    desk.wait_for("pay")
    until(run.inbox)[0].vote("dana", "reject")
    run.steer("refund", "Stop")
    desk.release("pay")
    run.wait(120)
    assert told(endpoint) == ["PAY", "rejected"]


def test_a_skipped_call_that_is_made_again_runs_once_whatever_follows(lab, serve, desk):
    def script(prompt):
        if "MAIL" in prompt:
            return "Done."
        return MAIL if "PAY" in prompt else [PAY, MAIL]

    endpoint = serve(script)
    run = refund(lab, endpoint, desk.tools())
    requests(run)
    run.steer("refund", "Be polite")
    requests(run)["mail"].vote("dana", "approve")
    run.wait(120)
    run.steer("refund", "Be brief")
    run.wait(120)
    assert (told(endpoint), len(endpoint.asked)) == (["PAY", "note", "MAIL"], 4)
    run.rerun("refund")
    assert requests(run) == {}
    assert (told(endpoint), desk.begun) == (["PAY", "MAIL"], ["pay", "mail"])


@pytest.mark.parametrize(("tool", "error"), [("log", "OSError"), ("balance", "NoRetry")])
def test_a_note_for_a_failed_task_keeps_its_payment_and_lets_the_tool_run_again(lab, serve, desk, tool, error):
    call = {"log": LOG, "balance": BALANCE}[tool]
    endpoint = serve(in_turn([PAY, call], call, "Done."))
    desk.break_(tool, error)
    run = refund(lab, endpoint, desk.tools())
    with pytest.raises(hx.RunFailed, match="the line is down"):
        run.wait(120)
    desk.mend(tool)
    run.steer("refund", "The line is back")
    assert run.wait(120)["refund"] == "Done."
    assert (told(endpoint), desk.begun) == (["PAY", "raised", tool.upper()], ["pay", tool, tool])


def test_a_note_reaches_a_retry_that_has_not_come_as_far_as_the_attempt_before(lab, serve, desk):
    desk.break_("balance")
    endpoint = serve(in_turn(BALANCE, [PAY, MAIL], "Stopped."))
    run = refund(lab, endpoint, desk.tools(), retries=1, backoff=0)
    requests(run)
    run.steer("refund", "Stop")
    run.wait(120)
    assert (told(endpoint), NOTED in endpoint.asked[-1].prompt, len(endpoint.asked)) == (["PAY", "note"], True, 3)


def test_a_note_withdraws_the_new_request_for_a_call_that_had_raised(lab, serve, desk):
    desk.break_("mail")
    endpoint = serve(in_turn([PAY, MAIL], "Stopped."))
    run = refund(lab, endpoint, desk.tools(), retries=1, backoff=0)
    requests(run)["mail"].vote("dana", "approve")
    assert list(requests(run)) == ["mail"]
    run.steer("refund", "Stop")
    assert (run.wait(120)["refund"], told(endpoint), desk.begun) == ("Stopped.", ["PAY", "note"], ["pay", "mail"])


def test_the_skipped_call_stays_skipped_through_many_notes(lab, serve, desk):
    endpoint = serve(in_turn([PAY, MAIL, LOG], LOG, "Stopped."))
    run = refund(lab, endpoint, desk.tools())
    requests(run)
    for count in range(7):  # from the fourth restart on, replays are not journaled
        run.steer("refund", f"Note {count}")
        run.wait(120)
    assert (told(endpoint), desk.begun, len(endpoint.asked)) == (["PAY", "note", "note", "LOG"], ["pay", "log"], 9)


def test_a_task_that_fails_in_each_replay_of_its_answer_still_reads_its_note(lab, serve, desk):
    def needs_vote(text):
        desk.wait_for("pay")  # an error that came sooner would keep the payment from beginning
        return True

    @hx.tool(approve=needs_vote)
    def publish(text: str) -> str:
        return text

    too_long = ToolCall("publish", {"text": "word " * 30_000})
    endpoint = serve(lambda prompt: "Stopped." if NOTED in prompt else [PAY, too_long])
    run = refund(lab, endpoint, [publish, *desk.tools()])
    with pytest.raises(hx.RunFailed, match="too long to be read"):
        run.wait(120)
    run.steer("refund", "Stop")
    assert (run.wait(120)["refund"], desk.begun, told(endpoint)) == ("Stopped.", ["pay"], ["PAY", "note"])


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*is still unknown")
def test_a_note_for_a_task_that_has_timed_out_in_an_action_asks_whether_that_was_done(lab, serve):
    @hx.tool
    async def pay() -> str:
        await asyncio.Event().wait()

    endpoint = serve(in_turn(PAY, "Stopped."))
    run = refund(lab, endpoint, [pay], timeout=5)
    with pytest.raises(hx.RunFailed):
        run.wait(120)
    run.steer("refund", "Stop")
    (question,) = run.wait_for_inbox(120)
    question.answer("dana", {"it was done": "PAY"})
    assert (run.wait(120)["refund"], told(endpoint)) == ("Stopped.", ["PAY"])


@pytest.mark.slow
def test_notes_before_between_and_after_two_actions_with_a_no_and_restarts(serve, desk, open_lab):
    endpoint = serve(in_turn([PAY, MAIL], [PAY, MAIL], LOG, MAIL, "Done.", "Done again."))
    tools = desk.tools(voted=("pay", "mail", "log"))
    with open_lab(pool="inline") as lab:
        run = refund(lab, endpoint, tools)
        requests(run)
        run.steer("refund", "before")
        requests(run)["pay"].vote("dana", "approve")
        assert list(requests(run)) == ["mail"]
    with open_lab(pool="inline") as lab:
        run = lab.attach(run.id)
        run.steer("refund", "between")
        requests(run)["log"].vote("dana", "reject")
        assert list(requests(run)) == ["mail"]
    with open_lab(pool="inline") as lab:
        run = lab.attach(run.id)
        requests(run)["mail"].vote("dana", "approve")
        run.wait(120)
        run.steer("refund", "after")
        assert run.wait(120)["refund"] == "Done again."
    assert (told(endpoint), desk.begun) == (["PAY", "note", "rejected", "MAIL"], ["pay", "mail"])
    assert len(endpoint.asked) == 6


@pytest.mark.slow
@pytest.mark.dask
@pytest.mark.parametrize(
    ("answer", "expected"), [(PAY, []), ([PAY, LOG, MAIL], ["note", "note"])], ids=["alone", "first"]
)
def test_the_question_whether_it_was_done_stays_open_and_the_note_follows_it(serve, desk, open_lab, answer, expected):
    desk.crash_once_in("pay")
    endpoint = serve(in_turn(answer, "Stopped."))
    with open_lab(workers=1) as lab:
        lab.add_agent(clerk(endpoint, desk.tools()))
        run = lab.start(hx.Dag.of(hx.task("clerk", "Refund Ann.", title="Refund")))
        (question,) = until(lambda: list(run.state.open_questions()), seconds=200)
        run.steer("refund", "Stop")
        assert ([each.id for each in run.wait_for_inbox(120)], len(endpoint.asked)) == ([question.id], 1)
        run.question(question.id).answer("dana", {"it was done": "PAY"})
        assert run.wait(120)["refund"] == "Stopped."
    assert (told(endpoint), desk.begun, NOTED in endpoint.asked[-1].prompt) == (["PAY", *expected], ["pay"], True)
