"""Asks a person before a note makes a node with `effects=True` run again."""

from __future__ import annotations

import json

from hexdag_lab.core.machine import events as ev
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.attempt_failures import skip_node
from hexdag_lab.core.machine.questions import questions
from hexdag_lab.core.machine.step import Step
from hexdag_lab.core.machine.steps.record import NoteRestarts
from hexdag_lab.core.runs.question import RUN_AGAIN, Ask, Question
from hexdag_lab.core.runs.run import NodeState

KEEP = "keep its result"
SKIP = "skip it"


def ask_before_repeats(step: Step) -> None:
    """Suspend each such node that could start, until a person has answered. Without a yes, it does not run."""
    for node, restarts in step.state.steps.note_restarts.items():
        rec = step.record(node)
        if not restarts.repeat_due or rec is None or rec.state is not NodeState.READY or rec.submitted:
            continue
        key = f"note-v{restarts.repeat_due}"
        answers = [question for question in questions.answered(step.state, node) if question.ask.key == key]
        if not answers:
            _ask(step, node, restarts, key)
        elif answers[-1].value != json.dumps(RUN_AGAIN):
            _leave_as_it_was(step, node, restarts, answers[-1])
            return ask_before_repeats(step)  # the nodes below it could start now
    return None


def _ask(step: Step, node: str, restarts: NoteRestarts, key: str) -> None:
    proposal = step.state.proposals.get(step.state.versions[restarts.repeat_due - 1].proposal or "")
    cause = "new answer" if proposal is not None and proposal.is_answer else "note"
    text = f"{node} has effects=True, and has run before the {cause} of v{restarts.repeat_due}."
    options = (RUN_AGAIN, SKIP if restarts.result is None else KEEP)
    ask = Ask(f"{text} Should it run again, and repeat its effects?", options, key=key, needs_person=True)
    question = questions.ask(step, node, f"{step.state.run}/{node}-{key}", ask)
    step.emit(ev.NodeSuspended, node=node, version=step.state.version, waits_for=question, saved=None)


def _leave_as_it_was(step: Step, node: str, restarts: NoteRestarts, answer: Question) -> None:
    if restarts.result is None:
        why = f"{answer.by} has chosen not to repeat its effects"
        skip_node(step, ms.Skipped(step.at, node, step.state.nodes[node].fence, 0.0, why))
    else:
        why = f"{answer.by} has kept its result from before the note"
        step.emit(ev.NodeReused, node=node, version=step.state.version, made=restarts.result, why=why, stale=why)
