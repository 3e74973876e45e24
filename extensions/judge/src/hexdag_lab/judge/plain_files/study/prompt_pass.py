"""`HalfPass`: runs a file with another prompt, and asks the model about one half of its rows.

The file may get its rows in any way, so it always runs on all of them. A first run sends nothing, and shows which
requests are about which rows. In the second, the other half gets the same stand-ins, and only the rest is sent.
"""

from __future__ import annotations

import asyncio
import io
import os
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Container, Mapping, Sequence
from concurrent.futures import Future
from contextlib import redirect_stdout, suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused, SchemaError
from hexdag_lab.core.dag.cells import is_notebook
from hexdag_lab.core.dag.code.syntax import lines_of
from hexdag_lab.core.runs.model_calls import Models
from hexdag_lab.core.runs.sandbox import Sandbox
from hexdag_lab.core.studies.prompt_literals import is_code
from hexdag_lab.judge.file_changes.history.settings import path_of
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.judging.prompt_process import MIN_ROW_LIMIT, ROWS_FOR_EACH_CALL, TracedRun
from hexdag_lab.judge.plain_files.prompts.calls import RecordedCall, by_digest
from hexdag_lab.judge.plain_files.prompts.reading import read_pass
from hexdag_lab.judge.plain_files.prompts.recorders import AnsweredHandle, AnswerQueue, ReplayRecorder
from hexdag_lab.judge.plain_files.prompts.row_map import RowMap
from hexdag_lab.judge.plain_files.prompts.scored_pass import AnsweredRow, ScoredPass
from hexdag_lab.judge.plain_files.prompts.sites import CodeSites
from hexdag_lab.judge.plain_files.prompts.stand_ins import StandIns
from hexdag_lab.judge.plain_files.prompts.traced_file import TracedFile
from hexdag_lab.judge.plain_files.prompts.tracer import ValueTracer
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states
from hexdag_lab.judge.plain_files.running.replay.replay import prepare_process
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.broker.server import WITHHELD_KEY
from hexdag_lab.model_calls.listener import HeardCall
from hexdag_lab.model_calls.recorder import CallEnd, CallHandle, MadeResponse, Recorder, current_recorder, done_future
from hexdag_lab.model_calls.request import ModelRequest
from hexdag_lab.model_calls.response import ResponseReader, read_response

BAD_REQUEST = 400
#: Whether the latest call of this thread or task has left the process. If not, no rate limit needs a pause.
_needs_pause = ContextVar("hexdag_lab_needs_pause", default=False)


class PromptProgram(NamedTuple):
    """The user's file, with the pass that it has made.

    Attributes:
        cells: The text of the cells that may change. `files` has that of the modules and text files.
        current: Those of its calls whose answers are recent enough to count for the baseline.
        models: The prices.
        key_variables: The variables with a key that its code reads. The sandbox has only stand-ins for them.
        sandbox: What it needs, with what the user has allowed.
    """

    recorded: RecordedRun
    scored: ScoredPass
    cells: Mapping[int, str]
    files: Mapping[str, str]
    current: tuple[RecordedCall, ...]
    models: Models
    key_variables: tuple[str, ...] = ()
    sandbox: Sandbox | None = None

    def variant(self, cells: Mapping[int, str], files: Mapping[str, str]) -> Variant:
        """Return the file with other texts for these regions."""
        request = self.recorded.request
        if is_notebook(request.file.name):
            texts = {**request.file.texts, **cells}
        else:
            lines = lines_of(request.file.texts[1])
            for first in sorted(cells, reverse=True):
                lines[first - 1 : first - 1 + len(lines_of(self.cells[first]))] = [cells[first]]
            texts = {1: "".join(lines)}
        home = Path(request.path).parent
        modules = {path: text for path, text in files.items() if is_code(path)}
        settings = {str(path_of(path, home)): text.encode() for path, text in files.items() if not is_code(path)}
        return Variant(texts, modules, settings=settings)


class AnsweredHalf(NamedTuple):
    """The rows of a half in the baseline's order, their calls, and all calls that were sent for this pass."""

    rows: list[AnsweredRow]
    calls: list[RecordedCall]
    sent: list[RecordedCall]


class _EndedRun(NamedTuple):
    run: TracedRun
    tracer: ValueTracer
    output: str


