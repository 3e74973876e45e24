"""`CallListener`: a `Recorder` that only notes calls, for code whose limits are kept elsewhere."""

from __future__ import annotations

import time
from concurrent.futures import Future
from typing import NamedTuple

from .recorder import CallEnd, CallHandle, MadeResponse, done_future
from .request import ModelRequest
from .response import ResponseReader


class HeardCall(NamedTuple):
    request: ModelRequest
    end: CallEnd
    seconds: float
    at: float


class CallListener:
    """Lets every call through.

    Attributes:
        calls: Those that have ended, in that order.
        complaints: What could not be recorded.
    """

    refusal = ""

    def __init__(self) -> None:
        self.calls: list[HeardCall] = []
        self.complaints: list[str] = []

    def begin(self, request: ModelRequest) -> CallHandle | None:
        return _ListeningHandle(self, request)

    def note(self, heard: HeardCall) -> None:
        """Take a call that has ended."""
        self.calls.append(heard)

    def of_item(self, item: object, item_id: str, failures: int) -> CallListener:
        return self

    def complain(self, text: str) -> None:
        self.complaints.append(text)


class _ListeningHandle:
    def __init__(self, listener: CallListener, request: ModelRequest) -> None:
        self.decision: Future[MadeResponse | None] = done_future(None)
        self._listener = listener
        self._request = request
        self._began = time.monotonic()

    def show(self, response: ResponseReader) -> None:
        pass

    def end(self, end: CallEnd | None) -> Future[None]:
        if end is not None:
            self._listener.note(HeardCall(self._request, end, time.monotonic() - self._began, time.time()))
        return done_future(None)
