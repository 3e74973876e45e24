"""The alert on a call that may repeat an action, as after a prompt was reworded."""

from __future__ import annotations

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from .alert import Alert


def repeat_alert(state: RunState, proposal: Proposal) -> Alert | None:
    call = proposal.call
    if call is None or proposal.terminal or not (call.done_before or call.repeat):
        return None
    details = [] if call.is_private else [f"done before: {text}" for text in call.done_before]
    headline = "This call differs from what was done before, so an approval may repeat an action."
    if call.repeat is not None:
        headline = f"{call.repeat.warning}."
    return Alert(kind="repeat", tone="warn", headline=headline, details=details)
