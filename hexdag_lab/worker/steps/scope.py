"""`StepScope`: one pass of a node, of an item or of the inside of a tool. Threads and tasks find it as their scope."""

from __future__ import annotations

import os
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, NamedTuple, NoReturn
from weakref import WeakKeyDictionary

from hexdag_lab.core.base.errors import NoRetry, NotAllowed
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.question import Ask, Question
from hexdag_lab.core.runs.steps import CallReadiness, EarlierSteps, StepGrant, StepIntent, StepOutcome
from hexdag_lab.core.runs.surroundings import RunNotice
from hexdag_lab.model_calls.exchange import wait
from hexdag_lab.model_calls.receipts import speaker_for_journal
from hexdag_lab.model_calls.recorder import Recorder, current_speaker, current_steps, in_scope
from hexdag_lab.pickling.generators import ScopeDraws, Seeds, draws_finders
from hexdag_lab.pickling.pickler import Classes
from hexdag_lab.support.environment_secrets import environment_secrets
from hexdag_lab.support.step_handles import Decision, StepHandle, new_id
from hexdag_lab.worker.process.jobs import PoolJob
from hexdag_lab.worker.process.withdrawal import Withdrawal
from hexdag_lab.worker.reporter.attempt_calls import ABANDONED, AttemptCalls, CallScope
from hexdag_lab.worker.reporter.waits import Abandoned
from hexdag_lab.worker.safepoint import AttemptMoved

from . import sent_requests, tool_code
from . import stand_ins as stand_in_values
from .fresh_values import FreshValues

NO_MESSAGE = "it would listen for a message; receive(dry_run=…) gives it one"
MAX_UNWINDING = 10.0  #: seconds that the end of a stopped attempt waits for its threads


class AttemptSuspended(BaseException):
    """Ends an attempt that waits for a proposal, for an answer to what it `asks`, for money or for a login, or that
    `gave_up` its wait in place. A BaseException, so that `except Exception` does not catch it."""

    def __init__(
        self,
        proposal: str,
        asks: Ask | None = None,
        *,
        lacks_money: str = "",
        lacks_login: str = "",
        step: StepIntent | None = None,
        gave_up: str = "",
        keeps_answer: bool = False,
    ) -> None:
        self.lacks_login, self.keeps_answer = lacks_login, keeps_answer
        self.proposal, self.asks, self.lacks_money, self.step, self.gave_up = proposal, asks, lacks_money, step, gave_up
        super().__init__(proposal)


class WouldListen(BaseException):
    """Ends a node or an item that would wait for a message, where none can come. Frameworks catch no BaseException."""


class InputIds(NamedTuple):
    """Identifies what a scope was given: the `values` of its inputs, and its `params`."""

    values: str
    params: str


