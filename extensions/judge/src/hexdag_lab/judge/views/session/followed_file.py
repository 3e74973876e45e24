"""`FollowedFile`: a file and its history for one viewer. It computes again only what has changed."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.core.base.safe_text import safe_line
from hexdag_lab.core.base.wording import listed
from hexdag_lab.core.studies.file_plan import FilePlan
from hexdag_lab.judge.file_changes.history.code import FileCode
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.judge.file_changes.history.reading import read_code
from hexdag_lab.judge.plain_files.source.cell_names import prompts_of
from hexdag_lab.judge.plain_files.source.waves.marks import MarkedCells
from hexdag_lab.judge.plain_files.source.waves.progress import running_position
from hexdag_lab.judge.views.model.cell_waves import cell_waves_data
from hexdag_lab.judge.views.model.file_history import code_diff, version_rows
from hexdag_lab.judge.views.model.file_page import check_answer, present_cells
from hexdag_lab.views.model.file_data import CheckAnswer, FileHistoryData, FileVersionRow, FileWavesData, RestoredData
from hexdag_lab.views.model.messages import DoneMessage, HistoryRequest
from hexdag_lab.views.model.review_data import DiffData
from hexdag_lab.views.model.wording import NOT_SIGNED_IN

RELOAD = "If an editor has the old code open, reload it there before you save. JupyterLab does so by itself."

_log = logging.getLogger(__name__)


class FollowedFile:
    """What the screens of a file show, and what their buttons do.

    Args:
        history: Its history.
        viewer: Who looks at it; empty if nobody is signed in.
        is_here: Whether it is the notebook that this kernel runs.
        other_owners: Returns who else has worked on it from a program, and so may restore it.
    """

    def __init__(
        self,
        history: FileHistory,
        viewer: str,
        *,
        is_here: bool = False,
        other_owners: Callable[[], set[str]] = set,
    ) -> None:
        self.history = history
        self._viewer, self._is_here, self._other_owners = viewer, is_here, other_owners
        self._revision = history.revision
        self._stamps: list[tuple[int, int] | None] = []
        self._present: FileCode | None = None
        self._answer: CheckAnswer | None = None
        self._answered: object = None  # what that was made of

    # -- what has changed

    def refresh(self) -> None:
        """Read what has been recorded since."""
        self.history.refresh()
        if self._revision != self.history.revision:
            self._revision = self.history.revision
            self._stamps = []  # the latest version may have other settings
            self._forget("rows", "_cells")

    def _read_file(self) -> FileCode | None:
        """Return the code on the disk; None if it is not there. It is read again only after a change."""
        path = self.history.path
        latest = self.history[-1].stored_code if self.history else None
        names = [*(() if self._present is None else self._present.modules), *(latest.settings.files if latest else ())]
        stamps = [_stamp(file) for file in (path, *(path.parent / name for name in names))]
        if stamps != self._stamps:
            self._stamps, self._present = stamps, None
            with suppress(HexdagError, OSError):
                code = read_code(path).with_settings_of(latest)
                self._present = code._replace(prompts=prompts_of(path, code.cells, runs_here=self._is_here))
            self._forget("_cells")
        return self._present

    def _forget(self, *properties: str) -> None:
        for name in properties:
            vars(self).pop(name, None)

    # -- the parts

    @cached_property
    def rows(self) -> list[FileVersionRow]:
        """All versions, the oldest first."""
        return version_rows(self.history)

    def history_data(self) -> FileHistoryData:
        """Return the history."""
        return {
            "file": self.history.name,
            "name": safe_line(self.history.path.name),
            "versions": self.rows,
            "barred": self._why_not_restore(),
            "is_here": self._is_here,
        }

    def answer(self, plans: Mapping[str, FilePlan]) -> CheckAnswer | None:
        """Return what was last found in it. `plans` are those of its runs."""
        present = self._read_file()
        asked = self._revision, self._stamps, list(plans)
        if self._answered != asked:
            self._answer = check_answer(self.history, present, plans)
            self._answered = asked
        return self._answer

    def waves(self) -> FileWavesData | None:
        """Return the user's cells, as far as they have run; None if there is neither a file nor a version."""
        self._read_file()
        if self._cells is None:
            return None
        cells, state = self._cells
        running = running_position(self.history.path)
        return {
            "name": safe_line(self.history.path.name),
            "state": state if running is None else "Running …",
            "is_running": running is not None,
            "cells": cell_waves_data(cells, running),
        }

    @cached_property
    def _cells(self) -> tuple[MarkedCells, str] | None:
        return present_cells(self.history, self._present)

    # -- the buttons

    def respond(self, request: HistoryRequest) -> DoneMessage:
        """Return the answer to a request. It never raises, because a button waits for it."""
        done: DoneMessage = {"t": "done", "n": request["n"], "text": ""}
        try:
            if request["file"] != self.history.name:
                done["text"] = "This page shows another file now. Reload it."
            elif request["ask"] == "diff":
                done["answer"] = self._diff(request["version"], request.get("base"))
            elif barred := self._why_not_restore():
                done["text"] = barred
            elif request["ask"] == "restore":
                done["answer"] = self._restore(request["version"], request.get("cells"))
            elif request["ask"] == "accept":  # it chooses the base of the owner's next edit
                self.history.accept(request["version"])
        except Exception as error:
            if not isinstance(error, HexdagError | OSError | TypeError | KeyError):
                _log.exception("an action failed: %s", request.get("ask"))
            done["text"] = str(error) or type(error).__name__
        return done

    def _diff(self, number: int, base: int | None) -> DiffData:
        new = self.history.version(number).code
        base = number - 1 if base is None else base
        old = self.history.version(base).code if base else None
        return code_diff(old, new, (f"v{base}", f"v{number}"), self._read_file())

    def _why_not_restore(self) -> str:
        """Why the viewer may not restore a version; empty if they may."""
        # A restore writes the user's files without a vote, so no role of a run is enough for it.
        if not self._viewer:
            return NOT_SIGNED_IN.format("restore a version")
        if self._viewer == self.history.owner:
            return ""
        owners = self._other_owners() | {version.by for version in self.history[:1]}
        if self._viewer in owners:
            return ""
        names = listed(sorted(owners or {self.history.owner}))
        return safe_line(f"Only the owner of {self.history.path.name} can restore a version. Ask {names}.")

    def _restore(self, number: int, open_cells: list[str] | None) -> RestoredData:
        restored = self.history.restore(number, by=self._viewer, open_cells=open_cells)
        notes = [safe_line(f"Note: {note}.") for note in restored.notes]
        if restored.files and open_cells is None:
            notes.append(RELOAD)
        return {"text": restored.lines()[0], "notes": notes}


def _stamp(path: Path) -> tuple[int, int] | None:
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_mtime_ns, status.st_size