class HalfPass:
    """Works in a process of its own. Its errors are `SchemaError`s, and never quote a row or an answer."""

    def __init__(self, program: PromptProgram, cells: Mapping[int, str], files: Mapping[str, str]) -> None:
        self._program = program
        self._base = program.scored
        self._variant = program.variant(cells, files)
        self._is_unchanged = (cells, files) == (program.cells, program.files)
        self._stand_ins = StandIns(program.scored.calls)
        self._max_rows = max(MIN_ROW_LIMIT, ROWS_FOR_EACH_CALL * len(program.scored.calls))
        self._broker = current_recorder()
        tap.install()
        sys.setrecursionlimit(2 * sys.getrecursionlimit())  # our hooks make expressions twice as deep
        for name in program.key_variables:
            os.environ.setdefault(name, WITHHELD_KEY)
        _skip_needless_sleeps()
        self._root = prepare_process((), program.recorded.request.directory)

    def answer(self, half: Sequence[AnsweredRow], *, asks_beside_rows: bool) -> AnsweredHalf:
        """Return what the prompt makes of a half. `asks_beside_rows`: also send the calls that belong to no row."""
        inputs = {row.input for row in half}
        ended, stand_ins = self._run_without_sending()
        rows = RowMap(ended.tracer)
        asked = {text for owners in rows.owners for text in owners}
        if any(row.calls and row.input not in asked for row in half):
            raise SchemaError("with this prompt, the requests no longer have their rows; keep the place of the input")

        def is_to_send(owners: Sequence[str]) -> bool:
            return inputs.issuperset(owners) if owners else asks_beside_rows

        calls = zip((seen.call for seen in ended.tracer.calls), rows.owners, strict=True)
        to_send = {id(call) for call, owners in calls if id(call) in stand_ins and is_to_send(owners)}
        sent: list[RecordedCall] = []
        if to_send:
            ended, sent = self._run_and_send(list(stand_ins.values()), to_send)
        scored = self._read(ended)
        answered = _rows_like(half, scored)
        return AnsweredHalf(answered, scored._replace(rows=tuple(answered)).own_calls(), sent)

    def requests(self) -> list[ModelRequest]:
        """Return the requests that the file makes, with their keys. None is sent."""
        seen: list[ModelRequest] = []

        def stand_in(request: ModelRequest) -> CallHandle:
            seen.append(request)
            return _handle_for(request, queue.take(request) or self._stand_ins.call_for(request))

        queue = self._queue(())
        self._run(ValueTracer(CodeSites(), 0), ReplayRecorder(AnswerQueue({}), stand_in))
        return seen

    def _queue(self, stand_ins: Sequence[RecordedCall]) -> AnswerQueue:
        calls = [*self._program.current, *stand_ins]
        # Only the same code may have an answer by the loose match, which takes a new layout for the old one.
        return AnswerQueue(by_digest(calls), calls if self._is_unchanged else stand_ins)

    def _run_without_sending(self) -> tuple[_EndedRun, dict[int, RecordedCall]]:
        """Return the run, and those of its calls that have got a stand-in, by their `id`."""
        tracer = ValueTracer(CodeSites(), self._max_rows)
        stand_ins: dict[int, RecordedCall] = {}

        def stand_in(request: ModelRequest) -> CallHandle:
            call = self._stand_ins.call_for(request)
            if call is not None:
                stand_ins[id(call)] = call
                tracer.note_call(call)
            return _handle_for(request, call)

        return self._run(tracer, ReplayRecorder(self._queue(()), stand_in, _noting(tracer))), stand_ins

    def _run_and_send(
        self, stand_ins: Sequence[RecordedCall], to_send: Container[int]
    ) -> tuple[_EndedRun, list[RecordedCall]]:
        """Replay both halves, so that equal requests are not mixed up, and really send the calls in `to_send`.

        With only one half in the queue, a row could take the stand-in of another that has the same words.
        """
        queue = self._queue(stand_ins)
        tracer = ValueTracer(CodeSites(), self._max_rows)
        handles: dict[int, _RecordingHandle] = {}

        def decide(request: ModelRequest) -> CallHandle | None:
            call = queue.take(request)
            if call is not None and id(call) not in to_send:
                return AnsweredHandle.replaying(_noting(tracer)(call))
            handle = None if self._broker is None else self._broker.begin(request)
            if handle is None:
                return _handle_for(request, None)
            _needs_pause.set(True)
            kept = _RecordingHandle(request, handle)
            handles[id(kept.unanswered)] = kept
            tracer.note_call(kept.unanswered)  # now, while the user's code is waiting for it
            return kept

        ended = self._run(tracer, ReplayRecorder(AnswerQueue({}), decide))
        sent = {key: handle.call() for key, handle in handles.items()}
        tracer.calls[:] = [seen._replace(call=sent.get(id(seen.call), seen.call)) for seen in tracer.calls]
        _needs_pause.set(False)
        return ended, list(sent.values())

    def _run(self, tracer: ValueTracer, recorder: Recorder) -> _EndedRun:
        run = TracedRun(self._program.recorded, self._variant, self._root, tracer)
        with redirect_stdout(io.StringIO()) as output, suppress(Refused):
            run.run_with(recorder, Isolation())
            return _EndedRun(run, tracer, output.getvalue())
        raise SchemaError(_describe_failure(run))

    def _replay(self, tracer: ValueTracer, recorder: Recorder) -> None:
        with suppress(SchemaError):  # the user's code, on labels that it does not expect
            self._run(tracer, recorder)

    def _read(self, ended: _EndedRun) -> ScoredPass:
        """Read the score from a finished run. Raise if it has none, has a mistake, or has another grader."""
        run, tracer, output = ended
        seeded = generator_states().seeded
        file = TracedFile(run.file.name, tracer, output, self._max_rows, self._replay, run.locate, run.place_of, seeded)
        scored = None
        with suppress(Refused):
            scored = read_pass(file, self._base.name)
        if scored is None:
            raise SchemaError(_describe_failure(run))
        for finding in scored.findings:
            if finding.spoils_score:
                raise SchemaError(str(finding))
        if not self._is_unchanged and scored.grader.difference(self._base.grader) is not None:
            raise SchemaError("this text is also part of the grader, which may not change; leave it as it is")
        return scored


