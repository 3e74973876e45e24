"""What the header and the graph say about a queue."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence

from hexdag_lab.core.base.speedups import last_answer
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.machine.explain.stage_progress import case_counts, describe_counts, stage_state
from hexdag_lab.core.machine.explain.why import why_no_case_begins
from hexdag_lab.core.machine.queues.state import QueueState
from hexdag_lab.core.machine.queues.table import graph_of, queue_of
from hexdag_lab.core.machine.queues.troubles import FLAG_ADVICE, troubles
from hexdag_lab.core.machine.queues.watches import worse_now
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.proposals.proposal import Proposal
from hexdag_lab.core.runs.budget import DAY
from hexdag_lab.core.runs.question import Question

from . import wording
from .calls import money_today
from .item_data import QueueHead

MAX_WARNING = 500  #: characters
MAX_COUNTED = 100  #: decisions in the header, since it takes a tally to tell whom each waits for


def queue_head(state: RunState) -> QueueHead:
    queue = queue_of(state)
    warnings = troubles(state)
    if queue.count("waiting"):
        warnings.append(why_no_case_begins(state))
    if state.at < queue.changed_at + DAY:  # the table keeps their count
        warnings += _flag_warnings(queue)
    midnight = state.at // DAY * DAY  # in UTC, as for a daily budget
    today = [counted(_count_since(queue, midnight), "case"), money_today(state)]
    return {
        "counts": cases_line(state),
        "today": ", ".join(filter(None, today)),
        "day_ends_at": midnight + DAY,
        "polled_at": queue.polls.read_at,
        "worse": f"v{state.version} is worse" if worse_now(state) else "",
        "warnings": [wording.clean(text, MAX_WARNING) for text in warnings if text],
    }


def _flag_warnings(queue: QueueState) -> Iterator[str]:
    unread = queue.flagged_for_messages
    if queue.changed > unread:
        keys = counted(queue.changed - unread, "flagged key")
        yield f"{keys} came again with another value, which was not handled. {FLAG_ADVICE}"
    if unread:
        yield f"{counted(unread, 'flagged case')} ended without reading a received message. Open one to see which."


def waiting_line(waiting: Sequence[Proposal | Question]) -> str:
    """Return "2 refund calls wait for you"."""
    if len(waiting) > MAX_COUNTED:
        return f"Over {MAX_COUNTED} decisions wait for you"
    calls = [request.call for request in waiting if isinstance(request, Proposal)]
    kinds = {f"{wording.clean(call.name, 30)} call" if call else "proposal" for call in calls}
    kind = kinds.pop() if len(kinds) == 1 else "decision"
    return f"{counted(len(waiting), kind)} {'waits' if len(waiting) == 1 else 'wait'} for you"


def _count_since(queue: QueueState, since: float) -> int:
    def added_at(number: int) -> float:
        row = queue.case(queue.key_at(number))
        assert row is not None
        return row.added_at

    return queue.total - bisect_left(range(queue.total), since, key=added_at)


def cases_line(state: RunState) -> str:
    total = queue_of(state).total
    return f"{counted(total, 'case')}: {describe_counts(state)}" if total else "no cases yet"


def stage_counts(state: RunState) -> dict[str, list[str]]:
    """Return the words on each stage, such as ["3 running, 40 done", "1 failed"]. Other runs have none."""
    if state.queue is None:
        return {}
    stages = graph_of(state).stages
    words = {}
    for stage in stages:
        counts = Counter(case_counts(state, stage))
        names = ("running", "asking", "listening", "waiting", "done")
        parts = [f"{counts[name]:,} {name}" for name in names if counts[name]]
        words[stage] = [", ".join(parts) or "0 done"]
        if counts["failed"]:
            words[stage].append(f"{counts['failed']:,} failed")
    return words


@last_answer
def with_stage_states(state: RunState) -> RunState:
    """Return a run for drawing, in which each stage has the state of its cases. Its own record never moves."""
    if state.queue is None:
        return state
    records = {name: state.nodes[name]._replace(state=stage_state(state, name)) for name in graph_of(state).stages}
    return state._replace(nodes=state.nodes.update(records))
