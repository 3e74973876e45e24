"""`Scratch`: runs an agent's code on the inputs of its node, each time in a new confined process.

This process never runs that code, and never unpickles what comes back. It reads only plain data.

What goes wrong is one of two things. An error of the code, which includes a limit that it has exceeded, is part of the
`CodeOutcome`, and its model can learn from it. A fault of the machine is raised, because no other code would mend it.
"""

from __future__ import annotations

import re
import threading
import time
from base64 import b64decode
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, closing, nullcontext
from dataclasses import replace
from functools import cache
from hashlib import sha256
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import HexdagError, NoRetry, SchemaError
from hexdag_lab.core.base.frozen import FrozenDict
from hexdag_lab.core.base.wording import size
from hexdag_lab.core.dag.answer import steer_call
from hexdag_lab.core.dag.answer_places import refusal_of_place
from hexdag_lab.core.dag.code.proposed_text.answer_function import usual_imports
from hexdag_lab.core.dag.node import NodeSpec
from hexdag_lab.core.dag.wiring import MANY
from hexdag_lab.core.runs.attempt import Input, Task
from hexdag_lab.core.runs.failure import Failure
from hexdag_lab.core.runs.files import Files
from hexdag_lab.core.runs.sandbox import AgentCode, Confined, describe_denials, sandbox_that_allows
from hexdag_lab.core.runs.surroundings import Surroundings
from hexdag_lab.pickling.ship import pack
from hexdag_lab.serialization import plain
from hexdag_lab.serialization.data_sources import DataSource, PathOrDatabase
from hexdag_lab.serialization.original import original
from hexdag_lab.serialization.picture import Picture
from hexdag_lab.support.stopped import Stopped
from hexdag_lab.worker.cell.recording import OutputItem
from hexdag_lab.worker.databases.database import servers_among
from hexdag_lab.worker.files.stamps import working_directory
from hexdag_lab.worker.process.shared_loop import off_the_loop
from hexdag_lab.worker.services import WorkerServices

from . import confine
from .attempt import ConfinedAttempt
from .denials import requests_in, written
from .displays import MOST_OUTPUT, checked_output
from .exchange import Exchanged
from .file_text import GivenFile
from .given_files import GivenFiles, check_sources
from .outage import is_disk_full
from .query_broker import QueryBroker
from .reply import ChildReply, failure_without_reply, reply_of
from .scratch_child import CODE_ERROR, call_function, describe_sources, run_cell
from .scratch_inputs import ScratchInput, prepare_input

#: With another seed, `list(set(…))` has another order, and a rerun would seem to have a new result.
_REPEATABLE = {"PYTHONHASHSEED": "0"}
_DRAWS = re.compile(r"\.(?:plot|hist|boxplot)\b")  #: pandas imports Matplotlib for these
_UNREADABLE_INPUT = re.compile(r"cannot read the result of (.+?): ")  #: the child takes each input for a result
_INVALID_REPLY = "RuntimeError: the code has written to the sandbox's channel; write only to files that it has opened"


class SandboxFault(HexdagError):
    """The machine could not run an agent's code. That is not the code's fault, so its model is not told."""


class CodeOutcome(NamedTuple):
    """What one run of an agent's code has printed, drawn, returned or raised."""

    printed: str
    plots: tuple[Picture, ...]
    value: Any
    error: str  #: empty if it has ended well
    trace: str  #: the lines of the code that have led to the error
    seconds: float
    files: Files | None  #: those that the code has read; None if it has failed, or they were not watched
    warnings: tuple[str, ...] = ()  #: of a function, a line each
    lost_files: tuple[str, ...] = ()  #: those that the code has written, and that have ended with its sandbox

    @property
    def traceback(self) -> str:
        """The error after its trace, as Python prints it."""
        return self.trace + self.error


