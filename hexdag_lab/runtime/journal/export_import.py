"""Exports a run to a file, and imports it again, for backups and to move runs between stores of any kind.

The file is a ZIP with the run's journal, its hash chain, its summary with the signed head, and all blobs that these
use, and the same for each of its studies.

All data is copied unchanged, so signatures stay valid, and an audit of the copy gives the same result. The
manifest has the SHA-256 of each part, and a separate file has that of the manifest. Importing executes no code from the
file. Signatures by the key of another lab are kept, and `hexdag-lab audit` shows them.
"""

from __future__ import annotations

import asyncio
import hashlib
import json
import os
import zipfile
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused, SchemaError, StoreUnavailable
from hexdag_lab.core.base.limits import MOST_BLOB, MOST_JOURNALS
from hexdag_lab.core.machine.state import RunState
from hexdag_lab.core.studies.terms import MARK, is_study, parent_of
from hexdag_lab.ports import Blobs, CommitRefused, Row, Store
from hexdag_lab.runtime.stores.common import packed, unpacked

from . import missing_blobs, store_schema
from .blob_collection import names_in_journal
from .held_copy import with_poll_copy
from .journal import Journal, folded
from .run_list import check_not_being_deleted, listed_runs, no_such_run

FORMAT = 1
_WHAT = "hexdag-lab run"
_STAMP = (1980, 1, 1, 0, 0, 0)  # a fixed time, so that equal contents give equal files
MOST_ROWS, MOST_BYTES = 500, 256 * 1024  #: per commit of an import
FIX = "use another copy of the file, or export the run again: hexdag-lab export RUN FILE"


class Moved(NamedTuple):
    """The number of exported or imported rows and blobs, and the blobs that the run needs but lacks."""

    run: str
    rows: int
    blobs: int
    missing: tuple[missing_blobs.Reference, ...] = ()
    dry_run: bool = False


class StudyCopy(NamedTuple):
    """The journal, hash chain and summary of a study in a file."""

    run: str
    rows: list[bytes]
    links: list[bytes]
    summary: bytes


class Package(NamedTuple):
    """A run that was read from a file and checked. `blobs`: their names; `digest`: that of the manifest."""

    run: str
    rows: list[bytes]
    links: list[bytes]
    summary: bytes
    lessons: bytes | None
    blobs: tuple[str, ...]
    digest: str
    studies: tuple[StudyCopy, ...] = ()


# -- export


async def exported(
    store: Store, journal: Journal, blobs: Blobs, run: str, path: Path, *, allow_missing: bool = False
) -> Moved:
    """Write a run to a file. If this fails, no file is left, and an existing one stays as it is.

    Raises:
        Refused: If the run does not exist.
        StoreUnavailable: If it cannot be read, or if it lacks blobs and `allow_missing` is false.
    """
    if is_study(run):
        raise Refused(f"{run} is a study", rule="study", fix=f"export {parent_of(run)}, which includes its studies")
    whole = await journal.whole(run)
    if whole.summary is None:
        raise await no_such_run(store, run, "hexdag-lab runs")
    lessons = await store.get(store_schema.lessons(run))
    rows = [row.data for row in whole.rows]
    parts = {"journal": packed(rows), "chain": packed(whole.links), "summary": whole.summary}
    if lessons is not None:
        parts["lessons"] = lessons.data
    blobs = await asyncio.to_thread(with_poll_copy, blobs, rows)
    journals, ids = [whole.rows], await listed_runs(store)
    studies = [id_ for id_ in ids if is_study(id_) and parent_of(id_) == run]
    for id_ in studies:
        study = await journal.whole(id_)
        journals.append(study.rows)
        parts[f"{id_}/journal"] = packed([row.data for row in study.rows])
        parts[f"{id_}/chain"], parts[f"{id_}/summary"] = packed(study.links), study.summary or b"{}"
    names = set[str]()
    for one in journals:
        names |= await asyncio.to_thread(names_in_journal, [row.data for row in one], blobs=blobs)
    named = await asyncio.to_thread(lambda: sorted(filter(blobs.has, names)))
    missing = await asyncio.to_thread(_missing, journals, blobs)
    if missing and not allow_missing:
        raise StoreUnavailable(
            f"run {run} is not exported, because blobs are missing in {blobs!r}: {missing_blobs.listed(missing)};"
            f" {missing_blobs.FIX}. If they are elsewhere, pass --blobs; to export the rest, pass --allow-missing"
        )
    about: dict[str, object] = {"what": _WHAT, "run": run}
    about |= {"studies": studies} if studies else {}
    if _is_dry_run(whole.summary):
        about["dry_run"] = True
    await asyncio.to_thread(write_package, path, about, parts, named, blobs)
    return Moved(run, sum(map(len, journals)), len(named), missing, _is_dry_run(whole.summary))


def _is_dry_run(summary: bytes) -> bool:
    try:
        return bool(json.loads(summary).get("dry_run"))
    except ValueError, AttributeError:  # a damaged run can still be moved, and its audit says what is wrong
        return False


