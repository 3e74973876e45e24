"""joblib keeps its processes for later calls, with the directory, variables and modules that they had."""

from __future__ import annotations

import sys
from contextlib import suppress

_HOMES = ("joblib.externals.loky.reusable_executor", "loky.reusable_executor")


def end_joblib_pool() -> None:
    """End those processes, so that the next call starts new ones. No node may be running."""
    for home in _HOMES:
        if (executor := getattr(sys.modules.get(home), "_executor", None)) is not None:
            with suppress(OSError):  # they have ended already
                getattr(executor, "terminate", executor.shutdown)(kill_workers=True)  # `terminate` removes its files