class Scratch:
    """The sandbox of one attempt. `values` are the inputs that the code may get, by name. Any thread may use it.

    `sources` are the paths and databases among those that the code may open; see `inputs_for_code`.

    Make it before any model is called. It raises if this worker cannot run the code or lacks a path, and else warms the
    server up.
    """

    def __init__(
        self,
        task: Task,
        services: WorkerServices,
        values: Mapping[str, Any],
        sources: Mapping[str, Sequence[PathOrDatabase]] = FrozenDict(),
    ) -> None:
        assert task.computation is not None
        self._task, self._computation = task, task.computation
        self._services, self._values = services, values
        self.sources = sources
        self._servers = servers_among(source for group in sources.values() for source in group)
        self._inputs: dict[str, ScratchInput] = {}  # prepared at their first use, since tries that replay need none
        self._lock = threading.Lock()
        if task.each is not None:  # its agent was added again with `python=True`, after the map had been accepted
            raise NoRetry(refusal_of_place(task.node, task.proposer, is_queue=False))
        with off_the_loop():
            self._check_worker()
            self._attempt_for(run_cell, {}, {}, GivenFiles({}, None)).warm_up()
            check_sources(sources, task.site, services)

    def run_cell(self, source: str) -> CodeOutcome:
        """Run a text like a notebook's cell, with the inputs, `pd`, `np` and `plt` as its variables."""
        imports = usual_imports(source, self._values)
        return self._run(run_cell, {"source": source, "imports": imports}, self._values)

    def call_function(self, source: str, name: str, parameters: tuple[str, ...]) -> CodeOutcome:
        """Call the function that a text defines, with the inputs that it has parameters for."""
        names = [parameter for parameter in parameters if parameter in self._values]
        return self._run(call_function, {"source": source, "name": name}, names)

    def given_files(self) -> GivenFiles:
        """Return the files that the code may open, as they are now."""
        return GivenFiles(self.sources, self._task.site)

    def describe(self, files: Sequence[GivenFile], databases: Sequence[DataSource], room: int) -> CodeOutcome:
        """Describe some of the sources in at most `room` characters. A damaged file may crash its reader."""
        return self._run(describe_sources, {}, (), {"files": files, "databases": databases, "room": room})

    def inspect(self, function: Callable[..., Any], inputs: Mapping[str, Any]) -> CodeOutcome:
        """Run a function of the lab's own that reads the sources."""
        return self._run(function, {}, (), inputs)

    def _check_worker(self) -> None:
        obstacle = "" if self._computation.sandbox is None else confine.obstacle()
        if not obstacle:
            return
        node, agent = self._task.node, self._task.proposer
        cause = obstacle.partition("; ")[0]
        text = f"{node} needs a sandbox for the code of {agent}, and worker {self._services.worker} has none: {cause}"
        remedy = confine.remedy(obstacle)
        fix = f"{remedy[:1].upper()}{remedy[1:]}, or add {agent} with sandbox=False, which runs its code unconfined"
        if self._computation.is_answered:  # an answer keeps its sandbox
            fix += f". Then ask for a new answer: {steer_call(self._task.run, node, 'Answer again')}"
        raise NoRetry(SandboxFault(f"{text}. {fix}"))

    # -- to the child

    def _run(
        self,
        function: Callable[..., Any],
        params: dict[str, str],
        names: Iterable[str],
        own_inputs: Mapping[str, Any] = FrozenDict(),
    ) -> CodeOutcome:
        with off_the_loop(), self._slot():
            if not self._is_wanted():
                raise Stopped
            try:
                inputs = {name: self._input(name) for name in names}
                inputs |= {name: ScratchInput(original(value).kept()) for name, value in own_inputs.items()}
                given = self.given_files()
                attempt = self._attempt_for(function, params, inputs, given)
                got, outage, filtered_tables = self._run_child(attempt, function)
            except (HexdagError, OSError) as error:
                raise self._fault(str(error)) from error
            if got.withdrawn:
                raise Stopped
            if outage:
                raise SandboxFault(f"{outage}; once that is mended, run {self._task.node} again")
            outcome = self._outcome_of(got, attempt, is_call=function is call_function)
            files = given.add_to(outcome.files)
            if files is not None and self._servers and function is call_function:
                files = replace(files, ran_at=time.time())
            if files is not None and filtered_tables:
                files = replace(files, filtered_tables=filtered_tables)
            return outcome._replace(files=files)

    def _run_child(
        self, attempt: ConfinedAttempt, function: Callable[..., Any]
    ) -> tuple[Exchanged, str, tuple[str, ...]]:
        """Return what the child has sent, why a database's server has failed it, and what row security has filtered."""
        if not self._servers:
            return attempt.run_child(_packed(function), self._is_wanted), "", ()
        with closing(QueryBroker(self._servers, self._computation.seconds)) as broker:
            got = attempt.run_child(_packed(function), self._is_wanted, broker.door)
            return got, broker.outage, tuple(sorted(broker.filtered_tables))

    def _slot(self) -> AbstractContextManager[None]:
        seat = self._services.seat
        if seat is None or seat.slots is None:
            return nullcontext()
        return seat.slots.for_sandbox(seat, stops_waiting=lambda: not self._is_wanted())

    def _is_wanted(self) -> bool:
        seat, withdrawal = self._services.seat, self._services.withdrawal
        if seat is not None and seat.is_freed:  # the attempt has ended, and left this thread behind
            return False
        return withdrawal is None or not withdrawal.is_requested

    def _input(self, name: str) -> ScratchInput:
        with self._lock:
            if name not in self._inputs:
                self._inputs[name] = prepare_input(name, self._values[name], self._task, self._services)
            return self._inputs[name]

    def _attempt_for(
        self,
        function: Callable[..., Any],
        params: dict[str, str],
        inputs: Mapping[str, ScratchInput],
        given: GivenFiles,
    ) -> ConfinedAttempt:
        own = self._task
        role: AgentCode = "answer" if function is call_function else "try"
        confined = Confined(
            own.run,
            self._computation.sandbox,
            preload=("pandas",),
            plain=True,
            agent_code=role,
            given=given.paths,
            closed=given.closed,
        )
        task = Task(
            run=own.run,
            node=own.node,
            fence=own.fence,
            attempt=own.attempt,
            version=own.version,
            sees=own.sees,
            code=sha256(_packed(function)).hexdigest(),
            params=params,
            inputs=tuple(Input(MANY, name, 0, each.reference) for name, each in inputs.items()),
            collector="inputs",
            timeout=self._computation.seconds,
            site=own.site,
            confined=confined,
        )
        return ConfinedAttempt(
            task,
            lambda message: None,
            self._services,
            surroundings=self._surroundings(),
            defaults=_REPEATABLE,
            shared_inputs=[each.shared for each in inputs.values() if each.shared is not None],
            imports=("matplotlib",) if _DRAWS.search(params.get("source", "")) else (),
        )

    def _surroundings(self) -> Surroundings | None:
        """The worker's own settings would not do: it takes those of Matplotlib only once it has imported that."""
        surroundings = self._services.surroundings
        if surroundings is None:
            return None
        return replace(surroundings, environment={}, assigned=())  # as on a pool of threads

    # -- from the child

    def _outcome_of(self, got: Exchanged, attempt: ConfinedAttempt, *, is_call: bool) -> CodeOutcome:
        if got.code is None:
            raise self._fault("the process that supervises the sandbox has died; run the node again")
        reply = reply_of(got)
        output = got.printed.json().encode() if reply is None else reply.output
        value = files = None
        trace = ""
        if reply is None:
            error = self._why_stopped(got, attempt.memory)
        elif reply.report.end == "succeeded":
            value, error = _value_in(reply)
            files = attempt.files_read(reply, got)
        else:
            error, trace = self._error_in(reply, got, attempt)
        if error and is_disk_full():
            raise self._fault("its temporary folder is full; free some space, and run the node again")
        seconds = got.seconds if reply is None else min(reply.report.seconds, got.seconds)
        items = checked_output(output, picture_room=MOST_OUTPUT)
        warnings = _lines_of_stderr(items) if is_call else ()
        printed, plots = _prints_and_plots(items)
        return CodeOutcome(printed, plots, value, error, trace, seconds, files, warnings, self._lost_files(got))

    def _lost_files(self, got: Exchanged) -> tuple[str, ...]:
        if self._computation.sandbox is None:  # the code has written into the user's own folder
            return ()
        return written(requests_in(got.requests), working_directory())

    def _why_stopped(self, got: Exchanged, memory: int) -> str:
        seconds = self._computation.seconds
        if got.limit == "time":
            fix = "make it faster. The owner can allow more with the task's timeout="
            return f"TimeoutError: the code has run out of time, and was stopped after {seconds:g} s; {fix}"
        if got.limit == "memory":
            fix = "use less. The owner can allow more with the agent's sandbox=hx.Sandbox(memory=…)"
            return f"MemoryError: the code has run out of memory, and was stopped at {size(memory)}; {fix}"
        return str(failure_without_reply(got, seconds, memory, ""))

    def _error_in(self, reply: ChildReply, got: Exchanged, attempt: ConfinedAttempt) -> tuple[str, str]:
        """Return the error that the code has raised, with what the sandbox has denied it, and its trace."""
        failure = reply.report.failure(None)
        denials = attempt.denials(got, Failure("Error", failure.message, failure.trace), reply.output)
        advice = ""
        if denials:
            advice = f"; {describe_denials(denials)}"
            if wider := sandbox_that_allows(denials, self._computation.sandbox):
                advice += f", which only the owner can allow, with the agent's sandbox={wider}"
        if failure.kind == CODE_ERROR:
            return failure.message + advice, failure.trace
        if "MemoryError" in failure.types:
            return str(failure), ""
        raise self._fault(_why_not_begun(failure.message, advice))

    def _fault(self, reason: str) -> SandboxFault:
        return SandboxFault(f"the sandbox of {self._task.node} has failed on worker {self._services.worker}: {reason}")


