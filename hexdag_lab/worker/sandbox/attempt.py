"""`execute_confined`: runs an attempt of a study. This process never loads its code, its inputs or its result."""

from __future__ import annotations

import json
import os
import pickle
import signal
import socket
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, nullcontext, suppress
from dataclasses import replace
from functools import lru_cache
from hashlib import sha256
from pathlib import Path
from typing import Any

from pydantic_core import from_json

from hexdag_lab.core.base.errors import HexdagError, SchemaError
from hexdag_lab.core.base.safe_text import safe
from hexdag_lab.core.dag.code.proposed_text.clock import reads_clock
from hexdag_lab.core.dag.node import SOURCE
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.early_stop import FirstFoldResult, FirstFoldRule
from hexdag_lab.core.runs.experiment import Fingerprint
from hexdag_lab.core.runs.files import NO_FILES, Files, Stamp
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.sandbox import Denial, Measure, Sandbox, ScoreComparison, explain_denials
from hexdag_lab.core.runs.steps import EarlierSteps
from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls.broker.server import WITHHELD_KEY, Broker
from hexdag_lab.scores.comparison import Values, compared
from hexdag_lab.scores.measure import measured, with_reported
from hexdag_lab.scores.row_gains import allow_for_failures, with_gains
from hexdag_lab.serialization import plain, stored, values
from hexdag_lab.serialization.original import Original
from hexdag_lab.worker.context import CodeBlob, SendMessage
from hexdag_lab.worker.execute import NOTHING, AttemptOutcome, WorkerServices
from hexdag_lab.worker.failures import MAX_MESSAGE, failure_of
from hexdag_lab.worker.files.databases import SUFFIXES, companions_of
from hexdag_lab.worker.files.stamps import working_directory
from hexdag_lab.worker.node_calls import calls_of
from hexdag_lab.worker.process.thread_limits import ALL
from hexdag_lab.worker.surroundings import assigned, settings

from .access import LAB_FOLDER, ReadablePaths, absolute
from .confine import obstacle
from .denials import Restrictions, requests_in, written
from .displays import checked_output, checked_preview
from .exchange import Exchanged, LiveOutput, exchange
from .job import SMALL, Job, SharedInput, sealed_input, shared
from .libraries import text_in, well_known
from .limits import default_memory
from .outage import is_disk_full, is_outage, wait_out
from .reply import ChildReply, failure_without_reply, reply_of, with_disk_hint
from .servers import WarmServer, variables_for, warm_server

_MAY_BE_DENIED = (
    "the sandbox may have denied that program a file, a variable or the network, which hx.Sandbox(…) can allow; "
    "see what it printed to stderr"
)


def execute_confined(
    task: Task,
    code: bytes,
    send: SendMessage,
    world: WorkerServices,
    *,
    surroundings: Surroundings | None = None,
    wanted: Callable[[], bool] = lambda: True,
) -> AttemptOutcome:
    """Run one attempt with `task.confined` in a process of its own. It never raises.

    It reports `Started`, and then `Succeeded`, `Failed` or `Skipped`. The result is stored, so none stays in the pool.
    A failure that is not the code's, such as a full disk, is reported after a pause, and has a `retry_after`.

    Args:
        task: The attempt. All its inputs are stored.
        code: The node's code.
        send: Sends a report.
        world: The services of this worker.
        surroundings: Those of the run. Defaults to those of this process.
        wanted: Asked often. Once it returns False, the attempt is killed and reported as `Lost`.
    """
    send(ms.Started(time.time(), task.node, task.fence, world.worker))
    is_ours = False
    try:
        attempt = ConfinedAttempt(task, send, world, surroundings=surroundings)
        end = attempt.run(code, wanted)
        is_ours = attempt.lacks_key
    except Exception as error:  # this machine cannot confine, an input cannot be read, or the result cannot be stored
        failure = with_disk_hint(replace(failure_of(error), trace=""))
        end = ms.Failed(time.time(), task.node, task.fence, 0.0, failure, world.worker)
        is_ours = is_outage(error)
    if isinstance(end, ms.Failed) and (is_ours or is_disk_full()):
        end = wait_out(end, wanted)
    send(end)
    return NOTHING


