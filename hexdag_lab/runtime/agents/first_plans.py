"""When the first plan of a live run is due: after the cell that has started the run, with that cell's nodes.

The planner's turn begins with the run, as in any other, so the run cannot rest and a crash loses nothing. Only the call
of the agent waits. A process runs one cell at a time, so the deadlines belong to the process, and not to a lab.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from math import inf

from hexdag_lab.core.machine.proposals import apply_proposal
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import ProposalState

#: Seconds. A cell may wait for its run in a way that the lab cannot see, as for a file that a task writes.
MAX_DELAY = 10.0
POLL_INTERVAL = 0.05

_deadlines: dict[str, float] = {}  # by run, in the time of `time.monotonic`


@contextmanager
def deferring_plan(run: str) -> Iterator[None]:
    """Ask no planner of a run during this block, and afterwards only when `hasten_plan` says so, or it gets late."""
    _deadlines[run] = inf
    try:
        yield
    finally:
        _deadlines[run] = time.monotonic() + MAX_DELAY


def hasten_plan(run: str, within: float = 0.0) -> None:
    """Have a deferred plan asked for within so many seconds. Inside of `deferring_plan`, this does nothing."""
    deadline = _deadlines.get(run, inf)
    if deadline != inf:
        _deadlines[run] = min(deadline, time.monotonic() + within)


async def until_plan_is_due(run: str, turn: int, agent: str, read_state: Callable[[], RunState]) -> None:
    """Return when an agent may be called for its turn. That is at once, unless the turn is for a deferred plan."""
    while run in _deadlines and _is_early(read_state(), turn, agent):  # noqa: ASYNC110 (other threads move the deadline)
        await asyncio.sleep(POLL_INTERVAL)


def _is_early(state: RunState, turn_id: int, agent: str) -> bool:
    turn = state.discussion.open_turn(turn_id, agent)
    if turn is None or turn.occasion != "plan":
        return False
    if time.monotonic() < _deadlines[state.run]:
        return True
    # The cell's nodes may be put to a vote. People may take days for theirs, so only the agents are awaited.
    edits = (proposal for proposal in state.open_proposals() if proposal.follows)
    return any(edit.state is not ProposalState.OPEN or apply_proposal.missing_votes(edit) for edit in edits)
