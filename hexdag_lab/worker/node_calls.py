"""Connects an attempt's steps to its lab. A *step* is a call of a model or a tool, or a question, inside a node.

The lab grants each step and records its result. A *slot* is one of a worker's places for running attempts.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from hashlib import sha256
from itertools import count

from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.machine.messages import CallsReported, Closing
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.model_calls import CallReport, CallSettings, Grants, explain_uncounted
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.recorder import recording
from hexdag_lab.pickling.generators import set_aside_states

from .context import AttemptSuspended, CodeBlob, Note, SendMessage
from .process.jobs import follow_jobs
from .process.slots import SlotClaim
from .reporter.attempt_calls import AttemptCalls, LabLink
from .services import WorkerServices
from .steps.graph_interrupts import watch_interrupts
from .steps.own_timeouts import outlasting_timeouts
from .steps.scope import AttemptSteps, StepScope
from .steps.waiting import wait_in_place


class _Link:
    def __init__(self, task: Task, send: SendMessage, services: WorkerServices) -> None:
        self._task, self._send, self._world = task, send, services
        self._numbers = count()

    def report(self, report: CallReport) -> Grants | None:
        """Sends a report to the lab and waits for its answer; None if there is none."""
        if self._world.actions is None:
            return self._ask(report, is_leaving=False)
        return self._world.actions.report(self._task.id, report, partial(self._ask, report))

    def _ask(self, report: CallReport, is_leaving: bool) -> Grants | None:
        task = self._task
        closing: Closing = "stop" if is_leaving else ""
        answers = self._world.answers
        number = next(self._numbers)
        fit = "" if task.confined is None else task.confined.fit
        assert answers is not None

        def message() -> CallsReported:
            worker = self._world.worker
            return CallsReported(time.time(), task.node, task.fence, number, report, worker, fit, closing=closing)

        # The first report must not overtake the attempt's start, nor a wait what the attempt has printed before it.
        ask_directly = self._world.ask_directly if number and not report.steps.is_idle else None
        if ask_directly is not None and (reply := ask_directly(task.run, message())) is not None:
            return reply
        grants = answers.ask(task.id, number, lambda: self._send(message()), Grants)
        return grants if isinstance(grants, Grants) else None

    def store(self, data: bytes) -> ValueRef:
        if self._world.keep is not None:
            return ValueRef("json", len(data), self._world.keep(data), where="blob")
        blob = CodeBlob(sha256(data).hexdigest(), data)  # the lab stores it before it reads the next report
        self._send(blob)
        return ValueRef("json", len(data), blob.sha256, where="blob")

    def fetch(self, batch: ValueRef) -> bytes:
        return self._world.fetch(batch.sha256)

    def complain(self, text: str) -> None:
        self._send(Note(time.time(), self._task.node, self._task.fence, text, attempt=self._task.attempt))

    def show(self, call: str, text: str) -> None:
        task = self._task
        if task.confined is None:
            self._send(Note(time.time(), task.node, task.fence, safe(text), attempt=task.attempt, call=call))

    def warn_of_uncounted(self, endpoint: str) -> None:
        self._send(RunNotice(f"uncounted {endpoint}", safe(explain_uncounted(endpoint))))


def calls_of(task: Task, send: SendMessage, services: WorkerServices, *, is_private: bool = False) -> AttemptCalls:
    """Return the object that records an attempt's calls of models, linked to the lab that grants each call.

    `is_private` is for a node with `preview=False`, whose calls must not be shown either.
    """
    link = _Link(task, send, services)
    functions = LabLink(
        link.report,
        link.store,
        link.fetch,
        link.complain,
        link.show,
        link.warn_of_uncounted,
        wait_in_place,
    )
    settings = task.calls or CallSettings()
    calls = AttemptCalls(
        settings,
        services.wrap_link(functions),
        is_private=is_private,
        # The lab notes each route (address and model) that a node calls, and later lets a study's experiments call only
        # those. A trial of a proposal must not add to that list, because nobody has approved its code yet.
        notes_routes=task.kind.is_real,
        may_wait=task.is_in_run,  # only a run may wait for more budget; a trial or a study waits for nobody
    )
    # If the budget runs out, an attempt is normally suspended, and starts again later. That could repeat a side effect,
    # so a node with `effects=True` waits on its worker instead.
    calls.may_have_acted = task.effects
    return calls


def _lend_slot_while_idle(attempt: AttemptSteps, calls: AttemptCalls, slot_claim: SlotClaim) -> None:
    """Install a callback that lends the attempt's slot to others while it is idle, that is, while all its steps wait.

    If the node seeds the global random generators, their states are saved meanwhile, because the others may draw.
    """
    generator_restores: list[Callable[[], object]] = []

    def on_idle(is_idle: bool) -> None:
        if slot_claim.slots is None or slot_claim.is_freed:  # it has no slot to lend
            return
        if is_idle:
            # Async attempts share their slot anyway, and their common event loop saves the states for them.
            if not slot_claim.may_share and slot_claim.habits().seeds:
                generator_restores.extend(set_aside_states())
            slot_claim.slots.note_idle(slot_claim, attempt)
        else:
            slot_claim.slots.note_busy(slot_claim)
            while generator_restores:
                restore = generator_restores.pop()
                restore()

    # Lending the slot does not free a counted capability, such as one of two GPUs. So if the attempt holds one, this
    # flag makes a question in the node's own code suspend the attempt, instead of waiting in place for the answer.
    attempt.holds_scarce |= bool(slot_claim.scarce)
    calls.waits.on_idle = on_idle


@contextmanager
def recording_loading(calls: AttemptCalls | None, services: WorkerServices) -> Iterator[None]:
    """Record the model calls that are made while code is loaded, as by a module that builds an index.

    These calls are not steps of the node, because a worker that already has the code does not repeat them. If the
    budget refuses one, the attempt is suspended.
    """
    if calls is None:  # in a sandbox, the broker takes the calls
        with recording(services.broker):
            yield
        return
    tap.install()  # hooks the HTTP libraries, through which the calls are seen
    scope = calls.scope_of(None, "loading", 0)
    may_wait = calls.may_wait
    calls.may_wait = False  # to wait for more budget here would keep all other attempts from loading their code
    try:
        with recording(scope):
            yield
    finally:
        calls.flush()
        calls.may_wait = may_wait
        if scope.refusal:
            raise AttemptSuspended("", lacks_money=scope.refusal)


@contextmanager
def recording_steps(scope: StepScope, services: WorkerServices) -> Iterator[None]:
    """Record the steps of a node, such as its calls of models and tools, while the block runs.

    A step may end the attempt, for example to wait for an approval. The block then raises at its end, even if the
    node's code has caught that step's exception.
    """
    attempt, calls = scope.attempt, scope.attempt.calls
    if calls is not None and services.answers is not None:  # the attempt can reach its lab, unlike one in a sandbox
        # Hook the HTTP libraries, the thread pools and LangGraph's interrupts, to see steps wherever they are taken.
        tap.install()
        follow_jobs()
        watch_interrupts()
        if services.seat is not None:
            _lend_slot_while_idle(attempt, calls, services.seat)
        services.answers.listeners[attempt.task.id] = calls.put  # passes the lab's answers on to the waiting steps
    if services.withdrawal is not None:  # if the lab withdraws the attempt, its waiting steps have to end too
        services.withdrawal.on_request = attempt.note_withdrawn
    try:
        # If a timeout in the node's own code runs out during a question, wait for the answer, and start the node again.
        with scope.entered(), outlasting_timeouts(scope):
            yield
    finally:
        # Drop the two callbacks that would keep the node's inputs in memory.
        attempt.read_input_ids = None
        attempt.is_own_code = lambda: False
        if calls is not None and services.answers is not None:  # disconnect from the lab, and report the last calls
            services.answers.listeners.pop(attempt.task.id, None)
            calls.may_wait = False
            calls.waits.on_idle = lambda is_idle: None
            calls.flush()
        attempt.join_waiting_threads()  # if a step has ended the attempt, lets its threads run their `finally` blocks
        scope.raise_if_ended()
