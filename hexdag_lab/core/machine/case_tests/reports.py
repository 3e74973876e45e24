"""Decides what the pool reports about the job of a test, and grants its model calls their money."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls.amounts import amount_of, with_assumed_price
from hexdag_lab.core.machine.queues import earlier
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.attempt_kind import AttemptKind
from hexdag_lab.core.runs.model_calls import FREE, CallGrant, CallIntent, CallReceipt, CallReport, Grants, dollars
from hexdag_lab.core.runs.worker import WorkerState

from .jobs import end_job, end_test
from .money import allowance, money_left
from .state import CaseJob, PastCaseTest

ENDED = CallGrant("refuse", why="its test has ended")


def on_message(step: Step, m: ms.Message, fence: int) -> None:
    """Handles a worker's message about the test job that has this `fence`, and answers it if the worker waits."""
    test = step.state.case_tests.with_job(fence)
    if isinstance(m, ms.CallsReported) and m.report.of_earlier is not None:
        earlier.answer_request(step, m, m.report.of_earlier)
    elif isinstance(m, ms.CallsReported):
        calls = (ENDED,) * len(m.report.intents) if test is None else _decide_calls(step, test, m.report)
        step.act(ef.Answer(m.worker, m.node, fence, m.number, Grants(calls, pace=m.pace)))
    elif isinstance(m, ms.Checkpointed):
        step.act(ef.Answer(m.worker, m.node, fence, m.number, test is not None))
    elif test is not None and test.job is not None:
        _follow_job(step, test.proposal, test.job, m)


def _follow_job(step: Step, proposal: str, job: CaseJob, m: ms.Message) -> None:
    """Records the start, the results, the failure or the loss of a test's job."""
    what = f"the {job.side} version" if job.kind is AttemptKind.TEST_WALKER else f"the proposed {job.node}"
    match m:
        case ms.Started() if not job.worker:
            step.emit(ev.CaseJobChanged, test=proposal, change="started", worker=m.worker)
        case ms.Started() if m.repeat or m.worker != job.worker:
            _lose(step, proposal, job)
        case ms.CaseRunEnded() if m.key in job.keys:
            pickles = FrozenDict({stage: step.sign(kept) for stage, kept in m.stored.pickles.items()})
            step.emit(ev.CaseTested, test=proposal, key=m.key, side=job.side, stored=replace(m.stored, pickles=pickles))
        case ms.Succeeded():
            end_job(step, proposal, "made", result=m.result)
        case ms.Skipped():
            end_job(step, proposal, "made")
        case ms.Failed():
            end_test(step, proposal, f"{what} cannot run: {m.failure}")
        case ms.Suspended() if job.kind is AttemptKind.TEST_NODE:
            end_test(step, proposal, f"{what} cannot run: {m.lacks_money or 'it waits for people or agents'}")
        case ms.Suspended() | ms.Unbegun() | ms.Lost():
            _lose(step, proposal, job)


def _lose(step: Step, proposal: str, job: CaseJob) -> None:
    if job.kind is AttemptKind.TEST_WALKER:
        end_job(step, proposal, "lost" if job.keys else "ended")
    else:
        end_test(step, proposal, f"the worker of the proposed {job.node} was lost")


def follow_pool(step: Step, m: ms.Attach | ms.WorkerSeen) -> None:
    """End the jobs that were lost with their pool or their worker. Their cases get a new job."""
    for test in step.state.case_tests.recent:
        if test.job is None:
            continue
        if isinstance(m, ms.Attach):
            end_job(step, test.proposal)
        elif m.worker == test.job.worker and m.state in (WorkerState.FAILED, WorkerState.GONE):
            _lose(step, test.proposal, test.job)


# -- money


def _decide_calls(step: Step, test: PastCaseTest, report: CallReport) -> tuple[CallGrant, ...]:
    """Charges the ended model calls, and answers the new ones. Reports repeat, so only reserved calls are charged."""
    assert test.job is not None
    reserved = test.job.reserved
    receipts = [with_assumed_price(step.state, receipt) for receipt in report.receipts]
    ended = {receipt.id: receipt.cost for receipt in receipts} | dict.fromkeys(report.unsent, FREE)
    costs = {id_: reserved[id_] if cost is None else cost for id_, cost in ended.items() if id_ in reserved}
    bounded = (receipt for receipt in receipts if receipt.is_estimate or receipt.cost is None)
    estimates = {receipt.response or receipt.id: costs[receipt.id] for receipt in bounded if receipt.id in costs}
    if costs:
        _charge(step, test, FrozenDict(costs), FrozenDict(estimates))
    for receipt in report.receipts:
        if receipt.is_bill:
            _charge_bill(step, step.state.case_tests.latest(test.proposal), receipt)
    return tuple(_reserve(step, step.state.case_tests.latest(test.proposal), intent) for intent in report.intents)


def _charge_bill(step: Step, test: PastCaseTest, bill: CallReceipt) -> None:
    if bill.price is not None and bill.response in test.estimates:
        difference = bill.price - test.estimates[bill.response]
        _charge(step, test, FrozenDict({bill.response: difference}), FrozenDict())


def _charge(step: Step, test: PastCaseTest, costs: FrozenDict[Fraction], estimates: FrozenDict[Fraction]) -> None:
    is_of_budget = allowance(step.state, test.proposal, test.by, test.budget) is not None
    step.emit(ev.CaseTestCharged, test=test.proposal, costs=costs, estimates=estimates, is_of_budget=is_of_budget)


def _reserve(step: Step, test: PastCaseTest, intent: CallIntent) -> CallGrant:
    """Reserves money for one model call of a test, and answers whether to send it, to wait or to give up."""
    assert test.job is not None
    if intent.id in test.job.charged:  # a late copy of its report, whose reservation nothing would release
        return CallGrant("wait")
    amount = amount_of(step.state, intent) or FREE
    if test.job.reserved.get(intent.id) == amount:
        return CallGrant("send")
    jobs = filter(None, (other.job for other in step.state.case_tests.recent))
    held = sum(money for job in jobs for id_, money in job.reserved.items() if id_ != intent.id)
    left, limit = money_left(step.state, test)
    if amount and amount > left:
        return CallGrant("refuse", why=f"no money is left: a call may cost {dollars(amount)}, which is over {limit}")
    if amount and amount + held > left:
        return CallGrant("wait")  # calls under way usually cost less than they have reserved
    step.emit(ev.CaseTestCharged, test=test.proposal, reserved=FrozenDict({intent.id: amount}))
    return CallGrant("send")
