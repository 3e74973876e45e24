"""The status of queues for Prometheus. Labels have only names of queues and tools, numbers of versions and fixed words.

Names follow https://prometheus.io/docs/practices/naming/. All are gauges, since a new rating or test can lower a count.

The `kind` of a wait is "request", "case", "work" or "workers". Its value is what `long_wait` compares, or 0 if there is
none.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import get_args

from prometheus_client import CollectorRegistry, Gauge, generate_latest

from hexdag_lab.lab.queues.status import ProblemKind, QueueStatus

CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8"
MAX_VERSIONS = 20  #: of a queue, so that the number of series has a limit

#: name -> its help, and its labels beside `queue`
GAUGES = {
    "ok": ("1 if nothing is wrong now", ()),
    "problem": ("1 if this is wrong now", ("kind",)),
    "paused": ("1 if the queue is paused", ()),
    "version": ("The newest version", ()),
    "cases": ("The cases in a state", ("state",)),
    "longest_wait_seconds": ("The longest present wait, spell of work, or time without workers", ("kind",)),
    "tool_errors_in_a_row": ("The failed calls of a tool that keeps failing", ("tool",)),
    "last_poll_timestamp_seconds": ("When the source was last read", ()),
    "version_cases": ("The ended cases that first began on a version", ("version", "figure")),
    "version_mean_cost_dollars": ("The mean cost of those", ("version",)),
    "version_median_work_seconds": ("Their median time of work", ("version",)),
    "version_median_wait_seconds": ("The median wait of those that have waited for people", ("version",)),
    "version_outcome": ("1 for the verdict on a version", ("version", "verdict")),
}


def metrics_text(statuses: Iterable[QueueStatus]) -> bytes:
    registry = CollectorRegistry()
    gauges = {
        name: Gauge(f"hexdag_queue_{name}", text, ("queue", *labels), registry=registry)
        for name, (text, labels) in GAUGES.items()
    }
    for status in statuses:
        for name, labels, value in _samples(status):
            if value is not None:
                gauges[name].labels(status["queue"], *labels).set(value)
    return generate_latest(registry)


def _samples(status: QueueStatus) -> Iterable[tuple[str, tuple[object, ...], float | None]]:
    yield "ok", (), status["ok"]
    for kind in get_args(ProblemKind):
        yield "problem", (kind,), any(problem["kind"] == kind for problem in status["problems"])
    yield "paused", (), status["status"] == "PAUSED"
    yield "version", (), status["version"]
    for state, count in status["cases"].items():
        yield "cases", (state,), count
    for kind, seconds in status["longest_wait"].items():
        yield "longest_wait_seconds", (kind,), seconds
    for tool in status["failing_tools"]:
        yield "tool_errors_in_a_row", (tool["tool"],), tool["calls"]
    yield "last_poll_timestamp_seconds", (), status["polled_at"]
    for row in status["versions"][-MAX_VERSIONS:]:
        version = row["version"]
        for figure in ("cases", "failed", "failed_tests", "overruled", "rated_bad", "automatic", "tool_errors"):
            yield "version_cases", (version, figure), row[figure]
        yield "version_mean_cost_dollars", (version,), row["cost"]
        yield "version_median_work_seconds", (version,), row["seconds"]
        yield "version_median_wait_seconds", (version,), row["waited"]
        if row["outcome"] is not None:
            yield "version_outcome", (version, row["outcome"]), 1
