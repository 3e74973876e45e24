"""Reads what the job of a test needs of its cases. A worker unpickles these values, so they must be signed."""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.base.errors import HexdagError, StoreUnavailable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine.case_tests.jobs import proposed_state
from hexdag_lab.core.machine.case_tests.playback import UNREADABLE
from hexdag_lab.core.machine.case_tests.state import PastCase
from hexdag_lab.core.machine.queues.archive import WholeCase
from hexdag_lab.core.machine.queues.table import queue_of
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.tool_changes import tool_changes
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.inputs import differing
from hexdag_lab.runtime.artifacts.pins import blobs_of, codes_of
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.publish.past_cases import whole_case
from hexdag_lab.worker.queues.dry_case import CaseRecording
from hexdag_lab.worker.queues.finished import tools_in


def with_recordings(task: Task, state: RunState, shipping: Shipping) -> Task:
    """Return a test's task with the recorded steps of its past cases, from which the worker replays them.

    It reads the archive, so call it off the controller's loop. A case that cannot be read is marked as missing."""
    test = state.case_tests.with_job(task.fence)
    if test is None or test.job is None:  # it has ended in the step that submitted it
        return task
    tested_state = proposed_state(state, test) if task.proposed_in else state
    recordings = []
    for key in test.job.keys:
        try:
            recordings.append(_recording_of(state, test.cases[key], (tested_state or state).dag, shipping))
        except (HexdagError, OSError) as error:
            recordings.append(CaseRecording.missing(key, f"{UNREADABLE}: {error}"))
    return task._replace(recordings=tuple(recordings))


def _recording_of(state: RunState, case: PastCase, dag: Dag, shipping: Shipping) -> CaseRecording:
    """Collects what a worker needs to rerun a past case in a test: its steps, questions, rating and test functions."""
    queue = queue_of(state)
    past = whole_case(state, case.key, shipping.read)
    _check_values(past, shipping)
    questions = filter(None, (state.questions.get(step.request) for step in past.steps))
    tests = (column.test for column in queue.tests)
    return CaseRecording(
        past,
        FrozenDict({question.id: question for question in questions}),
        case.parting,
        finds_parting=not (case.proposed or case.current),
        tools=tools_in(codes_of(blobs_of(state.versions[past.row.version - 1].dag), shipping.code)),
        rating=queue.ratings.get(case.key),
        tests=tuple((test.name, shipping.key.code_digest(test.code), shipping.code(test.code)) for test in tests),
        declared=FrozenDict({name: spec.cost for name, spec in dag.nodes.items()}),
        max_price=None if state.budget is None else state.budget.item,
        has_same_rules=_has_same_rules(state, past.row.version),
    )


def _has_same_rules(state: RunState, version: int) -> bool:
    """Whether no `approve=` has changed since a version."""
    then = state.versions[version - 1]
    change = replace(Changeset.between(then.dag, state.dag), inputs=differing(then.inputs, state.inputs))
    return not tool_changes(then.dag, then.inputs, change).approvals


def _check_values(case: WholeCase, shipping: Shipping) -> None:
    values = [case.row.value, *(result.value for result in case.row.results.values())]
    values += [step.outcome.value for step in case.steps if step.outcome is not None]
    for kept in filter(None, values):
        shipping.key.check_value(kept, f"a value of case {case.row.key!r}")
        if not shipping.renew(kept):
            raise StoreUnavailable(f"the store lacks the blob {kept.sha256[:12]}")
