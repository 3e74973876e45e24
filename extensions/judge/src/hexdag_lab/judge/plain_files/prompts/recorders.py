"""Answer the calls of a file from its recorded ones."""

from __future__ import annotations

import re
import threading
from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from pathlib import Path

from hexdag_lab.model_calls.listener import CallListener, HeardCall
from hexdag_lab.model_calls.recorder import CallEnd, CallHandle, MadeResponse, done_future
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import ResponseReader
from hexdag_lab.model_calls.texts import CallTexts

from .calls import RecordedAnswers, RecordedCall, encode_calls

#: What differs from one run to the next: a time of day, a Unix time, a UUID.
_VOLATILE = re.compile(
    r"\d\d?:\d\d(:\d\d([.,]\d+)?)?|\b1\d{9}(\d{3}|\.\d+)?\b|\b[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}\b"
)


def without_volatile(text: str) -> str:
    """Return a text without the parts that the clock or chance has written."""
    return _VOLATILE.sub("", text)


def _loose_key(request: str) -> tuple[str, ...]:
    """Return a request's words in sorted order, since the order of a set differs between processes."""
    return tuple(sorted(re.findall(r"\w+", without_volatile(request).replace("\\n", " "))))


def spool_in(folder: Path) -> Path:
    """Return the file to which a first run writes its calls, in its temporary folder."""
    return folder / "hexdag-lab-calls"


class AnsweredHandle:
    """A call whose fate is known at once. Without a response it is sent, and nobody learns its end."""

    def __init__(self, response: MadeResponse | None) -> None:
        self.decision = done_future(response)

    @classmethod
    def replaying(cls, call: RecordedCall) -> AnsweredHandle:
        """Return a handle with the recorded response. A lost connection has none, and is lost again in the sandbox."""
        return cls(call.response() if call.texts.status else None)

    def show(self, response: ResponseReader) -> None:
        pass

    def end(self, end: CallEnd | None) -> Future[None]:
        return done_future(None)


class AnswerQueue:
    """Hands out each recorded answer once.

    Args:
        own_calls: Calls that the same code has made. They also answer a request with another time in it.
    """

    def __init__(self, answers: RecordedAnswers, own_calls: Sequence[RecordedCall] = ()) -> None:
        self._answers = answers
        self._taken = Counter[str]()
        self._lock = threading.Lock()
        self._alike: dict[tuple[str, ...], list[str]] = {}
        self._own_calls = own_calls

    def take(self, request: ModelRequest) -> RecordedCall | None:
        """Return the answer to a request; None if there is none left."""
        digest = request.digest()
        with self._lock:
            digests = [digest] if digest in self._answers else self._digests_like(request)
            for digest in digests:
                recorded = self._answers.get(digest, ())
                if self._taken[digest] < len(recorded):
                    self._taken[digest] += 1
                    return recorded[self._taken[digest] - 1]
        return None

    def _digests_like(self, request: ModelRequest) -> list[str]:
        if not self._own_calls:
            return []
        if not self._alike:
            for call in self._own_calls:
                self._alike.setdefault(_loose_key(call.texts.request), []).append(call.digest)
        return self._alike.get(_loose_key(CallTexts.of(request, None).request), [])


class FirstRunRecorder(CallListener):
    """Replays what has been paid for, and lets the other calls through.

    Each answer goes into the `spool` at once, so that it outlives a crash or an interrupt of the file.

    Attributes:
        recorded: All calls, in the order of their ends.
    """

    def __init__(self, answers: RecordedAnswers, spool: Path) -> None:
        super().__init__()
        self.recorded: list[RecordedCall] = []
        self._queue = AnswerQueue(answers)
        self._spool = spool.open("ab", buffering=0)

    def begin(self, request: ModelRequest) -> CallHandle | None:
        call = self._queue.take(request)
        if call is None:
            return super().begin(request)
        self.recorded.append(call.as_replayed())
        self._spool.write(encode_calls([call]))
        return AnsweredHandle.replaying(call)

    def note(self, heard: HeardCall) -> None:
        call = RecordedCall.of(heard)
        self.recorded.append(call)
        self._spool.write(encode_calls([call]))


class ReplayRecorder(CallListener):
    """Sends nothing itself. `on_missing` decides on a request without an answer, and `on_replay` gets the others."""

    def __init__(
        self,
        queue: AnswerQueue,
        on_missing: Callable[[ModelRequest], CallHandle | None],
        on_replay: Callable[[RecordedCall], RecordedCall] = lambda call: call,
    ) -> None:
        super().__init__()
        self._queue = queue
        self._on_missing = on_missing
        self._on_replay = on_replay

    def begin(self, request: ModelRequest) -> CallHandle | None:
        call = self._queue.take(request)
        if call is None:
            return self._on_missing(request)
        return AnsweredHandle.replaying(self._on_replay(call))
