"""`Invocation`: one call of a tool in a scope, from its announcement to its outcome.

It is written once, as a coroutine. For a sync tool nothing in it suspends, so it ends in its first step.
"""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from itertools import count
from types import FunctionType
from typing import Any, TypeVar
from weakref import WeakSet

from hexdag_lab.core.base.errors import HexdagError, NotAllowed, SchemaError
from hexdag_lab.core.base.secrets import masked_text
from hexdag_lab.core.base.wording import shortened
from hexdag_lab.core.runs.correction import Correction
from hexdag_lab.core.runs.injected_fields import changing_warning, differing_fields, excused_fields, field_name
from hexdag_lab.core.runs.steps import StepGrant, StepIntent, StepKind, StepOutcome, StepPlace, call_text, step_key
from hexdag_lab.model_calls.exchange import wait, wait_async
from hexdag_lab.model_calls.recorder import in_scope
from hexdag_lab.pickling.pickler import made_of
from hexdag_lab.support.step_handles import StepHandle
from hexdag_lab.worker.reporter.attempt_calls import CallScope
from hexdag_lab.worker.reporter.waits import ToolEnded

from .arguments import digest_of, text_of
from .bound_call import SELF, BoundCall
from .call_order import CallNotRun, turn_in
from .case_globals import read_case_globals
from .corrections import UnfitCorrection, corrected_result, corrected_values, editable_schemas
from .failed_actions import after_repeat, with_doubt, with_refusal
from .injected import InjectedData, answer_present_call, read_injected
from .outcomes import MAX_ERROR, ToolEnding, ending_of, error_line, outcome_of
from .scope import StepScope
from .sent_requests import SentRequests, watch_actions
from .snapshot import ArgumentSnapshot
from .tool_code import ToolCode, closure_of, constants_among, read_code

T = TypeVar("T")

MAX_RUNS = 3  #: of an idempotent tool that keeps losing its answer; then its caller gets the error
MAX_REJECTIONS = 20  #: of one call in one pass; a model that still repeats it will do so for ever

#: The tools that a node's own code has made. They may read its item, which their arguments do not show.
closures_of_nodes = WeakSet[FunctionType]()
#: The lab's own tools whose `key=` identifies the node's inputs, which therefore need not be read and hashed again.
keyed_by_inputs = WeakSet[Callable[..., Any]]()


class _ArgumentsChanged(Exception):
    """The call is no longer the one that was approved. The attributes are for its next `StepIntent`."""

    def __init__(self, changed_fields: Iterable[str] = (), unfit_correction: str = "") -> None:
        self.changed_fields = tuple(sorted(changed_fields))
        self.unfit_correction = unfit_correction


