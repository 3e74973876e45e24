"""The circuit breaker of a queue: while all cases fail, new ones begin one by one, at growing intervals."""

from __future__ import annotations

from hexdag_lab.core.base.errors import CallRejected
from hexdag_lab.core.runs.cases import CaseRecord
from hexdag_lab.core.runs.run import backoff

from .state import Outage, QueueState

MAX_FAILED_IN_A_ROW = 10
FIRST_INTERVAL, MAX_INTERVAL = 1.0, 300.0  #: seconds


def max_fresh(queue: QueueState) -> int | None:
    """Return how many cases may begin now; None for any number. Those that have begun always go on."""
    if queue.outage is None:
        return None
    return int(queue.outage.due is None and not queue.outage.probe)


def after_lease(queue: QueueState, keys: tuple[str, ...]) -> QueueState:
    """In an outage, makes the first newly begun case the probe. `queue` has the rows from before the lease."""
    if queue.outage is None:
        return queue
    probe = next((key for key in keys if not queue.cases[key].version), queue.outage.probe)
    return queue._replace(outage=queue.outage._replace(probe=probe))


def after_asking(queue: QueueState, keys: tuple[str, ...]) -> QueueState:
    """A probe that waits for people must not hold up the others, so the next case is tried."""
    if queue.outage is None or queue.outage.probe not in keys:
        return queue
    return queue._replace(outage=queue.outage._replace(probe=""))


def after_end(queue: QueueState, case: CaseRecord) -> QueueState:
    """Updates the circuit breaker after a case has ended: a success resets it, and repeated failures trip it."""
    if case.state == "done":
        return queue._replace(failed_in_a_row=0, outage=None)
    outage = queue.outage
    is_probe = outage is not None and outage.probe == case.key
    if outage is not None and is_probe:
        outage = outage._replace(probe="")
    is_bad_input = not case.leases  # it has failed on arrival, which says nothing about the others
    if case.state == "cancelled" or case.failure is None or is_bad_input:
        return queue._replace(outage=outage)
    if case.failure.kind == CallRejected.__name__:  # voters have said no, and nothing is down
        return queue._replace(outage=outage)
    failed = queue.failed_in_a_row + 1
    if outage is None and failed >= MAX_FAILED_IN_A_ROW:
        outage = Outage(case.ended_at, case.failure, tries=0, due=case.ended_at + FIRST_INTERVAL)
    elif outage is not None and is_probe:
        tries = outage.tries + 1
        interval = min(MAX_INTERVAL, backoff(FIRST_INTERVAL, tries + 1))
        outage = Outage(outage.since, case.failure, tries, due=case.ended_at + interval)
    return queue._replace(failed_in_a_row=failed, outage=outage)


def allow_probe(queue: QueueState) -> QueueState:
    if queue.outage is None:
        return queue
    return queue._replace(outage=queue.outage._replace(due=None))


def after_repair(queue: QueueState) -> QueueState:
    """Resets an outage's backoff after a change or a retry, so that the next case is tried at once."""
    if queue.outage is None:
        return queue
    return queue._replace(outage=queue.outage._replace(due=None, tries=0, probe=""))
