"""The texts of calls, and how they are stored. They have no header, no query and no key.

A *batch* is a blob with a JSON list of `CallTexts`. Each turn of a conversation repeats all earlier ones, so a request
may be stored as a list of new text and of spans of earlier requests. Those are always of the same attempt, so the
same journal names their batches, and `gc` and exports keep them.
"""

from __future__ import annotations

import json
import re
import threading
from collections import OrderedDict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.base.secrets import masked_known
from hexdag_lab.core.runs.model_calls import CallText
from hexdag_lab.core.runs.value import ValueRef

from .formats import format_of
from .formats.format import ChatMessage, ModelAnswer, as_object, well_formed
from .request import ModelRequest
from .response import ResponseReader, read_response

MIN_SPAN = 200  #: characters; a reference to fewer would save little
ANCHOR_LENGTH = 64  #: characters by which a repeated passage is recognised
ANCHOR_BYTES = 200  #: of memory for each anchor
MAX_WRITER_BYTES = 64_000_000  #: of earlier requests that an attempt keeps in memory
MAX_READER_BYTES = 16_000_000  #: of batches that a reader keeps in memory
DAMAGED = "the stored text of this call is damaged"
_ANCHOR_END = re.compile(r'"}|\\n|\. ')  # of a message or an image, of a line, or of a sentence


class CallTexts(NamedTuple):
    """The `path` tells the format. A `status` of 0 means that there was no response."""

    path: str
    request: str
    status: int = 0
    content_type: str = ""
    response: str = ""

    @classmethod
    def of(cls, request: ModelRequest, response: ResponseReader | None) -> CallTexts:
        def mask(content: bytes, secrets: Sequence[str] = request.secrets) -> str:
            return masked_known(content.decode(errors="replace"), secrets)

        path = mask(request.path.encode())
        if response is None:
            return cls(path, mask(request.content))
        said = mask(response.content, request.secrets_in_errors if response.has_error else request.secrets)
        return cls(path, mask(request.content), response.status, response.content_type, said)

    def messages(self) -> list[ChatMessage]:
        api_format = format_of(self.path)
        try:
            return [] if api_format is None else api_format.messages(as_object(json.loads(self.request)))
        except ValueError, RecursionError:
            return []

    def results_for(self, earlier: CallTexts) -> list[str]:
        """Return the results that this request has for all tools that an earlier answer has asked for; else none."""
        api_format = format_of(self.path)
        try:
            results = [] if api_format is None else api_format.tool_results(as_object(json.loads(self.request)))
        except ValueError, RecursionError:
            return []
        count = len(earlier.answer().tools)
        results = [result for result in results if result.id in earlier.response][-count:]
        results.sort(key=lambda result: earlier.response.find(f'{result.id}"'))  # they may have ended in any order
        return [well_formed(result.text) for result in results] if len(results) == count else []

    def answer(self) -> ModelAnswer:
        api_format = format_of(self.path)
        if api_format is None:
            return ModelAnswer()
        response = read_response(api_format, self.status, self.content_type, self.response.encode())
        if not response.answer.error and not (response.is_ok and response.is_readable):
            response.answer.error = self.response.strip()  # such as a proxy's page
        return response.answer


class RequestSpan(NamedTuple):
    """Some characters of the request at a position in a batch. An empty `sha256` means the batch of the span itself."""

    sha256: str
    size: int
    position: int
    start: int
    end: int


def encode_batch(entries: Sequence[tuple[object, ...]]) -> bytes:
    return json.dumps(entries, ensure_ascii=False, separators=(",", ":")).encode(errors="replace")


@dataclass(eq=False, slots=True)
class _EarlierRequest:
    """`anchors` has the hashes of those in its new text. `batch` is None until it is stored."""

    text: str
    position: int
    anchors: list[int]
    batch: ValueRef | None = None

    @property
    def memory(self) -> int:
        return len(self.text) + ANCHOR_BYTES * len(self.anchors)

    def span(self, start: int, end: int) -> RequestSpan:
        if self.batch is None:
            return RequestSpan("", 0, self.position, start, end)
        return RequestSpan(self.batch.sha256, self.batch.size, self.position, start, end)


