"""Commands for the maintenance of a store: `export`, `import`, `compact`, `gc`."""

from __future__ import annotations

import argparse
import asyncio
import sys
from collections.abc import Sequence
from pathlib import Path

from ...runtime.journal.missing_blobs import Reference, listed
from ..parser import Commands, must_exist


def add(commands: Commands) -> None:
    """Add them to the parser."""
    export = commands.add("export", _export, "write a run with its results and code into one file", "run")
    export.add_argument("file", help="the file to write")
    export.add_argument("--allow-missing", action="store_true", help="write the file even if blobs are missing")
    into = commands.add("import", _import, "import a run from a file into this store")
    into.add_argument("file", help="a file that `hexdag-lab export` wrote")
    compact = commands.add(
        "compact", _compact, "move old events of long runs into blobs, as the leader does automatically"
    )
    compact.add_argument("run", nargs="*", help="the ids of the runs; default: all runs of the store")
    gc = commands.add("gc", _gc, "delete the blobs that no run, draft or command uses")
    gc.add_argument("--dry-run", action="store_true", help="only list the blobs, without deleting them")
    gc.add_argument("--older-than", type=float, default=24.0, metavar="HOURS", help="keep newer ones; default: 24")
    gc.add_argument("--also", action="append", default=[], metavar="URL", help="another store that uses these blobs")
    gc.add_argument(
        "--forget", action="append", default=[], metavar="URL", help="a lab that used these blobs and no longer exists"
    )
    for command in (export, into, compact, gc):
        command.add_argument(
            "--blobs", default=None, metavar="URL", help="where the blobs are; default: where the store says"
        )


def _export(options: argparse.Namespace) -> int:
    from ...lab.tools.storage_admin import check_not_own, depot_of
    from ...runtime.journal.export_import import exported

    async def work() -> str:
        async with depot_of(options.store, options.blobs) as depot:
            moved = await exported(
                depot.store, depot.journal, depot.blobs, options.run, path, allow_missing=options.allow_missing
            )
            _warn_of(moved.missing)
            return f"{options.file}: run {moved.run}, {moved.rows} events, {moved.blobs} blobs"

    path = Path(options.file)
    must_exist(options.store)
    check_not_own(path, options.store)
    print(asyncio.run(work()))
    return 0


def _warn_of(missing: Sequence[Reference]) -> None:
    if missing:
        print(f"hexdag-lab: the file is incomplete; it lacks {listed(missing)}", file=sys.stderr)


def _import(options: argparse.Namespace) -> int:
    from ...lab.tools.storage_admin import depot_of
    from ...runtime.journal.export_import import imported

    async def work() -> str:
        async with depot_of(options.store, options.blobs) as depot:
            await depot.place.claim_for_command()
            moved = await imported(depot.store, depot.blobs, Path(options.file))
            _warn_of(moved.missing)
            return (
                f"run {moved.run}: {moved.rows} events, {moved.blobs} blobs; to check it: hexdag-lab audit {moved.run}"
            )

    print(asyncio.run(work()))
    return 0


def _compact(options: argparse.Namespace) -> int:
    from ...core.base.errors import NotAllowed
    from ...lab.tools.storage_admin import depot_of
    from ...runtime.journal import store_schema
    from ...runtime.journal.compaction import Compaction
    from ...runtime.journal.journal import rows_of

    async def work() -> None:
        async with depot_of(options.store, options.blobs) as depot:
            if depot.seal is None:
                text = "this process does not have the lab's key, which has to sign snapshots"
                raise NotAllowed(text, rule="no-key", fix="run the command where the lab is, or copy the key file")
            await depot.place.claim_for_command()
            compaction = Compaction(depot.store, depot.blobs, depot.seal)
            for run in options.run or [row.data.decode() for row in await rows_of(depot.store, store_schema.RUNS)]:
                done = await compaction.compact(run)
                saved = f", snapshot saved at event {done.saved}" if done.saved else ""
                print(f"{run}: {done.rows} rows moved into blobs{saved}")

    must_exist(options.store)
    asyncio.run(work())
    return 0


def _gc(options: argparse.Namespace) -> int:
    from ...lab.tools.storage_admin import depots_of
    from ...runtime.journal.blob_collection import swept

    async def work() -> str:
        labs = depots_of(options.store, options.blobs, options.also, gone=options.forget, dry=options.dry_run)
        async with labs as (first, *others):
            stores = [(depot.store, depot.journal) for depot in (first, *others)]
            found = await swept(first.swept, stores, options.older_than * 3600, options.dry_run)
        for blob in found.gone if options.dry_run else ():
            print(f"{blob.sha256}  {blob.size:>12,} bytes")
        size = sum(blob.size for blob in found.gone)
        verb = "can be deleted" if options.dry_run else "deleted"
        young = f", {found.young} are younger than {options.older_than:g} h" if found.young else ""
        return f"{len(found.gone)} blobs of {size:,} bytes {verb}; {found.named} are in use{young}"

    must_exist(options.store)
    print(asyncio.run(work()))
    return 0