class ConfinedAttempt:
    """One attempt in a child. A study uses `run`, and an agent's code the parts of it: see `scratch`.

    `defaults` are values for variables that the owner has not set. `shared_inputs` are those inputs of the task that
    the caller keeps in sealed memory. `imports` are modules that the code needs, although its text does not name them.
    """

    def __init__(
        self,
        task: Task,
        send: SendMessage,
        world: WorkerServices,
        *,
        surroundings: Surroundings | None = None,
        defaults: Mapping[str, str] | None = None,
        shared_inputs: Sequence[SharedInput] = (),
        imports: Sequence[str] = (),
    ) -> None:
        assert task.confined is not None
        self._task, self._confined, self._sandbox = task, task.confined, task.confined.sandbox
        self._send, self._world, self._surroundings = send, world, surroundings
        self._environment = {**(defaults or {}), **os.environ, **(surroundings.environment if surroundings else {})}
        self.memory = (self._sandbox.memory if self._sandbox else None) or default_memory()
        self._directory = self._confined.directory or working_directory()
        self._home = os.path.abspath(self._environment.get("HOME") or Path.home())  # noqa: PTH100 (links stay)
        self._variables = variables_for(self._sandbox, self._environment)
        self._shared, self._imports = list(shared_inputs), imports
        self._sealed: list[Original] = []  # keeps their files open
        self._withheld = None if self._sandbox is None else self._withheld_by(self._sandbox)
        self._broker: Broker | None = None

    @property
    def lacks_key(self) -> bool:
        """Whether it has to wait until the owner's process has the key of a model."""
        return self._broker is not None and bool(self._broker.missing_key)

    def _open_broker(self) -> Broker | None:
        settings = self._task.calls
        has_network = self._sandbox is None or self._sandbox.network
        if settings is None or self._world.answers is None or not (settings.routes or has_network):
            return None
        broker = Broker(calls_of(self._task, self._send, self._world), self._environment, has_network=has_network)
        broker.start()
        return broker

    def _stand_ins(self) -> dict[str, str]:
        variables: dict[str, str] = {}
        for route in self._task.calls.routes if self._task.calls else ():
            variables |= route.address_variables
            if route.key_variable:
                variables[route.key_variable] = WITHHELD_KEY
        return {name: value for name, value in variables.items() if name not in self._variables}

    def _withheld_by(self, sandbox: Sandbox) -> Restrictions:
        confined, directory = self._confined, self._directory
        outputs = [absolute(path, directory) for path in confined.outputs]
        hidden = (*(self._task.site.own if self._task.site else ()), str(Path(directory, LAB_FOLDER)), *outputs)
        readable = _readable(confined.study, sandbox.read, directory, (self._home, *sys.path))
        readable = readable.with_files(confined.files, directory)
        databases = [*readable.spelled, *(path for path in readable.allowed if path.endswith(SUFFIXES))]
        readable = readable.with_files(companions_of(databases), directory)
        readable = readable.with_given([*confined.given, *companions_of(confined.given)], confined.closed)
        readable = readable.without(hidden)
        unset = self._environment.keys() - self._variables.keys() - self._stand_ins().keys()
        return Restrictions(sandbox, directory, readable, unset, outputs)

    def run(self, code: bytes, wanted: Callable[[], bool]) -> ms.Message:
        """Return the report that ends the attempt."""
        if self._confined.compare is not None:
            return self._compare(self._confined.compare)
        if self._sandbox is not None and obstacle():
            raise HexdagError(f"worker {self._world.worker} cannot confine code: {obstacle()}")
        broker = self._broker = self._open_broker()
        with nullcontext() if broker is None else closing(broker):
            got = self.run_child(code, wanted)
        if got.withdrawn:
            return ms.Lost(time.time(), self._task.node, self._task.fence, "it was withdrawn")
        return self._end_by_broker(got.seconds) or self._end_of(got)

    def _end_by_broker(self, seconds: float) -> ms.Message | None:
        """Code that has swallowed a refusal has a result that says nothing about it."""
        broker, task, worker = self._broker, self._task, self._world.worker
        if broker is None or not (broker.objection or broker.refusal):
            return None
        if broker.missing_key:
            text = f"its calls of a model need the variable {broker.missing_key}, which worker {worker} lacks"
            failure = Failure("MissingKey", f"{text}; set it where the lab or that worker runs")
        elif broker.objection:
            failure = Failure("CallNotForwarded", safe(f"a call of a model was not sent: {broker.objection}"))
        else:
            return ms.Suspended(time.time(), task.node, task.fence, seconds, "", lacks_money=broker.refusal)
        return ms.Failed(time.time(), task.node, task.fence, seconds, failure, worker)

    def _end_of(self, got: Exchanged) -> ms.Message:
        """Turns what the child process has returned into the message that ends the attempt."""
        task, worker = self._task, self._world.worker
        reply, requests = reply_of(got), requests_in(got.requests)
        if reply is None:
            failure = failure_without_reply(got, task.timeout, self.memory, str(task.params.get(SOURCE, "")))
            failed = self._failed(failure, got.seconds, got.printed.json().encode(), got)
            if got.code == -signal.SIGALRM and self._is_race():  # see `FirstFoldRule.seconds`
                return replace(failed, first_fold=FirstFoldResult("time", None, got.seconds))
            return failed
        seconds = min(reply.report.seconds, got.seconds)
        if reply.report.end == "skipped":
            return ms.Skipped(time.time(), task.node, task.fence, seconds, reply.report.message[:MAX_MESSAGE])
        if reply.report.end == "failed":
            failed = self._failed(reply.report.failure(self._sandbox), seconds, reply.output, got)
            if reply.report.first_fold is None or not self._is_race():
                return failed
            return replace(failed, first_fold=FirstFoldResult(*reply.report.first_fold))
        shown = checked_preview(reply.preview)
        measure, result = self._measure(reply, shown.get("metrics", {})), self._result(reply)
        preview, output = self._display(shown), self._output(reply.output)
        fingerprint = None if reply.report.fingerprint is None else Fingerprint(*reply.report.fingerprint)
        files = self.files_read(reply, got)
        succeeded = ms.Succeeded(
            time.time(),
            task.node,
            task.fence,
            seconds,
            result,
            worker,
            preview,
            False,
            files,
            output,
            measure,
            fingerprint=fingerprint,
            used_dry_run=reply.report.used_dry_run,
        )
        denied = () if self._withheld is None else self._withheld.denials(requests)
        return replace(succeeded, denied=denied, wrote=written(requests, self._directory))

    def _is_race(self) -> bool:
        rule = self._confined.first_fold
        return rule is not None and rule.kind == "race"

    def denials(self, got: Exchanged, failure: Failure, output: bytes) -> tuple[Denial, ...]:
        """Return what the sandbox has denied a child that has failed."""
        if self._withheld is None:
            return ()
        return self._withheld.denials(requests_in(got.requests), _error_text(failure, output))

    def _failed(self, failure: Failure, seconds: float, output: bytes, got: Exchanged) -> ms.Failed:
        denied = self.denials(got, failure, output)
        is_withheld = any(denial.kind == "file" and denial.name in failure.message for denial in denied)
        if is_withheld and failure.kind == "FileNotFoundError":  # the file is absent only from the stand-in
            failure = replace(failure, kind="PermissionError", types=("PermissionError", *failure.types[1:]))
        if denied:
            failure = replace(failure, message=f"{failure.message}; {explain_denials(denied, self._sandbox)}")
        elif self._sandbox is not None and failure.kind == "CalledProcessError":
            failure = replace(failure, message=f"{failure.message.removesuffix('.')}; {_MAY_BE_DENIED}")
        failure = replace(failure, output=self._output(output))
        return ms.Failed(time.time(), self._task.node, self._task.fence, seconds, failure, self._world.worker, denied)

    def warm_up(self) -> None:
        """Start the fork server if there is none, without waiting for it."""
        with suppress(OSError):  # `run_child` tries again, and says what is wrong
            self._server(self._confined.preload)

    def _server(self, preload: Sequence[str]) -> WarmServer:
        return warm_server(preload, self._environment, self._sandbox, self._home, self._allowed_in_home())

    def run_child(self, code: bytes, wanted: Callable[[], bool], query_door: socket.socket | None = None) -> Exchanged:
        """Run the code in a child of the fork server. Tries three times, the last without preloaded modules.

        `query_door` is that of a `QueryBroker`. An agent's code has no other broker."""
        job = pickle.dumps(self._job(code, has_query_broker=query_door is not None), protocol=5)
        # A server may end just when it is asked, and a module that it imports may crash it.
        imports = (self._confined.preload, (*well_known(text_in(self._task.params)), *self._imports))
        door = query_door if self._broker is None else self._broker.door
        for preload, more in (imports, imports, ((), ())):
            server = self._server(preload)
            show = LiveOutput(self._task, _ignore if self._confined.is_silent else self._send).write
            got = exchange(server, job, self._task.timeout, self.memory, wanted, more, show, door)
            if got.code is None and not got.withdrawn:
                server.ended.wait(1.0)  # so that the next attempt gets a new one
            if got.pid is not None or got.withdrawn:
                return got
        text = f"the sandbox's server does not start (exit code {server.process.returncode})"
        if server.last_error:
            raise HexdagError(f"{text} on worker {self._world.worker}: {safe(server.last_error)}")
        raise HexdagError(f"{text}; check the free memory and disk of worker {self._world.worker}")

    def _allowed_in_home(self) -> list[str]:
        """The allowed paths in which a library may look for its settings."""
        read = self._sandbox.read if self._sandbox else ()
        paths = [absolute(path, self._directory) for path in read]
        return [path for path in paths if path.startswith(f"{self._home}{os.sep}.")]

    # -- to the child

    def _job(self, code: bytes, *, has_query_broker: bool) -> Job:
        task, confined, around = self._task, self._confined, self._surroundings
        inputs = tuple(self._input(wanted) for wanted in task.inputs if wanted.param is not None)
        modules = self._inline(confined.modules, "the project's modules")
        for_child = confined._replace(modules=None, against=None, directory=self._directory)
        for_child = for_child._replace(first_fold=self._first_fold_rule())
        library_settings = around.settings if around else settings.read(of_main_thread=False)
        assignments = around.assigned if around else ()
        if self._sandbox is not None:
            assignments = assigned.for_sandbox(assignments)
            library_settings = settings.without_keys(library_settings)
        return Job(
            task=task._replace(inputs=inputs, confined=for_child, calls=None, steps=self._recorded_actions()),
            code=code,
            modules={} if modules is None else json.loads(modules.inline or b""),
            environment=self._variables,
            path=around.path if around else tuple(sys.path),
            settings=library_settings,
            readable=None if self._withheld is None else self._withheld.readable,
            home=self._home,
            threads=self._world.threads.share() if self._world.threads else ALL,
            shared=tuple(self._shared),
            has_broker=self._broker is not None,
            has_query_broker=has_query_broker,
            stand_ins=self._stand_ins(),
            assigned=assignments,
        )

    def _recorded_actions(self) -> EarlierSteps | None:
        """The run's actions with their results inline, as the child has no blob store. Lost ones are left out."""
        # An action whose result is lost gets its stand-in.
        if self._task.steps is None:
            return None
        found = []
        for intent, outcome in self._task.steps.recorded:
            with suppress(SchemaError):
                found.append((intent, replace(outcome, value=self._inline(outcome.value, "the result of a tool"))))
        return EarlierSteps(recorded=tuple(found))

    def _first_fold_rule(self) -> FirstFoldRule | None:
        rule = self._confined.first_fold
        return rule and rule._replace(predictions=self._inline(rule.predictions, "earlier predictions"))

    def _input(self, wanted: Input) -> Input:
        if any(given.kept is wanted.kept for given in self._shared):
            return wanted
        with suppress(HexdagError, OSError):  # `_inline` says what is wrong
            original = sealed_input(wanted.kept, self._world.fetch, self._world.recent)
            if wanted.kept and original and (given := shared(wanted.kept, original)):
                self._shared.append(given)
                self._sealed.append(original)
                return wanted
        return wanted._replace(kept=self._inline(wanted.kept, f"the input {wanted.up or wanted.param!r}"))

    def _inline(self, ref: ValueRef | None, what: str) -> ValueRef | None:
        try:
            return ref and stored.carried(ref, self._world.fetch)
        except (HexdagError, OSError) as error:
            raise SchemaError(f"cannot read {what}: {error}") from error

    # -- from the child

    def _result(self, reply: ChildReply) -> ValueRef:
        codec, data = ("json", b"null") if self._confined.look else (reply.report.codec, reply.result)
        if codec == "pickle" and self._confined.plain:
            raise SchemaError("its result is not plain data; return JSON values, arrays or frames without objects")
        if codec == "json" and not _is_small_json(data):
            raise SchemaError(
                "its process sent a result that is not valid; write only to file descriptors that the node opened"
            )
        return self._stored(codec, data)

    def files_read(self, reply: ChildReply, got: Exchanged) -> Files | None:
        """The files that the result was made of, and the time if it depends on that."""
        files = self._stamped_files(reply, got)
        if files is None or self._confined.agent_code != "answer" or not reads_clock(self._task.params["source"]):
            return files
        return replace(files, ran_at=time.time())

    def _stamped_files(self, reply: ChildReply, got: Exchanged) -> Files | None:
        """The lab will look at these files, so the child can name only its own."""
        site, folder = self._task.site, self._directory
        readable = None if self._withheld is None else self._withheld.readable
        if readable is not None and not readable.spelled:
            return NO_FILES
        if reply.report.stamps is None or site is None:
            return None
        stand_in = f"{got.folder}/root"
        stamps = [
            Stamp(path.removeprefix(stand_in), digest, stat, kind, file_count)
            for path, digest, stat, kind, file_count in reply.report.stamps
        ]
        kept = tuple(stamp for stamp in stamps if readable is None or readable.covers(str(Path(folder, stamp.path))))
        return Files(kept, folder, site.host, site.home) if kept else NO_FILES

    def _measure(self, reply: ChildReply, reported: Mapping[str, Any]) -> Measure | None:
        confined = self._confined
        if confined.metric is None:
            return None
        numbers = plain.loads(reply.numbers)
        against = None if confined.against is None else self._values(confined.against)
        measure = with_reported(measured(numbers, against=against), reported, confined.metric)
        if confined.against is not None:
            measure = replace(measure, against=confined.against.sha256)
        if confined.paired and measure.units > 1:
            measure = replace(measure, values=self._stored("plain", plain.dumps(numbers[0])))
        return measure

    def _values(self, ref: ValueRef) -> Values:
        """Read values that `_measure` has checked and stored."""
        inline = self._inline(ref, "an earlier score")
        assert inline is not None
        earlier: Values = plain.loads(inline.inline or b"")
        return earlier

    def _compare(self, comparison: ScoreComparison) -> ms.Message:
        """Return the report of a comparison. It reads only plain data, so it needs no process of its own."""
        before = [self._values(kept) for kept in comparison.before]
        after = [self._values(kept) for kept in comparison.after]
        change = compared(before, after, comparison.confidence, best=comparison.best)
        if comparison.by_row and comparison.best is not None:
            change = with_gains(change, before[0], after[0], comparison.best)
            change = allow_for_failures(change, before[0], after[0], comparison.best, comparison.unanswered)
        task = self._task
        result = values.kept("json", b"null")
        return ms.Succeeded(time.time(), task.node, task.fence, 0.0, result, self._world.worker, measure=change)

    def _output(self, data: bytes) -> ValueRef | None:
        items = [] if self._confined.is_silent else checked_output(data)
        return self._display(items) if items else None

    def _display(self, data: Any) -> ValueRef | None:
        try:
            return self._stored("json", json.dumps(data, ensure_ascii=False, separators=(",", ":")).encode())
        except HexdagError, OSError:  # a result or an error is worth more than its display
            return None

    def _stored(self, codec: str, data: bytes | memoryview) -> ValueRef:
        """Keep bytes inline, or in a blob that only this study has."""
        if len(data) <= SMALL:
            return values.kept(codec, bytes(data))
        blob = b"".join([data, trailer(codec, self._confined.study)])
        if self._world.keep is None:
            self._send(CodeBlob(digest := sha256(blob).hexdigest(), blob))
        else:
            digest = self._world.keep(blob)
        return ValueRef(codec, len(blob), digest, where="blob")