def _missing(journals: Sequence[Sequence[Row]], blobs: Blobs) -> tuple[missing_blobs.Reference, ...]:
    found: dict[str, missing_blobs.Reference] = {}
    for rows in journals:
        for reference in missing_blobs.missing_blobs(rows, blobs):
            found.setdefault(reference.sha256, reference)
    return tuple(found.values())


def write_package(
    path: Path, about: Mapping[str, object], parts: dict[str, bytes], named: Sequence[str], blobs: Blobs
) -> None:
    """Write some parts and blobs to a file, whose manifest also has `about`."""
    aside = path.with_name(f".{path.name}.part")
    digests = {name: hashlib.sha256(data).hexdigest() for name, data in parts.items()}
    manifest = {**about, "format": FORMAT, "parts": digests, "blobs": list(named)}
    text = json.dumps(manifest, sort_keys=True).encode()
    try:
        with zipfile.ZipFile(aside, "w") as archive:
            add_part(archive, "manifest.json", text)
            add_part(archive, "manifest.sha256", hashlib.sha256(text).hexdigest().encode())
            for name, data in parts.items():
                add_part(archive, name, data)
            for name in named:
                add_part(archive, f"blobs/{name}", blobs.get(name))
        with aside.open("rb+") as file:  # a power cut must not replace an older backup with an empty file
            os.fsync(file.fileno())
        aside.replace(path)
    finally:
        aside.unlink(missing_ok=True)


def add_part(archive: zipfile.ZipFile, name: str, data: bytes) -> None:
    archive.writestr(zipfile.ZipInfo(name, _STAMP), data, zipfile.ZIP_DEFLATED)


# -- import


def opened(path: Path) -> Package:
    """Read and check a file. Raises `SchemaError` if it is damaged, has a newer format, or is no exported run."""
    with reading(path) as archive:
        return _checked(archive)


@contextmanager
def reading(path: Path) -> Iterator[zipfile.ZipFile]:
    """Open an exported file. Whatever is wrong with it raises `SchemaError`."""
    try:
        with zipfile.ZipFile(path) as archive:
            if any(part.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED) for part in archive.infolist()):
                raise zipfile.BadZipFile("a part names an unknown compression")  # each has errors of its own
            _check_sizes(archive)
            yield archive
    except SchemaError as error:
        raise SchemaError(f"{path}: {error}") from error
    except FileNotFoundError as error:
        raise SchemaError(f"{path} does not exist") from error
    except (zipfile.BadZipFile, zlib.error, EOFError, OSError, ValueError, LookupError, TypeError) as error:
        raise SchemaError(f"{path} is not an exported run, or is damaged: {error}; {FIX}") from error
    except (NotImplementedError, RuntimeError, RecursionError) as error:  # zipfile raises these for damaged headers
        raise SchemaError(f"{path} is damaged: {error}; {FIX}") from error


def _check_sizes(archive: zipfile.ZipFile) -> None:
    """Refuse a file that would fill the memory, before anything is unpacked."""
    blobs = [info.file_size for info in archive.infolist() if info.filename.startswith("blobs/")]
    journals = sum(info.file_size for info in archive.infolist()) - sum(blobs)
    sizes = (("its journals have", journals, MOST_JOURNALS), ("one of its blobs has", max(blobs, default=0), MOST_BLOB))
    for what, size, most in sizes:
        if size > most:
            raise SchemaError(
                f"{what} {size:,} bytes when unpacked; the limit is {most:,}; "
                "check that it is the right file, or copy the store and its blobs instead"
            )


def checked_parts(archive: zipfile.ZipFile, what: str) -> tuple[dict[str, Any], dict[str, bytes], str]:
    """Return the manifest of a file, its parts, and the manifest's digest. Its blobs are checked too."""
    text = archive.read("manifest.json")
    digest = hashlib.sha256(text).hexdigest()
    if archive.read("manifest.sha256") != digest.encode():
        raise SchemaError(f"its manifest is damaged; {FIX}")
    manifest: dict[str, Any] = json.loads(text)
    if manifest.get("what") != what:
        raise SchemaError("it is not an exported run")
    if manifest["format"] > FORMAT:
        raise SchemaError(
            f"it has format {manifest['format']}, and this hexdag_lab reads up to {FORMAT}; upgrade hexdag-lab"
        )
    parts = {name: _part(archive, name, wanted) for name, wanted in manifest["parts"].items()}
    for name in manifest["blobs"]:
        _part(archive, f"blobs/{name}", name)
    return manifest, parts, digest


def _checked(archive: zipfile.ZipFile) -> Package:
    """Reads an exported run, and checks its digests and that its studies belong to it."""
    manifest, parts, digest = checked_parts(archive, _WHAT)
    rows, links = _rows(parts["journal"]), _rows(parts["chain"])
    studies = tuple(
        StudyCopy(id_, _rows(parts[f"{id_}/journal"]), _rows(parts[f"{id_}/chain"]), parts[f"{id_}/summary"])
        for id_ in manifest.get("studies", ())
    )
    if foreign := [study.run for study in studies if not study.run.startswith(manifest["run"] + MARK)]:
        raise SchemaError(f"{foreign[0]} is not a study of run {manifest['run']}; {FIX}")
    package = (manifest["run"], rows, links, parts["summary"], parts.get("lessons"), tuple(manifest["blobs"]), digest)
    return Package(*package, studies)


