"""Tells a failure of this machine or of the blob store from one of an experiment's code, and waits it out."""

from __future__ import annotations

import logging
import shutil
import tempfile
import time
from collections.abc import Callable
from dataclasses import replace

from hexdag_lab.core.base.errors import StoreUnavailable
from hexdag_lab.core.machine import messages as ms

PAUSE = 3.0  #: seconds before an attempt is made again
POLL_INTERVAL = 0.1
MIN_FREE_BYTES = 1_000_000
QUIET_SECONDS = 600.0  #: without a failure, after which the next one is a new outage

_log = logging.getLogger("hexdag_lab")
_last_failure: dict[str, float] = {}  #: by worker


def is_outage(error: BaseException) -> bool:
    """Return whether an error of the worker's own process may pass. A missing or damaged blob does not."""
    if isinstance(error, StoreUnavailable | OSError):
        return True
    cause = error.__cause__
    return isinstance(cause, OSError) or (isinstance(cause, StoreUnavailable) and cause.__cause__ is not None)


def is_disk_full() -> bool:
    """Return whether the temporary folder has no room, so that any code would fail."""
    try:
        return shutil.disk_usage(tempfile.gettempdir()).free < MIN_FREE_BYTES
    except OSError:  # no folder can be written to
        return True


def wait_out(failed: ms.Failed, wanted: Callable[[], bool]) -> ms.Failed:
    """Pause, and return the report that asks for another attempt. Only the first failure of an outage is logged."""
    now = time.monotonic()
    last = _last_failure.get(failed.worker)
    _last_failure[failed.worker] = now
    if last is None or now - last > QUIET_SECONDS:
        _log.warning("experiments are waiting, and none is used up: %s", failed.failure)
    while wanted() and time.monotonic() < now + PAUSE:
        time.sleep(POLL_INTERVAL)
    return replace(failed, failure=replace(failed.failure, retry_after=0.0))
