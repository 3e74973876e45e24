"""The process of one attempt: it confines itself, runs the task with `execute`, and replies with bytes."""

from __future__ import annotations

import ast
import faulthandler
import fcntl
import inspect
import json
import linecache
import os
import pickle
import resource
import signal
import socket
import struct
import sys
import tempfile
import traceback
from contextlib import suppress
from dataclasses import astuple
from importlib.machinery import PathFinder
from itertools import chain
from pathlib import Path
from typing import Any, NoReturn

from hexdag_lab.core.base.errors import SchemaError
from hexdag_lab.core.dag.dag import Dag
from hexdag_lab.core.machine import messages as ms
from hexdag_lab.core.runs.attempt import Task
from hexdag_lab.core.runs.early_stop import StoppedAtFirstFold
from hexdag_lab.core.runs.run import Failure
from hexdag_lab.core.runs.sandbox import GB, MB, Confined
from hexdag_lab.core.runs.value import ValueRef
from hexdag_lab.model_calls import tap
from hexdag_lab.model_calls.broker.client import BrokerClient
from hexdag_lab.model_calls.broker.server import WITHHELD_KEY
from hexdag_lab.model_calls.recorder import follow_threads
from hexdag_lab.pickling import clients
from hexdag_lab.pickling.ship import LoadedCode, RunCode, run_code, source_in
from hexdag_lab.scores.fingerprint import fingerprint_of
from hexdag_lab.scores.measure import numbers_of
from hexdag_lab.serialization import plain, preview, values
from hexdag_lab.serialization.original import UncopiedValue
from hexdag_lab.support.new_interpreter import PACKAGE
from hexdag_lab.worker.execute import WorkerServices, execute
from hexdag_lab.worker.failures import failure_of
from hexdag_lab.worker.process.import_clock import install_clock
from hexdag_lab.worker.process.thread_limits import ALL, ThreadLimits
from hexdag_lab.worker.steps.dry_guards import only_runs_nodes
from hexdag_lab.worker.surroundings.applied import AppliedSettings
from hexdag_lab.worker.surroundings.settings import WorkerSettings
from hexdag_lab.worker.unnamed_code import compile_without_files

from . import landlock, libraries, private_folders, seccomp
from .access import EditableFinder, path_rules
from .answer_watch import AnswerWatch
from .confine import confine_files
from .database_copies import open_databases_in
from .job import CRASH, REQUESTS, SIZES, SMALL, Job, PlainResult, SharedInputs
from .landlock import WRITE, PathRule
from .libc import PR_SET_PDEATHSIG, prctl
from .limits import MOST_FILE, MOST_RESULT
from .observer import RequestLog, RequestObserver, log_missing_variables, log_writes, stop_logging_variables
from .project_modules import ProjectFinder, SentFinder
from .stand_in import StandInFolder

CHANNEL = 3  #: the descriptor on which the job arrives and the reply leaves
_SUPERVISOR, _DOOR = 4, 5


def main(server: int, parent: Path, channel: int, stdout: int, stderr: int, door: int, supervisor: int) -> NoReturn:
    """Run the attempt in this new fork of the server. Its temporary folder is made in `parent`."""
    try:
        _detach(server, channel, stdout, stderr, supervisor, door)
        with os.fdopen(CHANNEL, "rb", closefd=False) as file:
            job: Job = pickle.load(file)
        pid = os.getpid()
        reply = _Reply(job)
        try:
            with socket.socket(fileno=_SUPERVISOR) as asks:
                reply.observer = _enter(job, parent / str(pid), asks, reply.watch)
        except OSError as error:
            reply.fail(failure_of(OSError(f"the sandbox cannot be prepared: {error}")))
        else:
            reply.run()
        if os.getpid() == pid:  # and not a fork that the node has made
            if reply.observer is not None:
                reply.observer.log_written()
                if job.task.confined is not None and job.task.confined.agent_code is not None:
                    reply.observer.log_temporary(str(parent / str(pid) / "tmp"))
            reply.send()
        os._exit(0)
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(1)


