"""Commands for the maintenance of a store: `export`, `import`, `compact`, `gc`, `du`, `prune`, `delete`, `repair`."""

from __future__ import annotations

import argparse
import asyncio
import sys
from collections.abc import Sequence
from pathlib import Path

from hexdag_lab.cli.parser import Commands, must_exist, watched
from hexdag_lab.core.base.errors import NotAllowed, Refused, SchemaError, StoreUnavailable
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import counted, size
from hexdag_lab.core.machine.execution.pruning import KEEP
from hexdag_lab.core.machine.explain.dry_runs import marked
from hexdag_lab.lab.admin import disk
from hexdag_lab.lab.admin.disk import LabUsage, usage
from hexdag_lab.lab.admin.storage_admin import check_not_own, history_named, storage_of, storages_of
from hexdag_lab.lab.connection.paths import login
from hexdag_lab.lab.lab import connection_of
from hexdag_lab.lab.runs import refuse_study
from hexdag_lab.runtime.artifacts.shipping import Shipping
from hexdag_lab.runtime.journal import store_schema
from hexdag_lab.runtime.journal.blob_collection import swept
from hexdag_lab.runtime.journal.compaction import Compaction
from hexdag_lab.runtime.journal.export_import import Moved, exported, imported
from hexdag_lab.runtime.journal.file_journal_copy import export_history, import_history, is_exported_history
from hexdag_lab.runtime.journal.missing_blobs import Reference, listed
from hexdag_lab.runtime.journal.run_list import deletions, listed_runs
from hexdag_lab.runtime.leader.repair import repair

_STILL_READ = "another process is using the store, whose files may still have parts of deleted runs; run gc again later"


def add(commands: Commands) -> None:
    """Add them to the parser."""
    export = commands.add("export", _export, "write a run with its results and code into one file", "run")
    export.add_argument("file", help="the file to write")
    export.add_argument("--allow-missing", action="store_true", help="write the file even if blobs are missing")
    text = "the run is the path of a notebook or script, whose history is written; needed only if a run has that id"
    export.add_argument("--history", action="store_true", help=text)
    into = commands.add("import", _import, "import a run from a file into this store")
    into.add_argument("file", help="a file that `hexdag-lab export` wrote")
    compact = commands.add(
        "compact", _compact, "move old events of long runs into blobs, as the leader does automatically"
    )
    compact.add_argument("run", nargs="*", help="the ids of the runs; default: all runs of the store")
    gc = commands.add("gc", _gc, "delete the blobs that no run, history, draft or command uses")
    gc.add_argument("--dry-run", action="store_true", help="only list the blobs, without deleting them")
    gc.add_argument("--older-than", type=float, default=24.0, metavar="HOURS", help="keep newer ones; default: 24")
    gc.add_argument("--also", action="append", default=[], metavar="URL", help="another store that uses these blobs")
    gc.add_argument(
        "--forget", action="append", default=[], metavar="URL", help="a lab that used these blobs and no longer exists"
    )
    du = commands.add("du", _du, "show what uses the lab's disk space")
    prune = commands.add("prune", _prune, "drop results of old versions, and data of ended studies")
    prune.add_argument("run", nargs="*", help="the ids of the runs; default: all runs of the store")
    prune.add_argument("--inputs", action="store_true", help="also drop their inputs, so that no revert can go there")
    for command in (du, prune):
        command.add_argument(
            "--keep",
            type=_versions,
            default=KEEP,
            metavar="N",
            help=f"how many recent versions to keep; default: {KEEP}",
        )
    delete = commands.add("delete", _delete, "remove an inactive run, with its journal and results", "run")
    commands.add("repair", _repair, "repair a journal in which 0.8 or 0.9 has doubled rows", "run")
    for command in (prune, delete):
        command.add_argument("--by", default=None, help="the person who does it; default: your login name")
    for command in (export, into, compact, gc):
        command.add_argument(
            "--blobs",
            default=None,
            metavar="URL",
            help="where the blobs are; default: the location recorded in the store",
        )


