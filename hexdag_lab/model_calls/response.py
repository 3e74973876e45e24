"""`ResponseReader`: reads a response while it passes, whole or as a stream."""

from __future__ import annotations

import json

from .event_stream import EVENT_STREAM, is_stored_form, take_events
from .formats.format import ApiFormat, Json, ModelAnswer, as_object

_STREAM_TYPES = ("text/event-stream", "application/x-ndjson", EVENT_STREAM)
_OTHER_FIELDS = (b"event:", b"id:", b"retry:", b":")  # of an event, besides "data:"
_DONE = b"[DONE]"


class ResponseReader:
    """Reads one response.

    Args:
        hides_usage: Whether only the lab has asked for the usage. Its event has no choices, so `chunk.choices[0]`
            would fail on it.

    Attributes:
        is_readable: Whether it had any JSON object.
        hidden_event: The one with the usage, if the caller has not got it.
        bug: The class of an error in our own reading. The caller gets the response all the same.
    """

    def __init__(self, api_format: ApiFormat, status: int, content_type: str, *, hides_usage: bool = False) -> None:
        self.status, self.content_type = status, content_type
        self.answer = ModelAnswer()
        # Some servers stream under another content type, and their usage has to be hidden too.
        self.is_stream = self.is_ok and (hides_usage or content_type.lower().startswith(_STREAM_TYPES))
        self.is_readable = False
        self.hidden_event: Json = {}
        self.bug = ""
        self._format = api_format
        self._hides_usage = hides_usage and self.is_stream
        self._passed: list[bytes] = []
        self._is_framed = self.is_ok and content_type == EVENT_STREAM
        self._unread_frames = bytearray()
        self._unfinished: list[bytes] = []  # the beginning of a line, which may have a whole image
        self._stray_lines: list[bytes] = []  # Gemini ends a stream that fails with plain JSON, on several lines
        self._is_inside_event = self._is_hiding = False

    @property
    def is_ok(self) -> bool:
        return 200 <= self.status < 300

    @property
    def has_error(self) -> bool:
        return not self.is_ok or bool(self.answer.error)

    @property
    def has_ended(self) -> bool:
        """Whether the last event has come, with its empty line: an SDK would drop it from a replay without that."""
        return self.answer.has_ended and not self._is_inside_event

    @property
    def content(self) -> bytes:
        """All that the caller has got. A binary stream has its stored form."""
        return b"".join(self._passed)

    def feed(self, chunk: bytes) -> bytes:
        """Read a chunk, and return what the caller gets now."""
        if not self._is_framed:
            return self.feed_text(chunk)
        self._unread_frames += chunk
        try:
            for event in take_events(self._unread_frames):
                self.feed_text(json.dumps(event).encode() + b"\n")
        except ValueError, RecursionError:
            self.answer.note_error("the stream is damaged")
        return chunk

    def feed_text(self, chunk: bytes) -> bytes:
        """Like `feed`, for anything but binary frames."""
        if self.is_stream:
            *lines, rest = chunk.split(b"\n")
            if lines:
                lines[0] = self._take_unfinished() + lines[0]
            self._unfinished.append(rest)
            shown = [line + b"\n" for line in lines if self._read_line(line)]
            if self._hides_usage:
                chunk = b"".join(shown)
        self._passed.append(chunk)
        return chunk

    def finish(self) -> bytes:
        """Call this after the last chunk. Returns what was held back."""
        rest = self._take_unfinished()
        is_shown = self._read_line(rest)
        if not self.is_stream and not self._read_whole(self.content):
            for line in self.content.split(b"\n"):  # a stream under another content type
                self._read_line(line)
        if self._stray_lines:
            self._read_whole(b"".join(self._stray_lines))
            self._stray_lines.clear()
        if not self._hides_usage or not is_shown:
            return b""
        self._passed.append(rest)
        return rest

    def _take_unfinished(self) -> bytes:
        pieces, self._unfinished = self._unfinished, []
        return b"".join(pieces)

    def _read_whole(self, content: bytes) -> bool:
        whole = _parse(content)
        for each in whole if isinstance(whole, list) else [whole]:  # Gemini streams one list without `alt=sse`
            self._read(as_object(each))
        return whole is not None

    def _read_line(self, line: bytes) -> bool:
        """Read a line of a stream, and return whether the caller is to see it."""
        if not line.strip():
            was_hiding, self._is_hiding, self._is_inside_event = self._is_hiding, False, False
            return not was_hiding
        if line.startswith(_OTHER_FIELDS):
            return True
        self._is_inside_event = line.startswith(b"data:")
        data = line.removeprefix(b"data:").rstrip()
        event = as_object(_parse(data)) if self._is_inside_event or data.startswith(b"{") else {}
        if data.lstrip() == _DONE:
            self.answer.is_complete = self.answer.has_ended = True
        elif not event:
            self._stray_lines.append(data)
        self._read(event)
        self._is_hiding = self._hides_usage and self._format.is_only_usage(event)
        if self._is_hiding:
            self.hidden_event = event
        return not self._is_hiding

    def _read(self, event: Json) -> None:
        if not event:
            return
        self.is_readable = True
        try:
            self.answer.note_error(event.get("error"))
            if self.is_ok:
                self._format.read(event, self.answer)
        except Exception as bug:
            self.bug = type(bug).__name__


def _parse(content: bytes) -> object:
    try:
        return json.loads(content)
    except ValueError, RecursionError:
        return None


def read_response(api_format: ApiFormat, status: int, content_type: str, content: bytes) -> ResponseReader:
    """Read a response that is already there."""
    reader = ResponseReader(api_format, status, content_type)
    if is_stored_form(content):
        reader.feed_text(content)
    else:
        reader.feed(content)
    reader.finish()
    return reader