def spawned() -> NoReturn:
    """Run the attempt in a new interpreter, which has the arguments of `main` on its command line."""
    server, *descriptors = map(int, sys.argv[2:])
    main(server, Path(sys.argv[1]), *descriptors)


def _detach(server: int, channel: int, stdout: int, stderr: int, supervisor: int, door: int) -> None:
    """Keep nothing of the server, and die with it."""
    os.setpgid(0, 0)
    stop_logging_variables()
    signal.set_wakeup_fd(-1)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    if sys.platform == "linux":
        prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        with suppress(OSError):  # if the machine runs out of memory, the kernel takes this process first
            Path("/proc/self/oom_score_adj").write_text("1000", "ascii")
    if os.getppid() != server:
        os._exit(1)
    kept = (os.open(os.devnull, os.O_RDONLY), stdout, stderr, channel, supervisor, door)
    for number, descriptor in enumerate([fcntl.fcntl(one, fcntl.F_DUPFD, len(kept)) for one in kept]):
        os.dup2(descriptor, number, inheritable=number < CHANNEL)
    os.closerange(len(kept), max(int(entry.name) for entry in Path("/dev/fd").iterdir()) + 1)
    # By lines, so that what was printed arrives even if this process is killed.
    sys.stdout, sys.stderr = (os.fdopen(number, "w", 1, "utf-8", "replace", closefd=False) for number in (1, 2))


def _enter(job: Job, folder: Path, supervisor: socket.socket, watch: AnswerWatch | None) -> RequestObserver | None:
    """Take the surroundings of the job, and enter its sandbox if it has one."""
    confined, observer = job.task.confined, None
    assert confined is not None
    (temporary := folder / "tmp").mkdir(parents=True)
    _write_modules(job, confined, folder / "modules")
    sys.argv[1:] = []
    sys.path[:] = dict.fromkeys([str(folder / "modules"), *sys.path, *(() if confined.sandbox else job.path)])
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    faulthandler.enable(os.open(folder / CRASH, os.O_WRONLY | os.O_CREAT, 0o600), all_threads=False)
    tempfile.tempdir = None
    if confined.sandbox is None:
        os.chdir(confined.directory if Path(confined.directory).is_dir() else temporary)
        os.environ.clear()
        os.environ.update({**job.environment, "TMPDIR": str(temporary), "MPLBACKEND": "agg"})
        log_writes(RequestLog(str(folder / REQUESTS)))
        if watch is not None:
            watch.begin()
    else:
        os.environ.update(job.stand_ins)
        observer = _enter_sandbox(job, confined, folder, supervisor, watch)
    libraries.reseed()
    compile_without_files()
    WorkerSettings().apply(job.settings)
    assigned = AppliedSettings()
    assigned.leave_for(job.assigned, "")
    assigned.apply(b"", lambda _: None)
    return observer


