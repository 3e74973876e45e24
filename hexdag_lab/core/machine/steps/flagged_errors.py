"""When a call that has ended with MCP's `isError` is in doubt.

A server sets that flag for any exception, also for a timeout after it has paid. So an equal call waits for a person,
whether a model, a loop or `retries=` makes it. Only a person's own retry runs unasked.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.runs.steps import StepIntent

from .passes import ScopePass
from .record import StepEntry
from .replay_rules import Restart

DOUBT = "an MCP server also flags an error that comes after its tool has acted"


def flagged_try(current: ScopePass, intent: StepIntent) -> StepEntry | None:
    """Return the flagged call that an equal one is about to repeat, as a try that has raised in doubt."""
    latest = _own_try(current, intent) or _try_in_other_tool(current, intent)
    if latest is None or latest.outcome is None or not latest.outcome.is_flagged:
        return None
    if intent.is_idempotent or not intent.has_inputs_of(latest.intent):
        return None
    return replace(latest, outcome=replace(latest.outcome, doubt=DOUBT, is_flagged=False))


def _own_try(current: ScopePass, intent: StepIntent) -> StepEntry | None:
    latest = current.failed_try(intent) or current.tool(intent.key)
    if latest is None or not (current.owns(latest) or _is_automatic_retry(current, latest)):
        return None
    return latest


def _try_in_other_tool(current: ScopePass, intent: StepIntent) -> StepEntry | None:
    """A tool that turns the error into a plain result is done, so its next call has a scope of its own."""
    latest = current.state.steps.flagged_call(current.node, intent)
    if latest is None or latest.intent.place.scope == current.place.scope:
        return None
    return None if current.restart_since(latest) is Restart.RERUN_ACTIONS else latest


def _is_automatic_retry(current: ScopePass, earlier: StepEntry) -> bool:
    restart = current.restart_since(earlier)
    if restart is Restart.EDIT_AFTER_FAILURE:  # an edit does not answer a question that is open
        request = current.request(earlier.key)
        return request is not None and request.request in current.state.questions
    return restart is Restart.FAILURE  # inside a tool, a further try by a model or a loop counts as a failure too