class TextWriter:
    """Stores the texts of one attempt, and what its requests repeat only once. It belongs to one thread."""

    def __init__(self, store: Callable[[bytes], ValueRef]) -> None:
        self._store = store
        self._anchors: dict[int, tuple[_EarlierRequest, int]] = {}
        self._requests = OrderedDict[_EarlierRequest, None]()  # the least recently used one first
        self._memory = 0
        self._max_memory = MAX_WRITER_BYTES

    def write(self, texts: Sequence[CallTexts]) -> ValueRef:
        """Store a batch. Raises what the store raises."""
        requests = [_EarlierRequest(call.request, position, []) for position, call in enumerate(texts)]
        entries = [
            (call.path, self._encode(request), call.status, call.content_type, call.response)
            for call, request in zip(texts, requests, strict=True)
        ]
        try:
            batch = self._store(encode_batch(entries))
        except BaseException:
            self._shrink_to(0)  # nothing may refer to a batch that does not exist
            raise
        for request in requests:
            request.batch = batch
        self._shrink_to(self._max_memory)
        return batch

    def stop_sharing(self) -> None:
        """Make each further batch whole. Call this if the journal may lack a batch, which `gc` would then delete."""
        self._max_memory = 0
        self._shrink_to(0)

    def _encode(self, request: _EarlierRequest) -> str | list[str | RequestSpan]:
        """The request as new pieces of text, and references to the pieces that earlier requests already have."""
        text = request.text
        parts: list[str | RequestSpan] = []
        new_anchors: list[tuple[int, int]] = []
        rest = len(text)
        offsets = [match.start() for match in _ANCHOR_END.finditer(text, ANCHOR_LENGTH)]
        # From the end, because the request that brought the last known message also has all before it.
        for offset in reversed(offsets):
            if offset - ANCHOR_LENGTH >= rest:
                continue
            anchor = hash(text[offset - ANCHOR_LENGTH : offset])
            repeat = self._find_repeat(text, anchor, offset, rest)
            if repeat is None:
                new_anchors.append((anchor, offset))
                continue
            start, span = repeat
            end = start + span.end - span.start
            parts += [text[end:rest], span]
            rest = start
        self._remember(request, new_anchors)
        if not parts:
            return text
        parts.append(text[:rest])
        return [part for part in reversed(parts) if part]

    def _find_repeat(self, text: str, anchor: int, offset: int, end: int) -> tuple[int, RequestSpan] | None:
        """Return where a repeated passage around an offset starts, and where it is stored."""
        if anchor not in self._anchors:
            return None
        earlier, there = self._anchors[anchor]
        if offset > end:  # the next span has taken the end of this message, which all messages share
            there -= offset - end
            offset = end

        def equals_before(near: int, far: int) -> bool:
            return text[offset - far : offset - near] == earlier.text[there - far : there - near]

        def equals_after(near: int, far: int) -> bool:
            return text[offset + near : offset + far] == earlier.text[there + near : there + far]

        before = _count_equal(equals_before, min(offset, there))
        after = _count_equal(equals_after, end - offset)
        if before + after < MIN_SPAN:
            return None
        self._requests.move_to_end(earlier)
        return offset - before, earlier.span(there - before, there + after)

    def _remember(self, request: _EarlierRequest, anchors: list[tuple[int, int]]) -> None:
        if not anchors:
            return
        for anchor, offset in reversed(anchors):
            self._anchors[anchor] = request, offset
            request.anchors.append(anchor)
        self._requests[request] = None
        self._memory += request.memory

    def _shrink_to(self, memory: int) -> None:
        while self._memory > memory:
            request, _ = self._requests.popitem(last=False)
            self._memory -= request.memory
            for anchor in request.anchors:
                if anchor in self._anchors and self._anchors[anchor][0] is request:
                    del self._anchors[anchor]


