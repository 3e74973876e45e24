"""The thread of one screen: it sends updates of the graph and the text, and executes the user's actions."""

from __future__ import annotations

import logging
import threading
import time
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Protocol

from hexdag_lab.core.machine.state import RunState
from hexdag_lab.runtime.publish.feed import Feed
from hexdag_lab.views.model.messages import ToServer

DRAW_INTERVAL = 1 / 60  #: seconds between two updates of the graph
SHORTEST_PAUSE = 0.002  #: seconds between two updates, so that other threads can run
TEXT_INTERVAL = 0.2  #: seconds between two updates of the text
REFRESH_INTERVAL = 2.0  #: seconds between two looks at the lab
FILES_INTERVAL = 2.0  #: seconds between two comparisons of the run's files with the disk
FILES_SHARE = 0.02  #: the part of its time that a screen may spend on those
TEXT_SHARE = 0.25  #: the part of its time that a screen may spend on text
#: Of these parts, only the changed entries are sent, with null for a removed one. See static/findings/keyed_parts.ts.
KEYED_PARTS = ("findings_rows", "open_findings")
_NEVER = float("inf")
_log = logging.getLogger(__name__)

Work = Callable[[], None]


def take_changes(shown: dict[str, Any], parts: Mapping[str, Any]) -> dict[str, Any]:
    """Return what a page lacks of `parts`, and note in `shown` that it has them."""
    changes = {name: data for name, data in parts.items() if name not in shown or shown[name] != data}
    earlier = {name: shown.get(name, {}) for name in KEYED_PARTS if name in changes}
    shown |= changes
    for name, entries in earlier.items():
        removed = dict.fromkeys(entries.keys() - parts[name].keys())
        changes[name] = removed | {key: entry for key, entry in parts[name].items() if entries.get(key) != entry}
    return changes


class PageClosed(Exception):
    """Raised when the page of a screen is closed."""


