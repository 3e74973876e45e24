"""The calls of a study's experiments. They have a limit of their own, and count in the budget of the study's run.

A study cannot see its run. So if that has a budget, a report goes there first, and comes back with what is left.
"""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from hexdag_lab.core.base.wording import counted, spell_cost
from hexdag_lab.core.machine import effects as ef
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.model_calls import grants
from hexdag_lab.core.machine.model_calls.amounts import amount_of
from hexdag_lab.core.machine.model_calls.grants import CallLimit
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.replies import reply_to_report
from hexdag_lab.core.runs.model_calls import FREE, CallGrant, CallSource, dollars
from hexdag_lab.core.studies.terms import parent_of

from .evolve_studies import study_of
from .state import MAX_RESERVED_SHARE, StudyState

MAX_UNPRICED_PASSES = 2  #: with an unknown price, an experiment may make this many times the calls of the run


def on_report(step: Step, m: ms.CallsReported) -> None:
    """Answer the report of an experiment's attempt."""
    study = study_of(step.state)
    if m.report.intents and study.terms.calls.has_budget and m.room is None:
        step.act(ef.Send(parent_of(step.state.run), ms.AskRoom(m.at, step.state.run, m)))
        return
    grants.record_ends(step, m.report)
    payer = study.payers.get(study.running.get(str(m.fence), ""))
    if payer is None:
        reply_to_report(step, m, [CallGrant("refuse", why="the experiment has ended")] * len(m.report.intents))
        return
    source = CallSource(m.node, m.fence, worker=m.worker, experiment=payer, fit=m.fit)
    if why := _too_many_unpriced(step.state, m, source):
        reply_to_report(step, m, [CallGrant("refuse", why=why)] * len(m.report.intents))
        return
    limit = _limit_of(study, m)
    granted = grants.grant_all(step, replace(m.report, routes=()), source, limit)
    grants.note_refusal(step, m, granted)
    reply_to_report(step, m, granted)


def _too_many_unpriced(state: RunState, m: ms.CallsReported, source: CallSource) -> str:
    """Why an experiment may make no more model calls of unknown price; empty if it may."""
    ledger, terms = state.ledger, study_of(state).terms
    new = [intent for intent in m.report.intents if amount_of(state, intent) is None and intent.id not in ledger.open]
    if not new or not terms.calls.run_calls:
        return ""
    under_way = sum(each.amount is None and each.source.account == source.account for each in ledger.open.values())
    most = MAX_UNPRICED_PASSES * terms.calls.run_calls
    if ledger.account(source.account).totals.unpriced + under_way + len(new) <= most:
        return ""
    return f"the price of {new[0].model} is unknown, so an experiment may make {counted(most, 'call')}, twice the run's"


def _limit_of(study: StudyState, m: ms.CallsReported) -> CallLimit:
    own = study.terms.calls.limit
    limit = CallLimit(own, f"the study's limit of {dollars(own)}")
    if m.room is not None and m.room < own:
        limit = CallLimit(m.room, "the run's budget", m.run_holds_money)
    if study.ended:
        return limit
    return limit._replace(amount=share_of_search(study, limit.amount))


def share_of_search(study: StudyState, limit: Fraction) -> Fraction:
    """Return the part of a limit that is not kept for the verdict."""
    return limit - min(_cost_of_verdict(study), limit * Fraction(MAX_RESERVED_SHARE))


def _cost_of_verdict(study: StudyState) -> Fraction:
    """The money that the search must leave for the fits of both sides, or the best experiment gets no verdict."""
    terms = study.terms
    is_faithful = study.control is not None and study.control.outcome == "faithful"
    if terms.calls.row_callers and (is_faithful or study.control is None):
        return terms.calls.one_pass_cost
    return terms.calls.verdict_cost(3 if is_faithful else 1 + 2 * terms.repeats)


def why_out_of_money(state: RunState) -> str:
    """Say that a study has to end for lack of money; empty if it does not."""
    if not state.ledger.refused:
        return ""
    cost = spell_cost(state.paid, is_estimate=state.ledger.totals.estimated > 0)
    return f"its calls have cost {cost}, and the money for its search is used up"


def charge_run(step: Step, before: RunState) -> None:
    """Tell the study's run what its calls have come to."""
    state = step.state
    has_budget = study_of(state).terms.calls.has_budget
    if state.paid != before.paid or (has_budget and state.ledger.held != before.ledger.held):
        held = state.ledger.held if has_budget else FREE
        charge = ms.ChargeStudy(step.at, state.run, state.paid, held, is_estimate=state.ledger.totals.estimated > 0)
        step.act(ef.Send(parent_of(state.run), charge))


# -- in the study's run


def tell_room(step: Step, m: ms.AskRoom) -> None:
    """Send a report back to its study, with all that the study's calls may cost."""
    state = step.state
    limit = grants.limit_of(step.state)
    assert limit is not None
    paid, held = state.ledger.studies.get(m.study, (FREE, FREE))
    held_by_others = state.ledger.held - held
    room = limit.amount - (state.paid - paid) - held_by_others
    step.act(ef.Send(m.study, replace(m.asked, room=max(FREE, room), run_holds_money=held_by_others > 0)))


def record_charge(step: Step, m: ms.ChargeStudy) -> None:
    step.emit(ev.StudyCharged, study=m.study, paid=m.paid, held=m.held, is_estimate=m.is_estimate)
