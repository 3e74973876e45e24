"""`Cache` finds earlier results in the store by their action key.

An entry is written in the same commit as the result's event, and only refers to that row of the journal. If the result
can no longer be read, or one of its files has changed, it is a miss.
"""

from __future__ import annotations

import asyncio
import json
import logging
import os
from collections.abc import Mapping
from typing import Any

from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.machine.effects import Index
from hexdag_lab.core.machine.events import NodeKept, NodeSucceeded
from hexdag_lab.core.runs.files import LabLocation, unwatched_files
from hexdag_lab.core.runs.pinned import changed_variable
from hexdag_lab.core.runs.reuse import Found, Made, Recipe
from hexdag_lab.ports import Store
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.journal import Journal
from hexdag_lab.runtime.journal.run_list import all_deletions
from hexdag_lab.worker.files.stamps import Disk, working_directory

from .shipping import Shipping

_log = logging.getLogger(__name__)


def entries(run: str, started: float, index: Index) -> dict[str, bytes]:
    """The store entries for a result: one to find it by its action key, and one to explain later misses."""
    row: dict[str, Any] = {
        "run": run,
        "started": started,
        "seq": index.seq,
        "node": index.node,
        "version": index.version,
        "seconds": index.seconds,
        "scheme": index.scheme,
    }
    if index.preview is not None:
        row["preview"] = dumps(index.preview).decode()
    if index.output is not None:
        row["output"] = dumps(index.output).decode()
    if index.files is not None:
        row["files"] = dumps(index.files).decode()
    last = {"run": run, "recipe": dumps(index.recipe).decode()}
    return {
        store_schema.cached(index.key): json.dumps(row).encode(),
        store_schema.last(index.node): json.dumps(last).encode(),
    }


class Cache:
    """Reads the entries that `entries` has created."""

    def __init__(self, store: Store, journal: Journal, shipping: Shipping, site: LabLocation) -> None:
        self._store, self._journal, self._shipping, self._site = store, journal, shipping, site

    async def find(
        self, node: str, key: str, first: str = "", *, folder: str = "", environment: Mapping[str, str] = os.environ
    ) -> Found:
        """A stored result by its action key. On a miss, the inputs of the node's last result, if known.

        `first` is the key under the first scheme of digests: see `_entry`. `folder` and `environment` are the run's."""
        try:
            found = await self._found(node, key, first, folder, environment)
            return found or Found(node, key, None, *await self._before(node))
        except Exception as error:  # the cache is optional, so the node runs instead
            _log.warning("the cached result of %s cannot be used, so the node runs: %s", node, error)
            return Found(node, key)

    async def _entry(self, key: str, first: str) -> dict[str, Any] | None:
        """The entry for a key, or one of the first scheme for `first`.

        That scheme misses some changes, so its entries serve only the first key that asks for them."""
        for stored in dict.fromkeys(filter(None, (key, first))):
            place = store_schema.cached(stored)
            if (value := await self._store.get(place)) is None:
                continue
            row: dict[str, Any] = json.loads(value.data)
            if first and row.get("scheme", 1) == 1 and "serves" not in row:
                row["serves"] = key
                await self._store.commit({place: value.rev}, {place: json.dumps(row).encode()})
            if not first or row.get("serves", stored) == key:
                return row
        return None

    async def _found(
        self, wanted: str, key: str, first: str, folder: str, environment: Mapping[str, str]
    ) -> Found | None:
        """Looks up a cached result whose run, value and files are still valid; None on a miss."""
        row = await self._entry(key, first)
        if row is None:
            return None
        run, node = str(row["run"]), str(row["node"])
        deleted = [one.started for one in await all_deletions(self._store) if one.run == run]
        if deleted and row.get("started", deleted[0]) in deleted:  # a later run with this id has other rows
            return None
        found = await self._journal.row(run, int(row["seq"]))
        event: NodeSucceeded | NodeKept | None = None if found is None else loads(found.data)
        if event is None or event.node != node:
            return None
        files = loads(row["files"]) if "files" in row else None
        if files is not None and (variable := changed_variable(files.variables, environment)):
            return Found(wanted, key, changed_file=variable)
        if files is not None and files.stamps:
            changed = await asyncio.to_thread(Disk(self._site).change_for_reuse, files, folder or working_directory())
            if changed:
                return Found(wanted, key, changed_file=changed)
            files = files if changed is not None else unwatched_files(files.cut_results)
        preview = loads(row["preview"]) if "preview" in row else None
        made = Made(run, node, int(row["version"]), float(row["seconds"]), event.result, preview)
        self._shipping.key.check_value(made.result, f"the cached result of {node}")
        here = await asyncio.to_thread(self._shipping.renew, made.result)
        output = loads(row["output"]) if "output" in row else None
        return Found(wanted, key, made, files=files, output=output) if here else None

    async def _before(self, node: str) -> tuple[Recipe | None, str]:
        value = await self._store.get(store_schema.last(node))
        if value is None:
            return None, ""
        row = json.loads(value.data)
        recipe = loads(row["recipe"])
        return (recipe, str(row["run"])) if isinstance(recipe, Recipe) else (None, "")
