"""`PlannedAction`: the call of an action in a dry run. It is recorded like any other, but only its stand-in runs."""

from __future__ import annotations

import os
from functools import partial
from types import FunctionType
from typing import Any

from hexdag_lab.core.base.errors import NotAllowed
from hexdag_lab.core.base.secrets import secrets_among
from hexdag_lab.core.runs.steps import StepKind, StepOutcome
from hexdag_lab.support.step_handles import StepHandle
from hexdag_lab.worker.reporter.attempt_calls import CallScope

from .arguments import text_of
from .bound_call import BoundCall
from .dry_listing import HeldCall, tell_parent
from .invocation import Invocation
from .outcomes import ToolEnding, outcome_of
from .scope import StepScope
from .stand_ins import default_result, stand_in_digest
from .tool_code import ToolCode


class PlannedAction(Invocation):
    async def run(self) -> ToolEnding:
        self._attempt.has_used_dry_run = True  # or the run would take over a trial's result, without its steps
        return await super().run()

    def _kind(self) -> StepKind:
        return "planned"

    def _code(self) -> ToolCode:
        """The tool's code with the digest of its stand-in. An empty digest lets the stand-in run in each pass."""
        stand_in, known = self._call.options.dry_run, self._attempt.stand_in_digests
        if not isinstance(stand_in, FunctionType):
            return super()._code()._replace(digest="")
        if stand_in not in known:
            known[stand_in] = stand_in_digest(stand_in)
        return super()._code()._replace(digest=known[stand_in])

    def _enter(self, calls: CallScope, handle: StepHandle, call: str) -> StepScope:
        """A trial gives no idempotency key, and without one the inside would be that of a read-only tool."""
        inside = super()._enter(calls, handle, call)
        inside.call = call or handle.id
        return inside

    async def _execute(self, call: BoundCall) -> ToolEnding:
        if call.options.dry_run is None:
            return await self._ending_of(partial(self._default_result, call))
        ending = await self._ending_of(call.dry_run)
        if isinstance(ending.error, Exception):  # most frameworks show it only to the model
            kind = type(ending.error).__name__
            self._scope.stand_ins.errors[kind] = self._name
            self._attempt.warn_once(f"the dry_run= of {self._name} has raised {kind}")
        return ending

    def _default_result(self, call: BoundCall) -> Any:
        try:
            result = default_result(call)
        except NotAllowed as error:
            self._scope.fail(error)
        if result is not None:
            self._scope.stand_ins.defaults.add(self._name)
        return result

    def _outcome(self, calls: CallScope, inside: StepScope, ending: ToolEnding, seconds: float) -> StepOutcome:
        """The outcome of the stand-in. It is never in doubt, because nothing has acted."""
        if ending.is_pause or ending.is_interrupted:
            return StepOutcome("raised", error="its stand-in was interrupted", seconds=seconds)
        is_kept = calls.attempt.settings.models.text and not (calls.refusal or self._attempt.signal)
        return outcome_of(ending, seconds, calls.attempt.link.store if is_kept else None)

    async def _dry_run(self) -> ToolEnding:
        return await self._execute(self._call)


def plan_in_child(call: BoundCall) -> Any:
    """List an action in a child process of a dry run, and return what its stand-in returns."""
    identity = call.identify()
    arguments, _ = text_of(identity.shown, secrets_among(os.environ))
    needs_vote = call.needs_vote(log=lambda text: None)
    if not tell_parent(HeldCall("planned", identity.name, arguments, identity.digest, needs_vote)):
        text = (
            f"{call.name} has not run, because a node or an item of a dry run has started this process, and has ended"
        )
        raise NotAllowed(text, rule="dry-run", fix="start a new process")
    if call.options.dry_run is None:
        return default_result(call)
    return call.dry_run()
