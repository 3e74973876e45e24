"""Runs a file from top to bottom with pinned seeds, and records its splits, its scores and its failures."""

from __future__ import annotations

import ast
import os
import platform
import re
import resource
import sys
import time
import traceback
from bisect import bisect
from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from hexdag_lab.core.base.errors import Refused
from hexdag_lab.core.dag.code.own_code import is_library_file
from hexdag_lab.core.dag.code.secrets import masked_code
from hexdag_lab.core.dag.code.slicing import NameFlow, backward_slice, bound_by, read_by
from hexdag_lab.core.dag.code.syntax import ImportStatement, name_nodes
from hexdag_lab.judge.plain_files.rows.tables import has_table, is_table
from hexdag_lab.judge.plain_files.running.confinement.child import CellProgress, FailedCell
from hexdag_lab.judge.plain_files.running.confinement.copied_files import IN_PLACE
from hexdag_lab.judge.plain_files.running.confinement.private_copy import PrivateCopy, project_folders
from hexdag_lab.judge.plain_files.running.execution.generators import (
    GeneratorStates,
    generator_states,
    pin_generators,
    watch_seeding,
)
from hexdag_lab.judge.plain_files.running.execution.namespace import FrozenNames, freeze_namespace
from hexdag_lab.judge.plain_files.running.execution.running import Leniency, Names, NestedImprove, attempt, draws, enter
from hexdag_lab.judge.plain_files.running.execution.waiting import EndlessWait, WaitKind, watch_input
from hexdag_lab.judge.plain_files.running.tracing import hooks
from hexdag_lab.judge.plain_files.running.tracing.instrument import instrument_statement
from hexdag_lab.judge.plain_files.running.tracing.loads import SlowLoad, code_digest
from hexdag_lab.judge.plain_files.running.tracing.own_modules import module_finder
from hexdag_lab.judge.plain_files.running.tracing.watching import watcher
from hexdag_lab.judge.plain_files.source.cells import CellStatement, PlainFile
from hexdag_lab.judge.plain_files.source.lfs import explain_pointer
from hexdag_lab.judge.plain_files.source.namesakes import find_namesakes
from hexdag_lab.worker.failures import message_of
from hexdag_lab.worker.files.stamps import status

from .file_accesses import FileRecorder
from .kernels import other_environment
from .load_watch import LoadWatch
from .recording import Recorder
from .statement_facts import StatementFacts, observing

MAX_ERROR_LENGTH = 300
_SUMMARIES = {"abs", "corr", "corrwith", "cov", "describe", "groupby", "mean", "median", "skew", "sort_values", "std"}


class SplitSnapshot(NamedTuple):
    """The user's variables before a statement that divides rows, its working directory, and scikit-learn's settings."""

    names: FrozenNames
    directory: str
    sklearn_config: dict[str, Any]


@dataclass
class StatementFailure:
    """A statement that has failed.

    Attributes:
        printed: The number of bytes of output up to then.
        is_stopped: Whether it has failed at a write outside the private copy, which the cells below may read.
        lacks: The variable that it has missed, if a failed statement above should have made it.
        is_excused: Whether the cells below can do without it.
    """

    error: BaseException
    printed: int
    is_stopped: bool
    lacks: set[str] = field(default_factory=set)
    is_excused: bool = False