def _rows(part: bytes) -> list[bytes]:
    return [row.data for row in unpacked(0, part)]


def _part(archive: zipfile.ZipFile, name: str, wanted: str) -> bytes:
    """Reads one file of the archive. Raises if it is missing, or if its SHA-256 is not `wanted`."""
    try:
        data = archive.read(name)
    except KeyError:
        raise SchemaError(f"its part {name} is missing; {FIX}") from None
    except (zipfile.BadZipFile, zlib.error, EOFError) as error:
        raise SchemaError(f"its part {name} is damaged: {error}; {FIX}") from error
    if hashlib.sha256(data).hexdigest() != wanted:
        raise SchemaError(f"its part {name} does not match its digest; {FIX}")
    return data


async def imported(store: Store, blobs: Blobs, path: Path) -> Moved:
    """Import a run from a file into a store. If this is interrupted, it can be repeated.

    Raises `SchemaError` if the file cannot be used or has rows that are too large for this store, and `Refused` if the
    run already exists. The store is then unchanged."""
    package = await asyncio.to_thread(opened, path)
    copies: list[Package | StudyCopy] = [package, *package.studies]
    journals = [[Row(seq, data) for seq, data in enumerate(copy.rows, 1)] for copy in copies]
    for copy, rows in zip(copies, journals, strict=True):
        folded(copy.run, RunState(), rows)
        _check_fits(store, copy)
    await check_not_being_deleted(store, package.run)
    value = await store.get(store_schema.importing(package.run))
    if await store.get(store_schema.summary(package.run)) is not None:
        text = f"run {package.run} already exists in this store"
        raise Refused(text, rule="run-exists", fix="import it into another store")
    begun = value is not None and value.data.decode() == package.digest
    if not begun and (value is not None or await store.read(store_schema.journal(package.run), 0, 1)):
        text = f"this store has a partial import of another run {package.run}"
        raise Refused(text, rule="run-exists", fix="finish that import first, or import this run into another store")
    await asyncio.to_thread(put_blobs, path, package.blobs, blobs)
    await _journal(store, package, 0 if value is None else value.rev)
    missing = await asyncio.to_thread(_missing, journals, blobs)
    return Moved(package.run, sum(map(len, journals)), len(package.blobs), missing, _is_dry_run(package.summary))


def _check_fits(store: Store, package: Package | StudyCopy) -> None:
    largest, most = max(map(len, [*package.rows, package.summary])), store.limits.value
    if largest > most:
        raise SchemaError(
            f"run {package.run} has a row of {largest:,} bytes, and this store takes at most {most:,}; use another one"
        )


def put_blobs(path: Path, names: Iterable[str], blobs: Blobs) -> None:
    """Store the blobs of an exported file."""
    with zipfile.ZipFile(path) as archive:
        for name in names:
            blobs.put(_part(archive, f"blobs/{name}", name))


async def _journal(store: Store, package: Package, rev: int) -> None:
    """Append the missing rows. The last commit adds the run to the list of runs."""
    key, summary, mark = store_schema.importing(package.run), store_schema.summary(package.run), package.digest.encode()
    copies: list[Package | StudyCopy] = [package, *package.studies]
    for copy in copies:
        for stream, rows in ((store_schema.journal(copy.run), copy.rows), (store_schema.chain(copy.run), copy.links)):
            done = await _count(store, stream)
            for batch in batches(rows[done:]):
                rev = _done(await store.commit({key: rev, summary: 0}, {key: mark}, {stream: batch}), package.run)
    for study in package.studies:
        written = {key: mark, store_schema.summary(study.run): study.summary}
        rev = _done(await store.commit({key: rev, summary: 0}, written), package.run)
    puts: dict[str, bytes | None] = {key: None, summary: package.summary}
    if package.lessons is not None:
        puts[store_schema.lessons(package.run)] = package.lessons
    listed = {store_schema.RUNS: [copy.run.encode() for copy in copies]}
    _done(await store.commit({key: rev, summary: 0}, puts, listed), package.run)


async def _count(store: Store, stream: str) -> int:
    count = 0
    while rows := await store.read(stream, count):
        count = rows[-1].seq
    return count


def batches(rows: Sequence[bytes]) -> Iterator[list[bytes]]:
    """Yield rows in portions that fit into one commit."""
    batch, size = list[bytes](), 0
    for row in rows:
        if batch and (len(batch) == MOST_ROWS or size + len(row) > MOST_BYTES):
            yield batch
            batch, size = [], 0
        batch.append(row)
        size += len(row)
    if batch:
        yield batch


def _done(answer: int | CommitRefused, run: str) -> int:
    if isinstance(answer, CommitRefused):
        text = f"another process has imported or started run {run} at the same time"
        raise Refused(text, rule="run-exists", fix="check its state with hexdag-lab runs")
    return answer
