"""`FileHistory`: the versions of a notebook or script, whoever has made them."""

from __future__ import annotations

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, overload

from hexdag_lab.core.base import screens
from hexdag_lab.core.base.errors import Refused, StoreUnavailable
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import counted
from hexdag_lab.core.evidence.file_check import FileCheck, finite
from hexdag_lab.core.evidence.file_history import (
    AnswersRecorded,
    ColumnAnswered,
    FileVersionAccepted,
    FileVersionScored,
    FixRunStarted,
    HistoryEvent,
    RecordedScore,
    VersionOrigin,
)
from hexdag_lab.core.evidence.finding import first_mistake
from hexdag_lab.core.studies.plan_parts import HoldoutUses
from hexdag_lab.lab.kernel import in_kernel, public_names
from hexdag_lab.lab.tracebacks import short_refusals

from .code import FileCode
from .log import HistoryLog
from .recording import record_code, record_score
from .restore import Restored, recover_files, restore
from .text import answer_lines, history_lines
from .uses import find_uses
from .version import FileVersion

MAX_ANSWER_BATCHES = 100  #: the answers of earlier runs are not replayed


class FileHistory(Sequence[FileVersion]):
    """The versions of a notebook or script, the oldest first. Print it to read it.

    Example:
        >>> history = hx.history("churn.ipynb")
        >>> [(v.number, v.by, v.title, v.value, v.verdict) for v in history]
        >>> history.restore(1)
    """

    def __init__(self, log: HistoryLog) -> None:
        self._log = log

    # -- reading

    @property
    def path(self) -> Path:
        """Where the file is now."""
        return self._log.path

    @property
    def name(self) -> str:
        """Its path from the project's folder, which tells it from other files of the same name.

        :meta private:"""
        project = self._log.home.parent if self._log.home.name == ".hexdag" else self._log.home
        return Path(os.path.relpath(self.path, project)).as_posix()

    @property
    def owner(self) -> str:
        """The owner of the lab in which it was opened.

        :meta private:"""
        return self._log.owner

    @property
    def runs(self) -> tuple[str, ...]:
        """The ids of the runs of its studies and fixes."""
        of_versions = (run for version in self for run in version.runs)
        return tuple(dict.fromkeys([*of_versions, *self._log.fix_runs]))

    @property
    def revision(self) -> int:
        """A number that grows with all that is recorded.

        :meta private:"""
        return self._log.seq

    @property
    def answers(self) -> dict[str, bool]:
        """By column, whether you know it when you predict. Later studies hide a column whose answer is False."""
        return dict(self._log.answers)

    def answer(self, column: str, is_known: bool | None) -> None:
        """Say whether you know a column when you predict. It counts from the next study on.

        Args:
            column: Its name in your table.
            is_known: True or False. With None, you are asked again.
        """
        if type(column) is not str or type(is_known) not in (bool, type(None)):
            given = f"{column!r} and {is_known!r}"
            raise TypeError(f'give a name and True, False or None, as in answer("paid", False), not {given}')
        self._log.append(lambda: [ColumnAnswered(time.time(), self.owner, column, is_known)])

    def accept(self, number: int) -> FileVersion:
        """Keep a version although its check has not said so. Each edit is compared with the latest accepted version.

        No file changes. To bring back the code of a version, use `restore`.

        Args:
            number: The version.

        Returns:
            That version.

        Raises:
            Refused: If there is no such version.

        Example:
            >>> hx.history("churn.ipynb").accept(5)
        """
        with short_refusals():
            self.refresh()
            number = self.version(number).number
            self._log.append(lambda: [FileVersionAccepted(time.time(), number, self.owner)])
            return self.version(number)

    def refresh(self) -> None:
        """Read what has been recorded since it was opened."""
        self._log.refresh()

    def version(self, number: int) -> FileVersion:
        """Return the version with this number.

        Raises:
            Refused: If there is none.
        """
        if isinstance(number, bool) or not hasattr(number, "__index__"):
            raise TypeError(f"a version is named by its number, as in 1, not by {number!r}")
        for version in self:
            if version.number == number:
                return version
        if not self:
            fix = f"check it first: hexdag-lab check {self.path.name}"
        else:
            fix = "it has only version 1" if len(self) == 1 else f"choose one from 1 to {self[-1].number}"
        raise Refused(f"{self.path.name} has no version {number}", rule="unknown-version", fix=fix)

    def result(self, key: str) -> bytes | None:
        """Return what an earlier comparison has left under this key; None if it is gone.

        :meta private:"""
        with suppress(KeyError, StoreUnavailable):
            return self._log.shelf.blobs.get(self._log.results[key])
        return None

    def uses_of(self, test_rows: str, predictions: str) -> HoldoutUses:
        """Return the uses of some test rows, with that by the latest version, which makes these `predictions`.

        :meta private:"""
        return find_uses(self._log, test_rows, predictions)

    def answer_batches(self) -> Iterator[bytes]:
        """Yield the answers of language models that its latest runs have got, the oldest first.

        :meta private:"""
        for blob in self._log.answer_batches[-MAX_ANSWER_BATCHES:]:
            with suppress(KeyError, StoreUnavailable):
                yield self._log.shelf.blobs.get(blob)

    # -- recording

    def record_answers(self, batch: bytes) -> None:
        """Keep answers that a run of any version has got.

        :meta private:"""
        self._log.append(lambda: [AnswersRecorded(time.time(), self._log.shelf.blobs.put(batch))])

    def record(
        self, code: FileCode, *, by: str | None = None, title: str = "", origin: VersionOrigin = "edit"
    ) -> FileVersion:
        """Return the version that has this code now: the latest one, or else a new one. `read_code` gives the code.

        :meta private:"""
        return record_code(self._log, code, by=by, title=title, origin=origin)

    def record_check(
        self, number: int, check: FileCheck, results: Mapping[str, bytes], *, is_accepted: bool | None = None
    ) -> None:
        """Keep what a check has found in a version, and the predictions that later comparisons may reuse.

        :meta private:"""
        self.version(number)
        shelf = self._log.shelf
        score = _score_of(check, is_accepted)

        def decide() -> list[HistoryEvent]:
            blobs = FrozenDict({key: shelf.blobs.put(data) for key, data in results.items()})
            return [FileVersionScored(time.time(), number, score, shelf.put_check(check), blobs)]

        self._log.append(decide)

    def record_score(self, number: int, score: RecordedScore, run: str) -> None:
        """Keep what the run of a study or a fix has measured of a version.

        :meta private:"""
        record_score(self._log, number, score, run)

    def record_fix_run(self, run: str) -> None:
        """Note the run in which the file's fixes are put to the vote.

        :meta private:"""
        self._log.append(lambda: [FixRunStarted(time.time(), run)])

    # -- going back

    def restore(self, number: int, *, by: str | None = None, open_cells: Sequence[str] | None = None) -> Restored:
        """Write the code of a version into the file, its modules and its settings files, as a new version.

        All are written, or none. Prose, your calls of hexdag-lab and the outputs of unchanged cells stay. Your present
        code is recorded first, with the bytes of each file that changes.

        Args:
            number: The version.
            by: The person who restores it. Defaults to the lab's owner.
            open_cells: The code cells of the notebook as an editor has them. They must be saved.

        Returns:
            The new `version`, the written `files`, and `notes` on what is outdated. Print it to read it.

        Raises:
            Refused: If there is no such version, over unsaved edits, or if a file cannot be read or written.

        Example:
            >>> print(history.restore(1))
        """
        with short_refusals():
            self.refresh()
            return restore(self._log, self.version(number), by=by, open_cells=open_cells)

    def recover(self, number: int) -> list[Path]:
        """Write copies of the files that a restore has overwritten, byte for byte, as in `churn.v3.ipynb`.

        Args:
            number: The version that the files had before that restore.

        Returns:
            The copies. No file is overwritten.

        Raises:
            Refused: If no restore has overwritten that version.
        """
        with short_refusals():
            self.refresh()
            return recover_files(self._log, self.version(number).number)

    # -- as text and as data

    def to_dict(self) -> dict[str, Any]:
        """Return what `hexdag-lab history --json` prints: the `file` and its `versions`, without their diffs."""
        return {"file": str(self.path), "versions": [version.to_dict() for version in self]}

    def __str__(self) -> str:
        return "\n".join([*history_lines(self.path.name, list(self)), *answer_lines(self.answers)])

    def __repr__(self) -> str:
        return f"<History of {self.path.name}: {counted(len(self), 'version')}>"

    def _repr_pretty_(self, printer: Any, _is_cycle: bool) -> None:
        printer.text(str(self))

    # -- as a sequence

    def __len__(self) -> int:
        return len(self._log.versions)

    @overload
    def __getitem__(self, index: int) -> FileVersion: ...

    @overload
    def __getitem__(self, index: slice) -> list[FileVersion]: ...

    def __getitem__(self, index: int | slice) -> FileVersion | list[FileVersion]:
        return list(self)[index]

    def __iter__(self) -> Iterator[FileVersion]:
        return iter(list(self._log.versions.values()))

    def __reversed__(self) -> Iterator[FileVersion]:
        return reversed(list(self))

    def _ipython_display_(self) -> None:
        with suppress(ImportError):  # a small installation has no widgets
            if in_kernel():
                screens.show(self, "outputs")
                return
        print(self)

    def __dir__(self) -> list[str]:
        return public_names(self)


def _score_of(check: FileCheck, is_accepted: bool | None) -> RecordedScore:
    """Convert a check's score and verdict into the record that the history stores."""
    score, comparison = check.score, check.comparison
    return RecordedScore(
        metric="" if score is None else score.metric,
        value=None if score is None else finite(score.value),
        best=None if score is None else score.best,
        verdict=None if comparison is None else comparison.evidence.verdict,
        base=None if comparison is None else comparison.version,
        test_rows=check.test_rows,
        mistake=first_mistake(check.findings, None if score is None else score.value),
        predictions=check.predictions,
        keep=None if comparison is None else comparison.keep,
        is_accepted=is_accepted,
    )
