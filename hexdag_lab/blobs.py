"""`FileBlobs`: stores large values by their hash, at any URL that fsspec supports: file://, memory://, s3://, ...

The path of a blob is `sha256[:2]/sha256` below the URL. On a local disk, a blob is written to a temporary file, synced
and renamed, so that a crash or power cut never leaves a partial one. Write a blob before you commit a reference to it:
an unused blob is harmless, a missing one is not. Every read checks the hash.
"""

from __future__ import annotations

import hashlib
import os
import re
import secrets
import sys
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext, suppress
from datetime import datetime
from pathlib import Path
from typing import Any

from .core.base.errors import StoreUnavailable
from .core.base.urls import without_secrets
from .ports import Blobs, ListedBlob
from .support.own_traffic import own_traffic

_NAME = re.compile("[0-9a-f]{64}")
_RENEWED = ".renewed"  # an empty file beside a remote blob, whose own time could only be set by a new upload
#: They have no folders, and `makedirs` would create a bucket whose name is misspelt.
_BUCKETS = frozenset({"abfs", "abfss", "az", "gcs", "gs", "oci", "oss", "s3", "s3a"})
_STORES, _LABS = "used-by", "labs"  # folders with one file for each user of the blobs
CLOSE_SECONDS = 1.0  #: that a closing lab waits for writes under way


def blobs_of(url: str | os.PathLike[str] | Blobs) -> Blobs:
    """A blob store for a URL or path; an existing blob store is returned as it is."""
    return FileBlobs(url) if isinstance(url, str | os.PathLike) else url


class WriteGate:
    """Keeps the threads that outlive their lab from writing to its folder, which the user may be removing."""

    def __init__(self) -> None:
        self._writers = set[int]()  # without a lock, which an interrupted node could leave locked
        self._is_closed = False

    def put(self, blobs: Blobs, data: bytes) -> str:
        """As `Blobs.put`. After `close` it drops the data, since no reference to it can be journaled any more."""
        try:
            self._writers.add(threading.get_ident())
            return hashlib.sha256(data).hexdigest() if self._is_closed else blobs.put(data)
        finally:
            self._writers.discard(threading.get_ident())

    def close(self) -> None:
        """Let no further write begin, and give those under way a moment."""
        self._is_closed = True
        give_up = time.monotonic() + CLOSE_SECONDS
        while self._writers and time.monotonic() < give_up:
            time.sleep(0.005)


