"""A class for each kind of proposal: how it is checked, what policies learn of it, and how it is applied."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass, replace
from fractions import Fraction

from hexdag_lab.core.dag.conflict import Conflict
from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine.execution.run_control import steer, steer_checks
from hexdag_lab.core.machine.questions.questions import resume
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.studies.opening import (
    extend_study,
    extension_checks,
    open_study,
    opening_checks,
    study_terms_in,
)
from hexdag_lab.core.proposals.proposal import Check, Proposal, ProposalState
from hexdag_lab.core.proposals.rules import NewRules
from hexdag_lab.core.proposals.steer import End, Move
from hexdag_lab.core.proposals.tool_call import ProposedCall
from hexdag_lab.core.proposals.tool_changes import tool_changes
from hexdag_lab.core.runs.budget import Budget
from hexdag_lab.core.studies.terms import StudyExtension, StudyTerms
from hexdag_lab.core.votes.agent import Seat
from hexdag_lab.core.votes.policy import Electorate

from . import answers, run_options
from .apply_proposal import apply_change, checks_that_bind, reject_since_vote, relieve, still_awaited_nodes, voters
from .checks import cap_checks, examine
from .deciders import rule_checks, say_changes, who_loses_a_say
from .electorate import electorate_of_change, electorate_of_increase, electorate_of_rules, plain_electorate
from .new_code import rebased_with_code
from .precedence import winner
from .tool_voters import electorate_of_call


@dataclass(frozen=True)
class ProposalKind(ABC):
    """The rules for one proposal."""

    proposal: Proposal

    @abstractmethod
    def check(self, state: RunState) -> Proposal | Conflict | None:
        """Return the proposal with the facts that no vote can overrule; None if the run has it already."""

    def check_caps(self, state: RunState, proposer: Seat) -> list[Check]:
        """Return what the limits of its proposer say."""
        return cap_checks(state, proposer, self.proposal)

    @abstractmethod
    def electorate(self, state: RunState) -> Electorate:
        """Return its voters, with the facts that policies use."""

    @abstractmethod
    def apply(self, step: Step, by: str) -> None:
        """Carry it out after its approval, if that still covers it."""


class _GraphChange(ProposalKind):
    def check(self, state: RunState) -> Proposal | Conflict | None:
        """Return the proposal rebased on the current graph, with its effect and its checks.

        Returns a `Conflict` if the change no longer fits, and None if the graph already has all of the change.
        """
        rebased = rebased_with_code(state, self.proposal)
        if isinstance(rebased, Conflict):
            return rebased
        if rebased.empty:
            return None
        effect, checks = examine(state, rebased, self.proposal.id, self.proposal.at)
        # The voters are shown which tools get another `approve=` rule, and which tools with side effects get new code.
        tools = tool_changes(state.dag, state.inputs, rebased)
        proposal = replace(self.proposal, approval_changes=tools.approvals, edited_actions=tools.edited_actions)
        return replace(proposal, changeset=rebased, effect=effect, checks=checks)

    def check_caps(self, state: RunState, proposer: Seat) -> list[Check]:
        checks = super().check_caps(state, proposer)
        if proposer.human or all(spec.answer is None for spec in self.proposal.changeset.new_specs.values()):
            return checks
        return [*answers.foreign_answer_checks(state, self.proposal), *checks]

    def electorate(self, state: RunState) -> Electorate:
        return electorate_of_change(state, self.proposal)

    def apply(self, step: Step, by: str) -> None:
        apply_change(step, self.proposal.id, by)


class _AnswerWithCode(_GraphChange):
    def check(self, state: RunState) -> Proposal | Conflict | None:
        proposal = super().check(state)
        if not isinstance(proposal, Proposal):
            return proposal
        return replace(proposal, checks=checks_that_bind(proposal, proposal.checks))

    def check_caps(self, state: RunState, proposer: Seat) -> list[Check]:
        """Caps limit what an agent starts by itself. It was asked for its answer, and `MAX_ANSWERS` limits those."""
        return []

    def electorate(self, state: RunState) -> Electorate:
        return answers.electorate_of_answer(state, self.proposal)


class _GoalNote(_GraphChange):
    def electorate(self, state: RunState) -> Electorate:
        return replace(plain_electorate(state, self.proposal), seats=())


class _WithoutVersion(ProposalKind):
    """Base of the kinds that leave the graph as it is."""

    def facts(self, state: RunState) -> tuple[Check, ...]:
        return ()

    @abstractmethod
    def carry_out(self, step: Step, by: str) -> None: ...

    def check(self, state: RunState) -> Proposal | None:
        return replace(self.proposal, checks=self.facts(state))

    def apply(self, step: Step, by: str) -> None:
        id_ = self.proposal.id
        if broken := [check for check in self.facts(step.state) if not check.ok]:
            reject_since_vote(step, id_, broken[0])
            return
        step.emit(ev.ProposalApplied, proposal=id_, why=self.proposal.why, by=by)
        self.carry_out(step, by)
        if not step.state.resting:
            resume(step, id_, ProposalState.APPLIED)


@dataclass(frozen=True)
class _BudgetIncrease(_WithoutVersion):
    increase: Budget

    def check_caps(self, state: RunState, proposer: Seat) -> list[Check]:
        return []

    def electorate(self, state: RunState) -> Electorate:
        return electorate_of_increase(state, self.proposal, self.increase.cost or Fraction(0))

    def carry_out(self, step: Step, by: str) -> None:
        assert step.state.budget is not None
        id_ = self.proposal.id
        step.emit(ev.BudgetRaised, budget=step.state.budget.plus(self.increase), proposal=id_, by=by)
        relieve(step, by, f"{id_} raised the budget")


@dataclass(frozen=True)
class _Steering(_WithoutVersion):
    order: Move | End

    def facts(self, state: RunState) -> tuple[Check, ...]:
        return steer_checks(state, self.order)

    def electorate(self, state: RunState) -> Electorate:
        touches = (self.order.node,) if isinstance(self.order, Move) else ()
        return replace(plain_electorate(state, self.proposal), touches=touches)

    def carry_out(self, step: Step, by: str) -> None:
        steer(step, self.proposal, self.order)


class _OfStudy(_WithoutVersion):
    def electorate(self, state: RunState) -> Electorate:
        terms = study_terms_in(state, self.proposal)
        touches = () if terms is None else tuple(sorted(terms.may_change))
        return replace(plain_electorate(state, self.proposal), touches=touches)


@dataclass(frozen=True)
class _StudyOpening(_OfStudy):
    terms: StudyTerms

    def facts(self, state: RunState) -> tuple[Check, ...]:
        return opening_checks(state, self.terms)

    def carry_out(self, step: Step, by: str) -> None:
        open_study(step, self.proposal, self.terms)


@dataclass(frozen=True)
class _StudyExtension(_OfStudy):
    extension: StudyExtension

    def facts(self, state: RunState) -> tuple[Check, ...]:
        return extension_checks(state, self.extension)

    def carry_out(self, step: Step, by: str) -> None:
        extend_study(step, self.proposal)


@dataclass(frozen=True)
class _RuleChange(_WithoutVersion):
    new: NewRules

    def facts(self, state: RunState) -> tuple[Check, ...]:
        # Like `lab.start`, `lab.live` takes a policy whose voters have yet to join.
        return () if state.queue is None else rule_checks(state, self.new)

    def check(self, state: RunState) -> Proposal | None:
        has_them = state.rules.after(self.new) == state.rules and not self.new.has_run_options
        return None if has_them else super().check(state)

    def electorate(self, state: RunState) -> Electorate:
        if state.queue is not None:
            return electorate_of_rules(state, self.proposal)
        cost = run_options.added_money(state, self.new)
        electorate = plain_electorate(state, self.proposal)
        return replace(electorate, touches=tuple(sorted(state.dag.nodes)), cost=cost, raises_cost=cost > 0)

    def carry_out(self, step: Step, by: str) -> None:
        state = step.state
        losers = who_loses_a_say(say_changes(state, state.rules, state.rules.after(self.new)))
        people = tuple(name for name in losers if name in state.seats and state.seats[name].human)
        step.emit(ev.RulesChanged, proposal=self.proposal.id, lost_say=people)
        if self.new.budget is not None:  # if it is still too small, the run pauses and asks again
            relieve(step, by, f"{self.proposal.id} has set another budget")


@dataclass(frozen=True)
class _ToolUse(_WithoutVersion):
    call: ProposedCall

    def electorate(self, state: RunState) -> Electorate:
        return electorate_of_call(state, self.proposal, self.call)

    def carry_out(self, step: Step, by: str) -> None:
        """Does nothing: the step that waits for the vote reads it, and its worker makes the call."""


def rules_for(proposal: Proposal) -> ProposalKind:
    """Return the object that checks and applies this kind of proposal. The field that is set tells the kind."""
    match proposal:
        case Proposal(call=ProposedCall() as call):
            return _ToolUse(proposal, call)
        case Proposal(raises=Budget() as increase):
            return _BudgetIncrease(proposal, increase)
        case Proposal(steers=Move() | End() as order):
            return _Steering(proposal, order)
        case Proposal(steers=StudyTerms() as terms):
            return _StudyOpening(proposal, terms)
        case Proposal(steers=StudyExtension() as extension):
            return _StudyExtension(proposal, extension)
        case Proposal(steers=NewRules() as new):
            return _RuleChange(proposal, new)
        case Proposal(is_answer=True):
            return _AnswerWithCode(proposal)
        case Proposal(is_goal_note=True):
            return _GoalNote(proposal)
    return _GraphChange(proposal)


def with_checks(state: RunState, proposal: Proposal, proposer: Seat | None) -> Proposal | Conflict | None:
    """Return a new proposal with all its checks; None if the run has it already."""
    found = rules_for(proposal).check(state)
    if not isinstance(found, Proposal) or proposer is None:
        return found
    return replace(found, checks=(*found.checks, *rules_for(found).check_caps(state, proposer)))


def land(step: Step) -> None:
    """Apply all approved proposals that need not wait any longer, in the order of their approvals."""
    while step.state.approved:  # applying one proposal may end or free others, so look again each time
        approved_proposals = [step.state.proposals[id_] for id_ in step.state.approved]
        ready = [proposal for proposal in approved_proposals if not still_awaited_nodes(step.state, proposal)]
        if not ready:
            return
        first = winner(step.state, min(ready, key=lambda proposal: proposal.approved), ready)
        rules_for(first).apply(step, voters(first))
