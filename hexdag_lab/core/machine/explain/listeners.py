"""What the card of a queue's change says about the cases that listen. They keep their versions."""

from __future__ import annotations

import shlex

from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine.queues.groups import listening_on_older_versions
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal

from .alert import Alert


def listening_notes(state: RunState, proposal: Proposal) -> list[str]:
    """Count the cases that an open change would not reach."""
    if state.queue is None or proposal.terminal or not proposal.changes_graph:
        return []
    count = state.queue.count("listening")
    if not count:
        return []
    keep = "listens, and keeps its version" if count == 1 else "listen, and keep their versions"
    return [f"{counted(count, 'case')} {keep}; once this is applied, a retry moves such a case to it"]


def listening_alert(state: RunState, proposal: Proposal) -> Alert | None:
    """Offer a retry on the card of the change that has made the newest version."""
    if state.queue is None or proposal.version != state.version:
        return None
    return older_listeners(state)


def older_listeners(state: RunState) -> Alert | None:
    count = 0 if state.resting else len(listening_on_older_versions(state))
    if not count:
        return None
    where = "listens on an older version" if count == 1 else "listen on older versions"
    command = shlex.join(["hexdag-lab", "cases", state.run, "--retry-listening"])
    them = "it" if count == 1 else "them"
    details = [f"`{command}` moves {them} to v{state.version}; recorded actions are replayed."]
    return Alert(kind="listening", tone="warn", headline=f"{counted(count, 'case')} {where}", details=details)
