"""`Recording`: the prints and displays of one attempt in order, within limits.

The stored form is a JSON list of items. An item has `stream` and `text`, or `data` and `metadata` as in Jupyter's
`display_data`. The items that show the returned value also have `result`.
"""

from __future__ import annotations

import json
import threading
from base64 import b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from contextvars import ContextVar
from typing import Any, NamedTuple

from hexdag_lab.worker.process.stdout_capture import StreamText

MOST_TURNS, MOST_ORDERED = 500, 100_000  #: items and characters up to which stdout and stderr are kept in order
MOST_DISPLAYS = 50
MOST_SIZE = 10_000_000  #: characters of all displays
MOST_RESULT = 5_000_000  #: characters of the result; a larger one is shown by its preview
MOST_RESULT_TEXT = 50_000  #: the same for a result that is only text

OutputItem = dict[str, Any]
current: ContextVar[Recording | None] = ContextVar("hexdag_lab_recording", default=None)


class _Display(NamedTuple):
    id: str | None
    encoded: str


class Recording:
    """The output of one attempt. Any thread may add to it. `on_display` is called when its displays have changed."""

    def __init__(self, on_display: Callable[[], None]) -> None:
        self._on_display = on_display
        self._items: list[StreamText | _Display] = []
        self._texts: dict[str, StreamText] = {}  # the last of each stream since the last display
        self._count = self._size = self._left_out = self._written = 0
        self._clear_next = self._closed = False
        self._lock = threading.RLock()
        self.at_result = False  #: whether further displays show the returned value

    def write(self, stream: str, text: str) -> None:
        """Add printed text."""
        with self._lock:
            if self._closed or not text:
                return
            if self._clear_next:
                self.clear()
            if not self._continues(stream):
                self._texts[stream] = StreamText(stream)
                self._items.append(self._texts[stream])
            self._texts[stream].add(text)
            self._written += len(text)

    def _continues(self, stream: str) -> bool:
        """Whether text joins the last text of its stream. After output of the other stream, it does so only to end a
        line, such as that of a progress bar, or if there is too much text to keep in order."""
        last = self._texts.get(stream)
        if last is None:
            return False
        return last is self._items[-1] or last.in_line or len(self._items) >= MOST_TURNS or self._written > MOST_ORDERED

    def has_room(self) -> bool:
        """Whether another display is kept. If not, it is counted as left out."""
        with self._lock:
            room = self.at_result or self._clear_next or self._count < MOST_DISPLAYS
            self._left_out += not room
            return room

    def display(
        self,
        data: Mapping[str, Any],
        metadata: Mapping[str, Any] | None = None,
        *,
        id_: str | None = None,
        update: bool = False,
    ) -> None:
        """Add a MIME bundle. With `update`, replace those that have this id."""
        item = {"data": data, "metadata": metadata or {}, **({"result": True} if self.at_result else {})}
        with self._lock, suppress(ValueError, TypeError, RecursionError):  # a bundle that is not JSON
            if not self._closed:
                made = _Display(id_, _json(item))
                if update:
                    self._replace(made)
                elif not self.at_result:
                    self._append(made)
                elif len(made.encoded) <= (MOST_RESULT_TEXT if set(data) == {"text/plain"} else MOST_RESULT):
                    self._items.append(made)
        self._on_display()

    def _append(self, made: _Display) -> None:
        if self._clear_next:
            self.clear()
        if self._size + len(made.encoded) > MOST_SIZE:
            self._left_out += 1
        elif self.has_room():
            self._items.append(made)
            self._count, self._size, self._texts = self._count + 1, self._size + len(made.encoded), {}

    def _replace(self, made: _Display) -> None:
        for place, old in enumerate(self._items):
            if isinstance(old, _Display) and made.id is not None and old.id == made.id:
                size = self._size + len(made.encoded) - len(old.encoded)
                if size <= MOST_SIZE:
                    self._items[place], self._size = made, size

    def clear(self, *, wait: bool = False) -> None:
        """Forget all output; with `wait`, only when the next one arrives."""
        with self._lock:
            self._clear_next = wait
            if not wait:
                self._items, self._texts = [], {}
                self._count = self._size = self._left_out = self._written = 0
        self._on_display()

    def note_left_out(self) -> None:
        """Say how many displays were not kept, if any."""
        with self._lock:
            count, self._left_out, self._clear_next = self._left_out, 0, False
            if count:
                limits = f"{MOST_DISPLAYS} of them, or {MOST_SIZE // 10**6} MB"
                self.write("stderr", f"{count:,} more figures or displays are not shown; a node shows {limits}\n")

    def close(self) -> None:
        """Take no more output."""
        self.note_left_out()
        self._closed = True

    def json(self, most: int | None = None) -> str:
        """Return the stored form; with `most`, of the latest items that fit in that many characters."""
        with self._lock:
            items = [_encoded(item) for item in self._items]
        while most is not None and sum(map(len, items)) > most:
            items.pop(0)
        return f"[{','.join(items)}]"


def _encoded(item: StreamText | _Display) -> str:
    if isinstance(item, _Display):
        return item.encoded
    head, left_out, tail = item.kept()
    gap = f"… {left_out:,} characters are not shown …\n" if left_out else ""
    return _json({"stream": item.stream, "text": f"{head}{gap}{tail}"})


def _json(item: OutputItem) -> str:
    text = json.dumps(item, ensure_ascii=False, default=_plain)
    if "NaN" in text or "Infinity" in text:  # Jupyter's messages cannot have them
        text = json.dumps(json.loads(text, parse_constant=lambda _: None), ensure_ascii=False)
    return text.encode("utf-8", "replace").decode()


def _plain(value: Any) -> Any:
    if isinstance(value, bytes):
        return b64encode(value).decode()
    return value.tolist() if hasattr(value, "tolist") else str(value)
