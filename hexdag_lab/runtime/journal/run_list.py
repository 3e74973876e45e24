"""The list of a store's runs, and the journal of those that people have deleted."""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.studies.terms import parent_of
from hexdag_lab.ports import Row, Store

from . import store_schema
from .journal import rows_of


class Deletion(NamedTuple):
    """The record of a deleted run.

    Attributes:
        by: The person who deleted it.
        at: When, in unix seconds.
        started: When the run had started. This tells it from a later run with the same id.
        listed: The last row of the list of runs at that time. Its id and those of its studies count only after that.
        head: The signed head of its hash chain.
        fence: A number above those of all its attempts.
        released: The blob that lists the values that it gave up, for `blob_collection`.
    """

    run: str
    by: str
    at: float
    started: float
    listed: int
    head: dict[str, Any] | None = None
    fence: int = 0
    released: str = ""

    def pack(self) -> bytes:
        """Return the record as a row."""
        return json.dumps(self._asdict()).encode()

    @classmethod
    def unpack(cls, row: Row) -> Deletion:
        """Read a row. Raises `SchemaError` if it is damaged."""
        try:
            return cls(**json.loads(row.data))
        except (ValueError, TypeError) as error:
            raise SchemaError(f"row {row.seq} of the list of deleted runs is damaged: {error}") from error

    def refusal(self) -> Refused:
        """Return the error for anybody who still uses the run."""
        return Refused(f"run {self.run} was deleted by {self.by}", rule="unknown-run", fix="see lab.runs()")


async def deletions(store: Store) -> dict[str, Deletion]:
    """Return the latest deletion of each id."""
    return {one.run: one for one in await all_deletions(store)}


async def all_deletions(store: Store) -> list[Deletion]:
    """Return all deletions, the latest last."""
    return [Deletion.unpack(row) for row in await rows_of(store, store_schema.DELETED)]


async def listed_runs(store: Store) -> list[str]:
    """Return the ids of all runs and studies, the latest last."""
    deleted = await deletions(store)  # first, so that a run that starts meanwhile is listed
    found = ((row.seq, row.data.decode()) for row in await rows_of(store, store_schema.RUNS))
    return [id_ for seq, id_ in found if (gone := deleted.get(parent_of(id_))) is None or seq > gone.listed]


async def no_such_run(store: Store, run: str, fix: str = "see lab.runs()") -> Refused:
    """Return the error for an id that no run has. It names the person who deleted the run, if somebody did."""
    gone = (await deletions(store)).get(run)
    why = "" if gone is None else f": {gone.by} has deleted it"
    return Refused(f"there is no run {run!r} in this store{why}", rule="unknown-run", fix=fix)


async def check_not_being_deleted(store: Store, run: str) -> None:
    """Raise `Refused` if the store still has rows of a deleted run with this id."""
    if await store.get(store_schema.deleting(run)) is not None:
        text = f"the store still has a part of the deleted run {run}"
        raise Refused(text, rule="run-exists", fix=f"choose another id, or delete it again: hexdag-lab delete {run}")