class Invocation:
    """Raises if the call cannot be a step of this scope."""

    def __init__(self, call: BoundCall, scope: StepScope, *, is_async: bool) -> None:
        self._call, self._scope, self._attempt, self._is_async = call, scope, scope.attempt, is_async
        self._is_action = not call.options.read_only
        scope.raise_if_ended()
        try:
            self._identity = call.identify()
            self._check_place()
        except HexdagError as error:  # most frameworks show it only to the model
            self._attempt.log(str(error))
            raise
        self._name = self._identity.name
        self._arguments, self._is_cut = text_of(self._identity.shown, self._attempt.secrets)
        self._injections = call.injections()
        self._injected = self._read_injected()
        self._turn = turn_in(scope)
        self._change = _ArgumentsChanged()  # why it is announced in place of an approved call
        self._snapshot = ArgumentSnapshot(call.own_arguments() if self._is_action else {}, self._identity.arguments)

    def _read_injected(self) -> InjectedData:
        # An id that a tool has drawn is not the root's: it is replayed, and may name a new customer.
        return read_injected(self._injections, self._attempt.secrets, self._scope.root.fresh_values)

    def _check_place(self) -> None:
        """Raises if this call is not allowed here, as with an action inside a read-only tool."""
        scope, name, function = self._scope, self._call.name, self._call.function
        if self._is_action and scope.is_read_only:
            text = f"{scope.tool} is read_only, so it may run again, but it calls the action {name}"
            raise NotAllowed(text, rule="step", fix=f"remove read_only=True from {scope.tool}")
        if self._is_action and scope.item_content is None:
            text = f"{name} has not run, because its item cannot be pickled, and would not be recognised after a crash"
            scope.fail(NotAllowed(text, rule="step", fix="give the map a dict, whose keys name the items"))
        if not _is_same_tool(scope.tools.setdefault(self._identity.identity, function), function):
            text = f"two different tools are named {name}, and were called with equal arguments"
            raise SchemaError(f"{text}; rename one of them, or tell them apart with key=")

    def run_blocking(self) -> ToolEnding:
        try:
            self.run().send(None)
        except StopIteration as end:
            ending: ToolEnding = end.value
            return ending
        raise AssertionError("a sync tool has awaited")

    async def run(self) -> ToolEnding:
        calls, turn = self._scope.calls, self._turn
        if turn is not None:
            await turn.wait_to_begin(self._wait)
        if calls is None:  # a sandbox
            if turn is not None:
                turn.begin(is_action=self._is_action)
                await turn.wait_for_actions(self._wait)
            return await (self._in_sandbox() if self._is_action else self._ending_of(self._call.run))
        calls.attempt.may_have_acted = True
        identity = self._identity.identity
        number = calls.take_count(identity, partial(step_key, identity))
        if turn is not None:
            turn.begin(is_action=self._is_action)
        try:
            ending = await self._until_decided(calls, number)
        except _ArgumentsChanged as change:
            calls.free_count(identity, number)
            renewed = type(self)(self._call, self._scope, is_async=self._is_async)
            renewed._change = change
            return await renewed.run()
        except CallNotRun:  # its `CallOrder` frees the count
            raise
        except BaseException:  # it has no outcome, so the caller's next try is the same call
            calls.free_count(identity, number)
            raise
        if ending.error is not None and self._is_action and self._scope.outer is not None:
            self._scope.action_errors.append(ending.error)
        return ending

    async def _until_decided(self, calls: CallScope, number: int) -> ToolEnding:
        """Announces the call and does as the lab answers, until it has been run, replayed or rejected."""
        runs, is_unreadable = 0, False
        while True:
            needs_vote = self._needs_vote()
            if self._turn is not None and not needs_vote and await self._turn.wait_for_actions(self._wait):
                needs_vote = self._needs_vote()  # its `approve=` may read what those actions have changed
            handle = self._announce(calls, number, needs_vote=needs_vote, is_unreadable=is_unreadable)
            grant = await self._grant_for(handle)
            if grant.kind == "run" and self._turn is not None and self._turn.settled_as is not None:
                # The old name is only for a replay. What runs has to be announced as it is.
                self._turn.settled_as = None
                self._scope.abandon(handle)
                self._scope.close(handle)
                continue
            if grant.kind == "run":
                runs += 1
                ending, outcome = await self._run_once(calls, handle, grant, is_first_run=runs == 1)
                self._note_outcome(outcome)
                if outcome.state != "unknown":
                    return self._for_caller(ending, grant.correction)
                if self._call.options.idempotent and runs == MAX_RUNS:
                    ending.result()
                continue
            self._scope.close(handle)
            if grant.kind == "skip":
                raise CallNotRun(grant.why)
            if grant.outcome is None:
                return await self._dry_run()
            if grant.outcome.state == "rejected":
                self._note_outcome(grant.outcome)
                return await self._rejection(grant.outcome.error)
            with made_of(self._attempt.classes):
                recorded = ending_of(grant.outcome, calls.attempt.link.fetch)
            if grant.why:
                self._attempt.warn_once(grant.why)
            if recorded is not None:
                self._note_outcome(grant.outcome, is_replay=True)
                answer_present_call(recorded.value, self._injections)
                # After "it was done", the result is a text, which the caller of an MCP client could not read.
                recorded = recorded._replace(value=self._call.as_result(recorded.value))
                return self._for_caller(recorded, grant.correction)
            is_unreadable = True

    def _note_outcome(self, outcome: StepOutcome, *, is_replay: bool = False) -> None:
        if self._turn is not None:
            self._turn.outcome, self._turn.is_replay = outcome, is_replay
        if not outcome.is_flagged or self._call.options.idempotent:
            return
        scope: StepScope | None = self._scope
        while scope is not None:
            scope.flagged_calls.add(self._identity.digest)
            scope = scope.outer

    def _for_caller(self, ending: ToolEnding, correction: Correction | None) -> ToolEnding:
        """Applies `edited=` to a corrected call's result."""
        # The record keeps the tool's own result, so that a mistake in `edited=` can be fixed afterwards.
        if correction is None or ending.error is not None:
            return ending
        try:
            return ToolEnding(corrected_result(self._call, correction, ending.value, self._attempt.warn_once))
        except Exception as error:  # the caller must not take it for the tool's own, and try again
            text = f"{self._name} has run, but its edited= has raised {error_line(error)}"
            self._scope.fail(SchemaError(f"{text}; fix it and reload the node, which does not repeat the action"))

    def _for_voters(self) -> dict[str, Any]:
        """Return the fields of an intent that say how it can be corrected."""
        return {
            "editable": editable_schemas(self._call, self._arguments),
            "has_edited": self._call.options.edited is not None,
            "unfit_correction": self._change.unfit_correction,
        }

    def _is_further_pass(self, place: StepPlace | None) -> bool:
        """Whether this is a retry or a restart, in which any action may differ from what was done, and need a vote."""
        if place is not None and place.failures:
            return True
        if place is not None and place.stage:
            return place.lease > 1
        return self._attempt.task.steps is not None

    def _needs_vote(self) -> bool:
        needs_vote = self._call.needs_vote(self._attempt.log)
        return needs_vote or bool(self._change.unfit_correction or self._change.changed_fields)

    def _announce(self, calls: CallScope, number: int, *, needs_vote: bool, is_unreadable: bool) -> StepHandle:
        is_shown = needs_vote or calls.attempt.settings.models.text
        is_for_voters = needs_vote or (self._is_action and self._is_further_pass(calls.place))
        turn = self._turn
        announce = self._scope.announce if turn is None else turn.announce
        return announce(
            kind=self._kind(),
            name=self._name,
            key=step_key(self._identity.identity, number),
            digest=self._identity.digest,
            arguments=self._arguments if is_shown else "",
            withheld=self._arguments,
            is_cut=self._is_cut,
            code=self._code().digest,
            fixed_code=self._code().fixed_digest,
            **self._case(),
            needs_vote=needs_vote,
            approve_error=self._call.approve_error if self._kind() == "planned" else "",
            is_idempotent=self._call.options.idempotent,
            is_unreadable=is_unreadable,
            gone_items=self._attempt.gone_items if self._is_action else (),
            identity=self._identity.identity,
            number=number,
            injected=self._injected.text if is_shown else "",
            injected_ids=self._injected.ids,
            steady_subject="" if self._scope.root.is_keyed else self._injected.steady_subject,
            drawn_fields=self._injected.drawn if is_shown and self._is_action else (),
            changed_fields=self._change.changed_fields,
            settings=self._settings() if needs_vote else "",
            **(self._for_voters() if is_for_voters else {}),
        )

    def _kind(self) -> StepKind:
        return "action" if self._is_action else "read_only"

    def _code(self) -> ToolCode:
        """Taken at the tool's first call in the attempt, before it has changed its globals."""
        function, known = self._call.function, self._attempt.tool_codes
        key = self._call.name, getattr(function, "__code__", type(function))
        if key not in known:
            known[key] = read_code(function, with_data=not self._is_action)
        return known[key]

    def _settings(self) -> str:
        return digest_of(self._code().settings, constants_among(closure_of(self._call.function)))

    def _case(self) -> dict[str, Any]:
        """Return the fields of an intent that say which case it is about."""
        if isinstance(self._call.function, FunctionType) and self._call.function in keyed_by_inputs:
            return {"inputs": self._identity.identity}
        inputs, is_keyed = self._attempt.input_ids.values, self._scope.root.is_keyed
        shows_case = self._identity.arguments or (self._is_action and self._injected.subject)
        is_closure = isinstance(self._call.function, FunctionType) and self._call.function in closures_of_nodes
        is_named_by_key = is_keyed and shows_case and not is_closure
        return {
            "inputs": digest_of(inputs, self._scope.item_content),
            "shared_inputs": digest_of(inputs) if is_named_by_key else "",
            "params": self._params(),
            "subject": self._injected.subject,
            "is_keyed": is_keyed,
            "case_globals": self._case_globals(),
        }

    def _case_globals(self) -> tuple[tuple[str, str], ...]:
        if self._kind() != "action":
            return ()
        return read_case_globals(self._call.function, self._attempt.secrets, self._scope.root.fresh_values)

    def _params(self) -> str:
        """The id of the node's parameters, if the tool may see them, as in injected `deps`; otherwise empty."""
        # A new parameter is an edit, such as a new prompt, but it may also name another customer.
        may_see_them = self._identity.has_hidden_inputs or self._code().reads_state
        return self._attempt.input_ids.params if may_see_them else ""

    async def _wait(self, future: Future[T]) -> T:
        return await wait_async(future) if self._is_async else wait(future)

    async def _grant_for(self, handle: StepHandle) -> StepGrant:
        try:
            grant = await self._wait(handle.decision)
            self._scope.obey(grant, f"{self._name} has not run")
            self._scope.raise_if_ended()
            if self._scope.root.is_over:
                raise NotAllowed(f"{self._name} has not run, because its node or item has ended", rule="step")
        except BaseException:
            self._scope.abandon(handle)
            raise
        return grant

    def _as_shown(self, *, has_vote: bool) -> BoundCall:
        """Return the call with the arguments that were announced. Raises if voters have to see it again."""
        has_key = self._call.options.key is not None  # which says that some arguments change, such as `self`
        if has_key and not has_vote:
            return self._call
        changed = [name for name in self._snapshot.changed() if not (has_key and name == SELF)]
        restored = [name for name in changed if name != SELF and self._snapshot.can_restore(name)]
        if has_vote and restored != changed:
            raise _ArgumentsChanged
        return self._call.with_values(self._snapshot.lend(restored)) if restored else self._call

    def _check_injected(self, shown: StepIntent, grant: StepGrant, *, is_first_run: bool) -> None:
        """Raise if other code has changed the injected data while the call has waited."""
        now = self._read_injected()
        differing = {field_name(path) for path, _ in self._injected.names - now.names}
        if is_first_run:  # later, the tool itself may have changed it
            differing |= differing_fields(shown, replace(shown, injected=now.text, drawn_fields=now.drawn))
        # Items may share that data, so their keys do not say whose it is by now.
        if differing - excused_fields(grant.changed_fields, is_keyed=False):
            raise _ArgumentsChanged(differing.union(grant.changed_fields))
        if differing:
            self._attempt.warn_once(changing_warning(self._name, differing))

    def _apply_correction(self, shown: BoundCall, correction: Correction) -> BoundCall:
        try:
            return shown.corrected(corrected_values(shown, correction))
        except UnfitCorrection as unfit:
            why = shortened(masked_text(str(unfit)), MAX_ERROR)
            self._attempt.warn_once(f"{why}; it has not run, and is requested again")
            raise _ArgumentsChanged(unfit_correction=why) from None

    def _enter(self, calls: CallScope, handle: StepHandle, call: str) -> StepScope:
        """Return the pass inside the tool. A further try must not get the errors of the last one replayed."""
        tries = self._scope.tries[call]
        handle.inside = recorder = calls.inside(
            call or handle.intent.key, is_action=self._is_action, earlier_tries=tries
        )
        inside = self._scope.inside(recorder, self._name, call)
        inside.path = (*self._scope.path, handle.intent.key, tries)  # so its replay shifts no draw of its caller
        if self._is_action:
            self._scope.tries[call] += 1
        return inside

    async def _run_once(
        self, calls: CallScope, handle: StepHandle, grant: StepGrant, *, is_first_run: bool
    ) -> tuple[ToolEnding, StepOutcome]:
        """Run the tool, and have its outcome journaled. Raises what has paused or interrupted it."""
        inside = self._enter(calls, handle, grant.call)
        repeated = grant.outcome
        if self._is_action:
            watch_actions()
            inside.requests = SentRequests(repeated.request_keys if repeated else ())
        has_run = False
        try:
            if grant.is_approved:
                self._check_injected(handle.intent, grant, is_first_run=is_first_run)
            shown = self._as_shown(has_vote=handle.intent.needs_vote)
            if grant.correction is not None:
                shown = self._apply_correction(shown, grant.correction)
            if grant.why:
                self._attempt.warn_once(grant.why)
            with self._attempt.uninterrupted() if self._is_action else nullcontext():
                began = time.perf_counter()
                has_run = True
                with in_scope(inside.recorder, inside):
                    ending = await self._execute(shown)
                is_stopped = inside.requests is not None and inside.requests.is_stopped
                if is_stopped:  # whatever the tool has made of that, people are asked about its earlier try
                    ending = ToolEnding(error=HexdagError(f"the repeat of {self._name} was stopped"))
                # A pause leaves no record, unless the tool has called others, which its next try has to replay.
                has_run = not ending.is_pause or bool(inside.tools)
                outcome = self._outcome(calls, inside, ending, time.perf_counter() - began)
                if repeated is not None:
                    outcome = after_repeat(outcome, repeated, is_stopped=is_stopped)
                if has_run:
                    await self._record(calls, handle, ending, outcome)
        finally:
            inside.requests = None  # a thread that it has started may go on sending
            if not has_run:
                self._scope.abandon(handle)
            self._scope.close(handle)
        self._snapshot.hand_back()
        if ending.is_pause or ending.is_interrupted:
            ending.result()
        return ending, outcome

    async def _execute(self, call: BoundCall) -> ToolEnding:
        return await self._ending_of(call.run)

    async def _record(self, calls: CallScope, handle: StepHandle, ending: ToolEnding, outcome: StepOutcome) -> None:
        ended = ToolEnded(handle, outcome, Future())
        calls.attempt.put(ended)
        if not ending.is_interrupted and (why_not := await self._wait(ended.recorded)):
            self._scope.fail(HexdagError(f"{self._name} has run, but its result could not be recorded: {why_not}"))

    def _outcome(self, calls: CallScope, inside: StepScope, ending: ToolEnding, seconds: float) -> StepOutcome:
        if ending.is_pause:  # without a value, it is never replayed
            return StepOutcome("raised", error="its framework has paused it", seconds=seconds)
        if ending.is_interrupted:
            return StepOutcome("unknown", error="it was interrupted", seconds=seconds)
        if self._is_action:
            outcome = with_doubt(outcome_of(ending, seconds, calls.attempt.link.store), ending, inside)
            return with_refusal(outcome, ending, inside)
        is_tainted = bool(calls.refusal or self._attempt.signal)  # a step inside it may have been refused
        is_kept = calls.attempt.settings.models.text and not is_tainted
        return outcome_of(ending, seconds, calls.attempt.link.store if is_kept else None)

    async def _ending_of(self, function: Callable[[], Any]) -> ToolEnding:
        try:
            value = function()
            if self._is_async and inspect.isawaitable(value):
                value = await value
        except BaseException as error:  # the user's code may raise anything
            return ToolEnding(error=error)
        if inspect.iscoroutine(value):
            value.close()
            text = f"{self._name} has returned a coroutine, which would run after its end was recorded"
            return ToolEnding(error=SchemaError(f"{text}; declare the tool with async def, and await it there"))
        return ToolEnding(value)

    async def _in_sandbox(self) -> ToolEnding:
        """Replays an action from the run's record if its inputs are the same; otherwise uses its stand-in."""
        scope, identity = self._scope, self._identity.identity
        key = step_key(identity, next(scope.counts.setdefault(identity, count())))
        if (scope.name, key) not in self._attempt.recorded:
            return await self._dry_run()
        intent, outcome = self._attempt.recorded[scope.name, key]
        recorded = None
        if intent.has_inputs_of(replace(intent, **self._case())):
            with made_of(self._attempt.classes):
                recorded = ending_of(outcome, lambda kept: kept.inline or b"")
        if recorded is None:
            return await self._dry_run()
        answer_present_call(recorded.value, self._injections)
        return self._for_caller(recorded, intent.correction)

    async def _dry_run(self) -> ToolEnding:
        if self._call.options.dry_run is None:
            text = f"would call {call_text(self._name, self._arguments)}, but a trial or a study runs no action"
            self._scope.fail(NotAllowed(text, rule="dry-run", fix="give the tool a stand-in with hx.tool(dry_run=…)"))
        self._attempt.has_used_dry_run = True
        return await self._ending_of(self._call.dry_run)

    async def _rejection(self, reasons: str) -> ToolEnding:
        rejections = self._scope.rejections
        digest = self._identity.digest + self._injected.subject
        rejections[digest] += 1
        if rejections[digest] > MAX_REJECTIONS:
            text = f"{self._name} was rejected, and has been called {MAX_REJECTIONS} more times with the same arguments"
            self._scope.fail(NotAllowed(text, rule="step", fix="tell the model in its prompt to accept a rejection"))
        ending = await self._ending_of(partial(self._call.rejection, reasons))
        if self._call.options.rejected is None:  # otherwise the user has chosen what a rejection does
            return ending._replace(rejection=reasons)
        return ending


def _is_same_tool(one: Callable[..., Any], other: Callable[..., Any]) -> bool:
    """Whether two functions are one tool, as if defined again in a loop. Closures with other values are not."""
    if one is other:
        return True
    if getattr(one, "__code__", None) != getattr(other, "__code__", None):
        return False
    pairs = zip(closure_of(one), closure_of(other), strict=True)
    return all(ours == theirs for ours, theirs in pairs if type(ours) is type(theirs) and type(ours) in (str, int))
