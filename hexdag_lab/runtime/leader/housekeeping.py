"""Journals that a run is pruned, and removes a deleted run from the store. Only the holder of the lead does this.

Neither continues a run, nor needs a pool. The process that asked removes the blobs afterwards: see `blob_collection`.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.machine.execution.pruning import may_drop
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.runs.run import RESTING
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.ports import Store
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.blob_collection import release, time_of
from hexdag_lab.runtime.journal.command_log import KEYS, erase_commands
from hexdag_lab.runtime.journal.hash_chain import continued, last_link
from hexdag_lab.runtime.journal.journal import Damaged, Journal, rows_of, values_of
from hexdag_lab.runtime.journal.missing_blobs import values_in
from hexdag_lab.runtime.journal.run_list import Deletion, deletions, listed_runs, no_such_run

from .batch import Batch
from .brief_leads import briefly
from .inbox import InboxItem
from .leader_lease import LeaderLease

PER_COMMIT = KEYS - 1  #: keys that are deleted at a time, beside the leader's mark


class Housekeeping:
    """Changes runs that no controller has loaded. `lead` must be held."""

    def __init__(self, store: Store, shipping: Shipping, lead: LeaderLease) -> None:
        self._store, self._shipping, self._lead = store, shipping, lead
        self._journal = Journal(store, shipping.blobs, shipping.key)

    async def prune(self, run: str, request: store_schema.PruneRun) -> int | Refused:
        """Decide and journal one `Prune`. Returns its answer."""
        summary = await self._store.get(store_schema.summary(run))
        if summary is None:
            return await no_such_run(self._store, run)
        self._lead.has_read(run, summary)
        state, _ = await self._journal.state(run)
        batch = Batch({run: state})
        message = ms.Prune(time.time(), request.by, request.keep, request.study_data, request.inputs)
        batch.apply(run, message, InboxItem(run, message))
        if batch.events:
            link = continued(run, await last_link(self._store, run, state.seq), state.seq)
            last_leader = json.loads(summary.data).get("leader", "")  # this process does not lead the run
            await self._lead.commit(*batch.writes(last_leader, {run: link}, self._shipping.key))
        answer: int | Refused = batch.replies[0][1]
        return answer

    async def unlist(self, run: str, by: str) -> Deletion | Refused:
        """Journal that a run is deleted, with its studies. From then on they are not listed, and use no blobs.

        Returns the earlier record if the run is deleted already."""
        found = await self._store.get(store_schema.summary(run))
        if found is None:
            return (await deletions(self._store)).get(run) or await no_such_run(self._store, run)
        summary, state = json.loads(found.data), await self._readable_state(run)
        ids = [id_ for id_ in await listed_runs(self._store) if parent_of(id_) == run] or [run]
        if refused := (may_drop(state, by, "delete") if state.started else None) or await self._unfinished(ids):
            return refused
        await self._forget_cached(run, state)
        released = await asyncio.to_thread(release, self._shipping.blobs, await self._values(ids))
        deletion = Deletion(
            run=run,
            by=by,
            at=time.time(),
            started=summary["started"],
            listed=max((row.seq for row in await rows_of(self._store, store_schema.RUNS)), default=0),
            head=summary.get("head"),
            fence=1 + max([state.fence, *(rec.fence for nodes in (state.nodes, state.gone) for rec in nodes.values())]),
            released=released,
        )
        puts = {store_schema.summary(run): None, store_schema.deleting(run): json.dumps(ids).encode()}
        await self._lead.commit(puts, {store_schema.DELETED: [deletion.pack()]})
        return deletion

    async def clear(self, run: str) -> None:
        """Remove the rows and keys of an unlisted run. If this is interrupted, it can be repeated."""
        found = await self._store.get(store_schema.deleting(run))
        if found is None:
            return
        if (deletion := (await deletions(self._store)).get(run)) is not None:
            await erase_commands(self._store, self._shipping.key, run, deletion.refusal())
        dropped = True
        for id_ in json.loads(found.data):
            await self._delete(store_schema.keys_of(id_))
            for stream in (store_schema.journal(id_), store_schema.chain(id_)):
                dropped &= await self._drop(stream)
        if dropped:  # otherwise the last rows stay, so the id cannot be used again
            await self._delete([store_schema.deleting(run)])
        if shrink := getattr(self._store, "shrink", None):
            await shrink()

    async def _drop(self, stream: str) -> bool:
        """Remove a stream. Returns False if the store can only trim it."""
        if drop := getattr(self._store, "drop", None):  # `isinstance` would miss a store that forwards it
            with suppress(NotImplementedError):
                await drop(stream)
                return True
        await self._store.trim(stream, 2**31)
        return False

    async def _readable_state(self, run: str) -> RunState:
        try:
            return (await self._journal.state(run))[0]
        except Damaged as damaged:
            return damaged.state

    async def _unfinished(self, ids: Sequence[str]) -> Refused | None:
        """Why a run with these studies cannot be deleted yet."""
        summaries = await values_of(self._store, [store_schema.summary(id_) for id_ in ids])
        for id_, found in zip(ids, summaries, strict=True):
            if found is not None and (summary := json.loads(found.data))["status"] not in RESTING:
                if id_ != (run := parent_of(id_)):
                    text = f"study {id_} is still running, so run {run} is not deleted"
                    return Refused(text, rule="running", fix=f"study.stop() first, or: hexdag-lab stop-study {run}")
                text = f"run {run} is {summary['status']}: only a run that rests can be deleted"
                if "cases" in summary:  # a queue, which no wait brings to rest
                    return Refused(text, rule="running", fix=f"end the queue first: lab.queue({run!r}).cancel()")
                return Refused(text, rule="running", fix=f"lab.attach({run!r}), then run.wait() or run.cancel()")
        return None

    async def _values(self, ids: Sequence[str]) -> dict[str, float]:
        """The blobs of some runs, each with the time of its last use.

        Code is left to the grace period, because a process may hold a graph that only refers to it."""
        found = dict[str, float]()
        for id_ in ids:
            for row in await self._journal.rows(id_):
                for name in values_in(row.data):
                    found[name] = max(found.get(name, 0.0), time_of(row.data))
            archive = (await self._journal.archive(id_)).archive
            found |= {part.blob: time.time() for part in (*archive.segments, archive.saved) if part is not None}
        return found

    async def _forget_cached(self, run: str, state: RunState) -> None:
        """Delete the entries of the cache that refer to a run."""
        records = (rec for nodes in (state.nodes, *(v.nodes for v in state.versions)) for rec in nodes.values())
        keys = [store_schema.cached(made.key) for made in {rec.reuse.made for rec in records} if made is not None]
        own = []
        for key, entry in zip(keys, await values_of(self._store, keys), strict=True):
            with suppress(ValueError, LookupError, TypeError):  # a damaged entry is a miss anyway
                own += [key] if entry is not None and json.loads(entry.data)["run"] == run else []
        await self._delete(own)

    async def _delete(self, keys: Sequence[str]) -> None:
        for some in _chunks(keys):
            await self._lead.commit(dict.fromkeys(some), {})


def _chunks(keys: Sequence[str]) -> Iterator[Sequence[str]]:
    return (keys[at : at + PER_COMMIT] for at in range(0, len(keys), PER_COMMIT))


async def without_leader(
    store: Store, shipping: Shipping, run: str, request: store_schema.PruneRun | store_schema.DeleteRun
) -> int | Refused | None:
    """Take the lead just for one request, and return the answer. None if another process leads."""
    async with briefly(store) as lead:
        if lead is None:
            return None
        work = Housekeeping(store, shipping, lead)
        if isinstance(request, store_schema.PruneRun):
            return await work.prune(run, request)
        if isinstance(deletion := await work.unlist(run, request.by), Refused):
            return deletion
        await work.clear(run)
        return True