class PlainRun:
    """One run of a file, as its owner would make it.

    Attributes:
        facts: Those of each statement.
        failed: By the index of the statement.
        snapshots: Likewise.
        loads: Likewise. They lack what only `recorded_loads` can add.
        has_exited: Whether it has ended the program above its last statement, as by `sys.exit()`.
        peak_memory: The most bytes that this process has had during the run.
    """

    def __init__(self, file: PlainFile, path: Path, names: Names, copy: PrivateCopy) -> None:
        self.file = file
        self.copy = copy
        self.statements = file.statements()
        self.facts = [StatementFacts() for _ in self.statements]
        self.failed: dict[int, StatementFailure] = {}
        self.snapshots: dict[int, SplitSnapshot] = {}
        self.loads: dict[int, SlowLoad] = {}
        self.path = path
        self.has_exited = False
        self.peak_memory = 0
        self._names = names | {hooks.NAME: hooks}
        self._files = FileRecorder(copy, path)
        self._recorder = Recorder(copy.root, self._take_snapshot, self.writer_of)
        self.trace = self._recorder.trace
        self._starts: list[int] = []
        self._generators: GeneratorStates

    def run(self, report: Callable[[CellProgress], None]) -> None:
        """Run the statements. Before any score, a failure that surely matters ends the run; later, only its cell."""
        watcher()
        module_finder()
        watch_seeding()
        pin_generators()
        enter(self._names, check_output=self._check_output)
        self._watch_input()
        leniency = Leniency()
        broken_cell = None
        for index, statement in enumerate(self.statements):
            self._starts.append(time.time_ns())
            self._recorder.begin_statement(index)
            if statement.cell == broken_cell:
                continue
            report(CellProgress(index, len(self.statements), self.file.place(statement), self.file.number(statement)))
            error = self._run_one(index)
            if isinstance(error, SystemExit) and not error.code:
                self.has_exited = index + 1 < len(self.statements)
                del self.statements[index + 1 :]
            elif error is not None:
                failure = self._note_failure(index, error, leniency)
                if failure.is_excused or self._may_be_aside(index):
                    continue
                if not self.trace.scores:
                    break
                broken_cell = statement.cell
        self.peak_memory = _peak_memory()

    def _watch_input(self) -> None:
        watch_input(partial(self._recorder.note_wait, "asks for input"))

    @property
    def waits(self) -> dict[int, WaitKind]:
        """What statements have waited for after the first score, by their index."""
        return self.trace.waits

    def release(self) -> None:
        """Free the tables, and the copies of them."""
        for tables in (self._names, self.snapshots, self.trace.divisions, self.trace.selections, self.trace.results):
            tables.clear()
        self.trace.flow.clear()
        self._recorder.release()
        self.loads.clear()

    def _run_one(self, index: int) -> BaseException | None:
        """Run the statement at `index`, record what it does, and return its error, if any."""
        statement = self.statements[index]
        facts = self.facts[index]
        self._generators = generator_states()
        watch = LoadWatch.start(statement.node, self._names, self.trace)
        with (
            observing(statement.node, self._names, facts),
            self._files.recording(statement, self._names, facts.files, keeps_contents=bool(self.trace.scores)),
            self._recorder.following(),
        ):
            self._recorder.only_shows = _only_shows(statement.node, facts)
            error = self._execute(index)
        if watch is not None and error is None and (load := watch.load(facts)) is not None:
            self.loads.setdefault(index, load)
        return error

    def _execute(self, index: int) -> BaseException | None:
        return attempt(instrument_statement(self.statements[index]), self._names)

    def recorded_loads(self, own_modules: Collection[str]) -> dict[int, SlowLoad]:
        """Return the slow loads of a run that has ended, for later runs. `own_modules` are the names of the user's."""
        nodes = [statement.node for statement in self.statements]
        loads = {}
        for index, load in self.loads.items():
            others = (read for read in self.trace.results if read.moment.statement != index and not read.is_own)
            is_only_source = len(self.loads) == 1 and not any(has_table(read.value.view()) for read in others)
            loads[index] = load._replace(
                is_only_source=is_only_source, code=code_digest(nodes[: index + 1], own_modules)
            )
        return loads

    def _note_failure(self, index: int, error: BaseException, leniency: Leniency) -> StatementFailure:
        """Record a statement's failure, with whether it is harmless and whether an earlier one has caused it."""
        statement = self.statements[index]
        sys.stdout.flush()
        if leniency.is_ours(statement, error, self._names):
            error = NestedImprove()
        is_stopped = not draws(statement.node, error, self._names) and self.copy.has_stopped(message_of(error))
        failure = StatementFailure(error, os.fstat(1).st_size, is_stopped)
        if isinstance(error, NameError):
            unmade = (name for above in self.failures() for name in bound_by(self.statements[above].node))
            failure.lacks = {name for name in unmade if name == error.name}
        if not is_stopped:
            failure.is_excused = leniency.excuses(statement, error, self._names) or self._is_unused_import(statement)
        self.failed[index] = failure
        return failure

    def _check_output(self, output: str) -> None:
        """Raise if we have blocked a shell line's write. Jupyter would go on, and cells would read an old file."""
        if self.copy.has_stopped(output):
            raise PermissionError(output.strip().rpartition("\n")[2])

    def _is_unused_import(self, statement: CellStatement) -> bool:
        """Whether a statement imports only names that the file never uses."""
        node = statement.node
        if not isinstance(node, ImportStatement) or node.names[0].name == "*":
            return False
        return bound_by(node).isdisjoint(name.id for name in name_nodes(*(other.node for other in self.statements)))

    @property
    def variables(self) -> Names:
        """The global variables at the end of the run."""
        return {name: value for name, value in self._names.items() if not name.startswith("_")}

    @property
    def tables(self) -> Names:
        """The variables that are tables."""
        return {name: value for name, value in self.variables.items() if is_table(value)}

    @property
    def data_names(self) -> set[str]:
        """The variables that hold tables."""
        return {name for name, value in self._names.items() if has_table(value)}

    def _take_snapshot(self) -> None:
        index = self._recorder.statement
        if index not in self.snapshots:
            wanted = read_by(statement.node for statement in self.statements[index:])
            wanted |= read_by(statement.node for statement in self.statements[self.data_is_ready(index) : index])
            names = freeze_namespace(self._names, wanted, self._generators)
            directory = self.copy.original(str(Path.cwd()))
            self.snapshots[index] = SplitSnapshot(names, directory, sys.modules["sklearn"].get_config())

    def data_is_ready(self, index: int) -> int:
        """Return the first of the statements before another that make no data, and so can run again at any time."""
        while index and not self.facts[index - 1].makes_data:
            index -= 1
        return index

    def writer_of(self, path: str) -> int | None:
        """Return the statement that has last written a file; None if it was there before."""
        original = self.copy.original(os.path.abspath(path))  # noqa: PTH100
        writers = [index for index, facts in enumerate(self.facts) if original in facts.files.written]
        file = status(path)
        if file is None or not self._starts[0] <= file.st_mtime_ns <= time.time_ns():
            return max(writers, default=None)
        return max([*writers, bisect(self._starts, file.st_mtime_ns) - 1])

    def excuse_side_branches(self, score: int) -> None:
        """Excuse the failures above a statement that concern only variables which do not lead to it."""
        flows = []
        for index, facts in enumerate(self.facts[: score + 1]):
            node = self.statements[index].node
            if index not in self.failed:  # what it reads, it may change
                flows.append(NameFlow(facts.variables, bound_by(node), facts.variables))
            elif self.failed[index].is_excused:
                flows.append(NameFlow(set(), set(), set()))
            else:  # with what it lacks, so that a refusal names the first failure
                changes = set() if _only_looks(node) else facts.variables
                flows.append(NameFlow(self.failed[index].lacks, set(), changes | bound_by(node)))
        needed = backward_slice(flows, [score])
        for index in self.failures(score):
            self.failed[index].is_excused = index not in needed and self._may_be_aside(index)

    def _may_be_aside(self, index: int) -> bool:
        """Whether a statement has failed at some variables, which the score may do without."""
        failure = self.failed[index]
        is_fatal = isinstance(failure.error, NameError | OSError | ImportError | EOFError | SystemExit | EndlessWait)
        return bool(failure.lacks) or (bool(self.facts[index].variables) and not is_fatal and not failure.is_stopped)

    def failures(self, end: int = sys.maxsize, *, excused: bool = False) -> list[int]:
        """Return the indexes of the statements before `end` that have failed."""
        return [index for index, failure in self.failed.items() if index < end and failure.is_excused == excused]

    def where(self, index: int) -> str:
        """Return "cell 7 of model.ipynb" for a statement."""
        return f"{self.file.place(self.statements[index])} of {self.file.name}"

    def failed_cell(self, index: int) -> FailedCell:
        """Return the error that refuses a file because a statement has failed."""
        failure = self.failed[index]
        refused = self.refusal(index)
        fails_anywhere = refused.rule != "cell-fails" or isinstance(failure.error, FileNotFoundError | EOFError)
        if not fails_anywhere and (other := other_environment(self.path)):
            here = f"Python {platform.python_version()} in {sys.prefix}"
            text = f"{refused.message}. The notebook was saved with {other}, but this is {here}"
            fix = f"install hexdag-lab in the notebook's environment and start it there; or {refused.fix}"
            refused = Refused(text, rule=refused.rule, fix=fix)
        return FailedCell(refused, failure.printed)

    def refusal(self, index: int) -> Refused:
        """Return why a failed statement stops the study, with the fix."""
        error = self.failed[index].error
        where = self.where(index)
        if pointer := explain_pointer(path for facts in self.facts[: index + 1] for path, _ in facts.files.inputs):
            return Refused(f"{where} fails, and {pointer.message}", rule=pointer.rule, fix=pointer.fix)
        if isinstance(error, SystemExit) and "argparse" in sys.modules and error.code == 2:
            fix = f"pass them after `--`, as in: {self.file.name} -- --data rows.csv, or in args=[…]"
            return Refused(f"{where} does not get the arguments that it needs", rule="cell-fails", fix=fix)
        if self.waits.get(index, "asks for input") != "asks for input":
            return Refused(f"{where} {self.waits[index]}", rule="cell-fails", fix="move that below the last score")
        is_question = isinstance(error, EOFError | EndlessWait) or type(error).__name__ == "StdinNotImplementedError"
        if is_question or index in self.waits:
            return Refused(f"{where} asks for input", rule="cell-fails", fix="write the answer into the code")
        if self.failed[index].is_stopped:
            text = (
                f"{where} fails in the private copy of the project, outside which it cannot write: {error_text(error)}"
            )
            return Refused(text, rule="private-copy", fix=IN_PLACE)
        if self.copy.kind != "none" and re.search(r"\bgit\b|GitRepository", error_text(error)):
            text = f"{where} fails in the private copy of the project, whose git has no remotes: {error_text(error)}"
            return Refused(text, rule="private-copy", fix=IN_PLACE)
        fix = "fix it, so that the file runs from top to bottom"
        if isinstance(error, ModuleNotFoundError) and error.name and "." not in error.name:
            fix = f"install {error.name} in this environment, or remove the import"
        elif re.search(r"api[_ -]?key", message_of(error), re.IGNORECASE):
            fix = "set the key's environment variable in the terminal or the kernel that starts the check"
        elif type(error).__name__ in ("APIConnectionError", "ConnectError", "ConnectionError"):
            fix = "start the server that it calls, or correct its address"
        elif isinstance(error, FileNotFoundError):
            fix = "put the file there, or correct its path, which is relative to the folder of " + self.file.name
        if namesakes := self._namesake_of_missing_file(index):
            fix = f"your project has {namesakes}; if that is the file, correct the path"
        return Refused(f"{where} fails: {error_text(error)}", rule="cell-fails", fix=fix)

    def _namesake_of_missing_file(self, index: int) -> str:
        error = self.failed[index].error
        if not isinstance(error, FileNotFoundError):
            return ""
        # polars and NumPy name the path only in their message.
        paths = [str(error.filename)] if error.filename else re.findall(r"[^\s:'\"]+\.\w+", message_of(error))
        return find_namesakes(paths, Path(project_folders(self.path, Path.cwd(), "")[0]))

    def late_failure(self) -> Refused | None:
        """Return why the file does not run to its end, if that is not the doing of the private copy."""
        failures = [index for index in self.failures() if not self.failed[index].is_stopped]
        if not failures or self.failed[failures[0]].lacks:  # then it lacks what a stopped statement should have made
            return None
        return self.refusal(failures[0])


