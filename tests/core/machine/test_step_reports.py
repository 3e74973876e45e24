"""Reports of steps that come late, or never."""

from fractions import Fraction

from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.steps.tool_calls import FINISH_SECONDS
from hexdag_lab.core.runs.model_calls import CallIntent, CallReceipt, CallReport, Grants
from hexdag_lab.core.runs.steps import StepIntent, StepPlace, StepReport
from tests.core.machine.tool_diary import ToolDiary


def report(diary: ToolDiary, news: CallReport) -> Grants:
    rec = diary.state.nodes["solve"]
    diary.send(ms.CallsReported(diary.now, "solve", rec.fence, 1, news, rec.worker))
    return [effect.content for effect in diary.effects if isinstance(effect, ef.Answer)][-1]


def pay(diary: ToolDiary, pass_: int) -> str:
    intent = StepIntent(f"step {pass_}", StepPlace(number=pass_), "action", "pay", "key", "digest", "{}")
    return report(diary, CallReport(steps=StepReport((intent,)))).steps[0].kind


def test_a_first_step_waits_only_a_minute_for_an_action_that_never_ends() -> None:
    diary = ToolDiary(None)
    assert [pay(diary, 1), pay(diary, 2)] == ["run", "again"]
    diary.tick(FINISH_SECONDS + 1)
    assert pay(diary, 2) == "park"
    assert [question.ask.takes_result for question in diary.state.open_questions()] == [True]


def test_a_late_copy_of_an_announcement_reserves_no_money() -> None:
    diary = ToolDiary(None)
    announcement = CallReport((CallIntent("call", "model", amount=Fraction(1)),))
    report(diary, announcement)
    report(diary, CallReport(receipts=(CallReceipt("call", "model", price=Fraction(1)),)))
    report(diary, announcement)
    assert (diary.state.ledger.held, diary.state.paid) == (0, 1)
