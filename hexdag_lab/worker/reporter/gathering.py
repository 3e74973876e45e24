"""How long a reporter lets news gather. A report costs more CPU time than a call in it, so a crowd needs few."""

from __future__ import annotations

import time

IDLE_SHARE, MAX_IDLE_INTERVAL = 0.05, 0.02  #: between two reports: a share of a call's time, up to these seconds
BUSY_SHARE, MAX_BUSY_INTERVAL = 0.25, 0.08  #: the same, while the process has other work
SAMPLE = 0.005  #: seconds over which it measures that
TOOL_CROWD = 3  #: callers of tools in one report, from which the next report waits for them
LINGER, MAX_LINGER = 0.002, 0.01  #: seconds that it waits for the next of them, and for all


def let_news_gather(since: float, call_seconds: float) -> None:
    """Sleep until the next report is due. The last one began at `since`, on the monotonic clock."""
    earliest = since + min(MAX_IDLE_INTERVAL, IDLE_SHARE * call_seconds)
    latest = since + min(MAX_BUSY_INTERVAL, BUSY_SHARE * call_seconds)
    if (left := earliest - time.monotonic()) > 0:
        time.sleep(left)
    # Calls that wait for a report lose nothing while the others keep the core busy.
    while time.monotonic() < latest:
        cpu_before = time.process_time()
        time.sleep(SAMPLE)
        if time.process_time() - cpu_before < SAMPLE / 2:
            return
