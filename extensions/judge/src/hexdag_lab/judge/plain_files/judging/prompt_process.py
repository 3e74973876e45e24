"""The process that runs a version of a file on recorded answers, in the sandbox, and reads its score."""

from __future__ import annotations

import asyncio
import socket
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.cells import Place, is_notebook
from hexdag_lab.judge.plain_files.facts.recorded_run import RecordedRun
from hexdag_lab.judge.plain_files.facts.variant import Variant
from hexdag_lab.judge.plain_files.prompts.asking import MissingRequest
from hexdag_lab.judge.plain_files.prompts.calls import RecordedAnswers, RecordedCall, is_pass_mark_exit
from hexdag_lab.judge.plain_files.prompts.reading import read_pass
from hexdag_lab.judge.plain_files.prompts.recorders import AnsweredHandle, AnswerQueue, ReplayRecorder
from hexdag_lab.judge.plain_files.prompts.row_files import find_row_files
from hexdag_lab.judge.plain_files.prompts.scored_pass import ScoredPass, ScoreName
from hexdag_lab.judge.plain_files.prompts.sites import CodeSites, CodeStatement
from hexdag_lab.judge.plain_files.prompts.traced_file import TracedFile
from hexdag_lab.judge.plain_files.prompts.tracer import ValueTracer
from hexdag_lab.judge.plain_files.running.confinement.child import Sender, printed_so_far
from hexdag_lab.judge.plain_files.running.confinement.isolation import Isolation
from hexdag_lab.judge.plain_files.running.execution.generators import generator_states, pin_generators
from hexdag_lab.judge.plain_files.running.execution.running import attempt
from hexdag_lab.judge.plain_files.running.replay.replay import prepare_process
from hexdag_lab.judge.plain_files.running.tracing.own_modules import module_finder
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.broker.client import BrokerClient
from hexdag_lab.model_calls.recorder import CallHandle, MadeResponse, Recorder, recording
from hexdag_lab.model_calls.request import ModelRequest

from .later_process import VariantRun

#: One call may ask about many rows, and the file may draw them from a longer table.
ROWS_FOR_EACH_CALL = 50
MIN_ROW_LIMIT = 5_000


class ReplayJob(NamedTuple):
    """What a version gets.

    Attributes:
        own_calls: Those that this very code has made. Their answers also fit a request with another time in it.
        wanted: The score to read.
    """

    answers: RecordedAnswers
    own_calls: Sequence[RecordedCall]
    wanted: ScoreName


class TracedRun(VariantRun):
    """A run whose values go to a tracer."""

    def __init__(self, recorded: RecordedRun, variant: Variant, root: str, tracer: ValueTracer) -> None:
        super().__init__(recorded, variant, root)
        self._tracer = tracer
        self.recorded_inputs = recorded.inputs
        tracer.scores = self.trace.scores

    def _needed_statements(self) -> set[int]:
        """Return all statements, since whatever one prints may be the score."""
        return set(range(len(self.statements)))

    def _execute(self, index: int) -> BaseException | None:
        self._tracer.statement = index
        if index in self._known_loads:
            return super()._execute(index)
        statement = self.statements[index]
        is_shown = statement.is_last and is_notebook(self.file.name)
        node = self._tracer.code.instrument(statement.node, statement.filename, is_shown=is_shown)
        return attempt(statement._replace(node=node), self._names)

    def _is_below_all_scores(self, index: int) -> bool:
        """Whether a statement is below the last model call, where a failure matters only without a score above."""
        calls = self._tracer.calls
        return bool(calls) and (calls[-1].point.statement < index or self.has_exited_at(index))

    def has_exited_at(self, index: int) -> bool:
        """Return whether a failed statement has only set the exit code."""
        return is_pass_mark_exit(self.failed[index].error, [seen.call for seen in self._tracer.calls])

    def run_with(self, recorder: Recorder, isolation: Isolation) -> None:
        """Run it with a recorder for its calls. Raises `Refused` if it fails."""
        pin_generators()
        module_finder().rewrite = self._tracer.code.instrument
        with recording(recorder), self._tracer.tracing():
            self.run_in(isolation)

    def locate(self, statement: CodeStatement) -> Place:
        """Return the place of a statement, which may be in a module."""
        paths = [module.path for module in self.modules.values()]
        return self.file.locate_code(statement.file, statement.node.lineno, paths)

    def place_of(self, index: int) -> Place:
        """Return the place of a top-level statement."""
        return self.file.locate(self.statements[index].cell, self.statements[index].first)