class FileBlobs:
    """Blobs below one URL. A local path is made absolute, so that it is valid in every process of the host."""

    def __init__(self, url: str | os.PathLike[str]) -> None:
        # slow to import, and not needed without blobs
        from fsspec.core import url_to_fs
        from fsspec.implementations.local import LocalFileSystem

        self.url = os.fspath(url)
        try:
            fs, root = url_to_fs(self.url, use_listings_cache=False)
        except ImportError as error:
            raise StoreUnavailable(f"a package for blobs at {self.where} is not installed: {error}") from error
        except ValueError as error:
            text = f"invalid URL for blobs {self.url!r}: {error}; use file:///path, memory://name or s3://bucket/path"
            raise ValueError(without_secrets(text, self.url)) from None
        except Exception as error:  # some file systems connect at once
            raise self._unavailable("cannot reach the blobs", error, "check access, then retry") from None
        self._fs: Any = fs
        self._root = root.rstrip("/")
        self._local = isinstance(fs, LocalFileSystem)
        self._made = False
        if self._local:
            self.url = fs.unstrip_protocol(root)

    @property
    def where(self) -> str:
        """The URL without secrets, for messages."""
        return without_secrets(self.url, self.url)

    @property
    def folder(self) -> Path | None:
        """The folder on a local or mounted disk, or None for any other place."""
        return Path(self._root) if self._local else None

    def exists(self) -> bool:
        """Return whether the place exists."""
        with self._failing("cannot reach the blobs"):
            return bool(self._fs.exists(self._root))

    def turn_to(self, url: str) -> None:
        """Switch this object to another URL, for everything that uses it."""
        vars(self).update(vars(FileBlobs(url)))

    def __repr__(self) -> str:
        return f"FileBlobs({self.where!r})"

    def __reduce__(self) -> tuple[type[FileBlobs], tuple[str]]:
        return FileBlobs, (self.url,)

    def put(self, data: bytes) -> str:
        """Store bytes and return their SHA-256. A damaged blob with that hash is replaced."""
        sha256 = hashlib.sha256(data).hexdigest()
        path = self._path(sha256)
        with suppress(Exception):  # it does not exist, or cannot be read: then write it
            is_there = self._local and os.access(path, os.F_OK)  # a remote one is not downloaded
            if is_there and self._read(path) == data and self.renew(sha256):
                return sha256
        fix = "free some space, or make it writable" if self._local else "check its name and your access, then retry"
        with self._failing(f"cannot write {len(data):,} bytes", fix, "to"):
            self._write(path, data)
        return sha256

    def get(self, sha256: str) -> bytes:
        """The bytes of a blob, after a check of their hash."""
        if not _NAME.fullmatch(sha256):
            raise StoreUnavailable(f"{sha256!r} is not the name of a blob, which is a SHA-256 in hexadecimal")
        with self._failing(f"cannot read blob {sha256}"):
            try:
                data = self._read(self._path(sha256))
            except FileNotFoundError:
                raise StoreUnavailable(
                    f"blob {sha256} is missing at {self.where}; restore it from a copy, or run its node again;"
                    " run.reload(function) restores lost code"
                ) from None
        found = hashlib.sha256(data).hexdigest()
        if found != sha256:
            raise StoreUnavailable(
                f"blob {sha256} at {self.where} is damaged: it has {len(data):,} bytes with the SHA-256 {found};"
                " restore it from a copy, or run its node again, which writes it again"
            )
        return data

    def has(self, sha256: str) -> bool:
        """Whether a blob exists. Only `get` checks that it is intact."""
        with self._failing(f"cannot look for blob {sha256}"):
            return bool(_NAME.fullmatch(sha256) and self._fs.exists(self._path(sha256)))

    def listed(self) -> Iterator[ListedBlob]:
        """All blobs, with the modification times of their files."""
        found = {}
        with self._failing("cannot list the blobs"), suppress(FileNotFoundError):
            found = self._fs.find(self._root, detail=True)
        for path, info in sorted(found.items()):
            name = path.rpartition("/")[2]
            if _NAME.fullmatch(name) and path == self._path(name):
                at = max(self._put_at(file, found[file]) for file in (path, path + _RENEWED) if file in found)
                yield ListedBlob(name, int(info.get("size") or 0), at)

    def _put_at(self, path: str, info: Mapping[str, Any]) -> float:
        """The modification time of a file; the current time if it is unknown."""
        at = info.get("mtime", info.get("LastModified", info.get("updated")))
        if at is None:
            with suppress(OSError, NotImplementedError):  # not every file system of fsspec knows it
                at = self._fs.modified(path)
        return at.timestamp() if isinstance(at, datetime) else float(at) if isinstance(at, int | float) else time.time()

    def remove(self, sha256: str) -> None:
        """Delete a blob if it exists. Raises `StoreUnavailable` if that is not permitted."""
        with self._failing(f"cannot delete blob {sha256}"), suppress(FileNotFoundError):
            self._fs.rm_file(self._path(sha256))
            if not self._local:
                self._fs.rm_file(self._path(sha256) + _RENEWED)

    def renew(self, sha256: str) -> bool:
        """Mark a blob as about to be used again, so that no collection deletes it. Returns whether it exists."""
        self.touch(sha256)
        return self.has(sha256)

    def touch(self, sha256: str) -> bool:
        """Give a blob the current time. Returns False if it is missing, or if its time cannot be set."""
        path = self._path(sha256)
        with self._failing(f"cannot look for blob {sha256}"):
            if self._local:
                with suppress(OSError), _locked(Path(path).parent):
                    os.utime(path)
                    return True
            elif self.has(sha256):
                self._fs.pipe_file(path + _RENEWED, b"")
                return True
        return False

    def remove_unless_renewed(self, blob: ListedBlob) -> bool:
        """Delete a blob unless it was written or renewed since it was listed. Returns whether it was deleted.

        On a disk, nobody can renew it between the check and the deletion. Other places have no locks."""
        path = self._path(blob.sha256)
        lock = _locked(Path(path).parent) if self._local else nullcontext()
        with self._failing(f"cannot delete blob {blob.sha256}"), suppress(FileNotFoundError), lock:
            files = [path] if self._local or not self._fs.exists(path + _RENEWED) else [path, path + _RENEWED]
            if max(self._put_at(file, self._fs.info(file)) for file in files) <= blob.at:
                self.remove(blob.sha256)
                return True
        return False

    # -- the labs that use these blobs: see `lab.connection.blob_users`

    def use_for(self, store: str) -> None:
        """Register the URL of a store whose labs keep blobs here. Raises `StoreUnavailable` if that fails."""
        self._add_entry(_STORES, store)

    def used_by(self, *, strict: bool = True) -> tuple[str, ...]:
        """Return the URLs of the registered stores, sorted.

        Args:
            strict: Whether a damaged entry is an error. Otherwise it is skipped.

        Raises:
            StoreUnavailable: If an entry cannot be read, so that it is not known which blobs are in use.
        """
        return self._entries(_STORES, strict)

    def remove_store(self, store: str) -> None:
        """Undo `use_for`."""
        self._remove_entry(_STORES, store)

    def add_lab(self, entry: str) -> None:
        """Register a lab by an entry that tells it apart from other labs with the same URL."""
        self._add_entry(_LABS, entry)

    def labs(self, *, strict: bool = True) -> tuple[str, ...]:
        """Return the entries of the registered labs, sorted. Damaged entries are treated as in `used_by`."""
        return self._entries(_LABS, strict)

    def remove_lab(self, entry: str) -> None:
        """Undo `add_lab`."""
        self._remove_entry(_LABS, entry)

    def _entry_path(self, folder: str, text: str) -> str:
        return f"{self._root}/{folder}/{hashlib.sha256(text.encode()).hexdigest()}"

    def _add_entry(self, folder: str, text: str) -> None:
        path = self._entry_path(folder, text)
        with self._failing(
            "cannot register this lab as a user of the blobs", "check its name, and make that place writable"
        ):
            with suppress(FileNotFoundError):
                if self._read(path) == text.encode():
                    return
            self._write(path, text.encode())

    def _remove_entry(self, folder: str, text: str) -> None:
        with self._failing("cannot unregister a user of the blobs"), suppress(FileNotFoundError):
            self._fs.rm_file(self._entry_path(folder, text))

    def _entries(self, folder: str, strict: bool) -> tuple[str, ...]:
        found, root = list[str](), f"{self._root}/{folder}"
        with self._failing("cannot read which stores use the blobs"):
            for path in self._fs.ls(root, detail=False) if self._fs.exists(root) else ():
                name = path.rpartition("/")[2]
                if not _NAME.fullmatch(name):
                    continue
                text = self._read(path).decode(errors="replace")
                if self._entry_path(folder, text).endswith(name):
                    found.append(text)
                elif strict:
                    raise StoreUnavailable(
                        f"{path} is damaged; it registers a store whose labs keep blobs here. Open each of these labs"
                        " once to repair it. If it is still damaged then, its lab no longer exists, and you can delete"
                        " the file"
                    )
        return tuple(sorted(found))

    # -- files

    @contextmanager
    def _failing(self, what: str, fix: str = "check access, then retry", word: str = "at") -> Iterator[None]:
        """Turn any error of the file system into `StoreUnavailable`. Remote ones raise more than `OSError`."""
        try:
            with own_traffic():
                yield
        except StoreUnavailable:
            raise
        except Exception as error:
            raise self._unavailable(what, error, fix, word) from (error if self.where == self.url else None)

    def _unavailable(self, what: str, error: Exception, fix: str, word: str = "at") -> StoreUnavailable:
        reason = str(error) or type(error).__name__
        return StoreUnavailable(without_secrets(f"{what} {word} {self.url}: {reason}; {fix}", self.url))

    def _path(self, sha256: str) -> str:
        return f"{self._root}/{sha256[:2]}/{sha256}"

    def _write(self, path: str, data: bytes) -> None:
        if self._local:
            # Create the folder only once. When a lab in memory is closed, its folder is deleted and must stay so, even
            # if a write is still in progress.
            if not self._made:
                Path(self._root).mkdir(parents=True, exist_ok=True)
                self._made = True
            _write_durably(Path(path), data)
        else:
            if self.url.rpartition("::")[2].partition("://")[0] not in _BUCKETS:
                self._fs.makedirs(path.rpartition("/")[0], exist_ok=True)
            self._fs.pipe_file(path, data)

    def _read(self, path: str) -> bytes:
        return bytes(self._fs.cat_file(path))


