"""The order in which Dask would take its tasks."""

from __future__ import annotations

from typing import Any

from distributed import Client

import hexdag_lab as hx
from hexdag_lab.lab.lab import connection_of


def places(lab: hx.Lab) -> dict[str, tuple[float, ...]]:
    """The priority that Dask's scheduler has for each node, the lowest first."""

    def look(dask_scheduler: Any) -> dict[str, tuple[float, ...]]:
        return {key: task.priority for key, task in dask_scheduler.tasks.items() if "hexdag-" in key}

    with Client(connection_of(lab).client._pool.address) as client:
        found = client.run_on_scheduler(look)
    return {key.split("_")[-2]: priority for key, priority in found.items()}