def _noting(tracer: ValueTracer) -> Callable[[RecordedCall], RecordedCall]:
    def note(call: RecordedCall) -> RecordedCall:
        _needs_pause.set(False)
        tracer.note_call(call)
        return call

    return note


def _handle_for(request: ModelRequest, call: RecordedCall | None) -> CallHandle:
    if call is None:
        return AnsweredHandle(MadeResponse.refusal(request, BAD_REQUEST, "it has no recorded answer"))
    return AnsweredHandle.replaying(call)


def _describe_failure(run: TracedRun) -> str:
    """Say why the run has no score. Only an error's class is named, as its message may quote a hidden row."""
    if not run.failed:
        return f"{run.file.name} no longer computes its score with this prompt"
    index = (run.failures() or list(run.failed))[0]
    kind = type(run.failed[index].error).__name__
    return f"{run.where(index)} fails with {kind}; keep the form of answer that the code expects"


def _rows_like(half: Sequence[AnsweredRow], scored: ScoredPass) -> list[AnsweredRow]:
    """Return the rows of a pass that are those of a half."""
    by_input: dict[str, list[AnsweredRow]] = defaultdict(list)
    for row in scored.rows:
        by_input[row.input].append(row)
    rows = []
    for old in half:
        equal = by_input[old.input]
        if not equal:
            raise SchemaError("the file scores other rows now; start a new study with again=True or --again")
        row = next((row for row in equal if row.label == old.label), equal[0])
        equal.remove(row)
        rows.append(row)
    return rows


def _skip_needless_sleeps() -> None:
    """Make sleeps return at once, except after a real request, when a rate limit or a retry needs them."""
    sleep = time.sleep
    sleep_async = asyncio.sleep
    vars(time)["sleep"] = lambda seconds: sleep(seconds if _needs_pause.get() else 0)
    vars(asyncio)["sleep"] = lambda delay, result=None: sleep_async(delay if _needs_pause.get() else 0, result)


class _RecordingHandle:
    """A call in the hands of the broker, whose response is kept as it passes.

    Attributes:
        unanswered: Stands for the call until it has ended.
    """

    def __init__(self, request: ModelRequest, handle: CallHandle) -> None:
        self._request = request
        self._handle = handle
        self._began = time.monotonic()
        self._seconds = 0.0
        self._made: MadeResponse | None = None
        self._content = b""
        self._end = CallEnd(None, "lost")
        self.unanswered = self.call()
        self.decision: Future[MadeResponse | None] = Future()
        handle.decision.add_done_callback(self._decide)

    def _decide(self, decided: Future[MadeResponse | None]) -> None:
        if (error := decided.exception()) is not None:
            self.decision.set_exception(error)
            return
        self._made = made = decided.result()
        self.decision.set_result(None if made is None else made._replace(next_chunk=self._next_chunk))

    def _next_chunk(self) -> Future[bytes]:
        assert self._made is not None
        chunk = self._made.next_chunk().result()
        self._content += chunk
        self._seconds = time.monotonic() - self._began
        return done_future(chunk)

    def show(self, response: ResponseReader) -> None:
        self._handle.show(response)

    def end(self, end: CallEnd | None) -> Future[Any]:
        if end is not None:  # without a sandbox, the user's own client has sent it
            self._end = end
            self._seconds = time.monotonic() - self._began
        return self._handle.end(end)

    def call(self) -> RecordedCall:
        """Return the call as far as it has come."""
        end = self._end
        if self._made is not None:
            content_type = self._made.headers.get("content-type", "")
            end = CallEnd(read_response(self._request.format, self._made.status, content_type, self._content))
        return RecordedCall.of(HeardCall(self._request, end, self._seconds, time.time()))
