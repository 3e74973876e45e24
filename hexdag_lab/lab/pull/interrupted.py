"""Keeps a pull whole when its process ends: a signal rolls it back at once, and after a kill the next command does.

While a pull writes, a locked record lists its files. A record that nobody locks was left by a killed pull.
"""

from __future__ import annotations

import fcntl
import json
import os
import secrets
import signal
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from hashlib import sha256
from itertools import count
from pathlib import Path
from typing import NamedTuple

from hexdag_lab.core.base.wording import listed

_RECORD = ".hexdag-pull-"


class _Written(NamedTuple):
    """A file of a pull, with the digests of its old and its new content."""

    file: Path
    old: str
    new: str


def staged_for(file: Path) -> Path:
    """Return where a file's new content waits."""
    return file.with_name(f".{file.name}.hexdag-new")


def backup_of(file: Path) -> Path:
    """Return where a file's old content is kept during a pull."""
    return file.with_name(f".{file.name}.hexdag-old")


@contextmanager
def hangup_as_interrupt() -> Iterator[None]:
    """Let a closed terminal and `kill` raise `KeyboardInterrupt`, unless the program handles or ignores them."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    numbers = [number for number in (signal.SIGHUP, signal.SIGTERM) if signal.getsignal(number) is signal.SIG_DFL]

    def interrupt(*_: object) -> None:
        for number in numbers:  # the terminal and the shell both send one, and the second would end the rollback
            signal.signal(number, signal.SIG_IGN)
        raise KeyboardInterrupt

    try:
        for number in numbers:
            signal.signal(number, interrupt)
        yield
    finally:
        for number in numbers:
            signal.signal(number, signal.SIG_DFL)


@contextmanager
def recorded(new: Mapping[str, bytes], old: Mapping[str, bytes]) -> Iterator[None]:
    """Keep a record of some files where the next command looks: beside them, and in the working directory above."""
    written = [_Written(Path(name).resolve(), _digest(old[name]), _digest(new[name])) for name in new]
    folders = {entry.file.parent for entry in written}
    with suppress(OSError):  # the working directory was deleted
        folders |= {Path.cwd()} & {parent for entry in written for parent in entry.file.parents}
    name = _RECORD + secrets.token_hex(4)
    with ExitStack() as stack:
        for folder in folders:
            files = [(os.path.relpath(entry.file, folder), entry.old, entry.new) for entry in written]
            copies = [os.path.relpath(other, folder) for other in folders]
            # If a file's own folder cannot be written, the pull says so itself.
            with suppress(OSError):
                record = stack.enter_context((folder / name).open("xb", buffering=0))
                stack.callback((folder / name).unlink, missing_ok=True)
                fcntl.flock(record, fcntl.LOCK_EX)  # `filelock` needs a second file, which a kill would leave behind
                record.write(json.dumps({"files": files, "copies": copies}).encode())
        yield


def recover(folder: Path) -> list[str]:
    """Roll back the killed pulls of a folder, and remove their hidden files. Return what the owner should know."""
    notes: list[str] = []
    with suppress(OSError):
        for path in sorted(folder.glob(f"{_RECORD}*")):
            with suppress(OSError), path.open("r+b") as record:  # it still runs, or is not ours to clean up
                fcntl.flock(record, fcntl.LOCK_EX | fcntl.LOCK_NB)
                if os.fstat(record.fileno()).st_uid == os.getuid():
                    notes += _recover(path, record.read())
    return notes


def _recover(record: Path, data: bytes) -> list[str]:
    """Roll back a killed pull unless it had written all its files, and return notes for the user."""
    folder = record.parent
    try:
        fields = json.loads(data)
        written = [_Written(folder / name, old, new) for name, old, new in fields["files"]]
        copies = [folder / other / record.name for other in fields["copies"]]
    except ValueError, LookupError, TypeError:  # it was killed before it had touched a file
        record.unlink()
        return []
    if all(_digest_of(entry.file) == entry.new for entry in written):
        notes = [f"a pull was killed after it had written {_names(written)}, so nothing is missing"]
    else:
        try:
            remarks = [remark for entry in written if (remark := _roll_back(entry))]
        except OSError as error:
            return [f"a pull into {_names(written)} was killed, and cannot be rolled back: {error}"]
        notes = [f"a pull into {_names(written)} was killed, and has been rolled back; pull again", *remarks]
    hidden = [path for entry in written for path in (staged_for(entry.file), backup_of(entry.file))]
    for path in (*hidden, *copies, record):
        path.unlink(missing_ok=True)
    return notes


def _roll_back(written: _Written) -> str:
    """Give a file its old content. One that was edited since stays, and a sentence says so."""
    file = written.file
    backup = backup_of(file)
    now = _digest_of(file)
    if now == written.old or _digest_of(backup) != written.old:  # a file is not touched before its backup is whole
        return ""
    if now == written.new:
        with file.open("r+b") as target:  # in place, so that its links and its owner stay
            target.write(backup.read_bytes())
            target.truncate()
            os.fsync(target.fileno())
        return ""
    names = (file.with_name(f"{file.name}.before-pull{number or ''}") for number in count())
    copy = backup.rename(next(name for name in names if not name.exists()))
    return f"{file.name} has changed since, so it stays as it is; its text from before that pull is in {copy}"


def _names(written: Iterable[_Written]) -> str:
    return listed([entry.file.name for entry in written])


def _digest(data: bytes) -> str:
    return sha256(data).hexdigest()


def _digest_of(file: Path) -> str:
    return _digest(file.read_bytes()) if file.is_file() else ""