@dataclass(eq=False)
class AttemptSteps:
    """What the scopes of one attempt share.

    Attributes:
        calls: Its reporter; None in a sandbox.
        classes: Those of the node's code, which recorded results are made of.
        read_input_ids: Reads the inputs again, which only a tool needs; None once the attempt has ended.
        holds_scarce: Whether it holds a lease or a counted capability, for which others may wait.
        is_own_code: Tells whether an exception from here would reach the node's function.
        gone_items: As in `StepIntent`.
        has_earlier_cases: In a queue, whether its case is not the first of its group.
        callers: In a queue, the `StepIntent.caller` of each call of `receive` that its stage has made, by number.
        seeds: Those of the node's code.
        case_retries: In a queue, how often its case was retried.
        signal: What the attempt ends with, whatever its code makes of it.
        waiting_threads: Those that wait in place, or did when the signal came; none of a pool, which never end.
    """

    task: Task
    calls: AttemptCalls | None
    withdrawal: Withdrawal | None
    classes: Classes
    read_input_ids: Callable[[], InputIds] | None
    log: Callable[[str], None]
    is_private: bool
    holds_scarce: bool = False
    is_own_code: Callable[[], bool] = bool
    gone_items: tuple[str, ...] = ()
    has_earlier_cases: bool = False
    callers: dict[int, str] = field(default_factory=dict)
    has_used_dry_run: bool = False
    signal: AttemptSuspended | AttemptMoved | None = None
    tool_codes: dict[tuple[str, object], tool_code.ToolCode] = field(default_factory=dict)
    waiting_threads: set[threading.Thread] = field(default_factory=set)
    pid: int = field(default_factory=os.getpid)
    notify: Callable[[RunNotice], None] = lambda notice: None
    seeds: Seeds = field(default_factory=dict)
    case_retries: int = 0
    _warned: set[str] = field(default_factory=set)

    def warn_once(self, text: str) -> None:
        """Warn in the node's log and in the user's process, although it may hold for each item of a map."""
        if text not in self._warned:
            self._warned.add(text)
            self.log(text)
            self.notify(RunNotice(text, safe(text)))

    @property
    def earlier(self) -> EarlierSteps:
        return self.task.steps or EarlierSteps()

    @cached_property
    def recorded(self) -> dict[tuple[str, str], tuple[StepIntent, StepOutcome]]:
        """In a sandbox, the actions of the run by their scopes and keys."""
        return {(intent.place.scope, intent.key): (intent, outcome) for intent, outcome in self.earlier.recorded}

    @cached_property
    def input_ids(self) -> InputIds:
        return InputIds("", "") if self.read_input_ids is None else self.read_input_ids()

    @cached_property
    def stand_in_digests(self) -> WeakKeyDictionary[Callable[..., Any], str]:
        """Each is taken at the first call, before the stand-in has changed its globals."""
        return WeakKeyDictionary()

    @cached_property
    def secrets(self) -> list[str]:
        """Those of the environment, which no record of a call may show."""
        return environment_secrets()

    def why_keeps_slot(self) -> str:
        """To give up a wait inside an action would leave that half done."""
        parked = [] if self.calls is None else list(self.calls.waits.parked.values())
        if any(handle.tracker.is_in_action for handle in parked):
            return f"{self.task.node} of run {self.task.run} waits inside an action, and keeps its slot"
        return ""

    def give_up(self, why: str) -> bool:
        """End the attempt if all its work waits, and none of it inside an action. Return whether it ends."""
        if self.calls is None or not self.calls.waits.is_idle or self.why_keeps_slot():
            return False
        self.end_with(AttemptSuspended("", gave_up=why), why)
        return True

    def note_withdrawn(self) -> None:
        """Ends a withdrawn attempt that waits or may have acted. One with `effects=` may finish, unless it waits."""
        if self.calls is None:
            return
        self.calls.may_wait = False
        if self.calls.waits.parked or (self.calls.may_have_acted and not self.task.effects):
            self.end_with(AttemptMoved(), "its attempt was withdrawn")

    def end_with(self, signal: AttemptSuspended | AttemptMoved, why: str) -> None:
        """Let no further step start. Running actions finish."""
        assert self.calls is not None
        self.signal = self.signal or signal
        is_idle = self.calls.waits.is_idle
        self.calls.stop(why)
        if self.withdrawal is not None and (is_idle or not self.task.effects):
            self.withdrawal.interrupt()  # a background task would swallow the signal, and the node would hang

    def join_waiting_threads(self) -> None:
        """After a signal, lets waiting threads run their `finally` blocks before another run has the folder."""
        if self.signal is None:
            return
        end = time.monotonic() + MAX_UNWINDING
        for thread in self.waiting_threads.copy() - {threading.current_thread()}:
            thread.join(max(0.0, end - time.monotonic()))

    def uninterrupted(self) -> AbstractContextManager[None]:
        return nullcontext() if self.withdrawal is None else self.withdrawal.postponed()


