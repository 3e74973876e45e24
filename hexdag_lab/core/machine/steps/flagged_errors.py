"""When a call that has ended with MCP's `isError` is in doubt.

A server sets that flag for any exception, also for a timeout after it has paid. A model or a loop has read the error
before it calls again, and so has a person who retries. Only `retries=` repeats the call blindly.
"""

from __future__ import annotations

from dataclasses import replace

from hexdag_lab.core.runs.steps import StepIntent

from .passes import ScopePass
from .record import StepEntry
from .replay_rules import Restart

DOUBT = "an MCP server also flags an error that comes after its tool has acted"


def flagged_try(current: ScopePass, intent: StepIntent) -> StepEntry | None:
    """Return the flagged call that `retries=` is about to repeat, as a try that has raised in doubt."""
    latest = current.tool(intent.key)
    if latest is None or latest.outcome is None or not latest.outcome.is_flagged:
        return None
    if intent.is_idempotent or not intent.has_inputs_of(latest.intent) or not _is_automatic_retry(current, latest):
        return None
    return replace(latest, outcome=replace(latest.outcome, doubt=DOUBT, is_flagged=False))


def _is_automatic_retry(current: ScopePass, earlier: StepEntry) -> bool:
    restart = current.restart_since(earlier)
    if restart is Restart.EDIT_AFTER_FAILURE:  # an edit does not answer a question that is open
        request = current.request(earlier.key)
        return request is not None and request.request in current.state.questions
    if restart is not Restart.FAILURE:
        return False
    if current.place.scope == current.place.root:
        return True
    # Inside a tool, a further try by a loop counts as a failure too.
    return earlier.at < current.state.steps.scope(current.node, current.place.root).began