def _enter_sandbox(
    job: Job, confined: Confined, folder: Path, supervisor: socket.socket, watch: AnswerWatch | None
) -> RequestObserver:
    """Confines this process: private folders, Landlock and seccomp. Returns the observer of its requests."""
    readable, abi, temporary = job.readable, landlock.version(), str(folder / "tmp")
    sandbox, directory = confined.sandbox, confined.directory
    assert readable is not None
    assert sandbox is not None
    log_missing_variables(log := RequestLog(str(folder / REQUESTS)))
    shared = private_folders.provide_shared_memory(
        sandbox, [str(folder), *readable.allowed, *readable.installed, *readable.hidden]
    )
    if not shared:
        log.add("shared_memory", "", routine=True)
    stand_in = StandInFolder(str(folder / "root"), readable)
    stand_in.lay_out(directory, job.home, _texts_of(job))
    os.chdir(stand_in.twin(directory))
    aliases = private_folders.enter(folder.parent, stand_in.twin(job.home), temporary)
    (folder / "modules" / PACKAGE.name).symlink_to(PACKAGE)  # for processes that start a new interpreter
    project = ProjectFinder(job.path, readable, stand_in, log)
    sys.meta_path.insert(sys.meta_path.index(PathFinder), SentFinder(folder / "modules", job.modules, project))
    sys.meta_path += [EditableFinder(readable.editable), project]
    sys.dont_write_bytecode = True
    allowed = resource.getrlimit(resource.RLIMIT_FSIZE)[0]
    if allowed == resource.RLIM_INFINITY or allowed > MOST_FILE:
        resource.setrlimit(resource.RLIMIT_FSIZE, (MOST_FILE, MOST_FILE))

    writable = (temporary, stand_in.root, str(folder / "modules"), *shared)
    rules = chain((PathRule(path, WRITE) for path in writable), path_rules(sandbox, readable))
    confine_files(rules, abi, network=sandbox.network)
    # Now Landlock guards what is copied, and seccomp still lets it keep its time.
    stand_in.copy_newest(directory, only_databases=confined.agent_code is not None)
    if watch is not None:
        watch.begin(stand_in, readable)
    seccomp.restrict(abi, network=sandbox.network, gpu=sandbox.gpu, supervisor=supervisor)

    libraries.adapt(has_shared_memory=bool(shared), can_move=abi >= landlock.MOVES)
    if confined.agent_code is not None:
        open_databases_in(stand_in)
    observer = RequestObserver(log, stand_in, readable, writable, aliases)
    observer.install(network=sandbox.network)
    return observer


def _texts_of(job: Job) -> bytes:
    """The parts of a job in which the names of folders may stand."""
    inputs = [wanted.kept.inline or b"" for wanted in job.task.inputs if wanted.kept and wanted.kept.size <= SMALL]
    texts = [repr(job.task.params), *job.modules.values(), *job.environment.values()]
    return b"\0".join([job.code[:MB], *inputs, *(text.encode(errors="replace") for text in texts)])


def _write_modules(job: Job, confined: Confined, folder: Path) -> None:
    folder.mkdir()
    for name, text in job.modules.items():
        file = Path(os.path.normpath(folder / name))
        if not file.is_relative_to(folder):
            raise OSError(f"the module {name} is outside the project")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, "utf-8")
        _remember_lines(str(Path(confined.directory, name)), text)


def _remember_lines(file: str, text: str, first: int = 1) -> None:
    """Let tracebacks show lines of a file that cannot be read here."""
    linecache.cache[file] = (len(text), None, ["\n"] * (first - 1) + text.splitlines(keepends=True), file)


def _remember_source(loaded: LoadedCode, data: bytes) -> None:
    code = getattr(inspect.unwrap(loaded.fn), "__code__", None)
    if code is not None and not linecache.getlines(code.co_filename):
        _remember_lines(code.co_filename, source_in(data), code.co_firstlineno)