def _export(options: argparse.Namespace) -> None:

    async def work() -> str:
        async with storage_of(options.store, options.blobs) as storage:
            entry = await history_named(storage, options.run)
            is_run = await storage.store.get(store_schema.summary(options.run)) is not None
            if entry is not None and (options.history or not is_run):
                moved = await export_history(
                    storage.store, entry, storage.blobs, path, allow_missing=options.allow_missing
                )
                return f"{options.file}: the history of {options.run}, {_contents(moved)}"
            if options.history:
                raise ValueError(f"{options.run} has no history in this store; name the path of a checked file")
            if entry is not None:
                print("hexdag-lab: that is the run of its fixes; --history exports its versions", file=sys.stderr)
            moved = await exported(
                storage.store, storage.journal, storage.blobs, options.run, path, allow_missing=options.allow_missing
            )
            _warn_of(moved.missing)
            return f"{options.file}: run {marked(moved.run, moved.dry_run)}, {_contents(moved)}"

    path = Path(options.file)
    must_exist(options.store)
    check_not_own(path, options.store)
    print(asyncio.run(work()))


def _contents(moved: Moved) -> str:
    return f"{counted(moved.rows, 'event')}, {counted(moved.blobs, 'blob')}"


def _warn_of(missing: Sequence[Reference]) -> None:
    if missing:
        print(f"hexdag-lab: the file is incomplete; it lacks {listed(missing)}", file=sys.stderr)


def _import(options: argparse.Namespace) -> None:

    async def work() -> str:
        async with storage_of(options.store, options.blobs) as storage:
            await storage.place.claim_for_command()
            if is_exported_history(Path(options.file)):
                moved = await import_history(storage.store, storage.blobs, Path(options.file))
                return f"the history of {moved.run}: {_contents(moved)}"
            moved = await imported(storage.store, storage.blobs, Path(options.file))
            _warn_of(moved.missing)
            name = marked(moved.run, moved.dry_run)
            return f"run {name}: {_contents(moved)}; to check it: hexdag-lab audit {moved.run}"

    print(asyncio.run(work()))


def _compact(options: argparse.Namespace) -> None:

    async def work() -> None:
        async with storage_of(options.store, options.blobs) as storage:
            if storage.hmac_key is None:
                text = "this process does not have the lab's key, which is needed to sign snapshots"
                raise NotAllowed(text, rule="no-key", fix="run the command where the lab is, or copy the key file")
            await storage.place.claim_for_command()
            compaction = Compaction(storage.store, storage.blobs, storage.hmac_key)
            for run in options.run or await listed_runs(storage.store):
                done = await compaction.compact(run)
                saved = f", snapshot saved at event {done.saved}" if done.saved else ""
                print(f"{run}: {counted(done.rows, 'row')} moved into blobs{saved}")

    must_exist(options.store)
    asyncio.run(work())


def _repair(options: argparse.Namespace) -> None:

    async def work() -> None:
        async with storage_of(options.store) as storage:
            if storage.hmac_key is None:
                text = "this process does not have the lab's key, which is needed to sign a repaired journal"
                raise NotAllowed(text, rule="no-key", fix="run the command where the lab is, or copy the key file")
            if storage.unknown_place:
                raise StoreUnavailable(storage.unknown_place)
            shipping = Shipping(storage.blobs, storage.hmac_key)
            repaired = await repair(storage.store, shipping, options.run, login())
        if repaired is None:
            print(f"the journal of run {options.run} is not damaged, so nothing was changed")
            return
        print(f"the journal of run {options.run} is repaired")
        for text in repaired.left_out:
            print(safe_line(f"not carried over: {text}"))
        place = getattr(storage.blobs, "where", storage.blobs)
        print(f"a copy of the damaged journal is the blob {repaired.copy} in {place}")

    must_exist(options.store)
    asyncio.run(work())


