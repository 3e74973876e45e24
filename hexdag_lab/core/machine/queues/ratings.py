"""Decides a queue's ratings, its test functions, and their results on real cases."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import NotAllowed, Refused
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls import grants
from hexdag_lab.core.machine.proposals import signatures
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.runs.model_calls import CallSource, Grants
from hexdag_lab.core.votes.agent import Role, how_to_join

from .commands import refusal_for, why_unreachable
from .table import queue_of

MAX_RATING = 10_000  #: characters of a note and its `expect`


def may_rate(state: RunState, name: str) -> bool:
    """Whether `name` may rate cases. Only people may, or an agent could set the bar for its own proposals."""
    seat = state.seats.get(name)
    return seat is not None and seat.human and seat.role is not Role.OBSERVER


def rate(step: Step, m: ms.RateCase) -> None:
    state = step.state
    refused = why_unreachable(state, [m.key]) or _why_not_rated(state, m) or signatures.why_invalid(state, m, step.at)
    if refused is not None:
        return step.reply(refused)
    old = queue_of(state).ratings.get(m.key)
    new = m.rating and replace(m.rating, by=m.by, at=step.at)
    if new != (old and replace(old, at=step.at)):  # a cell that runs again changes nothing
        step.emit(ev.CaseRated, key=m.key, by=m.by, rating=new, via=m.via, proof=m.proof)
    return step.reply([m.key])


def _why_not_rated(state: RunState, m: ms.RateCase) -> Refused | None:
    if m.by not in state.seats:
        text = f"{m.by} is not a member of queue {state.run} yet, so may not rate its cases"
        return NotAllowed(text, rule="person", fix=how_to_join(state.owner, m.by))
    if not may_rate(state, m.by):
        text = f"only a person who is no observer can rate a case, not {m.by}"
        return NotAllowed(text, rule="person", fix=f"ask {state.owner} to do it")
    case = queue_of(state).case(m.key)
    rating = m.rating
    if case is None or rating is None:
        return None
    if case.received_by:
        text = f"case {m.key!r} is a message, which {case.received_by!r} has received"
        return Refused(text, rule="case-state", fix="rate that case")
    if not case.leases:
        return Refused(f"case {m.key!r} has not run in this queue", rule="case-state", fix="rate one that has")
    if rating.value == "good" and case.state != "done":
        text = f"case {m.key!r} is {case.state}, and only a done case can be good"
        return Refused(text, rule="case-state", fix="rate it when it is done")
    if (size := len(rating.note) + len(rating.expect_json)) > MAX_RATING:
        text = f"the note and expect have {size:,} characters; the limit is {MAX_RATING:,}"
        return Refused(text, rule="too-long", fix="shorten them")
    try:
        expect = rating.expect
    except ValueError, TypeError, RecursionError:
        return Refused("expect is no JSON object", rule="expect", fix="use Queue.rate")
    if expect and rating.value == "good":
        return Refused("a good case expects what it has done", rule="expect", fix='leave out expect, or rate it "bad"')
    return None


def set_checks(step: Step, m: ms.SetChecks) -> None:
    if (refused := refusal_for(step.state, m.by)) is not None:
        return step.reply(refused)
    if not may_rate(step.state, m.by):
        text = f"only a person can change the tests of a queue, not {m.by}"
        return step.reply(NotAllowed(text, rule="person", fix=f"ask {step.state.owner} to do it"))
    step.emit(ev.ChecksSet, tests=m.tests, by=m.by)
    return step.reply(True)


def record_checks(step: Step, m: ms.RecordChecks) -> None:
    """Stores a test function's results on real cases, unless the test was edited while it ran."""
    state = step.state
    is_current = not why_unreachable(state) and any(column.test == m.test for column in queue_of(state).tests)
    is_taken = is_current and bool(m.checks) and all(0 <= number < queue_of(state).total for number, _ in m.checks)
    if is_taken:
        step.emit(ev.CasesChecked, test=m.test.name, checks=m.checks)
    step.reply(is_taken)


def decide_judge_calls(step: Step, m: ms.ReportJudgeCalls) -> None:
    """Answers the model calls of judges. A queue's may use half the budget: a new one reads all past cases."""
    grants.record_ends(step, m.report)
    is_goal_check = step.state.discussion.done_when is not None and not step.state.resting
    if not is_goal_check and (refused := why_unreachable(step.state)) is not None:
        return step.reply(refused)
    limit = grants.limit_of(step.state)
    budget = step.state.budget
    if not is_goal_check and limit is not None and budget is not None and budget.cost is not None:
        limit = grants.CallLimit(limit.amount - budget.cost / 2, f"the half of {limit.name} that judges may use")
    return step.reply(Grants(tuple(grants.grant_all(step, m.report, CallSource(), limit))))
