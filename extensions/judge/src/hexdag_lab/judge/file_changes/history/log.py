"""`HistoryLog`: reads the journal of a file's history into versions, and appends to it."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.serial import dumps, loads
from hexdag_lab.core.evidence.file_history import (
    AnswersRecorded,
    ColumnAnswered,
    FileBytesSaved,
    FileTextUpdated,
    FileVersionAccepted,
    FileVersionRecorded,
    FileVersionScored,
    FixRunStarted,
    HistoryEvent,
    StoredCode,
)
from hexdag_lab.lab.connection.connection import Connection
from hexdag_lab.ports import Row
from hexdag_lab.runtime.journal.file_journal import HistoryEntry, read_index, write_index

from .chain import HistoryHead, append_rows, read_rows
from .code import FileCode
from .locating import entry_at, entry_of, free_id
from .old_runs import OldVersion, old_versions
from .shelf import Shelf
from .version import FileVersion

Connect = Callable[[], AbstractContextManager[Connection]]
"""Gives the open connection of a lab. A history outlives the call that has opened it."""

_log = logging.getLogger(__name__)


class HistoryLog:
    """What the store knows of one file.

    Attributes:
        versions: By number, the oldest first.
        stored: By number, the blobs with the code of each version.
        results: By key, the blobs of the predictions that comparisons have left.
        saved: By number, the files that a restore has last saved of that version.
        fix_runs: The ids of the runs for its fixes.
        answers: By column, whether the user knows it at prediction time.
        answer_batches: The blobs with the answers of language models, the oldest first.
        seq: The number of rows that were read.
        shelf: The lab's blobs.
        home: The lab's folder.
        owner: The lab's owner.
    """

    shelf: Shelf
    home: Path
    owner: str

    def __init__(
        self,
        connect: Connect,
        path: Path,
        entry: HistoryEntry | None = None,
        *,
        connect_to_write: Connect | None = None,
    ) -> None:
        self.connect = connect
        self._connect_to_write = connect_to_write or connect
        self.path = path
        self.entry = entry
        self.versions: dict[int, FileVersion] = {}
        self.stored: dict[int, StoredCode] = {}
        self.results: dict[str, str] = {}
        self.saved: dict[int, FileBytesSaved] = {}
        self.fix_runs: list[str] = []
        self.answers: dict[str, bool] = {}
        self.answer_batches: list[str] = []
        self.seq = 0
        self._old: list[OldVersion] = []
        self._lock = threading.RLock()  # a screen refreshes it while a check records
        self.refresh()

    @property
    def latest(self) -> FileVersion | None:
        """The last version; None in an empty history."""
        return next(reversed(self.versions.values()), None)

    def has_secrets_of(self, number: int) -> bool:
        """Return whether the code of a version has its secrets. Without the key that has encrypted them, it has not."""
        return number in self.stored and self.shelf.has_secrets_of(self.stored[number])

    def refresh(self) -> None:
        """Read what has been recorded since."""
        with self._lock, self.connect() as connection:
            self._read(connection)

    def append(self, decide: Callable[[], Sequence[HistoryEvent]]) -> None:
        """Record the events that a function makes of the history as it is now. It is called again after a race."""
        with self._lock, self._connect_to_write() as connection:
            self._use_lab_of(connection)
            if not connection.leads:  # a leader has done so; gc deletes nothing until a lab claims its blobs
                connection.run(connection.place.claim_for_command())
            id_ = self._enter_in_index(connection)
            while True:
                head = self._read(connection)
                assert head is not None
                rows = [dumps(event) for event in (*self._events_of_old_runs(), *decide())]
                if not rows:
                    return
                if connection.run(append_rows(connection.store, id_, head, rows, self.shelf.hmac_key)):
                    self._read(connection)
                    return

    def _enter_in_index(self, connection: Connection) -> str:
        """List the file at its present path, and return the id of its history."""
        while True:
            index = connection.run(read_index(connection.store))
            known = self.entry or self._find(index.entries)
            entry = entry_at(free_id(self.path, index.entries) if known is None else known.id, self.path, self.home)
            entries = {other.id: other for other in index.entries} | {entry.id: entry}
            if entry in index.entries or connection.run(write_index(connection.store, index, entries.values())):
                self.entry = entry
                return entry.id

    def _find(self, entries: Sequence[HistoryEntry]) -> HistoryEntry | None:
        return entry_of(entries, self.path, self.home, self._latest_code_of)

    def _latest_code_of(self, entry: HistoryEntry) -> FileCode | None:
        latest = HistoryLog(self.connect, self.path, entry).latest
        return None if latest is None else latest.stored_code

    def _use_lab_of(self, connection: Connection) -> None:
        """Take the blobs, key, folder and owner from a connection. The store may be new since the last read."""
        self.shelf = Shelf(connection.shipping.blobs, connection.shipping.key)
        self.home = connection.place.home.resolve()
        self.owner = connection.owner.id

    def _read(self, connection: Connection) -> HistoryHead | None:
        """Read and apply the journal's new rows, and return its head, or None if the file has no history."""
        self._use_lab_of(connection)
        self.entry = self.entry or self._find(connection.run(read_index(connection.store)).entries)
        head = None
        rows: list[Row] = []
        if self.entry is not None:
            head, rows = connection.run(read_rows(connection.store, self.entry.id, self.seq))
        if rows and self._old:  # they begin with those versions
            self._old = []
            self.versions = {}
        self._fold(rows)
        if not self.seq and not self._old:
            self._show_old_runs(connection)
        return head

    def _show_old_runs(self, connection: Connection) -> None:
        """List the studies from before there were histories as versions. They are recorded with the next event.

        Reading a history must not write to it.
        """
        self._old = old_versions(connection, self.path)
        for number, old in enumerate(self._old, 1):
            version = FileVersion(
                number,
                old.at,
                old.by,
                old.title,
                old.origin,
                read_code=old.read,
                previous=self.latest,
                shelf=self.shelf,
            )
            self.versions[number] = version
            for event in old.score_events(number):
                version.add_score(event)

    def _events_of_old_runs(self) -> Iterator[HistoryEvent]:
        for number, old in enumerate(self._old, 1):
            yield FileVersionRecorded(old.at, number, old.by, old.title, self.shelf.put_code(old.code), old.origin)
            yield from old.score_events(number)

    def _fold(self, rows: Iterable[Row]) -> None:
        for row in rows:
            self.seq = row.seq
            try:
                self._apply(loads(row.data))
            except (SchemaError, KeyError) as error:  # each other row still stands by itself
                _log.warning("row %d in the history of %s cannot be read: %s", row.seq, self.path.name, error)

    def _apply(self, event: HistoryEvent) -> None:
        """Update the versions, scores and answers in memory with one event of the journal."""
        match event:
            case FileVersionRecorded(at, number, by, title, code, origin):
                read_code = partial(self.shelf.code, code, self.path)
                self.stored[number] = code
                self.versions[number] = FileVersion(
                    number,
                    at,
                    by,
                    title,
                    origin,
                    read_code=read_code,
                    previous=self.latest,
                    shelf=self.shelf,
                    awaits_acceptance=event.awaits_acceptance,
                )
            case FileVersionAccepted():
                self.versions[event.number].mark_accepted()
            case FileTextUpdated():
                self.versions[event.number].update_text(partial(self.shelf.code, event.code, self.path))
                self.stored[event.number] = event.code
            case FileVersionScored():
                self.versions[event.number].add_score(event)
                self.results.update(event.results)
            case FileBytesSaved():
                self.saved[event.number] = event
            case AnswersRecorded():
                self.answer_batches.append(event.calls)
            case FixRunStarted():
                self.fix_runs.append(event.run)
            case ColumnAnswered(column=column, is_known=None):
                self.answers.pop(column, None)
            case ColumnAnswered(column=column, is_known=is_known):
                self.answers[column] = bool(is_known)