def replay_version(send: Sender, isolation: Isolation, recorded: RecordedRun, variant: Variant, job: ReplayJob) -> None:
    """Send the `ScoredPass`, or else a list of the requests that have no answer. Raises `Refused`."""
    root = _prepare(recorded)
    _skip_sleeps()
    max_rows = max(MIN_ROW_LIMIT, ROWS_FOR_EACH_CALL * len(job.answers))
    tracer = ValueTracer(CodeSites(), max_rows)
    run = TracedRun(recorded, variant, root, tracer)
    missing: list[MissingRequest] = []

    def note(call: RecordedCall) -> RecordedCall:
        tracer.note_call(call)
        return call

    def stand_in(request: ModelRequest) -> CallHandle:
        missing.append(MissingRequest(request.url, dict(request.headers), request.content))
        return _stand_in_for(request, job.answers)

    try:
        run.run_with(ReplayRecorder(AnswerQueue(job.answers, job.own_calls), stand_in, note), isolation)
    except Refused:
        if not missing:
            raise
    send(missing or _read(run, tracer, partial(_replay, recorded, variant, root, isolation), max_rows, job.wanted))


def _read(run: TracedRun, tracer: ValueTracer, replay: Any, max_rows: int, wanted: ScoreName) -> ScoredPass:
    """Read the wanted score and its rows from a traced replay, and note the files that have these rows."""
    seeded = generator_states().seeded
    file = TracedFile(run.file.name, tracer, printed_so_far(), max_rows, replay, run.locate, run.place_of, seeded)
    try:
        scored = read_pass(file, wanted)
    except Refused as refused:
        if refused.rule == "no-rows" and run.failed and not run.has_exited_at(min(run.failed)):
            raise run.refusal(min(run.failed)) from None
        raise
    paths = {path for facts in run.facts for path, kind in facts.files.inputs if kind == "file"}
    return scored._replace(row_files=find_row_files(map(Path, {*paths, *run.recorded_inputs}), scored))


def _replay(
    recorded: RecordedRun, variant: Variant, root: str, isolation: Isolation, tracer: ValueTracer, recorder: Recorder
) -> None:
    with suppress(Refused):  # the user's code, on labels that it does not expect
        TracedRun(recorded, variant, root, tracer).run_with(recorder, isolation)


def _stand_in_for(request: ModelRequest, answers: RecordedAnswers) -> CallHandle:
    """Return a recorded answer of the same kind, so that the code goes on and its other requests can be priced."""
    is_stream = bool(request.body.get("stream"))
    for call, *_ in answers.values():
        if (
            not call.has_failed
            and call.texts.path == request.path
            and is_stream == ("stream" in call.texts.content_type)
        ):
            return AnsweredHandle.replaying(call)
    return AnsweredHandle(MadeResponse.refusal(request, 400, "it has no recorded answer yet"))


def ask_for_version(
    send: Sender, entered: tuple[Isolation, socket.socket], recorded: RecordedRun, variant: Variant, job: ReplayJob
) -> None:
    """Run a version, and hand the requests that have no answer to the broker. Raises `Refused` if it fails."""
    isolation, door = entered
    run = TracedRun(recorded, variant, _prepare(recorded), ValueTracer(CodeSites(), 0))
    recorder = ReplayRecorder(AnswerQueue(job.answers, job.own_calls), BrokerClient(door).begin)
    with suppress(Refused):  # the replay that follows says why
        run.run_with(recorder, isolation)
    send(None)


def _prepare(recorded: RecordedRun) -> str:
    tap.install()
    sys.setrecursionlimit(2 * sys.getrecursionlimit())  # our hooks make expressions twice as deep
    return prepare_process((), recorded.request.directory)


def _skip_sleeps() -> None:
    """Make all sleeps return at once. A replay need not wait for a rate limit, or before a retry."""
    sleep = time.sleep
    sleep_async = asyncio.sleep
    vars(time)["sleep"] = lambda seconds: sleep(0)
    vars(asyncio)["sleep"] = lambda delay, result=None: sleep_async(0, result)