def _gc(options: argparse.Namespace) -> None:

    async def work() -> str:
        labs = storages_of(options.store, options.blobs, options.also, gone=options.forget, dry=options.dry_run)
        async with labs as (first, *others):
            stores = [(storage.store, storage.journal) for storage in (first, *others)]
            found = await swept(first.swept, stores, options.older_than * 3600, options.dry_run)
            scrub = getattr(first.store, "scrub", None)
            if scrub is not None and not options.dry_run and await deletions(first.store) and not await scrub():
                print(f"hexdag-lab: {_STILL_READ}", file=sys.stderr)
        for blob in found.gone if options.dry_run else ():
            print(f"{blob.sha256}  {blob.size:>12,} bytes")
        freed = sum(blob.size for blob in found.gone)
        verb = "can be deleted" if options.dry_run else "deleted"
        young = f", {found.young:,} younger than {options.older_than:g} h" if found.young else ""
        return f"{counted(len(found.gone), 'blob')} of {counted(freed, 'byte')} {verb}; {found.named:,} in use{young}"

    must_exist(options.store)
    print(asyncio.run(work()))


def _versions(text: str) -> int:
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"give a number of versions, at least 1, not {text!r}")
    return int(text)


def _du(options: argparse.Namespace) -> None:

    async def work() -> LabUsage:
        async with storage_of(options.store) as storage:
            if storage.unknown_place:
                raise StoreUnavailable(storage.unknown_place)
            return await usage(storage, options.keep)

    must_exist(options.store)
    found = asyncio.run(work())
    rows: list[tuple[str, ...]] = [("run", "versions", "current", "replaced", "other", "journal")]
    rows += [(run, str(versions), *map(size, sizes)) for run, versions, *sizes, _, _ in found.runs]
    width = max(len(row[0]) for row in rows)
    for first, *others in rows:
        print(first.ljust(width), *(cell.rjust(9) for cell in others))
    store = "" if found.store is None else f", the store's file {size(found.store)}"
    print(f"\nblobs take {size(found.blobs)}{store}")
    if found.histories:
        print(f"{size(found.histories)} of the blobs are the histories of files")
    keep = "" if options.keep == KEEP else f" --keep {options.keep}"
    if replaced := sum(run.replaced for run in found.runs):
        print(f"`hexdag-lab prune{keep}` frees the {size(replaced)} of replaced results")
    if inputs := sum(run.old_inputs for run in found.runs):
        print(f"`hexdag-lab prune{keep} --inputs` frees the {size(inputs)} of replaced inputs, for good")
    if data := sum(run.study_data for run in found.runs):
        print(
            f"`hexdag-lab prune` frees the {size(data)} of data of ended studies; evidence stays, but none can reopen"
        )
    if found.unused:
        print(f"this lab does not use {size(found.unused)} of the blobs; see `hexdag-lab gc --dry-run`")


def _prune(options: argparse.Namespace) -> int:
    with watched(options.store) as lab:
        connection, ids, pruned = connection_of(lab), options.run or [row.id for row in lab.runs()], []
        for run in ids:
            try:
                refuse_study(run)
                disk.mark_pruned(connection, run, options.keep, options.by or lab.owner.id, inputs=options.inputs)
                pruned.append(run)
            except (Refused, SchemaError) as error:  # such as the run of somebody else; the others are still pruned
                print(f"hexdag-lab: {error}", file=sys.stderr)
        if pruned or not ids:
            which = pruned[0] if len(pruned) == 1 else f"{len(pruned)} runs"
            print(f"{which}: {size(disk.collect(connection, f'{which}: pruned'))} freed")
    return 0 if len(pruned) == len(ids) else 2


def _delete(options: argparse.Namespace) -> None:
    with watched(options.store) as lab:
        print(f"{options.run} is deleted: {size(lab.delete(options.run, by=options.by))} freed")
