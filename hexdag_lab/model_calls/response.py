"""`ResponseReader`: reads a response while it passes, whole or as a stream."""

from __future__ import annotations

import json
import re

from .formats.format import ApiFormat, Json, ModelAnswer, as_object, as_text

_STREAM_TYPES = ("text/event-stream", "application/x-ndjson")
_END_OF_EVENT = re.compile(rb"(?<=\n\n)|(?<=\n\r\n)")
_DONE = b"[DONE]"


class ResponseReader:
    """Reads one response.

    Args:
        hides_usage: Whether only the lab has asked for the usage. Its event has no choices, so `chunk.choices[0]`
            would fail on it.

    Attributes:
        is_readable: Whether it had any JSON object.
    """

    def __init__(self, api_format: ApiFormat, status: int, content_type: str, *, hides_usage: bool = False) -> None:
        self.status, self.content_type = status, content_type
        self.answer = ModelAnswer()
        self.is_stream = self.is_ok and content_type.startswith(_STREAM_TYPES)
        self.is_readable = False
        self._format = api_format
        self._hides_usage = hides_usage and self.is_stream
        self._passed: list[bytes] = []
        self._unfinished = b""  # the beginning of a line, or of an event that may have to be hidden

    @property
    def is_ok(self) -> bool:
        return 200 <= self.status < 300

    @property
    def content(self) -> bytes:
        """All that the caller has got."""
        return b"".join(self._passed)

    def feed(self, chunk: bytes) -> bytes:
        """Read a chunk, and return what the caller gets now."""
        if self._hides_usage:
            *events, self._unfinished = _END_OF_EVENT.split(self._unfinished + chunk)
            chunk = b"".join(event for event in events if self._read_event(event))
        elif self.is_stream:
            *lines, self._unfinished = (self._unfinished + chunk).split(b"\n")
            for line in lines:
                self._read_line(line)
        self._passed.append(chunk)
        return chunk

    def finish(self) -> bytes:
        """Call this after the last chunk. Returns what was held back."""
        rest, self._unfinished = self._unfinished, b""
        if not self.is_stream:
            self._read_whole(self.content)
            return b""
        is_shown = self._read_event(rest)
        if not self._hides_usage or not is_shown:
            return b""
        self._passed.append(rest)
        return rest

    def _read_whole(self, content: bytes) -> None:
        try:
            whole = json.loads(content)
        except (ValueError, RecursionError):
            self._read_event(content)  # a stream under another content type
            return
        for each in whole if isinstance(whole, list) else [whole]:  # Gemini streams one list without `alt=sse`
            self._read(each)

    def _read_event(self, event: bytes) -> bool:
        """Read some lines, and return whether the caller is to see them."""
        objects = [self._read_line(line) for line in event.split(b"\n")]
        return not any(self._format.is_only_usage(each) for each in objects if each)

    def _read_line(self, line: bytes) -> Json:
        data = line.removeprefix(b"data:").strip()
        if data == _DONE:
            self.answer.is_complete = self.answer.has_ended = True
        if not data.startswith(b"{"):
            return {}
        try:
            return self._read(json.loads(data))
        except (ValueError, RecursionError):
            return {}

    def _read(self, data: object) -> Json:
        event = as_object(data)
        self.is_readable |= bool(event)
        if error := event.get("error"):
            self.answer.error = as_text(error) or as_text(as_object(error).get("message")) or json.dumps(error)
        if self.is_ok:
            self._format.read(event, self.answer)
        return event


def read_response(api_format: ApiFormat, status: int, content_type: str, content: bytes) -> ResponseReader:
    """Read a response that is already there."""
    reader = ResponseReader(api_format, status, content_type)
    reader.feed(content)
    reader.finish()
    return reader
