"""The alert on a change of a queue that takes back an approved one, as a notebook that lacks it may propose."""

from __future__ import annotations

from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import first_lines, listed
from hexdag_lab.core.machine.queues.cell_merge import undone_versions
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from .alert import Alert

MAX_NAMED = 5  #: versions, or parts of one


def undo_alert(state: RunState, proposal: Proposal) -> Alert | None:
    if state.queue is None or proposal.terminal or not proposal.changes_graph:
        return None
    details = []
    for number, parts in sorted(undone_versions(state, proposal).items()):
        version = state.versions[number - 1]
        what = listed(parts, most=MAX_NAMED)
        details.append(safe_line(f"It takes back what {version.by} did to {what} in v{number} ({version.proposal})."))
    if not details:
        return None
    headline = "This undoes an approved change." if len(details) == 1 else "This undoes approved changes."
    return Alert(kind="undoes", tone="warn", headline=headline, details=first_lines(details, MAX_NAMED))
