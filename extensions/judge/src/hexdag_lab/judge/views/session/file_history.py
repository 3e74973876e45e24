"""The server's side of the screens that show one part of a file: its history, or its cells in waves."""

from __future__ import annotations

import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from typing import Any, cast

from hexdag_lab.core.base.errors import HexdagError
from hexdag_lab.judge.file_changes.history.history import FileHistory
from hexdag_lab.views.model.messages import HistoryRequest, ShownParts, ToPage, ToServer
from hexdag_lab.views.session.updates import REFRESH_INTERVAL, Updates

from .followed_file import FollowedFile

CELL_INTERVAL = 0.25  #: seconds between two looks at which cell runs


class FilePart(ABC):
    """A screen that follows a file from the page's hello to its goodbye.

    Args:
        open_history: Returns the file's history. It is called when a page first asks.
        send: Gets the messages.
        viewer: Who looks; empty for somebody who is not signed in. By default, the owner of the lab.
        is_here: Whether the file is the notebook in which the screen stands.
        is_alone: Whether it is the whole screen. Else it leaves the notice and the goodbye to the screen around it.
        is_live: Whether it looks for changes by itself, and not only at `refresh`.
    """

    def __init__(
        self,
        open_history: Callable[[], FileHistory],
        send: Callable[[ToPage], None],
        *,
        viewer: str | None = None,
        is_here: bool = False,
        is_alone: bool = False,
        is_live: bool = False,
    ) -> None:
        self._open_history, self._send, self._viewer = open_history, send, viewer
        self._is_here, self._is_alone = is_here, is_alone
        self._file: FollowedFile | None = None
        self._shown: dict[str, Any] | None = None  # None while no page shows it
        self._read_at = 0.0
        self._updates = Updates(lambda _: None, lambda _: None, self._poll if is_live else None)

    @abstractmethod
    def _parts(self, file: FollowedFile) -> ShownParts:
        """Return what it shows now."""

    def receive(self, message: ToServer) -> None:
        """Handle a message of the page, on any thread."""
        self._updates.do(partial(self._handle, message))

    def refresh(self) -> None:
        """Show what has been recorded since."""
        self._updates.do(self._look)

    def stop(self) -> None:
        """End the updates."""
        self._updates.stop()

    def _handle(self, message: ToServer) -> None:
        match message["t"]:
            case "hello":
                self._shown = {}
                self._look()
            case "history":
                self._respond(message)
            case "bye":
                self._shown, self._file = None, None
                if self._is_alone:
                    self._send({"t": "there"})

    def _respond(self, request: HistoryRequest) -> None:
        self._send({"t": "done", "n": request["n"], "text": "This widget only shows the cells."})

    def _poll(self) -> None:
        self._look(reads_store=time.monotonic() >= self._read_at + REFRESH_INTERVAL)

    def _look(self, *, reads_store: bool = True) -> None:
        """Read the file's history again, and send the page the parts that have changed."""
        if self._shown is None:
            return
        parts: ShownParts = {"me": {"name": "", "cell": True}, "notice": ""} if self._is_alone else {}
        try:
            parts.update(self._parts(self._follow_file(reads_store=reads_store)))
        except HexdagError as error:
            parts["notice"] = str(error)
        new = {name: data for name, data in parts.items() if name not in self._shown or self._shown[name] != data}
        if new:
            self._shown |= new
            self._send({"t": "show", "parts": cast(ShownParts, new)})

    def _follow_file(self, *, reads_store: bool) -> FollowedFile:
        if self._file is None:
            history = self._open_history()
            viewer = history.owner if self._viewer is None else self._viewer
            self._file = FollowedFile(history, viewer, is_here=self._is_here)
        if reads_store:
            self._read_at = time.monotonic()
            self._file.refresh()
        return self._file


class HistoryPart(FilePart):
    """The versions of a file, with their diffs and Restore."""

    def _parts(self, file: FollowedFile) -> ShownParts:
        return {"file_history": file.history_data()}

    def _respond(self, request: HistoryRequest) -> None:
        if self._file is None:
            self._send({"t": "done", "n": request["n"], "text": "This history is no longer shown here."})
            return
        done = self._file.respond(request)
        if request["ask"] != "diff":
            self._look()
        self._send(done)


class CellWavesPart(FilePart):
    """The cells of a file, which fill while it runs."""

    def _parts(self, file: FollowedFile) -> ShownParts:
        self._updates.refresh_within(CELL_INTERVAL)
        if (waves := file.waves()) is None:
            return {"notice": f"There is no file {file.history.path.name}, and no version of it."}
        return {"file_waves": waves}
