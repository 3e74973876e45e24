"""Says what keeps a queue from getting or handling cases."""

from __future__ import annotations

from ..state import RunState
from .table import queue_of

FLAG_ADVICE = (
    "If each message is a case of its own, put the message's id into the key, "
    "and first add the handled ones under their new keys with done=True (--done in a terminal)."
)


def troubles(state: RunState) -> list[str]:
    return list(filter(None, (describe_failed_poll(state), describe_outage(state))))


def describe_failed_poll(state: RunState) -> str:
    queue = queue_of(state)
    if queue.polls.failure is None or state.resting:
        return ""
    return f"The last poll of {queue.terms.source} has failed, and will be tried again ({queue.polls.failure})"


def describe_outage(state: RunState) -> str:
    queue = queue_of(state)
    if queue.outage is None or state.resting:
        return ""
    text = f"{queue.failed_in_a_row} cases in a row have failed ({queue.outage.failure})"
    return f"{text}. The queue tries one waiting case at growing intervals, until one succeeds"
