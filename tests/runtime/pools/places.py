"""The order in which Dask would take its tasks."""

from __future__ import annotations

from typing import Any

import hexdag_lab as hx
from tests.runtime.pools.own_client import client_of


def places(lab: hx.Lab) -> dict[str, tuple[float, ...]]:
    """The priority that Dask's scheduler has for each node, the lowest first."""

    def look(dask_scheduler: Any) -> dict[str, tuple[float, ...]]:
        return {key: task.priority for key, task in dask_scheduler.tasks.items() if "hexdag-" in key}

    with client_of(lab) as client:
        found = client.run_on_scheduler(look)
    return {key.split("_")[-2]: priority for key, priority in found.items()}