def _ignore(message: object) -> None:
    pass


@lru_cache(maxsize=16)
def _readable(study: str, read: tuple[str, ...], directory: str, surroundings: tuple[str, ...]) -> ReadablePaths:
    """The paths that a study may read. They are cached for each study, home folder and `sys.path`."""
    return ReadablePaths.of(read, directory)


def _error_text(failure: Failure, output: bytes) -> str:
    """An error with its causes, and the end of what was printed to stderr, where compiled code has its say."""
    printed = "".join(item["text"] for item in checked_output(output) if item.get("stream") == "stderr")
    if "RuntimeError" not in failure.types and "TimeoutError" not in failure.types:
        printed = ""  # it has not crashed or hung, so that is only a log
    lines = "\n".join([str(failure), failure.trace, *failure.notes, printed[-2000:]]).splitlines()
    return "\n".join([lines[0], *(line for line in lines[1:] if not line.startswith("  "))])  # without frames


def trailer(codec: str, study: str) -> bytes:
    """Return bytes that readers of a codec ignore, and that differ by study. For JSON, they are blanks and tabs."""
    if codec != "json":
        return f"\nstudy {study}".encode()
    return bytes(b" \t"[byte >> bit & 1] for byte in sha256(study.encode()).digest()[:8] for bit in range(8))


def _is_small_json(data: bytes | memoryview) -> bool:
    try:
        return len(data) <= SMALL and values.as_json(from_json(bytes(data))) is not None
    except ValueError:
        return False
