"""`PreferredHosts`: lets any worker take a task that has waited for one, on a scheduler that is not the lab's own.

Short tasks name the cluster's hosts, so that Dask sends them ahead. If such a task finds no worker at all, Dask only
gives it to a new worker on one of those hosts, in spite of `allow_other_workers`.
"""

from __future__ import annotations

from typing import Any

from distributed import Scheduler
from distributed.diagnostics.plugin import SchedulerPlugin

MARK = "-hexdag-"  #: part of the key of each task of a lab


class PreferredHosts(SchedulerPlugin):
    """Drops the preferred hosts of a lab's task that has no worker. All labs of a scheduler share one."""

    name = "hexdag-preferred-hosts"
    idempotent = True

    async def start(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler

    def transition(self, key: Any, start: str, finish: str, *_: Any, **__: Any) -> None:
        if finish == "no-worker" and MARK in str(key) and (task := self._scheduler.tasks[key]).loose_restrictions:
            task.host_restrictions = None