@cache
def _packed(function: Callable[..., Any]) -> bytes:
    # Without `preview=False`, the child would spend time on a preview that nobody reads. With it, it shows no figures.
    preview = None if function is run_cell else False
    # Without a version, the node's digest would cover all of our code that it reaches, which takes seconds to read.
    return pack(NodeSpec("python", function, version="1", preview=preview))


def _why_not_begun(message: str, advice: str) -> str:
    """The sandbox could not be prepared, or an input cannot be loaded in it, as when its class is in a denied file."""
    unreadable = _UNREADABLE_INPUT.match(message)
    if unreadable is None:
        return message + advice
    reason = advice or f": {message[unreadable.end() :]}"
    return f"the input {unreadable[1]} cannot be loaded in it{reason}. Or pass its content as plain data or a table"


def _value_in(reply: ChildReply) -> tuple[Any, str]:
    """Return the value of a reply, or an error. Whichever codec the child claims, only plain data is read."""
    try:
        return plain.loads(reply.result), ""
    except SchemaError:
        return None, _INVALID_REPLY


def _lines_of_stderr(items: list[OutputItem]) -> tuple[str, ...]:
    text = "".join(item["text"] for item in items if item.get("stream") == "stderr")
    return tuple(text.splitlines())


def _prints_and_plots(items: list[OutputItem]) -> tuple[str, tuple[Picture, ...]]:
    texts, plots = [], []
    for item in items:
        if "stream" in item:
            texts.append(item["text"])
        elif "image/png" not in item["data"]:
            texts.append(item["data"]["text/plain"] + "\n")
        else:
            try:
                plots.append(Picture(b64decode(item["data"]["image/png"])))
            except SchemaError:
                texts.append("a picture is not shown, because it is no PNG file\n")
    return "".join(texts), tuple(plots)
