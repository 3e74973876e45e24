"""Decides the messages about the team's rules, above all the *check* of a marked answer by its agent.

A check makes no version. The node runs again as a task, and the results below it stay. If the agent keeps the answer,
or gives none, the node gets its record back. Any other answer is proposed, and then the nodes below follow.
"""

from __future__ import annotations

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.dag.rules import with_line
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.computation import RulesFile
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.run import SETTLED, NodeState

from . import events as ev
from . import messages as ms
from .answers import fitting_answer
from .rules import rule_changes
from .state import RunState
from .step import Step


def _refusal(state: RunState, by: str) -> NotAllowed | None:
    """Models take the rules as the owner's words, and a check costs money."""
    seat = state.seats.get(by)
    if seat is not None and seat.human:
        return None
    return NotAllowed(f"{by} is no person of run {state.run}", rule="person", fix=f"ask {state.owner} to do it")


def set_rules(step: Step, message: ms.SetRulesFile) -> None:
    if (refusal := _refusal(step.state, message.by)) is not None:
        return step.reply(refusal)
    if not step.state.finished and step.state.queue is None:
        step.emit(ev.RulesFileRead, file=message.file, by=message.by)
    return step.reply(step.state.seq)


def note_written(step: Step, message: ms.NoteRuleWritten) -> None:
    if (refusal := _refusal(step.state, message.by)) is not None:
        return step.reply(refusal)
    if message.proposal in dict(step.state.rulebook.unwritten) and not step.state.finished:
        text = with_line(step.state.rulebook.text, message.line)
        step.emit(ev.RuleWritten, source=message.proposal, line=message.line, by=message.by)
        if step.state.rulebook.text != text:  # the line that it replaces has another form, or one is in a comment
            step.emit(ev.RulesFileRead, file=RulesFile(text, step.state.rulebook.path), by=message.by)
    return step.reply(step.state.seq)


def begin_checks(step: Step, message: ms.CheckAnswers) -> None:
    if (refusal := _refusal(step.state, message.by)) is not None:
        return step.reply(refusal)
    for name in message.nodes:
        if needs_check(step.state, name):
            _take_back(step, name, f"{name} is checked against the rules")
            step.emit(ev.AnswerCheckBegan, node=name, version=step.state.version, by=message.by)
    return step.reply(step.state.seq)


def _take_back(step: Step, name: str, why: str) -> None:
    submitted = [name] if step.state.nodes[name].submitted else []
    step.take_back([*submitted, *step.submitted_below([name])], why)


def needs_check(state: RunState, name: str) -> bool:
    """Whether a node's answer is marked, and can go to its agent now."""
    if name not in state.dag or name in state.rulebook.checks or state.finished or state.ending:
        return False
    answer, record = fitting_answer(state, name), state.nodes[name]
    seat = state.seats.get(state.dag.nodes[name].agent or "")
    if answer is None or seat is None or not seat.computes or not rule_changes(state, name):
        return False
    # To take such a node back would repeat its effects.
    if any(state.nodes[below].submitted and state.dag.nodes[below].effects for below in state.dag.below(name)):
        return False
    if record.state is NodeState.SUCCEEDED:
        return not record.set_by and bool(answer.source or not record.why_stale)
    # Words without code would have no value to stay with. Their agent is being asked anyway.
    return bool(answer.source) and record.state not in SETTLED and record.state is not NodeState.SUSPENDED


def as_check(state: RunState, task: Task) -> Task:
    """Return the task that asks a node's agent, in place of the one that would run the answer's code."""
    seat = state.seats.get(state.dag.nodes[task.node].agent or "")
    changes = rule_changes(state, task.node, task.rules)
    if task.computation is None or seat is None or not seat.computes or not changes:
        return task
    computation = task.computation._replace(is_answered=False, tries_copy=False, sandbox=seat.sandbox)
    return task._replace(runs=seat.runs, computation=computation, rules=task.rules._replace(changes=changes))


def keep_answer(step: Step, message: ms.Suspended) -> None:
    if step.current(message) is not None:
        step.emit(ev.AnswerCheckEnded, node=message.node, version=step.state.version)


def abandon_checks(step: Step, failure: Failure) -> None:
    """End the checks that no model will answer. Their answers keep their values and their marks."""
    for name in step.state.rulebook.checks:
        _take_back(step, name, failure.message)
        step.emit(ev.AnswerCheckEnded, node=name, version=step.state.version, failure=failure)
