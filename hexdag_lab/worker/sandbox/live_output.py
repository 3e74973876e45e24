"""`LiveOutput`: passes on what a confined attempt prints while it runs."""

from __future__ import annotations

import time

from ...core.base.safe_text import safe
from ...core.runs.attempt import Task
from ..context import Note, Say

INTERVAL = 0.5  #: seconds between two notes, so that short attempts send none
MOST = 4000  #: characters of one note


class LiveOutput:
    """Sends the latest whole lines as notes. The attempt's report has all of its output."""

    def __init__(self, task: Task, say: Say) -> None:
        self._task, self._say = task, say
        self._text, self._sent_at = "", time.monotonic()

    def write(self, text: str) -> None:
        """Take printed text, or "" if only time has passed."""
        self._text = (self._text + text)[-MOST:]
        if time.monotonic() - self._sent_at < INTERVAL:
            return
        end = max(self._text.rfind("\n"), self._text.rfind("\r"))
        if end < 0:
            return
        lines, self._text = self._text[:end].split("\n"), self._text[end + 1 :]
        shown = "\n".join(line.rstrip("\r").rpartition("\r")[2] for line in lines)  # a progress bar as it is now
        self._sent_at = time.monotonic()
        self._say(Note(time.time(), self._task.node, self._task.fence, safe(shown), stream="stdout"))
