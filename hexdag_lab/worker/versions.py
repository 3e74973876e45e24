"""The graph versions of runs in a worker: a new one is sent as a changeset, and any other as a whole graph."""

from __future__ import annotations

import threading
from collections import OrderedDict
from collections.abc import Callable

from hexdag_lab.core.base.codec import record
from hexdag_lab.core.dag.changeset import Changeset
from hexdag_lab.core.dag.dag import Dag

REMEMBERED = 32  #: graphs in the cache; others are built again when needed
OVER = b""  #: published instead of a version when its run has ended


@record
class VersionWanted:
    """A worker requests a graph version, because a node uses `ctx.dag`."""

    version: int


class Versions:
    """A cache of graph versions, built on demand. `fetch(run, version)` returns the published graph or changeset."""

    def __init__(self, fetch: Callable[[str, int], Dag | Changeset]) -> None:
        self._fetch = fetch
        self._dags: OrderedDict[tuple[str, int, int], Dag] = OrderedDict()
        self._lock = threading.Lock()

    def dag(self, run: str, version: int, first_fence: int = 0) -> Dag:
        """The graph of a version. `first_fence` tells the run from a deleted one with the same id."""
        with self._lock:
            found = self._dags.get(key := (run, first_fence, version))
            if found is None:
                found = self._dags[key] = self._made(*key)
            self._dags.move_to_end(key)
            while len(self._dags) > REMEMBERED:
                self._dags.popitem(last=False)
            return found

    def _made(self, run: str, first_fence: int, version: int) -> Dag:
        """Builds a version's graph by applying fetched changesets to the nearest earlier whole graph."""
        changes = list[Changeset]()
        while (dag := self._dags.get((run, first_fence, version))) is None:
            value = self._fetch(run, version)
            if isinstance(value, Dag):
                dag = value.numbered(version)
                break
            changes.append(value)
            version -= 1
        for change in reversed(changes):
            version += 1
            dag = dag.apply(change).numbered(version)
        return dag