def _count_equal(is_equal: Callable[[int, int], bool], limit: int) -> int:
    """Return how many characters are equal, from a few comparisons of whole slices."""
    count = 0
    step = ANCHOR_LENGTH
    while count + step <= limit and is_equal(count, count + step):
        count += step
        step *= 2
    while step := step // 2:
        if count + step <= limit and is_equal(count, count + step):
            count += step
    return count


class TextReader:
    """Reads stored texts, on any thread. `read_batch` returns the decoded JSON of a batch."""

    def __init__(self, read_batch: Callable[[ValueRef], Any]) -> None:
        self._read_batch = read_batch
        self._batches = OrderedDict[ValueRef, Any]()  # the least recently used one first
        self._memory = 0
        self._last: tuple[CallText | None, str] = None, ""  # the next turn repeats it
        self._lock = threading.Lock()

    def read(self, where: CallText) -> CallTexts:
        """Return the texts of a call. Raises `SchemaError` if they are damaged, and what `read_batch` raises."""
        with self._lock:
            texts, parts = self._entry(where)
            request = self._join(where, sum(map(_length, parts)))
            self._last = where, request
        return texts._replace(request=request)

    def _join(self, where: CallText, length: int) -> str:
        """Rebuild a stored request by following its references to earlier requests."""
        pieces: list[str] = []
        # A stack, because a long conversation is deeper than Python's recursion.
        pending: list[str | tuple[CallText, int, int]] = [(where, 0, length)]
        while pending:
            part = pending.pop()
            if isinstance(part, str):
                pieces.append(part)
            else:
                pending += reversed(self._parts_between(*part))
        request = "".join(pieces)
        if len(request) != length:
            raise SchemaError(DAMAGED)
        return request

    def _parts_between(self, where: CallText, start: int, end: int) -> list[str | tuple[CallText, int, int]]:
        """The pieces of a stored request from `start` to `end`: texts, or spans of other requests."""
        last_read, last_request = self._last
        if where == last_read:
            return [last_request[start:end]]
        found: list[str | tuple[CallText, int, int]] = []
        _, parts = self._entry(where)
        offset = 0
        for part in parts:
            first = max(start - offset, 0)
            last = min(end - offset, _length(part))
            offset += _length(part)
            if first >= last:
                continue
            if isinstance(part, str):
                found.append(part[first:last])
                continue
            batch = ValueRef("json", part.size, part.sha256, where="blob") if part.sha256 else where.batch
            found.append((CallText(batch, part.position), part.start + first, part.start + last))
        return found

    def _entry(self, where: CallText) -> tuple[CallTexts, list[str | RequestSpan]]:
        """Return a call's texts without its request, and the parts of that."""
        batch = self._batch(where.batch)
        if not isinstance(batch, list) or not 0 <= where.position < len(batch):
            raise SchemaError(DAMAGED)
        match batch[where.position]:
            case [str(path), request, int(status), str(content_type), str(response)]:
                stored = request if isinstance(request, list) else [request]
                parts = [_decode_part(part, where.position) for part in stored]
                return CallTexts(path, "", status, content_type, response), parts
        raise SchemaError(DAMAGED)

    def _batch(self, batch: ValueRef) -> Any:
        if batch not in self._batches:
            while self._memory > MAX_READER_BYTES:
                oldest, _ = self._batches.popitem(last=False)
                self._memory -= oldest.size
            self._batches[batch] = self._read_batch(batch)
            self._memory += batch.size
        self._batches.move_to_end(batch)
        return self._batches[batch]


def _decode_part(stored: object, own_position: int) -> str | RequestSpan:
    match stored:
        case str():
            return stored
        # Only backwards in its own batch, so that there is no cycle.
        case [str(sha256), int(size), int(position), int(start), int(end)] if sha256 or position < own_position:
            return RequestSpan(sha256, size, position, start, end)
    raise SchemaError(DAMAGED)


def _length(part: str | RequestSpan) -> int:
    return len(part) if isinstance(part, str) else part.end - part.start