class Updates:
    """Calls `draw(state)` for the graph and `tell(state)` for the text of the run that it follows, and `refresh()` for
    what changes without it. All of them, and all that `do` is given, run on this one thread, so they need no lock.

    New proposals are told at once, before the graph is drawn, because drawing a large graph takes long. Without
    `refresh` and a run to follow, the thread ends until there is something to do: a notebook has many idle screens.
    With `needs_run`, `refresh` is only about the run that it follows, and so keeps no thread alive.
    `ended()` is the thread's last call after `stop`."""

    def __init__(
        self,
        draw: Callable[[RunState], None],
        tell: Callable[[RunState], None],
        refresh: Work | None = None,
        *,
        ended: Work = lambda: None,
        needs_run: bool = False,
    ) -> None:
        self._works_alone = refresh is not None and not needs_run
        self._draw, self._tell, self._refresh, self._ended = draw, tell, refresh, ended
        self._feed: Feed | None = None
        self._work: deque[Work] = deque()
        self._woken, self._over = threading.Event(), False
        self._listening: list[Work] = []
        self._changed = False
        self._told = self._due = self._refresh_due = 0.0
        self._last_took = _NEVER  # seconds that the latest text has taken
        self._compare_files: Callable[[], object] | None = None
        self._files_due, self._files_took = _NEVER, 0.0
        self._open: tuple[str, ...] = ()
        self._thread: threading.Thread | None = None
        self._lock = threading.Lock()
        if self._works_alone:
            self._wake()

    def do(self, work: Work) -> None:
        """Do something on this thread, soon and in order."""
        self._work.append(work)
        self._wake()

    def refresh_within(self, seconds: float) -> None:
        """Let the next `refresh()` come sooner than usual. Call it on this thread."""
        self._refresh_due = min(self._refresh_due, time.monotonic() + seconds)

    def _wake(self) -> None:
        self._woken.set()
        with self._lock:
            if self._thread is None and not self._over:
                self._thread = threading.Thread(target=self._run, name="hexdag-view", daemon=True)
                self._thread.start()

    def follow(self, feed: Feed | None, compare_files: Callable[[], object] | None = None) -> None:
        """Follow another run from now on. Call it on this thread.

        No event tells that a file has changed, so `compare_files` is called first, and then every few seconds."""
        self._compare_files = compare_files
        self._files_due = _NEVER if compare_files is None else 0.0
        self._look_at_files()
        self._end_listening()
        self._feed, self._open, self._due = feed, (), 0.0
        if feed is not None:
            self._listening = [feed.observe(self._heard), feed.on_log(self._heard)]
            self._heard()

    def follows(self, feed: Feed) -> bool:
        """Whether this is the feed that it follows."""
        return self._feed is feed

    @property
    def broken(self) -> Exception | None:
        """Why no more states arrive, although the run may be active."""
        return None if self._feed is None else self._feed.broken

    def stop(self) -> None:
        """End the thread."""
        self._over = True
        self._end_listening()
        self._woken.set()

    def _end_listening(self) -> None:
        listening, self._listening = self._listening, []
        for end in listening:
            end()

    def look_again(self) -> None:
        """Update the screen soon, although its run has not changed. Call it on any thread."""
        self._heard()

    def _heard(self, _: object = None) -> None:
        self._changed = True
        self._woken.set()

    def _idle(self) -> bool:
        """Whether there is nothing to do until somebody asks for something; then this thread ends."""
        with self._lock:
            idle = not self._works_alone and self._feed is None and not self._work
            if idle:
                self._thread = None
        return idle

    def _run(self) -> None:
        """The thread's loop: do the queued work, update the screen, and pause."""
        while not self._over and not self._idle():
            self._woken.wait(self._rest())
            self._woken.clear()
            began = time.monotonic()
            while self._work and not self._over:
                self._guarded(self._work.popleft())
            if not self._over:
                self._guarded(self._look)
            time.sleep(max(SHORTEST_PAUSE, began + DRAW_INTERVAL - time.monotonic()))
        if self._over:
            self.follow(None)  # it may have begun to follow a run while it was stopped
            self._ended()

    def _guarded(self, work: Work) -> None:
        try:
            work()
        except PageClosed:
            self.stop()
        except Exception:  # the next update may work
            _log.exception("a screen could not be updated")
            time.sleep(TEXT_INTERVAL)

    def _rest(self) -> float | None:
        due = min(self._due, self._files_due, self._refresh_due if self._refresh is not None else _NEVER)
        return None if due == _NEVER else max(0.0, due - time.monotonic())

    def _look(self) -> None:
        self._look_at_files()
        self._look_at_run()
        if self._refresh is not None and time.monotonic() >= self._refresh_due:  # last, because nobody waits for it
            self._refresh_due = time.monotonic() + REFRESH_INTERVAL
            self._refresh()

    def _look_at_files(self) -> None:
        began = time.monotonic()
        if self._compare_files is None or began < self._files_due:
            return
        self._files_due = began + FILES_INTERVAL  # also if it raises
        self._compare_files()
        took = time.monotonic() - began
        usual, self._files_took = min(took, self._files_took), took  # a changed file is read only once
        self._files_due += usual / FILES_SHARE

    def _look_at_run(self) -> None:
        """Redraw the graph if the run has changed. The text follows when it is due, or at once for a new vote."""
        if self._feed is None:
            self._due = _NEVER
            return
        state, changed, self._changed = self._feed.state, self._changed, False
        if state.open != self._open:
            self._open = state.open
            self._tell_now(state)
            self._draw(state)
            return
        if changed:
            self._draw(state)
            self._due = min(self._due, self._told)
        if time.monotonic() >= self._due:
            self._tell_now(state)

    def _tell_now(self, state: RunState) -> None:
        began = time.monotonic()
        self._due = _NEVER
        self._tell(state)
        took = time.monotonic() - began
        # A new card is slow only once, and the header must not fall behind the graph for that.
        usual, self._last_took = min(took, self._last_took), took
        self._told = began + took + max(TEXT_INTERVAL, usual * (1 / TEXT_SHARE - 1))  # the earliest next time


# -- The interface through which a notebook widget or Panel component talks to a screen's session.


class OpenScreen(Protocol):
    """The server's side of one open screen. It sends its messages through a function that its host gave it."""

    def receive(self, message: ToServer) -> None:
        """Handle a message of the page, on any thread."""

    def stop(self) -> None:
        """End the updates, because the page is closed."""