def _peak_memory() -> int:
    # On Linux, `ru_maxrss` begins with that of the parent, which may be a large kernel.
    with suppress(OSError, IndexError):
        return 1024 * int(Path("/proc/self/status").read_bytes().partition(b"VmHWM:")[2].split()[0])
    unit = 1 if sys.platform == "darwin" else 1024
    return unit * resource.getrusage(resource.RUSAGE_SELF).ru_maxrss


def _only_shows(node: ast.stmt, facts: StatementFacts) -> bool:
    """Whether a statement is a look at some rows, such as `df.head(10)`, and so no split."""
    calls_more = re.search(r"fit|predict|score|error|loss", ast.unparse(node)) or 0 in facts.lengths
    return isinstance(node, ast.Expr) and not calls_more


def _only_looks(node: ast.stmt) -> bool:
    """Whether a statement names a part or a summary of some data, as `table = df.corr()`, and so cannot change it."""
    if not isinstance(node, ast.Assign) or not all(isinstance(target, ast.Name) for target in node.targets):
        return False
    calls = (part.func for part in ast.walk(node) if isinstance(part, ast.Call))
    return "inplace" not in ast.unparse(node) and all(getattr(call, "attr", "") in _SUMMARIES for call in calls)


def error_text(error: BaseException) -> str:
    """Return an error in one line, with the last line of the owner's code that led to it."""
    message = " ".join(message_of(error).split())[:MAX_ERROR_LENGTH]
    own = [frame for frame in traceback.extract_tb(error.__traceback__) if not is_library_file(frame.filename)]
    frames = [frame for frame in own if frame.line and not frame.filename.endswith((".pyx", ".pxi"))]
    text = f"{type(error).__name__}: {message}"
    if not frames:
        return text
    last = frames[-1]
    is_in_module = last.filename != frames[0].filename and last.filename.endswith(".py")
    place = f" in {Path(last.filename).name}, line {last.lineno}" if is_in_module else ""
    return f"{text} (at `{masked_code(last.line or '')[:100]}`{place})"