def _write_durably(path: Path, data: bytes) -> None:
    """Write to a temporary file, sync, rename, sync the directory: a crash or power cut leaves no partial file."""
    folder = path.parent
    new_folder = not folder.is_dir()
    if new_folder:
        folder.parent.mkdir(exist_ok=True)
        folder.mkdir(exist_ok=True)
    temporary = folder / f".{secrets.token_hex(8)}.part"
    try:
        with temporary.open("xb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        with _locked(folder):
            temporary.replace(path)
    except BaseException:
        temporary.unlink(missing_ok=True)
        raise
    _sync_folder(folder)
    if new_folder:
        _sync_folder(folder.parent)


@contextmanager
def _locked(folder: Path) -> Iterator[None]:
    """Keep other processes from deleting or renewing the blobs of a folder, where the file system has locks."""
    # Not `filelock`, which needs a file among the blobs, and write access to it for every user of the lab.
    if sys.platform == "win32":
        yield
    else:
        import fcntl

        handle = os.open(folder, os.O_RDONLY)
        try:
            with suppress(OSError):
                fcntl.flock(handle, fcntl.LOCK_EX)
            yield
        finally:
            with suppress(OSError):
                fcntl.flock(handle, fcntl.LOCK_UN)  # closing is not enough if another thread has forked
            os.close(handle)


def _sync_folder(folder: Path) -> None:
    if os.name != "posix":
        return  # not possible on Windows, and not needed there
    handle = os.open(folder, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)