@dataclass(eq=False)
class StepScope:
    """One pass.

    Attributes:
        context: What `hx.context()` returns in it.
        item_content: Identifies the value of its item; None if nothing can.
        outer: The pass that has called its tool. `tool` is the name of that, and `call` its idempotency key.
        error: What its node or item ends with, whatever the code makes of it.
        rejections: How often each call was rejected.
        tools: The function behind each call, which tells two tools of one name apart.
        name: In a sandbox, that of its scope in the run. `counts` numbers its equal actions there.
        is_keyed: Whether its item is named by the key of a dict.
        requests: Inside an action, those that it has sent.
        action_errors: What the actions that it has called have raised. Each has its own record.
        tries: By idempotency key, how often it has run an action.
        child_file: In a dry run, where its child processes list their calls.
        silences: In a dry run, how many it has got. `has_dry_message` is whether it has got its `dry_run=`.
        filter_errors: The types of what a `where=` has raised. Each gets one line in the log.
        would_listen: Whether it ends there, whatever the code makes of it.
        receivers: For each call of `receive` under way, what is set at its end, and the jobs in which it runs.
        interrupted_threads: The ids of the LangGraph threads that have stopped at an `interrupt`.
        at_end: What is called when its code has ended, while it can still take steps.
        flagged_calls: The digests of its actions that have ended with MCP's `isError`, also inside its tools.
        has_idempotent_hint: Inside a tool of an MCP server, whether that server calls a repeat harmless.
        path: Tells it from the other passes of its attempt, and is the same in a second run.
    """

    attempt: AttemptSteps
    recorder: Recorder | None
    context: Any = None
    item_content: str | None = ""
    outer: StepScope | None = None
    tool: str = ""
    call: str = ""
    error: Exception | None = None
    is_over: bool = False
    rejections: Counter[str] = field(default_factory=Counter)
    tools: dict[str, Callable[..., Any]] = field(default_factory=dict)
    name: str = ""
    counts: dict[str, Iterator[int]] = field(default_factory=dict)
    is_keyed: bool = False
    requests: sent_requests.SentRequests | None = None
    action_errors: list[BaseException] = field(default_factory=list)
    tries: Counter[str] = field(default_factory=Counter)
    child_file: str = ""
    silences: int = 0
    receivers: dict[threading.Event, list[PoolJob]] = field(default_factory=dict)
    has_dry_message: bool = False
    would_listen: bool = False
    interrupted_threads: set[str] = field(default_factory=set)
    at_end: list[Callable[[], None]] = field(default_factory=list)
    fresh_values: FreshValues = field(default_factory=FreshValues)
    flagged_calls: set[str] = field(default_factory=set)
    has_idempotent_hint: bool = False
    filter_errors: set[str] = field(default_factory=set)
    path: tuple[object, ...] = ()

    @cached_property
    def draws(self) -> ScopeDraws:
        """Its random numbers. After a crash or a wait they are the same again, so that its steps replay."""
        attempt, task = self.attempt, self.attempt.task
        poll = task.fence - task.first_fence if task.is_poll else 0
        checkpoint = "" if task.saved is None else task.saved.sha256
        restarts = (task.reruns, task.failures, attempt.case_retries, poll, checkpoint)
        return ScopeDraws(attempt.seeds, (task.node, *restarts, *self.path), pid=attempt.pid)

    @cached_property
    def stand_ins(self) -> stand_in_values.StandInUse:
        """In a dry run, what its node or item got in place of real results."""
        return stand_in_values.StandInUse() if self.outer is None else self.outer.stand_ins

    @property
    def root(self) -> StepScope:
        """The pass of its node or item."""
        return self if self.outer is None else self.outer.root

    @property
    def is_read_only(self) -> bool:
        """Whether it is the inside of a read-only tool."""
        return self.outer is not None and not self.call

    @property
    def calls(self) -> CallScope | None:
        """Its link to the lab; None in a sandbox."""
        return self.recorder if isinstance(self.recorder, CallScope) else None

    def inside(self, recorder: Recorder, tool: str, call: str) -> StepScope:
        """Return the pass inside a tool that this one calls."""
        return StepScope(self.attempt, recorder, self.context, self.item_content, self, tool, call)

    def waited(self) -> float:
        return 0.0 if self.calls is None else self.calls.waited()

    @contextmanager
    def entered(self) -> Iterator[None]:
        """Run the code of a node or an item. Afterwards, its threads take no further step."""
        try:
            with in_scope(self.recorder, self):
                try:
                    yield
                    self._warn_of_interrupt()
                finally:
                    while self.at_end:
                        self.at_end.pop(0)()
        finally:
            self.is_over = True
            self._withdraw_requests()
            self._forget()

    def _warn_of_interrupt(self) -> None:
        """It is no failure, because a later stage or case may resume the graph from a checkpointer on disk."""
        if not self.interrupted_threads:
            return
        problem = f"{self.label} has ended while its LangGraph waits at an interrupt, which reaches no inbox"
        fix = "Use @hx.tool(approve=True) in its place, or resume with Command(resume=hx.context().question(…))"
        self.warn(f"{problem}. {fix}", topic="was interrupted")

    def _warn_if_undecided(self, handle: StepHandle) -> None:
        """A framework may swallow its own timeout, so that the node succeeds without the action."""
        intent = handle.intent
        is_about_to_ask = intent.needs_vote and not handle.is_decided
        if intent.kind != "action" or not (handle.has_request or is_about_to_ask):
            return
        if self.attempt.signal is not None:  # the lab has ended the wait, and keeps the request open
            return
        problem = f"{self.label} has stopped waiting for the decision on {intent.name}, so that call was withdrawn"
        fix = "If your code or framework has a timeout, turn it off. To limit only the work, use @hx.node(timeout=…)"
        self.warn(f"{problem}. {fix}", topic=f"gave up on {intent.name}")

    @property
    def label(self) -> str:
        node = self.attempt.task.node
        item = None if self.calls is None else self.calls.item
        return node if item is None else f"{node}[{item!r}]"

    def warn(self, text: str, *, topic: str) -> None:
        """Each item or case gets a line in the log, and the user gets one warning for all of them."""
        task = self.attempt.task
        self.attempt.log(text)
        self.attempt.notify(RunNotice(f"{task.run} {task.node} {topic}", safe(text)))

    def _forget(self) -> None:
        """Threads and connections outlive their scope, and must not keep its inputs in memory."""
        self.context = None
        self.tools.clear()

    def _withdraw_requests(self) -> None:
        """Tells the lab that this pass no longer waits for its undecided steps, including those inside its tools."""
        calls = self.calls
        if calls is None or calls.place is None:
            return
        for handle in calls.open_handles():
            if isinstance(handle, StepHandle):
                self._withdraw(handle)
            elif handle.waits_for == "money" and not handle.tracker.is_in_action:  # a refusal would be its outcome
                calls.refusal = calls.refusal or ABANDONED
        has_finished = self.attempt.signal is None and not calls.refusal
        if has_finished and calls.place.scope and calls.place.scope in self.attempt.earlier.asking:
            calls.attempt.put(calls.place)

    def _withdraw(self, handle: StepHandle) -> None:
        assert self.attempt.calls is not None
        self._warn_if_undecided(handle)
        if not handle.decision.done():
            self.attempt.calls.put(Abandoned(handle))

    def resume(self) -> None:
        """Marks this pass as continuing from the checkpoint that the node has read."""
        calls = self.calls
        if calls is not None and calls.place is not None and self.attempt.task.saved is not None:
            calls.place = replace(calls.place, is_resumed=True)
            calls.saved_keys = self.attempt.earlier.saved

    def raise_if_ended(self) -> None:
        """Raise what the code may have swallowed. It then goes on with a wrong value, so nothing may be kept."""
        root = self.root
        may_finish = self.calls is not None and self.calls.is_in_action
        if self.attempt.signal is not None and not may_finish:
            raise self.attempt.signal
        if root.recorder is not None and root.recorder.refusal:
            raise AttemptSuspended("", lacks_money=root.recorder.refusal)
        if root.error is not None:
            raise NoRetry(root.error)
        if root.would_listen:
            raise WouldListen(NO_MESSAGE)

    def end_as_listening(self) -> NoReturn:
        """End the node or item without a result. Its other tasks take no further step."""
        root = self.root
        root.would_listen = True
        if root.calls is not None:
            root.calls.why_ended = NO_MESSAGE
        raise WouldListen(NO_MESSAGE)

    def fail(self, error: Exception) -> NoReturn:
        """End the node or item with an error. Frameworks would hand it to the model, and go on."""
        root = self.root
        root.error = root.error or error
        if root.calls is not None:
            root.calls.why_ended = str(error)
        raise error

    # -- steps

    def announce(
        self, *, withheld: str = "", turn: Callable[[], CallReadiness] | None = None, **fields: Any
    ) -> StepHandle:
        """Announce a step. `withheld` are arguments that are sent only if people have to read them."""
        calls = self.calls
        assert calls is not None
        assert calls.place is not None
        speaker = speaker_for_journal(current_speaker(calls.askers.get(fields["name"], ())))
        intent = StepIntent(new_id(16), calls.place, is_private=self.attempt.is_private, speaker=speaker, **fields)
        handle = StepHandle(
            calls, intent, Decision(calls.attempt.link.wait_in_place), withheld or intent.arguments, turn
        )
        self._send(handle)
        return handle

    def announce_again(self, handle: StepHandle, **fields: Any) -> StepHandle:
        """Announce a step with other fields. It keeps its id, under which the lab may have it as a listener."""
        assert self.calls is not None
        decision = Decision[StepGrant](self.calls.attempt.link.wait_in_place)
        successor = StepHandle(self.calls, replace(handle.intent, **fields), decision, handle.arguments)
        handle.close()
        self._send(successor)
        return successor

    def _send(self, handle: StepHandle) -> None:
        assert self.attempt.calls is not None
        if self.root.is_over:  # it has ended while a thread prepared the step, as in `approve=` or `where=`
            self._withdraw(handle)
        else:
            self.attempt.calls.put(handle)

    def obey(self, grant: StepGrant, what: str) -> None:
        """Raise if a grant ends the scope or the attempt."""
        if grant.kind == "refuse":
            error = NotAllowed(f"{what}: {grant.why}", rule="step")
            if self.root.is_over:  # a thread that was left behind does not change how its node has ended
                raise error
            self.fail(error)
        if grant.kind == "stop":
            self.attempt.end_with(AttemptMoved(), grant.why)
            assert self.attempt.signal is not None
            raise self.attempt.signal

    def abandon(self, handle: StepHandle) -> None:
        assert self.attempt.calls is not None
        if not self.root.is_over:  # otherwise its end has warned already
            self._warn_if_undecided(handle)
        handle.close()
        self.attempt.calls.put(Abandoned(handle))

    def close(self, handle: StepHandle) -> None:
        assert self.attempt.calls is not None
        handle.close()
        self.attempt.calls.look_at_waits()

    def ask(self, ask: Ask, id_: str, *, ends_attempt: bool) -> Question:
        """Return a question with its answer. Without one yet, wait for it, or raise `AttemptSuspended`."""
        self.raise_if_ended()
        if self.root.is_over:
            raise NotAllowed("a thread cannot ask after its node or item has ended", rule="step", fix="join it first")
        handle = self.announce(kind="question", name=id_, ask=ask, ends_attempt=ends_attempt)
        try:
            grant = wait(handle.decision)
            self.obey(grant, "the question has no answer")
        except BaseException:
            self.abandon(handle)
            raise
        self.close(handle)
        if grant.question is None:
            raise AttemptSuspended(id_, ask, step=handle.intent)
        return grant.question


def current_scope() -> StepScope | None:
    scope = current_steps()
    return scope if isinstance(scope, StepScope) else None


def _current_draws() -> ScopeDraws | None:
    scope = current_scope()
    return None if scope is None else scope.draws


draws_finders.append(_current_draws)