class _Reply:
    """Runs a job, and collects the parts of its reply."""

    def __init__(self, job: Job) -> None:
        assert job.task.confined is not None
        self._job, self._confined = job, job.task.confined
        self.observer: RequestObserver | None = None  # only a sandbox has one
        self._may_read = job.readable is None or bool(job.readable.spelled)
        # A try counts too, because words without code rest on what it has read.
        is_watched = self._may_read and self._confined.agent_code is not None
        self.watch = AnswerWatch(job.task, self._confined.directory) if is_watched else None
        self._shared = SharedInputs(job.shared)
        self._report: dict[str, Any] = {}
        self._preview: ValueRef | None = None
        self._output: ValueRef | None = None
        self._numbers = self._result = b""
        self._blobs: dict[str, bytes] = {}

    def run(self) -> None:
        if self._confined.look:
            preview.show_more()
        install_clock()
        follow_threads()
        only_runs_nodes.set()
        run_code.set(RunCode("", _remember_source, self._stand_in_for))
        world = WorkerServices("", self._blobs.__getitem__, self._keep, _no_graph, lambda work: None, hold=self._hold)
        world = world._replace(recent=self._shared, broker=self._connect_to_broker(), watch=self.watch)
        if self._job.threads != ALL:
            world = world._replace(threads=ThreadLimits(lambda: self._job.threads))
        task = self._job.task._replace(timeout=None, durable=False, in_notebook=True)
        if not self._may_read:  # no result depends on a file
            task = task._replace(site=None, files=())
        execute(task, self._job.code, {}, self._hear, world)

    def _connect_to_broker(self) -> BrokerClient | None:
        if self._job.has_query_broker:
            from .query_broker import send_queries_through  # few tasks have a server

            send_queries_through(socket.socket(fileno=_DOOR))
            return None
        if not self._job.has_broker:
            os.close(_DOOR)
            return None
        tap.install()
        return BrokerClient(socket.socket(fileno=_DOOR))

    def _stand_in_for(self, missing: clients.ClientVariables) -> None:
        """Let model clients be built without the owner's keys. Without a broker a call fails, and is explained."""
        if self.observer is None:
            return
        for name, address in missing.items():
            os.environ[name] = address or WITHHELD_KEY
            if not address:
                self.observer.log_key(name)

    def _keep(self, data: bytes) -> str:
        digest = values.kept("json", data).sha256
        self._blobs[digest] = data
        return digest

    def _hold(self, value: Any) -> UncopiedValue:
        """Measure and encode the result, before a preview can change it."""
        if type(value) is PlainResult:
            self._report["codec"], self._result = "plain", value.data
            return UncopiedValue(None, values.INLINE + 1)
        compared = value
        if self._confined.metric is not None:
            numbers = numbers_of(value, self._confined.metric)
            self._numbers, compared = plain.dumps(tuple(numbers)), numbers.values
        if not self._confined.look:
            self._report["fingerprint"] = astuple(fingerprint_of(compared))
        self._report["codec"], self._result = _encoded(None if self._confined.look else value, self._confined)
        if len(self._result) > MOST_RESULT:
            text = f"its result has {len(self._result) / GB:.1f} GB, and a study takes at most {MOST_RESULT // GB} GB"
            raise SchemaError(f"{text}; return less data")
        return UncopiedValue(value, values.INLINE + 1)  # so `execute` stores nothing, and waits for the preview

    def _hear(self, message: object) -> None:
        match message:
            case ms.Succeeded():
                self._report |= {"end": "succeeded", "seconds": message.seconds, "used_dry_run": message.used_dry_run}
                if message.files is not None:
                    self._report["stamps"] = [
                        (stamp.path, stamp.digest, stamp.stat, stamp.kind, stamp.file_count)
                        for stamp in message.files.stamps
                    ]
                self._preview, self._output = message.preview, message.output
            case ms.Skipped():
                self._report = {"end": "skipped", "seconds": message.seconds, "message": message.why}
            case ms.Failed():
                self.fail(message.failure, message.seconds)

    def fail(self, failure: Failure, seconds: float = 0.0) -> None:
        fields = {name: getattr(failure, name) for name in ("kind", "message", "trace", "types", "notes")}
        self._report = {"end": "failed", "seconds": seconds, **fields}
        if failure.kind == StoppedAtFirstFold.__name__ and self._confined.first_fold is not None:
            self._report["first_fold"] = ast.literal_eval(dict(failure.attributes)["args"])
        self._output, self._numbers, self._result = failure.output, b"", b""

    def send(self) -> None:
        shown = [kept.inline or self._blobs[kept.sha256] if kept else b"" for kept in (self._preview, self._output)]
        parts = [json.dumps(self._report).encode(), *shown, self._numbers, self._result]
        with os.fdopen(CHANNEL, "wb", closefd=False) as file:
            file.writelines([struct.pack(SIZES, *map(len, parts)), *parts])


def _encoded(value: Any, confined: Confined) -> tuple[str, bytes]:
    """A pickle keeps a frame's layout in memory, on which the last digits of a score can depend."""
    data = values.as_json(value)
    if data is not None and len(data) <= SMALL:
        return "json", data
    if confined.plain:
        return "plain", plain.dumps(value)
    with suppress(plain.NotPlain):
        if confined.try_plain:
            return "plain", plain.dumps(value)
    return "pickle", values.pickled(value)


def _no_graph(task: Task, run: str, version: int) -> Dag:
    raise SchemaError("the code of a study cannot read the graph")
